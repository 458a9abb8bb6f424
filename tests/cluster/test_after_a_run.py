"""What a finished run tells a user who expected something else."""

import pytest
from shell import in_process

from paxos_des import simulate


def test_reading_a_freed_node_says_how_to_get_its_state():
    kept = []
    simulate("duel", observe=lambda cluster, _: kept.append(cluster))

    with pytest.raises(AttributeError, match=r"freed.*extend"):
        _ = kept[0].machines["acceptor-0"].node


@pytest.mark.parametrize("given", [(), ("--set", "failed_acceptors=2")])
def test_a_stuck_run_says_how_to_undo_the_failures_of_its_preset(given):
    _, printed, _ = in_process("run", "--set", "acceptors=3", "--set", "requests=1", *given)

    assert ("set failed_acceptors=0" in printed) == (not given)
