"""Repeated losses become a few rules, which reports show in their own words."""

from functools import cache, partial
from typing import NamedTuple

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.report.page import what_if
from paxos_des.report.telling import tell
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures import Failure, fault_of
from paxos_des.search.shrinking.alignment import Aligner, Cut
from paxos_des.search.shrinking.oracle import Oracle
from paxos_des.search.shrinking.pass_order import PATIENCE, Pass, Shrinker
from paxos_des.search.shrinking.rule_cuts import RuleAligner
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.choices import Choice, ChoiceKey

pytestmark = pytest.mark.usefixtures("no_fresh_process")


class Ping(NamedTuple):
    pass


class Pong(NamedTuple):
    pass


def trusts_its_peers(nodes):
    assert all(missed < 12 for node in nodes for missed in node.missed.values())


class Detector(Node):
    """Node 0 counts the Pings that each peer has left unanswered."""

    invariants = (trusts_its_peers,)

    def on_start(self):
        self.missed = dict.fromkeys(self.peers if self.name == "node-0" else (), 0)
        self.set_timer("ping", 0.05)

    def on_timer(self, _):
        for peer in self.missed:
            self.missed[peer] += 1
            self.send(peer, Ping())
        self.set_timer("ping", 0.05)

    def on_message(self, sender, message):
        if type(message) is Ping:
            self.send(sender, Pong())
        else:
            self.missed[sender] = 0


def scenario_with(**keys):
    keys = {"nodes": 3, "requests": 0, "drop": 0.55, "delay": "uniform 1ms 9ms"} | keys
    return Scenario(protocol=Detector, horizon="5s", stop_when="horizon", **keys)


@cache
def long_failure(**keys):
    runs = (simulate(scenario_with(**keys), seed=seed) for seed in range(50))
    run = next(run for run in runs if run.first_violation and run.ended_us > 2_000_000)
    return Failure.of(run.scenario, run.schedule, run.first_violation.check)


def arrivals(failing):
    """Return when each message that arrives before the violation is sent, and its delay."""
    found = []
    for entry in simulate(failing.scenario, schedule=failing.schedule, record="trace").trace:
        for target, delay_us in zip(entry.get("to", ()), entry.get("delays_us", ()), strict=True):
            if delay_us is not None and entry["time_us"] + delay_us <= failing.at_us:
                found.append((entry["time_us"], entry["node"], target, delay_us))
    return found


def test_rules_replace_losses_and_leave_the_run_unchanged():
    oracle = Oracle(long_failure())
    found = oracle.best

    ruled = RuleAligner(oracle).use_rules(found)

    assert ruled.size < found.size - 20
    assert ruled.at_us == found.at_us
    assert arrivals(ruled) == arrivals(found) != []


@pytest.mark.parametrize("kind", [Aligner, RuleAligner])
def test_an_aligned_run_without_a_cut_repeats_its_own_run(kind):
    oracle = Oracle(long_failure())
    aligner, found = kind(oracle), RuleAligner(oracle).use_rules(oracle.best)
    run = aligner._choices(found.scenario, found.schedule)
    first = run.result(oracle.sample(found.scenario, run, 2 * found.events))

    again = aligner._try(Cut(), first, aligner._after(Cut(), first, run), 2 * found.events)

    assert (again.at_us, again.size) == (found.at_us, first.size)
    assert arrivals(again) == arrivals(found)


def test_a_series_of_losses_shrinks_to_one_rule():
    shrunk = shrink(long_failure())

    assert shrunk.before > 100
    assert [fault_of(one).kind in ("cut", "filter") for one in shrunk.failure.schedule] == [True]


def test_one_long_rule_in_a_calm_run_replaces_all_overrides():
    oracle = Oracle(long_failure())

    calm = RuleAligner(oracle).try_outages(oracle.best)

    assert [fault_of(one).types in (("Ping",), ("Pong",)) for one in calm.schedule] == [True]


def test_cuts_of_periods_make_a_long_run_short():
    aligner = RuleAligner(oracle := Oracle(long_failure()))

    short = aligner.cut_periods(aligner.use_rules(oracle.best))

    assert short is oracle.best
    assert 2 * short.at_us < long_failure().time_us


