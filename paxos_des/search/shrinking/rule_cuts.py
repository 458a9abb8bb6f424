"""Aligned cuts for a failure with many losses.

After each gain, `loss_rules` cover the losses anew, so the rules grow as messages disappear.
In a short run without a pattern, that leaves larger results than the plain cuts of `alignment`.
"""

import dataclasses
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.overrides import is_loss_rule
from paxos_des.cluster.scheduled_run import round_below
from paxos_des.names import NodeId, group_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import fault_of
from paxos_des.search.shrinking.alignment import (
    SLACK_EVENTS,
    TRIES_MAX,
    AlignedChoices,
    Aligner,
    Cut,
    Odds,
    scaled,
    slack_of,
    weights_of,
)
from paxos_des.search.shrinking.cuts import LONG
from paxos_des.search.shrinking.loss_rules import Losses, Transmission, injections, scope_of
from paxos_des.search.shrinking.oracle import FailingSchedule
from paxos_des.sim.choices import Choice, ChoiceKey, Name, category_of

MISMATCH = 3
"""A run goes this far astray with each message that the other run has not sent, and comes back by
one with each message that it has."""
ASTRAY_MAX = 400
"""A run is abandoned when it is this far astray."""
BLAME_EVENTS = 120
"""What leads a run astray has mostly happened within this many events before."""
OUTAGES_MAX = 12
"""Rules that are tried alone."""
NOTABLE = 0.2
"""Below this weight, the times of a group are all so near their defaults that fewer are needed."""


class RuleChoices(AlignedChoices):
    """Also records the messages that a fault loses, and where the run leaves the other one."""

    may_stop = False  # once it is far astray
    is_open = True  # see `Losses`
    losses: Losses  # known with the `result`

    def __init__(self, scenario: Scenario, *arguments: Any) -> None:  # noqa: ANN401 - as the base class
        super().__init__(scenario, *arguments)
        self.on_course_us = 0  # the last time at which it was like the other run
        self._astray = 0
        self._give_up: Callable[[], object] = bool
        self._sent: dict[int, ChoiceKey] = {}  # by occasion: the key of the loss of its message
        self._passed: set[int] = set()  # the occasions that no fault has lost

    def extend(self, cluster: Cluster) -> None:
        if self.may_stop:
            self._give_up = cluster.env.stop

    def name_next(
        self, place: tuple[NodeId, ...], it: object, identify: Callable[[Any], Any] | None = None
    ) -> Name:
        name = super().name_next(place, it, identify)
        if place[0] != place[-1]:
            key = self._sent[len(self.occasions)] = ChoiceKey("drop", place, *name)
            self._name = place, *name
            self._begin(key)
            self._note_course(is_same=self._match is not None and self._match.what == key.what)
        return name

    def happens(self, kind: Any, *arguments: Any) -> bool:  # noqa: ANN401 - as the base class
        if kind == "drop":
            self._passed.add(len(self.occasions) - 1)
        return super().happens(kind, *arguments)

    def result(self, found: FailingSchedule) -> FailingSchedule:
        """Return this run with rules, and let its occasions have the overrides that are left."""
        messages = {number: self._message(number, found.at_us) for number in self._sent}
        self.losses = Losses(
            found.scenario, self.schedule, list(messages.values()), is_open=self.is_open
        )
        kept = set(self.losses.schedule)
        for number, message in messages.items():
            overrides = self.occasions[number].overrides
            overrides.clear()
            for one in (*message.overrides, message.loss):  # a loss may have replaced a rule
                if one in kept:
                    overrides[one.key.kind] = one
        return dataclasses.replace(found, schedule=self.losses.schedule)

    def _note_course(self, *, is_same: bool) -> None:
        self._astray = max(0, self._astray + (-1 if is_same else MISMATCH))
        if not self._astray:
            self.on_course_us = self.now_us()
        elif self._astray > ASTRAY_MAX:
            self._give_up()

    def _message(self, number: int, end_us: int) -> Transmission:
        key, at_us = self._sent[number], self.occasions[number].at_us
        own = self.occasions[number].overrides
        is_late = "delay" in own and at_us + int(own["delay"].answer) > end_us
        is_lost = "drop" in own or (is_late and "duplicate" not in own)
        arrives = number in self._passed and not is_lost
        kind, loss = category_of(key.what).strip('"'), Choice(key, answer=True)
        return Transmission(at_us, key.place, kind, arrives, tuple(own.values()), loss)


