"""The search leaves gaps in the log, however a leader makes its proposals."""

import re
import shlex

import pytest
from hypothesis import Phase, given, seed, settings
from search.fuzzing.strategies.gapped_logs import Acceptor, Leader, Server
from shell import in_process
from sizes import sized

from paxos_des import simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures.possible_runs import could_be_drawn
from paxos_des.search.fuzzing.default_search import Unnamed, default_strategy, planned_kinds
from paxos_des.search.fuzzing.strategies import log_gaps
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults
from paxos_des.testing import runs, scenarios

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
GROUPS = {"leader": Leader, "acceptor": Acceptor}
SHAPES = {
    "direct": (GROUPS, {"sends": "singly", "reports": True}),
    "queued": (Server, {"intake": "queued", "sends": "singly"}),
    "batched": (GROUPS, {"intake": "batched"}),
}


def scenario_of(shape, bug="none", **keys):
    protocol, params = SHAPES[shape]
    return Unnamed(protocol, {"params": params | {"bug": bug}, **keys}).scenario()


@pytest.mark.parametrize("shape", SHAPES)
def test_overwriting_the_slot_after_a_gap_fails_in_runs_that_the_fix_passes(shape):
    search = StepFaults(scenario_of(shape, "stops"), CHECKS)
    correct, seeds, found = scenario_of(shape).params, sized(ci=8, full=200), 0
    for number in range(seeds):
        short = log_gaps.run_log_gaps(search, number)
        assert could_be_drawn(short.scenario, short.overrides)
        if short.attempt.violation:
            found += search.repeat(short, number).verdict == "violated"
            fixed = short.scenario.replace(params=correct)
            assert simulate(fixed, seed=number, schedule=short.overrides).verdict == "ok"

    assert found >= seeds / 8


@pytest.mark.parametrize("shape", SHAPES)
def test_an_unfilled_gap_is_stuck_in_a_script_that_the_fix_passes(shape):
    search = default_strategy(scenario_of(shape, "skips"), CHECKS)
    for number in range(8):
        search.start_round()
        search.skip(32)
        attempts = (search.attempt(number) for _ in range(32))
        if (attempt := next(one for one in attempts if one.kind == "liveness")).is_stuck:
            break

    assert simulate(attempt.scenario, seed=number).verdicts["liveness"] == "violated"
    fixed = attempt.scenario.replace(params=scenario_of(shape).params)
    assert simulate(fixed, seed=number).verdict == "ok"


@pytest.mark.unbudgeted("fixed bug")
def test_a_stuck_search_guesses_no_cause_and_its_counterexample_shows_the_gap():
    scenario = scenario_of("queued", "skips")
    options = "--set=params.bug=skips", "--set=params.reports=true", "--seeds=80", "--jobs=1"
    options += "-x", "--no-shrink"

    printed = in_process("fuzz", "--protocol", scenario.protocol, *options)[1]
    arguments = shlex.split(re.search(r"paxos-des replay (.*)", printed)[1])

    assert "gap in the log" not in " ".join(printed.split())
    assert "nodes_needed" not in printed
    assert "but no node learned slot" in in_process("show", *arguments)[1]


def test_hypothesis_reaches_the_code_that_fills_a_gap():
    class Found(BaseException):
        """Ends the test without shrinking."""

    @seed(1)
    @settings(max_examples=15, database=None, phases=[Phase.generate])
    @given(runs(scenarios(protocol=Server, params={"intake": "batched", "bug": "raises"})))
    def search(run):
        if run.first_violation:
            raise Found(run.first_violation.message)

    with pytest.raises(Found, match="KeyError"):
        search()


@pytest.mark.parametrize("keys", [{}, {"drop": 0}, {"transport": "ordered"}], ids=str)
def test_only_links_that_may_lose_messages_get_gaps(keys):
    scenario = scenario_of("batched", **keys)

    assert ("log gaps" in planned_kinds(scenario)) == (not keys)
