"""The scenario within which an order is recorded and followed, and how long its faults may last.

All timed faults become steps, whether the scenario, its nemesis or the schedule has named them.
A run that follows an order may move them, but otherwise does only what the searched scenario could.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from math import inf

from msgspec.structs import replace

from paxos_des.cluster.cluster import keys_without_nemesis
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.overrides import fault_of
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice

_LOSSES = ("cut", "partition", "filter", "flap", "lose", "heal-link")
"""On links that lose messages anyway, the order of the deliveries says all that these do."""
_OUTAGES = ("crash", "fail", *_LOSSES)
"""These delay nothing, so unlike a pause, they cannot break an assumption about timing."""


@dataclass(frozen=True)
class Setting:
    """A failure's run, and what the search that found it allowed."""

    saved: Scenario
    schedule: tuple[Choice, ...]
    check: str
    searched: Scenario
    limits_faults: bool  # the user has said how long faults last
    has_any_timing: bool  # the protocol must be safe with timers and delays of any length

    @cached_property
    def recorded(self) -> Scenario:
        """The saved scenario, in which `explicit_schedule` makes the saved run."""
        saved = self.saved
        if saved.nemesis is None and not any(_timed_faults(saved)):
            return saved
        scripted = [fault.to_dict() for fault in saved.faults if fault.is_scripted]
        keys = keys_without_nemesis(saved) | {"faults": scripted, "stop_when": "horizon"}
        if saved.has_disks:
            keys["disks"] = "on"
        if saved.has_clocks and not saved.clocks:
            keys["clocks"] = [{"node": "*", "offset": "0us"}]
        return saved.derive(**keys)

    @property
    def explicit_schedule(self) -> tuple[Choice, ...]:
        others = (one for one in self.schedule if one.key.kind not in ("fault", "nemesis"))
        faults = (injection(number, one.to_text()) for number, one in enumerate(self.faults, 1))
        return (*others, *faults)

    @cached_property
    def faults(self) -> list[Fault]:
        """All timed faults. One that a later fault ends by name has a duration."""
        faults = [*_timed_faults(self.saved), *filter(None, map(fault_of, self.schedule))]
        return [_with_duration(fault, faults) for fault in faults]

    @cached_property
    def followed(self) -> Scenario:
        """The scenario of a run that follows the order. It gets back the losses that shrinking has
        taken away, and needs no pump, because the steps say in which order messages are handled.
        """
        drop = self.saved.drop or self.searched.drop
        keys = {"drop": drop, "pump": "plain", "stop_when": "horizon", "liveness_deadline": None}
        return self.recorded.derive(**keys)

    def is_step(self, fault: Fault, places: Iterable[tuple[str, ...]]) -> bool:
        """Return whether a fault does more than the order of the other steps can say."""
        if fault.kind in _LOSSES:
            return not all(self.followed.link_model(*link).drop for link in places)
        return fault.kind != "slow"

    def longest_us(self, fault: Fault) -> float:
        """Return how long a fault may last while it waits for the step that ends it."""
        # If all nodes pause together, none of them gets ahead of another.
        is_harmless = fault.kind in _OUTAGES or (fault.kind, fault.nodes) == ("pause", ("*",))
        if self.has_any_timing or (is_harmless and not self.limits_faults):
            return inf
        nemesis = self.searched.nemesis
        return max(fault.duration_us or inf, 0 if nemesis is None else nemesis.lasts_us[1])


def _timed_faults(scenario: Scenario) -> Iterator[Fault]:
    return (fault for fault in scenario.faults if not fault.is_scripted)


def _with_duration(fault: Fault, faults: Iterable[Fault]) -> Fault:
    if fault.duration_us is not None or not fault.rule.lasts:
        return fault
    ends_us = []
    for other in faults:
        is_named = fault.ends_like in other.rule.ends and other.nodes == fault.nodes
        if other.at_us > fault.at_us and (is_named or other.kind == "heal-all"):
            ends_us.append(other.at_us)
    return replace(fault, duration_us=min(ends_us) - fault.at_us) if ends_us else fault
