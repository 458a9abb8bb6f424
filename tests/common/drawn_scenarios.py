"""Scenarios that Hypothesis draws, with any value of any key."""

from functools import lru_cache
from typing import Any, NamedTuple, get_args

from hypothesis import strategies as st

from paxos_des import Scenario
from paxos_des.cluster.faults.fault_budget import PERMANENT
from paxos_des.cluster.faults.nemesis import random_fault
from paxos_des.names import acceptor_name, leader_name
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.settings import Change
from paxos_des.scenario.faults import Fault, LastingState
from paxos_des.scenario.nemesis_config import DRAWN, Bounded, NemesisConfig
from paxos_des.scenario.parse import unparse_duration
from paxos_des.scenario.protocol.topology import Topology
from paxos_des.scenario.topology import has_link
from paxos_des.sim.fault_kinds import RULES, FaultKind

Keys = dict[str, Any]
"""Keys of a scenario, or of a table in it."""
Strategies = dict[str, st.SearchStrategy[Any]]
"""By key."""

VALUES_MAX = 12
_OPERATIONS: dict[str, tuple[dict[str, int], ...]] = {
    "kv": ({"put": 1, "get": 1}, {"put": 2, "get": 2, "cas": 1, "delete": 1}),
    "register": ({"write": 1, "read": 1}, {"write": 2, "read": 2, "cas": 1}),
    "list": ({"append": 1, "read": 1},),
}


@st.composite
def scenarios(draw: st.DrawFn) -> Scenario:
    """Return a strategy for scenarios in which every key takes any value that it allows, as far as
    runs stay short.

    The correct protocol passes all checks in each of them. So two things are restricted: where
    reads rely on leases, clocks are no more wrong than leases allow; and where `liveness_deadline`
    is set, all faults end, and the timers suit the delays. The simplest scenario has three
    acceptors, one leader, and one client that asks for one value.
    """
    scale = Scale(draw(_mostly(1_000, 1, 37, 100_000)), draw(_mostly(*_NO_YES)))
    acceptors = draw(_one_of(3, 1, 2, 4, 5, 6, 7, 8, 9))
    leaders = tuple(map(leader_name, range(draw(_one_of(1, 2, 3, 4)))))
    keys: Keys = {
        "name": "drawn",
        "acceptors": acceptors,
        "leaders": len(leaders),
        "failed_acceptors": min(draw(_mostly(0, 1, 2, 9)), acceptors),
        "failed_leaders": min(draw(_mostly(0, 1, 4)), len(leaders)),
        "initial_primaries": draw(
            _mostly("highest", "all", "none", leaders[:1], leaders[::-1][:2])
        ),
        **{key: draw(strategy) for key, strategy in _free_keys(scale).items()},
        **draw(_workloads(scale)),
        **draw(_NO_REQUESTS),
    }
    keys["request_timeout_max_us"] = draw(_one_of(0, 1, 4)) * keys["request_timeout_us"]
    keys |= _ordered("backoff", draw(scale.time(10, 1, 1_000)), draw(scale.time(50, 1, 1_000)))
    keys["reconfigurations"] = draw(_changes(acceptors, keys["standby_acceptors"], scale))
    if keys["reconfigurations"] or draw(_COIN):
        keys["reconfiguration_lag"] = draw(_one_of(1, 2, 10, 10**6))
    else:
        keys["quorums"] = draw(_quorums(acceptors))
    if keys["state_machine"] != "none":
        keys["snapshot_interval"] = draw(_mostly("never", 1, 3, 10))
        if keys["phase1"] == "stable" and draw(_COIN):
            keys |= {"reads": "lease", "max_clock_drift": min(keys["max_clock_drift"], 0.5)}
    if acceptors % 2 == 0:
        keys["failed_nodes"] = {
            role: keys.pop(f"failed_{role}s") for role in ("acceptor", "leader")
        }
    if acceptors % 4 == 0 and not scale.is_live:
        keys["client_retries"] = "off"
        keys["given_up"] = draw(st.sampled_from(["counted", "replaced"]))
    keys |= draw(_loads(keys, scale))
    scenario = Scenario(**keys)
    return scenario.replace(**draw(_keys_with_names(scenario, scale)))


