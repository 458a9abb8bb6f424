"""Lost writes that 0.15 saved never pass until they are fixed. Some need a model as proof.

The server in the projects `*-lost-*` replies before it logs a write. In `lost.jsonl`, it crashes in
between. `kept.jsonl` has no fault, and ends before the last writes are logged.
"""

import json
import re
from pathlib import Path

import pytest
from shell import in_process
from stored_projects import in_projects

from paxos_des.search import Failure, replay_failure
from paxos_des.search.fixes import verdict

pytestmark = [
    pytest.mark.unbudgeted("release"),
    pytest.mark.usefixtures("project", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::UserWarning"),
    in_projects("f52e58ec-lost-puts", "f52e58ec-lost-deposits"),
]
UNFIXED = {"f52e58ec-lost-puts": "violated", "f52e58ec-lost-deposits": "unknown"}


def verdict_of_trace(file):
    printed = in_process("check", file, "--trust", "--json")[1]
    return json.loads(printed)["verdicts"]["lost-write"]


def test_a_trace_with_a_lost_write_is_still_violated():
    assert verdict_of_trace("lost.jsonl") == "violated"


def test_a_trace_that_ends_before_its_writes_are_logged_is_still_ok():
    assert verdict_of_trace("kept.jsonl") == "ok"


@pytest.mark.parametrize("flush", ["0.05", "0.2"])
def test_a_lost_write_does_not_pass_even_with_another_timer(flush, project):
    file = Path("batches.py")
    file.write_text(file.read_text(encoding="utf-8").replace("0.05", flush), encoding="utf-8")

    assert replay_failure("failure.json").verdict == UNFIXED[project]
    assert in_process("replay", "failure.json", "--ignore", "unchecked-write")[0] in (1, 3)


def test_a_lost_write_does_not_pass_after_its_operation_is_renamed(project):
    file = Path("batches.py")
    code = file.read_text(encoding="utf-8")
    file.write_text(code.replace('"deposit"', '"add"'), encoding="utf-8")

    assert replay_failure("failure.json").verdict == UNFIXED[project]


def test_a_lost_write_does_not_pass_after_it_is_saved_again(project):
    document = Failure.load("failure.json").to_dict()
    document["scenario"]["saved_write"] = document["violation"]["what"]  # as 0.17 did
    del document["checksum"]
    Path("again.json").write_text(json.dumps(document), encoding="utf-8")

    assert replay_failure("again.json").verdict == UNFIXED[project]


def test_a_lost_write_passes_after_its_fix(monkeypatch, project):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", verdict.SIMILAR_EVENTS // 40)
    file = Path("batches.py")
    code = re.sub(".*# the bug\n", "", file.read_text(encoding="utf-8"))
    file.write_text(code, encoding="utf-8")

    waived = "replay", "failure.json", "--ignore", "unchecked-write"
    if UNFIXED[project] == "unknown":  # its reads are unchecked, just as its lost writes were
        assert in_process(*waived)[0] == 3
        saved = Path("failure.json")
        saved.write_text(saved.read_text().replace('"found": {', '"found": {"fixed": true, '))

    assert in_process(*waived)[0] == 0
