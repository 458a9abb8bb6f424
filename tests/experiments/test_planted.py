"""The benchmark of planted mistakes: its edits, its samples, and what it reports."""

import ast
import re
from pathlib import Path

import pytest

from experiments.detection.bugs import Bug
from experiments.detection.search import SEEDS_APART, Job, Result
from experiments.planted import built_in, run
from experiments.planted.mistakes import PROTOCOLS, edits_of, mistakes_of, replaced, sample_of
from experiments.planted.run import Outcome, try_mistake
from paxos_des.search import fuzz

pytestmark = pytest.mark.quality


def new_texts(body, name="on_message"):
    (method,) = ast.parse(f"def {name}(self):\n    {body}").body
    return [new for _, new in edits_of(method)]


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("return a < b", ["a <= b"]),
        ("return role == 'leader'", []),
        ("return a and b and c", ["b and c", "a and c", "a and b"]),
        ("if a: return", ["True", "False"]),
        ("return max(a, b)", ["a", "b"]),
        ("self.send(a)", ["pass"]),
        ("self.votes[a] += 1", ["pass"]),
        ("local = self.term", []),
    ],
)
def test_each_rule_makes_its_edits(body, expected):
    assert new_texts(body) == expected


def test_a_node_starts_without_its_stored_state_but_with_all_attributes():
    assert new_texts("self.term = self.storage.get('term', 0)", "on_start") == ["0"]
    assert new_texts("self.votes = self.storage.map('votes')", "on_start") == ["{}"]


def test_an_edit_keeps_the_precedence_and_the_numbers_of_other_lines():
    source = "x = 'µ', 2 * max(\n    1 + 2, 0)\ny = 1\n"
    call = next(node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call))

    assert replaced(source, call, "1 + 2") == "x = 'µ', 2 * (1 + 2\n)\ny = 1\n"


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_each_mistake_is_another_valid_program_with_a_name_of_its_own(protocol):
    mistakes = mistakes_of(protocol)
    correct = ast.dump(ast.parse(PROTOCOLS[protocol].file.read_text(encoding="utf-8")))

    assert len({mistake.name for mistake in mistakes}) == len(mistakes) > run.SIZE
    assert all(ast.dump(ast.parse(mistake.source)) != correct for mistake in mistakes)


def test_a_sample_depends_on_its_seed_and_is_the_start_of_a_larger_one():
    assert sample_of("processes", 1, 5) == sample_of("processes", 1, 9)[:5]
    assert sample_of("processes", 1, 5) != sample_of("processes", 2, 5)


def test_the_table_has_a_row_for_each_protocol_and_the_total():
    first, second, third = sample_of("raft", 1, 2) + sample_of("processes", 1, 1)
    results = {
        first: (Outcome.UNSAFE, Result(first_s=1.0, first_seeds=10, overrides=3)),
        second: (Outcome.NOT_FOUND, Result(cpu_s=5.0)),
        third: (Outcome.STUCK, Result(first_s=2.0, first_seeds=30, overrides=41)),
    }

    assert run.table_of_outcomes(results).splitlines()[2:] == [
        "| raft | 2 | 0 | 1 | 0 | 0 | 1 | 1.0 (1.0) | 10 (10) | 3 (3) |",
        "| processes | 1 | 0 | 0 | 1 | 0 | 0 | 2.0 (2.0) | 30 (30) | 41 (41) |",
        "| total | 3 | 0 | 1 | 1 | 0 | 1 | 1.5 (2.0) | 20 (30) | 22 (41) |",
    ]


def test_an_unknown_name_is_refused_with_the_nearest_one(capsys):
    with pytest.raises(SystemExit, match="2"):
        run.main(["rafd"])

    assert "did you mean 'raft'" in capsys.readouterr().err


def test_a_mistake_can_be_saved_for_the_command_line(tmp_path, capsys):
    (mistake,) = sample_of("raft", 1, 1)

    run.main([mistake.name, "--write", str(tmp_path)])

    file, _, class_name = capsys.readouterr().out.strip().rpartition(": ")[2].rpartition(":")
    assert (Path(file).read_text(encoding="utf-8"), class_name) == (mistake.source, "Raft")


def job_of(mistake, shrink_s):
    keys = run.KEYS | Bug(mistake.name).buggy_keys()
    return Job(keys, 600, SEEDS_APART, seeds=30, shrink_s=shrink_s)


def left_out(protocol, statement):
    return next(one for one in mistakes_of(protocol) if (one.old, one.new) == (statement, "pass"))


@pytest.mark.parametrize(
    ("protocol", "statement", "outcome"),
    [
        ("processes", "self.send(sender, Accepted(slot, ballot))", Outcome.WITHOUT_FAULTS),
        ("raft", "self.current_term, self.voted_for = (term, candidate)", Outcome.UNSAFE),
        ("viewstamped", "self.change_view(self.view + 1)", Outcome.STUCK),
        ("epaxos", "self.cancel_timer(commit.instance)", Outcome.NOT_FOUND),
    ],
)
def test_a_mistake_gets_its_outcome(protocol, statement, outcome):
    found, result = try_mistake(job_of(left_out(protocol, statement), shrink_s=1))

    assert found is outcome
    assert (result.proof is not None) == (outcome in (Outcome.UNSAFE, Outcome.STUCK))


@pytest.mark.parametrize("scenario", ["own", "lasting"])
def test_the_protocol_of_processes_is_correct(scenario):
    file, class_name = PROTOCOLS["processes"]

    assert fuzz(scenario, 60, protocol=f"{file}:{class_name}").verdict == "ok"


def test_built_in_bugs_are_counted_as_found_or_not(capsys):
    assert built_in.main(["volatile-vote", "refuses-higher-accept", "--seeds", "60"]) == 0

    printed = capsys.readouterr().out
    assert re.search(r"refuses-higher-accept .* not found", printed)
    assert "| 1 of 1 |" in printed
