"""Reads a file of measured times: finds its format, and reads `ping`, `fping` and `wrk`."""

import re
from collections import Counter
from collections.abc import Iterator
from fractions import Fraction
from itertools import islice, product
from pathlib import Path

from msgspec.structs import replace

from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import UNITS_US, require_measured, units_in
from paxos_des.scenario.measured.disk_tools import disk_times, fio_quantiles
from paxos_des.scenario.measured.distributions import (
    delay_of_counts,
    report_lost_pings,
    require_few_samples,
)
from paxos_des.scenario.measured.prometheus import prometheus_delay
from paxos_des.scenario.measured.sample_delay import table_delay
from paxos_des.scenario.measured.sample_table import SAMPLES_ALLOWED, read_table
from paxos_des.scenario.sample_keys import SampleKeys, reject_missing_keys
from paxos_des.sim.delays import SAMPLES_MAX, Empirical, Quantiles
from paxos_des.support.files import short_path
from paxos_des.support.text import DATA_BYTES_MAX, numbered_lines, warn_about_input

_MILLISECONDS = [
    word.encode(code_page).decode(read_as, "replace")
    for word, code_pages in {
        "мс": ("cp866", "cp1251"), "毫秒": ("gbk", "big5"),
        "ミリ秒": ("cp932",), "밀리초": (), "მწმ": (),
    }.items()
    for code_page, read_as in (("utf-8", "utf-8"), *product(code_pages, ("cp1252", "latin-1")))
]  # fmt: skip
"""The unit in other scripts, also as it appears when a console's code page is misread."""
_NUMBER = r"[0-9]{1,10}(?:[.,][0-9]{0,18})?"
_UNIT = rf"(?:{'|'.join(UNITS_US)})(?![a-z=])|{'|'.join(map(re.escape, _MILLISECONDS))}"
_PING = re.compile(
    rf"([=<])\s*+({_NUMBER})[\s\xff]*({_UNIT}|[^\x00-@\s][^\s=<]{{0,12}}(?= (?-i:TTL=)))",
    re.IGNORECASE,
)
"""A reply has one such time, whatever the word before it is. The summary of Windows has three.
Byte 255 is the no-break space of its consoles."""
_REPLY = re.compile(r"\btime[=<]|\bttl=\d+\s+\S+=", re.IGNORECASE)
_SURE_REPLY = re.compile(r"(?i)(?:\bttl|\bhlim|seq)=\d")
_OF_PING = re.compile(r"(?i)ping|icmp|ttl|hlim|bytes|rtt|round.?trip| is alive | : |::|\btime[=<]")
_SENDER = re.compile(
    r"(?i).*(?<![\w.:])(?P<address>(?:\d{1,3}\.){3}\d{1,3}|[\da-f:]{0,39}::[\da-f:]*|(?:[\da-f]{1,4}:){7}\w+)"
    r"|.*\bfrom (?P<name>\S+)"
)
"""The last address before the time, or else a name."""
_SUMMARY = re.compile(r"[^\d=]*+(?<=\s)=\s")
"""A summary that was wrapped: `Average = 5ms`."""
_REPEATED = re.compile(r"\bDUP\b|[!\uff01]\s?[)\uff09]", re.IGNORECASE)
_HOST = r"^[ \t]*(?:\[[^\]\n]*\] )*(\S+)(?: \(\S+\))?[ \t]+"
_FPING = re.compile(
    rf"{_HOST}(?::\s+\[\d+\],\s+\d+\sbytes,\s+|is alive \()({_NUMBER})\sms", re.MULTILINE
)
_FPING_SUMMARY = re.compile(
    rf"{_HOST}:(?=[- \d]*+\.| -)((?: (?:\d+\.\d+|\d{{3,}}+|-))++)[ \t]*$", re.MULTILINE | re.ASCII
)
_BUCKET_OR_STATISTIC = re.compile(
    r'(?:^|[,;|\t"])\s*+[<>]|(?:\b(?:p[\d.]{1,9}|le|min|max|avg|mean|median)|\dth|%)\s*+[=<]',
    re.IGNORECASE,
)
"""`<=2ms,900` and `p99=20ms` only look like replies."""
_NO_REPLY = "single times, or a table with the header 'upper_ms,count' or 'percentile,delay_ms'"
_ROW = re.compile(r'(?:^|[,;|\t])[ "]*+\d{1,9}(?:\.\d++)?[ "]*+(?:[mun]?s)?\s*+$')
"""A line of a list or a table, which `ping` does not print."""
_DISTRIBUTION = re.compile(r"(?im)^ *Latency Distribution:? *\n((?: *[\d.]+%.*(?:\n|\Z))++)")
"""The percentiles in a report of `wrk --latency` or `hey`."""

_SEQUENCE_NUMBER = re.compile(r"(?:seq=|: \[)(\d{1,9})")
_LOSS_IN_SUMMARY = re.compile(r"[ (](\d{1,3}(?:[.,]\d{1,9})?) ?%(?!\w)")

_Times = list[tuple[Fraction, int]]
"""Times in microseconds, and how often each was measured."""


