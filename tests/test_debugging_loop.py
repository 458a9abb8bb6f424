"""Finding, replaying and fixing a bug works wherever the protocol's code lives."""

import os
import pdb  # noqa: T100 - it is replaced
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from projects import CODE, CODES, project, write  # noqa: F401 - a fixture
from shell import in_process
from sizes import FEW_SIMILAR_RUNS, QUICK_MAIN

from paxos_des import InputError, Scenario, simulate
from paxos_des.checks import read_history
from paxos_des.paxos import saved_schedule
from paxos_des.search import Failure, explore, fuzz, replay_failure, shrink
from paxos_des.testing import assert_fixed, assert_histories_agree, assert_safe, runs, scenarios

pytestmark = [
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.unbudgeted("main use"),
]
SPAWNING = """
import multiprocessing, sys
from paxos_des.cli.main import main
multiprocessing.set_start_method("spawn")
sys.exit(main())
"""
QUICK_PYTEST = f"{FEW_SIMILAR_RUNS}import pytest\nraise SystemExit(pytest.main())"
PROPERTY = """
from hypothesis import given
from paxos_des.testing import assert_histories_agree, runs
from {} import Member
class Tested(Member): ...
@given(runs("own", protocol=Tested, requests=2))
def test_agreement(run):
    assert_histories_agree(run)
"""


def python(*words, code):
    done = subprocess.run(
        [sys.executable, *words], capture_output=True, text=True, check=False,
        env=os.environ | {"PYTHONDONTWRITEBYTECODE": "1", "IPYTHONDIR": str(Path.cwd())},
    )  # fmt: skip
    assert done.returncode == code, done.stdout + done.stderr
    assert "not reproducible" not in done.stdout
    return done.stdout + done.stderr


def printed_command(name, printed, start=("-m", "paxos_des")):
    return ["-P", *start, *shlex.split(re.search(f"paxos-des ({name} .*)", printed)[1])]


def loop_in_a_shell(file, start=("-P", "-m", "paxos_des"), jobs=1):
    codes = CODES
    if "/" in file:
        write(Path(file).with_name("__init__.py"))
        write(Path(file).with_name("cord.py"), "class Note: ...")
        imports = "from .cord import Note\nfrom kit import cord"
        codes = {key: code.replace("class Note: ...", imports) for key, code in CODES.items()}
    write(file, codes["violated"])
    printed = python(*start, "fuzz", file, "-x", "--out", "found", f"--jobs={jobs}", code=1)
    replay = printed_command("replay", printed)
    assert "agreement is again violated" in python(*replay, code=1)
    show = printed_command("show", printed)
    assert "pickle.dumps" in python(*show, code=0)
    assert "agreement is again violated" in python("-P", "-m", "pytest", "found", code=1)
    if jobs == 1:
        write("pyproject.toml", '[tool.pytest.ini_options]\npythonpath = [".", "src"]')
        module = file.removeprefix("src/").removesuffix(".py").replace("/", ".")
        write("tests/test_it.py", PROPERTY.format(module))
        pasted = printed_command("replay", python("-P", "-m", "pytest", "tests", code=1))
        assert "the same as when" in python(*pasted, code=1)

    write(file, codes["ok"])
    if jobs > 1:  # a search finds this bug before its workers start
        assert "worker" not in python(*start, "fuzz", file, "--seeds=300", "--jobs=2", code=0)
    replay = printed_command("replay", printed, start=("-c", QUICK_MAIN))
    assert "Searching other runs" in python(*replay, code=0)
    python("-P", "-c", QUICK_PYTEST, "found", code=0)


def run_cells(*cells):
    shell = "from IPython import InteractiveShell; shell = InteractiveShell.instance()"
    return python("-c", f"{shell}\nfor cell in {cells}: shell.run_cell(cell).raise_error()", code=0)


def loop_in_ipython():
    cells = [
        FEW_SIMILAR_RUNS,
        "from paxos_des.search import *; from paxos_des.testing import assert_fixed",
        CODES["violated"],
        "bug = fuzz(protocol=Member, max_failures=1, folder='found', jobs=1).bugs[0]",
        "assert replay_failure(bug).verdict == 'violated'",
        CODES["violated"].replace("value(self)", "1"),
        "assert replay_failure(bug).verdict == 'ok'",
        "import pytest; assert_fixed('found')",
        CODES["violated"],
        "with pytest.raises(AssertionError, match='again violated'): assert_fixed('found')",
    ]
    run_cells(*cells)
    assert "defined in a notebook" in in_process("replay", "found")[1]


@pytest.mark.parametrize(
    "loop",
    [
        pytest.param(lambda: loop_in_a_shell("solo.py"), id="file"),
        pytest.param(lambda: loop_in_a_shell("kit/part.py"), id="package"),
        pytest.param(lambda: loop_in_a_shell("src/kit/part.py"), id="src"),
        pytest.param(lambda: loop_in_a_shell("src/kit/part.py", ("-c", SPAWNING), 2), id="spawn"),
        pytest.param(loop_in_ipython, id="ipython", marks=pytest.mark.extras),
    ],
)
def test_a_bug_is_found_replayed_and_fixed(loop):
    loop()


