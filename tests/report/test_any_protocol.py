"""The overview, the steps and the chart of operations, which know nothing of a protocol."""

import asyncio
import json
from contextlib import closing

import pytest
from pages import ROOT
from report.odd_nodes import Hello
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.ascii_diagram import diagram_of
from paxos_des.report.differences import describe_update, updates_between
from paxos_des.report.explanation.step_list import listed_steps
from paxos_des.report.page.page import tell
from paxos_des.report.snapshots import snapshot_of
from paxos_des.report.wording import Wording
from paxos_des.search.failures import Failure

pytestmark = pytest.mark.smoke


class Forgetful(Node):
    def on_start(self):
        self.vote = None
        self.send(self.name, Hello(7))

    def on_message(self, _, message):
        self.vote = message.number


def test_steps_show_changes_lost_state_and_the_sides_of_a_partition():
    faults = [
        {"at": "10ms", "crash": "node-0", "duration": "5ms"},
        {"at": "20ms", "partition": [["node-1"], ["node-0", "node-2"]], "duration": "5ms"},
    ]
    run = simulate(Scenario(protocol=Forgetful, nodes=3, delay="1ms", faults=faults, horizon="1s"))
    text = "\n".join("".join(step.text) for step in listed_steps(tell(run)))

    assert "node-0 ← itself  Hello(number=7)" in text
    assert "changed since its crash:\nvote: 7 → None" in text
    assert "cut node-1 ↔ node-0, node-2" in text
    assert "node-0 down from 10 ms to 15 ms" in run.picture()
    assert "node-1 ↔ node-0, node-2 cut from 20 ms to 25 ms" in run.picture()
    assert "acceptor" not in run.picture()
    assert "Hello to itself" in diagram_of(run.trace, None, Wording())


