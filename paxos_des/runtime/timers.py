"""The names of timers."""

import msgspec

from paxos_des.runtime.commands import Slot


class Timer(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A timer's name; setting it again replaces it."""

    name: str
    slot: Slot | None = None
