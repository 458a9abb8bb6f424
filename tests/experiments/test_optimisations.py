"""The optimisations of Paxos pass, their twins are found, and the page says what `fuzz` says."""

import shutil

import pytest
from pages import ROOT, assert_current, follow
from sizes import one_per, sized

from experiments.optimisations.run import (
    HERE,
    PAIRS,
    TWIN_SEEDS,
    describe_classic,
    main,
    search,
)
from paxos_des import Scenario, simulate
from paxos_des.checks.suite import LAWS, SAFETY

PAGE = (HERE / "README.md").read_text(encoding="utf-8")
COLUMNS = ("link", "fuzz", "safety", "twin: safety")
SEEDS = sized(ci=24, full=300)
DEPARTS_LATE = {"Consecutive ballots": 150}
"""CI needs this many seeds, because few schedules break a classic rule."""


def each_of(pairs):
    return pytest.mark.parametrize("pair", pairs, ids=lambda pair: pair.title.replace(" ", "-"))


def row_of(pair):
    """Return the cells of a pair in the table of the page, by column."""
    (line,) = [line for line in PAGE.splitlines() if line.startswith(f"| {pair.link} |")]
    return dict(zip(COLUMNS, line.strip("| ").split(" | "), strict=True))


def section_of(pair):
    return PAGE.split(f"\n### {pair.title}\n")[1].split("\n#")[0]


CONFORMING = [pair for pair in PAIRS if row_of(pair)["fuzz"] == "ok"]
DEPARTING = [pair for pair in PAIRS if pair not in CONFORMING]
SCRIPTED = [pair for pair in PAIRS if pair.script.exists()]
ONLY_BY_SCRIPT = [pair for pair in SCRIPTED if "missed" in row_of(pair)["twin: safety"]]
FOUND_BY_SEARCH = [pair for pair in PAIRS if pair not in ONLY_BY_SCRIPT]


def test_the_page_has_a_row_and_a_section_for_each_pair_and_no_other():
    assert PAGE.count("\n| [") == PAGE.count("\n### ") == len(PAIRS)


@each_of(PAIRS)
def test_a_section_names_the_classes_and_settings_of_its_pair(pair):
    section = section_of(pair)

    for name in pair.classes:
        assert f"`{name}`" in section
    for key, value in (pair.settings or {}).items():
        assert f"--set {key}={value}" in section


@each_of(PAIRS)
def test_an_optimisation_answers_all_requests_without_faults(pair):
    run = simulate(Scenario(requests=5, **pair.keys(pair.safe)), seed=0, checks=(SAFETY,))

    assert (run.first_violation, run.stats.answered) == (None, 5)


def run_script(pair, classes):
    protocol = pair.keys(classes)["protocol"]
    return simulate(pair.script, schedule=(), protocol=protocol, checks=(SAFETY, "liveness"))


def test_each_script_belongs_to_a_pair():
    assert {pair.script for pair in SCRIPTED} == set(HERE.glob("scripts/*"))


@each_of(SCRIPTED)
def test_a_script_shows_the_harm_of_a_twin(pair):
    check = run_script(pair, pair.twin).first_violation.check

    assert f"The twin violates `{check}`" in section_of(pair)
    assert (check == "liveness") == pair.gets_stuck


@each_of(SCRIPTED)
def test_an_optimisation_passes_the_script_of_its_twin(pair):
    run = run_script(pair, pair.safe)

    assert (run.verdict, run.stats.answered) == ("ok", run.scenario.total_requests)


def test_names_of_classes_select_their_pairs(monkeypatch, capsys):
    monkeypatch.setattr("experiments.optimisations.run.TWIN_SEEDS", 1)
    monkeypatch.setattr("sys.argv", ["run", "--seeds", "1", "WaitsForSuccessor"])

    assert main() == 0
    (row,) = capsys.readouterr().out.splitlines()[2:]
    assert row.startswith("| [Leadership transfer]")


def test_an_unknown_class_is_refused(monkeypatch):
    monkeypatch.setattr("sys.argv", ["run", "Thrifty", "Thirsty"])

    with pytest.raises(SystemExit, match="2"):
        main()


@pytest.mark.quality
@each_of(DEPARTING)
def test_an_optimisation_that_departs_from_classic_paxos_fires_and_passes_safety(pair):
    # Not each schedule in which it fires breaks a rule.
    seeds = sized(ci=DEPARTS_LATE.get(pair.title, 70), full=300)
    report = search(pair.keys(pair.safe), range(seeds))

    assert describe_classic(report) == row_of(pair)["fuzz"]
    assert (report.safety.verdict, report.safety.schedules) == ("ok", seeds)
    assert report.never_reached == []


@pytest.mark.sampled(every=18)
@each_of(CONFORMING)
def test_any_other_optimisation_fires_and_passes_safety(pair):
    report = search(pair.keys(pair.safe), SEEDS, pair.checks)

    assert (report.verdict, report.never_reached) == ("ok", [])
    assert not any(report.skipped[law] == report.schedules for law in LAWS)


@pytest.mark.sampled(every=12)
@each_of(CONFORMING)
def test_any_other_optimisation_breaks_no_classic_rule(pair):
    """So few seeds may miss a mark, so the verdict may be "unknown"."""
    assert search(pair.keys(pair.safe), sized(ci=6, full=300)).bugs == ()


@pytest.mark.quality
@each_of(one_per(lambda pair: row_of(pair)["twin: safety"], FOUND_BY_SEARCH))
def test_a_twin_is_found(pair):
    report = search(pair.keys(pair.twin), TWIN_SEEDS, pair.checks)

    assert report.verdict == "violated"
    assert row_of(pair)["twin: safety"].startswith(f"`{report.bugs[0].failure.check}`")


@pytest.mark.quality
@pytest.mark.snapshot
def test_the_commands_of_the_page_do_what_it_says(tmp_path, pytestconfig):
    shutil.copytree(HERE, tmp_path / HERE.relative_to(ROOT))

    assert_current(HERE / "README.md", follow(PAGE, tmp_path), pytestconfig)