def read_delay(keys: SampleKeys, *, is_link: bool) -> Empirical | Quantiles:
    """Return the delay of a file. By default, only the times of a link can be round trips."""
    if keys.unit and keys.unit not in UNITS_US:
        parse.reject("unit", keys.unit, "one of ns, us, ms, s")
    keys = replace(keys, unit=min(units_in([keys.unit or ""]), default=None))
    path = Path(keys.file)
    where = f"file {short_path(path)}"
    text = parse.read_text(path, where, DATA_BYTES_MAX, any_code_page=True)
    if quantiles := prometheus_delay(text, keys, where, is_link=is_link):
        keys.refuse(where, "the text of Prometheus", "column", "weights")
        return quantiles
    if quantiles := fio_quantiles(text, where):
        keys.refuse(where, "a report of fio", "column", "unit", "weights")
        if keys.measured == "round-trip":
            parse.reject("measured", keys.measured, "'one-way' for a report of fio")
        return quantiles
    if not (keys.column or keys.weights):
        text = _percentiles_in_report(text) or text
    of_disk = disk_times(text, path.name, where)
    may_be_ping = not keys.column or _REPLY.match(text, max(text.find("ttl="), 0))
    times = of_disk or _of_fping(text, where) or (may_be_ping and _of_ping(text, where))
    if not times:
        return table_delay(read_table(text, keys, where), text, is_link=is_link)
    keys.refuse(where, "the output of a tool", "column", "unit", "weights")
    is_ping = is_link and not of_disk
    if is_ping and not (keys.measured or _OF_PING.search(text)):
        reject_missing_keys(f"{where}: the times", {"measured": ""})
    ways = 2 if keys.measured == "round-trip" or (is_ping and not keys.measured) else 1
    if is_ping:
        report_lost_pings(_lost_share(text, sum(count for _, count in times)), ways, where)
    return delay_of_counts([(time_us / ways, count) for time_us, count in times], where)


def _percentiles_in_report(text: str) -> str:
    """Return a load generator's percentiles as a table. Its requests are round trips."""
    rows = re.sub("% +(in )?", "%;", "".join(_DISTRIBUTION.findall(text)))
    heading = "round trip" if "Requests/sec:" in text else "latency"
    return rows and f"percentile;{heading}\n{rows}"


def _lost_share(text: str, replies: int) -> float:
    """Return the share of pings that were lost, according to the summary. A file without one may
    still show them as gaps in the sequence numbers, or as lines without a time.
    """
    if percents := _LOSS_IN_SUMMARY.findall(text):
        return float(percents[-1].replace(",", ".")) / 100
    numbers = {int(number) for number in _SEQUENCE_NUMBER.findall(text)}
    sent = max(numbers) - min(numbers) + 1 if numbers else 0
    lost = sum(map(text.lower().count, ("timed out", "timeout for", "unreachable")))
    if " : " in text:
        lost += sum(listed.count("-") for _, listed in _FPING_SUMMARY.findall(text))
    return 1 - replies / max(sent, replies + lost)


def _of_ping(text: str, where: str) -> _Times:
    if ("=" not in text and "<" not in text) or not _PING.search(text):
        return []
    require_few_samples(text.count(" time=") - text.count("!)"), where)  # much sooner than parsing
    replies = Counter(islice(_replies(text, where), SAMPLES_MAX + 1))
    require_few_samples(replies.total(), where)
    times = []
    for (sign, number, unit), count in replies.items():
        time_us = _time_us(number, unit, where)
        if sign == "<":
            time_us /= 2
            warn_about_input(
                f"{where}: took {float(time_us / 1_000):g} ms for 'time<{number}ms', "
                f"in {count:,} of {replies.total():,} replies"
            )
        times.append((time_us, count))
    return times


def _replies(text: str, where: str) -> Iterator[tuple[str, str, str]]:
    """Yield the sign, the number and the unit of each reply that is not a duplicate."""
    replies, rows, heads, is_sure = 0, [], set(), _SURE_REPLY.search(text)
    for number, line in numbered_lines(text):
        found = _PING.findall(line)
        if len(found) == 1:
            is_marked = "!" in line or "\uff01" in line
            if not (is_marked and _REPEATED.search(line)) and not _SUMMARY.match(line):
                if "time=" not in line and "TTL=" not in line and _BUCKET_OR_STATISTIC.search(line):
                    parse.reject(f"{where}, line {number}", line.strip(), _NO_REPLY)
                replies += 1
                heads.add(line.partition("=")[0][:200])
                yield found[0]
        elif _REPLY.search(line):
            parse.reject(f"{where}, line {number}", line.strip(), SAMPLES_ALLOWED)
        elif _ROW.search(line):
            rows.append((number, line.strip()))
    senders = list(filter(None, map(_SENDER.match, heads)))
    for part in ("address", "name"):
        _require_one_host({one[part].rstrip(":,") for one in senders if one[part]}, where)
    if replies and rows and not is_sure:
        allowed = "a reply of ping: if this is a table, name its `column`"
        parse.reject(f"{where}, line {rows[0][0]}", rows[0][1], allowed)


def _of_fping(text: str, where: str) -> _Times:
    """Return the times of the replies or, if there are none, those that `fping -q -C` lists."""
    if " : " not in text and " is alive " not in text:
        return []
    replies: Counter[tuple[str, ...]] = Counter()
    for number, line in numbered_lines(text):
        if reply := _FPING.search(line):  # a duplicate has another form
            replies[reply.groups()] += 1
        elif "% loss)" in line and " ms (" in line:
            parse.reject(f"{where}, line {number}", line.strip(), SAMPLES_ALLOWED)
    for host, listed in () if replies else _FPING_SUMMARY.findall(text):
        replies.update((host, time[0]) for time in re.finditer(_NUMBER, listed))
    require_few_samples(replies.total(), where)
    _require_one_host({host for host, _ in replies}, where)
    return [(_time_us(number, "ms", where), count) for (_, number), count in replies.items()]


def _require_one_host(hosts: set[str], where: str) -> None:
    if len(hosts) > 1:
        parse.reject(where, sorted(hosts), "the times of one host: save a file for each link")


def _time_us(number: str, unit: str, where: str) -> Fraction:
    time_us = Fraction(number.replace(",", ".")) * UNITS_US.get(unit.lower(), UNITS_US["ms"])
    return require_measured(time_us, number, where)
