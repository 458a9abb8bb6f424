"""Scenarios: what is simulated, as frozen and validated values.

A scenario is made from keywords, from a TOML file with the same keys, or from another scenario.
The attributes of `Scenario` declare the keys.
"""

# ruff: noqa: RUF009 - default values are frozen

import re
import tomllib
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields
from fnmatch import fnmatchcase
from functools import cached_property
from numbers import Integral
from pathlib import Path
from textwrap import shorten
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

from paxos_des.errors import ScenarioError, mismatch, short_repr
from paxos_des.names import NodeId, acceptor_name, client_name, did_you_mean, leader_name
from paxos_des.paxos.quorum import Quorums
from paxos_des.scenario import latency_matrix, parse, rules
from paxos_des.scenario.delay_syntax import AnyDelay, format_delay
from paxos_des.scenario.faults import NEEDS_CLOCK, NEEDS_DISK, AnyFault, FaultKind
from paxos_des.scenario.latency_matrix import AnyMatrix, Regions, region_of_nodes
from paxos_des.scenario.nemesis_config import DRAWN, NemesisConfig
from paxos_des.scenario.own_protocol import AnyProtocol, groups_asked, is_own, kinds_of, protocol_in
from paxos_des.scenario.parse import Duration, DurationOrZero, Probability, Text, unparse_duration
from paxos_des.scenario.topology import Topology
from paxos_des.scenario.validate import validate
from paxos_des.sim.clock import NOMINAL_RATE_PPM
from paxos_des.sim.delays import Constant, Uniform
from paxos_des.sim.network import LinkConfig

SHIPPED = Path(__file__).parent / "presets"
Count = Annotated[int, Meta(ge=1, le=10**7)]


