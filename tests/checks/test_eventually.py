"""`Node.eventually`: functions that must come true after the last fault and the last answer."""

import json
import warnings

import pytest
from converging import BUGS, Counter, Gossip, Register, Ring, TellsOnce, converged
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from hypothesis import given, settings
from hypothesis.stateful import run_state_machine_as_test
from shell import ROOT, assert_refuses, in_process
from sizes import sized

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.scenario.protocols import registered
from paxos_des.search.exploring import explore
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sweep import sweep
from paxos_des.testing import (
    ClusterMachine,
    LiveCluster,
    UntestedWarning,
    assert_safe,
    runs,
    scenarios,
)

pytestmark = pytest.mark.usefixtures("no_fresh_process")

FILE = ROOT / "tests" / "common" / "converging.py"
SMALL = {"clients": 1, "requests": 1, "delay": "1ms", "liveness_deadline": "1s", "horizon": "5s"}


class Quiet(Node):
    def on_request(self, request):
        self.reply(request)


def having(*functions, base=Quiet):
    return type(base.__name__, (base,), {"eventually": list(functions)})


def run_of(kind, *, checks=None, **keys):
    more = {} if checks is None else {"checks": checks}
    return simulate(Scenario(protocol=kind, **SMALL | keys), schedule=(), **more)


def cut_off(name, **times):
    return {"cut": [name, "node-*"], "ways": "both", **times}


def never(nodes):
    assert not nodes, "not yet"


class Ripens(Quiet):
    """Is ripe half a second after its start or its last request."""

    def on_start(self):
        self.is_ripe = False
        self.set_timer("ripen", 0.5)

    def on_timer(self, _):
        self.is_ripe = True

    def on_request(self, request):
        self.on_start()
        self.reply(request)


def ripe(nodes):
    assert all(node.is_ripe for node in nodes)


# The deadline.


def test_the_run_lasts_until_the_function_holds():
    run = run_of(having(ripe, base=Ripens))

    assert (run.verdicts["ripe"], run.finished, run.stats.simulated_us) == ("ok", True, 501_000)


@pytest.mark.parametrize(("deadline", "verdict"), [("499ms", "ok"), ("498999us", "violated")])
def test_the_deadline_counts_from_the_last_answer(deadline, verdict):
    assert run_of(having(ripe, base=Ripens), liveness_deadline=deadline).verdict == verdict


def test_a_violation_says_what_did_not_hold_since_when_and_what_repeats():
    run = run_of(having(never, base=Gossip), faults=[{"at": "1s", "crash": "node-1"}])

    (violation,) = run.violations
    assert violation.time_us == run.stats.simulated_us == 2_000_000
    assert violation.message.startswith("not yet, without node-1 (test_eventually.py, line ")
    assert "within 1 s after the last fault, at 1 s. " in violation.message
    assert "these messages repeat: State" in violation.message
    assert [entry["event"] for entry in violation.entries] == ["crash", "error"]


def test_a_later_fault_or_answer_takes_back_that_it_held():
    class Spoils(Ripens):
        eventually = (ripe,)

        def on_restart(self):
            self.is_ripe = False

        def on_request(self, request):
            self.is_ripe &= not request.number
            self.reply(request)

        def on_start(self):
            self.is_ripe = True

    assert run_of(Spoils).verdict == "ok"
    for fault in ({"crash": "node-0", "duration": "1ms"}, {"request": "client-0"}):
        assert run_of(Spoils, faults=[{"at": "2s", **fault}]).verdicts["ripe"] == "violated"


@pytest.mark.parametrize(("kind", "verdict"), [(Gossip, "ok"), (TellsOnce, "violated")])
@pytest.mark.parametrize("stop_when", ["answered", "horizon"])
def test_a_fault_may_last_longer_than_the_deadline(kind, verdict, stop_when):
    faults = [cut_off("node-1", at="0s", duration="3s")]

    assert run_of(kind, faults=faults, stop_when=stop_when).verdict == verdict


@pytest.mark.parametrize(
    "keys",
    [
        {"failed_nodes": 1, "failed_at": "3s"},
        {"faults": [{"at": "0s", "pause": "node-0", "duration": "3s"}]},
    ],
)
def test_the_run_waits_for_the_last_fault(keys):
    run = run_of(having(never), request_timeout="9ms", **keys)

    assert run.first_violation.time_us == 4_000_000


def test_each_function_may_hold_at_another_moment_even_without_any_event():
    def early(nodes):
        assert nodes[0].now == 0

    def late(nodes):
        assert nodes[0].now >= 1

    def too_late(nodes):
        assert nodes[0].now > 1

    run = run_of(having(early, late, too_late), requests=0)

    assert [run.verdicts[one] for one in ("early", "late", "too-late")] == ["ok", "ok", "violated"]
    assert "after the start. Between 0 µs and 1 s, no message" in run.first_violation.message


