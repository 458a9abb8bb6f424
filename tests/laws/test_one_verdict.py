"""A pass is `unknown` in every command and function if the user's code or check did not run."""

import json
from pathlib import Path

import pytest
from planted_mistakes import MISTAKES, Mistake, on_start
from projects import project, write  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Leader, StableProposer
from paxos_des.search import explore, fuzz
from paxos_des.support.diagnostic_kinds import KINDS
from paxos_des.sweep import rerun, sweep

pytestmark = [
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.usefixtures("nothing_waived", "no_fresh_process"),
]
COMMANDS = {
    "run": ["run"],
    "default-schedule": ["run", "--default-schedule"],
    "fuzz": ["fuzz", "--seeds", "4", "--jobs", "1"],
    "sweep": ["sweep", "--vary", "retry_jitter=0.5", "--quick", "--warm-up", "0s", "--jobs", "1"],
    "explore": ["explore"],
}
FUNCTIONS = {
    "run": lambda keys: simulate("own", **keys),
    "schedule": lambda keys: simulate("own", schedule=(), **keys),
    "fuzz": lambda keys: fuzz("own", 4, jobs=1, **keys),
    "explore": lambda keys: explore("own", **keys),
}
DOUBTS = ("dropped-call", "unused-member", "ignored-attribute", "nothing-learned", "no-response")


def cases(tools):
    return [(kind, one) for kind in DOUBTS for one in tools if one not in KINDS[kind].skipped_by]


def command(name, keys, *options):
    settings = [f"--set={key}={value}" for key, value in keys.items() if key != "protocol"]
    words = *COMMANDS[name], "own", "--protocol", keys["protocol"], *settings, *options
    code, printed, _ = in_process(*words, "--json")
    return code, json.loads(printed)


@pytest.mark.parametrize(("kind", "name"), cases(FUNCTIONS))
def test_a_function_returns_unknown_unless_the_kind_is_waived(kind, name):
    keys = MISTAKES[kind].write()
    result = FUNCTIONS[name](keys)

    assert result.verdict == "unknown"
    assert f"[{kind}]" in result.reason
    assert FUNCTIONS[name](keys | {"ignore": [kind]}).verdict == "ok"


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("kind", "name"), cases(COMMANDS))
def test_the_exit_code_and_the_json_agree(kind, name):
    keys = MISTAKES[kind].write()
    code, document = command(name, keys)

    assert (code, document["verdict"]) == (3, "unknown")
    assert f"[{kind}]" in document["reason"]
    code, document = command(name, keys, "--ignore", kind)
    assert (code, document["verdict"]) == (0, "ok")


@pytest.mark.parametrize("name", FUNCTIONS)
@pytest.mark.parametrize("kind", ["never-ran", "long-timer"])
def test_advice_leaves_the_verdict_alone(kind, name):
    assert FUNCTIONS[name](MISTAKES[kind].write()).verdict == "ok"


@pytest.mark.parametrize("name", FUNCTIONS)
def test_no_warning_or_waiver_hides_a_violation(name):
    keys = Mistake(on_start("self.sleep(1); self.learned(99, self.name)")).write()

    assert FUNCTIONS[name](keys).verdict == "violated"
    assert FUNCTIONS[name](keys | {"ignore": "all"}).verdict == "violated"


@pytest.mark.parametrize("name", FUNCTIONS)
def test_nothing_has_to_be_learned_if_only_exceptions_are_checked(name):
    keys = MISTAKES["nothing-learned"].write()
    assert FUNCTIONS[name](keys | {"checks": ["no-exceptions"]}).verdict == "ok"


def test_a_search_passes_if_only_some_runs_get_no_response():
    body = on_start("self.is_mute = self.random.random() < 0.7")
    body += "def reply(self, *given):\n    self.is_mute or super().reply(*given)"
    keys = Mistake(body).write()

    assert {simulate("own", seed=seed, **keys).verdict for seed in range(6)} == {"ok", "unknown"}
    report = fuzz("own", 6, strategy="random-delays", jobs=1, **keys)
    assert (report.verdict, report.unknown) == ("ok", 0)


class WaitsForClients(Node):
    def run(self):
        self.learned(0, "ready")
        while True:
            yield self.receive()


@pytest.mark.parametrize("kind", [*DOUBTS, "no clients"])
def test_a_saved_trace_has_the_verdict_of_its_run(kind):
    if kind == "no clients":
        run = simulate("own", protocol=WaitsForClients, nemesis="none", record="trace")
    else:
        run = simulate("own", record="trace", **MISTAKES[kind].write())
    run.trace.save("run.jsonl")

    code, printed, _ = in_process("check", "run.jsonl", "--json")
    assert (run.verdict, code) == ("unknown", 3)
    assert json.loads(printed)["reason"] in run.reason