@dataclass(frozen=True, init=False, repr=False)
class Scenario:
    """What is simulated: a cluster, its workload, its faults, and when the run ends.

    Each attribute declares a key: its type, its range, its description and its default value. The
    reference page is made from them. Durations are in microseconds here. With a unit, their key has
    no suffix: `horizon="60s"` is the same as `horizon_us=60_000_000`.

    Parameters
    ----------
    **keys
        Any of the keys.

    Raises
    ------
    ScenarioError
        If a key is unknown, a value is not allowed, or values contradict each other.
    """

    name: Text = "custom"
    """Name of the run, shown in its output. By default, the name of the scenario's file."""
    protocol: AnyProtocol = "multi-paxos"
    """Protocol that the nodes run: `multi-paxos`, a mutant, or your own: `file.py:Class`."""
    nodes: rules.AnyNodes = rules.NodeCounts()
    """Number of nodes of your own protocol, or a table with the number in each of its groups."""
    acceptors: Annotated[int, Meta(ge=1, le=1000)] = 5
    """Number of acceptors."""
    leaders: Annotated[int, Meta(ge=1, le=100)] = 2
    """Number of leaders."""
    standby_acceptors: Annotated[int, Meta(ge=0, le=1000)] = 0
    """Number of further acceptors, which take part once a reconfiguration adds them."""
    clients: Annotated[int, Meta(ge=0, le=1000)] = 1
    """Number of clients."""
    failed_acceptors: Annotated[int, Meta(ge=0, le=1000)] = 0
    """Number of acceptors that are failed from the start, counted from `acceptor-0`."""
    failed_leaders: Annotated[int, Meta(ge=0, le=100)] = 0
    """Number of leaders that are failed from the start, counted from `leader-0`."""
    faults: tuple[AnyFault, ...] = ()
    """Faults and their times."""
    nemesis: NemesisConfig | None = None
    """Settings of the nemesis, which injects random faults."""
    random_failures: tuple[rules.FailureRepairRule, ...] = ()
    """Nodes that fail and recover again and again, after random times."""
    initial_primaries: Literal["highest", "all", "none"] | tuple[Text, ...] = "highest"
    """Leaders that start as primary: `highest` (the last one), `all`, `none`, or a list."""
    phase1: Literal["per-slot", "stable"] = "stable"
    """Whether phase 1 of Paxos runs for each slot, or once for all slots."""
    reconfigurations: tuple[rules.Change, ...] = ()
    """Changes to the set of acceptors. Each has a time `at`, and `add`, `remove` or `replace`."""
    reconfiguration_lag: Annotated[int, Meta(ge=1, le=10**6)] | Literal["never"] = "never"
    """Number of slots after which a chosen reconfiguration takes effect."""
    window: Count = 100
    """Number of slots that a leader with `phase1 = "stable"` works on at the same time."""
    quorums: rules.AnyQuorums = rules.QuorumConfig()
    """`majority`, `flexible PHASE1 PHASE2` (quorum sizes), or `grid ROWS COLUMNS`."""
    requests: Annotated[int, Meta(ge=0, le=10**7)] = 100
    """Number of requests that all clients send in total."""
    state_machine: Literal["none", "kv", "register", "list"] = "none"
    """What commands are applied to: a key-value store, a register or an append-only list."""
    operations: rules.AnyOperations = rules.OperationMix()
    """`puts` for plain writes, or weights by operation, such as `{ put = 2, get = 1 }`."""
    key_count: Annotated[int, Meta(ge=1, le=1000)] = 1
    """Number of keys that the operations on a key-value store use."""
    max_in_flight: Count | Literal["all"] = "all"
    """Number of unanswered requests that a client may have."""
    arrivals: Literal["closed", "open"] = "closed"
    """Whether a client waits for an answer before its next request (`closed`) or not (`open`)."""
    think_min_us: DurationOrZero = 0
    """Shortest time between an answer and the next request, with closed arrivals."""
    think_max_us: DurationOrZero = 0
    """Longest time between an answer and the next request, with closed arrivals."""
    interarrival_min_us: Duration = 10_000
    """Shortest time between two requests of a client, with open arrivals."""
    interarrival_max_us: Duration = 10_000
    """Longest time between two requests of a client, with open arrivals."""
    first_contact: Text = "highest"
    """Leader that a client asks first: `highest`, `spread` (each in turn), `own`, or a name."""
    max_slots: Count | Literal["unbounded"] = "unbounded"
    """Leaders propose only in slots below this number."""
    heartbeats: Literal["on", "off"] = "on"
    """Whether the primary sends heartbeats."""
    heartbeat_interval_us: Duration = 1_000_000
    """Time between two heartbeats of the primary."""
    heartbeat_timeout: AnyDelay = Constant(2_000_000)
    """Time without a heartbeat after which another leader takes over, written like `delay`. It is
    drawn anew after each heartbeat.
    """
    elections: Literal["highest-index", "highest-ballot"] = "highest-index"
    """Which one of several primaries the other leaders follow. With `highest-ballot`, this is the
    last one that became primary.
    """
    retransmit_timeout_us: Duration = 500_000
    """Time after which a leader resends a message that was not answered."""
    request_timeout_us: Duration = 2_000_000
    """Time after which a client sends an unanswered request to the next leader."""
    request_timeout_max_us: DurationOrZero = 0
    """Limit of the request timeout, which doubles with each attempt. 0us: it stays the same."""
    retry_jitter: Probability = 0.0
    """Largest random addition to the request timeout, as a share of it."""
    backoff_min_us: Duration = 10_000
    """Shortest time before a rejected leader tries a higher ballot. It doubles each time."""
    backoff_max_us: Duration = 50_000
    """Longest time before a rejected leader tries a higher ballot. It doubles each time."""
    gap_timeout_us: Duration = 1_000_000
    """Time after which the primary fills a gap in its log with a no-op."""
    catch_up_interval_us: Duration = 500_000
    """Time between two attempts of a leader to get values that it missed."""
    catch_up_batch: Annotated[int, Meta(ge=1, le=10**6)] = 500
    """Largest number of values in one answer to such a leader."""
    snapshot_interval: Count | Literal["never"] = "never"
    """Number of slots between two snapshots. Needs a `state_machine`."""
    peer_timeout_us: Duration = 10_000_000
    """Time without a message after which a leader no longer prevents the deletion of slots."""
    reads: Literal["log", "lease"] = "log"
    """Whether reads take a slot in the log, or the primary answers them while it holds a lease."""
    lease_duration_us: Duration = 500_000
    """Time for which an acceptor grants a lease."""
    max_clock_drift: Probability = 0.01
    """Leases are safe as long as every clock runs at a rate of 1 ± this number."""
    pump: Literal["plain", "adversarial"] = "plain"
    """Whether a node handles messages in order of arrival (`plain`), or late and in any order."""
    pump_wait_us: Duration = 100_000
    """Time that the adversarial pump waits for a message before it delivers an earlier one."""
    pump_skip: Probability = 0.05
    """Probability that the adversarial pump skips a delivery."""
    delay: AnyDelay = Uniform(low_us=200, high_us=1_000)
    """Time that a message takes, such as `2ms` or `uniform 1ms 10ms`."""
    latency_matrix: AnyMatrix | None = None
    """Round trips between regions, used instead of `delay`: a name, a CSV file, or a table."""
    regions: Regions = ()
    """Region of each node: a table from names or patterns to regions."""
    intra_region_delay_us: DurationOrZero = 1_000
    """Time that a message takes between two nodes in one region."""
    drop: Probability = 0.0
    """Probability that a message is lost."""
    duplicate: Probability = 0.0
    """Probability that a message arrives twice."""
    links: tuple[rules.LinkRule, ...] = ()
    """Links with a `delay`, `drop` or `duplicate` of their own, chosen by `from` and `to`."""
    clocks: tuple[rules.ClockRule, ...] = ()
    """Clocks that are wrong: `node`, with an `offset`, a `rate`, or both."""
    disks: Literal["as-needed", "on"] = "as-needed"
    """Whether nodes always have disks (`on`), or only if a fault needs them."""
    fsync: AnyDelay = Constant(0)
    """Time that a disk takes to make a write durable, written like `delay`."""
    disk_faults: rules.DiskFaults = rules.DiskFaults()
    """`torn`: the probability that a crash keeps some of the bytes that were being written."""
    horizon_us: Duration = 60_000_000
    """Simulated time at which the run ends at the latest."""
    grace_period_us: DurationOrZero = 0
    """Time for which the run continues after the condition of `stop_when` holds."""
    liveness_deadline_us: Duration | None = None
    """Time after the last fault within which all requests must be answered."""
    stop_when: Literal["answered", "learned", "horizon"] = "answered"
    """What ends the run: all requests `answered`, all values `learned`, or only the `horizon`."""

    def __init__(self, **keys: object) -> None:
        self._set(_DEFAULTS, keys, "")

    def __repr__(self) -> str:
        """Return code that makes this scenario, if possible from the preset of the same name."""
        name = f"Scenario.named({self.name!r})" if self.name in self.names() else ""
        keys = ", ".join(f"{key}={value!r}" for key, value in self.changes.items())
        if not name:
            return f"Scenario({keys})"
        return f"{name}.replace({keys})" if keys else name

    @cached_property
    def changes(self) -> dict[str, Any]:
        """The keys that differ from the preset of the same name, or else from the defaults."""
        before = Scenario.named(self.name) if self.name in self.names() else Scenario()
        known = {"protocol": before.protocol}
        if self.is_own:  # it has other keys than Paxos
            before = before.replace(protocol=self.protocol)
        known = before.with_fault_kinds.to_dict() | known
        found = self.with_fault_kinds.to_dict()
        return {key: value for key, value in found.items() if value != known.get(key)}

    @cached_property
    def with_fault_kinds(self) -> "Scenario":
        """The same scenario with a list of all fault kinds in place of `nemesis.kinds = "all"`.

        The trace contains the list. So a fault kind that is added later would change the digests of
        old failures.
        """
        if self.nemesis is None or self.nemesis.kinds != "all":
            return self
        return self.replace(nemesis=msgspec.structs.replace(self.nemesis, kinds=DRAWN))

    @classmethod
    def named(cls, name: str) -> "Scenario":
        """Return a shipped scenario. An unknown name is a ScenarioError."""
        if name not in cls.names():
            hint = did_you_mean(str(name), cls.names())
            known = f"{', '.join(cls.names())}, or a TOML file"
            message = f"unknown scenario {short_repr(name)}{hint}; known are {known}"
            raise ScenarioError(message)
        return cls.load(SHIPPED / f"{name}.toml")

    @classmethod
    def names(cls) -> tuple[str, ...]:
        """Return the names of the shipped scenarios."""
        return tuple(sorted(path.stem for path in SHIPPED.glob("*.toml")))

    @classmethod
    def load(cls, path: str | Path) -> "Scenario":
        """Return the scenario in a TOML file. Relative paths in it start at its folder. A file that
        cannot be read, or is not a scenario, is a ScenarioError.
        """
        path = Path(path)
        keys = resolve_paths(parse.read_toml(path), path.parent)
        where = path.name if path.name.isprintable() else short_repr(path.name)
        return cls.from_dict({"name": path.stem, **keys}, where=where)

    @classmethod
    def from_dict(cls, keys: Mapping[str, object], *, where: str) -> "Scenario":
        """Return the scenario with these keys. Error messages start with `where`."""
        if not isinstance(keys, Mapping):
            parse.reject(where, keys, "a table of keys")
        return cls()._but(keys, f"{where}: ")

    def replace(self, **keys: object) -> "Scenario":
        """Return this scenario with some keys changed.

        `replace(**{"nemesis.bounded": False})` changes one key of a table, and keeps the others.
        """
        return self._but(keys, "")

    def count_of(self, name: NodeId) -> str:
        """Return the key that counts a node and others like it."""
        if name in self.client_names:
            return "clients"
        if self.is_own:
            return "nodes"
        if name in self.leader_names:
            return "leaders"
        return "acceptors" if name in self.member_names else "standby_acceptors"

    def with_settings(self, settings: Iterable[str]) -> "Scenario":
        """Return this scenario with settings as the command line gives them: `KEY=VALUE`."""
        keys = dict(map(parse_setting, settings))
        return self._but(keys, "--set ") if keys else self

    def to_dict(self) -> dict[str, Any]:
        """Return all keys, as a file has them. `from_dict` makes the same scenario of them."""
        left_out = ONLY_PAXOS if self.is_own else ("nodes",)
        keys = format_keys({key: getattr(self, key) for key in FIELDS if key not in left_out})
        if self._has_overlapping_regions:  # later rules win, and a table in JSON has no order
            keys["regions"] = list(map(list, self.regions))
        return keys

    @cached_property
    def _has_overlapping_regions(self) -> bool:
        return any(
            fnmatchcase(node, pattern) and self._regions[node] != city
            for pattern, city in self.regions
            for node in self.node_names
        )

    @property
    def is_own(self) -> bool:
        """Whether it simulates a protocol of one's own."""
        return is_own(self.protocol)

    @cached_property
    def groups(self) -> dict[str, tuple[NodeId, ...]]:
        """The nodes of one's own protocol, by group."""
        return {
            group: tuple(f"{group}-{index}" for index in range(count))
            for group, count in self.nodes.groups
        }

    @cached_property
    def voters(self) -> tuple[tuple[NodeId, ...], ...]:
        """The acceptors, also those of later changes; or the groups of one's own protocol. If too
        few nodes of a set are up, the protocol may stop.
        """
        if self.is_own:
            return tuple(self.groups.values())
        return tuple(rules.sets_of(self.reconfigurations, self.member_names))

    @cached_property
    def leader_names(self) -> tuple[NodeId, ...]:
        """The nodes that clients ask, and that learn values: of one's own protocol, all."""
        if self.is_own:
            return tuple(name for names in self.groups.values() for name in names)
        return tuple(map(leader_name, range(self.leaders)))

    @cached_property
    def names_asked(self) -> tuple[NodeId, ...]:
        if not self.is_own:
            return self.leader_names
        return tuple(name for group in groups_asked(self.protocol) for name in self.groups[group])

    @cached_property
    def acceptor_names(self) -> tuple[NodeId, ...]:
        """All acceptors, those on standby last."""
        if self.is_own:
            return ()
        return tuple(map(acceptor_name, range(self.acceptors + self.standby_acceptors)))

    @cached_property
    def member_names(self) -> tuple[NodeId, ...]:
        """The acceptors before the first reconfiguration."""
        return self.acceptor_names[: self.acceptors]

    @cached_property
    def failed_names(self) -> tuple[NodeId, ...]:
        """The nodes that are failed from the start."""
        return (
            *self.leader_names[: self.failed_leaders],
            *self.acceptor_names[: self.failed_acceptors],
        )

    @cached_property
    def client_names(self) -> tuple[NodeId, ...]:
        """All clients. The last ones only ask for reconfigurations, each for one at a time."""
        at_once = Counter(change.at_us for change in self.reconfigurations)
        operators = max(at_once.values(), default=0)
        return tuple(map(client_name, range(self.clients + operators)))

    @property
    def total_requests(self) -> int:
        """With those for reconfigurations."""
        return self.requests + len(self.reconfigurations)

    @cached_property
    def node_names(self) -> tuple[NodeId, ...]:
        return (*self.leader_names, *self.acceptor_names, *self.client_names)

    @cached_property
    def roles(self) -> Topology:
        return Topology(self.leader_names, self.acceptor_names, self.client_names)

    @cached_property
    def has_disks(self) -> bool:
        """Whether nodes have disks. Crashes and faults of disks need them."""
        return (
            self.disks == "on"
            or self.fsync != Constant(0)
            or self.disk_faults != rules.DiskFaults()
            or self._may_have(NEEDS_DISK)
        )

    @cached_property
    def has_clocks(self) -> bool:
        return bool(self.clocks) or self._may_have(NEEDS_CLOCK)

    def _may_have(self, kinds: frozenset[FaultKind]) -> bool:
        """Whether a fault of these kinds is in the scenario, or the nemesis may inject one."""
        fixed = (fault.kind for fault in self.faults)
        random = (rule.fault for rule in self.random_failures)
        injected = () if self.nemesis is None else self.nemesis.may_draw
        return not kinds.isdisjoint((*fixed, *random, *injected))

    @cached_property
    def primary_names(self) -> tuple[NodeId, ...]:
        """The leaders that start as primary."""
        if not isinstance(self.initial_primaries, str):
            return self.initial_primaries
        highest = self.leader_names[-1:]
        return {"highest": highest, "all": self.leader_names, "none": ()}[self.initial_primaries]

    @cached_property
    def quorum_system(self) -> Quorums:
        return self.quorums.system(self.acceptors)

    @cached_property
    def summary(self) -> str:
        """The nodes, the network and the faults, in one line."""
        groups = self.groups if self.is_own else {
            "acceptor": self.member_names, "leader": self.leader_names
        }  # fmt: skip
        nodes = [pluralize(len(names), group) for group, names in groups.items()]
        nodes += [pluralize(self.clients, "client"), pluralize(self.requests, "request")]
        network = ["delays between cities"]
        if self.latency_matrix is None:
            network = [f"delay {shorten(format_delay(self.delay), 60, placeholder=' …')}"]
        for share, outcome in ((self.drop, "lost"), (self.duplicate, "duplicated")):
            if share:
                network.append(f"{100 * share:.3g} % {outcome}")
        faults = [f"{pluralize(len(self.faults), 'fault')} at fixed times"] if self.faults else []
        if self.random_failures:
            faults.append("random failures")
        if self.nemesis is not None:
            faults.append(f"random faults until {unparse_duration(self.nemesis.until_us)}")
        return "; ".join(", ".join(part) for part in (nodes, network, faults) if part)

    def link_model(self, source: NodeId, target: NodeId) -> LinkConfig:
        """Return how a link behaves. Link rules override other keys, and later rules win."""
        delay = self.delay
        if self.latency_matrix is not None:
            way = self._regions[source], self._regions[target]
            delay = Constant(self._delays_us.get(way, self.intra_region_delay_us))
        found: dict[str, Any] = {"delay": delay, "drop": self.drop, "duplicate": self.duplicate}
        for rule in self.links:
            if fnmatchcase(source, rule.source) and fnmatchcase(target, rule.target):
                changes = {key: getattr(rule, key) for key in found}
                found |= {key: value for key, value in changes.items() if value is not None}
        return LinkConfig(**found)

    def clock_of(self, name: NodeId) -> tuple[int, int]:
        """Return how far a node's clock is ahead at first, in µs, and its rate. Later rules win."""
        offset_us, rate_ppm = 0, NOMINAL_RATE_PPM
        for rule in self.clocks:
            if fnmatchcase(name, rule.node):
                offset_us = offset_us if rule.offset_us is None else rule.offset_us
                rate_ppm = rate_ppm if rule.rate_ppm is None else rule.rate_ppm
        return offset_us, rate_ppm

    @cached_property
    def _regions(self) -> dict[NodeId, str]:
        return region_of_nodes(self.regions, self.node_names, self.latency_matrix, "regions")

    @cached_property
    def _delays_us(self) -> dict[tuple[str, str], int]:
        """The delay between each two different regions, from the first one to the second one."""
        rows = () if self.latency_matrix is None else self.latency_matrix.delays
        return {(source, target): delay_us for source, target, delay_us in rows}

    def _but(self, keys: Mapping[str, object], where: str) -> "Scenario":
        keys = self.with_whole_tables(keys) if any("." in key for key in keys) else keys
        scenario = self.__class__.__new__(self.__class__)
        scenario._set({attribute: getattr(self, attribute) for attribute in FIELDS}, keys, where)
        return scenario

    def with_whole_tables(self, keys: Mapping[str, object]) -> dict[str, object]:
        """Return keys without dots: `nemesis.bounded` becomes a change of the table `nemesis`."""
        found: dict[str, object] = {}
        for key, value in keys.items():
            name, dot, inner = key.partition(".")
            if dot and attribute_of(name) in FIELDS:
                table = found.get(
                    name, dict(self.regions) if name == "regions" else self.to_dict()[name]
                )
                found[name] = {**(table if isinstance(table, Mapping) else {}), inner: value}
            else:
                found[key] = value
        return found

    def _set(self, values: dict[str, Any], keys: Mapping[str, object], where: str) -> None:
        """Set all attributes to these values, except for the given keys."""
        given = parse_keys(keys, where)
        vars(self).update(values | given)
        if self.is_own:
            self._fit_own_protocol(given, where)
        validate(self, where)
        if self.latency_matrix is not None:
            # Also cities of rules that later rules override: a saved scenario has those rules too.
            used = self.latency_matrix.between(frozenset(city for _, city in self.regions))
            vars(self)["latency_matrix"] = used

    def _fit_own_protocol(self, given: Mapping[str, object], where: str) -> None:
        """Drop what only Paxos has, unless it was given: that is an error."""
        for key in ONLY_PAXOS:
            if key in given:
                name = key.removesuffix("_us")
                expected, got = "a key of any protocol", "one that only Paxos has"
                raise ScenarioError(mismatch(f"{where}{name}", expected, got))
            vars(self)[key] = FIELDS[key].default
        groups = tuple(kinds_of(self.protocol))
        counts = dict(self.nodes.groups) or dict.fromkeys(groups, DEFAULT_NODES)
        if tuple(counts) != groups and "nodes" not in given:
            counts = dict.fromkeys(groups, DEFAULT_NODES)
        if counts.keys() != set(groups):
            allowed = f"a number for each of {', '.join(groups)}"
            parse.reject(f"{where}nodes", self.nodes.to_dict(), allowed)
        vars(self)["nodes"] = rules.NodeCounts(tuple((group, counts[group]) for group in groups))
        contacts = ("highest", "spread", "own", *self.leader_names)
        if "first_contact" not in given and self.first_contact not in contacts:
            vars(self)["first_contact"] = FIELDS["first_contact"].default
        if not groups_asked(self.protocol):
            if given.get("requests"):
                allowed = f"0, as {self.protocol} has no on_request"
                parse.reject(f"{where}requests", given["requests"], allowed)
            for key, value in (("requests", 0), ("clients", 0), ("stop_when", "horizon")):
                if key not in given:
                    vars(self)[key] = value


