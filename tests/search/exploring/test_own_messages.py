"""`explore` treats a node's messages to itself as the simulator does."""

# ruff: noqa: ARG002 - handlers need not use their arguments

import pytest

from paxos_des import Node, Scenario, simulate
from paxos_des.search import explore

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


class Base(Node):
    def on_start(self):
        self.life = self.storage["life"] = self.storage.get("life", 0) + 1
        self.seen = []
        if self.name == "node-0":
            self.begin()

    def on_message(self, sender, message):
        self.seen.append(message)
        self.learned(0, "done")
        if self.name == "node-0":
            self.check(message)
        elif message == "ask":
            self.send(sender, "yes")


class InOrder(Base):
    def begin(self):
        for number in range(3):
            self.send(self.name, number)

    def check(self, message):
        assert self.seen == list(range(message + 1))


class BeforeResponses(Base):
    def begin(self):
        self.send(self.nodes, "ask")

    def check(self, message):
        assert self.life > 1 or self.seen[0] == "ask"


class NotFromEarlierLife(Base):
    def begin(self):
        self.send(self.name, self.life)
        self.storage["other"] = self.life

    def check(self, message):
        assert message == self.life


class Selective(Node):
    """Its own messages wait while it receives another type, and keep their order."""

    def run(self):
        self.send(self.name, 1)
        self.send(self.name, 2)
        self.send(self.peers, "hello")
        yield self.receive(str)
        first, second = (yield self.receive(int)), (yield self.receive(int))
        assert (first[1], second[1]) == (1, 2)
        self.learned(0, "done")


class Overtaken(Node):
    """Wrong: a message that is already in flight can arrive before the node's own."""

    def on_start(self):
        self.is_saving = False
        if self.name == "node-1":
            self.send("node-0", "save")
            self.send("node-0", "other")

    def on_message(self, sender, message):
        assert not (message == "other" and self.is_saving)
        self.is_saving = message == "save"
        if self.is_saving:
            self.storage["entry"] = 1
            self.send(self.name, "saved")


class OvertakenTwice(Overtaken):
    """Wrong in an order that no tie gives, but a slow disk does."""

    def on_start(self):
        self.seen = []
        for message in ("a", "b", "save") if self.name == "node-1" else ():
            self.send("node-0", message)

    def on_message(self, sender, message):
        self.seen.append(message)
        assert self.seen != ["save", "b", "a", "saved"]
        if message == "save":
            self.storage["entry"] = 1
            self.send(self.name, "saved")


class ResponseBeforeDisk(BeforeResponses):
    """Wrong: the response to an early message can arrive before the write is durable."""

    def begin(self):
        self.send(self.name, "ask")
        self.send(self.peers, "ask", waits=False)


class WritesAfterAsking(BeforeResponses):
    """Wrong for the same reason, because only the messages after a write wait for it."""

    def begin(self):
        self.send(self.peers, "ask")
        self.storage["entry"] = 1
        self.send(self.name, "ask")


class LostInCrash(Node):
    """Wrong: a crash can lose the message with which a node continues."""

    def on_start(self):
        assert self.storage.get("state") != "begun"
        if "state" not in self.storage:
            self.send(self.peers, "hello")

    def on_message(self, sender, message):
        self.storage["state"] = "begun" if message == "hello" else "done"
        if message == "hello":
            self.send(self.name, "continue")


class CountsItself(Node):
    """Wrong whatever happens to its own messages, which take part in every step."""

    def on_start(self):
        self.votes = []
        self.send(self.nodes, ("ask", self.name))

    def on_message(self, sender, message):
        kind, value = message
        if kind == "ask":
            self.send(sender, ("yes", value))
        else:
            self.votes.append(sender)
            if self.votes[1:]:
                self.learned(0, value)


def scenario_of(protocol, **keys):
    return Scenario(protocol=protocol, nodes=2, requests=0, stop_when="horizon", **keys)


@pytest.mark.parametrize("full", [False, True])
@pytest.mark.parametrize(
    ("protocol", "budget"),
    [
        (InOrder, {"duplicates": 1}),
        (BeforeResponses, {}),
        (BeforeResponses, {"crashes": 1, "duplicates": 1}),
        (NotFromEarlierLife, {"crashes": 2}),
        (Selective, {}),
    ],
)
def test_a_protocol_may_rely_on_its_own_messages(protocol, budget, full):
    assert explore(scenario_of(protocol), **budget, full=full).verdict == "ok"


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    ("protocol", "keys", "crashes"),
    [
        (Overtaken, {}, 0),
        (Overtaken, {"disks": "on"}, 0),
        (OvertakenTwice, {"disks": "on"}, 0),
        (ResponseBeforeDisk, {"disks": "on"}, 0),
        (WritesAfterAsking, {"fsync": "50ms"}, 0),
        (LostInCrash, {}, 1),
        (CountsItself, {}, 0),
        (CountsItself, {"disks": "on"}, 0),
    ],
)
def test_a_counterexample_leaves_own_messages_alone(protocol, keys, crashes):
    found = explore(scenario_of(protocol, **keys), crashes=crashes)

    assert found.verdict == "violated", found
    places = {override.key.place for override in found.failure.schedule}
    assert places.isdisjoint({("node-0", "node-0"), ("node-1", "node-1")})
    assert simulate(found.failure.scenario, schedule=found.failure.schedule).verdict == "violated"


def test_an_order_that_no_run_has_is_not_reported_as_a_violation():
    assert explore(scenario_of(OvertakenTwice)).verdict == "unknown"


class Orders(Node):
    """Learns the order in which it has handled everything."""

    def on_start(self):
        self.seen = ()
        self.send(self.nodes, "ask")

    def on_message(self, sender, message):
        self.seen += (f"{message} from {sender}",)
        if message == "ask":
            self.send(sender, "yes")
        if self.seen[3:]:
            self.learned(self.nodes.index(self.name), ", ".join(self.seen))


def test_the_reduced_search_has_the_orders_of_the_full_one_and_of_all_runs():
    def orders(histories):
        return {seen for history in histories for seen in history.get("node-0", {}).values()}

    scenario = scenario_of(Orders, delay="uniform 1us 3us", horizon="1ms")
    reduced, full = (orders(explore(scenario, full=full).histories) for full in (False, True))
    runs = [simulate(scenario, seed=seed) for seed in range(40)]
    learned = (event for run in runs for event in run.trace if event["event"] == "learn")
    simulated = {event["value"] for event in learned if event["node"] == "node-0"}

    assert len(simulated) > 1
    assert simulated <= reduced == full
    assert all(seen.index("ask from node-0") < seen.index("yes from node-1") for seen in full)