def test_a_request_without_an_answer_does_not_put_off_the_verdict():
    mute = type("Mute", (Node,), {"on_request": lambda *_: None, "eventually": [never]})

    assert run_of(mute).first_violation.check == "liveness"
    assert "which has no answer" in run_of(mute, checks=["never"]).first_violation.message
    given_up = run_of(mute, checks=["never"], client_retries="off", request_timeout="10ms")
    assert "was given up, at 10 ms" in given_up.first_violation.message


@pytest.mark.parametrize("function", [never, lambda _: None])
def test_it_is_unknown_while_clients_have_more_to_ask(function):
    slow = {"requests": 2, "max_in_flight": 1, "think_min": "9s", "think_max": "9s"}

    with pytest.warns(UntestedWarning, match="eventually has no effect: .*set a horizon"):
        run = simulate(Scenario(protocol=having(function), **SMALL | slow))

    assert run.verdict == "unknown"


def test_other_checks_judge_the_longer_run_whichever_are_selected():
    def unripe(nodes):
        assert not any(node.is_ripe for node in nodes)

    kind = type("Both", (Ripens,), {"eventually": [never], "invariants": [unripe]})

    assert run_of(kind, checks=["unripe"]).first_violation.time_us == 500_000


# What a function gets.


@pytest.mark.parametrize(
    "fault",
    [
        {"at": "0s", "crash": "node-0"},
        {"at": "0s", "pause": "node-0"},
        {"at": "0s", "fail": "node-0"},
        {"at": "0s", "cut": ["node-0", "node-*"]},
        {"at": "0s", "hold": ["node-*", "node-0"]},
        {"at": "0s", "leave": "node-0", "state": "one-link", "peer": "node-1"},
    ],
)
def test_a_node_with_a_lasting_fault_is_left_out(fault):
    def without_first(nodes):
        assert [node.name for node in nodes] == ["node-1", "node-2"]

    assert run_of(having(without_first), faults=[fault], request_timeout="9ms").verdict == "ok"


@pytest.mark.parametrize("name", ["node-0", "node-1"])
def test_either_end_of_a_cut_link_may_be_left_out(name):
    def has_leader(nodes):
        assert name in [node.name for node in nodes]
        assert len(nodes) == 2

    faults = [{"at": "0s", "cut": ["node-0", "node-1"]}]
    assert run_of(having(has_leader), faults=faults).verdict == "ok"


def test_a_link_that_loses_everything_counts_as_cut():
    def is_a_pair(nodes):
        assert len(nodes) == 2

    dead = [{"from": "node-0", "to": "node-1", "drop": 1}]

    assert run_of(having(is_a_pair), links=dead).verdict == "ok"


def test_a_filter_that_loses_nothing_leaves_no_node_out():
    def is_a_pair(nodes):
        assert len(nodes) == 2

    unused = [{"at": "0s", "filter": ["node-0", "node-1"], "types": ["Unheard"]}]

    assert run_of(having(is_a_pair), faults=unused).verdict == "violated"


def test_a_violation_says_which_fault_a_node_outside_the_core_has():
    run = run_of(having(never), faults=[{"at": "0s", "leave": "node-1", "state": "mute"}])

    assert ". node-1 is mute. " in run.first_violation.message


def test_a_node_that_a_users_process_cuts_off_is_left_out():
    def cut(network):
        for name in ("node-0", "node-2"):
            network.set_faults(name, "node-1", is_cut=True)

    def extend(cluster):
        cluster.env.call_at(500, cut, cluster.network)

    assert simulate(Scenario(protocol=Gossip, **SMALL), schedule=(), extend=extend).verdict == "ok"


def test_it_is_unknown_if_too_few_nodes_are_left():
    def crash_two(cluster):
        for name in ("node-0", "node-1"):
            cluster.env.call_at(500, lambda one: one.crash(), cluster.machines[name])

    scenario = Scenario(protocol=having(never), disks="on", **SMALL)

    assert simulate(scenario, schedule=(), extend=crash_two).verdicts["never"] == "unknown"


def test_a_function_gets_all_groups_and_a_dict_from_the_start():
    def has_notes(nodes, seen):
        assert seen.setdefault("first", nodes[0].now) == 0
        assert [node.name for node in nodes] == ["a-0", "b-0", "b-1"]

    protocol = {"a": Quiet, "b": having(has_notes)}
    nemesis = {"kinds": ["clock-jump"], "until": "1s"}

    assert run_of(protocol, nodes={"a": 1, "b": 2}, nemesis=nemesis).verdicts["has-notes"] == "ok"


