"""Bad input is refused in one line: what was found, what is allowed, and where."""

import os
import re
from pathlib import Path

import numpy as np
import pytest
from fault_tables import fault_table
from hypothesis import given, settings
from hypothesis import strategies as st
from scenario_keys import FIELDS

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario

pytestmark = pytest.mark.usefixtures("paused_collector")

HUGE = 10**400
CHANGING: dict[str, object] = {"standby_acceptors": 1, "reconfiguration_lag": 9}
LIVE: dict[str, object] = {"liveness_deadline": "2s"}


def fault(**said: object) -> dict[str, object]:
    return {"faults": [fault_table("1s", **said)]}


BAD: list[tuple[str, dict[str, object]]] = [
    # One key.
    ("did you mean 'acceptors'", {"aceptors": 3}),
    ("acceptors: expected", {"acceptors": True}),
    ("acceptors: expected", {"acceptors": 0}),
    ("acceptors: expected", {"acceptors": 10**5_000}),
    ("drop: expected", {"drop": float("nan")}),
    ("drop: expected", {"drop": True}),
    ("drop: expected", {"drop": HUGE}),
    ("drop: expected", {"drop": -0.1}),
    ("in_flight: expected", {"max_in_flight": 0}),
    ("name: expected", {"name": "a\nb"}),
    ("name: expected", {"name": "a\u2028b"}),
    ("name: expected", {"name": "a\u202eb"}),
    ("name: expected", {"name": ""}),
    ("did you mean 'answered'", {"stop_when": "answerd"}),
    ("with a unit", {"horizon": 5}),
    ("from 0us to ten years", {"horizon": "-1s"}),
    ("with a unit", {"horizon": "5\ns"}),
    ("a whole number of microseconds", {"horizon": "0.3us"}),
    ("ten years", {"horizon": "6000000m"}),
    ("1us or more", {"horizon": "0s"}),
    ("horizon: expected", {"horizon_us": 0}),
    ("twice", {"horizon": "5s", "horizon_us": 5}),
    ("liveness_deadline: expected", {"liveness_deadline": "soon"}),
    # Keys that contradict each other.
    ("expected 0 to 5", {"failed_acceptors": 6}),
    ("expected 0 to 2", {"failed_leaders": 3}),
    ("clients: expected", {"clients": 0}),
    ("pump_skip: expected", {"pump_skip": 1}),
    ("liveness_deadline is set, and this pump", {"pump": "adversarial", **LIVE}),
    ("did you mean 'leader-1'", {"first_contact": "leader-9"}),
    ("did you mean 'leader-1'", {"initial_primaries": ["leader-7"]}),
    ("at most backoff_max", {"backoff_min": "2s", "backoff_max": "1s"}),
    ("only with arrivals = 'closed'",
    {"think_max": "1ms", "arrivals": "open", "max_in_flight": 1}),
    ("sends all requests at once", {"think_max": "1ms"}),
    ("at least request_timeout, which is 2s", {"request_timeout_max": "1s"}),
    ("more keys need state_machine = 'kv'", {"key_count": 2}),
    ("'puts', or a table", {"operations": "gets"}),
    ("did you mean 'put'", {"operations": {"putt": 1}}),
    ("operations, put: expected", {"operations": {"put": -1}}),
    ("a weight above 0", {"operations": {"put": 0}, "state_machine": "kv"}),
    ("operations need a state_machine", {"operations": {"put": 1}}),
    ("expected one of append, read",
    {"operations": {"put": 1}, "state_machine": "list"}),
    ("log, got 'lease': a lease needs phase1 = 'stable' and a state_machine", {"reads": "lease"}),
    ("a smaller number, or a longer lease",
    {"reads": "lease", "state_machine": "kv", "max_clock_drift": 1}),
    ("snapshots need a state_machine", {"snapshot_interval": 9}),
    # Delays, quorums and links.
    ("did you mean 'uniform'", {"delay": "unifrom 1ms 2ms"}),
    ("low up to high", {"delay": "uniform 2ms 1ms"}),
    ("followed by low, high", {"delay": "uniform 1ms"}),
    ("sigma: expected above 0", {"delay": "lognormal 5ms nan"}),
    ("the first 0, the last 1", {"delay": "quantiles 0.1:1ms 1:2ms"}),
    ("kind: expected 'samples'", {"delay": {"kind": ["uniform"], "file": "pings.txt"}}),
    ("no samples", {"delay": "samples round-trip"}),
    ("samples: expected a duration", {"delay": "samples 1ms -2ms"}),
    ("did you mean 'round-trip'",
     {"delay": {"kind": "samples", "file": "pings.txt", "measured": "round-tip"}}),
    ("cannot read file", {"delay": {"kind": "samples", "file": "nowhere/pings.txt"}}),
    ("'majority'", {"quorums": "majorty"}),
    ("'majority'", {"quorums": {"kind": ["grid"]}}),
    ("need not intersect", {"quorums": "flexible 1 2"}),
    ("the number of acceptors", {"quorums": "grid 2 2"}),
    ("at least one of delay, drop, duplicate", {"links": [{"from": "*", "to": "*"}]}),
    ("matches some node", {"links": [{"from": "cleint-*", "to": "*", "drop": 1}]}),
    ("item 0, drop: expected", {"links": [{"from": "*", "to": "*", "drop": 2}]}),
    # Cities.
    ("expected 1 to 300 cities", {"latency_matrix": {}}),
    ("from 'A' to 'B': expected", {"latency_matrix": {"A": {"B": "-1ms"}}}),
    ("from 'B' to 'A': expected",
     {"latency_matrix": {"A": {"B": "1ms"}}, "regions": {"*": "A", "leader-0": "B"}}),
    ("regions, leader-0: expected", {"latency_matrix": {"A": {}}}),
    ("did you mean 'Rome'", {"latency_matrix": {"Rome": {}}, "regions": {"*": "Roma"}}),
    ("a pattern that matches some node", {"regions": {"proposer-*": "A"}}),
    # Faults, and what else befalls a cluster.
    ("a list of faults", {"faults": "1s"}),
    ("one of the faults fail, heal, crash", fault()),
    ("one fault in each table", fault(fail="leader-0", heal="leader-0")),
    ("did you mean 'acceptor-0'", fault(fail="aceptor-0")),
    ("got 'client-0'", fault(fail="client-0")),
    ("two ends of a link", fault(cut=["leader-0"])),
    ("a link to or from a leader", fault(cut=["acceptor-0", "acceptor-1"])),
    ("with the keys at, latency, amount", fault(latency=["leader-0", "acceptor-0"])),
    ("one of after-durable, after-send, before-durable, between-writes, now",
     fault(crash="leader-0", when="soon")),
    ("did you mean 'Accept'", fault(filter=["leader-0", "*"], types=["Acept"])),
    ("cuts some link", fault(partition=[["acceptor-0"], ["acceptor-1"]])),
    ("name each node once", fault(partition=[["leader-0"], ["*"]])),
    ('use "primary-alone"', fault(partition=[["primary"], ["*"]])),
    ("one of halves, isolate", fault(partition="quarters")),
    ("from 0.1 to 10", fault(clock_rate="leader-0", to=0)),
    ("got '-50ms'", fault(clock_jump="leader-0", amount="--50ms")),
    ("item 0, rate: expected", {"clocks": [{"node": "*", "rate": 10.1}]}),
    ("item 0, offset: expected", {"clocks": [{"node": "*", "offset": "- 5ms ms"}]}),
    ("expected a pattern .*'ledaer-.'", {"clocks": [{"node": "ledaer-*", "rate": 2}]}),
    ("did you mean 'torn'", {"disk_faults": {"tron": 1}}),
    ("disk_faults, torn: expected", {"disk_faults": {"torn": 2}}),
    ("nemesis: expected a table", {"nemesis": 5}),
    ("did you mean 'kinds'", {"nemesis": {"kind": "all"}}),
    ("did you mean 'crash'", {"nemesis": {"kinds": ["crsh"]}}),
    ("got 'heal'", {"nemesis": {"kinds": ["heal"]}}),
    ("a list of 2 durations", {"nemesis": {"lasts": ["1ms"]}}),
    ("the shortest time, then the longest", {"nemesis": {"by": ["2ms", "1ms"]}}),
    ("drift: expected a number from 0 to 0.5", {"nemesis": {"drift": 0.6}}),
    ("a time after from, 1s", {"nemesis": {"from": "1s", "until": "1s"}}),
    ("a time before the horizon", {"nemesis": {"until": "60s"}}),
    ("did you mean 'partition ring'", {"nemesis": {"without": ["partition rign"]}}),
    # Changes of acceptors.
    ("reconfigurations need this key",
     {"standby_acceptors": 1, "reconfigurations": [{"at": "1s", "add": "acceptor-5"}]}),
    ("other quorums do not work", {"reconfiguration_lag": 9, "quorums": "flexible 4 2"}),
    ("one of add, remove or replace", {**CHANGING, "reconfigurations": [{"at": "1s"}]}),
    ("item 1, at: expected 2s or later",
     {**CHANGING, "reconfigurations": [{"at": "2s", "add": "acceptor-5"},
                              {"at": "1s", "remove": "acceptor-5"}]}),
    ("item 0, add: expected",
     {**CHANGING, "reconfigurations": [{"at": "1s", "add": "acceptor-0"}]}),
    ("item 0, remove: expected",
     {**CHANGING, "reconfigurations": [{"at": "1s", "remove": "acceptor-5"}]}),
    ("keeps at least one acceptor",
     {**CHANGING, "reconfigurations": [{"at": f"{number}s", "remove": f"acceptor-{number}"}
                              for number in range(5)]}),
    # Liveness that is not over in time, or can never come.
    ("horizon: expected 2s or later", {**LIVE, "horizon": "1s"}),
    ("expected 7s or later", {**LIVE, "horizon": "6s", "nemesis": {"until": "5s"}}),
    ("expected 4s or later",
     {**LIVE, "horizon": "3s", **fault(crash="acceptor-0", duration="1s")}),
    ("expected 7s or later",
     {**LIVE, "horizon": "5s", **fault(crash_loop="acceptor-0", count=4, interval="1s")}),
    ("faults: expected", {**LIVE, **fault(crash="acceptor-[012]")}),
    ("faults: expected", {**LIVE, **fault(crash="leader-*")}),
    ("faults: expected",
     {**LIVE, **fault(partition=[["leader-*"], ["acceptor-*"]])}),
    ("failed_acceptors: expected fewer",
     {**LIVE, **fault(fail="acceptor-0"), "failed_acceptors": 3}),
    ("failed_leaders: expected fewer", {**LIVE, "failed_leaders": 2}),
    ("faults: expected",  # two acceptors are left, of which one has failed
     {**LIVE, **CHANGING, "acceptors": 3, **fault(fail="acceptor-0"),
      "reconfigurations": [{"at": "1s", "remove": "acceptor-1"}]}),
]  # fmt: skip


