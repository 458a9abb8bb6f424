"""A node that is stopped at an awkward moment comes back, in an ordinary schedule."""

import pytest
from sizes import sized
from starter_bugs import SOURCE

from experiments.bench import pmmc_bugs
from paxos_des import simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.search.failures.possible_runs import could_be_drawn, keeps_bound
from paxos_des.search.fuzzing.default_search import Unnamed, planned_kinds
from paxos_des.search.fuzzing.strategies import comebacks
from paxos_des.search.fuzzing.strategies.step_faults import StepFaults

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")

CHECKPOINTS = """

class Checkpointing(Leader):
    def on_start(self):
        super().on_start()
        log, state, results = self.storage.get("checkpoint", ((), (), ()))
        self.log, self.state, self.results = list(log), dict(state), dict(results)
        self.env.process(self.checkpoints())

    def checkpoints(self):
        while True:
            yield self.env.timeout(0.1)
            checkpoint = tuple(self.log), tuple(self.state.items()), tuple(self.results.items())
            if checkpoint != self.storage.get("checkpoint"):
                self.storage["checkpoint"] = checkpoint

    def append(self, ballot, request):
        slot = len(self.log)
        yield from self.ask_quorum(Accept(ballot, slot, request), Accepted)
        self.learned(slot, request)
        yield self.env.process(self.apply(request))

    def apply(self, request):
        yield self.env.timeout(0.001)
        self.log.append(request)
        self.state, self.results[request] = key_value_store(self.state, request.operation)


class Tearing(Checkpointing):
    def apply(self, request):
        self.log.append(request)
        yield self.env.timeout(0.001)
        self.state, self.results[request] = key_value_store(self.state, request.operation)


TWIN = {"leader": Checkpointing, "acceptor": Acceptor}
TORN = {"leader": Tearing, "acceptor": Acceptor}
"""


@pytest.fixture
def checkpoints(tmp_path):
    file = tmp_path / "checkpoints.py"
    file.write_text(SOURCE.read_text(encoding="utf-8") + CHECKPOINTS, encoding="utf-8")
    return file


def assert_found_and_twin_passes(protocol, twin, check, seeds):
    search = StepFaults(Unnamed(protocol, {}).scenario(), CHECKS)
    tries = ((seed, comebacks.run_comebacks(search, seed)) for seed in range(seeds))
    seed, short = next((seed, one) for seed, one in tries if one.attempt.violation)
    found = search.repeat(short, seed)

    assert (found.violation.check, found.violation.time_us) == (
        check,
        short.attempt.violation.time_us,
    )
    schedule = found.schedule()
    assert could_be_drawn(found.scenario, schedule)
    assert simulate(found.scenario, schedule=schedule).verdict == "violated"
    assert simulate(found.scenario.replace(protocol=twin), schedule=schedule).verdict == "ok"


@pytest.mark.quality
def test_a_checkpoint_during_a_short_wait_loses_a_write(checkpoints):
    torn, twin = f"{checkpoints}:TORN", f"{checkpoints}:TWIN"

    assert_found_and_twin_passes(torn, twin, "linearizability", seeds=40)


@pytest.mark.quality
def test_an_old_proposal_in_place_of_a_new_one_is_counted_as_a_vote():
    assert_found_and_twin_passes(pmmc_bugs.REFUSAL, pmmc_bugs.TWIN, "agreement", seeds=50)


@pytest.mark.quality
def test_a_restart_from_an_incomplete_snapshot_breaks_agreement():
    assert_found_and_twin_passes(pmmc_bugs.PENDING, pmmc_bugs.TWIN, "agreement", seeds=100)


@pytest.mark.parametrize(
    "keys",
    [{}, {"duplicate": 0, "nemesis.kinds": ["crash", "partition"]}, {"delay": "uniform 1ms 60ms"}],
    ids=str,
)
def test_a_correct_protocol_passes_runs_that_its_scenario_allows(keys, checkpoints):
    scenario = Unnamed(f"{checkpoints}:TWIN", keys).scenario()
    search, kinds = StepFaults(scenario, CHECKS), set()
    for seed in range(sized(ci=3, full=300)):
        short = comebacks.run_comebacks(search, seed)
        assert short.attempt.violation is None
        assert could_be_drawn(scenario, short.overrides)
        assert keeps_bound(scenario, scenario.nemesis, short.faults)
        kinds |= {fault.kind for fault in short.director._faults}

    assert kinds == {"crash", "pause"}.intersection(scenario.nemesis.kinds)


@pytest.mark.parametrize(
    "keys", [{}, {"drop": 0}, {"transport": "ordered"}, {"nemesis.kinds": ["partition"]}], ids=str
)
def test_the_runs_need_losses_and_crashes(keys):
    scenario = Unnamed(pmmc_bugs.TWIN, keys).scenario()

    assert ("comebacks" in planned_kinds(scenario)) == (not keys)
