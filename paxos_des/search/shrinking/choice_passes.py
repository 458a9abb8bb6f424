"""Finds simpler overrides, to replace those of a failing schedule.

A number is simpler if it has fewer digits, then if it is nearer to the default. The simplest
durations are 1, 2 and 5 times a power of ten (1 ms, 20 ms, 500 µs), then those with one other
digit, with two, and so on. So 19,384 µs becomes 20 ms if the check is still violated, or 19 ms.

A fault is simpler if its kind is (a crash instead of a loop of crashes, a cut link instead of a
partition), then if it has fewer targets, no end, and rounder and shorter times.

For each kind of override there is a finite list of simpler ones, the simplest first:

| kind | simpler overrides |
|---|---|
| `delay` | lose the message; a rounder delay, or one nearer to the default |
| `duplicate-delay`, `fsync`, `timer` | a rounder time, or one nearer to the default |
| `torn-write` | a rounder or smaller number |
| `delivery` | hand over no message |
| `nemesis` and `fault` | a simpler fault |
| `drop`, `duplicate`, `operation` | none |

All of them are lower by `complexity`, which cannot decrease for ever. So simplifying ends.
"""

from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from paxos_des.cluster.faults.fault_injector import NOTHING
from paxos_des.cluster.scheduled_run import ROUND_NUMBERS, round_below
from paxos_des.names import NODE_NAME, NodeId
from paxos_des.scenario.faults import TRUE_RATE_PPM, Fault
from paxos_des.scenario.protocol.topology import PRIMARY, Topology
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.sim.choices import Choice, ChoiceKey, Kind
from paxos_des.sim.delays import median_us
from paxos_des.sim.fault_kinds import RULES, FaultKind

_MILLISECOND = 1_000


def digit_cost(number: int) -> int:
    """Return how complex a number is.

    It is 0 for 0; 1 for 1, 2 and 5 times a power of ten; 2 for another single digit; then 1 more
    than the number of digits before the final zeros. Below 1 ms, it is 1 more.
    """
    if number == 0:
        return 0
    digits = str(abs(number)).rstrip("0")
    is_small = abs(number) < _MILLISECOND
    if len(digits) > 1:
        return len(digits) + 1 + is_small
    return (1 if int(digits) in ROUND_NUMBERS else 2) + is_small


def shortlex_key(number: int, default: int) -> tuple[int, int]:
    """Return how simple a number is as an answer: the lower, the simpler."""
    return digit_cost(number), abs(number - default)


