"""`paxos-des scenarios`: the built-in scenarios."""

from paxos_des.cli.console import print_json, print_table
from paxos_des.node import Node, Request
from paxos_des.scenario.scenario import Scenario


class _Server(Node):
    """Stands for a user's protocol that has clients."""

    def on_request(self, request: Request) -> None:
        self.reply(request, None)


def scenarios(*, as_json: bool) -> int:
    summaries = {name: Scenario.named(name).summary for name in Scenario.names()}
    for name in ("own", "lasting"):
        with_clients = Scenario.named(name).replace(protocol=_Server)
        summaries[name] = f"with your protocol: {with_clients.summary}"
    for name in summaries:
        if nemesis := Scenario.named(name).nemesis:
            kinds = "all" if isinstance(nemesis.kinds, str) else ", ".join(nemesis.kinds)
            summaries[name] += f"; fault types: {kinds}"
    if as_json:
        print_json(summaries)
    else:
        print_table(summaries.items())
    return 0
