"""Every tool gives the same warnings, and lets the user silence them or fail on them."""

import json
import os
import sys
import warnings
from contextlib import suppress
from pathlib import Path
from unittest.mock import patch

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st
from planted_mistakes import MISTAKES, Mistake, on_start
from projects import project, write  # noqa: F401 - a fixture
from shell import assert_refuses, in_process

from paxos_des import Diagnostic, InputError, LostWriteWarning, Scenario, Simulation, simulate
from paxos_des.errors import NotSimulatedError
from paxos_des.search import explore, fuzz
from paxos_des.search.fuzzing.strategies import STRATEGIES, RandomDelays
from paxos_des.support.diagnostic_kinds import KINDS
from paxos_des.support.diagnostics import Collector, Policy
from paxos_des.sweep import load_table, sweep
from paxos_des.testing import UntestedWarning, assert_safe, runs

pytest_plugins = ["pytester"]
pytestmark = [
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.usefixtures("nothing_waived"),
]
FEW = settings(max_examples=2, derandomize=True, database=None, phases=[Phase.generate])


def is_safe(run):
    assert_safe(run)


def by_hypothesis(keys, assertion=is_safe):
    # An unknown verdict fails the test, after its warnings.
    with warnings.catch_warnings(record=True, action="always") as said, suppress(NotSimulatedError):
        FEW(given(runs("own", **keys))(assertion))()
    return [one.message.diagnostic for one in said if hasattr(one.message, "diagnostic")]


def by_sweep(keys, vary=None):
    table = sweep(vary or {"retry_jitter": [0.5]}, "own", replications=2, warm_up="0s", **keys)
    return [Diagnostic(**one) for one in table.attrs["diagnostics"]]


TOOLS = {
    "run": lambda keys: simulate("own", **keys).diagnostics,
    "fuzz": lambda keys: fuzz("own", 4, **keys).diagnostics,
    "hypothesis": by_hypothesis,
    "sweep": by_sweep,
    "explore": lambda keys: explore("own", **keys).diagnostics,
}


def planted(kind):
    write("helper.py", "SIZE = 1")
    keys = MISTAKES[kind].write()
    if kind == "foreign-code":
        write("other/helper.py", "SIZE = 22")
        write("other/pyproject.toml")
        write("mine/pyproject.toml")
        write("mine/helper.py", "SIZE = 1")
        keys = MISTAKES[kind].write("mine/member.py")
        Scenario(protocol=keys["protocol"])
        sys.path.insert(0, str(Path("other").resolve()))
    return keys


def kinds_of(diagnostics):
    return {one.kind for one in diagnostics}


def test_each_kind_has_an_example():
    assert KINDS.keys() - MISTAKES.keys() == {
        "usage",
        "stale-code",
        "timing-fix",
    }  # of no single run


@pytest.mark.parametrize("tool", TOOLS)
def test_a_correct_protocol_gets_no_warning(tool):
    assert TOOLS[tool](Mistake().write() | {"error": "all"}) == []


@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize(
    ("kind", "tool"),
    [(kind, tool) for kind in MISTAKES for tool in TOOLS if tool not in KINDS[kind].skipped_by],
)
def test_each_tool_reports_each_kind_unless_the_table_says_why_not(kind, tool):
    keys = planted(kind)
    if (kind, tool) == ("weak-scope", "sweep"):
        found = by_sweep(keys, {"failed_nodes": [0, 3]})
    elif (kind, tool) == ("untested", "hypothesis"):
        found = by_hypothesis(keys | {"checks": ["linearizability"]})
    elif (kind, tool) == ("untested", "explore"):
        found = TOOLS[tool](keys | {"faults": [{"at": "1s", "crash": "node-1"}], "requests": 1})
    elif (kind, tool) == ("weak-scope", "hypothesis"):
        found = by_hypothesis(keys | {"liveness_deadline": "1s", "requests": 0})
    elif kind == "ignored-result":
        keys = Mistake(on_start("self.learned(('other', 0), 1)")).write()
        found = by_hypothesis(keys, lambda run: run.leader_histories and None)
    else:
        found = TOOLS[tool](keys)
    assert kind in kinds_of(found)


@pytest.mark.parametrize("tool", TOOLS)
def test_a_function_silences_a_kind_or_raises_it(tool):
    keys = planted("dropped-call")
    with warnings.catch_warnings(action="error"):
        assert TOOLS[tool](keys | {"ignore": ["dropped-call"]}) == []
    assert kinds_of(TOOLS[tool](keys)) == {"dropped-call"}
    with pytest.raises(UntestedWarning, match=r"member.py, line \d+.* \[dropped-call\]") as raised:
        TOOLS[tool](keys | {"error": ["dropped-call"]})
    assert raised.value.diagnostic.kind == "dropped-call"
    with pytest.raises(InputError, match="did you mean 'dropped-call'"):
        TOOLS[tool](keys | {"error": ["droped-call"]})


