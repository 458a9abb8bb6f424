"""Invariants are called when a run ends, even if no node has done anything for a long time."""

from dataclasses import dataclass, replace

import pytest
from hypothesis import given, settings
from schedulers import InOrderScheduler, StepsScheduler

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.report.page.page import page_of
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.testing import LiveCluster, assert_safe, runs


def converged(nodes):
    late = {node.name: node.count for node in nodes if node.now > 3}
    assert len(set(late.values())) <= 1, late


@dataclass
class Add:
    pass


class Silent(Node):
    """Counts its own requests, and tells nobody."""

    invariants = (converged,)
    count = 0

    def on_request(self, request):
        self.count += 1
        self.reply(request)


class Tells(Silent):
    def on_request(self, request):
        super().on_request(request)
        self.send(self.peers, Add())

    def on_message(self, *_):
        self.count += 1


class Unwatched(Tells):
    invariants = ()


class SilentProgram(Program):
    packages = ()
    invariants = (converged,)
    count = 0

    def main(self):
        pass

    def on_request(self, request):
        self.count += 1
        self.reply(request)


def quiet(kind, **keys):
    return Scenario(protocol=kind, **{"requests": 4, "grace_period": "5s"} | keys)


ENDS = [{}, {"stop_when": "horizon", "horizon": "5s"}]
pytestmark = pytest.mark.filterwarnings("ignore:.* has no effect")


@pytest.mark.parametrize("keys", ENDS)
@pytest.mark.parametrize("kind", [Silent, SilentProgram])
def test_an_invariant_is_violated_at_the_end(kind, keys):
    run = simulate(quiet(kind, **keys))
    (violation,) = run.violations
    assert (violation.check, violation.time_us) == ("converged", run.stats.simulated_us)
    assert "at the end of the run" in violation.message
    assert "at the end of the run" in page_of(run, "quiet")


def test_a_run_that_passes_keeps_its_digest():
    run = simulate(quiet(Tells))
    assert (run.verdict, run.digest) == ("ok", simulate(quiet(Unwatched)).digest)


def test_an_invariant_that_is_not_selected_adds_nothing_to_the_trace():
    run = simulate(quiet(Silent), checks=("agreement",))
    assert not [entry for entry in run.trace if entry["event"] == "error"]


def test_invariants_are_not_called_after_a_violation_that_ends_the_run():
    class Raises(Silent):
        def on_start(self):
            self.set_timer("late", 4)

        def on_timer(self, _):
            raise KeyError

    assert [one.check for one in simulate(quiet(Raises)).violations] == ["no-exceptions"]


def test_the_end_sees_a_crash_after_the_last_event():
    def all_up(nodes):
        assert len(nodes) == 3

    class Counted(Node):
        invariants = (all_up,)

    calm = quiet(Counted, requests=0, horizon="2s", disks="on")
    assert simulate(calm).verdicts["all-up"] == "ok"
    crashed = simulate(calm.replace(faults=[{"at": "1s", "crash": "node-0"}]))
    assert crashed.verdicts["all-up"] == "violated"


def is_clean(nodes):
    assert not any(node.is_dirty and node.now > 1 for node in nodes)


class Dirty(Node):
    invariants = (is_clean,)
    is_dirty = False

    def on_request(self, request):
        self.is_dirty = True
        self.reply(request)


class CleansLate(Dirty):
    """It passes only if the run lasts for 4 s."""

    def on_request(self, request):
        super().on_request(request)
        self.set_timer("clean", 4)

    def on_timer(self, _):
        self.is_dirty = False


@pytest.mark.parametrize("keys", ENDS)
@pytest.mark.parametrize(
    ("bug", "twin", "nodes"), [(Silent, Tells, 3), (Dirty, CleansLate, 1)], ids=["tells", "cleans"]
)
def test_the_twin_passes_the_shrunk_failure(bug, twin, nodes, keys):
    scenario = quiet(bug, nodes=nodes, **keys)
    run = simulate(scenario)
    assert simulate(scenario.replace(protocol=twin)).verdict == "ok"

    small = shrink(Failure.of(scenario, run.schedule, run.first_violation.check, {})).failure

    assert small.scenario.requests == 1
    assert small.replay().first_violation.is_at_end
    assert replace(small, scenario=small.scenario.replace(protocol=twin)).replay().verdict == "ok"


def test_a_violation_at_an_event_does_not_shrink_to_one_at_the_end():
    class Ticks(Dirty):
        def on_start(self):
            self.set_timer("tick", 4.5)

        def on_timer(self, _):
            pass

    scenario = quiet(Ticks, nodes=1)
    small = shrink(Failure.of(scenario, simulate(scenario).schedule, "is-clean", {})).failure
    assert not small.violation.is_at_end
    twin = small.scenario.replace(protocol=CleansLate)
    assert simulate(twin, schedule=small.schedule).verdict == "ok"


@pytest.mark.parametrize("keys", ENDS)
def test_a_scheduled_run_is_judged_at_its_end(keys):
    run = run_scheduled(quiet(Silent, **keys), InOrderScheduler(), is_scripted=True)
    again = simulate(run.scenario, schedule=run.schedule())
    assert run.violation.check == "converged"
    assert run.violation.message == again.first_violation.message


def test_a_scheduler_that_stops_early_does_not_make_the_twin_fail():
    def verdict(kind):
        scenario = quiet(kind, requests=1, **ENDS[1])
        scheduler = StepsScheduler(("happen", "deliver", 0))
        return run_scheduled(scenario, scheduler, is_scripted=True).verdict

    assert (verdict(Silent), verdict(Tells)) == ("violated", "ok")


@pytest.mark.parametrize(("kind", "checks"), [(Silent, ["converged"]), (Tells, [])])
def test_a_live_cluster_is_judged_as_if_it_ended_now(kind, checks):
    live = LiveCluster(quiet(kind))
    live.advance(2_000_000)
    assert not live.judge()
    live.advance(2_000_000)
    assert [one.check for one in live.judge()] == checks == [one.check for one in live.judge()]
    assert [(one.check, one.time_us) for one in live.to_run().violations] == [
        (check, 4_000_001) for check in checks
    ]


def test_hypothesis_finds_it():
    def search(kind):
        @settings(max_examples=5, database=None, derandomize=True)
        @given(runs(quiet(kind)))
        def is_safe(run):
            assert_safe(run)

        is_safe()

    search(Tells)
    with pytest.raises(AssertionError, match="at the end of the run"):
        search(Silent)


@pytest.mark.parametrize("keys", ENDS)
def test_a_failure_with_a_warm_start_shrinks_but_is_not_cut_short(keys):
    scenario = quiet(Dirty, nodes=1, requests=12, warm_start="on", **keys)
    run = simulate(scenario, seed=1)

    small = shrink(Failure.of(scenario, run.schedule, "is-clean", {})).failure

    assert (small.scenario.requests, small.schedule) == (1, ())
    assert simulate(small.scenario.replace(protocol=CleansLate)).verdict == "ok"
