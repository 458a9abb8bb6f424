"""Averages without `statistics`, because users give that name to a file of their own."""

from collections.abc import Iterable
from math import fsum


def fmean(values: Iterable[float]) -> float:
    numbers = list(values)
    return fsum(numbers) / len(numbers)


def median_low(values: Iterable[float]) -> float:
    ordered = sorted(values)
    return ordered[(len(ordered) - 1) // 2]