COUNTS = (("clients", "client_names", 1), ("leaders", "leader_names", 1),
          ("acceptors", "member_names", 3))  # fmt: skip
"""The keys that count nodes, the properties with their names, and how many there should be at
least: with fewer than three acceptors, none may fail, as all of them are needed for a quorum.
"""
DEFAULT_NODES = 3
ONLY_PAXOS = (
    "acceptors", "leaders", "standby_acceptors", "failed_acceptors", "failed_leaders",
    "initial_primaries", "phase1", "reconfigurations", "reconfiguration_lag", "window", "quorums",
    "max_slots", "heartbeats", "heartbeat_interval_us", "heartbeat_timeout", "elections",
    "retransmit_timeout_us", "backoff_min_us", "backoff_max_us", "gap_timeout_us",
    "catch_up_interval_us", "catch_up_batch", "snapshot_interval", "peer_timeout_us", "reads",
    "lease_duration_us", "max_clock_drift",
)  # fmt: skip
"""The keys that a protocol of one's own does not have."""
FIELDS = {field.name: field for field in fields(Scenario)}
"""The keys of a scenario by attribute. A key with a duration has no suffix `_us`."""
_DEFAULTS = {name: field.default for name, field in FIELDS.items()}
_NAMES_SHOWN = 12


def attribute_of(name: str) -> str:
    """Return the attribute of a key: that of `horizon` is `horizon_us`."""
    return f"{name}_us" if f"{name}_us" in FIELDS else name


