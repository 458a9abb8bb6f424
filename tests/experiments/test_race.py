"""The race's mistakes apply, its harnesses work, and its arithmetic is right."""

import ast
import tomllib
from dataclasses import replace

import pytest

from experiments.detection.versions import ROOT
from experiments.race import run
from experiments.race.mistakes import MISTAKES, TWINS, Mistake, mistakes_named
from experiments.race.report import Variant, geometric_mean, rate_of, ratios_of, report
from experiments.race.search import (
    ALL_CHECKS,
    HARNESS,
    SAME_CHECKS,
    FailedRun,
    Result,
    fuzz_arguments,
)

PLAIN, OLD, NEW = Variant(HARNESS), Variant(SAME_CHECKS, "old"), Variant(SAME_CHECKS)
ONLY_HARNESS = ["--skip", SAME_CHECKS, "--skip", ALL_CHECKS, "--seconds", "600"]


def job_of(mistake, side, **changes):
    asked = run.make_parser().parse_args(["--seconds", "600"])
    return replace(run.job_of(mistake, side, asked), **changes)


def searches(failures, search_s, ending="seconds"):
    failed = [FailedRun(seed, 0, "agreement", "") for seed in range(failures)]
    return [Result(failures=failed, search_s=search_s, start_s=1, ending=ending)]


@pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_changes_its_protocol(mistake):
    sources, correct = mistake.sources(), TWINS[mistake.protocol].sources()

    assert sources != correct
    for path, _, _ in mistake.edits:
        assert ast.dump(ast.parse(sources[path])) != ast.dump(ast.parse(correct[path]))
    if mistake.replaces:
        assert f"class {mistake.name}({mistake.replaces.title()}):" in sources["subclasses.py"]
        classes = tomllib.loads(sources["programs.toml"])["protocol"].split(",")
        assert f"{mistake.replaces}=subclasses.py:{mistake.name}" in classes


def test_mistakes_are_selected_by_name_group_or_protocol():
    counts = {"all": 24, "edits": 16, "subclasses": 8, "caspaxos": 7, "ReadFromCache": 1}

    assert {name: len(mistakes_named(name)) for name in counts} == counts


@pytest.mark.parametrize(("protocol", "answered"), [("service", 154), ("caspaxos", 150)])
def test_a_harness_passes_its_correct_protocol(protocol, answered, tmp_path):
    """The number of answers pins the harness's runs, on which all published ratios depend."""
    result = run.search(TWINS[protocol], job_of(TWINS[protocol], HARNESS, seeds=4), ROOT, tmp_path)

    assert (result.runs, result.failures, result.ending) == (4, [], "seeds")
    assert result.answered == answered


@pytest.mark.parametrize(
    ("name", "seed", "reason"),
    [
        ("DuplicateOffByOne", 400_002, "the counter is too high"),
        ("RetriesUnknownOutcome", 1_400_027, "linearizability of x"),
        ("TokenFromHeldLocks", 1_800_003, "wrote after"),
    ],
)
def test_a_harness_catches_a_mistake_at_a_known_seed(name, seed, reason, tmp_path):
    job = job_of(MISTAKES[name], HARNESS, first_seed=seed, seeds=2, max_failures=1)

    result = run.search(MISTAKES[name], job, ROOT, tmp_path)

    [failure] = result.failures
    assert (failure.seed, result.runs, result.ending) == (seed, 1, "failures")
    assert reason in failure.reason


def test_a_failure_of_fuzz_is_recorded(tmp_path):
    """This mistake fails in every run, whichever runs the search picks."""
    edit = "casreg/acceptor.py", "self.env.process(self.serve())", "assert not self.name"
    mistake = Mistake("FailsToStart", 0, "caspaxos", [edit])

    result = run.search(mistake, job_of(mistake, SAME_CHECKS, max_failures=1), ROOT, tmp_path)

    assert (result.runs, result.ending) == (1, "failures")
    assert result.failures[0].reason == "no-exceptions"


def test_only_one_side_of_fuzz_restricts_the_checks():
    assert "--check" in fuzz_arguments(job_of(TWINS["service"], SAME_CHECKS))
    assert "--check" not in fuzz_arguments(job_of(TWINS["service"], ALL_CHECKS))


def test_the_other_checkout_is_what_runs(tmp_path):
    (tmp_path / "paxos_des").mkdir()
    (tmp_path / "paxos_des/__init__.py").write_text("raise ImportError('the other one')", "utf-8")

    with pytest.raises(AssertionError, match="the other one"):
        run.main(["ReadFromCache", "--skip", HARNESS, "--commit", str(tmp_path)])


