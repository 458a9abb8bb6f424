"""Lets some members of each group fall behind, and then loses one that is ahead.

The *laggards* hear nothing while the others take snapshots and discard their logs. Just before they
could catch up, another member of their group fails permanently. Random faults are rarely so close.

In other runs, the laggards are down instead, and then restart several times while they catch up.
Only afterwards does the other member fail, so that the cluster depends on them.
"""

from collections.abc import Iterator
from math import ceil
from typing import Any

from paxos_des.cluster.faults.lasting_faults import spared_together
from paxos_des.names import group_of
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.scenario.protocol.expected_reports import may_recover
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.variation import step_kinds, with_fitting
from paxos_des.search.shrinking.cuts import without_nemesis
from paxos_des.sim.choices import Random
from paxos_des.sim.delays import median_us

HURRY = 4
"""Clients retry this many times sooner, because they have to find the nodes that are ahead."""
RESTARTS_ONE_IN = 3
FIRST_UPTIME_DELAYS, UPTIME_GROWTH = 2, 1.4
"""A laggard stays up for a round trip, and then longer each time, to interrupt each stage."""


def may_lag(lasting: Scenario) -> bool:
    return "partition" in step_kinds(lasting) and not lasting.has_outages


def may_restart_alone(lasting: Scenario) -> bool:
    """Return whether nodes may crash, and do not recover their state from their peers."""
    return "crash" in step_kinds(lasting) and not may_recover(lasting.definition)


def with_laggards(lasting: Scenario, seed: int) -> Scenario | None:
    """Return the scenario of a liveness run, if the protocol can spare a node."""
    nemesis, servers, random = lasting.nemesis, lasting.roles.servers, Random(seed, "laggards")
    assert nemesis is not None, lasting.name
    order = random.shuffled(servers)
    has_restarts = _may_restart(lasting) and Random(seed, "restarts").chance(RESTARTS_ONE_IN)
    # Just one node of a group may be ahead if other groups do the voting. Mostly, clients ask it.
    asked = [name for name in order if name in lasting.names_asked] or order
    lone = random.choice((asked[0], asked[0], asked[0], order[-1], ""))
    alone_in = group_of(lone) if lone and len(lasting.groups) > 1 and not has_restarts else None
    laggards = [name for name in order if group_of(name) == alone_in and name != lone]
    laggards += spared_together(lasting, [name for name in order if group_of(name) != alone_in])
    ahead = {group_of(name): name for name in order if name not in laggards}
    lost = spared_together(lasting, list(ahead.values()))
    unit_us = lasts_us = nemesis.lasts_us[1]
    if not lasting.sets_nemesis("lasts"):  # long enough for a failover, and then a snapshot
        lasts_us = 2 * (unit_us + random.randrange(unit_us))
    at_us = nemesis.from_us + 1 + random.randrange(unit_us)
    end_us = min(at_us + lasts_us, nemesis.until_us)
    if not (laggards and lost and at_us < end_us):
        return None
    if has_restarts:
        outages = [(at_us, end_us - at_us), *_restarts(lasting, nemesis, end_us)]
        faults = [Fault(us, "crash", (name,), span) for us, span in outages for name in laggards]
        end_us = min(sum(outages[-1]) + unit_us, nemesis.until_us) + 1
    else:
        sides = tuple(sorted(laggards)), tuple(name for name in servers if name not in laggards)
        faults = [Fault(at_us, "partition", groups=sides, duration_us=end_us - at_us)]
    faults += [Fault(end_us - 1, "leave", (name,), state="crash") for name in lost]
    keys = {"faults": tuple(faults), **_load(lasting, end_us)}
    lagging = with_fitting(without_nemesis(lasting), keys)
    return lagging if lagging.faults == keys["faults"] else None


def _may_restart(lasting: Scenario) -> bool:
    """Return whether nodes may crash in quick succession, and need no quorum to recover."""
    is_free = not (lasting.sets_nemesis("every") or lasting.sets_nemesis("until"))
    return is_free and may_restart_alone(lasting)


def _restarts(lasting: Scenario, nemesis: NemesisConfig, at_us: int) -> Iterator[tuple[int, int]]:
    """Yield the time and the duration of each brief crash."""
    down_us, unit_us = nemesis.lasts_us
    up_us = max(FIRST_UPTIME_DELAYS * median_us(lasting.delay), unit_us // 100, 1)
    while up_us < unit_us // 2 and at_us + up_us + down_us < nemesis.until_us:
        yield at_us + up_us, down_us
        at_us, up_us = at_us + up_us + down_us, ceil(UPTIME_GROWTH * up_us)


def _load(lasting: Scenario, end_us: int) -> dict[str, Any]:
    """Return keys with which clients make progress during the lag, and still ask after it."""
    think_us = 2 * end_us * lasting.clients // max(1, lasting.requests)
    wanted = {
        "think_max_us": max(lasting.think_min_us, think_us),
        "grace_period_us": max(lasting.grace_period_us, end_us),
    }
    if lasting.arrivals != "closed":
        del wanted["think_max_us"]
    if lasting.client_retries == "on" and "liveness_deadline" not in lasting.given_keys:
        wanted["request_timeout_us"] = max(1, lasting.request_timeout_us // HURRY)
    return {key: wanted[key] for key in wanted if key.removesuffix("_us") not in lasting.given_keys}
