"""Finds times for the steps of a counterexample at which its timers are punctual."""

from collections import defaultdict
from collections.abc import Sequence

from paxos_des.checks.voting import VOTING_CHECKS
from paxos_des.names import NodeId
from paxos_des.search.exploring.alarms import Alarm, Expiry
from paxos_des.search.exploring.local_states import Effect, Life, LocalStates
from paxos_des.search.exploring.moves import NodeStep
from paxos_des.search.exploring.scope import AGREEMENT_CHECKS

_Gap = tuple[int, int, int]
"""Two steps, and the least number of microseconds by which the second follows the first."""


class Timetable:
    """Steps count from 1, and 0 is the start.

    The order of independent steps matters only if `check` reads votes or is an invariant. An
    invariant also sees a node whose timer has not fired.
    """

    def __init__(self, local: LocalStates, steps: Sequence[NodeStep], check: str) -> None:
        self._local, self._size = local, len(steps) + 1
        self._states: dict[NodeId, int] = {}
        self._last: dict[NodeId, int] = {}  # the latest step of each node
        self._alarms: dict[NodeId, list[tuple[int, Alarm]]] = {}  # each with the step that set it
        self._sent: defaultdict[int, list[int]] = defaultdict(list)  # the steps, by message
        self._gaps: list[_Gap] = []
        self._longest: list[_Gap] = []  # for random delays that turn out as long as they can
        self._deadlines: list[tuple[_Gap, str]] = []
        self.has_timeouts = False  # of `Node.env`
        torn = {step.node: step.torn for step in steps if step.is_first_start}
        for node in local.running:
            crashes = torn.get(node, ())
            self._enter(0, node, local.starts(Life(node, None), len(crashes))[crashes], {})
        for at, step in enumerate(steps, 1):
            if not step.is_first_start:
                self._add(at, step)
        for node in () if check in (*AGREEMENT_CHECKS, "no-exceptions") else self._alarms:
            self._gaps.append((self._last[node], len(steps), 0))
            for since, alarm in () if check in VOTING_CHECKS else self._alarms[node]:
                self._add_deadline(len(steps), node, since, alarm)
        self.latest_us = self._solve(self._gaps + self._longest)
        self.overdue = ""  # describes the first timer that cannot be punctual
        for gap, description in self._deadlines:
            if self._solve([*self._gaps, gap]):
                self._gaps.append(gap)
            else:
                self.overdue = self.overdue or description
        self.earliest_us = self._solve(self._gaps)

    def _add(self, at: int, step: NodeStep) -> None:
        local, node, state = self._local, step.node, self._states[step.node]
        number = None if step.input is None else max(step.input, ~step.input)
        self._gaps.append((self._last[node], at, 0))
        fired: Expiry = ()
        if number is not None and (sends := self._sent[number]):
            self._gaps.append((sends[0] if step.cost.duplicates else sends.pop(0), at, 0))
        elif number is not None and not local.inputs[number].sender:
            fired = local.inputs[number].content
            self.has_timeouts |= fired[0].order is not None
        # A state stands for many lives, whose alarms correspond by position.
        known = {}
        for own, (since, alarm) in zip(local.alarms[state], self._alarms[node], strict=True):
            known[own.identity] = since, alarm
            is_left_out = False
            if own in fired:
                self._gaps.append((since, at, alarm.low_us))
                self._longest.append((since, at, alarm.high_us))
                if own.timer is None and own.high_us < fired[-1].low_us:
                    continue  # it may have expired earlier
            elif fired and own.order is not None:  # at the same time, it would expire too
                is_left_out = fired[0].order is not None
            self._add_deadline(at, node, since, alarm, margin_us=is_left_out)
        if step.cost.crashes:
            effects = local.crash(state, step.cost.crashes, number, step.durable)
            self._enter(at, node, effects[step.torn], {})
        else:
            self._enter(at, node, local.effect(state, number), known)

    def _add_deadline(
        self, at: int, node: NodeId, since: int, alarm: Alarm, margin_us: int = 0
    ) -> None:
        description = f"{node}'s timer {alarm} is overdue at event {at}"
        if node in self._local.servers:  # no protocol may rely on punctual clients
            self._deadlines.append(((at, since, margin_us - alarm.high_us), description))

    def _enter(
        self, at: int, node: NodeId, effect: Effect, known: dict[object, tuple[int, Alarm]]
    ) -> None:
        if effect.states:
            self._states[node] = effect.states[-1]
        self._last[node] = at
        self._alarms[node] = [known.get(one.identity, (at, one)) for one in effect.alarms]
        for message in effect.sent:
            self._sent[message].append(at)

    def _solve(self, gaps: list[_Gap]) -> list[int]:
        """Return the earliest times, or none if the gaps contradict each other (Bellman-Ford)."""
        times = [0] * self._size
        for _ in range(self._size + 1):
            before = list(times)
            for first, second, gap_us in gaps:
                times[second] = max(times[second], times[first] + gap_us)
            if times == before:
                return times
        return []
