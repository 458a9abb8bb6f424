"""A matrix of round trips in JSON."""

import json

import pytest

from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.scenario.latency_matrix import latency_matrix

pytestmark = [pytest.mark.smoke, pytest.mark.usefixtures("paused_collector")]

NESTED = {"Rome": {"Rome": None, "ams": 60.5}, "ams": {"Rome": 61, "ams": 0}}
PAIRS = [["Rome", "ams", 60.5], ["ams", "Rome", 61]]
GRID = [[0, 60.5], [61, 0]]
IN_US = {"Rome": {"ams": 60_500}, "ams": {"Rome": 61_000}}
PLACES = {"Rome": {"lat": 41.9, "lon": 12.5}, "ams": {"lat": 52.4, "lon": 4.9}}
EXPECTED = {"Rome": {"ams": "60500us"}, "ams": {"Rome": "61ms"}}


@pytest.fixture
def read(tmp_path):
    def matrix(document, encoding="utf-8"):
        text = document if isinstance(document, str) else json.dumps(document, indent=1)
        (tmp_path / "mine.json").write_text(text, encoding=encoding)
        return latency_matrix(str(tmp_path / "mine.json"), "").to_dict()

    return matrix


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    "document",
    [
        NESTED,
        {"data": NESTED},
        {"metadata": {"percentile": "p_50", "unit": "milliseconds", "count": 2}, "data": NESTED},
        {"country": "us", "version": 2, **NESTED},
        {"result": {"regions": PLACES, "matrix": NESTED}},
        {"p_99": IN_US, "p_50": NESTED, "bandwidth": IN_US},
        {"unit": "us", **IN_US},
        {"meta": {"units": "microseconds"}, "data": IN_US},
        {"rttUs": IN_US},
        {a: {b: {"rtt_us_avg": time * 1_000}} for a, b, time in PAIRS},
        {"Rome": {"ams": "60.5 ms"}, "ams": {"ROME": "0.061s"}},
        {a: {b: {"min": 1, "avg": time, "samples": 9}, a: None} for a, b, time in PAIRS},
        {a: [{"to": b, "rtt": time}] for a, b, time in PAIRS},
        [{"to": b, "from": a, "timestamp": 7, "rtt": time} for a, b, time in PAIRS],
        [{"src": a, "dst": b, "count": 9, "rtt": {"min": 1, "avg": time}} for a, b, time in PAIRS],
        [{"from": a, "to": b, "value": time * 1_000, "unit": "us"} for a, b, time in PAIRS],
        {
            "nodes": [{"name": name, **place} for name, place in PLACES.items()],
            "links": [{"sourceRegion": a, "targetRegion": b, "latencyMs": t} for a, b, t in PAIRS],
        },
        [{"region": a, "averages": [{"regionTo": b, "average": time}]} for a, b, time in PAIRS],
        [{"name": name, "latencies": row} for name, row in NESTED.items()],
        [{"from": name, **row} for name, row in NESTED.items()],
        "\n".join(json.dumps({"from": a, "to": b, "ms": time}) for a, b, time in PAIRS),
        PAIRS,
        [["from", "to", "rtt"], *PAIRS],
        [["", "Rome", "ams"], ["Rome", 0, 60.5], ["ams", 61, 0]],
        {"regions": ["Rome", "ams"], "matrix": GRID},
        {"regions": [{"name": "Rome"}, {"name": "ams"}], "rtt": GRID, "loss": [[0, 1], [1, 0]]},
        {"columns": ["ams", "Rome"], "index": ["Rome", "ams"], "data": [[60.5, 0], [0, 61]]},
        {"columns": ["from", "to", "rtt"], "index": [0, 1], "data": PAIRS},
    ],
)
def test_each_usual_shape_gives_the_same_matrix(read, document):
    assert read(document) == EXPECTED


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_the_encoding_does_not_matter(read, encoding):
    assert read(NESTED, encoding) == EXPECTED


def test_numbers_are_rounded_to_microseconds(read):
    text = '{"A": {"A": 1.2e0, "B": 80.41399999999999}, "B": {"A": 1.234, "B": NaN}}'

    assert read(text) == {"A": {"A": "1200us", "B": "80414us"}, "B": {"A": "1234us"}}


def test_a_region_may_have_the_name_of_a_statistic(read):
    document = {"data": {"max": {"max": 0, "B": 3}, "B": {"max": 4}}}

    assert read(document) == {"max": {"B": "3ms"}, "B": {"max": "4ms"}}


def test_times_in_one_direction_count_both_ways(read):
    assert read({"data": {"A": {"B": 3}}}) == {"A": {"B": "3ms"}, "B": {"A": "3ms"}}


@pytest.mark.parametrize(
    "document",
    [{"one_way": True, "data": {"A": {"B": 3}}}, [{"from": "A", "to": "B", "oneWayMs": 3}]],
)
def test_one_way_times_are_not_halved(read, document):
    assert read(document)["A"] == {"B": "6ms"}


@pytest.mark.parametrize(
    ("document", "says"),
    [
        ('{"A": {"B": 3,}}', "cannot parse JSON: .* line 1 column 1[45]"),
        ("{'A': {'B': 3}}", "cannot parse JSON"),
        ('// mine\n{"A": {"B": 3}}', "cannot parse JSON: .* line 1"),
        ('{"A": {"B": 3, "B": 4}}', "'B' occurs twice"),
        pytest.param("[" * 100_000, "nested too deeply", id="deep"),
        (GRID, "expected round trips such as"),
        ({}, 'such as {"Rome": {"Oslo": 60}}, .*, got JSON of another shape$'),
        ({"regions": ["A", "B", "C"], "matrix": GRID}, "expected round trips such as"),
        ({"monday": NESTED, "tuesday": NESTED}, "one column with times.*monday"),
        ([{"from": "A", "to": "B", "count": 3}], "one column with times.*count"),
        ({"unit": "minutes", **NESTED}, "unit: expected one of"),
    ],
)
def test_a_file_that_is_broken_or_ambiguous_is_refused(read, document, says):
    with pytest.raises(ScenarioError, match=says):
        read(document)


@pytest.mark.parametrize("cell", [-1, True])
def test_a_bad_time_is_refused_between_cities_with_nodes(tmp_path, cell):
    path = tmp_path / "times.json"
    path.write_text(json.dumps({"A": {"B": cell}, "B": {"A": 2}}))

    with pytest.raises(ScenarioError, match="from 'A' to 'B': expected a time in ms"):
        Scenario(latency_matrix=str(path), regions={"*": "A", "leader-0": "B"})