def assert_refused(says: str, error: ScenarioError, *, where: str = "") -> None:
    message = str(error)
    assert re.search(says, message), f"{says!r} is not in {message!r}"
    assert message.startswith(where)
    assert message.isprintable()
    assert len(message) < 500
    assert re.search("expected|unknown|cannot|twice", message)


def test_refuses_what_cannot_be_and_says_where_it_stands() -> None:
    for says, keys in BAD:
        try:
            Scenario.from_dict(keys, where="my.toml")
        except ScenarioError as refused:
            assert_refused(says, refused, where="my.toml: ")
        else:
            pytest.fail(f"{str(keys)[:100]} is allowed")


def test_refuses_lists_that_are_nested_too_deeply() -> None:
    nested: list[object] = []
    for _ in range(100_000):
        nested = [nested]

    with pytest.raises(ScenarioError, match="nested less deeply"):
        Scenario(faults=nested)


def test_liveness_can_be_asked_for_where_some_leader_has_a_quorum_in_the_end() -> None:
    healed = [{"at": "1s", "crash": "acceptor-[012]"}, {"at": "2s", "restart": "acceptor-1"}]
    for keys in (
        {"faults": healed},
        fault(crash="acceptor-*", duration="2s"),
        fault(cut=["leader-0", "acceptor-*"]),
        fault(crash="acceptor-[01]"),
        fault(partition="primary-alone"),
    ):
        assert Scenario(**LIVE, **keys).liveness_deadline_us == 2_000_000