def test_any_exception_means_not_yet():
    def has_key(nodes):
        assert {True: 1}[nodes[0].is_ripe]

    assert run_of(having(has_key, base=Ripens)).verdict == "ok"
    assert run_of(having(has_key)).first_violation.message.startswith("AttributeError: ")


@pytest.mark.parametrize("result", [True, False])
def test_a_function_that_returns_its_result_is_refused(result):
    with pytest.raises(ScenarioError, match=f"uses assert .*, got one that returns {result}"):
        run_of(having(lambda _: result))


def test_roles_of_paxos_and_programs_have_it_too():
    def has_learned(nodes):
        assert all(node.learner.learned for node in nodes if isinstance(node, Leader))

    class Hosted(Program):
        packages = ()

        def main(self):
            self.is_ripe = True

        def on_request(self, request):
            self.reply(request)

    paxos = run_of(having(has_learned, never, base=Leader))
    hosted = run_of(having(ripe, never, base=Hosted), transport="ordered")

    assert (paxos.verdicts["has-learned"], paxos.verdicts["never"]) == ("ok", "violated")
    assert (hosted.verdicts["ripe"], hosted.verdicts["never"]) == ("ok", "violated")


# The attribute.


@pytest.mark.parametrize("value", [converged, [converged, 1], ["converged"], [lambda: None]])
def test_a_wrong_value_is_refused(value):
    with pytest.raises(ScenarioError, match=r"Wrong\.eventually: expected .*functions"):
        Scenario(protocol=type("Wrong", (Node,), {"eventually": value}))


# What is not checked is said.


def test_without_a_deadline_it_is_not_checked_and_gives_no_warning():
    run = simulate(Scenario(protocol=having(never), **SMALL | {"liveness_deadline": "none"}))

    assert (run.verdicts["never"], run.verdict) == ("not checked", "ok")
    assert "idle-setting" not in [one.kind for one in run.diagnostics]


def test_it_is_not_checked_without_a_bound():
    keys = {"nemesis": {"kinds": ["pause"], "until": "9ms", "bounded": "no"}}
    with pytest.warns(UntestedWarning, match=r"eventually has no effect: .*nemesis.bounded"):
        run = simulate(Scenario(protocol=having(never), **SMALL | keys))

    assert (run.verdicts["never"], run.verdict) == ("not checked", "ok")
    assert run.digest == simulate(Scenario(protocol=Quiet, **SMALL | keys)).digest


def test_a_core_of_one_node_gets_a_warning():
    alone = type("Alone", (Gossip,), {"nodes_needed": 1})

    with pytest.warns(UntestedWarning, match="eventually has no effect beyond a single node"):
        simulate(Scenario.named("lasting").replace(protocol=alone, requests=1))


def test_a_role_that_a_function_makes_gets_a_warning():
    kind = having(never, base=Leader)
    made = MULTI_PAXOS.replace("made", leader=lambda *given: kind(*given))  # noqa: PLW0108

    with registered(made), pytest.warns(UntestedWarning, match="eventually of a role has no"):
        simulate(Scenario(protocol="made", **SMALL))


def test_the_deadline_has_an_effect_without_requests():
    with warnings.catch_warnings(action="error"):
        simulate(Scenario(protocol=Gossip, requests=0, liveness_deadline="1s", horizon="1s"))


def test_explore_says_that_it_does_not_cover_it():
    found = explore(Scenario(protocol=having(never), requests=1))

    assert (found.verdict, "never, which needs a deadline" in found.scope.not_covered) == (
        "ok",
        True,
    )


# Commands and tools.


LATE = '[{at="0s", cut=["node-*", "node-1"], duration="1s"}, {at="998500us", request="client-0"}]'
SHORT = ["--set", f"faults={LATE}", "--set", "horizon=2s", "--set", "fsync=0us"]


def command(name, kind, *words):
    keys = {"liveness_deadline": "1s", "nemesis": "none", "drop": 0, "requests": 1, "delay": "1ms"}
    keys["faults"] = '[{at="0s", cut=["node-*", "node-1"], duration="1s"}]'
    sets = [word for key, value in keys.items() for word in ("--set", f"{key}={value}")]
    return in_process(name, "--protocol", f"{FILE}:{kind}", *sets, *words)


@pytest.mark.parametrize(
    ("kind", "more", "code"),
    [
        ("Gossip", [], 0),
        ("TellsOnce", ["--set", "stop_when=horizon"], 1),
        ("TellsOnce", ["--set", 'faults=[{at="1s", crash="node-1", duration="1ms"}]'], 0),
        ("TellsOnce", SHORT, 3),
    ],
)  # fmt: skip
def test_a_saved_trace_has_the_verdict_of_its_run(kind, more, code, tmp_path):
    trace = str(tmp_path / "trace.jsonl")

    ran = command("run", kind, *more, "--trace", trace, "--json")
    checked = in_process("check", trace, "--json")

    assert (ran[0], checked[0]) == (code, code)
    live, saved = json.loads(ran[1]), json.loads(checked[1])
    assert live["violations"] == saved["violations"]
    assert live["verdicts"]["converged"] == saved["verdicts"]["converged"]