@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("kind", ["dropped-call", "unused-member"])
def test_replay_does_not_confirm_a_fix_whose_code_does_not_run(kind):
    simulate("own", **Mistake(on_start("self.learned(99, self.name)")).write()).save("bug.json")
    Scenario(protocol=MISTAKES[kind].write()["protocol"])  # naming the file imports it again

    code, printed, _ = in_process("replay", "bug.json", "--json")
    assert (code, f"[{kind}]" in json.loads(printed)["reason"]) == (3, True)
    assert in_process("replay", "bug.json", "--ignore", kind)[0] == 0


class Candidate(Node):
    """Each node that times out decides for itself."""

    def on_start(self):
        self.set_timer("election", 0.1)

    def on_timer(self, _):
        self.learned(0, "value")


class Resender(Node):
    """Only node-0 ever decides, however often it resends."""

    def on_start(self):
        self.set_timer("resend", 0.1)

    def on_timer(self, _):
        if self.name == "node-0":
            self.learned(0, "value")
        self.set_timer("resend", 0.1)


@pytest.mark.parametrize(
    ("protocol", "timeouts", "verdict"),
    [(Candidate, 1, "unknown"), (Candidate, 2, "ok"), (Resender, 1, "ok")],
)
def test_explore_is_unknown_only_if_more_timeouts_would_bring_a_rival(protocol, timeouts, verdict):
    found = explore("own", protocol=protocol, nodes=2, timeouts=timeouts)

    assert found.verdict == verdict
    assert ("--timeouts 2" in found.reason) == (verdict == "unknown")


def test_explore_needs_as_many_crashes_as_the_scenario_has():
    crash = {"at": "1s", "crash": "node-1", "duration": "10ms"}
    keys = Mistake(keys={"faults": [crash], "disks": "on"}).write()

    assert "--crashes 1" in explore("own", **keys).reason
    assert explore("own", crashes=1, crashing="node-1", **keys).verdict == "ok"


@pytest.mark.parametrize(("sizes", "expected"), [((5,), 5), ((4, 3), 4), ({7, 5}, 5)])
def test_a_scenario_has_the_first_declared_size_unless_one_is_set(sizes, expected):
    sized = type("Sized", (Candidate,), {"cluster_sizes": sizes})
    scenario = Scenario.named("own").replace(protocol=sized)

    assert len(scenario.groups["node"]) == expected
    assert len(scenario.replace(nodes=2).groups["node"]) == 2


ADAPTER = """
from paxos_des import Program
class Tickets(Program):
    packages = ["tickets"]
    def main(self): pass
    def on_request(self, request):
        import tickets
        self.learned(tickets.take(request), (request.client, request.number))
        self.reply(request)
"""
USES = {
    "unknown": "STATE.append(request.number); return len(STATE)",
    "ok": "STATE[:] = ['a cache']; return 100 * int(request.client[-1]) + request.number",
}


@pytest.mark.parametrize("verdict", USES)
def test_a_hosted_pass_is_unknown_if_it_depends_on_a_shared_package(verdict):
    write("adapter.py", ADAPTER)
    write("tickets.py", "import counter\ntake = lambda request: counter.take(request)")
    write("counter.py", f"STATE = []\ndef take(request):\n    {USES[verdict]}")

    run = simulate("own", protocol="adapter.py", nemesis="none", requests=6)

    assert run.verdict == verdict
    assert ("add counter to packages" in (run.reason or "")) == (verdict == "unknown")


class OwnProposer(StableProposer):
    pass


class Variant(Leader):
    def __init__(self, *arguments):
        super().__init__(*arguments, stable=OwnProposer)


@pytest.mark.parametrize(
    ("ways", "verdict"), [(["per-slot"], "unknown"), (["per-slot", "stable"], "ok")]
)
def test_a_sweep_is_unknown_only_if_no_point_uses_a_component(ways, verdict):
    table = sweep({"phase1": ways}, protocol=Variant, replications=1, diagnose=False, jobs=1)
    assert table.attrs["verdict"] == verdict


def test_the_trace_and_the_reports_of_a_run_keep_its_unknown_verdict():
    code, _ = command("run", MISTAKES["dropped-call"].write(), "--trace=t.jsonl", "--svg=run.svg")
    in_process("show", "t.jsonl", "--html=shown.html")

    assert code == 3
    assert "the verdict is unknown" in in_process("show", "t.jsonl")[1]
    for name in ("run.svg", "shown.html"):
        assert "The verdict is unknown" in Path(name).read_text(encoding="utf-8")


def test_a_warning_does_not_make_a_rerun_differ_from_its_row(recwarn):
    keys = MISTAKES["dropped-call"].write()
    table = sweep({"retry_jitter": [0.5]}, replications=1, warm_up="0s", jobs=1, **keys)

    assert rerun(table, 0).verdict == table.attrs["verdict"] == "unknown"
    assert not [one for one in recwarn if "differs from its row" in str(one.message)]