def simpler_numbers(number: int, default: int) -> tuple[int, ...]:
    """Return simpler numbers of the same sign, the simplest first.

    They are the next round numbers with each number of digits, and for a round number, those
    between it and the default.
    """
    size, target = abs(number), abs(default) if number * default >= 0 else 0
    candidates = {0, *_between(size, target)}
    for zeros in range(1, len(str(size))):
        step = int(10**zeros)
        candidates |= {size // step * step, -(-size // step) * step}
    candidates |= {round_below(size), round_above(size), _MILLISECOND}
    sign = -1 if number < 0 else 1
    own = shortlex_key(size, target)
    found = sorted(
        (other for other in candidates if shortlex_key(other, target) < own and other != target),
        key=lambda other: shortlex_key(other, target),
    )
    return tuple(sign * other for other in found)


def _between(size: int, default: int) -> list[int]:
    """Return the next three round numbers on the way from a number to the default."""
    if default > size:
        return [number for number in ROUND_NUMBERS if size < number <= default][:3]
    return [number for number in ROUND_NUMBERS if max(default, 1) <= number < size][-3:]


def round_above(size: int) -> int:
    """Return the smallest round number, except 0, that is not below a number."""
    return next(number for number in ROUND_NUMBERS[1:] if number >= size)


_SIMPLER_KIND: dict[FaultKind, FaultKind] = {
    "crash-loop": "crash", "flap": "cut", "filter": "cut", "bandwidth": "latency",
    "misdirected-write": "corrupt", "fsync-fails": "crash", "disk-latency": "slow",
    "hold": "cut", "pause": "fail", "wipe": "crash", "power-loss": "crash",
}  # fmt: skip
"""A simpler kind that may have the same effect. There are no cycles."""
_FAULT_KINDS: tuple[FaultKind, ...] = (
    "crash", "cut", "fail", "latency", "slow", "corrupt", "clock-rate", "clock-jump", "pause",
    "hold", "filter", "bandwidth", "fsync-fails", "disk-latency", "misdirected-write", "crash-loop",
    "flap", "partition", "reset", "wipe", "power-loss",
)  # fmt: skip
"""The simplest first. Kinds that end other faults are not here, and come last."""
_TIMES_MIN = 2


def simpler_faults(fault: Fault, roles: Topology) -> tuple[Fault, ...]:
    """Return faults that may replace one, all of them lower by `fault_complexity`.

    Simpler kinds come first, then fewer targets, simpler options, and simpler times.
    """
    if fault.is_scripted:  # it says what a user means: it stays as it is, or goes
        return ()
    own = fault_complexity(fault)
    found = dict.fromkeys(
        (
            *_simpler_kinds(fault, roles),
            *_fewer_targets(fault, roles),
            *_simpler_options(fault),
            *_simpler_times(fault),
        )
    )
    return tuple(other for other in found if fault_complexity(other) < own)


def possible_simpler_faults(fault: Fault, scenario: Scenario) -> tuple[Fault, ...]:
    """Return those that a protocol has to survive, too. A pause or a held link loses nothing, and
    only Paxos is known to survive losses in any scenario.
    """
    found = simpler_faults(fault, scenario.roles)
    if scenario.definition.is_asynchronous or fault.kind not in ("pause", "hold"):
        return found
    return tuple(other for other in found if other.kind == fault.kind)


def fault_complexity(fault: Fault) -> tuple[int, ...]:
    """Return how simple a fault is, in numbers that can be compared: the lower, the simpler."""
    kind = _FAULT_KINDS.index(fault.kind) if fault.kind in _FAULT_KINDS else len(_FAULT_KINDS)
    kind += fault.kind == "leave"  # more than the request that it adds
    options = (
        (fault.ways == "both")
        + (fault.when != "now")
        + (fault.records_back != 1)
        + (fault.draw != 0)
    )
    numbers = (
        fault.duration_us or 0,
        fault.amount_us,
        fault.interval_us,
        fault.rate_ppm - TRUE_RATE_PPM,
    )
    return (
        kind,
        sum(map(len, fault.groups)) + len(fault.types),
        sum(map(_target_cost, fault.nodes)),
        int(fault.duration_us is not None) + options,
        fault.count + fault.records_back + fault.draw,
        sum(map(digit_cost, (*numbers, fault.at_us))),
        sum(map(abs, numbers)) + fault.at_us,
    )


def _target_cost(name: NodeId) -> int:
    """Return how complex a target is: 0 for a node, 1 for the primary, 2 for several."""
    if name == PRIMARY:
        return 1
    return 0 if NODE_NAME.fullmatch(name) else 2


def _simpler_kinds(fault: Fault, roles: Topology) -> Iterator[Fault]:
    if fault.kind == "partition":
        leader = roles.leaders[-1]
        yield from (Fault(fault.at_us, "cut", link) for link in roles.links(fault, leader))
        return
    if fault.kind == "leave":
        yield from (Fault(fault.at_us, "request", (name,)) for name in roles.clients)
    kind = _SIMPLER_KIND.get(fault.kind)
    if kind is None:
        return
    duration_us = fault.duration_us
    if fault.kind in ("crash-loop", "flap"):
        duration_us = fault.interval_us // 2
    rule = RULES[kind]
    amount_us = fault.amount_us if "amount" in rule.required else 0
    simple = Fault(fault.at_us, kind, fault.nodes, amount_us=amount_us)
    if "ways" in rule.optional:
        simple = replace(simple, ways=fault.ways)
    yield simple
    if duration_us is not None:
        yield replace(simple, duration_us=duration_us)


def _fewer_targets(fault: Fault, roles: Topology) -> Iterator[Fault]:
    for place, name in enumerate(fault.nodes):
        if not _target_cost(name):
            continue
        for other in _targets_of(fault, place, roles):
            nodes = (*fault.nodes[:place], other, *fault.nodes[place + 1 :])
            yield replace(fault, nodes=nodes)
    for place, group in enumerate(fault.groups):
        for name in group:
            fewer = tuple(other for other in group if other != name)
            if fewer:
                yield replace(
                    fault, groups=(*fault.groups[:place], fewer, *fault.groups[place + 1 :])
                )
    if len(fault.types) > 1:
        yield from (replace(fault, types=(kind,)) for kind in fault.types)


def _targets_of(fault: Fault, place: int, roles: Topology) -> Iterator[NodeId]:
    """Yield the nodes that the name at a place may stand for."""
    if len(fault.nodes) == 1:
        found = (roles.nodes(fault, leader) for leader in roles.leaders)
        yield from dict.fromkeys(name for names in found for name in names)
        return
    links = (link for leader in roles.leaders for link in roles.links(fault, leader))
    yield from dict.fromkeys(link[place] for link in links)


def _simpler_options(fault: Fault) -> Iterator[Fault]:
    if fault.duration_us is not None:
        yield replace(fault, duration_us=None)
    if fault.when != "now":
        yield replace(fault, when="now", writes=1)
    if fault.when == "after-send" and fault.duration_us:  # without a message, it crashes at its end
        yield replace(fault, when="now", at_us=fault.at_us + fault.duration_us, duration_us=1)
    if fault.ways == "both":
        yield replace(fault, ways="one")
        if len(fault.nodes) > 1:
            yield replace(fault, ways="one", nodes=fault.nodes[::-1])
    yield from (replace(fault, count=times) for times in range(_TIMES_MIN, fault.count))
    if fault.records_back > 1:
        yield replace(fault, records_back=1)
    if fault.draw:
        yield from (replace(fault, draw=draw) for draw in (0, 1) if draw != fault.draw)


def _simpler_times(fault: Fault) -> Iterator[Fault]:
    for key in ("at_us", "duration_us", "amount_us", "interval_us"):
        least = _TIMES_MIN if key == "interval_us" else 0
        numbers = simpler_numbers(getattr(fault, key) or 0, 0)
        yield from (replace(fault, **{key: number}) for number in numbers if abs(number) >= least)
    yield replace(fault, at_us=0)
    drift_ppm = fault.rate_ppm - TRUE_RATE_PPM
    for ppm in simpler_numbers(drift_ppm, 0):
        if abs(ppm) <= abs(drift_ppm):  # more drift may be beyond what the protocol assumes
            yield replace(fault, rate_ppm=TRUE_RATE_PPM + ppm)


_KINDS_BY_SIMPLICITY: tuple[Kind, ...] = (
    "drop", "duplicate", "delay", "duplicate-delay", "timer", "delivery",
    "operation", "fsync", "cost", "torn-write", "random", "fault", "nemesis",
    "tie", "duplicate-tie", "fsync-fails", "misdirected", "corrupt", "failed", "chance", "system",
    "jitter",
)  # fmt: skip
"""The kinds whose sentence is the shortest come first."""

Complexity = tuple[int, ...]


def simpler(override: Choice, scenario: Scenario) -> tuple[Choice, ...]:
    """Return overrides that may replace one, the simplest first."""
    key, answer, fault = override.key, override.answer, fault_of(override)
    answers: list[Any] = []
    if fault is not None:
        answers = [other.to_text() for other in possible_simpler_faults(fault, scenario)]
    elif key.kind == "delivery":
        answers = [NOTHING]
    elif type(answer) is int and key.kind != "random":
        answers = list(simpler_numbers(answer, default_answer(key, scenario)))
    others = [Choice(key, answer) for answer in answers]
    # A liveness check may hold only in a network without losses. So if it is on, none may be added.
    if key.kind == "delay" and (scenario.liveness_deadline_us is None or scenario.drop):
        drop = ChoiceKey("drop", key.place, key.what, key.copy)
        others.insert(0, Choice(drop, answer=True))
    own = complexity(override, scenario)
    return tuple(other for other in others if complexity(other, scenario) < own)


def complexity(override: Choice, scenario: Scenario) -> Complexity:
    """Return how simple an override is: the lower, the simpler."""
    key, answer = override.key, override.answer
    kind = _KINDS_BY_SIMPLICITY.index(key.kind)
    if type(answer) is int:
        return kind, *shortlex_key(answer, default_answer(key, scenario)), answer
    fault = fault_of(override)
    if fault is not None:
        return kind, *fault_complexity(fault)
    return kind, int(answer != NOTHING)


def default_answer(key: ChoiceKey, scenario: Scenario) -> int:
    """Return the default answer of a choice about a number; 0 if the scenario does not tell."""
    if key.kind in ("delay", "duplicate-delay"):
        return median_us(scenario.link_model(key.place[0], key.place[1]).delay)
    return median_us(scenario.fsync) if key.kind == "fsync" else 0
