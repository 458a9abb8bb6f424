"""What the shrinker asks of a protocol: how it can simplify its settings and its messages."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple, cast

from paxos_des.cluster.cluster import once_per_scenario
from paxos_des.names import NodeId
from paxos_des.scenario.protocol.definition import hooks_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice

Smaller = tuple[Scenario, tuple[Choice, ...]]
"""A smaller scenario, and the overrides that apply to it."""
Pass = Callable[[Scenario, tuple[Choice, ...]], Iterator[Smaller]]
Messages = list[dict[str, Any]]
"""The fields of the messages that some overrides are about."""
Rename = Callable[[NodeId], NodeId]


def count_from_zero(fields: Sequence[str], messages: Messages) -> None:
    """Lower the integers in some fields by the smallest of them."""
    places = [(one, name) for one in messages for name in fields if type(one.get(name)) is int]
    least = min((one[name] for one, name in places), default=0)
    for one, name in places:
        one[name] -= least


class Reductions(NamedTuple):
    """What a protocol adds to `scenario_passes`. The defaults serve any."""

    passes: tuple[Pass, ...] = ()
    shortening: tuple[Pass, ...] = ()
    """Passes after which a random run may fail much sooner."""
    size: Callable[[Scenario], tuple[int, ...]] = lambda _: ()
    """What the passes make smaller, besides the number of nodes."""
    numbers: tuple[str, ...] = ()
    """Numeric keys that only these reductions may change."""
    simple: tuple[dict[str, Any], ...] = ()
    """Settings that are simple; those that depend on each other are in one item."""
    count_of: Callable[[Scenario, NodeId], str] = lambda _, __: "nodes"
    """The key that counts a node and others like it."""
    sizes: tuple[str, ...] = ()
    """Keys that count nodes. In a failure of progress, the protocol's other keys stay."""
    renumber: Callable[[Messages], None] = partial(count_from_zero, ("slot",))
    """Changes messages to what they would be without the requests before them. By default, that
    concerns only the first argument of `Node.learned`."""
    rename_list: Callable[[str, list[Any], Rename], list[Any] | None] = lambda *_: None
    """Returns the list in a field with nodes renamed, if it has them in another form than names."""


PLAIN_REDUCTIONS = Reductions()


@once_per_scenario
def reductions_of(scenario: Scenario) -> Reductions:
    return cast("Reductions", hooks_of(scenario.definition, "shrinking"))
