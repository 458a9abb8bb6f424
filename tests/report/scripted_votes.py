"""A protocol whose nodes report and learn whatever a script tells them to."""

from typing import NamedTuple

from paxos_des import Node, Scenario, simulate
from paxos_des.checks.suite import CHECKS


class Act(NamedTuple):
    line: int


def scripted_run(script, checks=None, seed=None, **keys):
    """Run one line every 10 ms. Each has node indexes, and a report or arguments for `learned`."""

    class Scripted(Node):
        def on_start(self):
            if self.name == "node-0":
                self.env.process(self.direct())

        def direct(self):
            for line, (indexes, _) in enumerate(script):
                yield self.env.timeout(0.01)
                self.send([self.nodes[index] for index in indexes], Act(line))

        def on_message(self, _, act):
            self.storage["line"] = act.line
            _, action = script[act.line]
            if isinstance(action, tuple):
                self.learned(*action)
            else:
                self.emit(action)

    usual = {"nodes": 3, "requests": 0, "stop_when": "horizon", "horizon": "1s", "delay": "1ms"}
    scenario = Scenario(protocol=Scripted, **usual | keys)
    return simulate(scenario, seed=seed, checks=checks or CHECKS, record="trace")
