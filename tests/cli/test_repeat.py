"""Each failure names a command that repeats it as it was found. These tests run those commands."""

import html
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from fuzzing import shrink_nothing
from shell import assert_refuses, at_a_terminal, in_process
from sizes import combined, sized

from paxos_des import Node, Scenario, simulate
from paxos_des.cli.files import scenario_of
from paxos_des.paxos import saved_schedule
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.report.failure_text import failure_page
from paxos_des.search.failures import Failure
from paxos_des.search.failures.shell_commands import scenario_words
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies import STRATEGIES
from paxos_des.sim.describe import format_duration
from paxos_des.testing import assert_safe
from paxos_des.testing.failures import assert_fixed

DUEL = ("duel", "--protocol", "accept-below-promise", "--check", "agreement")
ONE = ("--max-failures", "1", "--jobs", "1")
COUNTER = """
from paxos_des import {base}
class Counter({base}):
    packages, count = (), 0
    def on_request(self, request):
        self.count += 1
        if self.count == 3 and self.random.random() < 0.3:  # BUG
            self.learned(0, request.client)  # BUG
        self.learned(0, "first")
        self.reply(request)
"""
OWN = ("--protocol", "counter.py:Counter", "--set", "nemesis=none")


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path, monkeypatch, no_fresh_process):  # noqa: ARG001 - a shell repeats them
    (tmp_path / "project").mkdir()
    monkeypatch.chdir(tmp_path / "project")
    Path("counter.py").write_text(COUNTER.format(base="Node"))


@pytest.fixture
def _without_shrinking(monkeypatch):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)


def command_after(title, printed):
    (command,) = re.findall(rf"^{title}:?\s+(paxos-des (?:.*\\\n)*.*)$", printed, re.MULTILINE)
    return command


def in_a_shell(command, folder="."):
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    done = subprocess.run(
        [shutil.which("bash"), "-c", command],
        cwd=folder, env={**os.environ, "PATH": path}, capture_output=True, text=True, check=False,
    )  # fmt: skip
    return done.returncode, done.stdout, done.stderr


def in_this_process(command):
    return in_process(*shlex.split(command)[1:])


def assert_repeats(command, found, run=in_this_process):
    code, printed, complaint = run(command)
    assert code == 1, (command, printed, complaint)
    at = format_duration(found.time_us)
    assert re.search(rf"{found.check} is (again )?violated at {at}: ", printed), printed
    assert found.digest in printed


def first_found(folder="found"):
    (file,) = Path(folder, "not-shrunk").iterdir()
    return Failure.load(file, trust=True)


@pytest.mark.usefixtures("_without_shrinking")
def test_a_seed_that_run_calls_ok_is_explained_and_has_a_command():
    for first in range(3, 4_000, 200):
        options = "--seeds", f"{first}:{first + 200}", *ONE, "--out", str(first)
        _, printed, told = in_process("fuzz", *DUEL, *options)
        found = first_found(str(first))
        seed = found.found["seed"]
        if in_process("run", *DUEL, "--seed", str(seed))[0] == 0:
            break
    else:
        pytest.fail("every seed also fails without the search")

    assert f"seed {seed}: agreement is violated" in told
    assert "\nunshrunk   paxos-des run " in printed
    assert (told + printed).count(f"--seed {seed}") == 1
    assert_repeats(command_after("unshrunk", printed), found)


@pytest.mark.usefixtures("_without_shrinking")
def test_the_command_is_a_plain_seed_if_that_is_the_same_run():
    """This pins the search: its seed 0 is the same run as that of `random-delays`."""
    for strategy in ("random-delays", "coverage-guided"):
        arguments = (*DUEL, "--set", "drop=0.1", "--set", "duplicate=0.1", "--strategy", strategy)
        _, printed, _ = in_process("fuzz", *arguments, "--seeds", "0:1")

        assert command_after("unshrunk", printed).endswith("--seed 0")
        assert "; to reproduce it" not in printed


