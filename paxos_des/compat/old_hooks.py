"""The hooks that `ProtocolDefinition` had before each tool got its own: see `OLD_HOOKS`.

A program that calls one gets the tool's hook. If a subclass overrides one, the tool calls that.
"""

# ruff: noqa: ANN401 - hooks of any tool

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter
from pkgutil import resolve_name
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.names import NodeId
from paxos_des.scenario.protocol.declarations import Declarations

_MOVED = {
    "summary": ("summary_rows", "awaited", "counted_messages", "leased_reads", "sweep_columns"),
    "search": ("observe_states", "observe_steps", "steps_per_request", "require_schedulable"),
    "sweep": ("meter",),
    "testing": ("effective_values",),
}
"""The hooks that have the same name and arguments in the class of a tool."""
_OF_REDUCTIONS = ("passes", "shortening", "size", "numbers", "simple", "count_of")
"""The fields that `Reductions` had. The shrinker itself did what the later ones do."""


def with_overrides(protocol: Any, tool: str, hooks: Any) -> Any:
    """Return the hooks of a tool, changed to call the old ones of a protocol."""
    changes = {name: getattr(protocol, name) for name in _MOVED.get(tool, ())}
    if tool == "shrinking":
        changes = {name: getattr(protocol.reductions, name) for name in _OF_REDUCTIONS}
    elif tool == "search":
        changes["observe_states"] = lambda cluster, on_state, is_known: protocol.observe_states(
            cluster, on_state=on_state, is_known=is_known
        )
    elif tool == "testing":
        changes["scenario_space"] = lambda _, fixed: protocol.scenario_space(fixed)
        if getattr(protocol.scenario_space, "__func__", None) is not _Defaults.scenario_space:
            changes["scripted_space"] = lambda *_: None  # it may work only in its own scenarios
    return hooks._replace(**changes)


def default_hook(name: str, protocol: Any, kind: Any) -> object:
    """Return an old hook that is not overridden. `protocol` is None if it is read from a class."""
    if name in vars(_Defaults):
        return vars(_Defaults)[name].__get__(protocol, kind)
    tool = next(tool for tool, names in _MOVED.items() if name in names)
    hook = getattr(resolve_name(getattr(kind.tools, tool)), name)
    return partial(_call, hook) if protocol is None and callable(hook) else hook


def _call(hook: Callable[..., object], _: object, /, *arguments: object, **named: object) -> object:
    return hook(*arguments, **named)


class _Defaults:
    """The hooks whose form has changed. `self` is a protocol."""

    def make_node(self: Any, cluster: Cluster, name: NodeId) -> Any:
        return self.make_server(cluster.scenario, name)

    def histories(self: Any, cluster: Cluster) -> Any:
        return self.histories_of(cluster.leaders, cluster.roster)

    def scenario_space(self: Any, fixed: object) -> Any:
        return resolve_name(self.tools.testing).scenario_space(self, fixed)

    @property
    def reductions(self: Any) -> Any:
        return resolve_name(self.tools.shrinking)

    operations = property(lambda self: Declarations(self.classes).operations)
    invariant_names = property(lambda self: Declarations(self.classes).invariant_names)
    hosted_packages = property(lambda self: Declarations(self.classes).hosted_packages)


@dataclass(frozen=True)
class OverriddenDeclarations(Declarations):
    """Asks the protocol for those that it had itself."""

    protocol: Any = field(repr=False)

    operations = property(attrgetter("protocol.operations"))
    invariant_names = property(attrgetter("protocol.invariant_names"))
    hosted_packages = property(attrgetter("protocol.hosted_packages"))


def old_node(protocol: Any, cluster: Any, name: NodeId) -> Any:
    return protocol.make_node(cluster, name)


def old_histories(cluster: Any) -> Any:
    return cluster.protocol.histories(cluster)
