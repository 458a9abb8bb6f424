"""Checks of a scenario's keys against each other. The type of each key says what it allows alone.

A scenario with `liveness_deadline` must let the cluster make progress in the end, so its faults
that are never undone are computed here.
"""

from collections.abc import Callable, Collection, Iterable, Iterator
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING

from paxos_des.checks.check import VoterSet
from paxos_des.errors import ScenarioError
from paxos_des.names import NodeId, group_of
from paxos_des.node.runtime.commands import freeze
from paxos_des.node.values import same_value
from paxos_des.scenario.costs import patterns_of
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.keys import CommonKeys
from paxos_des.scenario.latency_matrix import region_of_nodes
from paxos_des.scenario.node_params import check_params
from paxos_des.scenario.parse import located, reject, reject_missing, unparse_duration
from paxos_des.scenario.rules import unparse
from paxos_des.scenario.script_rules import check_scripted_fault, possible_takers
from paxos_des.scenario.topology import check_fault_target, check_type_names, require_known
from paxos_des.sim.choices import canonical_json
from paxos_des.sim.delays import Constant

if TYPE_CHECKING:
    from paxos_des.scenario.scenario import Scenario


def validate(it: "Scenario") -> None:
    """Refuse a scenario whose values contradict each other. The error begins with a key."""
    check_value("intra_region_delay", lambda: Constant(it.intra_region_delay_us))
    it.definition.validate(it)
    check_value("failed_nodes", lambda: it.failed_groups)
    _check_contradictions(it)
    _check_operations(it)
    _check_declared_operations(it)
    if it.params:
        check_params(it.params, it.definition.classes)
    _check_names(it)
    _check_faults(it)


def _check_contradictions(it: "Scenario") -> None:
    rules = [
        (it.pump_skip == 1, "pump_skip", "a number below 1, or no message is delivered"),
        (it.pump == "adversarial" and it.liveness_deadline_us is not None,
         "pump", "plain, where liveness_deadline is set: the other one has no longest delay"),
        (it.pump == "adversarial" and it.transport == "ordered",
         "pump", "plain with transport = 'ordered': the other one reorders messages"),
        (it.arrivals != "poisson" and it.arrival_rate != CommonKeys.arrival_rate,
         "arrival_rate", "no rate without arrivals = 'poisson'"),
        (it.transport != "ordered" and _may_reset(it),
         "transport", "ordered for the fault reset: other links have no connections"),
        (it.requests and not it.clients, "clients", f"1 or more, to send {it.requests} requests"),
        (it.key_count > 1 and (it.state_machine != "kv" or not it.operations.weights),
         "key_count", "1, except for the state machine 'kv' with a table of operations"),
        (it.think_max_us and it.arrivals != "closed",
         "think_max_us", "0us with open arrivals: they do not wait"),
        (it.think_max_us and it.max_in_flight == "all",
         "think_max_us", "0us with all requests in flight at once: nobody waits for an answer"),
        (0 < it.request_timeout_max_us < it.request_timeout_us, "request_timeout_max_us",
         f"0us, or from request_timeout, which is {unparse_duration(it.request_timeout_us)}"),
    ]  # fmt: skip
    check_rules(it, rules, ranges=("think", "interarrival"))


def _may_reset(it: "Scenario") -> bool:
    drawn = () if it.nemesis is None else it.nemesis.may_draw
    return "reset" in (*drawn, *(fault.kind for fault in it.faults))


def check_value(key: str, make: Callable[[], object]) -> None:
    """Make something from the value of a key. If that is refused, the error names the key."""
    try:
        make()
    except ScenarioError as error:
        said = str(error).removeprefix(f"{key}: ").removeprefix("delay: ")
        raise ScenarioError(located(key, said)) from None


def check_rules(
    it: object, found: Iterable[tuple[object, str, str]], ranges: tuple[str, ...]
) -> None:
    """Refuse the first key that is wrong. Each rule says whether it is, the key, and what is
    allowed. `ranges` are keys with a `_min` and a `_max`.
    """
    rules = list(found)
    for key in ranges:
        most_us = getattr(it, f"{key}_max_us")
        allowed = f"at most {key}_max, which is {unparse_duration(most_us)}"
        rules.append((getattr(it, f"{key}_min_us") > most_us, f"{key}_min_us", allowed))
    for is_wrong, key, allowed in rules:
        if is_wrong:
            reject(key.removesuffix("_us"), unparse(key, getattr(it, key)), allowed)


