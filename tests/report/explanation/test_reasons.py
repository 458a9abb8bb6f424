"""A summary says why: it shows the conditions that a step tested, and all of it is true."""

import linecache
import re
from collections import Counter
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import pytest
from failures import assert_explained
from report.explanation.summary_reader import Reader
from report.shrunk_runs import buggy_keys, shrunk_run
from shell import in_process
from sizes import sized

from paxos_des import Node, PromiseMade, Scenario, VoteCast, simulate
from paxos_des.report.failure_text import failure_page
from paxos_des.search.failures import Failure

STARTER = {"nodes": {"acceptor": 3, "leader": 3}, "clients": 2, "requests": 4, "fsync": "0us"}
STALL = {
    "faults": [{"at": "0ms", "crash": "acceptor-0"}], "drop": 0.15,
    "liveness_deadline": "1s", "horizon": "1500ms",
}  # fmt: skip
CONFLICT = {"drop": 0.3, "duplicate": 0.2, "delay": "uniform 1ms 250ms", "horizon": "1500ms"}


def checked_statements(run, text=None):
    starter = re.search(r"acceptor=(.*?):Acceptor", run.scenario.protocol)
    reader = Reader(run, Path(starter[1] if starter else __file__).read_text(encoding="utf-8"))
    reader.read(text or run.explain())
    return reader.checked


def failing_runs(name, keys):
    scenario = Scenario(**STARTER | keys | buggy_keys(name))
    runs = (simulate(scenario, seed=seed) for seed in range(sized(ci=4, full=150)))
    return [run for run in runs if run.first_violation]


def test_each_statement_about_a_generated_stall_is_true():
    checked = sum(map(checked_statements, failing_runs("no-resend", STALL)), Counter())

    assert {"cause", "repeats", "sends", "condition"} <= set(checked)


def test_each_statement_about_a_generated_conflict_is_true():
    checked = sum(map(checked_statements, failing_runs("minority", CONFLICT)), Counter())

    assert {"cause", "sends", "outcome", "takes"} <= set(checked)


class Offer(NamedTuple):
    text: str = "long enough to be abbreviated"


class LearnsRetries(Node):
    """Learns each retry in a new slot, and answers only client-1, at its third attempt."""

    def on_start(self):
        self.log = []
        self.start_process(self.listen())

    def listen(self):
        yield self.receive(Offer)
        while True:
            yield self.receive(Offer)

    def on_request(self, request):
        self.learned(len(self.log), request)
        self.log.append(request)
        self.send(self.nodes, Offer())
        if request.client == "client-1" and self.log.count(request) >= 3:
            self.reply(request)


@pytest.mark.parametrize("seed", range(3))
def test_remarks_about_a_stall_are_true_if_it_is_busy_and_a_client_is_done(seed):
    faults = [{"at": "1ms", "pause": "node-0", "duration": "1ms"}]
    scenario = Scenario(
        protocol=LearnsRetries, nodes=1, clients=2, requests=2, request_timeout="40ms", drop=0.05,
        faults=faults, fsync="0us", liveness_deadline="1s", horizon="1100ms",
    )  # fmt: skip
    run = simulate(scenario, schedule=simulate(scenario, seed=seed).schedule)
    checked = checked_statements(run, f"{run.explain()}\n{run.first_violation}")

    assert {"last fault", "repeating nodes", "progress", "repeats"} <= set(checked)


class CollectsEqualOffers(Node):
    """node-0 changes its tally between two equal offers, and then forgets the first."""

    def on_start(self):
        self.offers = {}
        self.set_timer("go", {"node-0": 0.015}.get(self.name, int(self.name[-1]) / 100))
        self.start_process(self.decide())

    def on_timer(self, _):
        if self.name == "node-0":
            self.offers[self.name] = None
        else:
            self.send("node-0", Offer())

    def decide(self):
        if (yield from self.collect(3)):
            del self.offers["node-1"]
            assert len(self.offers) == 3

    def collect(self, needed):
        while len(self.offers) < needed:
            sender, offer = yield self.receive(Offer)
            self.offers[sender] = offer
        return True


def test_a_condition_has_only_its_own_values_and_skips_none_of_their_changes():
    keys = {"nodes": 3, "requests": 0, "stop_when": "horizon", "horizon": "1s", "delay": "1ms"}
    run = simulate(Scenario(protocol=CollectsEqualOffers, **keys))

    assert "changes" in checked_statements(run)
    assert "del offers['node-1'] (was Offer(" in run.explain()


