"""`explore` covers its scope, finds ordinary failures, and refuses what it cannot compare."""

import json
import os
import re
import subprocess
import sys
import threading
import time
from itertools import product
from typing import NamedTuple

import pytest
from pages import blocks, changed
from shell import ROOT, assert_refuses, in_process
from sizes import sized

from paxos_des import Node, Program, Scenario
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.errors import InputError
from paxos_des.search.exploring import explore
from paxos_des.sim.choices import Random
from paxos_des.sim.events import LearnEvent

DUEL = Scenario.named("duel")
SMALL = DUEL.replace(acceptors=1)


def outcomes(found):
    return {
        frozenset((node, *pair) for node, its in history.items() for pair in its.items())
        for history in found.histories
    }


def pair_of(protocol):
    return Scenario(protocol=protocol, nodes=2, requests=0)


def test_either_leader_may_win_a_duel():
    found = explore(DUEL.replace(failed_acceptors=1))

    assert (found.verdict, found.complete) == ("ok", True)
    assert len(outcomes(found)) == 7  # nothing, or one of two values at either leader or at both


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    ("protocol", "crashes"),
    [("accept-below-promise", "0"), ("ignores-accepted-values", "0"), ("volatile-vote", "1")],
)
def test_a_counterexample_has_a_file_a_page_and_a_replay(protocol, crashes, tmp_path):
    options = "--protocol", protocol, "--crashes", crashes, "--out", str(tmp_path), "--json"

    code, printed, _ = in_process("explore", "duel", *options)

    assert code == in_process("replay", json.loads(printed)["failure"])[0] == 1
    assert len(list(tmp_path.glob("agreement-*.html"))) == 1


@pytest.mark.parametrize(("removed", "code"), [("no line", 0), ('self.storage["term"] = term', 1)])
def test_the_election_of_the_guide_needs_its_stored_term(removed, code, tmp_path):
    guide = (ROOT / "docs/own-protocols.md").read_text(encoding="utf-8")
    file = tmp_path / "election.py"
    file.write_text(
        changed(blocks("python", guide)[0], blocks("diff", guide)[0]).replace(removed, "")
    )
    command = "explore", "--protocol", f"{file}:Member", "--out", str(tmp_path)

    assert in_process(*command)[0] == 3  # nobody is elected without a timeout
    assert in_process(*command, "--timeouts", "2", "--crashes", "1")[0] == code
    assert len(list(tmp_path.glob("one-leader-per-term-*.json"))) == code


TWO_BUGS = """
from paxos_des import Node

class Decides(Node):
    def on_start(self):
        self.set_timer("decide", 0.1)
        {first}

    def on_timer(self, name):
        self.learned(0, self.name)
"""


def test_the_failure_of_a_fixed_bug_is_not_replaced_by_that_of_another(tmp_path):
    def find(first):
        (tmp_path / "decides.py").write_text(TWO_BUGS.format(first=first))
        command = "explore --protocol decides.py:Decides --timeouts 2 --set requests=0 --out found"
        done = subprocess.run(
            [sys.executable, "-B", "-m", "paxos_des", *command.split()],
            cwd=tmp_path, capture_output=True, check=False,
        )  # fmt: skip
        assert done.returncode == 1, done
        return {one.read_text() for one in tmp_path.glob("found/*.json")}

    before = find("self.learned(0, self.name)")

    assert before < find("")


class Ping(NamedTuple):
    number: int


class Receiver(Node):
    def on_start(self):
        self.heard = []
        if self.name == "node-0":
            self.learned(0, "started")
            self.send("node-1", Ping(1))
            self.send("node-1", Ping(2))


class IgnoresAtFirst(Receiver):
    def on_message(self, _, ping):
        assert not self.heard
        self.heard += [ping] * (ping.number == 2)


class CountsTwice(Receiver):
    def on_message(self, _, ping):
        self.heard.append(ping)
        assert len(self.heard) < 3


class WritesInTwoSteps(Receiver):
    def on_message(self, *_):
        self.storage["one"] = 1
        self.storage["other"] = 1

    def on_restart(self):
        assert self.storage.get("one") == self.storage.get("other")


