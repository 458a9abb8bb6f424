"""Reads and makes the overrides of a schedule, and rejects those that do not fit the scenario."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NoReturn

from msgspec.structs import replace

from paxos_des.cluster.cluster import prepare
from paxos_des.cluster.faults.fault_injector import NEMESIS, NOTHING
from paxos_des.errors import ScenarioError, ScheduleError, describe_input, mismatch
from paxos_des.names import did_you_mean
from paxos_des.node.values.classes import MAPPINGS
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.protocol.topology import PRIMARY
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.topology import check_fault_target
from paxos_des.sim.choices import Choice, ChoiceKey


def read_schedule(schedule: Iterable[Choice | dict[str, Any]]) -> tuple[Choice, ...]:
    """Return the overrides of a schedule. An invalid one is a ScheduleError."""
    if isinstance(schedule, (str, bytes, *MAPPINGS)):
        raise ScheduleError(mismatch("schedule", "a list of overrides", type(schedule).__name__))
    return tuple(
        one if isinstance(one, Choice) else Choice.from_dict(one, f"schedule, item {index}")
        for index, one in enumerate(schedule)
    )


def fault_of(choice: Choice) -> Fault | None:
    """Return the fault that an override injects; None if it injects none."""
    if choice.key.kind not in ("nemesis", "fault") or not str(choice.answer).startswith("{"):
        return None
    return Fault.from_text(str(choice.answer), "schedule")


def timing_overrides(
    key: ChoiceKey,
    delays_us: Sequence[int | None],
    default_us: int | None,
    duplicate_default_us: int | None,
) -> Iterator[Choice]:
    """Yield the overrides with which a message, timer or write takes the first of some delays, and
    a duplicate of the message takes the second. With a delay of None, it is lost.

    `key` is that of its delay. A delay needs no override if it equals its given default.
    """
    first_us, *again_us = delays_us
    if first_us is None:
        yield Choice(replace(key, kind="drop"), answer=True)
    elif first_us != default_us:
        yield Choice(key, first_us)
    for delay_us in again_us:
        if delay_us is not None:
            yield Choice(replace(key, kind="duplicate"), answer=True)
            if delay_us != duplicate_default_us:
                yield Choice(replace(key, kind="duplicate-delay"), delay_us)


def check_choice(choice: Choice, scenario: Scenario, where: str = "schedule") -> None:
    """Reject an override for something that the scenario does not have: a node, a link, or what a
    fault needs. The ScheduleError begins with `where`.
    """
    place = choice.key.place
    if choice.key.kind in ("nemesis", "fault", "jitter"):
        if place != (NEMESIS,):
            _reject(where, f"expected node {NEMESIS!r}, got {describe_input(place[0])}")
        if choice.key.kind != "jitter":
            _check_fault(choice, scenario, where)
        return
    links = prepare(scenario).plan.links
    for name in place:
        if name not in links:
            _reject(where, f"unknown node {describe_input(name)}{did_you_mean(name[:100], links)}")
    if len(place) > 1 and place[1] not in links[place[0]]:
        _reject(where, f"the scenario has no link from {place[0]} to {place[1]}")


def _check_fault(choice: Choice, scenario: Scenario, where: str) -> None:
    answer, what = str(choice.answer), choice.key.what
    for start, words in (('{"kind"', ("on", "off")), ('{"bounded"', ("bounded", "unbounded"))):
        if choice.key.kind == "nemesis" and what.startswith(start):
            if answer not in words:
                _reject(where, f"expected {' or '.join(words)}, got {describe_input(answer)}")
            return
    if answer == NOTHING:
        return
    try:
        fault = Fault.from_text(answer, where)
        if fault.is_scripted:
            _reject(where, "expected a fault without steps, timers or operations (use faults)")
        check_fault_target(fault, scenario.roles, where)
    except ScenarioError as error:
        raise ScheduleError(str(error)) from None
    for need, is_there, missing in (
        ("disk", scenario.has_disks, 'disks (set disks = "on")'),
        ("connection", scenario.transport == "ordered", 'connections (set transport = "ordered")'),
        ("clock", scenario.has_clocks, "clocks of their own (set clocks)"),
    ):
        if fault.rule.needs == need and not is_there:
            _reject(where, f"cannot inject fault {fault.kind!r}: the nodes have no {missing}")


def _reject(where: str, problem: str) -> NoReturn:
    message = f"{where}: {problem}"
    raise ScheduleError(message)


def is_loss_rule(override: Choice) -> bool:
    """Return whether an override loses all messages, or all of some types, between named nodes."""
    fault = fault_of(override) if override.key.kind == "fault" else None
    return fault is not None and fault.kind in ("cut", "filter") and PRIMARY not in fault.nodes