def test_all_counts_the_requests_that_a_fault_adds():
    faults = [{"at": "1s", "leave": "node-1", "state": "crash"}]
    keys = {"nodes": 3, "requests": 1, "liveness_deadline": "1s", "horizon": "3s"}
    run = simulate(
        Scenario(protocol=AnswersOnce, faults=faults, stop_when="horizon", **keys), seed=0
    )
    whole = failure_page(Failure.of(run.scenario, run.schedule, "liveness"), "stuck.json")

    assert run.stats.answered + run.stats.unanswered == 2
    assert "requests" in checked_statements(run)
    assert "requests" in checked_statements(run, whole)


class AnswersOnce(Node):
    def on_request(self, request):
        if self.now < 1:
            self.reply(request)


def summary_of(name, check):
    """Return a summary whose statements are true, with its steps by number."""
    run = shrunk_run(name, checks=(check,))
    told = assert_explained(run)
    checked_statements(run, str(told))
    return told, {one.call.number: "\n".join(one.texts) for one in told.moments if one.call}


def test_a_stall_shows_the_condition_because_of_which_a_timer_does_nothing():
    told, steps = summary_of("no-resend", "liveness")

    assert "sends Accept" in steps[207]
    assert "repeats" not in steps[207]
    assert re.search(r"'acceptor-2'.*#212.*\n.*or not replies` is false: .*#207", steps[967])
    assert "replies['acceptor-2'] = " in steps[212]
    assert "requests.items[14] = " in steps[953]
    assert told.exchanges[0].startswith("leader-0's leader.append.ask_majority last sent Accept(")
    assert len(told.lines()) <= 60


def test_the_promises_are_those_that_the_leader_takes_from_its_inbox():
    _, steps = summary_of("any-ballot", "proposals")

    assert re.search(r"takes Promise\(ballot=\(1, .* received in #32 and #33", steps[57])
    assert "`reply.slot == message.slot` is true" in steps[57]
    assert "sends Prepare(ballot=(2, " in steps[57]
    assert "Promise(ballot=(2, " not in steps[57]


def test_a_broken_promise_shows_the_value_that_was_tested_and_the_step_that_set_it():
    told, steps = summary_of("accept-no-promise", "promises")

    assert list(steps) == [23, 38, 62, 73]
    assert re.search(r"< promised` is false: .*promised = \(1, 'leader-2'\) .*in #23\)", steps[73])
    assert "storage['promised']: " in steps[23]
    assert len(told.lines()) <= 30


def test_a_reused_ballot_shows_its_lines_and_the_old_responses_without_a_hint():
    told, steps = summary_of("ballot-not-stored", "ballots")

    assert all("ballot: (0, '') → (1, 'leader-2')" in steps[number] for number in (14, 81))
    assert re.search(r"ballot: \(1, 'leader-2'\) → \(0, ''\)  \(\w+.py:\d+, ", steps[65])
    assert steps[65].endswith("where storage['ballot'] is missing)")
    assert re.findall(r"(?:takes|, and) (\w+).*? received in #(\d+)", steps[81]) == [
        ("Promise", "66"), ("Promise", "67"), ("Accepted", "68"),
    ]  # fmt: skip
    assert re.findall(r"in response to (.*)\)", steps[81]) == ["#49; duplicated", "#56"]
    assert "Hint" not in str(told)
    assert {"crash", "response", "duplicated"} <= set(checked_statements(told.story.run, str(told)))


def test_all_and_the_data_keep_the_faults_that_a_summary_omits():
    told, _ = summary_of("ballot-not-stored", "ballots")
    whole, data = str(replace(told, is_whole=True)), str(told.to_json())

    assert "fault: start 3 partitions; duplicate 2 messages; adjust the timing" in str(told)
    assert "(the last at 500 ms; see --all)" in str(told)
    for words, count in (("fault: separate", 3), ("fault: duplicate", 2), ("fault: crash", 1)):
        assert [text.count(words) for text in (str(told), whole, data)] == [0, count, count]


class KeepsLogInProcess(Node):
    def run(self):
        log, self.rounds = {}, 0
        while True:
            yield self.sleep(0.1)
            self.rounds += 1
            self.learned(0, log.setdefault(0, f"value of {self.now:.1f}"))