def test_messages_that_only_arrive_too_late_become_one_rule():
    scenario = scenario_with(delay="quantiles 0.0:1ms 0.5:5ms 1.0:2s")
    ping = partial(ChoiceKey, place=("node-0", "node-1"), what='{"type":"Ping"}')
    late = [Choice(ping("delay", copy=copy), 599_000 - 50_000 * copy) for copy in range(1, 8)]
    late += [Choice(ping("drop", copy=copy), answer=True) for copy in range(8, 13)]
    oracle = Oracle(Failure.of(scenario, tuple(late), "trusts-its-peers"))
    aligner = RuleAligner(oracle)

    ruled = aligner.use_rules(oracle.best)

    assert ruled.size == 8
    assert aligner.lose_late_messages(ruled).size <= 3


class Blinking(Node):
    """It must not restart within 5 ms after its timer has fired."""

    def on_start(self):
        assert not self.storage.get("is_lit")
        self.set_timer("on", 0.01, 0.5)

    def on_timer(self, name):
        self.storage["is_lit"] = name == "on"
        if name == "on":
            self.set_timer("off", 0.005)


def test_a_timer_that_only_waits_for_a_fault_is_removed_with_its_wait():
    scenario = Scenario(
        protocol=Blinking, nodes=1, requests=0, disks="on", stop_when="horizon", horizon="1s"
    )
    late = Choice(ChoiceKey("timer", ("node-0",), '{"name":"on"}', 1), 300_000)
    crash = injection(1, Fault(304_000, "crash", ("node-0",), 1_000).to_text())
    oracle = Oracle(Failure.of(scenario, (late, crash), "no-exceptions"))

    small = Aligner(oracle).remove_waits(oracle.best)

    assert [fault_of(one).at_us for one in small.schedule] == [14_000]


def test_an_optional_pass_is_skipped_once_it_has_stopped_paying():
    shrinker, calls = Shrinker(oracle := Oracle(long_failure())), []

    def waste(failing):
        calls.append(failing)
        oracle.events += PATIENCE // 2
        return failing

    for is_optional in (True, False):
        shrinker._run([Pass(str(is_optional), waste, is_optional=is_optional)] * 5, oracle.best)

    assert len(calls) == 2 + 5


def test_no_rule_affects_a_lossless_link():
    links = tuple({"from": one, "to": "node-0", "drop": 0} for one in ("node-1", "node-2"))
    scenario = scenario_with(links=links, drop=0.8)
    run = simulate(scenario, seed=0)
    oracle = Oracle(Failure.of(scenario, run.schedule, run.first_violation.check))

    ruled = RuleAligner(oracle).use_rules(oracle.best)

    rules = list(filter(None, map(fault_of, ruled.schedule)))
    assert rules
    assert {(one.nodes[0], one.ways) for one in rules} == {("node-0", "one")}


def test_a_summary_lists_each_rule_in_its_own_words(snapshot):
    rules = [
        Fault(0, "filter", ("node-1", "node-0"), 400_000, types=("Pong",)),
        Fault(10_000, "cut", ("node-*", "node-2"), 90_000),
        Fault(400_000, "cut", ("node-1", "*"), ways="both"),
        *(Fault(at_us, "cut", ("node-2", "node-1"), 500) for at_us in range(0, 11_000, 1_000)),
    ]
    schedule = [injection(number, one.to_text()) for number, one in enumerate(rules, 1)]

    told = explanation_of(simulate(scenario_with(), schedule=schedule))

    assert {one.override for one in told.moments} >= set(range(len(rules)))
    assert [line.strip() for line in told.lines() if "fault:" in line] == snapshot


def test_a_page_with_too_many_rows_for_all_alternatives_has_those_of_the_rules(monkeypatch):
    faults = Fault(0, "pause", ("node-2",), 1_000), Fault(0, "cut", ("node-1", "node-0"))
    schedule = [injection(number, one.to_text()) for number, one in enumerate(faults, 1)]
    story = tell(run := simulate(scenario_with(), schedule=schedule))
    monkeypatch.setattr(what_if, "ROWS_MAX", len(story.rows) // 2 + 1)

    alternatives, _ = what_if.alternatives_of(run, story)
    verdicts = {one.item.override: one.story.run.first_violation for one in alternatives}

    assert run.first_violation
    assert verdicts == {1: None}
