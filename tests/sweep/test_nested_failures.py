"""Failure domains nest with `together`. A region that has lost a server gets no estimate."""

import pytest
from yearly_failures import (
    YEAR_S,
    Majority,
    entry,
    seconds,
    short_loaded_trials,  # noqa: F401 - a fixture
    swept,
    together,
    yearly,
)

from paxos_des import Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.search.failures import Failure
from paxos_des.sweep import summarize

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
RACKS = {"node-[01]": "rack-1", "node-2": "rack-2"}
OFTEN = {"up": "exponential 300ms", "down": "exponential 100ms"}


def outages(*entries):
    """Return the times at which each node crashes."""
    scenario = yearly(Majority, *entries, nodes=5, regions=RACKS)
    times = {}
    for event in simulate(scenario, seed=1).trace:
        if event["event"] == "crash":
            times.setdefault(event["node"], set()).add(event["time_us"])
    return times


def test_a_rack_inside_a_zone_leaves_the_zone_its_majority():
    zones = together("rack-1", "rack-2", down="4h"), together("node-[34]", down="4h")
    table = swept(yearly(Majority, *zones, entry("rack-1", down="8h"), nodes=5, regions=RACKS))

    zone, rack = 4 / 8764, 8 / 8768
    exact_s = YEAR_S * (zone + (1 - zone) * zone * rack)
    assert seconds(table)["no_quorum"] == pytest.approx(exact_s, rel=3e-4)
    causes = [one["cause"] for one in summarize(table)["costliest_outages"][0]]
    assert [cause for cause in causes if "rack-2" in cause] == ["rack-1 + rack-2 down"]


@pytest.mark.parametrize("zone", ["node-[0-2]", "*"])
@pytest.mark.parametrize("failing", [entry("zone-a"), together("zone-a", "node-4")])
def test_a_region_that_has_lost_a_server_gets_no_estimate(zone, failing):
    regions = {zone: "zone-a", "node-[01]": "rack-1"}

    table = swept(yearly(Majority, failing, entry("rack-1"), nodes=5, regions=regions), 1)

    assert "downtime_us" not in summarize(table)
    assert table["downtime_doubt"].notna().all()
    assert list(table["verdict"]) == ["ok"]


@pytest.mark.parametrize(
    ("regions", "failing"),
    [
        ({"node-[!2]": "east", "node-2": "west"}, entry("east")),
        ({"*": "east", "node-[01]": "west"}, entry("west")),
        ({"*": "east", "node-[01]": "west"}, together("east", "west")),
    ],
    ids=["upgraded", "only the later one fails", "both fail as one"],
)
def test_regions_that_spare_no_server_get_their_estimate(regions, failing):
    found = seconds(swept(yearly(Majority, failing, regions=regions), 1))

    assert found["no_quorum"] == pytest.approx(YEAR_S * 48 / 8808)


def test_the_servers_of_a_list_fail_at_the_same_times():
    times = outages(together("rack-1", "node-[14]", **OFTEN))

    assert times.keys() == {"node-0", "node-1", "node-4"}
    assert times["node-0"] == times["node-1"] == times["node-4"]


@pytest.mark.parametrize("name", ["node-0", "rack-1"])
def test_a_list_is_independent_of_another_entry_with_its_name(name):
    alone = outages(entry(name, **OFTEN))["node-0"]

    both = outages(entry(name, **OFTEN), together(name, **OFTEN))["node-0"]

    assert both & alone
    assert both - alone


def test_a_failure_with_a_list_is_saved_and_replays(tmp_path):
    wipes = together("acceptor-*", "leader-*", fault="wipe", **OFTEN)
    run = simulate(Scenario.named("steady").replace(random_failures=[wipes]), seed=1)

    Failure.of(run.scenario, run.schedule, run.first_violation.check).save(tmp_path / "wiped.json")

    loaded = Failure.load(tmp_path / "wiped.json")
    assert loaded.scenario.random_failures == run.scenario.random_failures
    assert loaded.replay().digest == run.digest


@pytest.mark.parametrize(
    "rule",
    [
        together(),
        together("node-0") | {"node": "node-1"},
        together() | {"together": None},
        together("node-0", "rack-9"),
        together("client-0"),
        together("primary"),
    ],
    ids=["empty", "both", "neither", "unknown", "client", "primary"],
)
def test_a_bad_list_is_refused(rule):
    with pytest.raises(ScenarioError, match="together"):
        yearly(Majority, rule, regions=RACKS)
