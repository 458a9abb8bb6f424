"""What a run has chosen, for its statistics."""

from collections.abc import Callable
from typing import Any

from paxos_des.checks.watermark import WatermarkSet
from paxos_des.node.runtime.commands import Command, Slot


class ChosenValues:
    """It stays empty unless the checks of the protocol can tell when a value is chosen."""

    def __init__(self) -> None:
        self.chosen: dict[Slot, Any] = {}
        # All commands that were chosen, without no-ops; and the number of slots with a value.
        self.commands = WatermarkSet()
        self.slots = 0
        # Called with each command that is chosen for the first time, and the time.
        self.on_chosen: list[Callable[[Command, int], object]] = []

    @property
    def unknown(self) -> tuple[str, ...]:
        """The fields of `Stats` that the run cannot tell."""
        return ()

    def break_cycles(self) -> None:
        self.on_chosen.clear()
