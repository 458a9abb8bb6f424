"""Faults at steps, timers that a script fires, and requests that it names."""

import asyncio
import gzip
import re
import shutil
import subprocess
import sys
import warnings
from base64 import b64decode
from pathlib import Path
from typing import NamedTuple

import pytest
from garbage import garbage_of
from programs import scenario_of
from sizes import QUICK_MAIN

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.cli.main import main
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.errors import InputError, ScenarioError
from paxos_des.search.failures import Failure
from paxos_des.search.failures.tokens import failure_of, token_of
from paxos_des.sim.events import CompleteEvent
from paxos_des.testing import UntestedWarning

EXPERIMENTS = Path(__file__).parents[3] / "experiments"
SUTRA = EXPERIMENTS / "epaxos" / "sutra.toml"
FIGURE_8 = EXPERIMENTS / "raft" / "figure-8.toml"


class Knock(NamedTuple):
    number: int


class Answer(NamedTuple):
    number: int


class Add(NamedTuple):
    name: str
    amount: int


class Knocker(Node):
    """node-0 knocks at each peer every 10 ms, and they answer."""

    operations = (Add("add", 1), Add("add", 2))

    def on_start(self):
        self.count = 0
        if self.name == "node-0":
            self.set_timer("knock", 0.01)
            self.set_timer(("late", 1), 0.5)

    def on_timer(self, name):
        if name == "knock":
            self.count += 1
            for peer in self.peers:
                self.send(peer, Knock(self.count))
            self.set_timer("knock", 0.01)

    def on_message(self, sender, message):
        if isinstance(message, Knock):
            self.storage["last"] = message.number
            self.send(sender, Answer(message.number))

    def on_request(self, request):
        self.reply(request, request.operation.amount)


KNOCK = {"sends": "Knock"}
ANSWER = {"node": "node-1", "handles": "Knock", "sends": "Answer"}


def knocking(*faults, **keys):
    usual = {"nodes": 3, "requests": 0, "delay": "1ms", "horizon": "45ms", "stop_when": "horizon"}
    return Scenario(protocol=Knocker, faults=list(faults), **usual | keys)


def times(scenario, event, **fields):
    """Return the times of some events, in ms."""
    found = (one for one in simulate(scenario, schedule=[]).trace if one["event"] == event)
    return [one["time_us"] / 1000 for one in found if fields.items() <= one.items()]


def answers(*faults, **keys):
    """Return when node-0 gets the answers of node-1, in ms."""
    found = []

    def watch(cluster):
        def on_input(item):
            if getattr(item, "node", None) == "node-1":
                found.append(cluster.env.now / 1000)

        cluster.machines["node-0"].watch_inputs(on_input)

    simulate(knocking(*faults, **keys), schedule=[], extend=watch)
    return found


def warnings_of(scenario):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UntestedWarning)
        simulate(scenario)
    return "\n".join(str(one.message) for one in caught)


CUT = {"cut": ["it", "*"], "duration": "15ms"}
CRASH = {"crash": "it", "duration": "15ms"}


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        ({"on": ANSWER, **CUT}, [32, 42]),
        ({"after": ANSWER, **CUT}, [12, 32, 42]),
        ({"on": ANSWER | {"nth": 2}, **CUT}, [12, 42]),
        ({"on": ANSWER | {"nth": "every"}, **CUT, "duration": "1ms"}, []),
        ({"on": ANSWER, "at": "15ms", **CUT}, [12, 42]),
        ({"on": ANSWER, **CRASH}, [32, 42]),
        ({"after": ANSWER, **CRASH}, [12, 32, 42]),
        ({"on": {"node": "node-1", "handles": "Knock"}, **CRASH}, [32, 42]),
        ({"after": {"node": "node-1", "handles": "Knock"}, **CRASH}, [12, 32, 42]),
        ({"on": ANSWER, "pause": "it", "duration": "5ms"}, [17, 22, 32, 42]),
        ({"after": ANSWER, "pause": "it", "duration": "5ms"}, [12, 22, 32, 42]),
        ({"on": ANSWER, "fail": "it", "duration": "15ms"}, [27, 32, 42]),
        ({"on": {"timer": "knock", "nth": 2}, **CUT}, [12, 42]),
        ({"on": {"timer": "*", "sends": "Knock", "nth": 3}, **CUT}, [12, 42]),
        ({"on": KNOCK | {"to": "node-2"}, **CUT}, [12, 32, 42]),
        ({"on": ANSWER, "cut": ["it", "*"], "until": ANSWER | {"node": "it", "nth": 2}}, [32, 42]),
        ({"at": "0ms", "crash": "node-1", "until": {"timer": "knock", "nth": 3}}, [32, 42]),
        ({"on": ANSWER, **CUT, "until": ANSWER | {"nth": 9}}, [32, 42]),
    ],
)
def test_a_fault_begins_and_ends_at_its_steps(fault, expected):
    assert answers(fault) == expected


