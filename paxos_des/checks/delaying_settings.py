"""The settings with which even correct code can miss its `liveness_deadline`."""

from collections.abc import Mapping
from typing import NamedTuple

from paxos_des.sim.describe import format_duration


class DelayingSettings(NamedTuple):
    """The keys of a scenario that decide how soon a cluster makes progress again."""

    timeouts_us: Mapping[str, int] = {}  # by key; only those that the scenario uses
    has_retries: bool = True
    has_heartbeats: bool = True
    checks_quorum: bool = True
    max_slots: int | None = None

    def describe(self, deadline_us: int, *, is_down: bool, is_cut: bool, slots: int) -> str:
        """Return a sentence that lists those that apply to a stalled run, or an empty string.

        The run has learned `slots` slots, and ends with a node that `is_down` or a link that
        `is_cut`. Timeouts count from half the deadline on, because one may have to expire twice.
        """
        listed = [
            f"{key} = {format_duration(time_us)}"
            for key, time_us in self.timeouts_us.items()
            if 2 * time_us >= deadline_us
        ]
        if not self.has_retries:
            listed.append('client_retries = "off"')
        if not self.has_heartbeats and (is_down or is_cut):
            listed.append('heartbeats = "off"')
        if not self.checks_quorum and is_cut:
            listed.append('check_quorum = "off"')
        if self.max_slots is not None and slots >= self.max_slots:
            listed.append(f"max_slots = {self.max_slots}")
        if not listed:
            return ""
        return f"Even correct code may miss this deadline with {', '.join(listed)}."