@pytest.mark.unbudgeted("main use")
@pytest.mark.usefixtures("few_watched_steps", "_without_shrinking")
@pytest.mark.parametrize("first", sized(ci=[1001], full=[0, 1001]))
@pytest.mark.parametrize(
    ("scenario", "strategy"),
    combined(
        [
            DUEL,
            ("ignores-accepted-values",),
            ("volatile-vote", "--set", "requests=4"),
            OWN,
            "hosted",
        ],
        STRATEGIES,
    ),
)
def test_the_command_of_fuzz_repeats_the_run(scenario, first, strategy):
    if scenario == "hosted":
        Path("counter.py").write_text(COUNTER.format(base="Program"))
        scenario = OWN
    search = ("fuzz", *scenario, "--strategy", strategy, "--seeds", f"{first}:5000", *ONE, "--json")
    (bug,), (resumed,), (unsaved,) = (
        json.loads(in_process(*search, *out)[1])["failures"]
        for out in (("--out", "found"), ("--out", "found"), ())
    )

    found = first_found()
    assert bug["command"] == resumed["command"] == unsaved["command"]
    assert bug["as_found"] == {"what": found.message, "at_us": found.time_us}
    assert_repeats(bug["command"], found)


@pytest.mark.unbudgeted("main use")
@pytest.mark.usefixtures("few_watched_steps", "_without_shrinking")
def test_runs_of_later_rounds_are_repeated(monkeypatch):
    monkeypatch.setattr("paxos_des.search.fuzzing.strategies.random_runs.ROUND_WORK", 1)
    monkeypatch.setattr("paxos_des.search.fuzzing.fuzz.KNOWN_IN_A_ROW_MAX", 1000)
    in_process("fuzz", *DUEL, "--seeds", "3:140", "--jobs", "1", "--out", "found")
    failures = [Failure.load(file) for file in Path("found/not-shrunk").iterdir()]

    assert sum(one.found["seed"] > 70 for one in failures) > 2
    for found in failures:
        options = f"--seed {found.found['seed']} --strategy coverage-guided --first-seed 3"
        assert_repeats(f"paxos-des run {' '.join(DUEL)} {options}", found)


def test_a_seed_without_a_verdict_is_explained():
    _, printed, _ = in_process("fuzz", "duel", "--set", "drop=1", "--seeds", "2:3")

    assert "first with seed 2" in printed
    assert "drop=1.0 --seed 2 --strategy coverage-guided --first-seed 2" in printed


def test_a_first_seed_without_effect_is_refused():
    assert_refuses("only with --strategy coverage-guided", in_process("run", "--first-seed", "1"))
    said = in_process("run", "--strategy", "coverage-guided", "--first-seed", "1")
    assert_refuses("--seed: expected at least --first-seed 1, got 0", said)
    assert_refuses("unknown strategy 'ptc'", in_process("run", "--strategy", "ptc"))


@pytest.mark.sampled(every=3)
@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize("name", ['it\'s "my" $(run) `x`', "-x", "new\nline\N{NO-BREAK SPACE}"])
def test_every_place_has_a_command_that_a_shell_understands(name):
    Path(name).mkdir()
    Path(name, "s.toml").write_text(
        'protocol = "../counter.py:Counter"\nnodes = 3\nrequests = 30\ndelay = "uniform 1ms 9ms"\n'
    )
    out = f"./{name}/found"
    printed = in_process("fuzz", f"./{name}/s.toml", "--seeds", "1:99", *ONE, "--out", out)[1]
    found, (file,) = first_found(out), map(str, Path(out).glob("*.json"))
    file = f"./{file}"
    page = re.search("<code>(paxos-des .*)</code>", Path(file).with_suffix(".html").read_text())
    with pytest.raises(AssertionError) as test:
        assert_fixed(file)

    commands = {
        command_after("unshrunk", printed),
        command_after("To replay the unshrunk run", in_process("replay", file)[1]),
        json.loads(in_process("replay", file, "--json")[1])["command"],
        command_after("unshrunk", in_process("show", file, "--all")[1]),
        command_after("unshrunk", at_a_terminal(40, "show", file, "--all", NO_COLOR="1")),
        command_after("unshrunk", in_process("shrink", file)[1]),
        command_after("unshrunk", str(test.value)),
        html.unescape(page[1]),
    }
    assert Failure.load(file).digest != found.digest
    for command in commands:
        assert_repeats(command, found, in_a_shell)