def test_a_restart_shows_the_value_that_a_local_variable_loses():
    faults = [{"at": "150ms", "crash": "node-0", "duration": "10ms"}]
    run = simulate(Scenario(protocol=KeepsLogInProcess, nodes=1, clients=0, faults=faults))

    assert "del run's log[0] (was 'value of 0.1')" in run.explain()


class SendsAfterWrite(Node):
    def on_start(self):
        self.storage["flag"] = True
        self.set_timer("go", 0.01)

    def on_timer(self, _):
        self.storage["flag"] = True
        self.send(self.peers, "hello")


def test_a_step_whose_output_still_waits_for_the_disk_is_not_said_to_send_nothing():
    keys = {"protocol": SendsAfterWrite, "clients": 0, "fsync": "5ms", "horizon": "12ms"}
    text = simulate(Scenario(**keys)).explain(node="node-0")

    assert "sends nothing" not in text
    assert "waits for the disk until the end of the run" in text


class KeepsPromiseInProcess(Node):
    def run(self):
        promised = 0
        while True:
            _, ballot = yield self.receive(int)
            if ballot >= promised:
                promised = ballot
                self.emit(PromiseMade(ballot) if ballot > 1 else VoteCast(0, ballot, "x"))


class Asks(Node):
    def run(self):
        for ballot in (2, 1):
            self.send("acceptor-0", ballot)
            yield self.sleep(0.1)


def test_a_restart_shows_the_promise_that_it_erases_from_a_local_variable():
    scenario = Scenario(
        protocol={"acceptor": KeepsPromiseInProcess, "leader": Asks}, requests=0,
        nodes={"acceptor": 1, "leader": 1}, stop_when="horizon", horizon="1s",
        faults=[{"at": "50ms", "crash": "acceptor-0", "duration": "1ms"}],
    )  # fmt: skip
    text = simulate(scenario, schedule=()).explain()

    restart = re.search(r"#(\d+) .* restarts\n +run's promised: 2 → 0", text)[1]
    assert f"promised = 0 (last changed in #{restart})" in text


class StartsAgain(Node):
    """node-0 forgets the first response, and then counts the other two."""

    def on_start(self):
        self.heard = {self.name}
        self.set_timer("go", {"node-0": 0.015}.get(self.name, int(self.name[-1]) / 100))

    def on_timer(self, _):
        self.heard = {self.name}
        if self.name != "node-0":
            self.send("node-0", "vote")

    def on_message(self, sender, _):
        self.heard.add(sender)
        if len(self.heard) > 2:
            self.learned(0, "one")
            self.learned(0, "two")


def test_a_tally_names_only_the_messages_that_it_still_has():
    keys = {"nodes": 4, "requests": 0, "stop_when": "horizon", "horizon": "1s", "delay": "1ms"}
    text = simulate(Scenario(protocol=StartsAgain, **keys)).explain()

    assert re.findall(r"by the \w+ from (node-\d)", text) == ["node-2"]


class Ignores(Node):
    def on_start(self):
        self.seen = set()

    def on_request(self, request):
        if self.is_new(request):
            self.seen.add(request)

    def is_new(self, request):
        return request not in self.seen


def test_a_condition_has_the_state_that_its_helper_reads_and_only_all_has_every_node():
    keys = "nodes=1", "requests=1", "request_timeout=50ms", "liveness_deadline=1s", "horizon=2s"
    options = "--protocol", f"{__name__}:Ignores", *(f"--set={key}" for key in keys), "--seed=0"
    short, whole = (in_process("show", *options, *more)[1] for more in ((), ("--all",)))

    assert re.search(r"`self.is_new\(request\)` is false: .*self.seen = .*changed in #5\)", short)
    assert "resumes  (repeats" not in short
    assert ("At 2 s, " in short, "At 2 s, " in whole) == (False, True)


@pytest.mark.parametrize("change", [Path.unlink, lambda file: file.write_text("x = 1\n" * 20)])
def test_a_summary_has_no_conditions_if_the_source_is_missing_or_has_changed(tmp_path, change):
    file = tmp_path / "counts.py"
    file.write_text(
        "from paxos_des import Node\n"
        "class Counts(Node):\n"
        "    def on_start(self):\n"
        "        if len(self.name) > 2:\n"
        "            self.learned(0, self.name)\n"
    )
    run = simulate(Scenario(protocol=f"{file}:Counts", nodes=2, requests=0))
    assert "`len(self.name) > 2` is true" in run.explain()

    change(file)
    linecache.clearcache()

    assert "learns 'node-1'" in run.explain()
    assert "` is " not in run.explain()