def test_a_crash_after_a_message_loses_the_further_ones_of_the_handler():
    scenario = knocking({"after": KNOCK, "crash": "it"})

    assert times(scenario, "send", node="node-0", to=["node-1"]) == [10]
    assert times(scenario, "send", node="node-0", to=["node-2"]) == []


@pytest.mark.parametrize(
    "faults",
    [
        [{key: {"node": "node-1", "handles": "Knock"}, **CRASH} for key in ("on", "after")],
        [
            {"on": ANSWER, "crash-loop": "it", "count": 2, "interval": "4ms"},
            {"on": ANSWER, "heal": "all"},
        ],
    ],
)
def test_a_node_sends_again_after_two_faults_at_one_step(faults):
    assert answers(*faults)[-2:] == [32, 42]


def test_the_step_of_a_message_that_waits_for_the_disk_is_when_it_leaves():
    assert times(knocking({"on": ANSWER, "crash": "it"}, fsync="3ms"), "crash") == [14]


def test_healing_on_a_step_lets_its_message_pass():
    cut = {"at": "0ms", "cut": ["node-1", "node-0"]}

    assert answers(cut, {"on": ANSWER | {"nth": 3}, "heal": "all"}) == [32, 42]


def test_held_timers_fire_when_the_script_says_so_or_the_hold_ends():
    hold = {"at": "0ms", "hold-timers": "node-0"}

    assert answers(hold) == []
    assert answers(hold, {"at": "3ms", "timeout": "node-0"}) == [5]
    assert answers(hold, {"at": "30ms", "timeout": "node-0", "timer": "kn*"}) == [32]
    assert answers(hold | {"duration": "25ms"}) == [27, 37]
    assert answers(hold | {"timer": ["late", 1]}) == [12, 22, 32, 42]
    late = {"at": "3ms", "timeout": "node-0", "timer": ["late", 1]}
    assert times(knocking(late), "timer") == [3, 10, 20, 30, 40]


def test_a_timer_is_compared_once_with_a_name_that_is_held_at_every_step(monkeypatch):
    compared = []
    monkeypatch.setattr("paxos_des.sim.scripted_timers.has_name", lambda *it: compared.append(it))
    hold = {"after": {"timer": "knock", "nth": "every"}, "hold-timers": "it", "timer": ["late", 1]}

    fired = times(knocking(hold, horizon="400ms"), "timer")

    assert len(fired) / 2 < len(compared) <= 2 * len(fired)  # the trace needs a second run


def test_a_fault_that_causes_its_own_step_lets_time_go_on():
    again = {"after": {"timer": "knock", "nth": "every"}, "timeout": "it", "timer": "knock"}

    assert answers(again) == [12, 12, 22, 22, 32, 32, 42, 42]


def test_a_script_leaves_the_leases_of_paxos_alone():
    scenario = Scenario(
        state_machine="kv",
        operations={"get": 1},
        reads="lease",
        requests=1,
        stop_when="horizon",
        horizon="50ms",
        faults=[{"at": "40ms", "timeout": "acceptor-*", "timer": "lease"}],
    )

    assert "no such timer was set" in warnings_of(scenario)