class ListensAfterRestart(Receiver):
    def on_message(self, *_):
        assert hasattr(self, "heard")

    def on_restart(self):
        pass


class SendsBeforeWriting(Receiver):
    def on_message(self, sender, ping):
        if self.name == "node-0":
            self.learned(1, ping.number)
        elif "vote" not in self.storage:
            self.send(sender, ping)
            self.storage["vote"] = ping.number


@pytest.mark.parametrize(
    ("protocol", "needs"),
    [
        (IgnoresAtFirst, {}),
        (CountsTwice, {"duplicates": 1}),
        (WritesInTwoSteps, {"crashes": 1}),
        (ListensAfterRestart, {"crashes": 1}),
        (SendsBeforeWriting, {"crashes": 1}),
    ],
)
def test_a_bug_is_found_with_the_budget_that_it_needs(protocol, needs):
    assert explore(pair_of(protocol), **needs).failure.replay().verdict == "violated"
    assert explore(pair_of(protocol)).verdict == ("ok" if needs else "violated")


class FormatsAtStart(WritesInTwoSteps):
    def on_start(self):
        super().on_start()
        self.on_message()


class FormatsAtRestart(Receiver):
    def on_message(self, *_):
        pass

    def on_restart(self):
        WritesInTwoSteps.on_restart(self)
        WritesInTwoSteps.on_message(self)


class Announces(Node):
    params = {"is_early": True}  # noqa: RUF012

    def on_start(self):
        life = self.storage.get("life", 0) + 1
        if not self.params["is_early"]:
            self.storage["life"] = life
        self.send(self.peers, Ping(life))
        self.storage["life"], self.heard = life, set()

    def on_message(self, _, ping):
        assert ping not in self.heard
        self.heard.add(ping)
        self.learned(0, "heard")


@pytest.mark.parametrize("full", [False, True])
@pytest.mark.parametrize(
    ("protocol", "crashes"), [(FormatsAtStart, 1), (FormatsAtRestart, 2), (Announces, 1)]
)
def test_a_node_crashes_before_the_writes_of_its_start(protocol, crashes, full):
    found = explore(pair_of(protocol), crashes=crashes, full=full)

    assert found.failure.replay().verdict == "violated"
    assert re.search("keeps (no|only the first) write of its start", found.steps[0])
    assert explore(pair_of(protocol), crashes=crashes - 1, full=full).verdict == "ok"


def test_what_a_start_sends_after_a_lost_write_is_lost():
    assert (
        explore(pair_of(Announces).replace(params={"is_early": False}), crashes=2).verdict == "ok"
    )


def test_an_invariant_that_reads_the_time_is_refused():
    def is_early(nodes):
        assert nodes[0].now < 1e9

    class Timed(CountsTwice):
        invariants = (is_early,)

    with pytest.raises(InputError, match=r"is-early: it reads the time \(test_explore.py, line"):
        explore(pair_of(Timed))


def test_a_program_is_refused_and_not_blamed():
    class Idle(Program):
        packages = ()

        def main(self):
            pass

    with pytest.raises(InputError, match=r"^cannot explore a Program: .*use fuzz"):
        explore(pair_of(Idle))


def test_the_answer_says_if_no_client_retries():
    class Once(Node):
        def on_request(self, request):
            assert self.name == "node-0"
            self.reply(request)

    few, enough = (explore(pair_of(Once), requests=1, timeouts=count) for count in (1, 2))

    assert (few.verdict, enough.verdict) == ("ok", "violated")
    assert "retries" in str(few.scope.not_covered)
    assert "retries" not in str(enough.scope.not_covered)


def test_reductions_lose_no_outcome_of_a_random_protocol():
    for seed in range(sized(ci=30, full=300)):

        class Drawn(Node):
            table = seed

            def on_start(self):
                self.state = self.storage.get("state", 0)
                self.send(self.peers, Ping(2))
                self.set_timer("timer", 1)

            def on_timer(self, _):
                self.on_message("", Ping(1))

            def on_message(self, _, ping):
                random = Random(self.table, f"{self.name} {self.state} {ping}")
                if random.chance(3):
                    return
                self.state = random.randrange(5)
                if ping.number and random.chance(2):
                    self.send(self.nodes, Ping(ping.number - 1))
                if random.chance(3):
                    self.storage["state"] = self.state
                if random.chance(3):
                    self.learned(self.state, "value")

        budget = {("crashes", "timeouts", "duplicates")[seed % 3]: 1}
        reduced, full = (explore(pair_of(Drawn), **budget, full=one) for one in (False, True))
        assert (reduced.complete, outcomes(reduced)) == (True, outcomes(full)), seed


