"""`paxos-des init` writes a project that works, and never overwrites a file."""

import json
import shlex
import tomllib
from pathlib import Path

import pytest
from hypothesis import given, settings
from pages import CONFTEST, ROOT, type_all
from shell import assert_refuses, in_process
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.cli.init import FILES, STARTER
from paxos_des.search import fuzz
from paxos_des.search.failures import fault_of
from paxos_des.testing import scenarios


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("directory", [".", "new", "two words/below", "./-dash"])
def test_it_writes_the_files_where_its_commands_look_for_them(directory):
    code, printed, _ = in_process("init", directory, "--json")

    first, *words = shlex.split(json.loads(printed)["commands"][0])
    place = words[0] if first == "cd" else "."
    assert code == 0
    assert not place.startswith("-")
    assert sorted(file.name for file in Path(place).iterdir()) == sorted(FILES)


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("is_broken_link", [False, True])
def test_it_writes_nothing_if_one_file_exists(name, is_broken_link):
    if is_broken_link:
        Path(name).symlink_to("missing")
    else:
        Path(name).write_text("mine")

    assert_refuses(name, in_process("init", "."))
    assert list(Path().iterdir()) == [Path(name)]
    assert is_broken_link or Path(name).read_text() == "mine"


@pytest.mark.parametrize("directory", ["file", "file/below", ""])
def test_it_rejects_what_cannot_be_a_directory(directory):
    Path("file").touch()

    assert_refuses("directory", in_process("init", directory))


def test_the_wheel_includes_each_template():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    patterns = project["tool"]["setuptools"]["package-data"]["paxos_des"]
    shipped = {file for pattern in patterns for file in STARTER.parents[1].glob(pattern)}

    assert {STARTER / f"{name}.template" for name in FILES} <= shipped


def starter(*edits):
    """Write the starter with some of its text replaced, and return the commands that it prints."""
    commands = json.loads(in_process("init", ".", "--json")[1])["commands"]
    source = Path("multi.py").read_text(encoding="utf-8")
    for old, new in edits:
        assert source.count(old) == 1, old
        source = source.replace(old, new)
    Path("multi.py").write_text(source, encoding="utf-8")
    return commands


def test_the_starter_is_short_and_passes_the_default_search():
    starter()

    assert Path("multi.py").read_text(encoding="utf-8").count("\n") < 190
    assert fuzz(protocol="multi.py", seeds=sized(ci=8, full=1_000), jobs=1).verdict == "ok"


@pytest.mark.unbudgeted("main use")
def test_the_printed_search_finds_a_request_that_is_applied_twice():
    commands = starter(("if request not in self.results:", "if True:"))
    (command,) = [one for one in commands if " fuzz " in one]

    code, printed, _ = in_process(*shlex.split(command)[1:], "--no-shrink", "--jobs", "1")

    assert code == 1
    assert "linearizability is violated" in printed


def test_the_model_notices_a_mistake_in_the_state_machine():
    starter(("self.state.get(key), value", "None, value"))

    assert simulate("own", protocol="multi.py").first_violation.check == "linearizability"


@pytest.mark.parametrize("seed", range(3))
def test_a_fault_on_the_primary_hits_the_leader_that_learns(seed):
    starter()
    faults = [{"at": "1s", "crash": "primary"}]

    run = simulate("steady", protocol="multi.py", faults=faults, horizon="1500ms", seed=seed)

    events = [
        (one["event"], one["node"]) for one in run.trace if one["event"] in ("learn", "crash")
    ]
    crash = [event for event, _ in events].index("crash")
    assert events[crash - 1] == ("learn", events[crash][1])


@pytest.mark.parametrize(
    ("q1", "q2", "sizes"),
    [
        (None, None, {3, 4, 5}),
        (2, 2, {3}),
        (4, 2, {4, 5}),
        (None, 2, {3, 4}),
        (1, 2, {3}),
    ],
)
def test_the_quorums_decide_how_many_acceptors_are_tried(q1, q2, sizes):
    starter()
    params, drawn = {"q1": q1, "q2": q2}, set()

    @settings(max_examples=40, database=None, derandomize=True)
    @given(scenarios(protocol="multi.py", params=params))
    def collect(scenario):
        drawn.add(len(scenario.groups["acceptor"]))

    collect()

    assert drawn == sizes
    usual = Scenario(protocol="multi.py").replace(params=params)
    assert len(usual.groups["acceptor"]) == min(sizes)


@pytest.mark.parametrize(("q1", "q2", "needed"), [(4, 2, 4), (2, 4, 4), (None, 2, 3), (4, None, 4)])
def test_permanent_faults_leave_enough_acceptors_for_both_phases(q1, q2, needed):
    starter()
    keys = {"params": {"q1": q1, "q2": q2}, "acceptors": 5, "requests": 1, "nemesis.until": "50ms"}

    run = simulate("lasting", protocol="multi.py", seed=0, **keys)

    left = [fault for fault in map(fault_of, run.schedule) if fault and fault.kind == "leave"]
    assert sum(fault.nodes[0].startswith("acceptor") for fault in left) == 5 - needed


@pytest.mark.parametrize(("q1", "q2", "size"), [(1, 2, {}), (2, 2, {"acceptors": 4})])
def test_quorums_that_do_not_overlap_are_found(q1, q2, size):
    starter()
    scenario = Scenario.named("own").replace(
        protocol="multi.py", params={"q1": q1, "q2": q2}, **size
    )

    found = fuzz(scenario, seeds=60, jobs=1, shrink=False, max_failures=1)

    assert found.verdict == "violated"
    assert found.bugs[0].failure.check != "liveness"


@pytest.mark.parametrize(
    ("q1", "q2", "failed", "answered"), [(3, 1, 0, 3), (3, 1, 1, 0), (1, 3, 1, 0), (2, 2, 1, 3)]
)
def test_each_phase_waits_for_its_own_quorum(q1, q2, failed, answered):
    starter()
    keys = {"params": {"q1": q1, "q2": q2}, "failed_acceptors": failed, "horizon": "2s"}

    run = simulate(Scenario(protocol="multi.py", requests=3, **keys))

    assert run.first_violation is None
    assert run.stats.answered == answered
    assert ("VoteCast" in str(list(run.trace))) == (q1 <= 3 - failed)


@pytest.mark.quality
def test_each_printed_command_works(tmp_path):
    commands = json.loads(in_process("init", "new", "--json")[1])["commands"]
    Path("new/conftest.py").write_text(CONFTEST, encoding="utf-8")
    typed = "".join(f"$ {command}\n" for command in commands)

    _, *done = type_all(f"```console\n{typed}```\n", tmp_path)

    assert [(one.command, one.code) for one in done] == [(command, 0) for command in commands]
