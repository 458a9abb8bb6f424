"""What `show` prints of a failure: all faults and causes, and little else."""

import re
from dataclasses import dataclass

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Acceptor, Prepare
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.paxos.view.paxos_wording import PaxosWording
from paxos_des.report.failure_text import failure_page
from paxos_des.report.page.page import tell
from paxos_des.report.page.what_if import alternatives_of
from paxos_des.report.run_diagram import diagram_of_run
from paxos_des.search.failures import Failure
from paxos_des.sim.choices import Choice, ChoiceKey


@dataclass(frozen=True)
class StillAliveHere:
    words: str


def is_awake(nodes):
    assert not any(node.is_asleep for node in nodes), "somebody sleeps"


class Beats(Node):
    """node-0 counts its beats, starts again at 500 ms, and breaks the invariant at 1 s."""

    invariants = (is_awake,)

    def on_start(self):
        self.count, self.is_asleep = 0, False
        if self.name == "node-0":
            self.set_timer("beat", 0.01)
            self.set_timer("sleep", 1.005)

    def on_timer(self, name):
        self.is_asleep = name == "sleep"
        self.count = 0 if round(self.now, 3) == 0.5 else self.count + 1
        self.send("node-1", StillAliveHere("very " * 40 + "much"))
        self.set_timer("beat", 0.01)

    def on_message(self, *_):
        pass


class Repeats(Beats):
    def on_start(self):
        self.is_asleep = False
        for _ in range(4 if self.name == "node-0" else 0):
            self.send("node-1", StillAliveHere("again"))


class DeletesVotes(Acceptor):
    def on_message(self, sender, message):
        super().on_message(sender, message)
        if isinstance(message, Prepare) and 0 in self.votes:
            del self.votes[0]


def beats(**keys):
    return Scenario(protocol=Beats, nodes=3, delay="1ms", horizon="2s", **keys)


def saved(name):
    return Failure.load(schedule_path(name))


@pytest.fixture(scope="module")
def diagram():
    return diagram_of_run(simulate(beats(), schedule=[]))


def test_counted_heartbeats_are_folded_but_a_counter_that_falls_is_not(diagram):
    assert re.search(r"… \d\d omitted, like earlier ones: .*timer beat", diagram)
    assert diagram.count("timer beat\n") < 10
    assert "count: 49 → 0; sends StillAliveHere to node-1\n" in diagram


def test_a_message_that_changes_nothing_is_folded_after_its_first_time():
    diagram = diagram_of_run(simulate(beats().replace(protocol=Repeats), schedule=[]))

    assert diagram.count("words='again'") == 1
    assert "… 3 omitted, like earlier ones: StillAliveHere\n" in diagram


def test_the_type_and_the_fields_of_a_message_are_whole(diagram):
    assert "StillAliveHere: words='very" in diagram
    assert "much' after 1 ms" in diagram


def test_the_diagram_has_the_change_that_breaks_a_rule_and_does_not_repeat_the_violation(diagram):
    assert "is_asleep: False → True" in diagram
    assert "<== violates is-awake" in diagram
    assert "somebody sleeps" not in diagram


def test_a_long_name_keeps_its_index_above_its_column():
    class Greets(Node):
        def on_start(self):
            self.send(self.peers, StillAliveHere("hello"))

        def on_message(self, *_):
            pass

    run = simulate(Scenario(protocol={"coordinator": Greets}, nodes={"coordinator": 2}, requests=0))

    assert diagram_of_run(run).split()[:2] == ["coordina-0", "coordina-1"]


def test_no_fault_of_a_scenario_is_left_out():
    faults = [{"at": f"{at}ms", "pause": "node-2", "duration": "1ms"} for at in range(5, 65, 5)]
    failure = Failure.of(beats(faults=faults), (), "is-awake")
    diagram = diagram_of_run(failure.replay(), lines_max=0)

    assert " 12  at 60 ms, pause node-2" in failure_page(failure)
    assert diagram.count("is paused") == 12
    assert "timer sleep" in diagram


def test_no_lost_message_of_a_long_schedule_is_left_out():
    scenario = beats(drop=0.3).replace(delay="uniform 1ms 2ms")
    failure = Failure.of(scenario, simulate(scenario, seed=1).schedule, "is-awake")
    lost = [str(at) for at, one in enumerate(failure.schedule, 1) if one.key.kind == "drop"]
    page = failure_page(failure)

    assert len(lost) > 20
    assert re.findall(r"(\d+)  lose the", page) == lost
    assert "more, none of them a fault" in page
    for run in (failure.replay(), simulate(scenario, seed=1)):
        assert diagram_of_run(run, lines_max=0).count("much' lost") == len(lost)


def test_the_first_broken_rule_is_in_the_shortest_diagram():
    diagram = diagram_of_run(saved("volatile-vote").replay(), lines_max=0)

    assert "votes for client-1 #0 put x 1\n" in diagram
    assert diagram.count("<== violates durability") == 1


def test_a_page_says_so_if_it_omits_alternatives_that_would_be_too_long(monkeypatch):
    run = Failure.load(schedule_path("ignores-accepted-values")).replay()
    story = tell(run)
    alternatives, note = alternatives_of(run, story)
    assert (len(alternatives), note) == (2, "")

    monkeypatch.setattr("paxos_des.report.page.what_if.ROWS_MAX", len(story.rows) // 3)
    alternatives, note = alternatives_of(run, story)
    assert not alternatives
    assert note


def test_a_page_shows_what_a_node_does_after_its_answer_is_lost():
    def lose(sender, target, what):
        return Choice(ChoiceKey("drop", (sender, target), what, 1), True)

    promise = '{"type":"Promise","ballot":[2,0],"slot":0}'
    schedule = [
        lose("leader-1", "acceptor-0", '{"type":"Accept","slot":0,"ballot":[1,1]}'),
        lose("acceptor-1", "leader-0", '{"type":"Accepted","slot":0,"ballot":[1,1]}'),
        *(lose(f"acceptor-{number}", "leader-0", promise) for number in (1, 2)),
    ]
    scenario = Scenario.named("duel").replace(protocol=DeletesVotes)
    story = tell(simulate(scenario, schedule=schedule, checks=["agreement"]))
    rows = [story.rows[at] for at in story.led]
    captions = {PaxosWording().caption(row.message).beside for row in rows if row.message}

    assert [row.node for row in rows if "deletes votes" in row.text] == ["acceptor-1", "acceptor-2"]
    assert captions >= {"with no vote", "with vote (1, 1) for client-1 #0 put x 1"}
