"""Which nodes `failed_nodes` and the like fail, when, and for how long."""

import warnings
from collections import Counter
from typing import NamedTuple

import pytest
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from hypothesis import find as find_example
from hypothesis import settings

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.cluster import assumptions_of
from paxos_des.cluster.faults.nemesis import FaultBudget
from paxos_des.cluster.idle_settings.watch import IdleSettings, SettingsWatch
from paxos_des.errors import ScenarioError
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.nemesis_config import NemesisConfig
from paxos_des.search import fuzz
from paxos_des.search.exploring import explore
from paxos_des.testing import scenarios
from paxos_des.testing.property_hooks import property_hooks_of

pytestmark = pytest.mark.usefixtures("no_fresh_process")

DOWN = Scenario(failed_acceptors=3, requests=1, horizon="2s")
BRIEFLY = {"at": "1ms", "fail": "acceptor-*", "duration": "5ms"}
OFTEN = {"node": "acceptor-*", "time_to_failure": "300ms", "time_to_repair": "1ms", "fault": "fail"}


@pytest.mark.parametrize(
    ("keys", "answered"),
    [
        ({"faults": [BRIEFLY]}, 0),
        ({"faults": [BRIEFLY, BRIEFLY | {"at": "2ms"}]}, 0),
        ({"random_failures": [OFTEN]}, 0),
        ({"faults": [BRIEFLY, {"at": "2ms", "heal": "all"}]}, 1),
        ({"faults": [BRIEFLY, {"at": "2ms", "heal": "acceptor-0"}, BRIEFLY | {"at": "3ms"}]}, 1),
    ],
)
def test_only_healing_brings_the_quorum_back(keys, answered):
    assert simulate(DOWN.replace(**keys), seed=1).stats.answered == answered


class Step(NamedTuple):
    kind: str
    key: tuple


class Voting(Node):
    """node-0 leads. It answers a request when a majority has seen it."""

    def on_start(self):
        self.believes("node-0")
        self.open = {}

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
            return
        key = request.client, request.number
        self.open[key] = request, {self.name}
        self.send(self.peers, Step("see", key))

    def on_message(self, sender, message):
        kind, key = message
        if kind == "see":
            self.send(sender, Step("seen", key))
        elif key in self.open:
            self.open[key][1].add(sender)
            if self.is_enough(self.open[key][1]):
                self.reply(self.open.pop(key)[0])

    def is_enough(self, voters):
        return 2 * len(voters) > len(self.nodes)


WAN = Scenario.named("wan").replace(requests=5, stop_when="horizon", horizon="1s")
CITIES = ("London", "Sydney", "Frankfurt", "Dallas", "Tokyo")
OWN = Scenario(
    protocol=Voting, nodes=5, requests=1, latency_matrix="ibm-cloud-2024-08-25", horizon="1s",
    regions={"client-*": "London"} | {f"node-{at}": city for at, city in enumerate(CITIES)},
    stop_when="horizon",
)  # fmt: skip


def failures(run, event="fail"):
    assert run.first_violation is None
    return {one["node"]: one["time_us"] for one in run.trace if one["event"] == event}


def warnings_of(scenario):
    with warnings.catch_warnings(record=True, action="always") as caught:
        simulate(scenario, seed=1)
    return [str(one.message) for one in caught]


@pytest.mark.parametrize("at_us", [0, 300_000])
@pytest.mark.parametrize(
    ("keys", "indexes"),
    [
        ({}, "01"),
        ({"failed_order": "nearest"}, "10"),  # from Washington DC: itself, Dallas
        ({"failed_order": "farthest"}, "34"),  # Tokyo, Sao Paulo
        ({"failed_order": "nearest", "initial_primaries": ["leader-0"]}, "21"),  # from Frankfurt
        ({"failed_order": "nearest", "links": [{"from": "acceptor-1", "to": "*", "delay": "1s"}]},
         "02"),
    ],
)  # fmt: skip
def test_the_order_picks_the_acceptors_that_fail_at_their_time(keys, indexes, at_us):
    run = simulate(WAN.replace(failed_acceptors=2, failed_at_us=at_us, **keys), seed=1)

    assert failures(run) == {f"acceptor-{index}": at_us for index in indexes}