@pytest.mark.parametrize(
    "words",
    [["run"], ["fuzz", "--seeds", "0:1", "--jobs", "1"]],
)
def test_commands_say_what_to_set(words):
    name, *rest = words

    code, printed, _ = command(name, "TellsOnce", *rest, *SHORT)
    assert (code, "set a horizon" in " ".join(printed.split())) == (3, True)
    code, printed, _ = command(name, "Gossip", *rest, "--set", "liveness_deadline=none")
    assert (code, "liveness_deadline is not set" in printed) == (0, True)
    assert_refuses(
        "did you mean 'converged'", command(name, "Gossip", *rest, "--check", "converge")
    )


def test_the_page_explains_it(tmp_path):
    run_of(having(never)).timeline(tmp_path / "page.html")

    assert "It held at no moment" in (tmp_path / "page.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(("kind", "checks"), [(Gossip, []), (TellsOnce, ["converged"])])
def test_a_live_cluster_judges_it_when_asked(kind, checks):
    cluster = LiveCluster(Scenario(protocol=kind, **SMALL | {"requests": 0}))
    cluster.inject(cut=["node-*", "node-1"])
    cluster.request("client-0")
    cluster.advance(2_000_000)
    cluster.inject(heal="all")
    cluster.advance(900_000)
    assert not cluster.judge()
    cluster.advance(200_000)

    assert [one.check for one in cluster.judge()] == checks
    assert [one.check for one in cluster.to_run().violations] == checks
    assert_safe(cluster.to_run())


def test_a_state_machine_warns_of_a_violation():
    class Machine(ClusterMachine):
        scenario = Scenario(protocol=having(never), **SMALL | {"liveness_deadline": "1ms"})

    few = settings(max_examples=10, stateful_step_count=5, derandomize=True, database=None)
    with pytest.warns(UntestedWarning) as caught:
        run_state_machine_as_test(Machine, settings=few)

    assert any("passes, but never is violated" in str(one.message) for one in caught)


def test_shrinking_keeps_the_requests_that_a_function_counts():
    def has_five(nodes):
        assert all(len(node.value) == 5 for node in nodes)

    class Silent(having(has_five, base=Gossip)):
        def on_timer(self, _):
            pass

    scenario = Scenario(protocol=Silent, **SMALL | {"requests": 5})

    assert shrink(Failure.of(scenario, (), "has-five")).failure.scenario.requests == 5


def test_a_sweep_saves_the_failure():
    faults = [cut_off("node-1", at="0s", duration="1s")]
    scenario = Scenario(protocol=TellsOnce, faults=faults, **SMALL)

    table = sweep({"requests": [1]}, scenario, replications=1)

    assert [*table["violation"]] == ["converged"]
    assert json.loads(table["failure"][0])["scenario"]["default_seed"] is not None


@pytest.mark.quality
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_hypothesis_finds_a_bug_and_passes_its_twin():
    def check(kind):
        @settings(max_examples=20, derandomize=True, database=None, deadline=None)
        @given(runs(scenarios(protocol=kind, liveness_deadline="5s")))
        def test(run):
            assert run.verdict != "violated", run.first_violation.check

        test()

    check(Gossip)
    with pytest.raises(AssertionError, match="converged"):
        check(TellsOnce)


def preset(name, kind):
    return Scenario.named(name).replace(protocol=kind, liveness_deadline="5s")


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("name", ["own", "lasting"])
@pytest.mark.parametrize("kind", [Gossip, Register, Counter])
def test_correct_protocols_converge(kind, name):
    seeds = sized(ci=10, full=500)
    done = (simulate(preset(name, kind), seed=seed, record="nothing") for seed in range(seeds))

    assert {(run.verdict, run.verdicts["converged"]) for run in done} == {("ok", "ok")}


@pytest.mark.sampled(every=2)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("kind", [Ring, *sized(ci=[*BUGS][:1], full=BUGS)])
@saved_and_searched
def test_a_bug_shrinks_to_a_small_failure_that_passes_after_the_fix(find, kind):
    failure = find(Bug(preset("lasting" if kind is Ring else "own", kind), kind.__base__))

    assert failure.check == "converged"
    assert len(failure.schedule) <= 3
    assert_needs_its_bug(failure, kind.__base__)


def test_a_strategy_that_slows_nodes_down_does_not_check_it():
    report = fuzz(preset("own", having(never)), range(2), strategy="pct", jobs=1)

    assert (report.violated, report.skipped["never"]) == (0, 2)
