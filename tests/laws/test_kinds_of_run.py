"""A key weakens the default search only if its value requires that, and the report then says so."""

import json

import pytest
from shell import in_process

from paxos_des import InputError, Node, Scenario
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed, as_fuzzed, planned_kinds
from paxos_des.search.fuzzing.ruled_out import ruled_out_parts
from paxos_des.search.fuzzing.strategies import DEFAULT
from paxos_des.search.fuzzing.strategies.kinds import KINDS, RunKind
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.runs import Runs

pytestmark = pytest.mark.filterwarnings(
    "ignore::paxos_des.testing.UntestedWarning", "ignore:the preset is changed"
)


class Echo(Node):
    def on_request(self, request):
        self.send(self.peers, request.number)
        self.reply(request)

    def on_message(self, _, message):
        self.learned(message, message)


class Silent(Node):
    def on_start(self):
        self.learned(0, "value")


VARIANT = "float-majority"
OFF_SWITCHES = {
    Echo: {"liveness_deadline", "disk_faults"},
    VARIANT: {"liveness_deadline", "nemesis"},
}
"""Their default value is also the only way to say "none of this"."""


def flattened(scenario):
    keys = scenario.to_full_dict()
    if isinstance(keys["nemesis"], dict):
        keys |= {f"nemesis.{key}": value for key, value in keys["nemesis"].items()}
    del keys["protocol"], keys["name"]
    return keys


def defaults_of(protocol):
    keys = flattened(Unnamed(Echo, {}).scenario() if protocol is Echo else Scenario())
    return {key: keys[key] for key in keys if key not in OFF_SWITCHES[protocol]}


def searched(protocol, keys):
    return as_fuzzed(Unnamed(protocol, keys).scenario(), DEFAULT, is_named=False)[0]


LONG_PAUSES = ("long pauses", "liveness after pauses")
NEED_OTHER_VALUES = {
    (Echo, "requests"): {"long lags"},
    (Echo, "nemesis"): {"long lags", *LONG_PAUSES},
    (Echo, "nemesis.lasts"): {"long lags", *LONG_PAUSES},
    (Echo, "nemesis.from"): {"long lags"},
    (Echo, "nemesis.until"): {"long lags"},
    (VARIANT, "requests"): {"deposed leaders", "catch-ups"},
    (VARIANT, "first_contact"): {"deposed leaders", "catch-ups"},
    (VARIANT, "disk_faults"): {"split writes", "lagging splits"},
}
"""These kinds need the values of `own`, which are not the defaults of Paxos, more requests, or
longer faults. A user who sets a limit may rely on it, whatever its value."""


@pytest.mark.parametrize("protocol", OFF_SWITCHES)
def test_a_default_value_removes_no_kind_of_run(protocol):
    usual = planned_kinds(searched(protocol, {}))

    for key, value in defaults_of(protocol).items():
        kept = [kind for kind in usual if kind not in NEED_OTHER_VALUES.get((protocol, key), ())]
        assert planned_kinds(searched(protocol, {key: value})) == kept, key


@pytest.mark.sampled(every=45)
@pytest.mark.parametrize(("key", "value"), defaults_of(VARIANT).items(), ids=str)
def test_a_default_value_hides_no_stall_of_a_variant(key, value):
    keys = {"acceptors": 5, key: value}  # the bug needs five, which is the default of one run

    report = fuzz(protocol=VARIANT, seeds=40, max_failures=1, shrink=False, ignore="all", **keys)

    assert [bug.failure.check for bug in report.bugs] == ["liveness"]


def other_values(protocol):
    """Return a value for each key to which a preset gives another one than the default."""
    defaults = defaults_of(protocol)
    found = {"liveness_deadline": "none", "nemesis": "none", "delay": "5ms", "drop": 0}
    found |= {"nemesis.every": "1s", "nemesis.lasts": ["1ms", "100ms"], "transport": "ordered"}
    for name in Scenario.names():
        for key, value in flattened(Scenario.named(name)).items():
            if key in defaults and value != defaults[key]:
                found.setdefault(key, value)
    return found


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("protocol", OFF_SWITCHES)
def test_another_value_removes_only_the_kinds_that_the_report_names(protocol):
    usual, removing = set(planned_kinds(searched(protocol, {}))), set()

    for key, value in other_values(protocol).items():
        try:
            scenario = searched(protocol, {key: value})
        except InputError:  # it needs other keys
            continue
        removed = usual - set(planned_kinds(scenario))
        named = key if protocol is Echo else key.partition(".")[0]  # Paxos takes a whole table
        ruled_out = ruled_out_parts(scenario)
        assert ruled_out.keys() & KINDS.keys() == removed
        assert all(keys == [named] for keys in ruled_out.values())
        removing |= {key} if removed else set()

    assert removing >= {"liveness_deadline", "nemesis"}


@pytest.mark.parametrize("protocol", OFF_SWITCHES)
def test_a_deadline_removes_no_kind_of_run(protocol):
    usual, timed = (searched(protocol, keys) for keys in ({}, {"liveness_deadline": "2s"}))

    assert set(planned_kinds(timed)) == {*planned_kinds(usual), "your deadline"}


def test_a_search_makes_the_planned_kinds_and_names_each_key_that_removes_one():
    settings = ("--set", "drop=0", "--set", "nemesis.every=1s", "--set", "clients=2")
    words = (
        "fuzz",
        "--protocol",
        f"node={__file__}:Echo",
        "--seeds",
        "0:40",
        "--jobs",
        "1",
        "--json",
    )

    document = json.loads(in_process(*words, *settings)[1])

    assert sum(document["kinds"].values()) == 40
    assert {"random", "liveness", "faults at steps"} <= document["kinds"].keys()
    assert document["kinds"].keys().isdisjoint(document["ruled_out"])
    assert document["ruled_out"]["log gaps"] == ["drop"]
    assert document["ruled_out"]["held messages"] == ["drop", "nemesis.every"]
    assert document["ruled_out"]["takeovers"] == ["nemesis.every"]


@pytest.mark.quality
def test_the_counts_do_not_depend_on_resuming_or_on_the_jobs(tmp_path):
    keys = {"protocol": Echo, "requests": 3, "nodes": 3}
    whole = fuzz(seeds=40, **keys)
    fuzz(seeds=20, folder=tmp_path, **keys)

    resumed = fuzz(seeds=40, folder=tmp_path, jobs=2, **keys)

    assert resumed.before == 20
    assert resumed.kinds == whole.kinds


class Plain(Runs):
    def __init__(self, setup):
        self.attempt = RandomDelays(setup.scenario, setup.checks).attempt


@pytest.mark.parametrize("stage", ["share", "aimed"])
def test_a_new_kind_needs_only_a_row(monkeypatch, stage):
    monkeypatch.setitem(KINDS, "new", RunKind(stage, 1_000, Plain, (), "a plain run"))

    assert fuzz(protocol=Echo, seeds=30, requests=2, nodes=3, **{"nemesis.until": "300ms"}).kinds[
        "new"
    ]


def test_a_variant_gets_liveness_runs_beside_a_preset():
    report = fuzz("duel", 40, protocol=VARIANT, acceptors=5, max_failures=1, shrink=False)

    assert [bug.failure.check for bug in report.bugs] == ["liveness"]


def test_liveness_is_not_checked_if_nobody_waits_for_anything():
    assert fuzz(protocol=Silent, seeds=1).skipped["liveness"] == 1
    assert not fuzz(protocol=Silent, seeds=1, liveness_deadline="none").skipped["liveness"]