def _check_declared_operations(it: "Scenario") -> None:
    """Refuse operations of a protocol's classes that clients would never ask for."""
    operations = it.definition.declared.operations
    if callable(operations):
        for kind in it.definition.classes:
            if kind.operations and kind.operations != operations:
                reject(
                    f"{kind.__name__}.operations", kind.operations, "none, as a function draws them"
                )
        return
    by_text: dict[str, object] = {}  # a schedule names an operation by its JSON
    for one in operations:
        try:
            other = by_text.setdefault(canonical_json(freeze(one)), one)
        except ValueError:
            if not it.requests or it.operations.weights:
                continue  # no client asks for it
            allowed = "texts, integers within ±2**53, bools, None, and tuples of these"
            reject("operations", one, allowed)
        if not same_value(one, other):
            allowed = "named tuples that differ in more than their class: add a field with a name"
            reject("operations", (one, other), allowed)


def _check_operations(it: "Scenario") -> None:
    known = _OPERATIONS.get(it.state_machine, ())
    weights = it.operations.weights
    if weights and not known:
        reject("operations", dict(weights), "'puts' where there is no state_machine")
    for name, _ in weights:
        if name not in known:
            allowed = f"one of {', '.join(known)} with the state machine {it.state_machine!r}"
            reject("operations", name, allowed)


_OPERATIONS = {
    "kv": ("put", "get", "cas", "delete"),
    "register": ("write", "read", "cas"),
    "list": ("append", "read"),
}


def _check_names(it: "Scenario") -> None:
    contacts = ("highest", "spread", "own", *it.leader_names)
    require_known("first_contact", it.first_contact, contacts)
    patterns = {
        "links": [name for rule in it.links for name in (rule.source, rule.target)],
        "receive_cost": patterns_of(it.receive_cost),
        "send_cost": patterns_of(it.send_cost),
        "clocks": [rule.node for rule in it.clocks],
        "random_failures": [rule.node for rule in it.random_failures],
    }
    for key, names in patterns.items():
        for name in names:
            if not any(fnmatchcase(node, name) for node in it.node_names):
                reject(key, name, "a pattern that matches some node")
    region_of_nodes(it.regions, it.node_names, it.latency_matrix, "regions")


def _check_faults(it: "Scenario") -> None:
    for fault in it.faults:
        if fault.is_scripted:
            check_scripted_fault(it, fault)
        else:
            check_fault_target(fault, it.roles, "faults")
        check_type_names(fault.types, it.definition, "faults")
    for rule in it.random_failures:
        check_fault_target(Fault(0, rule.fault, (rule.node,)), it.roles, "random_failures")
    if it.nemesis is not None and it.nemesis.until_us >= it.horizon_us:
        allowed = f"a time before the horizon, {unparse_duration(it.horizon_us)}, or it never heals"
        reject("nemesis, until", unparse_duration(it.nemesis.until_us), allowed)
    is_judged = it.nemesis is None or it.nemesis.bounded != "no"
    if it.liveness_deadline_us is not None and is_judged:
        for fault in endless_faults(it, ()).values() if it.has_script else ():
            if fault.kind == "hold-timers":
                why = "liveness_deadline is set, and progress may need timers"
                reject("faults", str(fault), f"a duration, or healing: {why}")
        has_steps = any(fault.trigger for fault in it.faults)
        for failed in (it.roles.voters,) if it.failure_probability else it.possible_failed:
            for turn in range(len(it.roles.servers) if has_steps else 1):
                _check_quorum_remains(it, failed, turn)
        _check_horizon(it, it.liveness_deadline_us)


def _may_block(fault: Fault) -> bool:
    """Return whether a fault stops nodes, messages or timers until it is ended."""
    rule = fault.rule
    if rule.stops:
        return not (rule.restarts or rule.repeats)
    return fault.kind in ("cut", "partition", "hold", "leave", "hold-timers")


