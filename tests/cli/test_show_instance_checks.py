"""A trace can be shown step by step, whichever checks its nodes have declared during the run."""

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate


def is_idle(nodes):
    assert not any(node.is_busy for node in nodes)


class Evaluated(Node):
    def __init__(self):
        self.is_busy, self.invariants = False, [is_idle]

    def run(self):
        yield self.env.timeout(0.01)
        self.is_busy = True


class CallsThem(Evaluated):
    def debug(self):
        for invariant in self.invariants:
            invariant([self])


@pytest.mark.filterwarnings("ignore::UserWarning")
@pytest.mark.parametrize("protocol", [Evaluated, CallsThem])
def test_a_step_of_the_trace_is_shown(protocol, tmp_path):
    path = tmp_path / "trace.jsonl"
    simulate(Scenario(protocol=protocol, nodes=1, horizon="20ms")).trace.save(path)

    code, printed, told = in_process("show", str(path), "--step", "1", "--trust")

    assert code == 0, told
    assert "node-0 starts" in printed