def test_a_client_asks_this_node_for_that_and_the_run_waits_for_it():
    asks = {"request": "client-0", "asks": "node-2", "operation": ["add", 2]}
    faults = {"at": "5ms", **asks}, {"on": ANSWER | {"nth": 2}, **asks, "asks": "it"}
    scenario = knocking(*faults, stop_when="answered")
    run = simulate(scenario)

    assert [(one.at_us, one.result) for one in run.client_history if one.type == "ok"] == [
        (7_000, 2),
        (23_000, 2),
    ]
    assert (run.finished, run.stats.simulated_us) == (True, 23_000)
    assert run.verdicts["something-chosen"] == "ok"
    assert times(scenario, "send", node="client-0", to=["node-2"]) == [5]
    assert times(scenario, "send", node="client-0", to=["node-1"]) == [21]


@pytest.mark.parametrize("stop_when", ["answered", "learned"])
@pytest.mark.parametrize("crash_at", ["3ms", "12ms"])
def test_a_client_that_crashes_sends_its_workload_and_the_scripted_request(stop_when, crash_at):
    faults = [
        {"at": "4ms", "request": "client-0", "operation": ["put", "y", "mine"]},
        {"at": crash_at, "crash": "client-0", "duration": "5ms"},
    ]
    keys = {"requests": 6, "max_in_flight": 1, "delay": "1ms", "state_machine": "kv"}
    run = simulate(Scenario(faults=faults, stop_when=stop_when, **keys))
    answered = [one.operation for one in run.client_history if one.type == "ok"]

    assert (run.verdict, run.finished, len(answered)) == ("ok", True, 7)
    assert answered.count(("put", "y", "mine")) == 1


def test_a_step_that_never_comes_does_not_change_the_run():
    plain = Scenario(requests=3)
    scripted = plain.replace(faults=[{"on": {"sends": "Reply", "nth": 99}, "pause": "it"}])

    assert simulate(scripted, seed=1, schedule=[]).digest == simulate(plain, seed=1).digest


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        ({"on": ANSWER | {"nth": 9}, "pause": "it"}, "the step did not happen"),
        ({"on": {"sends": "Unheard"}, "pause": "it"}, "no Unheard was sent"),
        ({"on": ANSWER, "pause": "it", "until": ANSWER}, "did not happen while the fault lasted"),
        ({"at": "1ms", "timeout": "node-1"}, "no such timer was set"),
        ({"at": "1ms", "hold-timers": "node-0", "timer": "nock"}, "no such timer was due"),
        ({"at": "1ms", "hold-timers": "node-1"}, "no such timer was due"),
        ({"on": {"sends": "Answer"}, "slow": "it", "amount": "0us"}, "its amount is 0"),
    ],
)
def test_warns_of_a_line_without_effect(fault, why):
    assert why in warnings_of(knocking(fault, {"at": "40ms", "hold-timers": "node-0"}))


def test_a_crash_that_loses_the_only_message_of_its_step_gets_no_warning():
    assert "no Knock was sent" not in warnings_of(knocking({"on": KNOCK, "crash": "it"}))


def test_a_script_whose_lines_all_have_an_effect_gets_no_warning():
    assert warnings_of(Scenario.load(SUTRA).replace(params={})) == ""
    assert warnings_of(Scenario.load(FIGURE_8, protocol=f"{FIGURE_8.parent}/raft.py:Raft")) == ""


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        ({"on": {"node": "node-1"}, "pause": "it"}, "at least one of handles, timer, sends"),
        ({"on": {"handles": "Knock", "timer": 1}, "pause": "it"}, "only one cause"),
        ({"on": {"handles": "Knock", "to": "node-1"}, "pause": "it"}, "the key 'sends' too"),
        ({"on": {"send": "Knock"}, "pause": "it"}, "did you mean 'sends'"),
        ({"on": {"sends": "Knok"}, "pause": "it"}, "did you mean 'Knock'"),
        ({"on": KNOCK | {"node": "node-7"}, "pause": "it"}, "on, node: expected one of"),
        ({"on": KNOCK | {"nth": 0}, "pause": "it"}, "nth: expected"),
        ({"on": KNOCK, "after": KNOCK, "pause": "it"}, "only one of"),
        ({"at": "1ms", "pause": "it"}, "got 'it'"),
        ({"at": "1ms", "restart": "node-0", "until": KNOCK}, "got 'until'"),
        ({"at": "1ms", "pause": "node-0", "until": KNOCK | {"nth": "every"}}, "only once"),
        ({"at": "1ms", "request": "client-0", "asks": "node-*"}, "asks: expected one of"),
        ({"at": "1ms", "request": "client-0", "operation": ["sub", 1]}, 'one like \\["add",1\\]'),
        ({"at": "1ms", "request": "client-0", "operation": ["add", 1.5]}, "a string, an integer"),
    ],
)
def test_refuses_a_wrong_line(fault, expected):
    with pytest.raises(ScenarioError, match=expected):
        knocking(fault)


