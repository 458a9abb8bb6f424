"""A failure that a cluster tolerates at first may still stop it minutes later."""

import pytest
from yearly_failures import (
    DOWN,
    YEAR_S,
    Majority,
    at_least_down,
    entry,
    seconds,
    short_loaded_trials,  # noqa: F401 - a fixture
    swept,
    yearly,
)

from paxos_des import Node
from paxos_des.sweep.long_run import outage_listing

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


class Front(Majority):
    """It stops serving, or fails an assertion, once the archiver has been silent for long."""

    params = frozendict(raises=False)
    members = ("front-0", "front-1", "front-2")

    def on_start(self):
        super().on_start()
        self.heard = self.now
        self.set_timer("poll", 20)

    def on_timer(self, _):
        assert self.now - self.heard < 300 or not self.params["raises"]
        self.send("archiver-0", ("ask", None))
        self.set_timer("poll", 20)

    def on_request(self, request):
        if self.now - self.heard < 300:
            super().on_request(request)

    def on_message(self, sender, message):
        if sender == "archiver-0":
            self.heard = self.now
        super().on_message(sender, message)


class Archiver(Node):
    nodes_needed = 0

    def on_message(self, sender, _):
        self.send(sender, ("confirm", None))


def archived(**keys):
    keys |= {"nodes": {"front": 3, "archiver": 1}, "clients_ask": "front", "request_timeout": "5s"}
    protocol = {"front": Front, "archiver": Archiver}
    return yearly(protocol, entry("front-*"), entry("archiver-0"), arrival_rate=1, **keys)


@pytest.mark.unbudgeted("fixed bug")
def test_a_failure_that_is_tolerated_only_for_minutes_counts():
    found = seconds(swept(archived()))

    truth = YEAR_S * (DOWN + (1 - DOWN) * at_least_down(2, 3))
    assert found["downtime"] == pytest.approx(truth, rel=0.01)
    assert found["downtime_low"] <= truth <= found["downtime_high"] < 1.5 * truth


def test_an_exception_minutes_after_a_tolerated_failure_is_a_violation():
    assert list(swept(archived(params={"raises": True}), 1)["verdict"]) == ["violated"]


def test_the_interval_is_open_if_no_events_are_left_to_keep_a_node_down(monkeypatch):
    monkeypatch.setattr(outage_listing, "EVENTS_MAX", 10_000)

    assert list(swept(archived(), 1)["downtime_doubt"]) == [outage_listing.UNFINISHED]
