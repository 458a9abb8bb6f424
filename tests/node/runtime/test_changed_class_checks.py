"""A node that appends to the checks of its class is refused: no run would evaluate the new one."""

import pytest

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.search import explore


def holds(nodes):
    assert nodes


def fails(nodes):
    assert not nodes


class Appends(Node):
    invariants = [holds]  # noqa: RUF012 - as users write it
    when = ""

    def __init__(self):
        self.append("__init__")

    def on_start(self):
        self.append("on_start")
        self.send(self.peers, "hello")

    def on_message(self, _sender, _message):
        self.append("on_message")

    def append(self, now):
        if now == self.when:
            self.invariants.append(fails)


@pytest.mark.parametrize("tool", [simulate, explore])
@pytest.mark.parametrize("when", ["__init__", "on_start", "on_message"])
def test_appending_to_the_list_of_the_class_is_refused(tool, when, monkeypatch):
    monkeypatch.setattr(Appends, "when", when)
    monkeypatch.setattr(Appends, "invariants", [holds])

    with pytest.raises(InputError, match="invariants"):
        tool(Scenario(protocol=Appends, horizon="1s"))


def test_a_refused_run_leaves_the_class_as_it_was(monkeypatch):
    monkeypatch.setattr(Appends, "when", "on_start")

    with pytest.raises(InputError, match="belongs to its class"):
        simulate(Scenario(protocol=Appends, horizon="1s"))

    assert Appends.invariants == [holds]