def test_a_raised_warning_keeps_the_result_and_hides_no_violation():
    with pytest.raises(LostWriteWarning) as raised:
        simulate("own", error="unchecked-write", **planted("unchecked-write"))
    assert raised.value.result.verdict == "unknown"
    keys = Mistake(MISTAKES["ignored-result"].body + "invariant = (bool,)").write("both.py")
    run = simulate("own", error="all", **keys)
    assert (run.verdict, kinds_of(run.diagnostics)) == ("violated", {"unused-member"})


COMMANDS = {
    "run": [],
    "fuzz": ["--seeds", "4", "--jobs", "1"],
    "sweep": ["--vary", "retry_jitter=0.5", "--quick", "--warm-up", "0s", "--jobs", "1"],
    "explore": [],
}


def command(name, keys, *options):
    settings = [f"--set={key}={value}" for key, value in keys.items() if key != "protocol"]
    return in_process(
        name, "own", "--protocol", keys["protocol"], *settings, *COMMANDS[name], *options
    )


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_names_the_kind_and_acts_on_it(name):
    keys = planted("dropped-call")
    code, printed, said = command(name, keys)
    assert (code, "pass --ignore dropped-call" in printed) == (3, True)
    assert "(a process has to yield or await it) [dropped-call]" in printed + said

    code, printed, _ = command(name, keys, "--error", "all", "--json")
    document = json.loads(printed)
    assert (code, document["strict"]) == (3, {"verdict": "unknown", "reasons": ["dropped-call"]})
    assert [list(one) for one in document["diagnostics"]] == [["kind", "subject", "text"]]

    code, printed, said = command(name, keys, "--error", "all", "--ignore", "dropped-call")
    assert (code, "yield" in printed + said) == (0, False)
    assert_refuses("did you mean 'dropped-call'", command(name, keys, "--ignore", "droped-call"))


@pytest.mark.parametrize("kind", ["never-ran", "no-contact"])
def test_fuzz_names_a_kind_once_even_if_its_report_shows_it(kind):
    _, printed, said = command("fuzz", planted(kind))
    assert (printed + said).count(f"[{kind}]") == 1


def test_explore_lists_a_handler_that_never_ran():
    found = explore("own", **planted("never-ran"))
    assert [one for one in found.scope.not_covered if "never ran" in one] == [
        "Member.on_heartbeat, which never ran"
    ]


def test_the_extra_run_of_explore_is_short_however_busy_the_nodes_are():
    body = on_start("self.set_timer('tick', 0.0001)")
    body += "def on_timer(self, name):\n    self.set_timer('tick', 0.0001)"
    keys, finish, events = Mistake(body).write(), Simulation.finish, []
    with patch.object(
        Simulation, "finish", lambda it: (events.append(it.env.executed_calls), finish(it))
    ):
        explore("own", **keys)
    assert 1_000 < max(events) < 25_000  # the horizon has room for 60,000


TWO_BASES = """
def first(nodes): pass
def second(nodes): pass
class A(Node): invariants = [first]
class B(Node): invariants = [second]
"""


@pytest.mark.parametrize("tool", TOOLS)
def test_an_invariant_that_another_base_class_hides_is_refused(tool):
    keys = Mistake(top=TWO_BASES).write() | {"strict": True, "protocol": "member.py:Member"}
    write(
        "member.py", Path("member.py").read_text().replace("(Sequencer, Node", "(Sequencer, A, B")
    )
    with pytest.raises(InputError, match="invariants: set invariants in Member"):
        TOOLS[tool](keys)


def test_a_plain_sweep_of_a_correct_protocol_has_no_hidden_warning():
    options = "--set", "requests=5", "--quick", "--jobs", "1", "--error", "all", "--json"
    code, printed, _ = in_process("sweep", "--protocol", Mistake().write()["protocol"], *options)
    assert (code, json.loads(printed)["diagnostics"]) == (0, [])


def test_several_scenarios_count_with_their_strict_verdicts():
    keys = planted("dropped-call")
    options = "--protocol", keys["protocol"], "--set", "nemesis=none", "--error", "dropped-call"
    code, printed, _ = in_process("run", "own", "lasting", *options, "--json")
    document = json.loads(printed)
    assert (code, document["unknown"]) == (3, 2)
    assert "dropped-call" in [one["kind"] for one in document["diagnostics"]]