def test_the_variants_take_turns_on_the_same_seeds():
    arguments = ["PromiseNotSaved", "--beside=old", f"--skip={ALL_CHECKS}", "--searches=2"]
    asked = run.make_parser().parse_args([*arguments, "--seed=3"])

    tasks = list(run.tasks_of(asked, run.variants_of(asked)))

    assert [variant for _, variant, _ in tasks] == [OLD, NEW, PLAIN, NEW, PLAIN, OLD]
    assert [job.first_seed for _, _, job in tasks] == [30_100_000] * 3 + [40_100_000] * 3


def test_saved_results_are_reused(tmp_path, capsys, monkeypatch):
    arguments = ["caspaxos", "--twins", "--seeds", "2", *ONLY_HARNESS, "--out", str(tmp_path)]
    assert run.main(arguments) == 0
    first = capsys.readouterr().out
    monkeypatch.delattr(run, "save_last_line")

    assert run.main(arguments) == 0
    assert capsys.readouterr().out == first == (tmp_path / "results.md").read_text("utf-8")


@pytest.mark.parametrize(("side", "is_reused"), [(HARNESS, True), (SAME_CHECKS, False)])
def test_an_edit_of_the_package_repeats_only_our_searches(side, is_reused, tmp_path):
    mistake = MISTAKES["ReadFromCache"]
    before = run.result_name(mistake, job_of(mistake, side), tmp_path)

    (tmp_path / "paxos_des").mkdir()
    (tmp_path / "paxos_des/search.py").write_text("EDITED = True\n", "utf-8")

    assert (run.result_name(mistake, job_of(mistake, side), tmp_path) == before) == is_reused


def test_a_failing_twin_is_an_error(monkeypatch, capsys):
    monkeypatch.setattr(run, "search", lambda *_: searches(1, 1)[0])

    assert run.main(["service", "--twins", *ONLY_HARNESS]) == 1
    assert "The correct service fails with harness: seed 0" in capsys.readouterr().out


@pytest.mark.parametrize(
    "arguments",
    ["edit", "--beside=nowhere", "--seed=-1", "--skip=harness " + " ".join(ONLY_HARNESS)],
)
def test_bad_input_gets_one_line(arguments, capsys):
    assert run.main(arguments.split()) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1


def test_a_rate_is_corrected_by_half_a_failure():
    assert rate_of(searches(0, 10)) == 0.05
    assert rate_of(searches(5, 3, "failures")) == 1.5
    assert rate_of(searches(5, 2, "failures"), with_start_up=True) == 1.5
    assert rate_of(searches(5, 3, "failures") + searches(2, 12)) == 0.5


def test_a_ratio_omits_the_mistakes_that_neither_search_finds():
    results = {
        "found by one": {NEW: searches(0, 10), PLAIN: searches(2, 10)},
        "found by neither": {NEW: searches(0, 10), PLAIN: searches(0, 1)},
    }

    assert ratios_of(results, NEW, PLAIN) == pytest.approx([0.2])


def test_the_interval_resamples_the_mistakes():
    """Of 16 draws from two values, 4 to 12 give the higher one with a probability of 98%, and
    5 to 11 with 92%.
    """
    assert geometric_mean([1, 2**16] * 8) == pytest.approx((2**8, 2**4, 2**12))


def test_the_report_compares_both_versions_and_separates_the_groups():
    results = {
        "PromiseNotSaved": {PLAIN: searches(4, 1), OLD: searches(0, 1), NEW: searches(4, 1)},
        "ReadFromCache": {PLAIN: searches(4, 1), OLD: searches(0, 1), NEW: searches(4, 9)},
        "AnswersBySlot": {PLAIN: searches(1, 1), OLD: searches(0, 1), NEW: searches(0, 3, "early")},
    }

    edits, subclasses = "\n".join(report(results, [PLAIN, OLD, NEW])).split("## Subclasses")

    assert f"| {OLD} | 0 of 2 | 0 | 2.0 |" in edits
    assert f"| {NEW} | 2 of 2 | 8 | 10.0 |" in edits
    assert f"| {OLD} | harness | 2 | 0.111 (0.111 to 0.111) |" in edits
    assert f"| {NEW} | harness | 2 | 0.333 (0.111 to 1) | 0.447 (0.2 to 1) |" in edits
    assert f"| {NEW} | {OLD} | 2 | 3 (1 to 9) |" in edits
    assert f"| {NEW} | harness | 1 | 0.111 | 0.167 |" in subclasses
    assert f"| {NEW} | {OLD} |" not in subclasses
    assert f"stopped before any limit: AnswersBySlot, {NEW}" in subclasses
