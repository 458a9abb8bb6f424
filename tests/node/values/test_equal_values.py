"""The class of a value counts, and the order of a dict or set does not."""

import json
import os
import subprocess
import sys
from decimal import Decimal
from http import HTTPStatus
from itertools import combinations
from pathlib import Path

import pytest
from drawn_values import (
    DIFFERENT,
    WRAPPERS,
    Abort,
    Commit,
    Tagged,
    Yes,
    leaves,
    reordered,
    wrapped,
    wrappers,
)
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Scenario, simulate
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.cluster.check_selection import make_saved_suite
from paxos_des.cluster.trace_reader import check_lines, read_trace
from paxos_des.node.values import recorded, same_value, value_key


def learners(*values):
    class Learner(Node):
        def on_start(self):
            value = values[self.nodes.index(self.name)]
            self.storage.map("map")[frozenset("abc")] = value
            self.send(self.peers, Tagged(value))
            self.emit(Tagged(value))
            self.learned(0, value)

        def on_message(self, sender, message):
            pass

    return Scenario(protocol=Learner, nodes=len(values), requests=0, disks="on")


def server(expected, answer):
    class Server(Node):
        model = staticmethod(lambda state, _: (state, expected))

        def on_request(self, request):
            self.reply(request, answer)

    return Scenario(protocol=Server, nodes=1, requests=1)


def saved_verdicts(scenario, path):
    header, lines = read_trace(path)
    suite = make_saved_suite(scenario, header.checks, header.version)
    check_lines(suite, lines)
    return suite.verdicts


def test_different_values_differ_also_inside_others():
    for wrapper in (lambda it: it, *WRAPPERS):
        for one, other in combinations([value_key(wrapper(it)) for it in DIFFERENT], 2):
            assert one != other


def test_values_that_are_only_written_differently_are_equal():
    one = (0.0, {1}, [1], float("nan"), Decimal("1.0"), HTTPStatus.OK)
    assert same_value(one, (-0.0, frozenset({1}), (1,), float("nan"), Decimal(1), 200))


@settings(max_examples=50, derandomize=True)
@given(leaves, wrappers)
def test_a_value_equals_itself_in_another_order_and_read_from_json(leaf, functions):
    saved = json.dumps(recorded(reordered(wrapped(leaf, functions))), allow_nan=False)
    assert same_value(wrapped(leaf, functions), json.loads(saved))


@settings(max_examples=30, derandomize=True, deadline=None)
@given(leaves, leaves, st.booleans(), wrappers)
def test_checks_judge_alike_in_each_recording_mode_and_on_the_saved_trace(
    tmp_path_factory, leaf, other, is_equal, functions
):
    other = leaf if is_equal else other
    values = wrapped(leaf, functions), reordered(wrapped(other, functions))
    expected = "ok" if leaf is other else "violated"
    path = tmp_path_factory.getbasetemp() / "values.jsonl"
    for check, scenario in (("agreement", learners(*values)), ("linearizability", server(*values))):
        for record in ("nothing", "digest", "trace"):
            run = simulate(scenario, seed=1, record=record)
            assert (run.verdicts[check], run.verdicts["no-exceptions"]) == (expected, "ok")
        run.trace.save(path)
        assert saved_verdicts(scenario, path)[check] == expected
    first, second = simulate(learners(*values), checks=()).leader_histories.values()
    assert (first == second) == (first.hash == second.hash) == (leaf is other)


def test_a_trace_of_version_2_is_judged_without_classes(tmp_path):
    path = tmp_path / "trace.jsonl"
    scenario = server(Commit({b"1"}), {"content": ["MQ=="]})  # as version 2 recorded that result
    simulate(scenario).trace.save(path)
    assert saved_verdicts(scenario, path)["linearizability"] == "violated"
    path.write_bytes(path.read_bytes().replace(b'"version":3', b'"version":2'))
    assert saved_verdicts(scenario, path)["linearizability"] == "ok"


def test_a_model_gets_operations_with_their_classes_also_from_a_saved_trace(tmp_path):
    class Echo(Node):
        operations = (Yes(1), ("write", Yes(2)))
        model = staticmethod(lambda state, operation: (state, operation))

        def on_request(self, request):
            self.reply(request, request.operation)

    run = simulate(Scenario(protocol=Echo, requests=6), seed=1)
    run.trace.save(tmp_path / "trace.jsonl")
    saved = saved_verdicts(run.scenario, tmp_path / "trace.jsonl")
    assert saved["linearizability"] == run.verdict == "ok"


def test_a_violation_names_the_classes():
    message = simulate(learners(Commit(1), Abort({2}))).first_violation.message
    assert (
        message == "slot 0: node-0 learned Commit(content=1), and node-1 learned Abort(content={2})"
    )


@pytest.mark.parametrize("first", ["a", "b"])
def test_a_model_may_rely_on_the_order_of_its_own_dict(first):
    def cache(state, key):
        return (
            (state, next(iter(state or [None])))
            if key == "oldest"
            else ({**(state or {}), key: 0}, None)
        )

    history = [ClientOperation(key, 0, key, 0, 1) for key in "ab"]
    history.append(ClientOperation("c", 0, "oldest", 2, 3, first))
    assert check_linearizability(history, cache).verdict == "ok"


def outcomes():
    runs = [simulate(learners(one(set("abcd")), one(set("dcba"))), seed=1) for one in WRAPPERS]
    return [(run.verdict, run.digest, run.decisions) for run in runs]


def test_verdicts_digests_and_schedules_do_not_depend_on_the_hash_seed():
    line = [sys.executable, "-c", "import test_equal_values as it; print(it.outcomes())"]
    folders = os.pathsep.join(
        map(str, (Path(__file__).parent, Path(__file__).parents[2] / "common"))
    )
    for seed in "12":
        variables = os.environ | {"PYTHONHASHSEED": seed, "PYTHONPATH": folders}
        assert subprocess.check_output(line, env=variables, text=True) == f"{outcomes()}\n"
