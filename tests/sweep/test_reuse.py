"""A sweep simulates nothing that it has finished before, or that would only run away again."""

import json
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from pandas.testing import assert_frame_equal
from shell import in_process

from paxos_des import Node, Scenario
from paxos_des.errors import ScenarioError
from paxos_des.search import Failure
from paxos_des.sweep import runner, sweep

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
SMALL = Scenario(requests=5, acceptors=3, leaders=1, horizon="3s")


@pytest.fixture
def simulated(monkeypatch):
    """The seeds of the measured runs. Tasks have three runs."""
    seeds, run = [], runner._run
    monkeypatch.setattr(runner, "RUNS_PER_TASK", 3)
    monkeypatch.setattr(runner, "input_hashes", lambda _: [])  # other tests may import new files
    monkeypatch.setattr(runner, "_run", lambda task, seed: seeds.append(seed) or run(task, seed))
    return seeds


def test_further_replications_add_only_their_runs_and_give_a_fresh_sweeps_file(tmp_path, simulated):
    vary, metrics = {"drop": [0.3]}, {"late": lambda run: run.seed > 1 and run.seed}
    for replications in (1, 2, 7, 2, 7):
        sweep(vary, SMALL, replications=replications, metrics=metrics, out=tmp_path / "grown")
    assert simulated == list(range(7))

    sweep(vary, SMALL, replications=7, metrics=metrics, out=tmp_path / "fresh")

    grown, fresh = (tmp_path / name / "table.parquet" for name in ("grown", "fresh"))
    assert grown.read_bytes() == fresh.read_bytes()


def test_further_replications_remember_what_earlier_reruns_have_shown(tmp_path, monkeypatch):
    vary, repeats, repeat = {"failed_acceptors": [2]}, [], runner.Trial.repeat
    monkeypatch.setattr(runner.Trial, "repeat", lambda *given: repeats.append(1) or repeat(*given))
    scenario = SMALL.replace(request_timeout="500ms")
    fresh = sweep(vary, scenario, replications=2)
    in_fresh = len(repeats)
    sweep(vary, scenario, replications=1, out=tmp_path)
    repeats.clear()

    assert_frame_equal(sweep(vary, scenario, replications=2, out=tmp_path), fresh)
    assert len(repeats) == in_fresh - 1


class Storms(Node):
    """A cluster of three has a storm."""

    def on_start(self):
        self.learned(0, "x")
        if len(self.nodes) == 3:
            self.send(self.peers, "hello")

    def on_message(self, _, message):
        self.send(self.peers, message)


STORMS = Scenario(protocol=Storms, requests=0, event_limit=1000, faults="none")


def test_a_storm_is_reported_at_once_and_ends_only_its_point(tmp_path, simulated, caplog):
    reported = []
    table = sweep(
        {"nodes": [3, 2]}, STORMS, replications=5, out=tmp_path,
        on_progress=lambda *_: reported.append("storm" in caplog.text),
    )  # fmt: skip

    assert simulated == [0, *range(5)]
    assert reported[0]
    assert list(table["verdict"][:5]) == ["violated", *["unknown"] * 4]
    assert "seed 0 ran away" in table["unknown_reason"][4]
    assert table.attrs["verdict"] == "violated"
    assert Failure.load(tmp_path / "failures" / table["failure"][0]).violation.runaway


def test_workers_and_further_replications_skip_the_same_runs(tmp_path, simulated):
    vary = {"nodes": [3]}
    sweep(vary, STORMS, replications=2, out=tmp_path / "grown")
    grown = sweep(vary, STORMS, replications=7, out=tmp_path / "grown")
    assert simulated == [0]

    with ThreadPoolExecutor(1) as threads:
        fresh = sweep(vary, STORMS, replications=7, out=tmp_path / "fresh", executor=threads)
    assert_frame_equal(grown, fresh)


def test_a_large_plan_says_so_before_it_is_prepared(caplog):
    with pytest.raises(ScenarioError, match="drop"):
        sweep({"requests": range(1, 1001), "drop": [0, 7]}, SMALL)

    assert "preparing 100,000 runs of 2,000 combinations" in caplog.text


def test_a_million_combinations_are_refused():
    code, _, said = in_process("sweep", "--vary", "requests=1:1001", "--vary", "clients=1:1001")

    assert (code, "at most 100,000 combinations" in said) == (2, True)


PROJECT = {
    "echo.py": (
        "from pathlib import Path\nimport helper\nfrom paxos_des import Node\n"
        "HERE = Path(__file__).parent\n"
        "class Echo(Node):\n"
        "    def on_request(self, request):\n"
        "        self.reply(request, HERE and helper.ANSWER)\n"
    ),
    "helper.py": "ANSWER = 1\n",
    "delays/link.csv": "rtt_ms\n1\n2\n3\n",
    "plan.toml": (
        'replications = 1\n[vary]\nprotocol = ["echo.py:Echo"]\n[scenario]\nhorizon = "2s"\n'
        'delay = { kind = "samples", file = "delays/link.csv" }\n'
    ),
    "study.py": (
        "import json, pathlib\nfrom paxos_des.sweep import read_plan, sweep\n"
        "def one(run):\n    print(run.seed)\n    return 1\n"
        "plan = read_plan(pathlib.Path('plan.toml').resolve())\n"
        "table = sweep(**plan, metrics={'one': one}, out='out', diagnose=False)\n"
        "print(json.dumps(table['protocol'][0]))\n"
    ),
}


def new_seeds(project: Path) -> list[int]:
    command = [sys.executable, "study.py"]
    done = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    *seeds, protocol = map(json.loads, done.stdout.splitlines())
    assert protocol == "echo.py:Echo"
    return seeds


@pytest.mark.unbudgeted("main use")
def test_a_moved_project_keeps_its_runs_until_an_input_is_edited(tmp_path):
    for name, text in PROJECT.items():
        (tmp_path / "first" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "first" / name).write_text(text)
    assert new_seeds(tmp_path / "first") == [0]
    project = Path(shutil.move(tmp_path / "first", tmp_path / "far/away"))

    for name, old, new, seeds in (
        ("plan.toml", "replications = 1", "replications = 2", [1]),
        ("helper.py", "1", "22", [0, 1]),
        ("delays/link.csv", "3", "4", [0, 1]),
        ("study.py", "return 1", "return 2", [0, 1]),
    ):
        (project / name).write_text(PROJECT[name].replace(old, new))
        assert new_seeds(project) == seeds, name
