"""Long liveness runs, for limits that a few dozen requests never reach.

As many nodes as the protocol can spare miss several hundred requests. They then return, and as many
of the others as possible are cut off instead. A few requests later, those return and the rest are
cut off, so that by then a node that has lagged must lead. At that moment, the laggards restart, and
have to replay their long logs. The faults wait for numbers of replies, because nobody knows how
fast the protocol is.

One seed in 256 is a long lag, with 315 requests, unless the user's `operations` function fails for
large request numbers.
"""

import dataclasses

from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.faults.lasting_faults import spared_together
from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.triggers import Trigger
from paxos_des.search.drawing.request_operations import has_endless_operations
from paxos_des.search.fuzzing.strategies.calm_ending import without_weather
from paxos_des.search.fuzzing.strategies.laggards import may_lag, may_restart_alone
from paxos_des.search.fuzzing.strategies.lasting_share import LivenessRuns, lasting_scenario
from paxos_des.search.fuzzing.strategies.runs import Runs, Setup, without_deadline
from paxos_des.search.fuzzing.variation import CalmVariants, limits_nemesis, with_fitting
from paxos_des.search.shrinking.cuts import without_nemesis
from paxos_des.sim.choices import Random

MISSED_REQUESTS = 270
"""Limits of 100, 128, 200, 250 and 256 entries are common."""
STAGE_REQUESTS = 15
"""The replies in each later stage, and for those requests that are pending at the start of one."""
CAUGHT_UP = 1 + MISSED_REQUESTS + STAGE_REQUESTS
HURRY = 3
"""The horizon allows for this many replies in each request timeout. A stall lasts until then."""
SEEDS_PER_LONG_RUN = 256
"""A long run has about as many events as ten others, so these runs get about 4 % of the events."""


def may_run_long(scenario: Scenario) -> bool:
    """Return whether the user has left the length of a run, and of its faults, to the search."""
    has_clients = scenario.requests and scenario.definition.client_habits.gets_answers
    if any(limits_nemesis(scenario, key) for key in ("from", "until", "lasts")):
        return False
    is_free = "requests" not in scenario.given_keys and not scenario.faults
    return bool(has_clients) and is_free and has_endless_operations(scenario)


def with_long_lag(lasting: Scenario, seed: int) -> Scenario:
    """Return a long run in a scenario that has the ending of a liveness run."""
    requests = MISSED_REQUESTS + 3 * STAGE_REQUESTS
    variants = CalmVariants(without_deadline(lasting))
    calm = {"think_max_us": lasting.think_min_us, "drop": 0.0, "duplicate": 0.0}
    keys = variants.even_times | {key: calm[key] for key in calm if key in variants.may_vary}
    keys["requests"] = requests
    keys["horizon_us"] = lasting.horizon_us + requests * lasting.request_timeout_us // HURRY
    if "client_routing" not in lasting.given_keys:  # or clients would keep asking the laggards
        keys["client_routing"] = "sticky"
    if lasting.client_retries == "off" and "given_up" not in lasting.given_keys:
        keys["given_up"] = "replaced"
    long_run = with_fitting(without_nemesis(lasting), keys)
    nemesis, order = lasting.nemesis, Random(seed, "long lag").shuffled(lasting.roles.servers)
    if nemesis is None or lasting.may_fail_nodes or lasting.has_outages:
        return long_run
    # A partition lasts for as long as the cluster stalls, so it must be allowed to be permanent.
    if "isolated" in (nemesis.leaves or ()) and may_lag(lasting):
        long_run = with_fitting(long_run, {"faults": _partitions(long_run, order)})
    if may_restart_alone(lasting):  # its peers may be away
        restarts = _restarts(long_run, order, nemesis.lasts_us[0])
        long_run = with_fitting(long_run, {"faults": (*long_run.faults, *restarts)})
    return long_run


def _reply(lasting: Scenario, nth: int) -> Trigger:
    if lasting.arrivals == "closed" and not lasting.think_max_us:
        # Several nodes may reply to one request, but only the first reply makes a client ask again.
        return Trigger("client-*", "Reply", sends="Request", nth=nth)
    return Trigger(sends="Reply", nth=nth)


def _restarts(lasting: Scenario, order: list[NodeId], down_us: int) -> list[Fault]:
    """Restart the laggards; or if the protocol can spare none, one node, as a nemesis would."""
    laggards, caught_up = spared_together(lasting, order) or order[:1], _reply(lasting, CAUGHT_UP)
    return [Fault(0, "crash", (name,), down_us, after=caught_up) for name in laggards]


def _partitions(lasting: Scenario, present: list[NodeId]) -> tuple[Fault, ...]:
    counts = 1, MISSED_REQUESTS, STAGE_REQUESTS, 1 + MISSED_REQUESTS, CAUGHT_UP
    reply, missed, stage, lagged, caught_up = (_reply(lasting, nth) for nth in counts)
    faults = []
    # The first one waits for a reply, because a cluster may need all its nodes in order to start.
    for after, until in ((reply, missed), (lagged, stage), (caught_up, None)):
        if absent := spared_together(lasting, present):
            present = [name for name in present if name not in absent]
            sides = tuple(sorted(absent)), tuple(n for n in lasting.node_names if n not in absent)
            faults.append(Fault(0, "partition", groups=sides, after=after, until=until))
    return tuple(faults)


class LongLags(Runs):
    """They take fixed seeds, because a round is too short to pay for one."""

    def __init__(self, setup: Setup) -> None:
        self._setup = setup

    def is_ready(self) -> bool:
        return False

    def is_due(self, seed: int, _place: int) -> bool:
        return seed % SEEDS_PER_LONG_RUN == SEEDS_PER_LONG_RUN - 1

    def attempt(self, seed: int) -> Attempt:
        lasting = lasting_scenario(self._setup.scenario)
        assert lasting is not None, self._setup.scenario.name
        liveness = LivenessRuns(self._setup.scenario, lasting, self._setup.checks)
        attempt = liveness.attempt_in(with_long_lag(without_weather(lasting), seed), seed)
        return dataclasses.replace(attempt, late=None)  # the deadline is not meant for such a lag