@lru_cache(maxsize=4_096, typed=True)  # True is not 1
def _one_of(*values: Any) -> st.SearchStrategy[Any]:  # noqa: ANN401 - of any type
    """Return a strategy for any of some values; the first is the simplest."""
    return st.sampled_from(values)


def _mostly(usual: Any, *others: Any) -> st.SearchStrategy[Any]:  # noqa: ANN401 - likewise
    """Return a strategy for a usual value or, one time in five, for others. If every key were
    unusual, nothing would be chosen.
    """
    return _one_of(*[usual] * (4 * len(others)), *others)


def _tables(keys: Strategies) -> st.SearchStrategy[Keys]:
    """Return a strategy for tables with these keys.

    `fixed_dictionaries` would also draw an order of the keys, which takes as long again.
    """
    return st.builds(dict, **keys)


_NO_YES = (False, True)
_NO_REQUESTS = st.sampled_from([*[{}] * 18, {"requests": 0}, {"requests": 0, "clients": 0}])
_COIN, _RARELY = _one_of(*_NO_YES), _mostly(*_NO_YES)


class Scale(NamedTuple):
    """How long things take in a scenario: with a larger unit, a run takes longer, and has as many
    events.

    Attributes
    ----------
    is_live
        `liveness_deadline` is set, so the timers have to suit the delays.
    """

    unit_us: int
    is_live: bool

    def time(self, usual: int, shortest: int, longest: int) -> st.SearchStrategy[int]:
        """Return a strategy for times in microseconds: so many units, where all orders of
        magnitude are equally likely.
        """
        if self.is_live:
            return _one_of(usual * self.unit_us)
        steps = [step * 10**power for power in range(6) for step in (1, 2, 5)]
        times = [shortest, *(step for step in steps if shortest < step < longest), longest]
        return _mostly(*(time * self.unit_us for time in (usual, *times)))

    def delay(self, usual: int, longest: int) -> st.SearchStrategy[str]:
        """Return a strategy for delays of every distribution."""
        units = (usual, 2 * usual, longest)
        low, middle, high = (unparse_duration(time * self.unit_us) for time in units)
        return _one_of(
            low,
            "0us",
            f"uniform {low} {high}",
            f"exponential {low}",
            f"exponential {middle} {low}",
            f"lognormal {low} 0.5",
            f"bimodal {low} {high} 0.1",
            f"quantiles 0:{low} 0.5:{middle} 1:{high}",
            f"samples round-trip {high} {middle} {middle} {low}",
        )