def many_mistakes():
    kinds = "unchecked-write", "dropped-call", "idle-setting", "never-ran"
    body = "".join(MISTAKES[kind].body for kind in kinds)
    keys = Mistake(body, keys=MISTAKES["idle-setting"].keys, operation="transfer").write()
    os.utime(keys["protocol"], (1, 1))  # a file that is newer than the process never resumes
    return keys


MANY = {"unchecked-write", "dropped-call", "idle-setting"}


def test_the_diagnostics_of_fuzz_do_not_depend_on_workers_or_resuming():
    keys = many_mistakes()
    alone = fuzz("own", 40, **keys).diagnostics
    assert kinds_of(alone) == MANY | {"never-ran"}
    assert fuzz("own", 40, jobs=2, **keys).diagnostics == alone
    for seeds in (7, 40):
        resumed = fuzz("own", seeds, folder="found", **keys)
    assert (resumed.before, resumed.diagnostics) == (7, alone)
    assert fuzz("own", 40, folder="found", **keys).diagnostics == alone


def test_the_diagnostics_of_a_sweep_do_not_depend_on_workers_or_resuming():
    keys, vary = many_mistakes(), {"retry_jitter": [0.1, 0.5]}
    alone = by_sweep(keys, vary)
    assert kinds_of(alone) == MANY
    assert by_sweep(keys | {"jobs": 2}, vary) == alone
    by_sweep(keys | {"out": "out"}, {"retry_jitter": [0.1]})
    assert by_sweep(keys | {"out": "out"}, vary) == alone
    assert by_sweep(keys | {"out": "out", "on_progress": pytest.fail}, vary) == alone  # no new run

    earlier = sorted(Path("out/earlier").iterdir())
    rest = by_sweep(keys | {"out": "out", "ignore": "unchecked-write"}, vary)
    assert [
        Diagnostic(**one) for one in load_table("out/table.parquet").attrs["diagnostics"]
    ] == rest
    assert (kinds_of(rest), sorted(Path("out/earlier").iterdir())) == (
        MANY - {"unchecked-write"},
        earlier,
    )


def test_a_global_environment_is_found_whether_a_node_or_the_module_uses_it():
    keys, vary = MISTAKES["unrun-environment"].write(), {"retry_jitter": [0.1, 0.5]}
    assert by_sweep(keys | {"jobs": 2}, vary) == by_sweep(keys, vary) != []
    keys = Mistake(on_start("self.wait = env.timeout(0)"), top="env = simpy.Environment()").write(
        "named.py"
    )
    assert kinds_of(TOOLS["run"](keys)) == {"unrun-environment"}


@pytest.mark.parametrize("action", ["always", "error"])
def test_a_failing_hypothesis_test_keeps_its_warnings_and_its_own_error(action):
    body = MISTAKES["dropped-call"].body + "invariant = (bool,)"
    strategy = runs("own", **Mistake(body).write())

    @FEW
    @given(strategy)
    def test(run):
        assert_safe(run)
        raise KeyError

    with warnings.catch_warnings(record=True, action=action) as said, pytest.raises(KeyError):
        test()
    assert {one.message.diagnostic.kind for one in said} == {"dropped-call", "unused-member"}


def test_pytest_silences_a_kind_or_fails_on_it(pytester):
    tests = ["from paxos_des import simulate"]
    for name, kind in {"advice": "long-timer", "serious": "ignored-attribute"}.items():
        keys = MISTAKES[kind].write(f"{name}.py")
        tests.append(f"def test_{name}(): simulate('own', **{keys!r})")
    pytester.makepyfile("\n".join(tests))

    def outcomes(*options):
        return pytester.runpytest(
            "-p", "no:cacheprovider", "--assert=plain", "-W", "always", *options
        ).parseoutcomes()

    assert outcomes("--paxos-strict") == {"passed": 1, "failed": 1, "warnings": 2}
    assert outcomes("--paxos-error", "all", "--paxos-ignore", "ignored-attribute")["passed"] == 1
    assert outcomes("--paxos-ignore", "long-timer,ignored-attribute") == {"passed": 2}
    pytester.runpytest("-W", "always").stdout.fnmatch_lines(["*: ignored-attribute, long-timer"])
    assert outcomes("--paxos-ignore", "all") == {"passed": 2}
    assert pytester.runpytest("--paxos-error", "typo").ret == pytest.ExitCode.USAGE_ERROR


def test_another_projects_code_is_one_untested_warning():
    with pytest.warns(UntestedWarning, match="import helper gets") as said:
        simulate("own", **planted("foreign-code"))
    assert len(said) == 1