@pytest.mark.parametrize(
    ("setting", "says"),
    [
        ("drop", "expected KEY=VALUE"),
        ("dorp=1", "did you mean 'drop'"),
        ("horizon=5", "--set horizon: expected"),
        ("acceptors=" + "[" * 5_000, "--set acceptors: expected"),
        ("acceptors=3\nleaders=1", "--set acceptors: expected"),
    ],
    ids=lambda part: part[:20],
)
def test_refuses_a_bad_setting(setting: str, says: str) -> None:
    with pytest.raises(ScenarioError) as refused:
        Scenario().with_settings([setting])

    assert_refused(says, refused.value)


@pytest.mark.parametrize(
    ("says", "content"),
    [
        ("text in UTF-8", b"\xff\xfe\x00"),
        ("line 2", b"acceptors = 3\nleaders = \n"),
        ("nested too deep", b"a = " + b"[" * 100_000),
        ("cannot parse TOML", b"acceptors = " + b"9" * 10_000),
        ("unknown key", b'"' + b"k" * 1_000 + b'" = 3'),
    ],
    ids=lambda part: repr(part)[:20],
)
def test_refuses_a_file_that_holds_no_scenario(tmp_path: Path, says: str, content: bytes) -> None:
    file = tmp_path / "bad.toml"
    file.write_bytes(content)

    with pytest.raises(ScenarioError) as refused:
        Scenario.load(file)

    assert_refused(says, refused.value)