@pytest.mark.unbudgeted("main use")
@pytest.mark.usefixtures("few_similar_runs", "few_watched_steps")
def test_after_the_fix_the_commands_end_with_0():
    printed = in_process("fuzz", *OWN, "--seeds", "0:99", *ONE, "--out", "found")[1]
    (file,) = Path("found").glob("*.json")
    as_found = command_after("unshrunk", in_process("show", str(file), "--all")[1])
    Path("counter.py").write_text(re.sub(".*# BUG\n", "", COUNTER.format(base="Node")))

    assert in_a_shell(command_after("unshrunk", printed))[0] == 0
    code, printed, _ = in_a_shell(as_found)
    assert (code, "that run no longer has this bug" in printed) == (0, True)


def test_a_file_without_the_run_as_it_was_found_says_so(tmp_path):
    file = tmp_path / "failure.json"
    replace(Failure.load(saved_schedule("accept-below-promise")), found={"seed": 1}).save(file)
    shown = in_process("show", str(file), "--all")[1]
    code, printed, _ = in_process("replay", str(file), "--as-found")

    assert "--as-found" not in shown
    assert (code, "has no run from before shrinking" in printed) == (1, True)


def test_no_command_is_taken_from_a_file():
    scenario = Scenario.named("duel").replace(protocol="accept-below-promise")
    found = Failure.of(scenario, simulate(scenario, seed=0).schedule, "promises")
    says = {"seed": "1; touch x", "strategy": "$(touch x)", "command": "\nreplay  paxos-des run"}

    def commands(failure):
        return re.findall(r"^[a-z ]{11}paxos-des .*", failure_page(failure), re.MULTILINE)

    assert commands(replace(found, found=says)) == commands(found) != []


@pytest.mark.usefixtures("_without_shrinking")
def test_the_command_of_run_finds_the_failure_beside_another_search():
    in_process("fuzz", "duel", "--seeds", "0:1", "--out", "found")
    printed = in_process("run", *DUEL, "--seed", "0")[1]

    assert in_this_process(command_after("To save and shrink this counterexample", printed))[0] == 1
    assert first_found("found-2").digest in printed


@pytest.mark.unbudgeted("main use")
def test_tests_whose_runs_shrink_to_the_same_one_keep_their_own_files(monkeypatch):
    monkeypatch.setenv("PAXOS_DES_FAILURES", "saved")
    Path("counter.py").write_text(COUNTER.format(base="Node").replace("< 0.3", "< 1"))
    scenario = Scenario.named("own").replace(protocol="counter.py:Counter", nemesis="none")
    errors = []
    for seed in range(4):
        with pytest.raises(AssertionError) as error:
            assert_safe(simulate(scenario, seed=seed))
        errors.append((error.value, command_after("replay", str(error.value)) + " --as-found"))

    assert len({error.failure.digest for error, _ in errors}) < len(errors)
    for error, command in errors:
        assert error.failure.original.digest == error.run.digest
        assert_repeats(command, error.failure.original)


@pytest.mark.usefixtures("_without_shrinking")
@pytest.mark.parametrize("keys", [{}, {"drop": 0.1}, {"name": "mine", "delay": "exponential 3ms"}])
def test_a_report_in_python_has_the_command(keys):
    scenario = Scenario.named("duel").replace(protocol="accept-below-promise", **keys)
    report = fuzz(scenario, range(4, 200), checks=["agreement"], max_failures=1)

    (bug,) = report.bugs
    assert_repeats(report.command(bug), bug.as_found)
    assert report.command(bug).startswith("paxos-des replay" if "name" in keys else "paxos-des run")


@pytest.mark.usefixtures("_without_shrinking")
def test_no_command_names_a_local_class():
    class Local(Node):
        def on_request(self, request):
            raise ValueError(request)

    report = fuzz(Scenario(protocol=Local), range(1))
    assert report.command(report.bugs[0]) is None