def parse_keys(keys: Mapping[str, object], where: str) -> dict[str, Any]:
    """Return the value of each attribute that is given."""
    given: dict[str, object] = {}
    for name, found in keys.items():
        attribute = attribute_of(name)
        if attribute not in FIELDS:
            known = [key.removesuffix("_us") for key in FIELDS]
            hint = did_you_mean(str(name), known)
            some = "" if hint else f"; known are {', '.join(known[:_NAMES_SHOWN])}, …"
            place = where.strip(": ") or "scenario"
            message = f"{place}: unknown key {short_repr(name)}{hint}{some}"
            raise ScenarioError(message)
        if attribute in given:
            message = f"{where}{name} is given twice, with _us and without"
            raise ScenarioError(message)
        if name.endswith("_us") and isinstance(found, Integral) and not isinstance(found, bool):
            found = f"{min(int(found), parse.DURATION_US_MAX + 1)}us"  # noqa: PLW2901 - as a file says it
        elif isinstance(found, str) and found == "none" and _DEFAULTS[attribute] is None:
            found = None  # noqa: PLW2901 - as Python says it
        given[attribute] = found
    try:
        values = vars(parse.convert(given, Scenario, ""))
    except ScenarioError as error:
        message = where + re.sub(r"^(\w+?)_us\b", r"\1", str(error))
        raise ScenarioError(message) from None
    return {attribute: values[attribute] for attribute in given}


