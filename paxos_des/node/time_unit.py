"""The class keyword `time_unit`, which says how long one unit of `Node.env` lasts."""

from typing import Any

import numpy as np

from paxos_des.errors import InputError, describe_input, mismatch
from paxos_des.support.time_units import read_time_us

SECOND_US = 1_000_000
_ATTRIBUTE = "_Node__time_unit_us"  # mangled, so that no subclass collides with it


def set_time_unit(kind: type, written: object) -> None:
    unit_us = read_time_us(written) if isinstance(written, str) else None
    if unit_us is None or unit_us <= 0 or unit_us.denominator != 1:
        expected = "a positive duration in whole microseconds, such as '10ms'"
        where = f"time_unit of {kind.__name__}"
        raise InputError(mismatch(where, expected, describe_input(written)))
    setattr(kind, _ATTRIBUTE, int(unit_us))


def time_unit_us(kind: type) -> int:
    return getattr(kind, _ATTRIBUTE, SECOND_US)


def widened(delay: Any) -> Any:  # noqa: ANN401 - any kind of number
    """Return a delay in a type that does not overflow when it is converted to microseconds."""
    return delay.item() if isinstance(delay, (np.integer, np.float16)) else delay