def test_arguments_describe_any_scenario():
    scenarios = [
        *map(Scenario.named, Scenario.names()),
        *(one.scenario for one in MUTANTS.values()),
    ]
    for scenario in (*scenarios, Scenario(protocol="counter.py:Counter")):
        for wanted in (scenario, scenario.replace(name="1")):
            name, *words = scenario_words(wanted)
            options = list(zip(words[::2], words[1::2], strict=True))
            settings = [value for option, value in options if option == "--set"]
            assert scenario_of(name, settings, dict(options).get("--protocol")) == wanted


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("is_too_long", [False, True])
def test_a_sweep_names_the_command_of_its_first_violated_run(is_too_long, monkeypatch):
    if is_too_long:
        monkeypatch.setattr("paxos_des.search.failures.size_limits.REQUESTS_MAX", 1)
    printed = in_process(
        "sweep", "--scenario", "duel", "--vary", "protocol=multi-paxos,accept-below-promise",
        "--vary", "drop=0.2,0.1", "--replications", "5",
        "--deadline", "1ms", "--jobs", "1", "--out", "swept",
    )[1]  # fmt: skip
    command = command_after("To replay the first failure", printed)
    monkeypatch.setattr("paxos_des.search.failures.size_limits.REQUESTS_MAX", 100)

    scenario = Scenario.named("duel").replace(protocol="accept-below-promise", drop=0.2)
    runs = (simulate(scenario, seed=seed) for seed in range(5))
    run = next(one for one in runs if one.verdict == "violated")
    assert command.startswith("paxos-des run" if is_too_long else "paxos-des replay")
    assert_repeats(command, Failure.of(scenario, run.schedule, run.first_violation.check))


@pytest.mark.sampled(every=3)
@pytest.mark.unbudgeted("main use")
@pytest.mark.parametrize(
    ("out", "protocol"),
    [("below/deep", "counter.py"), ("../beside", "counter.py"), ("twin", None)],
)
def test_a_failure_that_is_shrunk_into_another_folder_opens_there(out, protocol):
    in_process("fuzz", *OWN, "--seeds", "0:99", *ONE, "--out", "found")
    (file,) = Path("found/not-shrunk").iterdir()
    Path(out).mkdir(parents=True)
    Path("twin").mkdir(exist_ok=True)
    Path("twin/counter.py").write_text("import paxos_des  # another file of this name\n")
    printed = in_process("shrink", str(file), "--out", f"{out}/small.json")[1]

    named = json.loads(Path(out, "small.json").read_text())["protocol"]
    assert named == f"{protocol or Path('counter.py').resolve()}:Counter"
    assert "protocol" not in Failure.load(Path(out, "small.json"), trust=True).scenario_changes
    assert_repeats(command_after("unshrunk", printed), first_found(), in_a_shell)
    folder, path = (".", out) if out.startswith("..") else (out, ".")  # paths start at the project
    assert in_a_shell(f"paxos-des replay {path}/small.json --trust", folder)[0] == 1
    tested = in_a_shell(f"pytest -p no:cacheprovider {path}/test_small.py", folder)[1]
    assert f"{first_found().check} is again violated" in tested
    assert_repeats(
        command_after("E +unshrunk", tested), first_found(), lambda it: in_a_shell(it, folder)
    )


@pytest.mark.parametrize("scenario", [(), ("duel",)], ids=["default", "named"])
def test_the_command_for_an_unknown_schedule_gives_that_schedule(scenario):
    arguments = (*scenario, "--set", "drop=0.9", "--set", "horizon=40ms", "--seeds", "3:8", *ONE)
    _, printed, _ = in_process("fuzz", *arguments)
    reason, command = re.search(
        r"first with seed \d+: (.*); to reproduce it: (.*)", printed
    ).groups()

    assert reason in in_this_process(command)[1]


def test_a_failure_of_the_default_schedule_is_saved_in_a_new_file():
    Path("failure.json").write_text("mine")
    words = "run", "duel", "--protocol", "accept-below-promise", "--default-schedule"
    code, printed, _ = in_process(*words)
    in_this_process(command_after("To save this counterexample", printed))

    assert (code, "px1-" in printed, Path("failure.json").read_text()) == (1, False, "mine")
    assert Failure.load("failure-2.json").message in printed
