"""A timestamp in a log or in a non-standard field never leads to a wrong verdict."""

import json
import random
from operator import itemgetter

import pytest
from sizes import sized

from paxos_des.checks import read_history
from paxos_des.errors import InputError

pytestmark = pytest.mark.smoke


def sequential_history(seed, field):
    """Return events in time order, and whether every read returns the latest write."""
    generator, events, latest, verdict = random.Random(seed), [], None, "ok"  # noqa: S311
    for number in range(1, 7):
        if number % 3:
            function, argument, result, latest = "write", number, number, number
        else:
            function, argument, result = "read", None, latest - (generator.random() < 0.3)
            verdict = verdict if result == latest else "violated"
        common = {"process": generator.randrange(2), "f": function}
        events.append({**common, "type": "invoke", "value": argument, field: 10 * number})
        events.append({**common, "type": "ok", "value": result, field: 10 * number + 5})
    return events, verdict


def verdict_of(events, directory):
    file = directory / "history.json"
    file.write_text(json.dumps(events))
    return read_history(file).check().verdict


@pytest.mark.parametrize(
    ("field", "is_clear"),
    [
        ("time_ns", True),
        ("timestampMs", True),
        ("@timestamp", True),
        ("ts", False),
        ("wall_time", False),
        ("start_time", False),
    ],
)
def test_concatenated_logs_are_sorted_or_unknown(field, is_clear, tmp_path):
    for seed in range(sized(ci=6, full=300)):
        events, verdict = sequential_history(seed, field)
        joined = sorted(events, key=itemgetter("process"))

        assert verdict_of(events, tmp_path) == verdict
        assert verdict_of(joined, tmp_path) == (
            verdict if is_clear or joined == events else "unknown"
        )


@pytest.mark.parametrize("field", ["time_ms", "response_time", "latency_ms"])
def test_a_duration_is_not_a_timestamp(field, tmp_path):
    events, verdict = sequential_history(0, field)
    for event in events:
        event[field] = 0 if event["type"] == "invoke" else 100 - event[field]

    assert verdict_of(events, tmp_path) == verdict


def verdict_of_log(events, prefixes, directory):
    file = directory / "jepsen.log"
    with file.open("w") as log:
        for event, prefix in zip(events, prefixes, strict=True):
            value = event["value"] or "nil"
            log.write(f"{prefix} {event['process']}\t:{event['type']}\t:{event['f']}\t{value}\n")
    return read_history(file).check().verdict


@pytest.mark.parametrize(
    "prefix",
    [
        "2024-01-31 10:00:00,{time:03}{{GMT}}\tINFO\t[jepsen worker {process}] jepsen.util:",
        "INFO [2024-01-31 10:00:00,{time:03}] jepsen worker {process} - jepsen.util",
        "2024-01-31T1{process}:00:00.{time:03}000000+0{process}:00",
        "2024-01-31 1{process}:00:00.{time:03} +0{process}00",
        "10.0.0.{process}:80 2024/1/31 10:00:00.{time:03}",
        "Jan 31 10:00:00.{time:03} n{process} client[7]:",
        "01/02/2024 1:00:00.{time:03} PM",
        "n{process} 10:00:00.{time:03}",
        "20240131T100000.{time:03}Z",
        "1706695200.{time:03}",
        "INFO 1706695200000000{time:03}",
        "[  9.{time:03}]",
    ],
)
def test_joined_logs_are_sorted_by_their_timestamps(prefix, tmp_path):
    for seed in range(sized(ci=8, full=100)):
        events, verdict = sequential_history(seed, "time")
        events.sort(key=itemgetter("process"))

        assert verdict_of_log(events, map(prefix.format_map, events), tmp_path) == verdict


READ_THEN_WRITE = [
    {"process": 1, "type": "invoke", "f": "read", "value": None},
    {"process": 1, "type": "ok", "f": "read", "value": None},
    {"process": 0, "type": "invoke", "f": "write", "value": 1},
    {"process": 0, "type": "ok", "f": "write", "value": 1},
]


@pytest.mark.parametrize(
    ("read", "write", "verdict"),
    [
        ("2024-02-01 00:00:00", "2024-01-31 23:59:59", "violated"),
        ("1:00:00 PM", "12:59:59 PM", "violated"),
        ("12:00:00 PM", "11:59:59 AM", "violated"),
        ("10:00:00", "9:59:59", "violated"),
        ("10:00:00", "10:00:00", "ok"),
        ("[10.0]", "[9.5]", "violated"),
        ("12:INFO", "3:INFO", "ok"),
    ],
)
def test_times_are_compared_by_value(read, write, verdict, tmp_path):
    assert verdict_of_log(READ_THEN_WRITE, [read, read, write, write], tmp_path) == verdict


def test_a_violation_that_depends_on_equal_timestamps_is_unknown(tmp_path):
    events = [*READ_THEN_WRITE[2:], *READ_THEN_WRITE[:2], READ_THEN_WRITE[0] | {"process": 2}]
    stamps = [*["10:00:01"] * 4, "10:00:00"]

    assert verdict_of_log(events, stamps, tmp_path) == "unknown"


@pytest.mark.parametrize(
    ("read", "write"),
    [
        ("00:00:00", "23:59:59"),
        ("23:59:59", "00:00:00"),
        ("01/02/2024 10:00:00", "02/01/2024 10:00:01"),
        ("2024-01-31 10:00:00 UTC", "2024-01-31 10:30:00 CET"),
        ("2024-01-31 10:00:00Z", "2024-01-31 10:30:00"),
        ("2024-01-31 10:00:00", "10:00:01"),
        ("1706695201", "1706695200000"),
        ("2024-01-31 10:00:00", "2024-31-01 10:00:00"),
    ],
)
def test_timestamps_that_cannot_be_compared_are_refused(read, write, tmp_path):
    with pytest.raises(InputError, match=f"line 3: expected a .*, got '{write}'"):
        verdict_of_log(READ_THEN_WRITE, [read, read, write, write], tmp_path)


@pytest.mark.parametrize(
    ("stamps", "said"),
    [
        (["02:59:59", "02:00:00", "02:00:01", "02:00:02"], "line 2: .* '02:59:59' for process 1"),
        (["10:00:02", "INFO", "10:00:00", "10:00:01"], "line 2: expected a time"),
    ],
)
def test_a_clock_that_goes_back_or_a_missing_timestamp_is_refused(stamps, said, tmp_path):
    with pytest.raises(InputError, match=said):
        verdict_of_log(READ_THEN_WRITE, stamps, tmp_path)
