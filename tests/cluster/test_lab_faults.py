"""The faults that the tests of a Paxos lab need. Those tests are in `experiments/course_lab`."""

import warnings
from typing import NamedTuple

import pytest
from fault_tables import fault_table

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.search import explore
from paxos_des.testing import UntestedWarning


class Beat(NamedTuple):
    number: int


class Beating(Node):
    def on_start(self):
        self.sent = 0
        self.on_timer("beat")

    def on_timer(self, _):
        self.sent += 1
        self.send(self.peers, Beat(self.sent))
        self.set_timer("beat", 0.001)

    def on_message(self, sender, message):
        pass


def beating(*faults, **keys):
    return Scenario(protocol=Beating, nodes=2, horizon="1s", faults=faults, **keys)


def losses(run):
    return [one for one in run.trace if one["event"] == "drop" and one["reason"] == "loss"]


@pytest.mark.parametrize(
    ("faults", "drop", "share"),
    [
        ([{"lose": 0.3}], 0, 0.3),
        ([{"lose": "all", "share": 0.3}], 0, 0.3),
        ([{"lose": ["node-0", "node-1"], "share": 0.6}], 0, 0.3),
        ([{"lose": 0.5}, {"lose": 0.5, "ways": "both"}], 0, 0.75),
        ([{"lose": 0.5}], 0.5, 0.75),
    ],
)
def test_lose_takes_its_share_of_the_messages_besides_other_losses(faults, drop, share):
    run = simulate(beating(*(fault_table("0s", **one) for one in faults), drop=drop))

    assert len(losses(run)) / run.stats.messages["Beat"] == pytest.approx(share, abs=0.04)


def test_lose_holds_only_for_its_duration_and_its_schedule_repeats_it():
    run = simulate(beating(fault_table("200ms", lose=0.5, duration="300ms")))

    times_us = [one["time_us"] for one in losses(run)]
    assert 200_000 <= min(times_us) < 210_000
    assert 490_000 < max(times_us) <= 500_000
    assert simulate(run.scenario, schedule=run.schedule).digest == run.digest
    assert str(run.scenario.faults[0]) == "lose 50 % of the messages on all links for 300 ms"


def test_an_ordered_link_sends_again_what_lose_takes():
    scenario = Scenario(transport="ordered", requests=20, max_in_flight=1)

    run = simulate(scenario.replace(faults=[fault_table("0s", lose=0.5)]))

    assert run.stats.answered == 20
    assert max(run.stats.reply_us) > scenario.transport_retry_us


@pytest.mark.parametrize("said", [{"lose": 1.5}, {"lose": "all"}, {"lose": True}, {"drop": 0.2}])
def test_a_loss_without_a_share_is_refused(said):
    with pytest.raises(InputError, match=r"share|lose = 0\.2"):
        beating(fault_table("0s", **said))


FIRST = fault_table("0s", partition=[["node-0"], ["node-1", "node-2"]])
SECOND = fault_table("10ms", partition=[["node-0", "node-1"], ["node-2"]])


@pytest.mark.parametrize(
    ("faults", "warns"),
    [
        ([FIRST, SECOND], True),
        ([FIRST | {"duration": "15ms"}, SECOND], True),
        ([FIRST, fault_table("10ms", heal=["node-0", "node-1"]), SECOND], True),
        ([FIRST | {"duration": "10ms"}, SECOND], False),
        ([FIRST, fault_table("10ms", heal="all"), SECOND], False),
        ([FIRST, fault_table("5ms", heal=["node-0", "node-1"], ways="both"), SECOND], False),
        ([FIRST, SECOND | {"partition": [["node-0"], ["node-1"], ["node-2"]]}], False),
    ],
)
def test_a_partition_gets_a_warning_if_an_earlier_one_still_cuts_its_group(faults, warns):
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        simulate(Scenario(protocol=Beating, horizon="20ms", faults=faults))

    assert any('heal = "all"' in str(one.message) for one in said) == warns


def first_is_not_heard(nodes):
    assert not any("node-0" in node.heard for node in nodes)


class Greeting(Node):
    invariants = (first_is_not_heard,)

    def on_start(self):
        self.heard = set()
        self.send(self.peers, Beat(0))

    def on_message(self, sender, _):
        self.heard.add(sender)


@pytest.mark.parametrize("fault", [FIRST, fault_table("0s", cut=["node-0", "*"])])
def test_explore_keeps_a_cut_that_lasts_from_the_start(fault):
    with pytest.warns(UserWarning, match="start-up"):
        assert explore(Scenario(protocol=Greeting, faults=[fault])).verdict == "ok"


@pytest.mark.parametrize(
    "faults",
    [
        [FIRST | {"at": "1ms"}],
        [FIRST | {"duration": "1s"}],
        [FIRST, fault_table("1s", heal="all")],
        [fault_table("0s", pause="node-0")],
    ],
)
def test_explore_warns_of_any_other_fault(faults):
    with pytest.warns(UntestedWarning, match="explore leaves out the fault"):
        assert explore(Scenario(protocol=Greeting, faults=faults)).verdict == "violated"


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize("source", ["leader-*", "primary"])
@pytest.mark.parametrize("failed", [1, 2])
@pytest.mark.parametrize("end", [{}, {"duration": "1s"}])
def test_a_link_that_loses_everything_is_judged_like_a_cut_one(source, failed, end):
    def verdict(**fault):
        keys = {"failed_acceptors": failed, "requests": 1, "liveness_deadline": "5s"}
        try:
            scenario = Scenario(faults=[fault_table("0s", **fault, **end)], horizon="7s", **keys)
        except InputError:
            return "refused"
        return simulate(scenario).verdicts["liveness"]

    link = [source, "acceptor-4"]
    assert verdict(lose=link, share=1) == verdict(cut=link)