NAMES = st.sets(st.sampled_from(["all", "unchecked-write", "usage"]))


@settings(max_examples=50, derandomize=True, database=None)
@given(NAMES, NAMES, st.booleans())
def test_a_named_kind_wins_over_all_and_nothing_is_both_ignored_and_fatal(ignore, error, strict):
    if ignore & error:
        with pytest.raises(InputError, match="got both"):
            Policy.of(ignore, error, strict=strict)
        return
    policy = Policy.of(ignore, error, strict=strict)
    assert policy.ignored >= ignore - {"all"}
    assert policy.fatal >= error - {"all"}
    assert not policy.ignored & policy.fatal
    assert ("stale-code" in policy.ignored) == ("all" in ignore)
    assert ("never-ran" in policy.fatal) == ("all" in error or (strict and "all" not in ignore))


@pytest.mark.parametrize(
    ("kind", "least"),
    [("unchecked-write", 1), ("long-timer", 5), ("slow-start", 18), ("no-contact", 20)],
)
def test_a_kind_holds_from_its_share_of_the_runs_on(kind, least):
    for count in (least - 1, least):
        collector, diagnostic = Collector("fuzz"), Diagnostic(kind, "", "text")
        for number in range(20):
            collector.add_run([diagnostic] * (number < count))
        assert list(collector.holding()) == [diagnostic] * (count == least)


INNER = """
import functools
from paxos_des import Scenario, simulate
from paxos_des.search import fuzz
from paxos_des.testing import assert_histories_agree

UNKNOWN = "dropped-call,unused-member,nothing-learned"

@functools.cache
def inner():
    return CALL

def nested(*_):
    inner()
"""
UNCACHED = INNER.replace("@functools.cache", "")
INNER_KINDS = {"dropped-call", "unused-member", "nothing-learned"}


def with_nested(body, call=None, top=INNER, **keys):
    """Write a protocol whose `nested` calls a tool for another one, which has mistakes."""
    inner = Mistake("".join(MISTAKES[kind].body + "\n" for kind in sorted(INNER_KINDS)))
    call = (call or "simulate('own', **KEYS)").replace("KEYS", repr(inner.write("inner.py")))
    keys = Mistake(body, top.replace("CALL", call), keys).write()
    Scenario(protocol="inner.py")  # a run may not read files
    return keys, sys.modules[Scenario(protocol="member.py").definition.classes[0].__module__]


@pytest.mark.parametrize("tool", TOOLS)
def test_a_call_in_an_invariant_keeps_its_diagnostics(tool):
    top = UNCACHED if tool == "explore" else INNER  # it rejects a cache
    keys, module = with_nested("invariants = [lambda nodes: nested()]", top=top)
    assert TOOLS[tool](keys | {"error": "all"}) == []
    assert kinds_of(module.inner().diagnostics) == INNER_KINDS


@pytest.mark.parametrize(
    ("call", "jobs"),
    [
        pytest.param("simulate('own', **KEYS)", 1, marks=pytest.mark.quality),
        pytest.param("simulate('own', **KEYS)", 2, marks=pytest.mark.quality),
        ("fuzz('own', 2, jobs=1, **KEYS)", 1),
        ("assert_histories_agree(simulate('own', schedule=(), ignore=UNKNOWN, **KEYS))", 1),
        pytest.param(
            "Scenario.from_dict(dict(values=2), where='old')", 1, marks=pytest.mark.quality
        ),
    ],
)
def test_a_call_in_a_callback_adds_nothing_to_the_outer_result(call, jobs):
    keys, module = with_nested("", call)
    keys |= {"jobs": jobs, "error": "all"}
    for callbacks in ({"metrics": {"inner": module.nested}}, {"on_progress": module.nested}):
        assert by_sweep(keys | callbacks, {"retry_jitter": [0.1, 0.5]}) == []
        module.inner.cache_clear()
    assert fuzz("own", 4, on_progress=module.nested, **keys).diagnostics == []
    assert module.inner.cache_info().misses == 1


def test_a_nested_run_refutes_no_diagnostic_of_the_outer_call():
    body = """
    params = {"quorum": 1}
    invariants = [lambda nodes: None if len(nodes) == 3 else nested()]
    def on_start(self):
        super().on_start()
        if len(self.nodes) == 3:
            self.on_three()
    def on_three(self):
        self.params["quorum"]
    """
    call = "simulate('own', protocol=Member, nodes=3, horizon='1ms', schedule=())"
    keys, module = with_nested(body, call, params={"quorum": 2})
    assert kinds_of(TOOLS["fuzz"](keys)) == {"never-ran", "idle-setting"}
    assert module.inner.cache_info().misses == 1