class RuleAligner(Aligner):
    """Its public methods are passes."""

    _costly = 2 * LONG

    def use_rules(self, failing: FailingSchedule) -> FailingSchedule:
        """Return the same run with rules in place of its losses, if that is shorter."""
        _, ruled = self._record(failing)
        if ruled is None or ruled.size >= failing.size:
            return failing
        return self._oracle.still_fails(ruled.scenario, ruled.schedule) or failing

    def try_outages(self, failing: FailingSchedule) -> FailingSchedule:
        """Try one long rule in a calm run. A run is often long because its bug needs a node to miss
        something for long, which random losses only bring about with hundreds of overrides.
        """
        oracle, (run, found) = self._oracle, self._record(failing)
        if found is None:
            return failing
        assert isinstance(run, RuleChoices), run
        kept = tuple(one for one in failing.schedule if one.key.kind == "operation")
        for rule in run.losses.outages(found.at_us)[:OUTAGES_MAX]:
            schedule = *injections(kept, [rule]), *kept
            if calm := oracle.still_fails(failing.scenario, schedule, failing.events * 5 // 4):
                return calm
        return failing

    def shrink(self, failing: FailingSchedule) -> FailingSchedule:
        return self.remove_waits(super().shrink(self.lose_late_messages(failing)))

    def lose_late_messages(self, failing: FailingSchedule) -> FailingSchedule:
        """Lose the late messages of one type from one node, so that rules can cover them."""
        run, latest = self._record(failing)
        tried: set[object] = set()
        while latest and not self._oracle.is_final:
            groups = defaultdict[object, list[ChoiceKey]](list)
            for one in latest.schedule:
                key, is_late = one.key, run.deviations_us.get(one, 0) > slack_of(latest)
                if key.kind == "delay" and is_late and latest.scenario.link_model(*key.place).drop:
                    groups[key.place[0], category_of(key.what)].append(key)
            if not (untried := [name for name in groups if name not in tried]):
                break
            tried.add(name := max(untried, key=lambda name: len(groups[name])))
            other = self._after(cut := Cut(groups[name], loses=True), latest, run)
            found = self._try(cut, latest, other, 2 * latest.events)
            if found is not None and found.size <= latest.size:
                run, latest = other, found
        if latest is None or latest.size >= failing.size:
            return failing
        return self._oracle.still_fails(latest.scenario, latest.schedule) or failing

    def _tries_max(self, failing: FailingSchedule, /) -> int:
        """Where many overrides are needed, it takes many misses to find those that are not."""
        return max(TRIES_MAX, failing.size)

    def _choices(self, *arguments: Any) -> RuleChoices:  # noqa: ANN401 - as the base class
        run = RuleChoices(*arguments)
        run.is_open = not self._oracle.is_final  # no protocol passes such a check if losses go on
        return run

    def _next_cut(self, failing: FailingSchedule, part: list[ChoiceKey], *, is_lucky: bool) -> Cut:
        if is_lucky or self._random.chance(4):
            return self._long_period(failing, halvings=self._random.randrange(4))
        return Cut(part)

    def _long_period(self, failing: FailingSchedule, halvings: int) -> Cut:
        """Return the removal of 10 to 90% of a run. After a round length, periodic timers keep
        their phase.
        """
        length_us = failing.at_us * (10 + self._random.randrange(80)) // 100 >> halvings
        length_us -= length_us % round_below(length_us // 4 + 1)
        return self._placed(length_us, failing)._replace(shortens_waits=True)

    def _try(
        self, cut: Cut, failing: FailingSchedule, run: AlignedChoices, events_max: int
    ) -> FailingSchedule | None:
        assert isinstance(run, RuleChoices), run
        run.may_stop = run.is_open and not cut.is_period
        if cut.is_period:  # rules without an end would keep a run that has missed going
            left = failing.events * (failing.at_us - cut.length_us) // max(failing.at_us, 1)
            events_max = min(events_max, (left + SLACK_EVENTS) * 9 // 8)
        found = super()._try(cut, failing, run, events_max)
        if found and cut.is_period and found.events > max(failing.events, 2 * LONG):
            return None  # it has failed by luck, and such a run is the most fragile
        return found

    def _first_odds(self, run: AlignedChoices, failing: FailingSchedule, least: float = 0) -> Odds:
        """Expect a few needed overrides in each group, such as the delays of one message type."""
        odds, groups = weights_of(run, failing), defaultdict[object, Odds](dict)
        for one in failing.schedule:
            key = one.key
            label = key.kind, category_of(key.what), group_of(key.place[0])
            groups["rules" if is_loss_rule(one) else label][key] = odds[key]
        for name, weights in groups.items():
            needed = 0.3 * len(weights) ** (0.8 if name == "rules" else 0.5)
            odds |= scaled(weights, needed * min(1, max(weights.values()) / NOTABLE), least)
        return odds

    def _blamed(
        self, failing: FailingSchedule, run: AlignedChoices, missed: AlignedChoices, /
    ) -> dict[ChoiceKey, float]:
        assert isinstance(missed, RuleChoices), missed
        times_us = {one.key: it.at_us for it in run.occasions for one in it.overrides.values()}
        times_us |= {one.key: it.at_us for one in failing.schedule if (it := fault_of(one))}
        unit_us = slack_of(failing) * BLAME_EVENTS / SLACK_EVENTS
        return {key: (missed.on_course_us - at_us) / unit_us for key, at_us in times_us.items()}

    def _name_of(self, override: Choice) -> object:
        """Return the scope of a rule, because its times and its number change."""
        return scope_of(fault_of(override)) or override.key
