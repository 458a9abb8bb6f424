"""Warnings about the nodes of a finished run, such as what they were left waiting for."""

from collections.abc import Iterable, Iterator, Mapping
from types import FunctionType

import simpy

from paxos_des.cluster.cluster import Cluster
from paxos_des.node import Receive, Request
from paxos_des.node.runtime.inbox import Inbox
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.sim.describe import format_duration
from paxos_des.support.code_caches import code_cache
from paxos_des.support.diagnostics import Diagnostic
from paxos_des.support.reachable_code import code_of


def node_warnings(cluster: Cluster) -> list[Diagnostic]:
    """Return the warnings. They name classes, not nodes, so that runs can be counted."""
    roster, found = cluster.roster, [*ignored_attributes(cluster.roster)]
    if roster.longest_timer_us > roster.horizon_us:
        unit = ", or shorten env.timeout with time_unit" if roster.has_long_timeout else ""
        horizon = format_duration(cluster.given_scenario.horizon_us)
        text = (
            "a timeout never fires, because it is longer than the horizon of "
            f"{horizon}: times are in seconds (raise horizon{unit})"
        )
        found.append(Diagnostic("long-timer", "horizon", text))
    is_inactive = not roster.has_contact or roster.first_learned_us is None
    for name in roster.names:
        runtime = roster.runtimes[name]
        owner = type(runtime.node).__name__
        if runtime.inbox is not None and runtime.inbox.bypassed_us:
            for kind in _starved_of(cluster, runtime, runtime.inbox):
                handler = "on_request" if kind is Request else "on_message"
                text = (
                    f"a process of {owner} waits for {kind.__name__} in vain: {handler} takes each "
                    f"message that arrives while no process is waiting (remove {handler}, or let "
                    "it put messages in a Store that the process reads)"
                )
                found.append(Diagnostic("starved-process", f"{owner} {kind.__name__}", text))
        if is_inactive and runtime.has_made_node and _has_unrun_environment(runtime.node):
            text = (
                f"nothing runs the simpy.Environment that {owner} has created: remove it, and "
                "start its processes in the self.env that the node already has"
            )
            found.append(Diagnostic("unrun-environment", owner, text))
    for kind in cluster.protocol.classes:
        # A worker process has only the globals that the code names.
        found += unrun_global(one.__globals__ for one in _functions_naming_env(kind))
    return list(dict.fromkeys(found))


def unrun_global(namespaces: Iterable[Mapping[str, object]]) -> list[Diagnostic]:
    if any(_is_unrun(namespace.get("env")) for namespace in namespaces):
        text = "nothing runs the module-level `env`: use self.env"
        return [Diagnostic("unrun-environment", "env", text)]
    return []


@code_cache(maxsize=256)
def _functions_naming_env(kind: type) -> tuple[FunctionType, ...]:
    code = code_of(kind)
    with_env = (one for one in code.functions if "env" in one.__globals__)
    return tuple(one for one in with_env if id(one.__globals__["env"]) in code.objects)


def ignored_attributes(roster: Roster) -> Iterator[Diagnostic]:
    for owner, name in roster.ignored_attributes.differing:
        text = (
            f"nodes learn {owner} values that differ only in `{name}`, which is not a field, so "
            "they count as equal (declare it as a field if it is part of the value; otherwise, "
            "keep it in the node or in a cached_property)"
        )
        yield Diagnostic("ignored-attribute", f"{owner}.{name}", text)


def _starved_of(cluster: Cluster, runtime: Runtime, inbox: Inbox) -> Iterator[type]:
    """Yield the types of message that a handler has taken from a process.

    A handler may be meant to take the surplus, such as late votes. So either no process of this
    class has received anything that it asks for, or one is blocked half a run after the message.
    """
    received: set[type] = set()
    for other in cluster.roster.runtimes.values():
        if other.inbox is not None and type(other.node) is type(runtime.node):
            received |= other.inbox.received
    unfed = [
        types
        for types in inbox.checked_types
        if not any(issubclass(kind, types or object) for kind in received)
    ]
    blocked = [wait.types for wait, _ in inbox.waiting.values() if _is_unlimited(wait)]
    for kind, taken_us in inbox.bypassed_us.items():
        wanted = unfed + blocked if 2 * taken_us < cluster.env.now else unfed
        if any(issubclass(kind, types or object) for types in wanted):
            yield kind


def _is_unlimited(wait: Receive) -> bool:
    """Return whether a `receive` has no timeout and is not part of a condition."""
    owners = (getattr(one, "__self__", None) for one in (wait.callbacks if wait.is_bound else ()))
    return wait.timeout is None and all(isinstance(owner, simpy.Process) for owner in owners)


def _has_unrun_environment(node: object) -> bool:
    """Return whether a node, or a model that it holds, has an environment that never started."""
    for value in vars(node).values():
        attributes = vars(value) if type(value).__dictoffset__ else {}
        if _is_unrun(attributes.get("env", value)):
            return True
    return False


def _is_unrun(env: object) -> bool:
    return type(env) is simpy.Environment and env.now == env.peek() == 0
