"""The detection benchmark's bugs are real, and its counts and intervals are right."""

import shutil
from importlib import import_module
from random import Random

import pytest
from auditor import breaches
from msgspec.structs import replace

from experiments.detection import run
from experiments.detection.bugs import BUGS, GROUPS, HELD_OUT, bugs_named
from experiments.detection.kinds import parts, without_part
from experiments.detection.proofs import proof_of
from experiments.detection.rates import Rate, mean_ratio, ratio
from experiments.detection.report import report
from experiments.detection.search import Job, Result, Sample, search
from experiments.detection.versions import ROOT, result_name
from paxos_des.paxos import MUTANTS
from paxos_des.search import fuzz
from paxos_des.search.failures.failure import allows_any_timing
from paxos_des.search.failures.possible_runs import why_impossible

pytestmark = [
    pytest.mark.usefixtures("restored_import_path", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
EASY = BUGS["caspaxos.RetryAppliesTwice"]
JOB = Job(EASY.buggy_keys(), seconds=600, seeds=20, max_failures=100)


def rows_of(text, first_cell):
    """Return the table rows that start with a cell, as dicts."""
    rows = []
    for table in text.strip().split("\n\n"):
        columns, *lines = (line[2:-2].split(" | ") for line in table.splitlines())
        rows += [dict(zip(columns, line, strict=True)) for line in lines if line[0] == first_cell]
    return rows


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("name", BUGS)
def test_a_bug_fails_its_proof_and_its_twin_passes(name):
    bug, proof = BUGS[name], proof_of(BUGS[name])
    options = {"checks": [MUTANTS[name].check]} if name in MUTANTS else {}

    violation = proof.replay(bug.buggy_keys(), **options).first_violation

    assert violation.check != "no-exceptions", violation
    assert name in MUTANTS or (violation.check == "liveness") == (bug.group == "liveness")
    assert proof.replay(bug.twin_keys(), ignore="no-response", **options).verdict == "ok"


@pytest.mark.quality
@pytest.mark.parametrize("name", BUGS)
def test_a_proof_is_a_violation_that_its_scenario_allows(name, tmp_path):
    options = {"checks": [MUTANTS[name].check]} if name in MUTANTS else {}
    replayed = proof_of(BUGS[name]).replay(BUGS[name].buggy_keys(), **options)
    scenario, has_any_timing = replayed.scenario, allows_any_timing(replayed.scenario)
    replayed.trace.save(tmp_path / "proof.jsonl")

    assert replayed.verdict == "violated"
    assert has_any_timing or not replayed._is_mistimed
    assert why_impossible(scenario, replayed.overrides, has_any_timing=has_any_timing) is None
    assert breaches(tmp_path / "proof.jsonl", has_any_timing=has_any_timing) == []


def one_bug_per_twin():
    twins = {repr((bug.file, bug.classes, bug.keys, bug.omitted)): bug for bug in BUGS.values()}
    return list(twins.values())


@pytest.mark.quality
@pytest.mark.parametrize("bug", one_bug_per_twin(), ids=lambda bug: bug.name)
def test_a_correct_twin_passes_the_default_search(bug):
    report = fuzz(seeds=200, shrink=False, **bug.keys | bug.twin_keys())

    assert (report.verdict, report.violated) == ("ok", 0), report


@pytest.mark.parametrize("group", GROUPS)
def test_a_third_of_each_group_is_held_out_and_runs_only_on_request(group):
    names = {name for name in BUGS if BUGS[name].group == group}
    held_out = names & set(HELD_OUT)

    assert abs(3 * len(held_out) - len(names)) <= 1
    assert not any(BUGS[name].studied for name in held_out)
    assert {bug.name for bug in bugs_named(group)} == names - held_out


def test_the_held_out_bugs_do_not_change_unnoticed(snapshot):
    assert sorted(HELD_OUT) == snapshot


def test_a_search_counts_the_failures_of_fuzz():
    result, failure = search(replace(JOB, first_seed=7, twin=EASY.twin_keys()))
    fuzzed = fuzz(seeds=range(7, 27), shrink=False, **JOB.keys)

    assert result.failures == fuzzed.violated > 0
    assert failure.digest == fuzzed.bugs[0].failure.digest
    assert failure.found["seed"] == fuzzed.bugs[0].failure.found["seed"]
    assert result.events > result.messages > 0
    assert not result.fails_twin


@pytest.mark.parametrize("limit", [{"seeds": 1}, {"events": 1}, {"seconds": 0}])
def test_a_search_ends_at_each_limit(limit):
    assert len(search(replace(JOB, **limit))[0].samples) == 1


def test_a_stuck_run_counts_only_for_a_liveness_bug():
    asked = run.make_parser("").parse_args(["--seeds", "32", "--max-failures", "1"])
    bug = BUGS["stable.leaves-gaps"]

    assert search(run.job_of(replace(bug, group="hard"), asked))[0].failures == 0
    assert search(run.job_of(bug, asked))[0].failures == 1


def test_a_disabled_part_makes_no_runs():
    whole, without = (search(replace(JOB, without=part))[0] for part in (None, "liveness"))

    assert "liveness" in {sample.kind for sample in whole.samples}
    assert "liveness" not in {sample.kind for sample in without.samples}
    for part in parts():
        with without_part(part):  # raises if the search no longer has that part
            pass


def drawn_rate(random, per_s, cluster, blocks):
    counts = [sum(random.random() < per_s / cluster / 32 for _ in range(32)) for _ in range(blocks)]
    return Rate.of([(cluster * count, 1.0) for count in counts])


@pytest.mark.parametrize(("per_s", "cluster"), [(0.2, 1), (2, 1), (2, 5)])
def test_the_intervals_cover_the_true_rates_and_ratios(per_s, cluster):
    random = Random(0)  # noqa: S311 - seeded
    pairs = [
        (drawn_rate(random, 2 * per_s, cluster, 20), drawn_rate(random, per_s, cluster, 30))
        for _ in range(300)
    ]
    rates = [old.estimate() for _, old in pairs]
    ratios = [ratio(*pair) for pair in pairs]
    means = [mean_ratio(pairs[start : start + 5]) for start in range(0, 300, 5)]

    for estimates, truth in ((rates, per_s), (ratios, 2), (means, 2)):
        assert sum(one.low <= truth <= one.high for one in estimates) >= 0.9 * len(estimates)
    assert sum(one.low > 1 for one in means) > len(means) / 2


def test_zero_failures_bound_a_rate_but_give_no_ratio():
    nothing = Rate.of([(0, 10.0)])

    assert nothing.estimate() == pytest.approx((0, 0, 0.3689), abs=1e-4)
    assert ratio(nothing, nothing) is mean_ratio([(nothing, nothing)]) is None


def test_the_report_separates_held_out_bugs_and_kinds_of_run():
    found = Result([Sample("a", 1, True), Sample("b", 2, False)], cpu_s=4, first_s=1)
    missed = Result([Sample("b", 4, False)], cpu_s=4)
    searches = {"old": [found, missed, missed], "new": [found]}
    results = {HELD_OUT[0]: searches, "synod.split-vote": {"old": [missed], "new": [missed]}}

    held_out, tuning = "\n\n".join(report(results, ["old", "new"])).split("## Tuning")

    old, new = rows_of(held_out, HELD_OUT[0])
    assert (old["CPU-s to the first"], new["CPU-s to the first"]) == ("not found", "1.00")
    assert (new["per CPU-s"].split()[0], new["ratio"].split()[0]) == ("0.25", "3")
    _, kind, _ = rows_of(held_out, "new")
    assert (kind["CPU time"], kind["per CPU-s"].split()[0]) == ("25%", "1")
    assert kind["found by no other kind"] == HELD_OUT[0]
    assert HELD_OUT[0] not in tuning


def test_a_release_can_be_compared_and_saved_results_are_reused(tmp_path, capsys):
    arguments = [EASY.name, "--beside", "19f6274b", "--max-failures", "1", "--out", str(tmp_path)]

    assert run.main(arguments) == 0
    first = capsys.readouterr().out
    assert run.main(arguments) == 0

    assert [row["failures"] for row in rows_of(first, EASY.name)] == ["1", "1"]
    assert capsys.readouterr().out == first == (tmp_path / "results.md").read_text("utf-8")


def test_the_other_checkout_is_what_runs(tmp_path):
    (tmp_path / "paxos_des").mkdir()
    (tmp_path / "paxos_des/__init__.py").write_text("raise ImportError('the other one')", "utf-8")

    with pytest.raises(AssertionError, match="the other one"):
        run.main([EASY.name, "--commit", str(tmp_path)])


def test_a_saved_result_is_not_reused_after_an_edit(tmp_path):
    (tmp_path / "paxos_des").mkdir()
    shutil.copy(ROOT / "experiments" / EASY.file, tmp_path / "mine.py")
    job = replace(JOB, keys={"protocol": f"{tmp_path}/mine.py:CasPaxos"})
    names = {result_name(tmp_path, job)}

    for edited in ("mine.py", "paxos_des/search.py"):
        with (tmp_path / edited).open("a", encoding="utf-8") as file:
            file.write("EDITED = True\n")
        names.add(result_name(tmp_path, job))

    assert len(names) == 3


def test_a_failing_twin_is_an_error(monkeypatch, capsys):
    monkeypatch.setitem(BUGS, EASY.name, replace(EASY, classes="{}:RetryAppliesTwice"))

    assert run.main([EASY.name, "--twins", "--max-failures", "1"]) == 1
    assert "The correct twin fails" in capsys.readouterr().out


@pytest.mark.parametrize(
    "arguments",
    ["hadr", "--beside=nowhere", "--strategies=x", "--set=x=1", "volatile-vote --twins"],
)
def test_bad_input_gets_one_line(arguments, capsys):
    assert run.main([EASY.name, *arguments.split()]) == 2
    assert len(capsys.readouterr().err.splitlines()) == 1


@pytest.mark.quality
@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("own_protocols.run mencius --rounds 1 --seeds 3", "| twin of own_mencius."),
        ("time_to_failure.run --searches 1 --seconds 20 AckCommitsAll", "| overrides |"),
        ("time_to_failure.parts raft.save_vote.2 --events 999 --without variants", "| ratio |"),
        ("strategies.run ignores-accepted-values", "| pct | 1 of 1 |"),
    ],
)
def test_the_other_commands_run_the_benchmark(command, expected, capsys):
    module, *arguments = command.split()

    assert import_module(f"experiments.{module}").main(arguments) == 0
    assert expected in capsys.readouterr().out


def test_summaries_are_compared_only_where_both_sides_have_shrunk_a_failure():
    def shrunk(size):
        return [Result([Sample("random", 1, has_failed=True)], cpu_s=1, shrink_s=2, summary=size)]

    missed = [Result([Sample("random", 1, has_failed=False)], cpu_s=1)]
    results = {"a": {"old": shrunk(30), "new": shrunk(20)}, "b": {"old": shrunk(90), "new": missed}}
    *_, last = report(results, ["old", "new"])

    assert last.endswith("| old | 1 | 2.0 | 30 |\n| new | 1 | 2.0 | 20 |")
