"""Delta debugging: removes from a failure the overrides and the faults that it does not need.

After Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing Input* (IEEE TSE 28(2),
2002). Large parts are removed first, then smaller ones, and in the end single ones, until none
can be removed (1-minimality, section 3.2). Of the paper's two kinds of tests, only complements are
run, not subsets: a subset is tested when its complement is large.

Before that, whole groups are removed: all overrides of one kind, message type or link. Late
overrides are removed first, because they do not affect what happens before them.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Literal, NamedTuple, TypeVar

import msgspec

from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.search.shrinking.scenario_passes import Schedule, without_faults
from paxos_des.sim.choices import KINDS, Choice

T = TypeVar("T")
Label = Callable[[Choice], Any]


class Order(NamedTuple):
    """The order in which overrides are removed: first in groups, by one label after the other, and
    then by delta debugging, which sorts them by `sort_key`. `scenario` tells whether smaller
    scenarios are tried before that, or after.
    """

    groups: tuple[Label, ...]
    sort_key: Callable[[int, Choice], Any]
    scenario: Literal["first", "last"]


def kind_of(override: Choice) -> str:
    """Return the kind; the delay of a duplicate counts as `duplicate`, which it depends on."""
    return override.key.kind.removesuffix("-delay").removesuffix("-tie")


def message_of(override: Choice) -> str:
    """Return the type of the message, or the name of the timer; else the kind."""
    what: dict[str, Any] = msgspec.json.decode(override.key.what)
    name = what.get("type", what.get("name"))
    return name if isinstance(name, str) else override.key.kind


def link_of(override: Choice) -> str:
    return " ".join(override.key.place)


def node_of(override: Choice) -> str:
    return override.key.place[-1]


ORDERS: tuple[Order, ...] = (
    Order((kind_of, message_of, link_of), lambda index, _: -index, "first"),
    Order((link_of, kind_of), lambda index, _: index, "last"),
    Order((message_of,), lambda index, one: (-KINDS.index(one.key.kind), -index), "last"),
    Order((node_of, kind_of), lambda index, one: (message_of(one), -index), "first"),
    Order((), lambda index, one: (link_of(one), -index), "last"),
)
"""The first one is the default. The others are used to start again, to leave a local minimum."""


def remove_groups(oracle: Oracle, failing: FailingSchedule, order: Order) -> FailingSchedule:
    """Remove all overrides if the check is violated without them; else remove groups of them."""
    failing = oracle.still_fails(failing.scenario, ()) or failing
    for label in order.groups:
        groups = groups_by(label, reversed(failing.schedule))
        failing = remove_each(oracle, failing, (one for one in groups if len(one) > 1))
    return failing


def groups_by(label: Label, overrides: Iterable[Choice]) -> list[list[Choice]]:
    """Return the overrides with each label, the largest group first."""
    groups: dict[Any, list[Choice]] = {}
    for override in overrides:
        groups.setdefault(label(override), []).append(override)
    return sorted(groups.values(), key=len, reverse=True)


def remove_each(
    oracle: Oracle, failing: FailingSchedule, groups: Iterable[Iterable[Choice]]
) -> FailingSchedule:
    """Try once to remove each group of overrides."""
    for group in groups:
        failing = oracle.still_fails(failing.scenario, without(failing.schedule, group)) or failing
    return failing


def ddmin(oracle: Oracle, failing: FailingSchedule, order: Order) -> FailingSchedule:
    """Remove overrides until no single one can be removed."""

    def overrides(failing: FailingSchedule) -> list[Choice]:
        numbered = sorted(enumerate(failing.schedule), key=lambda item: order.sort_key(*item))
        return [override for _, override in numbered]

    def remove(failing: FailingSchedule, part: Sequence[Choice]) -> FailingSchedule | None:
        return oracle.still_fails(failing.scenario, without(failing.schedule, part))

    return remove_parts(failing, overrides, remove)


def remove_faults(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Remove faults of the scenario until no single one can be removed.

    Often one crash of many matters.
    """
    return remove_parts(
        failing,
        lambda failing: failing.scenario.faults[::-1],
        lambda failing, part: oracle.first_failing(
            without_faults(failing.scenario, failing.schedule, part)
        ),
    )


def without(schedule: Schedule, removed: Iterable[Choice]) -> Schedule:
    removed = set(removed)
    return tuple(override for override in schedule if override not in removed)


def remove_parts(
    failing: FailingSchedule,
    items_of: Callable[[FailingSchedule], Sequence[T]],
    remove: Callable[[FailingSchedule, Sequence[T]], FailingSchedule | None],
) -> FailingSchedule:
    """Remove all items, halves, quarters and so on, down to single ones, until none can go."""
    size = len(items_of(failing))
    while items := items_of(failing):
        for start in range(0, len(items), size):
            failing = remove(failing, items[start : start + size]) or failing
        left = len(items_of(failing))
        if size == 1 and left == len(items):
            break
        size = max(1, min(size, left) // 2)
    return failing
