"""A trace whose run cannot be repeated is drawn from its own events."""

import gzip
import json
from itertools import accumulate
from pathlib import Path

import pytest
from report.test_page import data_of
from shell import in_process

from paxos_des import Scenario, simulate

RELEASES = Path(__file__).parents[1] / "releases"
NOTE = "Only the recorded events are shown"
PROTOCOL = """
from paxos_des import Node

class Chooser(Node):
    def on_start(self):
        self.learned(0, {value})
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def drawn(trace):
    """Return the data of a trace's report, and the words of its picture."""
    code, printed, said = in_process("show", trace, "--html", "run.html", "--svg", "run.svg")
    assert code == 0, said
    page, picture = (Path(name).read_text("utf-8") for name in ("run.html", "run.svg"))
    assert all(NOTE in text for text in (printed, page, picture))
    return data_of(page), picture


def events_of(data):
    run = data["runs"][0]
    nodes = [data["nodes"][number][0] for number in run["node"]]
    return sorted(zip(accumulate(run["time"]), nodes, run["mark"], run["took"], strict=True))


@pytest.mark.parametrize("protocol", ["multi-paxos", "promises-lower-ballots"])
def test_the_report_has_the_recorded_run_and_not_the_run_of_its_seed(protocol):
    run = simulate("duel", protocol=protocol, seed=1, record="trace")
    run.timeline("true.html")
    run.trace.save("run.jsonl")
    header, events = Path("run.jsonl").read_text("utf-8").split("\n", 1)
    Path("run.jsonl").write_text(f"{json.dumps(json.loads(header) | {'seed': 2})}\n{events}")

    data, _ = drawn("run.jsonl")

    true = data_of(Path("true.html").read_text("utf-8"))
    assert events_of(data) == events_of(true)
    assert data["runs"][0]["violated"] == (run.verdict == "violated")
    assert not data["steps"]["opened"]
    assert NOTE in in_process("show", "run.jsonl")[1]


@pytest.mark.parametrize("code", [PROTOCOL.format(value="'same'"), "import deleted_module", None])
def test_a_violation_stays_after_the_code_is_fixed_broken_or_deleted(code):
    Path("buggy.py").write_text(PROTOCOL.format(value="self.name"))
    assert in_process("run", "--protocol", "buggy.py:Chooser", "--trace", "run.jsonl")[0] == 1
    # This process keeps the module that it has imported, so the new code gets another file.
    Path("run.jsonl").write_text(Path("run.jsonl").read_text().replace("buggy.py", "chooser.py"))
    if code is not None:
        Path("chooser.py").write_text(code)

    data, picture = drawn("run.jsonl")

    assert data["runs"][0]["violated"]
    assert "chooser.py:Chooser" in data["title"]
    assert "agreement is violated" in picture
    assert "deleted_module" not in picture, "an import error may name local paths"


@pytest.mark.unbudgeted("release")
def test_a_trace_of_the_first_release_has_its_violation_and_ballots():
    packed = (RELEASES / "343856f/volatile-vote.jsonl.gz").read_bytes()
    Path("run.jsonl").write_bytes(gzip.decompress(packed))

    data, picture = drawn("run.jsonl")

    assert "durability is violated" in picture
    assert "lost" in {kind for _, _, _, kind, _ in data["runs"][0]["tables"]["0"]["cells"]}


def test_a_damaged_trace_that_drops_an_unknown_message_is_drawn():
    simulate(Scenario.named("duel").replace(drop=0.2), seed=1, record="trace").trace.save("a.jsonl")
    header, *events = map(json.loads, Path("a.jsonl").read_text("utf-8").splitlines())
    next(it for it in events if it.get("reason") == "loss")["message_id"] = len(events) + 1
    lines = map(json.dumps, (header | {"seed": 2}, *events))
    Path("run.jsonl").write_text("\n".join(lines) + "\n")

    assert drawn("run.jsonl")[0]["runs"][0]["lost"]