@pytest.mark.parametrize(("order", "index"), [("nearest", 2), ("farthest", 1)])
def test_distances_count_from_the_node_that_a_protocol_names_first(order, index):
    scenario = OWN.replace(failed_nodes=1, failed_at="1ms", failed_order=order)
    run = simulate(scenario, seed=1)

    assert failures(run) == {f"node-{index}": 1_000}
    assert run.words.faults == (f"at 1 ms, fail node-{index}",)
    assert warnings_of(scenario) == []


def test_a_late_failure_is_the_same_as_a_fault():
    late = WAN.replace(failed_leaders=1, failed_nodes=1, failed_at="200ms")
    same = WAN.replace(faults=[{"at": "200ms", "fail": one} for one in ("leader-0", "acceptor-0")])

    assert simulate(late, seed=1).digest == simulate(same, seed=1).digest


RETURNING = [
    (WAN, {"failed_acceptors": 3}),
    (WAN, {"failed_leaders": 2}),
    (WAN, {"failure_probability": 0.7}),
    (WAN.replace(liveness_deadline="2s", horizon="3s"), {"failed_acceptors": 3}),
    (WAN.replace(fsync="1ms", transport="ordered"), {"failed_nodes": 2, "failed_order": "random"}),
    (
        WAN.replace(nemesis={"until": "250ms", "every": "50ms", "kinds": ["cut"]}),
        {"failed_acceptors": 1},
    ),
    (OWN, {"failed_nodes": 3}),
]


@pytest.mark.filterwarnings("ignore:.*no effect")
@pytest.mark.parametrize("at", ["0us", "100ms"])
@pytest.mark.parametrize(("scenario", "keys"), RETURNING)
def test_nodes_that_return_are_the_same_as_faults_with_a_duration(scenario, keys, at):
    brief = scenario.replace(**keys, failed_at=at, failed_for="200ms")
    run = simulate(brief, seed=1)
    failed = [one["node"] for one in run.trace if one["event"] == "fail"]
    faults = [{"at": at, "fail": name, "duration": "200ms"} for name in failed]
    same = simulate(scenario.replace(faults=faults), seed=1)

    assert faults
    assert (run.digest, run.verdicts, run.reasons) == (same.digest, same.verdicts, same.reasons)


def test_the_return_of_failed_nodes_is_told_and_replayed():
    scenario = DOWN.replace(failed_for="300ms", failed_order="random")
    run = simulate(scenario, seed=1)
    saved = Scenario.from_dict(scenario.to_dict(), where="a file")

    assert set(failures(run, "heal").values()) == {300_000}
    assert run.stats.answered == 1
    assert run.words.faults[0].endswith(" for 300 ms")
    assert scenario.summary.endswith("3 nodes failed at 0us for 300ms")
    assert simulate(saved, schedule=run.schedule).digest == run.digest


def test_shrinking_removes_a_return_that_the_bug_does_not_need():
    keys = {"protocol": "accept-below-promise", "failed_acceptors": 2, "failed_for": "20ms"}
    failure = fuzz("duel", 20, max_failures=1, jobs=1, **keys).bugs[0].failure

    assert (failure.scenario.failed_names, failure.scenario.failed_for_us) == ((), None)


def test_a_bounded_nemesis_may_stop_nodes_again_when_the_failed_ones_have_returned():
    scenario = OWN.replace(failed_nodes=2, failed_for="100ms")
    budget = FaultBudget(assumptions_of(scenario, NemesisConfig()))

    assert not budget.allows(Fault(50_000, "crash", ("node-4",), duration_us=1))
    assert budget.allows(Fault(150_000, "crash", ("node-4",), duration_us=1))


def test_a_late_failure_outlasts_an_earlier_fault():
    scenario = DOWN.replace(failed_at="2ms", faults=[BRIEFLY])

    assert set(failures(simulate(scenario, seed=1), "heal")) == {"acceptor-3", "acceptor-4"}


def test_random_failures_are_even_and_nested_and_replay():
    scenario = Scenario(requests=1, failed_acceptors=2, failed_order="random")
    counts = Counter()
    for seed in range(50):
        run = simulate(scenario, seed=seed)
        counts.update(failures(run).keys())
        if seed < 5:
            one = simulate(scenario.replace(failed_acceptors=1), seed=seed)
            assert failures(one).keys() < failures(run).keys()
            assert simulate(scenario, schedule=run.schedule).digest == run.digest

    assert (len(counts), counts.total()) == (5, 100)
    assert min(counts.values()) >= 10
    assert set(failures(simulate(scenario, schedule=[]))) == {"acceptor-0", "acceptor-1"}


