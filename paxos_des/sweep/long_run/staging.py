"""Estimates the downtime per year, when `random_failures` are too rare for a short run to meet.

An *outage* lasts from a failure until all nodes are up again. Its *peak* is the set of nodes that
are down at its first repair. The yearly rate of each peak is known exactly, and so is the share of
time for which each set of nodes is down. So one extra run for each seed stages one outage of each
kind, and weights it by the rate of that kind (stratified sampling):

- the leader fails; another node fails
- two nodes fail and leave a quorum; three nodes; and so on
- the quorum is lost

After its peak, an outage takes its natural course. Each state lasts for a time drawn from its true
distribution, but is cut short once the cluster is calm. The simulated time counts as measured, and
the skipped time as the cluster was when it was skipped. Each run gives a whole estimate, so runs
remain the units of all intervals.

A request counts for the moment at which its deadline passes, so it depends only on earlier faults.
"""

# ruff: noqa: ANN401, PLR0911
from collections import defaultdict
from collections.abc import Generator
from dataclasses import dataclass
from itertools import combinations
from math import ceil, inf, prod
from random import Random
from typing import Any

from msgspec.structs import replace

from paxos_des.cluster.cluster import Cluster, once_per_scenario
from paxos_des.cluster.faults.fault_injector import NEMESIS, NOTHING
from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import InputError
from paxos_des.names import NodeId
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.rules import FailureRepairRule
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.topology import life_of
from paxos_des.sim.choices import ChoiceKey, canonical_json
from paxos_des.sim.delays import ALL, Exponential, quantile_function
from paxos_des.sim.events import CompleteEvent, InvokeEvent
from paxos_des.sweep.leadership import Nodes
from paxos_des.sweep.long_run.columns import (
    DOUBT,
    DOWNTIME,
    PARTS,
    PER_FAILOVER,
    UNSEEN_BRIEF,
    UNSEEN_STALL,
    YEAR_US,
)
from paxos_des.sweep.service import RequestId, request_id

RARE_US = 600_000_000
"""Failures are rare if every mean time to failure is at least this long."""
NODES_MAX, ALL_UP_MIN, LEFT_OUT_MAX, ROUNDS, CALM_REQUESTS = 14, 0.25, 0.005, 2, 10
REQUESTS_MAX = 100_000
"""The most that a failure file allows."""
LONG_CALM, PATIENCE = 4, 20
"""In horizons: how long the first round watches a calm cluster, and how long a stall may last."""
_FAILURES: dict[str, Any] = {"wipe": "crash"}
_REPAIRS: dict[str, Any] = {
    "crash": ["restart"],
    "fail": ["heal"],
    "pause": ["resume"],
    "wipe": ["restart", "wipe"],
}

Down = frozenset[NodeId]
Kind = tuple[int, bool]
"""How many nodes are down, and whether the others are a quorum."""
Process = Generator[Any, Any, Any]
ALL_UP: Down = frozenset()


def has_rare_failures(scenario: Scenario) -> bool:
    return bool(scenario.random_failures) and all(
        rule.until_us is None and rule.start != "up" and _mean_us(rule.time_to_failure) >= RARE_US
        for rule in scenario.random_failures
    )


