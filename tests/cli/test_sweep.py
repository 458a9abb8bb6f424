"""`paxos-des sweep`: what it prints, how it ends, and what it refuses."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pandas as pd
import pytest
from shell import assert_refuses, in_process, interrupted_at_a_terminal

from paxos_des.sweep import provenance_of

SMALL = ("--set", "requests=3", "--set", "stop_when=answered", "--replications", "2")
OWN = """
from dataclasses import dataclass
from paxos_des import Node


class Echo(Node):
    def on_request(self, request):
        assert request.number < 3, "too many"
        self.reply(request)
"""


def test_it_prints_a_line_for_each_point_and_draws_them(tmp_path: Path) -> None:
    out = tmp_path / "out"
    arguments = ("--vary", "acceptors=1,3", "--vary", "failed_acceptors=0:3", *SMALL, "--plot")

    code, printed, complaint = in_process("sweep", *arguments, "--out", str(out))

    assert (code, complaint) == (0, "")
    left_out, titles, *rows = printed.splitlines()
    reason = "(failed_acceptors: expected 0 to 1, got 2)"
    assert left_out.endswith(f"acceptors=1, failed_acceptors=2 {reason} [weak-scope]")
    assert titles.split("  ")[0] == "acceptors"
    assert [re.split(" {2,}", row)[:4] for row in rows[:5]] == [
        ["1", "0", "2", "100.0%"],
        ["1", "1", "2", "0.0%"],
        ["3", "0", "2", "100.0%"],
        ["3", "1", "2", "100.0%"],
        ["3", "2", "2", "0.0%"],
    ]
    assert re.search(r"over 2\.9\d+ s$", rows[1])
    assert "10 runs: 6 ok, 0 violated, 4 unknown\n" in printed
    assert {one.name for one in out.iterdir()} == {
        "table.parquet", "points", "failures", "service.png", "service.svg", "service.pdf"
    }  # fmt: skip


def test_it_prints_one_json_document(tmp_path: Path) -> None:
    code, printed, complaint = in_process(
        "sweep", "--vary", "drop=0,0.1", *SMALL, "--out", str(tmp_path / "out"), "--json"
    )

    document = json.loads(printed)
    assert (code, complaint) == (0, "")
    assert (document["runs"], document["ok"], document["failures"]) == (4, 4, [])
    assert [point["drop"] for point in document["points"]] == [0, 0.1]
    assert Path(document["table"]).is_file()


@pytest.mark.spawn
def test_a_violated_check_leaves_a_failure_that_can_be_replayed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "echo.py").write_text(OWN, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    arguments = ("--vary", "nodes=1,2", "--protocol", "echo.py:Echo", "--replications", "2")

    code, printed, complaint = in_process("sweep", *arguments, "--out", "out", "--jobs", "2")

    assert (code, complaint) == (1, "")
    assert "4 runs: 0 ok, 4 violated, 0 unknown" in printed
    (again,) = re.findall(r"^  paxos-des replay (.*)$", printed, re.MULTILINE)
    assert in_process("replay", again)[0] == 1


@pytest.mark.parametrize(
    ("first", "text"),
    [
        ("duel", ""),
        ("my.toml", 'from = "duel"'),
        ("my.toml", 'scenario = "duel"'),
        ("my.toml", 'scenario = "duel"\n[vary]\nacceptors = [5, 7]'),
    ],
)
def test_a_preset_a_scenario_or_a_plan_is_varied_from_a_seed(first, text, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my.toml").write_text(text)

    code, _, _ = in_process("sweep", first, "--vary=acceptors=3", "--seed=7", *SMALL, "--out=out")

    table = pd.read_parquet("out/table.parquet")
    assert (code, list(table["acceptors"]), list(table["seed"])) == (0, [3, 3], [7, 8])
    assert provenance_of(table)["scenario"]["max_slots"] == 1


def test_failures_by_chance_are_printed_with_intervals_and_the_measured_time(tmp_path):
    rule = 'random_failures=[{node="acceptor-*",time_to_repair="60s",start="stationary"}]'
    vary = "random_failures.time_to_failure=1s"

    _, printed, _ = in_process(
        "sweep", "--set", rule, "--vary", vary, "--quick", f"--out={tmp_path}"
    )

    titles, row, measured, *_ = (re.split(" {2,}", line) for line in printed.splitlines())
    assert (titles[3], row[3]) == ("quorum up (95%)", "0.0% (0.0-84.2)")
    throughput = "Throughput counts all responses from the same start."
    start = "Times count from the moment when the load starts."
    assert measured == [f"Measured: requests that arrive from 0 µs to 2 s. {start} {throughput}"]


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        ((), "expected a PLAN, or --vary"),
        (("wan", "--vary", "drop=0", "--scenario", "wan"), "a PLAN or --scenario, got both"),
        (("wna", "--vary", "drop=0"), "unknown scenario 'wna' (did you mean 'wan'?)"),
        (("nowhere.toml",), "nowhere.toml: cannot read file"),
        (("--vary", "drop"), "--vary: expected KEY=VALUES, got 'drop'"),
        (("--vary", "drop=0", "--vary", "drop=0.1"), "expected each key once"),
        (("--vary", "acceptors=0:99999999999"), "at most 100,000 values"),
        (("--vary", "requests=1:100", "--replications", "2000000"), "at most 10,000,000 runs"),
        (("--vary", "drop=0", "--deadline", "3"), "deadline: expected a duration"),
        (("--vary", "failed_acceptors=0..3"), "0:4 for 0 to 3"),
        (("--vary", "failed_acceptors=0-3"), "0:4 for 0 to 3"),
        (("--vary", "acceptors=3:3"), "stops after its start"),
        (("--vary", "drop=0:0.5:0.1"), "a list of all values"),
        (("--vary", "delay=1ms..5ms"), "a list of all values"),
        (("--vary", "drop=0", "--seeds", "0:2", "--seed", "1"), "got both"),
        (("--vary", "drop=0", "--csv", "."), "it is a directory"),
        (("--vary", "dorp=1"), "unknown key 'dorp' (did you mean 'drop'?)"),
        (("--vary", "drop=0", "--scenario", "lozzy"), "unknown scenario 'lozzy'"),
        (("--vary", "drop=0", "--set", "horizon=1s"), "nothing to measure"),
    ],
)
def test_a_wrong_argument_is_refused_in_one_sentence(
    tmp_path: Path, arguments: tuple[str, ...], says: str
) -> None:
    assert_refuses(says, in_process("sweep", *arguments, "--out", str(tmp_path / "out")))


def test_without_matplotlib_it_says_so_before_it_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    monkeypatch.delitem(sys.modules, "paxos_des.sweep.plot", raising=False)

    said = in_process("sweep", "--vary", "drop=0", "--plot", "--out", str(tmp_path / "out"))

    assert_refuses("pip install matplotlib", said)
    assert not (tmp_path / "out").exists()


def test_missing_packages_are_named_in_one_sentence(tmp_path, monkeypatch):
    for name in [one for one in sys.modules if re.match(r"paxos_des(\.cli)?\.sweep", one)]:
        monkeypatch.delitem(sys.modules, name)
    for name in ("pandas", "scipy"):
        monkeypatch.setitem(sys.modules, name, None)

    said = in_process("sweep", "--vary", "drop=0", "--out", str(tmp_path))

    assert_refuses("pip install pandas scipy", said)


@pytest.mark.spawn
def test_an_interrupt_ends_it_in_one_line_and_keeps_what_is_finished(tmp_path: Path) -> None:
    points = tmp_path / "out" / "points"

    drops = ",".join(f"0.{at:03}" for at in range(500))
    code, _, complaint = interrupted_at_a_terminal(
        lambda: len(list(points.glob("*.parquet"))) > 0,
        "sweep", "--vary", f"drop={drops}", *SMALL, "--out", str(tmp_path / "out"), "--jobs", "2",
    )  # fmt: skip

    assert code == 130
    assert "Traceback" not in complaint
    assert len(list(points.glob("*.parquet"))) < 500


def test_a_changed_module_that_a_handler_imports_is_noticed(tmp_path: Path) -> None:
    (tmp_path / "late.py").write_text(
        OWN.replace("        assert", "        import helper\n        assert")
    )
    command = [
        sys.executable, "-m", "paxos_des", "sweep", "--vary", "protocol=late.py:Echo", "--set",
        "requests=2", "--replications", "1", "--out", "out", "--json",
    ]  # fmt: skip
    found = []
    for content in ("WORKS = True", "raise KeyError"):
        (tmp_path / "helper.py").write_text(content)
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, check=False)
        found.append(json.loads(done.stdout)["violated"])

    assert found == [0, 1]


def test_a_row_says_how_many_of_its_runs_are_violated(tmp_path):
    command = "sweep --scenario duel --deadline 1ms --replications 8 --vary"
    protocols = "protocol=multi-paxos,accept-below-promise"

    _, printed, _ = in_process(*command.split(), protocols, "--out", str(tmp_path))

    violated = len(list(tmp_path.glob("failures/*")))
    assert violated
    assert [row.split()[2] for row in printed.splitlines()[:3]] == ["violated", "0", str(violated)]


def test_a_known_latency_beyond_the_deadline_is_printed(tmp_path):
    command = "sweep --vary delay=2ms --deadline 1ms --warm-up 1us"

    _, printed, _ = in_process(*command.split(), *SMALL, "--out", str(tmp_path))

    assert re.search(r" 0\.0% .* 8 ms +8 ms$", printed.splitlines()[1])


def test_a_plan_may_call_a_varied_column_throughput(tmp_path):
    plan = tmp_path / "plan.toml"
    plan.write_text("[vary.throughput]\nlow = { clients = 1 }\n")

    code, printed, _ = in_process("sweep", str(plan), *SMALL, "--out", str(tmp_path), "--json")

    assert (code, json.loads(printed)["points"][0]["throughput"]) == (0, "low")
