"""Reads the times of a disk from the output of `ioping`, `fio` and `strace -T`."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from fractions import Fraction
from itertools import islice
from typing import Any, NamedTuple

from paxos_des.errors import ScenarioError, mismatch
from paxos_des.scenario import parse
from paxos_des.scenario.measured.cells import UNITS_US, is_json, json_values, require_measured
from paxos_des.scenario.measured.distributions import delay_of_percentiles, time_text
from paxos_des.sim.delays import SAMPLES_MAX, Quantiles, median_us
from paxos_des.support.text import numbered_lines, warn_about_input

_NUMBER = r"[0-9]{1,15}(?:[.,][0-9]{1,18})?"
_UNITS_US = UNITS_US | {"min": 60_000_000, "hour": 3_600_000_000}
_IOPING = re.compile(rf"\brequest=\d+\s+time=(?:({_NUMBER})\s*({'|'.join(_UNITS_US)})\b)?")
_IOPING_IGNORES = re.compile(r"\((warmup|too slow|too fast)\)")
_STRACE_CALL = re.compile(r"\b(fsync|fdatasync)(\(\d| resumed>)")
_STRACE_TIME = re.compile(rf"= 0\s+<({_NUMBER})>")
_FIO_LOG = re.compile(r"\s*\d+, (\d{1,15}), ([012]), (\d+)(?:, \w+){0,3}\s*", re.ASCII)
_FIO_REPORT = re.compile(r"\(groupid=\d+, jobs=\d+\)")
_FIO_SYNC = re.compile(
    r"\bsync \((?P<unit>[num]sec)\): min=(?P<min>[^,\s]+), max=(?P<max>[^,\s]+),"
    r"(?: avg= *+(?P<mean>[0-9.]++))?.{0,200}\s+"
    r"sync percentiles \((?P<listed_unit>[num]sec)\):(?P<listed>(?:\s*+(?:\||[\d.]++th=).*)+)"
)
_FIO_PERCENT = r"[0-9]{1,3}(?:\.[0-9]{1,18})?"
_FIO_PERCENTILE = re.compile(rf"(?<![\d.])({_FIO_PERCENT})th=\[\s*+(\d{{1,15}})\]")
_FIO_WRITES = re.compile(r"^[ \t]*+write: ", re.MULTILINE)
_FIO_MEAN = re.compile(r"\b[sc]?lat \(([num]sec)\): min=\S++ max=\S++ avg= *+([0-9.]++)")
_FIO_ALLOWED = (
    "the sync percentiles of one job of fio: run it with --fdatasync=1, and with "
    "--group_reporting if it has several jobs"
)


class _Request(NamedTuple):
    number: str
    unit: str
    is_read: bool = False


class _Job(NamedTuple):
    """The syncs of a job of fio. A mean is 0 if the report lacks it."""

    times_us: dict[str, Fraction]  # by percentile
    mean_sync_us: Fraction
    mean_write_us: Fraction


def disk_times(text: str, name: str, where: str) -> list[tuple[Fraction, int]] | None:
    """Return the times in µs of single requests, each with its count; None for another tool."""
    requests: Iterable[_Request]
    if is_json(text) and '"ignored"' in text:
        requests = _of_ioping_json(text, where)
    elif "ioping statistics" in text or ("request=" in text and _IOPING.search(text)):
        requests = _of_ioping(text, where)
    elif "sync" in text and _STRACE_CALL.search(text):
        requests = _of_strace(text, where)
    elif _FIO_LOG.fullmatch(next(numbered_lines(text), (0, ""))[1]):
        requests = _of_fio_log(text, name, where)
    else:
        return None
    counts = Counter(islice(requests, SAMPLES_MAX + 1))
    if not 0 < counts.total() <= SAMPLES_MAX:
        message = (
            f"{where}: expected the times of 1 to {SAMPLES_MAX:,} requests after the warm-up, got "
            f"{'more: use a subset' if counts else 'none: a summary is not enough'}"
        )
        raise ScenarioError(message)
    writes = {one: count for one, count in counts.items() if not one.is_read}
    if not writes:
        warn_about_input(f"{where}: took the times of reads, as it has no writes")
    return [(_time_us(*one[:2], where), count) for one, count in (writes or counts).items()]


def _time_us(number: str, unit: str, where: str) -> Fraction:
    if not re.fullmatch(rf"{_NUMBER}[kM]?", number):
        parse.reject(where, number, "a time")
    exact = Fraction(number.replace(",", ".").replace("k", "e3").replace("M", "e6"))
    return require_measured(exact * _UNITS_US[unit], f"{number} {unit}", where)


def _of_ioping(text: str, where: str) -> Iterator[_Request]:
    """Yield the requests that count in the statistics of `ioping`."""
    for number, line in numbered_lines(text):
        found = _IOPING.search(line)
        if found and not found[1]:
            parse.reject(f"{where}, line {number}", line.strip(), "a time such as time=1.2 ms")
        if found and not _IOPING_IGNORES.search(line, found.end()):
            yield _Request(found[1], found[2], is_read="<<<" in line)


def _of_ioping_json(text: str, where: str) -> Iterator[_Request]:
    for document in json_values(text, where):
        for record in document if isinstance(document, list) else [document]:
            match record:
                case {"io": {"time": time, "ignored": False} as request}:
                    yield _Request(str(time), "ns", is_read=request.get("operation") == "read")
                case {"io": {"ignored": True}}:
                    pass
                case {"io": request}:
                    parse.reject(where, request, "a request with the keys 'time' and 'ignored'")


def _of_strace(text: str, where: str) -> Iterator[_Request]:
    """Yield the calls of `fsync` and `fdatasync` that succeeded."""
    for number, line in numbered_lines(text):
        if _STRACE_CALL.search(line) and re.search(r"\)\s+= 0", line):
            found = _STRACE_TIME.search(line)
            if found is None:
                allowed = "the time of the call: run strace with -T"
                parse.reject(f"{where}, line {number}", line.strip(), allowed)
            yield _Request(found[1], "s")


def _of_fio_log(text: str, name: str, where: str) -> Iterator[_Request]:
    if re.search(r"_(bw|iops|slat)\.", name):  # these logs have the same columns
        parse.reject(where, name, "the latency log of fio, such as job_lat.1.log")
    for number, line in numbered_lines(text):
        found = _FIO_LOG.fullmatch(line)
        if found is None:
            parse.reject(f"{where}, line {number}", line.strip(), "a line of fio's latency log")
        if found[3] == "0":  # fio logs no block size for the average of several requests
            allowed = "the time of one request: run fio without --log_avg_msec"
            parse.reject(f"{where}, line {number}", line.strip(), allowed)
        if found[2] != "2":  # a trim
            yield _Request(found[1], "ns", is_read=found[2] == "0")
    warn_about_input(
        f"{where}: took it as a latency log of fio, in ns; its times include the fsync only "
        "with --sync=1, so with --fdatasync=1 use fio's report"
    )


def fio_quantiles(text: str, where: str) -> Quantiles | None:
    """Return the times of `fsync` in a report of `fio`; None if the text is no such report."""
    if "(groupid=" in text and _FIO_REPORT.search(text):
        jobs = [job for part in _FIO_REPORT.split(text) for job in _of_fio_text(part, where)]
    elif '"fio version"' in text:
        jobs = list(_of_fio_json(text, where))
    else:
        return None
    if len(jobs) != 1:
        raise ScenarioError(mismatch(where, _FIO_ALLOWED, f"those of {len(jobs)} jobs"))
    (job,) = jobs
    low_us, high_us = job.times_us["0"], job.times_us["100"]
    # A percentile is the middle of a bucket, so it can lie outside of the measured times.
    points = {
        Fraction(percent) / 100: Fraction(round(min(max(time_us, low_us), high_us)))
        for percent, time_us in job.times_us.items()
    }
    delay = delay_of_percentiles([(time_us, share) for share, time_us in points.items()], where)
    _require_waiting_syncs(job, delay, where)
    return delay


def _require_waiting_syncs(job: _Job, delay: Quantiles, where: str) -> None:
    """Refuse syncs that have not waited for the disk, as with `libaio` in some versions of fio."""
    sync, write = time_text(job.mean_sync_us), time_text(job.mean_write_us)
    advice = "run fio on the disk with --ioengine=sync --fdatasync=1, without --sync and --direct"
    allowed = f"syncs that wait for the disk: {advice}"
    if median_us(delay) <= 1:
        raise ScenarioError(mismatch(where, allowed, "a median of 1 us or less"))
    if 0 < 10 * job.mean_sync_us < job.mean_write_us:
        raise ScenarioError(mismatch(where, allowed, f"syncs of {sync} after writes of {write}"))
    if 0 < job.mean_sync_us < job.mean_write_us:
        warn_about_input(
            f"{where}: took the syncs of {sync} without the writes of {write}; to have all of the "
            f"wait in the syncs, {advice}"
        )


def _ends(times: Any, unit: str, where: str) -> dict[str, Fraction]:  # noqa: ANN401 - or a match
    ends = {"0": "min", "100": "max"}
    return {percent: _time_us(str(times[key]), unit, where) for percent, key in ends.items()}


def _of_fio_text(text: str, where: str) -> Iterator[_Job]:
    """Yield the syncs in the part of a report that is about one job."""
    for found in _FIO_SYNC.finditer(text):
        if rest := _FIO_PERCENTILE.sub("", found["listed"]).strip("|, \t\n\xa0"):
            parse.reject(where, rest, "a percentile of fio, such as 50.00th=[ 1004]")
        times_us = {
            percent: _time_us(time, found["listed_unit"], where)
            for percent, time in _FIO_PERCENTILE.findall(found["listed"])
        }
        writes = "".join(_FIO_WRITES.split(text[: found.start()])[1:])
        means_us = [_time_us(time, unit, where) for unit, time in _FIO_MEAN.findall(writes)]
        yield _Job(
            times_us | _ends(found, found["unit"], where),
            _time_us(found["mean"] or "0", found["unit"], where),
            max(means_us, default=Fraction(0)),
        )


def _of_fio_json(text: str, where: str) -> Iterator[_Job]:
    # The notes of fio come before the document.
    for document in json_values(
        re.sub(r"\A[^{]*", lambda notes: "\n" * notes[0].count("\n"), text), where
    ):
        jobs = document.get("jobs") if isinstance(document, dict) else None
        for job in jobs if isinstance(jobs, list) else ():
            match job:
                case {"sync": {"lat_ns": {"min": _, "max": _, "percentile": dict(listed)} as ends}}:
                    times_us = {}
                    for percent, time in listed.items():
                        if not re.fullmatch(_FIO_PERCENT, percent):
                            parse.reject(where, percent, "a percentile of fio, such as 50.000000")
                        times_us[percent] = _time_us(str(time), "ns", where)
                    if any(times_us.values()):
                        means_us = (_mean_us(job.get(key), where) for key in ("sync", "write"))
                        yield _Job(times_us | _ends(ends, "ns", where), *means_us)


def _mean_us(requests: object, where: str) -> Fraction:
    match requests:
        case {"lat_ns": {"mean": mean}} | {"clat_ns": {"mean": mean}}:
            return _time_us(str(mean), "ns", where)
    return Fraction(0)