def test_each_fault_of_a_schedule_is_told_where_it_happens():
    faults = (
        '{"at":"10ms","crash":"node-0","duration":"5ms"}',
        '{"at":"20ms","crash":"node-1","duration":"30ms","when":"after-send"}',
        '{"at":"30ms","pause":"node-2","duration":"5ms"}',
    )
    scenario = Scenario(protocol=Forgetful, nodes=3, disks="on", delay="1ms", horizon="1s")
    story = tell(simulate(scenario, schedule=[injection(*one) for one in enumerate(faults)]))

    told = [
        (story.rows[step.row].at_us // 1000, " ".join("".join(step.text).split()[:4]))
        for step in story.steps
        if step.kind == "fault"
    ]
    assert told == [
        (10, "crash node-0 for 5"), (15, "node-0 restarts"), (15, "at 20 ms, crash"),
        (30, "pause node-2 for 5"), (35, "node-2 resumes"), (50, "node-1 crashes"),
        (50, "node-1 restarts"),
    ]  # fmt: skip


def test_a_message_that_waits_for_a_write_has_a_step():
    class Stores(Forgetful):
        def on_message(self, sender, message):
            if sender == self.name:
                self.storage["vote"] = message.number
                self.send(self.peers, Hello(8))

    run = simulate(Scenario(protocol=Stores, nodes=2, requests=0, fsync="1ms", stop_when="horizon"))

    steps = ["".join(step.text) for step in listed_steps(tell(run))]
    assert any(
        step.endswith("storage['vote'] = 7\nsends Hello(number=8) to node-1") for step in steps
    )


def test_a_change_in_place_deep_in_a_long_value_is_named():
    log = [{"term": 1} for _ in range(100)]
    old = snapshot_of(log)
    log[7]["term"] = 2
    (update,) = updates_between({"log": old}, {"log": snapshot_of(log, old)})

    assert (update.path, update.old, update.new) == (("log", 7, "term"), 1, 2)
    assert describe_update(update) == "log[7]['term']: 1 → 2"


def test_an_object_of_asyncio_is_shown_by_its_class_alone():
    with closing(asyncio.new_event_loop()) as loop:
        assert snapshot_of({"reply": loop.create_future()}) == {"reply": "<Future>"}


def test_a_violation_of_linearizability_is_not_said_to_have_ended_the_run():
    bug = f"{ROOT}/experiments/time_to_failure/caspaxos.py:ReadSkipsAccept"
    keys = ("first_contact=own", "think_max=0us", "nemesis=none")

    code, printed, _ = in_process(
        "run", "--protocol", bug, "--seed=22", *(f"--set={one}" for one in keys)
    )

    assert code == 1
    assert "when every request was answered" in printed


def test_the_picture_and_the_terminal_count_the_requests_that_were_sent(tmp_path):
    path = tmp_path / "crash.svg"
    keys = ("leaders=3", "horizon=6s", 'faults=[{at="1s",crash="primary"}]')
    _, printed, _ = in_process("run", "steady", *(f"--set={one}" for one in keys), f"--svg={path}")

    assert "199 of 300 requests" in printed
    for text in ("leader-2 down from 1 s on", "leader-1 from 2 s on", "199 of 300", "101 requests"):
        assert text in path.read_text("utf-8")


def test_check_draws_the_operations_of_a_history(tmp_path):
    events = [(0, "write", 1), (0, "write", 2), (1, "read", 1)]
    history, chart = tmp_path / "history.edn", tmp_path / "chart.svg"
    history.write_text(
        "".join(
            f"{{:process {client} :type :{kind} :f :{verb} :value {value}}}\n"
            for client, verb, value in events
            for kind in ("invoke", "ok")
        )
    )
    code, printed, _ = in_process("check", str(history), f"--svg={chart}")

    assert code == 1
    assert printed.count("|=|") == 3
    assert "read → 1" in chart.read_text("utf-8")


@pytest.mark.parametrize("command", ["check", "show"])
def test_a_trace_has_a_chart_of_operations(command, tmp_path):
    trace, chart = tmp_path / "run.jsonl", tmp_path / "chart.svg"
    Failure.load(schedule_path("stale-local-read")).replay("trace").trace.save(trace)
    in_process(command, str(trace), f"--svg={chart}")

    assert "✗ client-" in chart.read_text("utf-8")


def test_run_uses_only_the_named_checks():
    command = ("run", "2009-adversarial", "--protocol=paxos-2009", "--seed=7", "--json")
    _, printed, _ = in_process(*command, "--check=agreement")

    assert [one["check"] for one in json.loads(printed)["violations"]] == ["agreement"]
    assert in_process(*command, "--check=agrement")[0] == 2


def test_the_adversarial_failure_comes_from_the_pump():
    failure = Failure.load(schedule_path("paxos-2009-adversarial"))

    assert failure.scenario.pump == "adversarial"
    assert {one.key.kind for one in failure.schedule} == {"delivery"}


class Resigning(Node):
    def on_start(self):
        self.believes("node-0")
        self.set_timer("resign", 0.01)

    def on_timer(self, _):
        self.believes(None)


def test_a_leader_may_step_down_without_a_successor(tmp_path):
    faults = [{"at": "20ms", "pause": "primary", "duration": "5ms"}]
    run = simulate(Scenario(protocol=Resigning, nodes=3, faults=faults, horizon="1s"))
    run.trace.save(tmp_path / "run.jsonl")
    in_process("show", str(tmp_path / "run.jsonl"), f"--svg={tmp_path / 'run.svg'}")

    assert ("node-0 steps down, and follows nobody",) in [step.text for step in tell(run).steps]
    for text in ("node-0 from 0 to 10 ms", "node-0 paused"):
        assert text in (tmp_path / "run.svg").read_text("utf-8")


@pytest.mark.parametrize("at", ["500us", "10ms", "1200ms"])
def test_the_step_of_a_fault_does_not_repeat_its_time(at):
    fault = injection(0, json.dumps({"at": at, "pause": "node-0"}))
    run = simulate(Scenario(protocol=Forgetful, nodes=3, horizon="2s"), schedule=[fault])

    assert ("pause node-0",) in [step.text for step in tell(run).steps]