@lru_cache(maxsize=16)
def _free_keys(scale: Scale) -> Strategies:
    """Return strategies for keys of which each may have any value, whatever the others have."""
    time, unit_us = scale.time, scale.unit_us
    keys = {
        "standby_acceptors": _mostly(0, 1, 2, 5),
        "phase1": _one_of("stable", "per-slot"),
        "window": _mostly(100, 1, 2, 10**7),
        "batch_size": _one_of(1, 1, 2, 3, 10_000),
        "batch_wait_us": time(5, 0, 1_000),
        "max_slots": _mostly("unbounded", 1, 5, 20, 10**7),
        "heartbeats": _mostly("on", "off"),
        "heartbeat_interval_us": time(30, 10, 10_000),
        "heartbeat_timeout": time(100, 10, 10_000).map(unparse_duration)
        | _one_of(f"uniform {unparse_duration(80 * unit_us)} {unparse_duration(160 * unit_us)}"),
        "elections": _one_of("highest-index", "highest-ballot"),
        "check_quorum": _one_of("off", "on"),
        "retransmit_timeout_us": time(50, 10, 10_000),
        "request_timeout_us": time(100, 10, 10_000),
        "retry_jitter": _mostly(0, 0.1, 1),
        "default_seed": _mostly(None, 0, 5),
        "failed_at_us": _one_of(0, 0, 5 * unit_us, 70 * unit_us),  # before every horizon
        "failed_for_us": _mostly(None, unit_us, 100 * unit_us),
        "fault_jitter_us": _mostly(0, 20 * unit_us),
        "failed_order": _one_of("index", "nearest", "farthest", "random"),
        "failure_probability": _mostly(0, 0.3, 1),
        "gap_timeout_us": time(50, 10, 10_000),
        "catch_up_interval_us": time(50, 10, 10_000),
        "catch_up_batch": _mostly(500, 1, 2, 10**6),
        "peer_timeout_us": time(500, 10, 10_000),
        "lease_duration_us": time(100, 10, 10_000),
        "max_clock_drift": _mostly(0.01, 0, 0.2, 1),
        "pump": _mostly("plain", "adversarial"),
        "pump_wait_us": time(5, 1, 100),
        "pump_skip": _mostly(0.05, 0, 0.5),
        "delay": scale.delay(2, 10),
        "intra_region_delay_us": time(1, 0, 10),
        "drop": _mostly(0, 0.05, 0.2, 1),
        "duplicate": _mostly(0, 0.05, 0.2, 1),
        "disks": _one_of("as-needed", "on"),
        "fsync": _mostly(
            "0us", unparse_duration(unit_us), f"exponential {unparse_duration(5 * unit_us)}"
        ),
        "disk_faults": st.sampled_from(({}, {"torn": 0.5}, {"torn": 1.0, "lost_names": 0.5})),
        "horizon_us": time(1_000, 100, 2_000),
        "grace_period_us": time(0, 1, 100),
        "stop_when": _one_of("learned", "answered", "horizon"),
    }
    if scale.is_live:
        keys |= {
            "max_slots": st.just("unbounded"),
            "heartbeats": st.just("on"),
            "pump": st.just("plain"),
            "drop": _mostly(0, 0.05, 0.2),
            "horizon_us": st.just(_LIVE_HORIZON * unit_us),
            "stop_when": _one_of("learned", "answered"),  # the horizon is far away
        }
    return keys


_LIVE_HORIZON, _LIVE_WITHIN, _LIVE_FAULTS = 30_000, 10_000, 1_000
"""In units: the horizon, `liveness_deadline`, and how long faults may begin."""


@st.composite
def _workloads(draw: st.DrawFn, scale: Scale) -> Keys:
    replica = draw(_one_of("none", *_OPERATIONS))
    keys: Keys = {
        "clients": draw(_mostly(1, 2, 3)),
        "requests": draw(st.integers(1, VALUES_MAX)),
        "max_in_flight": draw(_one_of("all", 1, 2, 10**7)),
        "first_contact": draw(_one_of("highest", "own", "spread", "leader-0")),
        "state_machine": replica,
        "operations": draw(st.sampled_from(("puts", *_OPERATIONS.get(replica, ())))),
        "key_count": 1,
        "arrivals": draw(_one_of("closed", "open")),
        "think_min_us": 0,
        "think_max_us": 0,
        **_ordered("interarrival", draw(scale.time(5, 1, 1_000)), draw(scale.time(10, 1, 1_000))),
    }
    if replica == "kv" and keys["operations"] != "puts":
        keys["key_count"] = draw(st.integers(1, 3))
    if keys["arrivals"] == "closed" and keys["max_in_flight"] != "all":
        keys |= _ordered("think", draw(scale.time(0, 1, 100)), draw(scale.time(5, 1, 100)))
    return keys


