"""Delays as scenarios write them: `2ms`, `uniform 1ms 10ms`, or a file with measured times."""

import re
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import MISSING, fields
from functools import lru_cache, partial
from typing import Any

from paxos_des.errors import ScenarioError
from paxos_des.names import did_you_mean
from paxos_des.scenario import parse
from paxos_des.scenario.parse import located, unparse_duration
from paxos_des.scenario.sample_keys import SampleKeys
from paxos_des.sim import delays
from paxos_des.sim.delays import Constant, Delay, Empirical, Quantiles
lazy from paxos_des.scenario.measured.sample_file import read_delay

_KINDS: dict[str, Any] = {
    name: getattr(delays, name.capitalize())
    for name in ("constant", "uniform", "exponential", "lognormal", "bimodal")
}
_LISTED_MAX = 10_000
"""More samples than these are written with their counts: `2ms*300`."""
_ALLOWED = (
    "a duration (2ms), uniform LOW HIGH, exponential MEAN, lognormal MEDIAN SIGMA, "
    "bimodal FAST SLOW SHARE, quantiles SHARE:TIME …, samples TIME …, or a table with a file"
)


def parse_delay(found: object, where: str, *, is_link: bool = True, is_life: bool = False) -> Delay:
    try:
        if isinstance(found, str):
            return _of_text(found, is_life=is_life)
        if isinstance(found, Mapping):
            return read_delay(parse.convert(found, SampleKeys, ""), is_link=is_link)
    except ScenarioError as error:
        message = str(error).removeprefix("delay: ").removeprefix("delay, ")
        raise ScenarioError(located(where, message)) from None
    return parse.reject(where, found, _ALLOWED)


AnyDelay = parse.WrittenAs[Delay, "delay", partial(parse_delay, is_link=False)]
LinkDelay = parse.WrittenAs[Delay, "delay", parse_delay]
"""The time of a message, of which a file may have the round trips."""
LifeDelay = parse.WrittenAs[Delay, "delay", partial(parse_delay, is_link=False, is_life=True)]
"""The time for which a machine is up or down, which may be far longer than any run."""


@lru_cache(maxsize=1024)
def _of_text(line: str, *, is_life: bool) -> Delay:
    longest = (delays.DELAY_US_MAX, "1,000 years") if is_life else parse.TEN_YEARS
    duration_us = partial(parse.duration_us, longest=longest)
    name, *words = line.split() or [""]
    if not name.isalpha():
        return Constant(duration_us(line, ""))
    if name in ("quantiles", "samples"):
        one_way: Callable[[int], int] = round
        if words[:1] == ["round-trip"]:
            del words[0]
            one_way = parse.half_us
        if name == "samples":
            return Empirical(_samples_us(words, lambda time: one_way(duration_us(time, name))))
        pairs = [word.partition(":")[::2] for word in words]
        return Quantiles(
            tuple((_number(share), one_way(duration_us(us, name))) for share, us in pairs)
        )
    if name not in _KINDS:
        parse.reject("", line, _ALLOWED, did_you_mean(name, (*_KINDS, "quantiles", "samples")))
    keys = fields(_KINDS[name])
    if not sum(key.default is MISSING for key in keys) <= len(words) <= len(keys):
        parts = ", ".join(key.name.removesuffix("_us") for key in keys)
        parse.reject("", line, f"{name} followed by {parts}")
    delay: Delay = _KINDS[name](
        **{
            key.name: duration_us(word, "") if key.name.endswith("_us") else _number(word)
            for key, word in zip(keys, words, strict=False)
        }
    )
    if isinstance(delay, delays.Lognormal) and not is_life:
        delay.require_tail(*longest)
    return delay


def _samples_us(words: list[str], read_us: Callable[[str], int]) -> tuple[int, ...]:
    delays_us: list[int] = []
    for word in words:
        counted = re.fullmatch(r"(.*)\*([0-9]{1,18})", word)
        time, count = (counted[1], int(counted[2])) if counted else (word, 1)
        if len(delays_us) + count > delays.SAMPLES_MAX:
            parse.reject("", len(delays_us) + count, f"up to {delays.SAMPLES_MAX:,} samples")
        delays_us += [read_us(time)] * count
    return tuple(delays_us)


def _number(word: str) -> float:
    try:
        return float(word)
    except ValueError:
        return parse.reject("", word, "a number")


@lru_cache(maxsize=1024)
def format_delay(delay: Delay) -> str:
    """Return a delay as a scenario file writes it: `parse_delay` makes the same delay of it."""
    match delay:
        case Constant():
            return unparse_duration(delay.delay_us)
        case Quantiles(points=points):
            words = [f"{float(share)!r}:{unparse_duration(time_us)}" for share, time_us in points]
            return f"quantiles {' '.join(words)}"
        case Empirical(delays_us=delays_us) if len(delays_us) > _LISTED_MAX:
            words = [f"{unparse_duration(us)}*{count}" for us, count in Counter(delays_us).items()]
            return f"samples {' '.join(words)}"
        case Empirical(delays_us=delays_us):
            return f"samples {' '.join(map(unparse_duration, delays_us))}"
    words = [type(delay).__name__.lower()]
    for field in fields(delay):
        value = getattr(delay, field.name)
        if value != field.default:
            is_time = field.name.endswith("_us")
            words.append(unparse_duration(value) if is_time else repr(float(value)))
    return " ".join(words)