def obstacle(it: Scenario) -> str | None:
    """Return why the downtime of a scenario with rare failures cannot be estimated, if so."""
    rules = _rules(it)
    times = [at for one in rules.values() for at in (one.time_to_failure, one.time_to_repair)]
    others = [one for one in times if not isinstance(one, Exponential) or one.minimum_us]
    if not (it.total_requests and it.definition.client_habits.gets_answers):
        return "no client waits for answers"
    if it.arrivals == "closed" or it.max_in_flight != "all":
        return "the clients wait for answers before they ask again (set arrivals=poisson)"
    if it.faults or it.nemesis or it.may_fail_nodes or it.operator_names:
        return "the scenario has other faults or reconfigurations, whose yearly rate is unknown"
    if clients := sorted(rules.keys() & it.client_names):
        return f"{clients[0]} fails too (name only the servers)"
    if len(rules) > NODES_MAX:
        return f"more than {NODES_MAX} nodes can fail"
    if any(quantile_function(one).sample(ALL // 20) < PATIENCE * it.horizon_us for one in others):
        return f"times of less than {PATIENCE} horizons must be exponential"
    if _chain(it).shares[ALL_UP] < ALL_UP_MIN:
        return "some node is down most of the time"
    return None


def simulate_long_run(
    scenario: Scenario, seed: int, deadline_us: int, checks: Any, extend: Any = None
) -> tuple[Run, dict[str, Any]]:
    """Return a run with one outage of each kind, and its columns unless it has a violation."""
    tours: list[_Tour] = []
    never = tuple(replace(one, until_us=1, start="up") for one in scenario.random_failures)
    endless = scenario.derive(
        random_failures=never, stop_when="horizon", horizon_us=86_400_000_000, requests=REQUESTS_MAX
    )

    def add_tour(cluster: Cluster) -> None:
        if extend is not None:
            extend(cluster)
        tours.append(_Tour(cluster, scenario, seed, deadline_us))

    run = simulate(endless, seed=seed, record="nothing", checks=checks, extend=add_tour)
    return run, {} if run.first_violation else tours[0].columns()


def _mean_us(delay: Any) -> float:
    return float(quantile_function(delay).mean_us)


def _rules(it: Scenario) -> dict[NodeId, FailureRepairRule]:
    found = {name: life_of(it.random_failures, it.roles, name) for name in it.node_names}
    return {name: rule for name, rule in found.items() if rule is not None}


class _Chain:
    """The Markov chain of the set of nodes that are down. Rates are per µs."""

    def __init__(self, it: Scenario) -> None:
        self.rules = _rules(it)
        self.failure = {name: 1 / _mean_us(one.time_to_failure) for name, one in self.rules.items()}
        self.repair = {name: 1 / _mean_us(one.time_to_repair) for name, one in self.rules.items()}
        all_up = prod(rate / (rate + self.failure[name]) for name, rate in self.repair.items())
        self.shares: dict[Down, float] = {}  # of all time
        self.before_repair: dict[Down, float] = {}  # the part before an outage's first repair
        self.kinds: dict[Down, Kind] = {}
        self.peaks: dict[Kind, dict[Down, float]] = defaultdict(dict)  # the rate of each
        voters, asked = it.definition.voter_sets(it), {*(it.names_asked or it.leader_names)}
        for size in range(len(self.rules) + 1):
            for names in combinations(self.rules, size):
                down = frozenset(names)
                odds = prod(self.failure[name] / self.repair[name] for name in names)
                has_quorum = not asked <= down and all(
                    one.can_progress([name for name in one.members if name not in down])
                    for one in voters
                )
                self.shares[down], self.kinds[down] = all_up * odds, (size, has_quorum)
                entered = sum(self.last_failures(down).values())
                share = entered / sum(self.rates(down).values()) if down else all_up
                self.before_repair[down] = share
                self.peaks[size, has_quorum][down] = share * sum(
                    map(self.repair.__getitem__, names)
                )

    def rates(self, down: Down) -> dict[NodeId, float]:
        return {name: (self.repair if name in down else self.failure)[name] for name in self.rules}

    def last_failures(self, down: Down) -> dict[NodeId, float]:
        """Return at which rate each node is the one that completes a set, before any repair."""
        return {one: self.before_repair[down - {one}] * self.failure[one] for one in sorted(down)}


@once_per_scenario
def _chain(scenario: Scenario) -> _Chain:
    return _Chain(scenario)


@dataclass
class _Stay:
    """The simulated part of the time between two failures or repairs."""

    down: Down
    rate: float  # of the stays that it stands for
    is_after_repair: bool
    requests: int = 0
    late: int = 0
    rest: float | None = None  # the late share of the time that was skipped, if any


class _Tour:
    """Leads a cluster through its outages."""

    def __init__(self, cluster: Cluster, scenario: Scenario, seed: int, deadline_us: int) -> None:
        self._cluster, self._env, self._nodes = cluster, cluster.env, Nodes(cluster)
        self._chain, self._random = _chain(scenario), Random(seed)  # noqa: S311 - no secret
        self._horizon_us, self._deadline_us = scenario.horizon_us, deadline_us
        self._pending: set[RequestId] = set()
        self._outcomes: list[tuple[int, bool]] = []  # at each deadline, whether it was missed
        self._stays: list[_Stay] = []
        self._failovers: list[int] = []
        self._background, self._faults, self._is_dead = 0.0, 0, False
        self._began_us = self._ended_us = 0
        self._doubt: str | None = None
        cluster.trace.observe(InvokeEvent, self._on_invoke)
        cluster.trace.observe(CompleteEvent, self._on_complete)
        cluster.env.process(self._lead())

    def _on_invoke(self, entry: InvokeEvent) -> None:
        self._pending.add(name := request_id(entry.command))
        self._env.call_at(entry.time_us + self._deadline_us, self._on_deadline, name)

    def _on_complete(self, entry: CompleteEvent) -> None:
        if entry.outcome == "ok":
            self._pending.discard(request_id(entry.command))

    def _on_deadline(self, name: RequestId) -> None:
        self._outcomes.append((self._env.now, name in self._pending))
        if len(self._outcomes) > 0.9 * REQUESTS_MAX:
            self._env.stop()

    def _draw[T](self, weights: dict[T, float]) -> T:
        return self._random.choices([*weights], [*weights.values()])[0]

    def _lead(self) -> Process:
        yield self._env.timeout(self._deadline_us)
        self._outcomes.clear()  # they are of the warm start
        self._began_us = self._env.now
        while self._env.now < self._began_us + self._horizon_us or not self._outcomes:
            yield self._env.timeout(self._horizon_us)
        self._background = sum(late for _, late in self._outcomes) / len(self._outcomes)
        yield from self._single_failures()
        yield from self._multiple_failures()
        self._ended_us = self._env.now
        self._env.stop()

    def _single_failures(self) -> Process:
        """Each step stands for the same length of time, so a leader on a better machine survives
        more steps. The first steps only bring about a leader as after a long history.
        """
        peaks = self._chain.peaks[1, True] | self._chain.peaks[1, False]
        top, candidates = max(peaks.values()), {*self._cluster.scenario.leader_names}
        terms = [top / rate for down, rate in peaks.items() if down <= candidates] or [1]
        steps = round(sum(terms) / len(terms))  # of a round, in which about one leader fails
        for step in range(-self._random.randint(1, round(sum(terms))), ROUNDS * steps):
            calm = LONG_CALM if 0 <= step < steps else 1
            if self._random.random() * top < peaks.get(self._leader(), 0):
                first, rate = len(self._stays), top / (ROUNDS * steps) if step >= 0 else 0
                yield from self._outage(self._leader(), rate, calm)
                self._failovers += [one.late for one in self._stays[first : first + 1] if rate]
            others = {down: rate for down, rate in peaks.items() if down != self._leader()}
            if others and step >= 0 and (step + 1) % steps == 0:
                yield from self._outage(self._draw(others), sum(others.values()) / ROUNDS, calm)

    def _leader(self) -> Down:
        return frozenset(sorted(self._nodes.leaders)[:1])

    def _multiple_failures(self) -> Process:
        """Once a lost quorum has stopped the service, leave out the rare outages that are worse."""
        rates = {kind: sum(peaks.values()) for kind, peaks in self._chain.peaks.items()}
        kinds = sorted((one for one in rates if one[0] > 1), key=lambda one: (not one[1], one[0]))
        while kinds and not self._is_dead:
            kind, first = kinds.pop(0), len(self._stays)
            yield from self._outage(self._draw(self._chain.peaks[kind]), rates[kind], 1)
            is_stopped = not kind[1] and self._stays[first + kind[0] - 1].rest in (1, None)
            if is_stopped and sum(map(rates.__getitem__, kinds)) < LEFT_OUT_MAX * sum(
                rates.values()
            ):
                return

    def _outage(self, peak: Down, rate: float, calm: int) -> Process:
        order: list[NodeId] = []
        chain, down = self._chain, ALL_UP
        while rest := peak.difference(order):
            order.append(self._draw(chain.last_failures(rest)))
        order += [self._draw({name: chain.repair[name] for name in sorted(peak)})]
        order[:-1] = reversed(order[:-1])
        while not self._is_dead and (order or down):
            node = order.pop(0) if order else self._draw(chain.rates(down))
            fault = chain.rules[node].fault
            for action in _REPAIRS[fault] if node in down else [_FAILURES.get(fault, fault)]:
                self._apply(Fault(self._env.now, action, (node,)))
            self._stays.append(stay := _Stay(down ^ {node}, rate, is_after_repair=node in down))
            yield from self._watch(stay, calm)
            down = stay.down
            if not down and stay.rest == 1:
                self._is_dead = True
                names = " and ".join(sorted(peak))
                self._doubt = f"after an outage of {names}, all nodes were back but did not serve"

    def _apply(self, fault: Fault) -> None:
        """Make it a choice, so that a failure file has it."""
        self._faults += 1
        key = ChoiceKey("fault", (NEMESIS,), canonical_json({"outage": self._faults}), 1)
        self._cluster.choices.resolve(key, fault.to_text(), NOTHING)
        self._cluster.injector().apply(fault, is_of_scenario=True)
        if process := self._cluster.random_failures:
            process.failed.update(self._chain.rules)  # so the rules are not reported as idle

    def _watch(self, stay: _Stay, calm: int) -> Process:
        """Wait until the next failure or repair is due, or the rest of the time can be skipped."""
        env, horizon_us, first = self._env, self._horizon_us, len(self._outcomes)
        rate = sum(self._chain.rates(stay.down).values())
        due_us = env.now + self._random.expovariate(rate) if stay.down else inf
        calm_us = env.now + self._deadline_us
        patience_us = (PATIENCE if self._chain.kinds[stay.down][1] else LONG_CALM) * horizon_us
        limit_us, seen, in_time = calm_us + patience_us, first, 0
        while env.now < due_us and stay.rest is None:
            # Random steps let the next fault meet periodic timers at any phase.
            step_us = min(self._random.random() * horizon_us / 3, due_us - env.now)
            yield env.timeout(ceil(step_us))
            for at_us, is_late in self._outcomes[seen:]:
                if is_late and at_us - calm_us > horizon_us and in_time >= CALM_REQUESTS:
                    self._doubt = "requests were late again after a calm horizon (raise horizon)"
                calm_us = max(calm_us, at_us) if is_late else calm_us
                in_time = 0 if is_late else in_time + 1
            seen = len(self._outcomes)
            if env.now - calm_us >= calm * horizon_us and in_time >= CALM_REQUESTS:
                stay.rest = self._background
            elif env.now >= limit_us and seen - first >= 2 * CALM_REQUESTS:
                last = [is_late for _, is_late in self._outcomes[(first + seen) // 2 :]]
                stay.rest = sum(last) / len(last)
        stay.requests, stay.late = seen - first, sum(late for _, late in self._outcomes[first:])

    def columns(self) -> dict[str, Any]:
        if not self._ended_us:
            message = "random_failures: the load is too high to simulate a run's outages; lower it"
            raise InputError(message)
        chain, parts = self._chain, dict.fromkeys(PARTS, 0.0)
        no_quorum, failovers, recoveries, stalled, background = PARTS
        skipped: dict[Kind, float] = defaultdict(float)
        lost: dict[Kind, float] = defaultdict(float)
        for stay in self._stays:
            if stay.rest is not None and stay.rate:
                time = stay.rate / sum(chain.rates(stay.down).values())
                skipped[chain.kinds[stay.down]] += time
                lost[chain.kinds[stay.down]] += time * stay.rest
        late = {kind: self._background if kind[1] else 1.0 for kind in chain.peaks}
        late |= {kind: lost[kind] / time for kind, time in skipped.items()}
        if self._is_dead and not self._stays[-1].rate:  # before the first measured outage
            late = dict.fromkeys(late, 1.0)
        for down, share in chain.shares.items():
            kind = chain.kinds[down]
            usual = self._background if kind[1] else 0
            parts[background] += share * usual
            parts[stalled if kind[1] else no_quorum] += share * (late[kind] - usual)
        gap_us = (self._ended_us - self._began_us) / len(self._outcomes)
        for stay in self._stays:
            kind = chain.kinds[stay.down]
            part = recoveries if stay.is_after_repair else failovers
            extra = stay.late - late[kind] * stay.requests
            parts[part if kind[1] else no_quorum] += stay.rate * extra * gap_us
        heaviest = max(self._stays, key=lambda stay: stay.rate)
        parts |= {DOWNTIME: sum(parts.values()), UNSEEN_BRIEF: heaviest.rate * self._horizon_us}
        parts[UNSEEN_STALL] = heaviest.rate / sum(chain.rates(heaviest.down).values())
        per_failover = sum(self._failovers) / len(self._failovers) if self._failovers else None
        found: dict[str, Any] = {name: share * YEAR_US for name, share in parts.items()}
        return found | {PER_FAILOVER: per_failover, DOUBT: self._doubt}
