"""A run waits for its timed faults, and refuses those that it cannot reach."""

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.idle_settings.impossible_faults import refuse_late_faults
from paxos_des.errors import ScenarioError

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
CRASH = {"at": "1s", "crash": "node-0"}


class Store(Node):
    def on_request(self, request):
        self.storage["last"] = request.number
        self.learned(0, "written")
        self.reply(request)


class CannotRestart(Store):
    def on_restart(self):
        raise LookupError


def scenario_of(protocol=Store, **keys):
    usual = {"nodes": 1, "requests": 1, "delay": "1ms", "horizon": "5s"}
    return Scenario(protocol=protocol, **usual | keys)


@pytest.mark.parametrize(
    "faults",
    [
        [CRASH | {"duration": "10ms"}],
        [CRASH, {"at": "2s", "restart": "node-0"}],
        [{"at": "1s", "wipe": "node-0"}],
        [{"at": "1s", "misdirected-write": "node-0", "duration": "10ms"}],
        [{"at": "1s", "crash-loop": "node-0", "count": 1, "interval": "10ms"}],
    ],
)
def test_a_restart_after_the_last_response_reveals_its_bug(faults):
    assert simulate(scenario_of(CannotRestart, faults=faults)).verdict == "violated"
    assert simulate(scenario_of(faults=faults)).finished


@pytest.mark.parametrize(
    ("keys", "end_ms"),
    [
        ({"faults": [CRASH]}, 1_000),
        ({"faults": [CRASH | {"duration": "10ms"}]}, 1_010),
        ({"faults": [CRASH | {"duration": "4s"}]}, 1_000),
        ({"faults": [CRASH], "grace_period": "100ms"}, 1_100),
        ({"faults": [CRASH], "grace_period": "2s"}, 2_002),
        ({"faults": [CRASH | {"duration": "1s"}], "grace_period": "2s", "requests": 0}, 4_000),
        ({"faults": [CRASH | {"on": {"handles": "Request"}}]}, 2),
        ({"failed_nodes": 1, "failed_at": "1s"}, 1_000),
        ({"failed_nodes": 1, "failed_at": "1s", "failed_for": "2s"}, 3_000),
        ({"failed_at": "1s"}, 2),
    ],
)
def test_a_run_ends_after_the_last_timed_fault_before_its_horizon(keys, end_ms):
    run = simulate(scenario_of(**keys))

    assert run.finished
    assert run.stats.simulated_us == end_ms * 1_000


def test_a_run_waits_for_a_fault_that_jitter_has_delayed():
    run = simulate(scenario_of(faults=[CRASH], fault_jitter="1s"), seed=1)

    assert run.stats.simulated_us == 1_000_000 + run.fault_offset_us > 1_000_000


def test_a_leader_that_restarts_last_still_has_to_learn():
    crash = {"at": "0s", "crash": "leader-0", "duration": "1s"}
    run = simulate(Scenario(requests=2, stop_when="learned", faults=[crash]))

    assert len(run.leader_histories["leader-0"]) == len(run.leader_histories["leader-1"]) > 0


@pytest.mark.parametrize(
    ("keys", "said"),
    [
        ({"faults": [CRASH], "horizon": "1s"}, "more than 1s, .* 'crash node-0', got 1s"),
        ({"faults": [CRASH | {"at": "6s"}, CRASH | {"at": "7s"}]}, "more than 7s"),
        ({"faults": [CRASH], "fault_jitter": "5s"}, "more than 6s"),
        ({"failed_nodes": 1, "failed_at": "6s"}, "more than 6s, .* failed_at, got 5s"),
    ],
)
def test_a_users_fault_after_the_horizon_is_refused(keys, said):
    with pytest.raises(ScenarioError, match=said):
        refuse_late_faults(scenario_of(**keys))


@pytest.mark.parametrize("repair", [{"heal": "all"}, {"heal": "acceptor-0"}])
def test_a_repair_after_the_horizon_only_gets_a_warning(repair):
    faults = [{"at": "300ms", "fail": "acceptor-0"}, {"at": "1s", **repair}]

    with pytest.warns(UserWarning, match="reaches its horizon first"):
        assert simulate("steady", horizon="1s", faults=faults).verdict == "ok"


def test_a_preset_with_a_shorter_horizon_keeps_its_late_faults():
    scenario = Scenario.named("lossy").replace(horizon="100ms")
    refuse_late_faults(scenario)

    assert simulate(scenario).stats.simulated_us == 100_000


def test_a_schedule_replays_although_a_fault_comes_after_the_horizon():
    faults = [CRASH | {"duration": "10ms"}, CRASH | {"at": "9s"}]

    assert simulate(scenario_of(CannotRestart, faults=faults), schedule=[]).verdict == "violated"