def test_a_nested_run_gives_no_warning():
    keys, _ = with_nested("invariants = [lambda nodes: nested()]", top=UNCACHED)
    _, printed, said = command("sweep", keys | {"requests": 1}, "--json")
    assert "yield" not in printed + said


def test_the_runs_of_a_custom_strategy_count_for_the_search(monkeypatch):
    class Custom(RandomDelays):
        def attempt(self, seed):
            return super().attempt(seed)

    monkeypatch.setitem(STRATEGIES, "custom", Custom)
    keys = planted("dropped-call") | {"strategy": "custom", "jobs": 1}
    assert kinds_of(TOOLS["fuzz"](keys)) == {"dropped-call"}


def test_a_deprecated_name_in_a_protocol_file_belongs_to_the_call_that_imports_it():
    keys = Mistake(
        top="from paxos_des import Scenario; Scenario.from_dict(dict(values=2), where='old')"
    ).write()
    assert kinds_of(TOOLS["run"](keys)) == {"input-assumption"}


CHECKED = MISTAKES["nothing-learned"].body + "\ninvariants = [lambda nodes: None]\n"
REPORTS = {"promise": "PromiseMade(1)", "vote": "VoteCast(0, 1, 'x')"}


def reporting_once(report, condition="True"):
    body = CHECKED + on_start(f"{condition} and self.emit({REPORTS[report]})")
    return Mistake(body, "from paxos_des import PromiseMade, VoteCast").write()


@pytest.mark.parametrize("tool", TOOLS)
@pytest.mark.parametrize("report", REPORTS)
def test_nodes_that_vote_must_learn_but_an_election_need_not(report, tool):
    expected = {"nothing-learned"} if report == "vote" else set()
    assert kinds_of(TOOLS[tool](reporting_once(report))) == expected


def test_a_run_without_votes_does_not_hide_that_nothing_is_learned():
    keys = reporting_once("vote", "self.name == 'node-0' and self.random.random() < 0.5")
    alone = [bool(simulate("own", seed=seed, **keys).diagnostics) for seed in range(4)]
    assert set(alone) == {False, True}
    found = fuzz("own", 4, strategy="random-delays", **keys).diagnostics
    assert kinds_of(found) == {"nothing-learned"}


@pytest.mark.parametrize("learns", [False, True])
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_says_without_a_warning_that_agreement_was_not_checked(name, learns):
    keys = Mistake("" if learns else CHECKED).write()
    code, printed, _ = command(name, keys, "--error", "all")
    lines = [line for line in printed.lower().splitlines() if line.startswith("not c")]
    assert (code, "agreement" in " ".join(lines)) == (0, not learns)


def test_a_sweep_of_designs_names_the_protocol_that_never_learns():
    keys = Mistake(CHECKED).write("a.py")
    Mistake().write("b.py")
    designs = '[vary.design]\nlock = {protocol = "a.py"}\nlog = {protocol = "b.py"}'
    Path("plan.toml").write_text(designs)
    settings = [f"--set={key}={value}" for key, value in keys.items() if key != "protocol"]
    _, printed, _ = in_process("sweep", "plan.toml", *settings, *COMMANDS["sweep"][2:])
    (line,) = [line for line in printed.splitlines() if line.startswith("Not checked")]
    assert line.startswith("Not checked with protocol=a")


def test_pytest_says_without_a_warning_that_agreement_was_not_checked(pytester):
    tests = [
        "from hypothesis import given, settings",
        "from paxos_des.testing import assert_safe, runs",
    ]
    for name, body in {"lock": CHECKED, "log": ""}.items():
        keys = Mistake(body).write(f"{name}.py")
        tests += [
            f"@settings(max_examples=2, database=None)\n@given(runs('own', **{keys!r}))",
            f"def test_{name}(run): assert_safe(run)",
        ]
    pytester.makepyfile("\n".join(tests))
    result = pytester.runpytest("-p", "no:cacheprovider", "--paxos-error", "all")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["Not checked in 1 of the tests: agreement, because no node *"])


@pytest.mark.parametrize("ends", [False, True])
def test_a_sweep_warns_of_a_recovery_only_if_none_ends(ends):
    body = "must_reach = ['begins_recovery()']\n"
    body += on_start("self.begins_recovery()" + "; self.ends_recovery()" * ends)
    texts = [one.text for one in by_sweep(Mistake(body).write())]
    assert any("no node recovered" in text for text in texts) == (not ends)