@pytest.mark.parametrize("trust", [False, True])
@pytest.mark.parametrize("old", ["gone.py:Member", "solo.py:Gone", "gone.part:Member", "solo:Gone"])
def test_the_advice_after_a_move_or_a_rename_works(old, trust):
    write("solo.py", f"'''Once called Gone.'''{CODES['violated']}")
    simulate(Scenario(protocol=(new := "solo.py:Member"))).save(file := Path("saved.json"))
    write(file, file.read_text().replace(new, old))

    said = in_process("replay", file.name, *["--trust"] * trust)
    with pytest.raises(InputError, match=r'saved\.json.*both "protocol" entries'):
        assert_fixed(file, trust=trust)
    assert (said[0], "saved.json" in said[2], "--trust" in said[2]) == (2, True, False)
    assert in_process("replay", file.name, "--protocol", new)[0] == 1
    assert file.read_text().count(f'"protocol": "{old}"') == 2
    write(file, file.read_text().replace(old, new))
    with pytest.raises(AssertionError, match="again violated"):
        assert_fixed(file)


def test_a_renamed_role_has_to_keep_its_group():
    for file, role in (("solo.py", "Acceptor"), ("heir.py", "Learner")):
        write(file, f"{CODES['violated']}class {role}(Node): ...")
    simulate(Scenario(protocol="solo.py")).save("saved.json")

    code, _, said = in_process("replay", "saved.json", "--protocol", "heir.py")
    assert (code, "member=FILE.py:Class,acceptor=FILE.py:Class" in said) == (2, True)


@pytest.mark.extras
def test_autoreload_does_not_hide_an_edit_of_a_helper():
    write("cord.py", "IS_BUGGY = False")
    write("solo.py", "from cord import IS_BUGGY" + CODE.format("node.name if IS_BUGGY else 1"))
    run = "print('is', simulate('own', protocol='solo.py', requests=1).verdict)"
    edit = "import pathlib; pathlib.Path('cord.py').write_text('IS_BUGGY = True')"
    printed = run_cells(
        "%load_ext autoreload\n%autoreload 2",
        "from paxos_des import simulate",
        run,
        f"{edit}; {run}",
    )

    assert "is violated" in printed


def test_a_replay_saves_the_trace_of_its_violation():
    assert in_process("replay", "ignores-accepted-values", "--trace", "trace.jsonl")[0] == 1
    assert in_process("check", "trace.jsonl")[0] == 1


def test_hypothesis_draws_a_parameter_of_the_protocol():
    write("solo.py", CODES["ok"] + "    params = {'batch': 1, 'window': 1}")
    strategy = scenarios(protocol="solo.py", params={"batch": st.integers(2, 3), "window": 5})

    @settings(max_examples=2)
    @given(strategy)
    def test(scenario):
        assert (scenario.params["batch"], scenario.params["window"]) in ((2, 5), (3, 5))

    test()


def check_property(scenario):
    settings(max_examples=5)(given(runs(scenario))(assert_histories_agree))()


def check_own_assertion(scenario):
    @given(runs(scenario))
    def test(run):
        assert run.ok

    test()


@pytest.fixture
def stops(monkeypatch):
    calls = []
    monkeypatch.setattr(sys, "breakpointhook", lambda: calls.append(1))
    monkeypatch.setattr(pdb, "set_trace", sys.breakpointhook)
    return calls


def write_with_breakpoint(verdict, call="breakpoint()"):
    stop = f"if self.name == 'node-0': {call}\n        self.env.process("
    write("solo.py", "import pdb" + CODES[verdict].replace("self.env.process(", stop))
    return Scenario(protocol="solo.py", requests=1, nemesis="none")


@pytest.mark.parametrize("call", ["breakpoint()", "pdb.set_trace()"])
@pytest.mark.parametrize(
    "check",
    [
        lambda _: assert_fixed("saved.json"),
        lambda scenario: assert_safe(simulate(scenario)),
        check_property,
        check_own_assertion,
    ],
)
def test_a_failing_test_stops_once_at_a_breakpoint(stops, check, call):
    scenario = write_with_breakpoint("violated", call)
    simulate(scenario).save("saved.json")
    assert stops == [1]

    with pytest.raises(AssertionError, match="paxos-des replay"):
        check(scenario)
    assert stops == [1, 1]


@pytest.mark.usefixtures("few_similar_runs")
def test_a_fixed_bug_stops_once_and_a_search_in_each_run(stops):
    shrink(simulate(write_with_breakpoint("violated"))).failure.save("saved.json")
    scenario = write_with_breakpoint("ok")
    assert_fixed("saved.json")
    assert stops == [1, 1]

    fuzz(scenario, 3, jobs=1)
    assert len(stops) >= 5


@pytest.mark.extras
def test_each_result_is_displayed_briefly():
    from IPython.core.formatters import DisplayFormatter  # noqa: PLC0415 - an extra

    def displayed(result):
        return DisplayFormatter().format(result, include=["text/plain"])[0]["text/plain"]

    bug = "ignores-accepted-values"
    report, failure = fuzz(bug, max_failures=1, jobs=1), Failure.load(saved_schedule(bug))
    run, long_run = failure.replay(), simulate("duel", requests=300)
    results = report, report.bugs[0], failure, run, run.violations[0], replay_failure(failure)
    for result in (*results, shrink(failure, runs_max=1), explore("duel", protocol=bug)):
        assert displayed(result) == str(result)
        assert "violated" in displayed(result)
    event = '{{"process": 0, "type": "{}", "f": "write", "value": 1}}\n'
    write("history.jsonl", (event.format("invoke") + event.format("ok")) * 100)
    for result in (long_run.stats, long_run.trace, read_history("history.jsonl")):
        assert len(displayed(result)) < 600
        assert re.search(r"\d (items|events)", displayed(result))
