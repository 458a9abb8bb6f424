"""One small protocol in two simulators: five nodes pass messages around a ring."""

from typing import Any, NamedTuple

from paxos_des import Node, Scenario, simulate

IN_FLIGHT = 100
"""The number of messages on their way at any time: each one that arrives sends the next."""
NEXT = {f"node-{index}": f"node-{(index + 1) % 5}" for index in range(5)}
PER_NODE = IN_FLIGHT // len(NEXT)


class Token(NamedTuple):
    hops: int


def ring_on_paxos_des(messages: int) -> int:
    class Member(Node):
        def on_start(self) -> None:
            for _ in range(PER_NODE):
                self.on_message("", Token(messages // IN_FLIGHT))

        def on_message(self, _: str, token: Token) -> None:
            if token.hops:
                self.send(NEXT[self.name], Token(token.hops - 1))

    scenario = Scenario(protocol=Member, nodes=len(NEXT), requests=0, stop_when="horizon")
    run = simulate(scenario, seed=1, record="nothing")
    assert run.stats.messages["Token"] == messages, run.stats.messages
    return messages


def ring_on_musil(messages: int) -> int:
    from musil import sim  # noqa: PLC0415 - it is optional

    class Member(sim.BaseNode):  # type: ignore[misc]
        def on_start(self, context: Any) -> None:  # noqa: ANN401 - of musil
            for _ in range(PER_NODE):
                self.on_message(context, "", Token(messages // IN_FLIGHT))

        def on_message(self, context: Any, _: str, token: Token) -> None:  # noqa: ANN401
            if token.hops:
                context.send(NEXT[context.node], Token(token.hops - 1))

    network = sim.NetworkModel(min_latency=200, max_latency=1000)
    simulator = sim.Simulator({name: Member() for name in NEXT}, seed=1, network=network)
    result = simulator.run(max_steps=2 * messages)
    assert result.delivered == messages, result
    return messages
