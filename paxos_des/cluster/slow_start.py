"""Recognizes a custom protocol that is idle until the faults have ended, so that they test nothing.

The built-in scenarios suit timeouts of a few hundred milliseconds. Many SimPy models count in
whole numbers instead, which become seconds.
"""

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.node.runtime.messages import Request
from paxos_des.node.runtime.own_methods import calls
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.time_unit import time_unit_us
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.describe import format_duration
from paxos_des.sim.event_kinds import event_of_call
from paxos_des.support.code_caches import code_cache
from paxos_des.support.diagnostic_kinds import NEARLY_ALL
from paxos_des.support.diagnostics import Diagnostic
from paxos_des.support.reachable_code import code_of

USUAL_START_US = 500_000
"""The advice scales time until the protocol starts within the length of the longest usual fault."""


class Start(NamedTuple):
    """When the nodes of a run began to work. If they never did, it is a lower bound."""

    time_us: int
    decided_us: int  # the first learned value or response; 0 if there is none
    env_users: tuple[type, ...]  # see `timeout_users`
    load_started_us: int  # the scenario's times count from here


def start_of(cluster: Cluster) -> Start | None:
    """Return when a finished run started; None if more time would not have helped."""
    roster = cluster.roster
    decided = [at for at in (roster.first_learned_us, roster.first_reply_us) if at is not None]
    contact_us = roster.first_contact_us
    if (
        decided
        and roster.first_timed_contact_us not in (None, contact_us)
        and _only_greets(cluster)
    ):
        contact_us = roster.first_timed_contact_us
    if contact_us is None:
        start_us = min(decided) if decided else _next_timer_us(cluster)
    elif decided and (roster.first_reply_us is not None or contact_us != roster.first_contact_us):
        start_us = min(contact_us, max(decided))
    else:  # a value that a node learns on its own does not test the protocol
        start_us = contact_us
    if start_us is None:
        return None
    return Start(start_us, min(decided, default=0), timeout_users(roster), cluster.load_started_us)


def _only_greets(cluster: Cluster) -> bool:
    """Return whether the nodes sent no more, before a timeout made them send, than one round trip
    to each peer for each start and each request.
    """
    names = cluster.roster.names
    starts = sum(1 + cluster.machines[name].crashes for name in names)
    causes = starts + cluster.network.sent_by_type.get(Request, 0)
    return cluster.roster.early_contacts <= 2 * len(names) * causes


def _next_timer_us(cluster: Cluster) -> int | None:
    """Return when the next timer is due, unless the nodes are meant to work without messages."""
    names, classes = cluster.roster.names, cluster.protocol.classes
    has_woken = any(cluster.machines[name].last_timer_us >= 0 for name in names)
    if has_woken and not (len(names) > 1 and any(calls(kind, "send") for kind in classes)):
        return None
    times_us = []
    for call in cluster.env.calls():
        event = event_of_call(call)
        if event is not None and event.kind == "timer" and event.node in names:
            times_us.append(call[0])
    return min(times_us, default=None)


def timeout_users(roster: Roster) -> tuple[type, ...]:
    """Return the classes for which `time_unit` makes a difference."""
    if roster.long_timeouts is False:  # only timers that always take seconds are long
        return ()
    kinds = {type(one.node): None for one in roster.runtimes.values() if one.node_env}
    return tuple(filter(_names_timeout, kinds))


@code_cache(maxsize=256)
def _names_timeout(kind: type) -> bool:
    return any(map(code_of(kind).may_use, ("timeout", "Timeout")))


def slow_start(start: Start | None, scenario: Scenario) -> Iterator[Diagnostic]:
    """Yield advice if a run started only after the faults of a scenario, or after its horizon."""
    if start is None:
        return
    nemesis = scenario.nemesis
    end_us = scenario.horizon_us if nemesis is None else nemesis.until_us
    end_us += start.load_started_us
    if start.time_us >= end_us:
        subject = "the run" if nemesis is None else "the faults"
        finding = f"the protocol was idle until {subject} had ended at {format_duration(end_us)}"
        advice = _advice(start.env_users, start.time_us, has_nemesis=nemesis is not None)
        yield Diagnostic("slow-start", "timers", f"{finding}: {advice}")


def why_faults_are_short(start: Start | None, scenario: Scenario) -> str | None:
    """Return advice if a run was not idle, but still much too slow for a scenario's faults."""
    nemesis = scenario.nemesis
    if start is None or nemesis is None:
        return None
    if start.time_us >= 2 * max(nemesis.lasts_us[1], USUAL_START_US):
        missing, time_us = "faults that last as long as the protocol's first timeout", start.time_us
    elif start.decided_us >= start.load_started_us + nemesis.until_us:
        missing, time_us = "faults during or after the first decision", start.decided_us
    else:
        return None
    return f"{missing}: {_advice(start.env_users, time_us, has_nemesis=True)}"


def _advice(env_users: tuple[type, ...], start_us: int, *, has_nemesis: bool) -> str:
    factor = 1
    while start_us > factor * USUAL_START_US:
        factor *= 10
    usual = Scenario.named("own")
    assert usual.nemesis is not None
    times_us = (usual.horizon_us, usual.nemesis.until_us, usual.nemesis.every_us)
    horizon, until, every, *lasts = (
        unparse_duration(factor * time_us) for time_us in (*times_us, *usual.nemesis.lasts_us)
    )
    keys = f"horizon={horizon}"
    if has_nemesis:
        keys += f', nemesis.until={until}, nemesis.every={every} and nemesis.lasts=["{lasts[0]}",'
        keys += f'"{lasts[1]}"]'
    if factor == 1:
        return f"set {keys}"
    if not env_users:
        return f"shorten its timers, which are in seconds, or set {keys}"
    classes = " and ".join(
        f"`class {kind.__name__}({', '.join(base.__name__ for base in kind.__bases__)}, "
        f'time_unit="{unparse_duration(max(1, time_unit_us(kind) // factor))}")`'
        for kind in env_users
    )
    if any(calls(kind, name) for kind in env_users for name in ("sleep", "set_timer", "receive")):
        classes += " (sleep, set_timer and receive always take seconds)"
    return f"shorten the unit of self.env with {classes}, or set {keys}"


def common_reason(reasons: Counter[str], runs: int) -> str | None:
    """Return the most frequent advice, if nearly all runs have some."""
    if not runs or reasons.total() < NEARLY_ALL * runs:
        return None
    return max(sorted(reasons), key=reasons.__getitem__)