def format_keys(values: Mapping[str, object]) -> dict[str, Any]:
    """Return the keys of some attributes, as a file has them."""
    found = {name.removesuffix("_us"): rules.unparse(name, value) for name, value in values.items()}
    return found | {"regions": dict(found["regions"])} if "regions" in found else found


def resolve_paths(keys: Mapping[str, object], folder: Path) -> dict[str, object]:
    """Return the keys of a file in this folder, with its relative paths starting there."""
    found = {name: _with_paths(value, folder) for name, value in keys.items()}
    matrix = found.get("latency_matrix")
    if isinstance(matrix, str) and matrix not in ("none", *latency_matrix.names()):
        found["latency_matrix"] = str(folder / matrix)
    if "protocol" in found:
        found["protocol"] = protocol_in(folder, found["protocol"])
    return found


def _with_paths(found: object, folder: Path) -> object:
    if isinstance(found, list):
        return [_with_paths(item, folder) for item in found]
    if not isinstance(found, Mapping):
        return found
    table = {key: _with_paths(value, folder) for key, value in found.items()}
    file = table.get("file")
    is_path = table.get("kind") == "samples" and isinstance(file, str)
    return table | {"file": str(folder / str(file))} if is_path else table


def parse_setting(setting: object) -> tuple[str, object]:
    """Return the key and the value of `KEY=VALUE`. The value is TOML, or text without quotes."""
    key, equals, value = setting.partition("=") if isinstance(setting, str) else ("", "", "")
    if not equals:
        parse.reject("--set", setting, "KEY=VALUE")
    key, value = key.strip(), value.strip()
    try:
        found = tomllib.loads(f"value = {value}")
    except (RecursionError, ValueError):  # also for a number with too many digits
        return key, value
    return key, found["value"] if len(found) == 1 else value  # there may be more lines in it


def pluralize(number: int, noun: str) -> str:
    """Return a number with its noun: 1 slot, 2,000 slots."""
    return f"{number:,} {noun}" + ("" if number == 1 else "s")