def endless_faults(
    it: "Scenario", failed: Iterable[NodeId], turn: int = 0
) -> dict[tuple[str, tuple[NodeId, ...]], Fault]:
    """Return the scenario's own faults that stop nodes or messages for good, by kind and place.

    Nobody knows who will be primary, so the highest leader stands for it. A step may come at any
    time, or never: a fault that begins at one is the last, and none ends at one.
    """
    roles, primary = it.roles, it.leader_names[-1]
    lasting: dict[tuple[str, tuple[NodeId, ...]], Fault] = {}
    failures = (Fault(it.failed_at_us, "fail", (name,)) for name in failed)
    healed = () if it.nemesis is None else (Fault(it.nemesis.until_us, "heal-all"),)
    timed = (*failures, *(one for one in it.faults if one.trigger is None), *healed)
    for fault in (*sorted(timed, key=lambda one: one.at_us), *_at_steps(it, turn)):
        if fault.kind == "heal-all":
            lasting.clear()
        elif ends := fault.rule.ends:
            places = set(roles.places(fault, primary))
            for (kind, place), one in tuple(lasting.items()):
                if place in places and one.ends_like in ends:
                    del lasting[kind, place]
        elif _may_block(fault) and fault.duration_us is None:
            lasting |= {(fault.kind, place): fault for place in roles.places(fault, primary)}
    return lasting


def _at_steps(it: "Scenario", turn: int) -> Iterator[Fault]:
    """Yield the lasting faults that steps may begin. The nodes take these steps in turn."""
    stepped = (one for one in it.faults if one.trigger is not None and _may_block(one))
    for number, fault in enumerate(stepped, turn):
        assert fault.trigger is not None
        nodes = possible_takers(it, fault.trigger)
        is_single = fault.trigger.nth != "every"
        yield from map(fault.taken_by, (nodes[number % len(nodes)],) if is_single else nodes)


def _check_quorum_remains(it: "Scenario", failed: Iterable[NodeId], turn: int) -> None:
    """Refuse a deadline for liveness if faults that nothing ends leave no node with a quorum."""
    lasting = endless_faults(it, failed, turn)
    if not lasting:
        return
    last = [*lasting.values()][-1]
    is_given = last in (*it.faults, *_at_steps(it, turn))
    if it.nemesis is not None and it.nemesis.leaves:
        why = "nemesis.leaves takes all nodes that the protocol can spare"
        if is_given:
            reject("faults", str(last), f"a fault with a duration: {why}")
        reject(
            "failed_at", unparse_duration(it.failed_at_us), f"a time before nemesis.until: {why}"
        )
    down = {place for _, place in lasting}

    def has_quorum(leader: NodeId, voters: VoterSet) -> bool:
        reached = [
            name
            for name in voters.members
            if down.isdisjoint(((leader,), (name,), (leader, name), (name, leader)))
        ]
        return voters.can_progress(reached)

    for voters in it.definition.voter_sets(it):
        if not any(has_quorum(leader, voters) for leader in it.leader_names):
            why = "liveness_deadline is set, and no quorum is left"
            if it.definition.kinds:
                why += " (a class that needs fewer nodes says so with nodes_needed)"
            if is_given:
                if any(one.trigger for one in it.faults):
                    why += "; a fault at a step needs the duration"
                reject("faults", str(last), f"a duration, or healing: {why}")
            group = group_of(voters.members[0] if _has_leader(it, down) else it.leader_names[0])
            key = f"failed_{group}s" if getattr(it, f"failed_{group}s", 0) else "failed_nodes"
            key, less = ("failure_probability", "0") if it.failure_probability else (key, "fewer")
            reject(key, unparse(key, getattr(it, key)), f"{less}: {why}")


def _has_leader(it: "Scenario", down: Collection[tuple[NodeId, ...]]) -> bool:
    return any((name,) not in down for name in it.leader_names)


def _check_horizon(it: "Scenario", deadline_us: int) -> None:
    """Refuse a horizon that comes before the deadline for liveness."""
    ends_us = [0 if it.nemesis is None else it.nemesis.until_us]
    ends_us.append(it.failed_at_us if it.may_fail_nodes else 0)
    ends_us += [fault.at_us + fault.length_us for fault in it.faults]
    for rule in it.random_failures:
        if rule.end_us is None:
            allowed = "a time: liveness_deadline is set, and random_failures would go on"
            reject_missing("random_failures, until", allowed)
        ends_us.append(rule.end_us)
    least_us = max(ends_us) + deadline_us
    if it.horizon_us < least_us:
        allowed = (
            f"{unparse_duration(least_us)} or later: liveness_deadline after the last fault is over"
        )
        reject("horizon", unparse_duration(it.horizon_us), allowed)
