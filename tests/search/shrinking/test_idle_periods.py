"""Shrinking removes long periods in which the cluster only repeats itself."""

import pytest

from paxos_des import Node, Scenario
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search import Failure, shrink
from paxos_des.search.failures.possible_runs import is_possible
from paxos_des.search.failures.searched import BEFORE_VARYING
from paxos_des.search.shrinking.cuts import LONG
from paxos_des.search.shrinking.periods import Activity, PeriodPicker
from paxos_des.sim.choices import Random

pytestmark = pytest.mark.usefixtures("no_fresh_process")

LEASE = 0.1
EVENTS_MAX = 8_000  # periods are cut early


def register(state, operation):
    return (state, state) if operation == "get" else (operation, None)


class Leased(Node):
    """node-0 leases a register to node-1, and lets the lease expire before it writes."""

    operations, model = ("get", "put"), register

    def on_start(self):
        self.value, self.write, self.until = None, None, 0
        if self.name == "node-0":
            self.set_timer("renew", 0.02)

    def on_timer(self, _):
        if self.write:
            self.value = self.write.operation
            self.reply(self.write)
        self.write = None
        self.send("node-1", ("lease", self.now, self.value))
        self.set_timer("renew", 0.02)

    def on_request(self, request):
        if self.name == "node-0" and request.operation == "put":
            self.write = request
            self.set_timer("renew", LEASE)
        elif self.now < self.until and request.operation == "get":
            self.reply(request, self.value)

    def on_message(self, _sender, message):
        _, sent_at, self.value = message
        self.until = self.lease_start(sent_at) + LEASE

    def lease_start(self, sent_at):
        return sent_at


class CountsFromArrival(Leased):
    def lease_start(self, _sent_at):
        return self.now


def late_stale_read(found):
    """Return a failure in which a lease reaches a paused node, after four idle seconds."""
    script = [
        {"at": "4025ms", "request": "client-0", "asks": "node-0", "operation": "put"},
        {"at": "4210ms", "request": "client-0", "asks": "node-1", "operation": "get"},
    ]
    scenario = Scenario(
        protocol=CountsFromArrival, nodes=2, clients=1, requests=0, faults=script, delay="1ms",
        horizon="5s",
    )  # fmt: skip
    pause = Fault(4_010_000, "pause", ("node-1",), duration_us=190_000)
    cut = Fault(4_030_000, "cut", ("node-0", "node-1"))
    schedule = injection(1, pause.to_text()), injection(2, cut.to_text())
    return Failure.of(scenario, schedule, "linearizability", found)


def test_requests_that_the_search_has_added_move_to_the_start_with_the_faults():
    failure = late_stale_read({BEFORE_VARYING: {"faults": [], "requests": 10}})

    shrunk = shrink(failure, events_max=EVENTS_MAX)

    small = shrunk.failure
    assert failure.replay().stats.events > 2 * LONG
    assert small.replay().stats.events <= LONG
    assert shrunk.statistics["periods"].shrinks
    assert is_possible(small)
    assert small.replay().verdict == "violated"
    assert Failure.of(small.scenario.replace(protocol=Leased), small.schedule, small.check) is None


def test_the_requests_of_a_user_s_script_keep_their_times():
    failure = late_stale_read({})

    assert shrink(failure, events_max=EVENTS_MAX).failure.scenario.faults == failure.scenario.faults


def test_a_period_in_the_middle_ends_in_the_phase_in_which_it_began():
    beats = [Activity(at_us, "beat") for at_us in range(1, 7_000, 10)]
    renewals = [Activity(at_us, "renewal") for at_us in range(5, 7_000, 70)]
    picker = PeriodPicker(sorted(beats + renewals), 50, Random(0, "test"))

    periods = [picker.pick() for _ in range(12)]

    assert {(end_us - start_us) % 70 for start_us, end_us in periods if start_us} == {0}
