"""The nemesis: applies random faults, and undoes all of them in the end. It may then leave some
that last: see `lasting_faults`.

Each step has one fault, at a random time, and is one choice: the answer is the fault, as compact
JSON, or `nothing`. Its random numbers depend only on the number of the step, so one fault more or
less changes no other. A fault of `primary` affects the node that is primary at its time.

A *bounded* nemesis does nothing that may end the liveness of the protocol for ever. At every
moment, the voters that are not crashed, paused, failed or recovering are enough for the protocol. A
voter with a corrupt disk may never restart, so there are only so many that any other one may
fail too. Clocks run within the drift that leases assume. Faults of links need no bound, because
they are undone in the end. So is a pause of all nodes together.

If the primary is a voter, nobody knows which one when a fault is drawn. So a drawn fault is checked
again at its time, and is left out of the run and its schedule if it would exceed the bound.

Permanent faults in Paxos spare one leader and a quorum of acceptors. All leaders survive if
failover might be impossible, because heartbeats are off or the log is compacted. A node with a
wiped or corrupted disk is never a survivor. If too few nodes remain, no permanent faults are
injected.

Whatever `nodes_needed` says, the `own` scenario can temporarily pause all nodes at once.
"""

from collections import Counter
from collections.abc import Callable
from functools import cache, partial
from typing import Any

from msgspec.structs import replace

from paxos_des.cluster.faults.fault_budget import EVERYONE, OF_VOTERS, FaultBudget, FaultTolerance
from paxos_des.cluster.faults.fault_injector import NEMESIS, NOTHING, FaultInjector
from paxos_des.cluster.faults.lasting_faults import draw_lasting_faults
from paxos_des.names import NodeId, group_of
from paxos_des.scenario.faults import TRUE_RATE_PPM, Fault
from paxos_des.scenario.nemesis_config import DRAWN, NemesisConfig, is_left_out, label_of
from paxos_des.scenario.protocol.definition import FaultMix, ProtocolDefinition
from paxos_des.scenario.protocol.partitions import SHAPES
from paxos_des.scenario.protocol.topology import PRIMARY, Topology
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.topology import has_link
from paxos_des.sim.choices import Choice, ChoiceKey, ChoiceSource, canonical_json, stream_id
from paxos_des.sim.fault_kinds import RULES, FaultKind

Below = Callable[[str, int], int]
"""Returns a random number from 0 to `size` - 1, by a name: the same name, the same number."""

_TIMES_MAX = 5
_BACK_MAX = 4
_EVERY_MIN_US = 2_000
_SHARE_OF_A_MESSAGE = 20
_VARIANTS = 1_000
WIDE = 100


