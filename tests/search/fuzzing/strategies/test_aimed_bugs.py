"""Each bug in `aimed_bugs` is found in time, in an ordinary schedule that its twin passes."""

from itertools import islice

import pytest
from hypothesis import Phase, given, seed, settings
from search.fuzzing.strategies.aimed_bugs import AIMED_BUGS

from paxos_des import simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search import fuzz
from paxos_des.search.failures.possible_runs import could_be_drawn
from paxos_des.search.fuzzing.default_search import Unnamed
from paxos_des.search.fuzzing.strategies.kinds import KINDS
from paxos_des.search.fuzzing.strategies.runs import Setup
from paxos_des.testing import runs, scenarios

pytestmark = [
    pytest.mark.usefixtures("restored_import_path", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.filterwarnings("ignore:the preset is changed"),
]
OF_KINDS = [
    pytest.param(name, marks=() if bug.in_ci else pytest.mark.quality)
    for name, bug in AIMED_BUGS.items()
    if bug.kind
]
OF_SEARCHES = [
    (name, first) for name, bug in AIMED_BUGS.items() if bug.seeds for first in bug.first_seeds
]


def failures_of(keys, kind, count):
    """Yield each failing run of one kind, and its repetition with overrides."""
    keys = dict(keys)
    setup = Setup(Unnamed(keys.pop("protocol"), keys).scenario(), CHECKS, guided=None)
    KINDS["faults at steps"].start(setup).short_run(10**6)  # it shows the others their targets
    aimed = KINDS[kind].start(setup)
    for number in range(count):
        short = aimed.short_run(number)
        if short.attempt.violation:
            yield short.attempt, setup.step_faults.repeat(short, number)


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("name", OF_KINDS)
def test_a_kind_of_run_finds_its_bug(name, tmp_path):
    bug = AIMED_BUGS[name]
    buggy, twin = bug.keys(tmp_path)

    failures = list(islice(failures_of(buggy, bug.kind, bug.runs), bug.failures))

    assert len(failures) == bug.failures
    for first, found in failures:
        schedule = found.schedule()
        assert str(found.violation) == str(first.violation)
        assert could_be_drawn(found.scenario, schedule)
        assert simulate(found.scenario, schedule=schedule).verdict == "violated"
        assert simulate(found.scenario.replace(**twin), schedule=schedule).first_violation is None


@pytest.mark.quality
@pytest.mark.parametrize(("name", "first"), OF_SEARCHES)
def test_the_default_search_finds_the_bug(name, first, tmp_path):
    buggy, twin = AIMED_BUGS[name].keys(tmp_path)
    seeds = range(first, first + AIMED_BUGS[name].seeds)

    (bug,) = fuzz(seeds=seeds, shrink=False, max_failures=1, **buggy).bugs

    fixed = bug.failure.scenario.replace(**twin)
    assert simulate(fixed, schedule=bug.failure.schedule).first_violation is None


@pytest.mark.quality
@pytest.mark.parametrize("name", [name for name, bug in AIMED_BUGS.items() if bug.examples])
def test_hypothesis_finds_the_bug(name, tmp_path):
    class Found(BaseException):
        """Ends the test without shrinking."""

    @seed(0)
    @settings(max_examples=AIMED_BUGS[name].examples, database=None, phases=[Phase.generate])
    @given(runs(scenarios(**AIMED_BUGS[name].keys(tmp_path)[0])))
    def search(run):
        if run.first_violation:
            raise Found

    with pytest.raises(Found):
        search()


@pytest.mark.quality
@pytest.mark.parametrize(
    "name",
    [
        *("commit point", "late grant", "polled lease", "handover", "timer"),
        *("ledger", "torn vote", "lease from reply", "merged snapshot"),
    ],
)
def test_the_default_search_passes_the_twin(name, tmp_path):
    buggy, twin = AIMED_BUGS[name].keys(tmp_path)

    assert fuzz(seeds=200, **buggy | twin).verdict == "ok"