ROLES = ("multi-paxos", "accept-below-promise", "ignores-accepted-values", "volatile-vote",
         "counts-votes-not-acceptors", "crashes-on-duplicate-accept")  # fmt: skip
SCOPES = (
    (1, {"duplicates": 1}), (1, {"timeouts": 1}), (1, {"crashes": 1, "crashing": "acceptor-*"}),
    (2, {}), (2, {"duplicates": 1, "requests": 1}),
)  # fmt: skip


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("protocol", "scope"), list(product(ROLES, SCOPES)))
def test_reductions_change_no_result_of_paxos(protocol, scope):
    scenario = DUEL.replace(protocol=protocol, acceptors=scope[0])

    reduced, full = (explore(scenario, **scope[1], full=one) for one in (False, True))

    assert reduced.verdict == full.verdict != "unknown"
    assert reduced.failure or outcomes(reduced) == outcomes(full)


class AnyMessage:
    def __init__(self, seed):
        self.random = Random(seed, "any message")

    def next_event(self, events, _):
        places = [at for at, event in enumerate(events) if event.kind == "deliver"]
        action = "lose" if self.random.chance(8) else "happen"
        return (action, self.random.choice(places)) if places else None


def test_the_outcome_of_each_random_run_is_among_those_of_the_search():
    found, learned, met = explore(SMALL.replace(max_slots=2)), [], set()

    def observe(cluster):
        learned.clear()
        cluster.trace.observe(LearnEvent, learned.append)

    for seed in range(sized(ci=500, full=10_000)):
        run_scheduled(found.scope.scenario, AnyMessage(seed), seed=found.scope.seed, extend=observe)
        met.add(frozenset((one.node, one.slot, one.value) for one in learned))

    assert len(met) > 7
    assert met <= outcomes(found)


def test_the_count_does_not_depend_on_the_hash_seed():
    command = [sys.executable, "-m", "paxos_des", "explore", "duel", "--json"]

    one, other = (
        subprocess.check_output(command, env=os.environ | {"PYTHONHASHSEED": seed}) for seed in "12"
    )

    assert one == other
    assert json.loads(one)["complete"]


def test_a_limit_makes_the_verdict_unknown():
    code, printed, _ = in_process("explore", "duel", "--max-memory", "1", "--json")

    assert (code, json.loads(printed)["complete"]) == (3, False)
    assert explore(DUEL, max_seconds=0).verdict == "unknown"


def test_a_wrong_scope_is_refused():
    assert_refuses("crashes: expected", in_process("explore", "duel", "--crashes", "-1"))
    assert_refuses("crashing: expected", in_process("explore", "duel", "--crashing", "nobody"))


def test_an_endless_handler_is_a_finding():
    class Endless(Receiver):
        def on_message(self, _, ping):
            while ping.number == 2:
                self.heard = []

    found = explore(pair_of(Endless).replace(handler_cpu_limit="100ms"))

    assert "does not return" in found.failure.message


SHARED = []


@pytest.mark.parametrize(
    "use",
    [
        lambda node: node.now > 1,
        lambda node: node.random.random() > 0.5,
        lambda _: time.time(),
        lambda _: threading.Lock(),
        lambda node: SHARED.append(node.name),
    ],
)
def test_a_node_that_cannot_be_compared_is_refused_with_its_line(use):
    class Odd(Node):
        def on_start(self):
            self.kept = use(self)

    with pytest.raises(InputError, match=r"^cannot explore .*\(test_explore.py, line \d+"):
        explore(pair_of(Odd))


def test_ordered_links_are_refused_because_the_reductions_assume_any_loss():
    with pytest.raises(InputError, match="transport = 'ordered'"):
        explore(SMALL.replace(transport="ordered"))
