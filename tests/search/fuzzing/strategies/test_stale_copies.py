"""A message from before a fault arrives again, just when its receiver has asked anew."""

from collections import namedtuple
from dataclasses import replace

import pytest

from experiments.epaxos.epaxos import EPaxos, PreAccept, Vote
from experiments.raft import raft
from experiments.time_to_failure.caspaxos import CasPaxos, Promise
from paxos_des import Node, Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.director import StepPlan, StepRule
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.search.failures.possible_runs import could_be_drawn
from paxos_des.search.fuzzing.strategies.stale_copies import StaleCopies, links_with_copies
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults, quick_run

OWN = Scenario.named("own")
Ask, Answer = namedtuple("Ask", ""), namedtuple("Answer", "")  # noqa: PYI024
Tell = namedtuple("Tell", "")  # noqa: PYI024


class Asker(Node):
    """node-0 asks every 10 ms up to 60 ms, except that it tells at 50 ms."""

    def on_start(self):
        if self.name == "node-0":
            for step in range(1, 7):
                self.set_timer(step, step / 100)

    def on_timer(self, step):
        self.send("node-1", Tell() if step == 5 else Ask())

    def on_message(self, sender, message):
        if isinstance(message, Ask):
            self.send(sender, Answer())


def copies_of_asker(fault_us, slowest="1s", duplicate=0.0):
    """Return each copy's number and delay, if the first answer after that time begins a cut."""
    delay = f"quantiles 0:1ms 0.999:1ms 1:{slowest}"
    scenario = Scenario(
        protocol=Asker, nodes=3, requests=0, delay=delay, duplicate=duplicate, horizon="70ms"
    )
    plan = StepPlan(
        NemesisConfig(lasts_us=(1_000, 1_000)), {("Ask", "Answer"): StepRule("cut", 1, True)},
        faults=1, from_us=fault_us, every_us=1, kept_us=1_000, longest_us=1_000,
        open_until_us=70_000, end_us=None, dice=0,
    )  # fmt: skip
    copied, made, inputs = frozenset([("node-1", "node-0")]), [], []

    def extend(cluster):
        made.append(StaleCopies(cluster, plan, copied))
        cluster.machines["node-0"].watch_inputs(inputs.append)

    simulate(scenario, seed=0, extend=extend)
    fates = made[0].fates_in(attempt=None)
    copies = [(one.key.copy, one.answer) for one in fates if one.key.kind == "duplicate-delay"]
    # A random duplicate never arrives as well.
    assert [type(getattr(item, "message", None)) for item in inputs].count(Answer) == 5 + len(
        copies
    )
    return copies


@pytest.mark.parametrize("duplicate", [0.0, 0.999])
def test_the_answers_before_a_fault_arrive_when_their_question_follows_another_message(duplicate):
    asked_again_us = 60_000

    assert copies_of_asker(fault_us=25_000, duplicate=duplicate) == [
        (1, asked_again_us + 3 - 11_000),
        (2, asked_again_us + 4 - 21_000),
    ]


@pytest.mark.parametrize("keys", [{"fault_us": 65_000}, {"slowest": "20ms"}], ids=str)
def test_no_copy_arrives_without_a_fault_or_beyond_the_delays(keys):
    assert not copies_of_asker(**{"fault_us": 25_000} | keys)


@pytest.mark.parametrize(
    "keys",
    [
        {"duplicate": 0},
        {"transport": "ordered", "duplicate": 0},
        {"liveness_deadline": "5s"},
        {"delay": "1ms"},
    ],
    ids=str,
)
def test_a_scenario_gets_no_copies_that_it_could_not_have(keys):
    assert links_with_copies(OWN.replace(protocol=raft.Raft))
    assert not links_with_copies(OWN.replace(protocol=raft.Raft, **keys))


def test_a_link_without_duplicates_gets_no_copies():
    rule = {"from": "node-0", "to": "node-*", "duplicate": 0}
    links = links_with_copies(OWN.replace(protocol=raft.Raft, links=[rule]))

    assert {source for source, _ in links} == {"node-1", "node-2"}


def test_paxos_gets_no_copies():
    assert not links_with_copies(Scenario.named("partitions").replace(duplicate=0.1))


class CountsOldPromises(CasPaxos):
    def on_message(self, sender, message):
        if isinstance(message, Promise):
            message = replace(message, ballot=self.ballot)
        super().on_message(sender, message)


class CountsOldAnswers(raft.Raft):
    ANSWER = raft.Vote

    def on_message(self, sender, message):
        if isinstance(message, self.ANSWER):
            message = replace(message, term=max(message.term, self.current_term))
        super().on_message(sender, message)


class CountsOldAppended(CountsOldAnswers):
    ANSWER = raft.Appended


class PreAcceptsAgain(EPaxos):
    """A late PreAccept replaces the vote for the Accept that has followed it."""

    def on_question(self, sender, asked):
        if isinstance(asked, PreAccept):
            self.votes[asked.instance] = Vote()
        super().on_question(sender, asked)


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    ("bug", "twin", "keys"),
    [
        (CountsOldPromises, CasPaxos, {}),
        (CountsOldAnswers, raft.Raft, {}),
        (CountsOldAnswers, raft.Raft, {"duplicate": 0.3}),
        (CountsOldAppended, raft.Raft, {"nodes": 5}),
        (PreAcceptsAgain, EPaxos, {}),
    ],
)
def test_a_copy_shows_the_bug_in_an_ordinary_schedule_that_its_twin_passes(bug, twin, keys):
    scenario = OWN.replace(protocol=bug, **keys)
    search = StepFaults(scenario, CHECKS)
    for seed in range(500):
        short = quick_run(search, seed)
        if short.attempt.violation:
            found = search.repeat(short, seed)
            schedule = found.schedule()
            without_copies = [one for one in schedule if "duplicate" not in one.key.kind]
            if simulate(found.scenario, schedule=without_copies).verdict == "ok":
                break
    else:
        pytest.fail("no run fails because of its copies")

    assert found.violation.time_us == short.attempt.violation.time_us
    assert found.scenario.duplicate == scenario.duplicate
    assert could_be_drawn(scenario, schedule)
    assert simulate(found.scenario, schedule=schedule).verdict == "violated"
    assert simulate(found.scenario.replace(protocol=twin), schedule=schedule).verdict == "ok"