@pytest.mark.parametrize("seed", [None, 0, 1, 2])
def test_a_schedule_names_a_failed_node(seed):
    scenario = Scenario(requests=1, failed_acceptors=1, failed_order="random")
    chosen = {"key": {"kind": "failed", "place": ["acceptor-3"], "what": {}}, "answer": True}
    run = simulate(scenario, seed=seed, schedule=[chosen])

    assert list(failures(run)) == ["acceptor-3"]
    assert run.words.overrides == ("let acceptor-3 be one of the failed nodes",)


class Leaderless(Voting):
    def on_request(self, request):
        key = request.client, request.number
        self.open[key] = request, {self.name}
        self.send(self.peers, Step("see", key))


class NeedsThird(Leaderless):
    def is_enough(self, voters):
        return super().is_enough(voters) and "node-3" in voters


@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("at", ["0us", "100us"])
@saved_and_searched
def test_a_bug_that_needs_a_certain_failed_node_is_found_shrunk_and_fixed(find, at):
    scenario = Scenario(
        protocol=NeedsThird, nodes=5, requests=6, failed_nodes=1, failed_order="random",
        failed_at=at, liveness_deadline="2s", horizon="3s", request_timeout="300ms",
    )  # fmt: skip
    failure = find(Bug(scenario, Leaderless), seeds=50)

    assert failure.words().overrides == ("let node-3 be one of the failed nodes",)
    assert_needs_its_bug(failure, Leaderless)


@pytest.mark.parametrize("order", ["index", "nearest", "random"])
def test_a_bounded_nemesis_counts_failed_nodes_from_their_time_on(order):
    nemesis = {"kinds": ["crash"], "every": "20ms", "lasts": ["20ms", "50ms"], "until": "900ms"}
    scenario = OWN.replace(
        failed_nodes=1, failed_order=order, failed_at="400ms", nemesis=nemesis | {"bounded": "yes"}
    )
    most = Counter()
    for seed in range(8):
        down = {"crash": set(), "fail": set()}
        for one in simulate(scenario, seed=seed, checks=()).trace:
            event, is_late = one["event"], one["time_us"] >= 400_000
            if event in down and one["node"] != "client-0":
                down[event].add(one["node"])
            elif event in ("restart", "heal"):
                down["crash" if event == "restart" else "fail"].discard(one["node"])
            most[is_late] = max(most[is_late], len(down["crash"] | down["fail"]))

    assert most == {False: 2, True: 2}


CUT = {"at": "0us", "cut": ["leader-*", "acceptor-[01]"]}


@pytest.mark.parametrize(
    ("keys", "said"),
    [
        ({"failed_at": "soon"}, "failed_at: expected a duration"),
        ({"failed_order": "furthest"}, "failed_order: expected .*did you mean 'farthest'"),
        ({"failed_at": "2s", "faults": [{"at": "1s", "heal": "all"}]}, "no quorum is left"),
        ({"failed_at": "2s", "nemesis": {"until": "1s"}}, "no quorum is left"),
        (
            {
                "failed_at": "2s",
                "failed_acceptors": 1,
                "nemesis": {"until": "1s", "leaves": ["mute"]},
            },
            "failed_at: expected a time before nemesis.until",
        ),
        ({"failed_at": "55s", "failed_acceptors": 1}, "horizon: expected 65s or later"),
        ({"failed_at": "5s", "failed_for": "50s"}, "horizon: expected 65s or later"),
        ({"failed_for": "ever"}, "failed_for: expected a duration .*, or none, got"),
    ],
)
def test_what_cannot_work_is_refused(keys, said):
    with pytest.raises(ScenarioError, match=said):
        Scenario(**{"liveness_deadline": "10s", "failed_acceptors": 3, **keys})


