"""Which points a sweep has: combinations of values, plans in files, and what is refused."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.sweep.plan import parse_vary, points_of, read_plan

pytestmark = pytest.mark.smoke
STEADY = Scenario.named("steady")


def cells(**vary: Any) -> list[dict[str, Any]]:
    points, _ = points_of(vary, STEADY)
    return [point.cells for point in points]


def test_every_combination_is_a_point() -> None:
    points, left_out = points_of({"acceptors": (3, 5), "drop": [0, 0.1]}, STEADY)

    assert [tuple(point.cells.values()) for point in points] == [(3, 0), (3, 0.1), (5, 0), (5, 0.1)]
    assert [point.scenario for point in points] == [
        STEADY.replace(acceptors=acceptors, drop=drop) for acceptors in (3, 5) for drop in (0, 0.1)
    ]
    assert left_out == []


def test_impossible_combinations_are_left_out_and_listed() -> None:
    vary = {"acceptors": [3, 5, 7], "failed_acceptors": range(9)}

    points, left_out = points_of(vary, STEADY)

    assert len(points) == 4 + 6 + 8
    assert left_out[0].startswith("acceptors=3, failed_acceptors=4 (failed_acceptors: expected ")
    assert left_out[1] == "acceptors=3, failed_acceptors=5"
    assert len(left_out) == 27 - 18


def test_a_value_can_change_several_keys_and_have_a_name() -> None:
    shapes: dict[str, dict[str, object]] = {
        "fixed": {"delay": "1ms"},
        "wide": {"delay": "uniform 0us 2ms", "drop": 0.1},
    }

    points, _ = points_of({"shape": shapes}, STEADY)

    assert [point.cells for point in points] == [{"shape": "fixed"}, {"shape": "wide"}]
    assert points[1].scenario == STEADY.replace(**shapes["wide"])
    assert cells(failed={"0": {}, "1": {"failed_acceptors": 1}}) == [{"failed": 0}, {"failed": 1}]


def test_a_key_of_a_table_can_be_varied() -> None:
    scenario = Scenario.named("own")

    points, _ = points_of({"nemesis.every": ["20ms", "1s"]}, scenario)

    every = [point.scenario.nemesis.every_us for point in points if point.scenario.nemesis]
    assert every == [20_000, 1_000_000]


def test_a_column_has_one_type() -> None:
    assert cells(drop=[0, 0.5]) == [{"drop": 0.0}, {"drop": 0.5}]
    assert cells(max_in_flight=[1, "all"]) == [{"max_in_flight": "1"}, {"max_in_flight": "all"}]


@pytest.mark.parametrize(
    ("vary", "says"),
    [
        ({"accepters": [3]}, "unknown key 'accepters'.*did you mean 'acceptors'"),
        ({"drop": [0, 2]}, "vary, drop: .*expected"),
        ({"drop": []}, "vary, drop: expected one value or more"),
        ({"drop": [0.1, 0.1]}, "vary, drop: expected each value once"),
        ({"acceptors": [3], "failed_acceptors": [4]}, "no combination is possible: .*failed_acc"),
        ({"shape": {"wide": 3}}, "vary, shape, wide: expected a table of scenario keys, got 3"),
    ],
)
def test_a_wrong_value_is_refused_in_one_sentence(vary: dict[str, Any], says: str) -> None:
    with pytest.raises(ScenarioError, match=says) as refused:
        points_of(vary, STEADY)

    assert "\n" not in str(refused.value)


def test_a_plan_can_be_read_from_a_file(tmp_path: Path) -> None:
    (tmp_path / "base.toml").write_text("clients = 3\n", encoding="utf-8")
    (tmp_path / "mine.toml").write_text(
        'replications = 7\ndeadline = "2s"\n'
        '[scenario]\nfrom = "base.toml"\nleaders = 1\n'
        "[vary]\nacceptors = [3, 5]\nshape = { slow = { delay = '9ms' } }\n",
        encoding="utf-8",
    )

    plan = read_plan(tmp_path / "mine.toml")

    assert plan["scenario"] == Scenario(name="mine", clients=3, leaders=1)
    assert plan["vary"] == {"acceptors": [3, 5], "shape": {"slow": {"delay": "9ms"}}}
    assert (plan["replications"], plan["deadline"]) == (7, "2s")


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "plan.toml, vary: expected one key or more"),
        ("replication = 3\n[vary]\ndrop = [0]\n", "plan.toml: .*replication"),
        ("scenario = 'lozzy'\n[vary]\ndrop = [0]\n", "unknown scenario 'lozzy'"),
        ("[vary]\ndrop = 0\n", "plan.toml.*vary"),
        ("[vary]\n", "plan.toml, vary: expected one key or more"),
    ],
)
def test_a_wrong_plan_is_refused_in_one_sentence(tmp_path: Path, text: str, says: str) -> None:
    (tmp_path / "plan.toml").write_text(text, encoding="utf-8")

    with pytest.raises(ScenarioError, match=says) as refused:
        read_plan(tmp_path / "plan.toml")

    assert "\n" not in str(refused.value)


def test_values_on_the_command_line() -> None:
    for text, values in (
        ("acceptors=3,5,7", [3, 5, 7]), ("failed_acceptors=0:3", [0, 1, 2]), ("drop=0.1", [0.1]),
        ("delay=1ms,uniform 1ms 9ms", ["1ms", "uniform 1ms 9ms"]), ("reads=log", ["log"]),
        ('quorums=["majority", "flexible 3 1"]', ["majority", "flexible 3 1"]),
        ("params={a=1,b=2},{a=3}", [{"a": 1, "b": 2}, {"a": 3}]),
        ('nemesis.kinds=["crash","cut"],all', [["crash", "cut"], "all"]),
    ):  # fmt: skip
        assert parse_vary(text) == (text.partition("=")[0], values)


@pytest.mark.parametrize(
    ("vary", "says"),
    [
        ({"seed": [1, 2]}, "a sweep has a column of this name"),
        ({"availability": {"a": {"drop": 0.1}}}, "a sweep has a column of this name"),
        ({"acceptors": [3], "size": {"big": {"acceptors": 7}}}, "both change acceptors"),
        (
            {"disk_faults.torn": [0.1], "disks": {"good": {"disk_faults": {"torn": 0}}}},
            "disk_faults.torn and disks both change disk_faults",
        ),
        ({"acceptors": 3}, "expected a list of values"),
        (None, "expected a table of values by key"),
    ],
)
def test_columns_that_would_hide_something_are_refused(vary: dict[str, Any], says: str) -> None:
    with pytest.raises(ScenarioError, match=says):
        points_of(vary, STEADY)


def test_a_measured_key_can_be_varied() -> None:
    assert cells(requests=[10, 20]) == [{"requests": 10}, {"requests": 20}]
    assert len(cells(elections=["highest-index", "highest-ballot"])) == 2


@pytest.mark.parametrize(
    ("vary", "says"),
    [
        ({"acceptors": range(1, 1000), "requests": range(1, 100_000)}, "got 99,899,001"),
        ({"requests": range(10**21)}, "at most 100,000 combinations"),
        ({"requests": iter(int, 1)}, "at most 100,000 values"),
    ],
)
def test_a_grid_that_is_too_large_is_refused_before_it_is_built(vary, says):
    with pytest.raises(ScenarioError, match=says):
        points_of(vary, Scenario())


def test_values_may_be_a_numpy_array():
    points, _ = points_of({"acceptors": np.arange(3, 5), "drop": np.zeros(1)}, Scenario())

    assert [point.cells for point in points] == [{"acceptors": n, "drop": 0} for n in (3, 4)]


RULE = {"node": "acceptor-*", "time_to_failure": "1s", "time_to_repair": "1s"}
FAULT = {"on": {"sends": "Accept", "nth": 1}, "crash": "it"}


@pytest.mark.parametrize(
    ("keys", "key", "value", "expected"),
    [
        ({"random_failures": [RULE]}, "random_failures.time_to_repair", "2s",
         [RULE | {"time_to_repair": "2s"}]),
        ({"random_failures": [RULE, RULE]}, "random_failures.1.node", "leader-*",
         [RULE, RULE | {"node": "leader-*"}]),
        ({"faults": [FAULT]}, "faults.on.nth", 3, [FAULT | {"on": {"sends": "Accept", "nth": 3}}]),
    ],
)  # fmt: skip
def test_a_key_with_dots_reaches_into_lists_and_tables(keys, key, value, expected):
    (point,), _ = points_of({key: [value]}, STEADY.replace(**keys))

    assert point.scenario == STEADY.replace(**dict.fromkeys(keys, expected))


@pytest.mark.parametrize("key", ["random_failures.node", "random_failures.2.node"])
def test_of_several_tables_it_has_to_name_one(key):
    with pytest.raises(ScenarioError, match=r"one of its 2 tables, as in random_failures\.0\.node"):
        points_of({key: ["leader-0"]}, STEADY.replace(random_failures=[RULE, RULE]))


@pytest.mark.parametrize("name", ["base", "parts/base.txt", "base.toml"])
def test_a_plan_finds_its_scenario_in_its_own_folder(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for folder, clients in ((tmp_path, 2), (tmp_path / "study", 3)):
        (folder / "parts").mkdir(parents=True)
        (folder / name).write_text(f"clients = {clients}")
    (tmp_path / "study/plan.toml").write_text(f'scenario = "{name}"\nvary.drop = [0, 0.1]')

    assert read_plan("study/plan.toml")["scenario"].clients == 3


def test_an_iterator_may_have_exactly_the_maximum_number_of_values(monkeypatch):
    monkeypatch.setattr("paxos_des.sweep.plan.POINTS_MAX", 2)

    assert len(cells(acceptors=iter((3, 5)))) == 2
    with pytest.raises(ScenarioError, match="at most 2 values"):
        cells(acceptors=iter((3, 5, 7)))
