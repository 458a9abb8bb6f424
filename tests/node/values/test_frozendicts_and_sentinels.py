"""A frozendict is data wherever a dict is, and a sentinel wherever an enum member is."""

import json
from dataclasses import dataclass
from enum import Enum
from importlib import import_module
from pathlib import Path

import msgspec
import pytest
from projects import project, write  # noqa: F401 - a fixture

from paxos_des import UNKNOWN, Node, Scenario, same_value, simulate
from paxos_des.node.values import copy_of, recorded, state_key, to_json, value_key
from paxos_des.node.values.restoring import restored
from paxos_des.node.values.sizes import wire_size_of
from paxos_des.report.value_text import describe_data
from paxos_des.search import explore

NOOP = sentinel("NOOP")
OTHER_NOOP = sentinel("NOOP")
MISSING = sentinel("MISSING", repr="<missing>")


class Marks:
    NOOP = sentinel("NOOP")


class Member(Enum):
    NOOP = 0


class Config(frozendict):
    pass


@dataclass(frozen=True)
class Entry:
    value: object


class Packed(msgspec.Struct, frozen=True):
    value: object


SHAPES = [
    lambda kind: kind(),
    lambda kind: kind(b=1, a=[2]),
    lambda kind: kind({(1, 2): kind(x={3})}),
    lambda kind: kind({number: Entry(number) for number in range(100)}),
    lambda kind: Entry([kind(a=1)]),
    lambda kind: Packed(kind(a=1)),
]


@pytest.mark.parametrize("kind", [frozendict, Config])
@pytest.mark.parametrize("shape", SHAPES)
def test_a_frozendict_is_compared_traced_measured_and_shown_as_a_dict(kind, shape):
    def as_traced(value):
        return msgspec.json.encode(to_json(value))

    for view in (value_key, as_traced, wire_size_of, describe_data):
        assert view(shape(kind)) == view(shape(dict))


@pytest.mark.parametrize("kind", [frozendict, Config])
def test_a_copy_keeps_the_class_and_shares_no_list(kind):
    value = kind(items=[1], inner=kind(items=[2]))
    copied = copy_of(value)
    value["items"].append(3)
    value["inner"]["items"].append(4)

    assert copied == {"items": [1], "inner": {"items": [2]}}
    assert type(copied) is type(copied["inner"]) is kind


def test_a_frozendict_may_be_part_of_a_cycle():
    value = frozendict(items=[])
    value["items"].append(value)

    copied = copy_of(value)

    assert copied["items"][0] is copied is not value
    assert same_value(copied, value)


def test_a_frozendict_of_something_else_than_data_is_refused():
    with pytest.raises(TypeError):
        copy_of(frozendict(call=print))


def test_the_order_of_a_frozendict_counts_only_in_a_state():
    one, other = frozendict(a=1, b=2), frozendict(b=2, a=1)

    assert same_value({one}, {other})
    assert state_key(one) != state_key(other)


@pytest.mark.parametrize(
    "value",
    [{frozendict(a=1)}, {frozendict({1: 2}): 3}, {Entry(frozendict(a=NOOP))}, {OTHER_NOOP: NOOP}],
)
def test_keys_and_members_are_restored_from_a_trace(value):
    assert restored(json.loads(value_key(value)), None) == value


def test_sentinels_of_one_name_are_different_values(monkeypatch):
    write("elsewhere.py", "NOOP = sentinel('NOOP')")
    monkeypatch.syspath_prepend(Path.cwd())
    elsewhere = import_module("elsewhere").NOOP
    values = [NOOP, OTHER_NOOP, Marks.NOOP, sentinel("NOOP"), elsewhere, Member.NOOP, "NOOP"]

    assert len(set(map(value_key, values))) == len(set(map(state_key, values))) == len(values)


def test_the_record_of_a_sentinel_is_the_same_in_every_process():
    record = {"$type": "sentinel", "member": "MISSING", "of": Path(__file__).stem}

    assert (recorded(MISSING), to_json(MISSING), wire_size_of(MISSING)) == (record, "MISSING", 1)


def test_a_sentinel_keeps_its_identity_in_messages_and_across_a_restart():
    found = []

    class Keeper(Node):
        def on_start(self):
            found.extend(self.storage.get("view", {}).get("marks", ()))
            self.storage["view"] = frozendict(marks=[NOOP])
            self.send(self.peers, frozendict(type="mark", mark=NOOP))

        def on_message(self, _, message):
            found.append(message["mark"])
            self.learned(0, message)

    crash = {"at": "500ms", "crash": "node-0", "duration": "10ms"}
    keys = {"nemesis": "none", "drop": 0, "duplicate": 0, "stop_when": "horizon", "horizon": "3s"}
    run = simulate(Scenario(protocol=Keeper, nodes=2, requests=0, faults=[crash], **keys))

    assert (run.verdicts["agreement"], found) == ("ok", [NOOP] * 4)


@pytest.mark.parametrize(("second", "verdict"), [(NOOP, "ok"), (OTHER_NOOP, "violated")])
def test_nodes_that_learn_namesakes_disagree(second, verdict):
    class Learner(Node):
        def on_start(self):
            self.own = sentinel("own")
            self.storage["config"] = frozendict(marks=[NOOP])
            self.send(self.peers, NOOP if self.name == "node-0" else second)

        def on_message(self, _, message):
            self.learned(0, frozendict(value=message))

    scenario = Scenario(protocol=Learner, nodes=2, requests=0, nemesis="none", drop=0)

    assert simulate(scenario).verdicts["agreement"] == verdict
    assert explore(scenario).verdict == verdict


def test_a_change_inside_a_stored_frozendict_is_noticed():
    class Careless(Node):
        def on_start(self):
            self.storage["view"] = frozendict(members=[])
            self.storage["view"]["members"].append(self.name)

    assert simulate(Scenario(protocol=Careless, requests=0)).verdicts["no-exceptions"] == "violated"


def counting_reads(state, _, result):
    if result is UNKNOWN or result is MISSING:
        yield frozendict(reads=(state or {}).get("reads", 0) + 1)


@pytest.mark.parametrize(("result", "verdict"), [(MISSING, "ok"), (NOOP, "violated")])
def test_a_model_gets_the_sentinel_that_a_node_replied_with(result, verdict):
    class Reader(Node):
        operations = (("read",),)
        model = counting_reads

        def on_request(self, request):
            self.reply(request, result)

    run = simulate(Scenario(protocol=Reader, nodes=1, requests=3, nemesis="none"))

    assert run.verdicts["linearizability"] == verdict


def test_params_and_scenario_keys_may_be_frozendicts():
    found = []

    class Tuned(Node):
        params = frozendict(limit=MISSING, weights=frozendict(a=1), mark=NOOP)

        def on_start(self):
            found.append(dict(self.params))

    given = frozendict(limit=4, weights=frozendict(a=2))
    groups, nodes = frozendict(tuned=Tuned), frozendict(tuned=1)
    simulate(Scenario(protocol=groups, nodes=nodes, requests=0, nemesis="none", params=given))

    assert found[0] == {"limit": 4, "weights": {"a": 2}, "mark": NOOP}
    assert type(found[0]["weights"]) is frozendict