@pytest.mark.parametrize(
    ("scenario", "said"),
    [
        (WAN.replace(failed_at="1ms"), "failed_at has no effect: no node fails"),
        (WAN.replace(failed_order="random"), "failed_order has no effect: no node fails"),
        (WAN.replace(failed_for="1ms"), "failed_for has no effect: no node fails"),
        (WAN.replace(failed_nodes=1, failed_for="1s"), "its horizon before the nodes return"),
        (WAN.replace(failed_nodes=1, failed_for="5s", nemesis={"until": "500ms"}),
         "failed_for and failed_nodes have no effect after 500ms"),
        (Scenario(requests=1, failed_nodes=1, failed_order="nearest"), "equally far"),
        (OWN.replace(failed_nodes=1, failed_order="nearest"), "were measured from node-4"),
        (WAN.replace(failed_nodes=1, failed_at="2ms", faults=[{"at": "1ms", "heal": "acceptor-0"}]),
         "there is no such fault at that time"),
    ],
)  # fmt: skip
def test_a_key_without_effect_gets_one_warning(scenario, said):
    (sentence,) = warnings_of(scenario)

    assert said in sentence


@pytest.mark.parametrize("keys", [{"failed_nodes": 0}, {"failed_order": "index"}])
def test_other_points_of_a_sweep_do_not_change_the_warning_about_the_primary(keys):
    scenario = OWN.replace(failed_nodes=1, failed_order="nearest")
    points = {one: SettingsWatch(one) for one in (scenario.replace(**keys), scenario)}
    for one, watch in points.items():
        with watch.watching():
            simulate(one)

    (sentence,) = (one.text for one in IdleSettings(points.values()).diagnostics())

    assert "were measured from node-4" in sentence


@pytest.mark.parametrize(
    ("keys", "limit"),
    [
        ({"failed_at": "1s"}, "failed_at"),
        ({"failed_for": "1s"}, "failed_for"),
        ({"failed_order": "random"}, "other failed nodes"),
    ],
)
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_explore_says_what_it_leaves_out(keys, limit):
    found = explore(Scenario(acceptors=2, leaders=1, requests=1, failed_nodes=1, **keys))

    assert any(limit in one for one in found.scope.not_covered)


@pytest.mark.parametrize("protocol", ["multi-paxos", Voting])
def test_the_keys_are_drawn_unless_a_test_has_fixed_its_failed_nodes(protocol):
    seeded = settings(derandomize=True, database=None, phases=["generate"])
    drawn = find_example(scenarios(protocol=protocol), lambda it: it.failed_at_us, settings=seeded)
    assert drawn.failed_names
    assert drawn.failed_order != "index"
    assert drawn.failed_at_us < drawn.nemesis.until_us

    for fixed in ({"failed_nodes": 1}, {"nemesis": "none"}):
        hooks = property_hooks_of(drawn.definition)
        space = hooks.scenario_space(drawn.definition, drawn.parse(fixed, ""))
        assert "failed" not in str(space)


@pytest.mark.parametrize(
    ("fault", "event", "nodes"),
    [
        ({"fail": "Washington DC"}, "fail", {"leader-1", "acceptor-1"}),
        ({"crash": "tokyo"}, "crash", {"acceptor-3", "client-3"}),
    ],
)
def test_a_region_stands_for_its_nodes(fault, event, nodes):
    run = simulate(WAN.replace(faults=[{"at": "1ms", **fault}]), seed=1)

    assert set(failures(run, event)) == nodes


@pytest.mark.parametrize(
    ("fault", "links"),
    [
        ({"cut": ["London", "Tokyo"]}, {("node-0", "node-4"), ("client-0", "node-4")}),
        ({"partition": [["Sydney"], ["node-2"]]}, {("node-1", "node-2"), ("node-2", "node-1")}),
    ],
)
def test_a_region_is_an_end_of_links(fault, links):
    run = simulate(OWN.replace(faults=[{"at": "1ms", **fault}]), seed=1)

    assert {(one["node"], one["peer"]) for one in run.trace if one.get("action") == "cut"} == links


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ({"crash": "Frankfrut"}, "did you mean 'Frankfurt'"),
        ({"cut": ["Tokyo", "Sidney"]}, "did you mean 'Sydney'"),
        ({"crash": "Madrid"}, "or one of their regions .*Dallas.* got 'Madrid'"),
    ],
)
def test_a_region_without_nodes_is_refused(fault, said):
    with pytest.raises(ScenarioError, match=said):
        OWN.replace(faults=[{"at": "1ms", **fault}])
