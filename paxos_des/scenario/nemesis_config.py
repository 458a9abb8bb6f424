"""The settings of the nemesis: which random faults it injects, how often, and for how long.

If you choose neither a scenario nor a nemesis, a command may add a nemesis for you. That one leaves
your stopped nodes down, unless `liveness_deadline` cannot be met without them. In `fuzz` and
`scenarios()`, it also preserves your scripted faults and clock rates.
"""

from typing import TYPE_CHECKING, Annotated, Literal, get_args

from msgspec import Meta
from msgspec.structs import force_setattr

from paxos_des.scenario import parse
from paxos_des.scenario.faults import TRUE_RATE_PPM, Fault, LastingState
from paxos_des.scenario.parse import Duration, DurationOrZero, unparse_duration
from paxos_des.scenario.protocol.partitions import SHAPES
from paxos_des.scenario.rules import Table
from paxos_des.sim.fault_kinds import FaultKind

DrawnKind = Literal[
    "crash", "crash-loop", "pause", "slow", "fail",
    "cut", "flap", "latency", "hold", "filter", "bandwidth", "partition",
    "corrupt", "fsync-fails", "misdirected-write", "disk-latency", "clock-rate", "clock-jump",
]  # fmt: skip
DRAWN: tuple[DrawnKind, ...] = get_args(DrawnKind)
"""The kinds of fault that a nemesis chooses from. Each fault ends by itself or at the end."""
ListedKind = Literal[DrawnKind, "reset", "wipe", "power-loss"]
"""A nemesis draws the further ones only if its `kinds` list them."""
FAULT_LABELS: tuple[str, ...] = (*get_args(ListedKind), *(f"partition {shape}" for shape in SHAPES))
Bounded = Literal["yes", "no", "drawn"]

if TYPE_CHECKING:
    FaultLabel = str
else:
    FaultLabel = Literal[FAULT_LABELS]


class NemesisConfig(Table, frozen=True, kw_only=True):
    """What a nemesis does."""

    kinds: Literal["all", "swarm"] | Annotated[tuple[ListedKind, ...], Meta(min_length=1)] = "all"
    """The kinds of fault that are on. With `swarm`, each is on with a probability of one half. So
    it is always with a protocol of one's own: its runs differ more, and find more bugs. `reset`,
    `wipe` and `power-loss` are on only if a list names them."""
    every_us: Duration = 250_000
    """There is one fault in each interval of this length, at a random time in it."""
    lasts_us: tuple[Duration, Duration] = (20_000, 500_000)
    """The shortest and the longest time after which a fault ends."""
    by_us: tuple[Duration, Duration] = (1_000, 50_000)
    """The range of additional delays of links and disks, and of steps of clocks. A slow node and
    a link with little bandwidth take a twentieth of it for each message."""
    drift: Annotated[float, Meta(ge=0, le=0.5)] = 0.05
    """The rates of clocks are within 1 ± this number."""
    from_us: DurationOrZero = 0
    until_us: Duration = 5_000_000
    """At this time, the nemesis stops, and ends all faults, unless `ends` is `own`."""
    bounded: Bounded = "yes"
    """`yes`: it injects only faults that the protocol must survive live. `no`: it injects any
    faults, and the protocol must stay safe. `drawn`: one of the two, at random."""
    without: tuple[FaultLabel, ...] = ()
    """Faults of these kinds, or named partitions (`partition ring`), are skipped. All other
    faults stay as they were, so the effect of a kind can be measured."""
    leaves: tuple[LastingState, ...] | None = None
    """Faults that stay after `until`: `crash`, `isolated`, `mute`, `deaf` or `one-link`. As few
    nodes as the protocol needs stay up and connected, and each other node gets one of these faults.
    Clients then ask again."""
    ends: Literal["all", "own"] | None = None
    """With `own`, it ends only its own faults at `until`. Failed nodes, `faults` and
    `random_failures` then last as long as they say. It also skips a fault that would end one of
    them, such as the crash of a node that they pause. The default is like `all`."""
    survivors: Literal["fewest", "any"] | None = None
    """With `any`, `leaves` hits a random number of the nodes that the protocol can spare, but at
    least one. The default is like `fewest`."""

    def __post_init__(self) -> None:
        force_setattr(self, "leaves", tuple(dict.fromkeys(self.leaves or ())) or None)
        if not isinstance(self.kinds, str):
            force_setattr(self, "kinds", tuple(dict.fromkeys(self.kinds)))
        force_setattr(self, "without", tuple(dict.fromkeys(self.without)))
        if self.every_us < _EVERY_US_MIN:
            parse.reject("every", unparse_duration(self.every_us), "1ms or more")
        for key, (low, high) in (("lasts", self.lasts_us), ("by", self.by_us)):
            if low > high:
                found = [unparse_duration(low), unparse_duration(high)]
                parse.reject(key, found, "the shortest time, then the longest")
        if self.until_us <= self.from_us:
            allowed = f"a time after from, {unparse_duration(self.from_us)}"
            parse.reject("until", unparse_duration(self.until_us), allowed)

    @property
    def drift_ppm(self) -> int:
        return round(self.drift * TRUE_RATE_PPM)

    @property
    def may_draw(self) -> tuple[FaultKind, ...]:
        """The kinds that may be on."""
        return DRAWN if isinstance(self.kinds, str) else self.kinds

    @property
    def may_inject(self) -> tuple[FaultKind, ...]:
        """Those kinds, and that of the faults which it leaves."""
        return (*self.may_draw, "leave") if self.leaves else self.may_draw


_EVERY_US_MIN = 1_000


def label_of(fault: Fault) -> str:
    """Return the kind of a fault, with the name of a partition."""
    return f"{fault.kind} {fault.shape}" if fault.shape else fault.kind


def is_left_out(fault: Fault, without: tuple[str, ...]) -> bool:
    return fault.kind in without or label_of(fault) in without