def test_a_schedule_has_no_scripted_faults():
    with pytest.raises(InputError, match="use faults"):
        simulate(knocking(), schedule=[injection(0, '{"at":"1ms","timeout":"node-0"}')])


LIVE = Scenario(leaders=1, requests=2, max_in_flight=1, liveness_deadline="100ms", horizon="1s")


def test_refuses_a_deadline_if_timers_may_be_held_for_good():
    faults = [{"at": "0ms", "hold-timers": "leader-0"}, {"on": {"sends": "Accept"}, "heal": "all"}]

    with pytest.raises(ScenarioError, match="a fault that ends"):
        LIVE.replace(faults=faults)


def test_a_fault_whose_end_never_comes_leaves_progress_unknown():
    fault = {"on": {"sends": "Reply"}, "cut": ["it", "acceptor-*"], "until": {"sends": "Reply"}}

    run = simulate(LIVE.replace(faults=[fault]))

    assert (run.verdicts["liveness"], run.no_quorum[:17]) == ("unknown", "no quorum is left")


def test_a_fault_that_has_ended_waits_for_no_step():
    cut = {"on": {"sends": "Accept", "nth": "every"}, "cut": ["it", "acceptor-0"]}
    faults, counts = [cut | {"duration": "500us", "until": {"sends": "Prepare"}}], []

    def extend(cluster):
        cluster.trace.observe(CompleteEvent, lambda _: counts.append(len(cluster.script._waits)))

    simulate(Scenario(requests=30, max_in_flight=1, faults=faults), extend=extend)

    assert len(counts) == 30
    assert max(counts) <= 2


def test_a_deadline_is_not_missed_while_a_fault_from_a_step_lasts(tmp_path):
    faults = [
        {"at": "500ms", "request": "client-0", "asks": "leader-0"},
        {"on": {"handles": "Request", "nth": 3}, "cut": ["it", "*"], "duration": "800ms"},
    ]
    run = simulate(LIVE.replace(faults=faults))
    run.trace.save(tmp_path / "trace.jsonl")

    assert run.verdicts["liveness"] == "unknown"
    assert main(["check", str(tmp_path / "trace.jsonl")]) == 3


@pytest.mark.parametrize("key", ["on", "after"])
@pytest.mark.parametrize("kind", ["pause", "fail", "crash"])
def test_paxos_is_correct_if_acceptors_stop_at_their_promises(key, kind):
    fault = {key: {"sends": "Promise", "nth": "every"}, kind: "it", "duration": "3ms"}
    scenario = Scenario(
        leaders=2, initial_primaries="all", requests=4, fsync="1ms", horizon="100ms", faults=[fault]
    )

    assert simulate(scenario, seed=1).first_violation is None


def test_says_what_a_fault_has_waited_for(tmp_path):
    until = {"node": "it", "handles": "Knock"}
    run = simulate(knocking({"on": {"sends": "Answer"}, "cut": ["it", "node-0"], "until": until}))
    run.timeline(tmp_path / "page.html")

    (sentence,) = run.words.faults
    assert sentence == (
        "when node-1 sends an Answer (at 11 ms), cut the link from node-1 to node-0 until node-1 "
        "handles a Knock (at 21 ms)"
    )
    says = "when node-1 sends an Answer, cut the link"
    assert any(says in str(one.get("detail")) for one in run.trace)
    packed = max(re.findall("H4sI[A-Za-z0-9+/=]+", (tmp_path / "page.html").read_text()), key=len)
    assert says in gzip.decompress(b64decode(packed)).decode()