def random_fault(
    kind: FaultKind,
    at_us: int,
    roles: Topology,
    model: NemesisConfig,
    below: Below,
    mix: FaultMix = ProtocolDefinition.fault_mix,
) -> Fault:
    """Return a random fault of this kind that begins at this time."""
    nodes = _aim(kind, roles, mix, below)
    duration_us = _duration_us(model.lasts_us, below)
    said: dict[str, Any] = {}
    if RULES[kind].repeats:
        said["count"] = 2 + below("count", _TIMES_MAX - 1)
        said["interval_us"] = max(_EVERY_MIN_US, duration_us // said["count"])
    elif RULES[kind].has_duration:
        said["duration_us"] = duration_us
    if "ways" in RULES[kind].optional and kind != "filter":
        said["ways"] = ("one", "both")[below("ways", 2)]
    return Fault(at_us, kind, nodes, **(said | _particulars(kind, nodes, roles, mix, model, below)))


def _particulars(
    kind: FaultKind,
    nodes: tuple[NodeId, ...],
    roles: Topology,
    mix: FaultMix,
    model: NemesisConfig,
    below: Below,
) -> dict[str, Any]:
    """Return the parameters that only faults of this kind have."""
    amount_us = _between(below, "amount", *model.by_us)
    said: dict[str, Any] = {}
    match kind:
        case "crash":
            said["when"] = ("now", "now", "before-durable", "after-durable")[below("when", 4)]
            if mix.crashes_after_send and below("after-send or not", 2):
                # This is how long the crash may wait for a write: the node restarts at once.
                said["when"] = "after-send"
                said["duration_us"] = _between(below, "duration", *model.lasts_us)
        case "slow" | "bandwidth":
            said["amount_us"] = max(1, amount_us // _SHARE_OF_A_MESSAGE)
        case "clock-jump":
            said["amount_us"] = -amount_us if below("back or forth", 2) else amount_us
        case "clock-rate":
            lowest_ppm = TRUE_RATE_PPM - model.drift_ppm
            said["rate_ppm"] = lowest_ppm + below("clock-rate", 2 * model.drift_ppm + 1)
        case "corrupt" | "misdirected-write":
            said["records_back"] = 1 + below("record", _BACK_MAX)
        case "filter":
            types = roles.message_types(nodes[0], nodes[1])
            said["types"] = (types[below("type", len(types))],) if types else ()
        case "partition":
            said["shape"] = tuple(SHAPES)[below("shape", len(SHAPES))]
            said["draw"] = below("draw", _VARIANTS)
        case _ if "amount" in RULES[kind].required:
            said["amount_us"] = amount_us
    return said


def _aim(kind: FaultKind, roles: Topology, mix: FaultMix, below: Below) -> tuple[NodeId, ...]:
    """Return the nodes of a fault."""
    if kind == "partition":
        return ()
    if RULES[kind].aim == "link":
        return _link(roles, below)
    if kind == "pause" and mix.pauses_everyone and below("everyone or not", 2):
        return (EVERYONE,)
    # Clients have no disk, and their clocks decide nothing; they can be crashed, and paused.
    is_for_all = kind in ("crash", "crash-loop", "pause", "slow")
    if is_for_all and roles.clients and below("client or not", 8) == 0:
        return (_one(roles.clients, "client", below),)
    role = ("primary", "primary", "leader", *["voter"] * 5)[below("role", 8)]
    if role == "primary":
        return (PRIMARY,)
    return (_one(roles.leaders if role == "leader" else roles.voters, "node", below),)


def _link(roles: Topology, below: Below) -> tuple[NodeId, NodeId]:
    """Return the ends of a link, of which one is a leader, and the other mostly a voter."""
    leader = PRIMARY if below("primary or not", 2) else _one(roles.leaders, "leader", below)
    role = ("client", "leaders", "leaders", "voters", *["voter"] * 4)[below("other", 8)]
    if role == "client" and roles.clients:
        other = _one(roles.clients, "client", below)
    elif role == "leaders" and len(roles.leaders) > 1:
        other = f"{group_of(roles.leaders[-1])}-*"
    elif role == "voters":
        other = f"{group_of(roles.voters[0])}-*"
    else:
        others = tuple(name for name in roles.voters if name != leader)
        other = _one(others or roles.voters, "node", below)
    return (leader, other) if below("direction", 2) else (other, leader)


def _one(names: tuple[NodeId, ...], name: str, below: Below) -> NodeId:
    return names[below(name, len(names))]


def _duration_us(range_us: tuple[int, int], below: Below) -> int:
    """Return how long a fault lasts. If the range is wide, short faults are as likely as long ones:
    a restart within a few messages finds other bugs than one that takes longer than a timeout.
    """
    low_us, high_us = range_us
    if high_us >= WIDE * low_us:
        doublings = (high_us // low_us).bit_length()
        low_us <<= below("magnitude", doublings)
        high_us = min(high_us, 2 * low_us)
    return _between(below, "duration", low_us, high_us)


def _between(below: Below, name: str, low: int, high: int) -> int:
    return low + below(name, high - low + 1)


@cache
def _stream_of(name: str) -> int:
    return stream_id("nemesis", (NEMESIS,), name)


def _key(what: dict[str, object]) -> ChoiceKey:
    return ChoiceKey("nemesis", (NEMESIS,), canonical_json(what), 1)


def _step_times_us(model: NemesisConfig) -> range:
    return range(model.from_us, model.until_us, model.every_us)


def no_random_faults(model: NemesisConfig) -> tuple[Choice, ...]:
    """Return the overrides with which no step of a nemesis has a fault, whatever the seed."""
    return tuple(
        Choice(_key({"step": step}), NOTHING) for step in range(len(_step_times_us(model)))
    )


ATTEMPTS = 6
"""How many faults a step draws at most, until one is within the bound."""


class Nemesis:
    """Applies random faults of some `kinds` in one period of a run."""

    def __init__(
        self,
        scenario: Scenario,
        assumptions: FaultTolerance,
        injector: FaultInjector,
        chooser: ChoiceSource,
    ) -> None:
        assert scenario.nemesis is not None
        model = self._model = scenario.nemesis
        mix = self._mix = scenario.definition.fault_mix
        self._roles: Topology = assumptions.roles
        self._injector = injector
        self._chooser = chooser
        env = self._env = injector.env
        self._drawn, self._done = FaultBudget(assumptions), FaultBudget(assumptions)
        self._actual = FaultBudget(assumptions)  # with the nodes that `primary` has meant
        self._is_voter_primary = self._roles.leaders[0] in self._roles.voters
        self._overridden_keys = {one.key for one in chooser.origin[1] if one.key.kind == "nemesis"}
        # How many faults had an effect, by kind; of partitions, by shape.
        self.happened: Counter[str] = Counter()
        self._must_be_bounded = self._draw_bounded()
        kinds = self.kinds = self._kinds_of_run = self._draw_kinds()
        if mix.swarms:
            some = tuple(kind for at, kind in enumerate(kinds) if self._below(at, "is on", 2))
            self._kinds_of_run = some or kinds
        self._note_bounds()
        if self._must_be_bounded and assumptions.drift_ppm is not None:
            allowed = assumptions.drift_ppm / TRUE_RATE_PPM
            self._model = replace(model, drift=min(model.drift, allowed))
        for step, at_us in enumerate(_step_times_us(model)):
            env.call_at(at_us, self._take_step, step)
        env.call_at(model.until_us, self._end, scenario)

    @property
    def bounded(self) -> bool:
        """Whether all faults up to now were within the bound."""
        return self._must_be_bounded and self._done.is_kept

    def _draw_bounded(self) -> bool:
        if self._model.bounded != "drawn":
            return self._model.bounded == "yes"
        drawn = ("bounded", "unbounded")[self._below(0, "bounded", 2)]
        return self._answer({"bounded": "drawn"}, drawn, "bounded") == "bounded"

    def _draw_kinds(self) -> tuple[FaultKind, ...]:
        if self._model.kinds != "swarm":
            return self._model.may_draw
        drawn = {kind: self._below(number, "swarm", 2) for number, kind in enumerate(DRAWN)}
        return tuple(
            kind
            for kind, is_on in drawn.items()
            if self._answer({"kind": kind}, "on" if is_on else "off", "off") == "on"
        )

    def _end(self, scenario: Scenario) -> None:
        """Undo the faults, and leave those that last. Each node has a choice of its own."""
        if self._model.ends == "own":
            self._injector.end_drawn()
        else:
            self._injector.effects.on_end_of_nemesis()
            self._injector.heal_all()
        if self._model.leaves is None:
            return
        drawn: dict[NodeId, Fault] = {}
        if self._chooser.random is not None:
            # A recovering node is not in the core. It gets no fault either: it has to recover.
            recovering = self._injector.recovering
            drawn = draw_lasting_faults(scenario, self._injector.damaged | recovering, self._below)
            drawn = {name: fault for name, fault in drawn.items() if name not in recovering}
        for name in self._roles.servers:
            text = drawn[name].to_text() if name in drawn else NOTHING
            answer = self._answer({"leave": name}, text, NOTHING)
            if answer != NOTHING:
                fault = replace(Fault.from_text(answer, "schedule"), at_us=self._env.now)
                answer = fault.to_text() if self._injector.is_allowed(fault) else NOTHING
                self._chooser.revise(_key({"leave": name}), answer, NOTHING)
                if answer != NOTHING and self._injector.apply(fault):
                    self.happened[label_of(fault)] += 1

    def _take_step(self, step: int) -> None:
        self._drawn.forget_before(self._env.now)
        fault = self._draw(step) if self._chooser.random is not None and self.kinds else None
        if fault is not None:
            self._drawn.add(fault)
            if self._model.without and is_left_out(fault, self._model.without):
                fault = None
        if self._chooser.has_keys((NEMESIS,)):
            fault = self._overridden(step, fault)
        if fault is not None:
            self._env.call_at(max(fault.at_us, self._env.now), self._let_happen, (step, fault))

    def _overridden(self, step: int, fault: Fault | None) -> Fault | None:
        """Return the fault that the schedule has for a step. It may exceed the bound."""
        drawn = NOTHING if fault is None else fault.to_text()
        answer = self._answer({"step": step}, drawn, NOTHING)
        if answer != drawn:
            fault = None if answer == NOTHING else Fault.from_text(answer, "schedule")
            if fault is not None and fault.at_us < self._env.now:
                effective = replace(fault, at_us=self._env.now).to_text()
                self._chooser.revise(_key({"step": step}), effective, NOTHING)
        if fault is not None:
            was_bounded = self.bounded
            self._done.take(fault)
            if was_bounded != self.bounded:
                self._note_bounds()
        return fault

    def _draw(self, step: int) -> Fault | None:
        """Draw the fault of a step; None if none of the attempts is within the bound."""
        model, kinds = self._model, self._kinds_of_run
        for count in range(step * ATTEMPTS, (step + 1) * ATTEMPTS):
            below = partial(self._below, count)
            kind = kinds[below("kind", len(kinds))]
            at_us = self._env.now + below("at", model.every_us)
            fault = random_fault(kind, at_us, self._roles, model, below, self._mix)
            if kind == "filter" and not fault.types:
                continue
            may_cut_none = fault.shape or len(self._roles.voters) == 1 == len(fault.nodes) - 1
            if at_us >= model.until_us or (may_cut_none and not has_link(fault, self._roles)):
                continue
            if not self._must_be_bounded or self._drawn.allows(fault):
                return fault
        return None

    def _below(self, count: int, name: str, size: int) -> int:
        """Return the random number of this name and count, from 0 to `size` - 1."""
        random = self._chooser.random
        if random is None:
            return 0
        return random.bits(_stream_of(name), count) * size >> 64

    def _answer(self, what: dict[str, object], drawn: str, default: str) -> str:
        return str(self._chooser.resolve(_key(what), drawn, default))

    def _let_happen(self, it: tuple[int, Fault]) -> None:
        step, fault = it
        if self._env.now >= self._model.until_us:
            return
        if not self._injector.is_allowed(fault):
            self._done.remove(fault)
            self._chooser.revise(_key({"step": step}), NOTHING, NOTHING)
            return
        if self._is_voter_primary and fault.kind in OF_VOTERS and self.bounded:
            has_happened = self._apply_within_bound(_key({"step": step}), fault)
        else:
            has_happened = self._injector.apply(fault)
        if has_happened:
            self.happened[label_of(fault)] += 1

    def _apply_within_bound(self, key: ChoiceKey, fault: Fault) -> bool:
        """Apply a fault, unless it was drawn and exceeds the bound, now that the primary is known.
        A crash that waits for a write is checked when its moment has come.
        """
        actual, injector = self._actual, self._injector
        nodes = (injector.primary,) if fault.nodes == (PRIMARY,) else fault.nodes
        aimed = replace(fault, at_us=self._env.now, nodes=nodes)

        def is_allowed() -> bool:
            due = replace(aimed, at_us=self._env.now)
            return not self.bounded or actual.allows(due, injector.is_safe)

        def withdraw() -> None:
            actual.remove(aimed)
            self._done.remove(fault)
            self._chooser.revise(key, NOTHING, NOTHING)

        def withdraw_later() -> None:
            withdraw()
            self.happened -= Counter((label_of(fault),))

        is_drawn = key not in self._overridden_keys
        is_tentative = is_drawn and fault.when != "now"
        is_tentative = is_tentative and injector.apply_tentatively(
            aimed, is_allowed, withdraw_later
        )
        if is_drawn and not is_tentative and not is_allowed():
            withdraw()
            return False
        actual.forget_before(self._env.now)
        actual.add(aimed)
        return is_tentative or injector.apply(fault)

    def _note_bounds(self) -> None:
        """Add to the trace whether the nemesis is bounded, and which kinds of faults are on."""
        self._injector.bound = self._actual if self.bounded else None
        action = "bounded" if self.bounded else "unbounded"
        self._injector.note(NEMESIS, None, action, {"kinds": self.kinds})
