"""`paxos-des scenarios`: the built-in scenarios."""

from paxos_des.cli.console import print_json, print_table
from paxos_des.node import Node, Request
from paxos_des.scenario.scenario import Scenario


class _Server(Node):
    """Stands for a user's protocol that has clients."""

    def on_request(self, request: Request) -> None:
        self.reply(request, None)


def _own_summary() -> str:
    return Scenario.named("own").replace(protocol=_Server).summary


def scenarios(*, as_json: bool) -> int:
    summaries = {name: Scenario.named(name).summary for name in Scenario.names()}
    summaries["own"] = f"with your protocol: {_own_summary()}"
    if as_json:
        print_json(summaries)
    else:
        print_table(summaries.items())
    return 0
