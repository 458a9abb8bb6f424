"""In files, keys that once selected simulation rules change nothing, and get one warning in all."""

import warnings
from pathlib import Path

import pytest
from shell import in_process

from paxos_des import Scenario
from paxos_des.sweep import read_plan, sweep

OLD = {"rules": 2, "timer_rules": "v1", "default_random": "shared"}
TODAY = {"rules": 4, "timer_rules": "v2", "default_random": "per-node"}
SMALL = "--set requests=1 --replications 2 --jobs 1"
FILES = {
    "old.toml": 'from = "steady"\nrules = 2\ntimer_rules = "v1"',
    "plan.toml": """
        scenario = { from = "old.toml", crash_rules = "v1" }
        vary.inbox_rules = ["v1", "v2"]
        vary.size = { small = { acceptors = 1, role_rules = "v1" }, large = { acceptors = 3 } }
    """,
}


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in FILES.items():
        Path(name).write_text(text)


def warned_by(call):
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = call()
    return result, [warning.message.diagnostic for warning in caught]


def make(**keys):
    return Scenario.from_dict(keys, where="old")


def test_old_keys_get_one_warning_and_todays_values_none():
    result, (diagnostic,) = warned_by(lambda: make(**OLD))

    assert diagnostic.kind == "input-assumption"
    assert all(key in diagnostic.text for key in OLD)
    assert warned_by(lambda: make(**TODAY)) == warned_by(make) == (result, [])


@pytest.mark.parametrize(
    ("command", "keys"),
    [
        ("run old.toml --set requests=1", "timer_rules"),
        ("fuzz old.toml --set requests=1 --seeds 0:2 --jobs 1 --out found", "timer_rules"),
        (f"sweep plan.toml {SMALL}", "crash_rules inbox_rules role_rules"),
    ],
)
def test_a_command_says_so_once(command, keys):
    code, *printed = in_process(*command.split())

    (line,) = [line for line in "".join(printed).splitlines() if "today's" in line]
    assert code == 0
    assert all(key in line for key in keys.split())


def test_a_plan_keeps_the_points_of_a_varied_old_key():
    table, (_,) = warned_by(lambda: sweep(**read_plan("plan.toml"), replications=1, requests=1))

    assert list(table["inbox_rules"]) == ["v1", "v1", "v2", "v2"]
    assert list(table["simulated_us"][:2]) == list(table["simulated_us"][2:])
