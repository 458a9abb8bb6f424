"""A failure that a cluster tolerates at first may fill a buffer under the user's load."""

from math import isinf, isnan

import pytest
from yearly_failures import DOWN, YEAR_S, Majority, at_least_down, entry, seconds, swept, yearly

from paxos_des.sweep import summarize
from paxos_des.sweep.long_run import loaded_trial, outage_listing

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
FOLLOWER_S = YEAR_S * DOWN


class Bounded(Majority):
    """node-0 keeps each request until all nodes have confirmed it, and has room for `room`."""

    params = frozendict(room=300)

    def on_start(self):
        super().on_start()
        self.numbers, self.confirmed = {}, dict.fromkeys(self.nodes, 0)

    def on_request(self, request):
        if self.name != "node-0":
            return self.redirect(request, "node-0")
        number = self.numbers.setdefault(request, len(self.numbers))
        excess = len(self.numbers) - min(self.confirmed.values()) - self.params["room"]
        if excess < 0 or self.accepts(number, excess):
            return super().on_request(request)
        return self.send(self.peers, ("ask", request))  # a node that is back catches up

    def accepts(self, _number, _excess):
        return False

    def on_message(self, sender, message):
        self.confirmed[sender] = self.confirmed["node-0"] = len(self.numbers)
        super().on_message(sender, message)


class Throttled(Bounded):
    def accepts(self, number, _excess):
        return number % 2


class PausesOnce(Bounded):
    """It gives the follower up after 60 more requests."""

    def accepts(self, _number, excess):
        return excess >= 60


class PausesLong(Bounded):
    """Its stall uses up the trial's events, and its backlog then delays a few more requests."""

    def accepts(self, _number, excess):
        return excess >= 100 and not 115 <= excess < 118


class PausesOften(Bounded):
    def accepts(self, _number, excess):
        return excess % 200 >= 20


class NeverResumes(Bounded):
    def on_message(self, sender, message):
        if len(self.numbers) - min(self.confirmed.values()) < self.params["room"]:
            super().on_message(sender, message)


@pytest.fixture
def short_trials(monkeypatch):
    """They cover about 900 requests."""
    monkeypatch.setattr(loaded_trial, "LOADED_EVENTS", 8_000)
    monkeypatch.setattr(loaded_trial, "LONG_EVENTS", 12_000)


def bounded(protocol=Bounded, *entries, room=300, **keys):
    keys |= {"params": {"room": room}, "request_timeout": "30s", "client_routing": "sticky"}
    return yearly(protocol, *entries or [entry("node-1")], first_contact="node-0", **keys)


@pytest.mark.unbudgeted("fixed bug")
def test_a_buffer_of_a_thousand_entries_fills_whichever_follower_is_down():
    table = swept(bounded(Bounded, entry("node-[12]"), room=1_000))

    found, truth_s = seconds(table), YEAR_S * at_least_down(1, 2)
    assert found["downtime"] == pytest.approx(truth_s, rel=0.01)
    assert found["downtime_low"] <= truth_s <= found["downtime_high"] < 1.1 * truth_s
    assert isnan(found["longest_outage"])
    causes = {one["cause"] for one in summarize(table)["costliest_outages"][0]}
    assert causes >= {"node-1 down", "node-2 down"}


@pytest.mark.usefixtures("short_trials")
class TestWithShortTrials:
    @pytest.mark.parametrize("keys", [{"room": 100}, {"drop": 1e-9}], ids=["slow trial", "lossy"])
    def test_a_full_buffer_is_a_stall(self, keys):
        """With 100 entries, a slow trial would fill it too, but no shorter one under its load."""
        table = swept(bounded(**keys), 1)

        assert seconds(table)["stalled"] == pytest.approx(FOLLOWER_S, rel=0.01)
        assert table["downtime_doubt"].isna().all()

    def test_a_larger_buffer_is_missed_but_the_result_says_what_was_covered(self):
        (point,) = summarize(swept(bounded(room=10_000), 1)).to_dict("records")

        assert point["downtime_us"] == 0
        assert 500 < point["longest_outage_requests"] < 10_000
        requests = 2 * point["longest_outage_us"] / 1e6
        assert point["longest_outage_requests"] == pytest.approx(requests, rel=0.15)

    @pytest.mark.parametrize(
        ("protocol", "keys", "share"),
        [(Throttled, {}, 0.5), (Throttled, {"drop": 1e-9}, 0.5), (PausesOften, {}, 0.1)],
    )
    def test_a_loss_of_some_requests_counts_with_its_share(self, protocol, keys, share):
        found = seconds(swept(bounded(protocol, **keys), 1))

        assert found["downtime"] == pytest.approx(share * FOLLOWER_S, rel=0.3)

    def test_a_stall_that_ends_costs_only_its_length(self):
        found = seconds(swept(bounded(PausesOnce), 1))

        assert found["stalled"] == 0
        assert found["downtime"] == pytest.approx(30, rel=0.1)

    @pytest.mark.parametrize("events", [4_000, 12_000], ids=["during the stall", "after it"])
    def test_a_stall_that_ends_does_not_last_if_the_events_are_spent(self, events, monkeypatch):
        monkeypatch.setattr(loaded_trial, "LOADED_EVENTS", 4_000)
        monkeypatch.setattr(loaded_trial, "LONG_EVENTS", events)

        found = seconds(swept(bounded(PausesLong), 1))

        assert found["stalled"] == 0
        assert found["downtime"] == pytest.approx(51, rel=0.2)

    def test_a_stall_that_most_outages_do_not_reach_opens_the_interval(self):
        found = seconds(swept(bounded(Bounded, entry("node-1", "720h", "exponential 120s"))))

        assert found["downtime_low"] == 0
        assert isinf(found["downtime_high"])

    def test_reboots_beside_long_repairs_leave_the_interval_closed(self):
        reboots = entry("node-1", "720h", "exponential 120s")

        found = seconds(swept(bounded(Bounded, entry("node-1"), reboots)))

        assert FOLLOWER_S <= found["downtime_high"] < 1.1 * FOLLOWER_S

    def test_a_stall_that_outlasts_the_repair_opens_the_interval(self):
        assert isinf(seconds(swept(bounded(NeverResumes), 1))["downtime_high"])


def test_the_interval_is_open_if_the_events_run_out_under_load(monkeypatch):
    monkeypatch.setattr(outage_listing, "EVENTS_MAX", 20_000)

    found = seconds(swept(bounded(room=10_000)))

    assert isinf(found["downtime_high"])
    assert isnan(found["longest_outage"])


class Ring(Majority):
    """Each key is on three neighbouring nodes, and needs two of them."""

    @staticmethod
    def operations(random, client, number):
        return "put", random.randrange(1_000), f"{client}:{number}"

    def is_quorum(self, nodes, request):
        first = request.operation[1]
        owners = {self.nodes[(first + step) % len(self.nodes)] for step in range(3)}
        return len(nodes & owners) >= 2


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.usefixtures("short_trials")
def test_a_stall_of_only_some_keys_is_no_slow_reaction():
    table = swept(yearly(Ring, entry("node-[0-2]"), nodes=4, request_timeout="20s"), 1)

    assert table["downtime_doubt"].isna().all()
    # Each pair of the three nodes blocks half of the keys.
    assert seconds(table)["stalled"] == pytest.approx(YEAR_S * 1.5 * DOWN**2, rel=0.3)
