"""A timestamp in a non-standard field never leads to a wrong verdict."""

import json
import random
from operator import itemgetter

import pytest
from sizes import sized

from paxos_des.checks import read_history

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
