"""Reads a timeout or a timestamp as the compiled functions of Python do."""

from math import fsum
from typing import Any


def plain_number(value: Any) -> Any:  # noqa: ANN401 - None or any real number
    """Turn a real number, such as a `Decimal`, into a float. None and integers stay as they are."""
    if value is None or isinstance(value, int | float):
        return value
    return fsum([value])  # unlike `float`, it raises a TypeError for text
