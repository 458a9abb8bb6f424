"""What long runs of `everything` found: mistakes that are mended, and must not come back."""

import pytest

from paxos_des import Scenario, simulate

EVERYTHING = Scenario.named("everything").with_settings(["nemesis.from=0s"])


@pytest.mark.parametrize("seed", [1499, 9058, 11391])
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_snapshot_that_is_installed_may_be_lost_in_a_crash(seed: int) -> None:
    """The checks took it for durable, although the crash came before the disk had it."""
    assert simulate(EVERYTHING, seed=seed, record="nothing").verdict == "ok"


def test_nothing_that_a_nemesis_asked_of_a_disk_outlasts_its_healing() -> None:
    """An fsync that was on its way failed later, and nobody restarted the node."""
    run = simulate(EVERYTHING, seed=19966, record="nothing")

    chains = {(history.length, history.hash) for history in run.leader_histories.values()}
    assert run.verdict == "ok"
    assert len(chains) == 1


def test_an_idle_primary_hears_that_others_have_chosen_something_since() -> None:
    """Whoever had chosen it crashed, and there was nothing more to propose."""
    run = simulate(Scenario.named("everything"), seed=4663, record="nothing")

    assert run.verdict == "ok"
    assert {history.length for history in run.leader_histories.values()} == {39}
