"""A pass that replaces a series of lost messages with one partition."""

from collections import Counter
from collections.abc import Iterator
from itertools import combinations, count, groupby, product
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.faults.steps import SendStep, watch_steps
from paxos_des.names import NodeId
from paxos_des.node.values.encoding import message_identity
from paxos_des.scenario.faults import Fault
from paxos_des.search.failures.possible_runs import WatchedChoices
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle
from paxos_des.sim.choices import ChoiceKey, canonical_json

LOSSES_MIN = 4
"""A few lost messages explain a failure better than a partition, which loses others too."""
SERIES_MAX = 3
"""A partition may span this many series of losses, and then also loses the messages between."""


class SentMessage(NamedTuple):
    """A message on one link."""

    at_us: int
    key: ChoiceKey  # of its loss
    is_lost: bool


def count_losses(failing: FailingSchedule) -> int:
    return sum(override.key.kind == "drop" for override in failing.schedule)


def merge_losses(oracle: Oracle, failing: FailingSchedule) -> FailingSchedule:
    """Add partitions, the most useful first. The oracle removes the losses that they cover."""
    nemesis, tried = oracle.failure.scenario.nemesis, set[Fault]()
    if nemesis is None or "partition" not in nemesis.may_draw:
        return failing
    while count_losses(failing) >= LOSSES_MIN:
        keys = {override.key for override in failing.schedule}
        number = next(free for free in count(1) if injection(free, "").key not in keys)
        servers = failing.scenario.roles.servers
        covered = dict(_partitions(servers, sent_messages(oracle, failing, servers)))
        for fault in sorted(covered, key=covered.__getitem__, reverse=True):
            if covered[fault] >= LOSSES_MIN and fault not in tried:
                tried.add(fault)
                schedule = (*failing.schedule, injection(number, fault.to_text()))
                found = oracle.still_fails(failing.scenario, schedule)
                if found is not None and found.size < failing.size:
                    failing = found
                    break
        else:
            break
    return failing


def sent_messages(
    oracle: Oracle, failing: FailingSchedule, senders: tuple[NodeId, ...]
) -> list[SentMessage]:
    """Replay a schedule, and return the messages that some nodes send."""
    lost = {one.key.unordered() for one in failing.schedule if one.key.kind == "drop"}
    sent, copies = list[SentMessage](), Counter[object]()

    def watch(cluster: Cluster) -> None:
        def on_step(step: SendStep) -> None:
            what = canonical_json(message_identity(step.message))
            for link in product((step.node,), step.targets):
                copies[link, what] += 1
                key = ChoiceKey("drop", link, what, copies[link, what])
                sent.append(SentMessage(cluster.env.now, key, key.unordered() in lost))

        watch_steps(map(cluster.machines.__getitem__, senders), on_step)

    oracle.sample(failing.scenario, WatchedChoices(None, failing.schedule), failing.events, watch)
    return sent


def _partitions(
    servers: tuple[NodeId, ...], sent: list[SentMessage]
) -> Iterator[tuple[Fault, int]]:
    """Yield partitions that isolate a node or separate two, each with the losses that it covers."""
    sides = [((node,), tuple(other for other in servers if other != node)) for node in servers]
    sides += [((node,), (other,)) for node, other in combinations(servers, 2)]
    for side, rest in sides:
        links = {*product(side, rest), *product(rest, side)}
        crossing = [message for message in sent if message.key.place in links]
        series: list[list[int]] = []
        for is_lost, messages in groupby(crossing, lambda message: message.is_lost):
            if is_lost:
                series.append([message.at_us for message in messages])
        for start in range(len(series)):
            times_us: list[int] = []
            for losses_us in series[start : start + SERIES_MAX]:
                times_us += losses_us
                lasts_us = times_us[-1] - times_us[0] + 1
                fault = Fault(times_us[0], "partition", groups=(side, rest), duration_us=lasts_us)
                yield fault, len(times_us)