@st.composite
def _loads(draw: st.DrawFn, others: Keys, scale: Scale) -> Keys:
    """Draw ordered links, bandwidth, processor time and Poisson arrivals, as other keys allow."""
    keys: Keys = {}
    if others["pump"] == "plain" and draw(_COIN):
        keys |= {"transport": "ordered", "transport_retry_us": draw(scale.time(5, 1, 1_000))}
    if others["arrivals"] == "open" and draw(_COIN):
        keys |= {"arrivals": "poisson", "arrival_rate": 10**6 / draw(scale.time(7, 1, 1_000))}
    bytes_per_unit = 10**5 if scale.is_live else 100
    keys["bandwidth"] = draw(_mostly("unlimited", f"{bytes_per_unit * 10**6 // scale.unit_us}B/s"))
    cost = unparse_duration(scale.unit_us // 10 if scale.is_live else scale.unit_us)
    costs = ("0us", "0us", cost, f"uniform 0us {cost}", {"leader-*": cost})
    return keys | {key: draw(st.sampled_from(costs)) for key in ("receive_cost", "send_cost")}


def _ordered(key: str, one_us: int, other_us: int) -> Keys:
    """Return the two ends of a range of times."""
    return {f"{key}_min_us": min(one_us, other_us), f"{key}_max_us": max(one_us, other_us)}


@lru_cache(maxsize=16)
def _quorums(acceptors: int) -> st.SearchStrategy[str]:
    sizes = range(1, acceptors + 1)
    flexible = [
        f"flexible {one} {other}" for one in sizes for other in sizes if one + other > acceptors
    ]
    grids = [f"grid {rows} {acceptors // rows}" for rows in sizes if acceptors % rows == 0]
    return st.one_of(st.just("majority"), _one_of(*flexible), _one_of(*grids))


@st.composite
def _changes(draw: st.DrawFn, acceptors: int, spares: int, scale: Scale) -> tuple[Change, ...]:
    names = tuple(map(acceptor_name, range(acceptors + spares)))
    before = now = names[:acceptors]
    at_us, found = 0, []
    for _ in range(draw(_mostly(0, 1, 2, 3))):
        later_us = draw(_one_of(10, 0, 100)) * scale.unit_us
        if later_us:  # those of one time all change the same set
            at_us, before = at_us + later_us, now
        free = [name for name in names if name not in before]
        allowed = {
            "add": bool(free),
            "replace": bool(free and before),
            "remove": len(before) > 1,
        }
        if not any(allowed.values()):
            break
        kind = draw(_one_of(*(kind for kind in allowed if allowed[kind])))
        leaves = None if kind == "add" else draw(_one_of(*before))
        joins = None if kind == "remove" else draw(_one_of(*free))
        nodes: Keys = {"add": joins, "remove": leaves, "replace": (leaves, joins)}
        found.append(Change(at_us, **{kind: nodes[kind]}))
        now = found[-1].of(now)
    return tuple(found)


@st.composite
def _keys_with_names(draw: st.DrawFn, scenario: Scenario, scale: Scale) -> Keys:
    """Draw the keys that name nodes, and those that say when faults happen."""
    unit_us, is_live = scale
    end_us = _LIVE_FAULTS * unit_us if is_live else scenario.horizon_us
    drift = _drift(scenario, is_live=is_live)
    some = _one_of("*", "leader-*", "acceptor-*", *scenario.node_names)
    ends = {"from": some, "to": some}
    times = [unparse_duration(max(2, end_us // share)) for share in (50, 20, 10, 5, 3, 2)]
    lives = _one_of(*times, *(f"exponential {time}" for time in times))
    life = {
        "node": _one_of("leader-*", "acceptor-*", "*", *scenario.leader_names),
        "time_to_failure": lives,
        "time_to_repair": lives,
        "fault": _one_of("crash", "fail", "pause"),
    }
    short_life = _tables(life | {"until": _one_of(*times)})
    rates = _one_of(*(min(max(0.1, 1 + share * drift), 10) for share in (0, 1, -1, 0.5)))
    losses = _one_of(0.05, 0.2, 0 if is_live else 1)
    rules = {
        "clocks": _tables({"node": some, "offset": _one_of("0us", "5ms", "-1m"), "rate": rates}),
        "links": _tables(ends | {"delay": scale.delay(5, 20)})
        | _tables(ends | {"drop": losses, "duplicate": _one_of(0, 0.2, 1)}),
        "random_failures": short_life if is_live else short_life | _tables(life),
    }
    keys: Keys = {
        key: draw(st.lists(rule, min_size=1, max_size=2)) if draw(_RARELY) else []
        for key, rule in rules.items()
    }
    model = NemesisConfig(
        every_us=max(1_000, end_us // draw(_one_of(20, 2))),
        lasts_us=(max(1, end_us // 100), max(1, end_us // draw(_one_of(10, 2)))),
        by_us=(max(1, end_us // 100), max(1, end_us // 10)),
        drift=min(drift, 0.5),
        from_us=draw(_one_of(0, end_us // 4)),
        until_us=end_us * draw(_one_of(4, 3, 7)) // 8,
        kinds=draw(_one_of("all", "swarm", ("crash", "cut"))),
        bounded=draw(_one_of(*get_args(Bounded))),
        without=draw(_one_of((), ("flap", "partition ring"))),
        leaves=None if is_live else draw(_one_of(None, get_args(LastingState))),
    )
    if draw(_RARELY):
        keys["nemesis"] = model
    left_out = {*(PERMANENT if is_live else ()), *(() if scenario.clients else ("request",))}
    left_out |= {"wipe"}  # Paxos does not survive it
    left_out |= {"leave"} if is_live else set()
    left_out |= set() if scenario.transport == "ordered" else {"reset"}
    kinds = tuple(kind for kind in RULES if kind not in left_out)
    kinds += ("reset",) * 6 * ("reset" in kinds)  # few scenarios can have it
    faults = _faults(scenario.roles, model, kinds)
    keys["faults"] = draw(st.lists(faults, max_size=5)) if draw(_COIN) else []
    if keys["faults"] and not is_live and draw(_RARELY):
        step = {draw(_one_of("on", "after")): draw(_STEPS)}
        keys["faults"][0] = keys["faults"][0].to_dict() | step
    if draw(_RARELY):
        near, far = (unparse_duration(2 * unit_us * time) for time in (2, 10))
        keys["latency_matrix"] = {"Rome": {"Oslo": near}, "Oslo": {"Rome": far}}
        placed = [("*", "Rome"), (draw(some), "Oslo")]
        keys["regions"] = dict(placed if draw(_COIN) else placed[::-1])
    if is_live:
        keys["liveness_deadline"] = unparse_duration(_LIVE_WITHIN * unit_us)
        keys["faults"].append(Fault(3 * end_us, "heal-all"))
    return keys


_STEPS = st.builds(
    lambda key, name, nth: {key: name, "nth": nth},
    st.sampled_from(("handles", "sends")),
    st.sampled_from(("Prepare", "Promise", "Accept", "Accepted")),
    st.integers(1, 5),
)


def _drift(scenario: Scenario, *, is_live: bool) -> float:
    """Return how far the rates of clocks may be from 1. Safety rests on them where leases do, and
    liveness always: a timer may not fire before an answer can come.
    """
    if scenario.reads == "lease":
        return scenario.max_clock_drift
    return 0.05 if is_live else 9


@lru_cache(maxsize=256)
def _faults(
    roles: Topology, model: NemesisConfig, kinds: tuple[FaultKind, ...]
) -> st.SearchStrategy[Fault]:
    """Return a strategy for faults of any kind, also of those that no nemesis draws."""

    @st.composite
    def drawn(draw: st.DrawFn) -> Fault:
        kind, at_us = draw(_one_of(*kinds)), draw(st.integers(0, model.until_us))
        similar: FaultKind = "fail" if RULES[kind].aim == "node" else "cut"
        fault = random_fault(
            kind if kind in DRAWN else similar,
            at_us,
            roles,
            model,
            lambda _, size: draw(st.integers(0, size - 1)),
            MULTI_PAXOS.fault_mix,
        )
        if kind in DRAWN:
            return fault
        nodes = {"heal-all": (), "request": ("client-*",)}.get(kind, fault.nodes)
        return Fault(at_us, kind, nodes)

    return drawn().filter(lambda fault: has_effect(fault, roles))


def has_effect(fault: Fault, roles: Topology) -> bool:
    """Return whether a random fault affects a node, a link, or a type of message."""
    if fault.kind == "filter" and not fault.types:
        return False
    return RULES[fault.kind].aim in ("node", "all") or has_link(fault, roles)
