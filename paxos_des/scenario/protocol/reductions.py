"""How the shrinker can simplify the settings of a protocol."""

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from paxos_des.names import NodeId
from paxos_des.sim.choices import Choice

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario

Smaller = tuple["Scenario", tuple[Choice, ...]]
"""A smaller scenario, and the overrides that apply to it."""
Pass = Callable[["Scenario", tuple[Choice, ...]], Iterator[Smaller]]


class Reductions(NamedTuple):
    """What a protocol adds to `search/shrinking/scenario_passes.py`."""

    passes: tuple[Pass, ...] = ()
    shortening: tuple[Pass, ...] = ()
    """Those of the passes that make runs much shorter."""
    size: Callable[["Scenario"], tuple[int, ...]] = lambda _: ()
    """What the passes make smaller, besides the number of nodes."""
    numbers: tuple[str, ...] = ()
    """Numeric keys that only these reductions may change."""
    simple: tuple[dict[str, Any], ...] = ()
    """Settings that are simple; those that depend on each other are in one item."""
    sizes: tuple[str, ...] = ()
    """Keys that count nodes. In a failure of progress, the protocol's other keys stay."""
    count_of: Callable[["Scenario", NodeId], str] = lambda _, __: "nodes"
    """The key that counts a node and others like it."""