def test_a_script_leaves_no_garbage():
    faults = [
        {"at": "0ms", "hold-timers": "leader-0"},
        {"at": "1ms", "request": "client-0", "asks": "leader-1"},
        {"on": {"sends": "Accept"}, "pause": "it", "duration": "1ms", "until": {"sends": "Reply"}},
    ]
    scenario = Scenario(requests=1, faults=faults)
    simulate(scenario)

    assert garbage_of(scenario) == 0


@pytest.mark.parametrize("seed", [None, 1, 2])
def test_the_counterexamples_fail_only_with_their_bugs(seed):
    def check_of(scenario):
        run = simulate(scenario, seed=seed, schedule=[])
        return run.first_violation.check if run.first_violation else run.verdict

    sutra = Scenario.load(SUTRA)
    raft = f"{FIGURE_8.parent}/raft.py:Raft"

    assert check_of(sutra) == "agreement"
    assert check_of(sutra.replace(params={})) == "ok"
    assert check_of(Scenario.load(FIGURE_8)) == "leader-completeness"
    assert check_of(Scenario.load(FIGURE_8, protocol=raft)) == "ok"


def test_a_token_has_the_whole_script():
    failure = Failure.of(Scenario.load(SUTRA), (), "agreement")
    again = failure_of(token_of(failure, 10_000), trust=True)

    assert again.scenario.faults == failure.scenario.faults
    assert again.replay().digest == failure.digest


def test_run_can_use_the_default_schedule(capsys):
    digest = simulate(Scenario.named("duel"), schedule=[]).digest

    assert main(["run", "duel", "--default-schedule"]) == 0
    assert digest in capsys.readouterr().out
    assert main(["run", "duel", "--default-schedule", "--seed", "0"]) == 2
    assert main(["run", "duel", "--default-schedule", "--set", "drop=0.5"]) == 0
    assert "drop has no effect" in capsys.readouterr().err


def test_the_default_search_keeps_the_script_in_all_runs(capsys):
    script = 'faults=[{at="1ms", request="client-0", asks="leader-0"}]'
    words = ["duel", "--set", "requests=0", "--set", script, "--seeds", "0:4", "--jobs", "1"]

    assert main(["fuzz", *words]) == 0
    assert "4 ok" in capsys.readouterr().out


def test_a_hosted_library_takes_steps_but_has_no_timers():
    class Echo(Program):
        packages = ()

        async def main(self):
            pass

        async def on_request(self, request):
            await asyncio.sleep(0.01)
            self.reply(request, 1)

    plain = scenario_of(Echo, requests=1, delay="1ms", horizon="50ms")
    paused = plain.replace(faults=[{"on": {"sends": "Reply"}, "pause": "it", "duration": "5ms"}])

    assert times(paused, "complete") == [pytest.approx(times(plain, "complete")[0] + 5)]
    with pytest.raises(ScenarioError, match="a node that is not a Program"):
        plain.replace(faults=[{"at": "1ms", "timeout": "node-0"}])


@pytest.mark.unbudgeted("main use")
def test_the_failure_of_a_script_is_shrunk_and_passes_with_the_fix(tmp_path, monkeypatch):
    for name in ("epaxos.py", "sutra.toml"):
        shutil.copy(SUTRA.parent / name, tmp_path)
    monkeypatch.chdir(tmp_path)

    def paxos_des(*words):
        return subprocess.run([sys.executable, "-c", QUICK_MAIN, *words], check=False).returncode

    assert paxos_des("fuzz", "sutra.toml", "--seeds", "0:1", "--jobs", "1", "--out", "found") == 1
    (found,) = map(str, Path("found").glob("*.json"))
    assert paxos_des("replay", found, "--trust") == 1
    code = Path("epaxos.py")
    code.write_text(code.read_text().replace('self.bug == "one-ballot"', "False"))
    assert paxos_des("replay", found, "--trust") == 0


def test_a_storm_that_a_script_causes_is_no_violation():
    scenario = Scenario(
        protocol=f"{EXPERIMENTS}/raft/raft.py:Raft",
        requests=0,
        delay="uniform 1ms 3ms",
        event_limit=20_000,
        faults=[{"on": {"sends": "Vote", "nth": "every"}, "timeout": "node-*"}],
    )
    with pytest.raises(ScenarioError, match="causes a storm of messages"):
        simulate(scenario, seed=0)