def test_refuses_a_path_that_leads_to_no_scenario(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe.toml")  # which is not waited for
    for path, says in (
        (tmp_path / "nowhere.toml", "cannot read file"),
        ("a\0b", "embedded null"),
        (tmp_path, "Is a directory"),
        (tmp_path / "pipe.toml", "not a regular file"),
    ):
        with pytest.raises(ScenarioError) as refused:
            Scenario.load(path)

        assert_refused(says, refused.value)
    with pytest.raises(ScenarioError) as refused:
        Scenario.named("2010")
    assert_refused("steady, takeovers, wan, or a TOML file", refused.value)


def test_refuses_a_huge_file(tmp_path: Path) -> None:
    file = tmp_path / "huge.toml"
    with file.open("wb") as sparse:
        sparse.truncate(100_000_000)

    with pytest.raises(ScenarioError, match="got 100,000,000"):
        Scenario.load(file)


class Odd:
    """What prints as several lines."""

    def __repr__(self) -> str:
        return "odd\nand even"


strange = st.recursive(
    st.none()
    | st.booleans()
    | st.integers()
    | st.sampled_from([HUGE, -HUGE, float("nan"), float("inf"), -0.0, Odd(), Odd])
    | st.floats()
    | st.text(max_size=20)
    | st.binary(max_size=5)
    | st.sampled_from([np.zeros((3, 3)), np.array([1, 2]), np.float32("nan"), np.bool_(1)])
    | st.sampled_from(
        ["all", "2ms", "leader-0", "*", "[", "[z-a]", "uniform", "flexible 3 3", "grid", "heal",
         "1 ms", "2ms\n", "1e5s", "samples 1ms", "ibm-cloud-2024-08-25", "Tokyo",
         "swarm", "crash", "partition ring", "kv", "lease", "none", "acceptor-5", "never",
         "\ud800", "quantiles 0:0us 1:", "bimodal 1ms 2ms inf"]
    ),
    lambda inner: st.lists(inner, max_size=3)
    | st.dictionaries(
        st.text(max_size=3)
        | st.integers()
        | st.sampled_from(
            ["kind", "low", "high", "mean", "points", "from", "to", "drop", "delay", "at", "fail",
             "cut", "heal", "phase1", "phase2", "times", "measured", "file", "Tokyo", "kinds",
             "every", "until", "lasts", "by", "drift", "bounded", "without", "add", "remove",
             "replace", "put", "get", "node", "offset", "rate", "torn", "crash", "partition",
             "filter", "types", "duration", "when", "crash-loop", "corrupt"]
        ),
        inner,
        max_size=3,
    ),
    max_leaves=8,
)  # fmt: skip


@settings(max_examples=120)
@given(
    keys=st.dictionaries(
        st.sampled_from([*FIELDS, *(key.removesuffix("_us") for key in FIELDS), "bogus"]),
        strange,
        min_size=1,
        max_size=3,
    )
)
def test_whatever_is_given_makes_a_scenario_or_one_sentence(keys: dict[str, object]) -> None:
    try:
        scenario = Scenario(**keys)
    except ScenarioError as refused:
        assert_refused("expected|unknown|cannot|twice", refused)
    else:
        assert Scenario.from_dict(scenario.to_dict(), where="a test") == scenario


def test_a_protocol_that_is_no_class_is_named_once():
    with pytest.raises(ScenarioError, match=r"^protocol: expected a name"):
        Scenario(protocol=3)


@pytest.mark.parametrize("name", ["5\xa0ms", "5\u202fms", "\U0001f469\u200d\U0001f4bb"])
def test_a_name_may_have_any_space_and_joined_emoji(name: str) -> None:
    assert Scenario(name=name).name == name
