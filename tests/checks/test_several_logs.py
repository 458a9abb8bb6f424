"""`learned` with the name of a log, or with an index that is a text or a tuple."""

import json
import re
import warnings
from base64 import b64decode
from enum import StrEnum
from gzip import decompress
from typing import NamedTuple

import pytest
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from hypothesis import given, settings
from programs import scenario_of
from shell import assert_refuses, in_process

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.paxos.leader import Leader
from paxos_des.search.exploring import explore
from paxos_des.testing import LiveCluster, UntestedWarning, assert_histories_agree, runs

pytestmark = pytest.mark.usefixtures("no_fresh_process")

DIFFERENT = [
    (0, None), (0, "x"), (1, "x"), (0, ""), (0, ()), (0, ("x",)), (0, ("x", 0)), (0, ("x", "0")),
    ("x", None), ("0", None), (("x",), None), ("0", "x"), (("x", 0, 0), None), (10**12, "x"),
]  # fmt: skip
"""Indexes with their logs."""


class Apart(Node):
    def on_start(self):
        for number, (index, log) in enumerate(DIFFERENT):
            self.learned(index, number, log=log)


class Split(Node):
    def on_start(self):
        self.learned(3, "same", log="x")
        self.learned(3, self.name, log=("y", 1))


def two(kind, **keys):
    return Scenario(protocol=kind, **{"nodes": 2, "requests": 0} | keys)


def calling(*calls):
    class Calls(Node):
        def on_start(self):
            for arguments in calls:
                self.learned(*arguments)

    return simulate(two(Calls))


def test_logs_are_kept_apart():
    run = simulate(two(Apart))

    assert run.verdicts["agreement"] == run.verdicts["stable-history"] == "ok"
    assert tuple(run.leader_histories["node-1"]) == (0,)
    for number, (index, log) in enumerate(DIFFERENT[1:], 1):
        assert run.logs[log]["node-1"][index] == number
    assert sum(len(one["node-0"]) for one in run.logs.values()) == len(DIFFERENT) - 1
    cluster = LiveCluster(two(Apart))
    cluster.advance(1)
    assert (cluster.logs, cluster.leader_histories["node-0"]) == (run.logs, (0,))


def test_a_violation_names_its_log_and_has_its_evidence():
    (violation,) = simulate(two(Split)).violations

    assert violation.message == (
        "slot 3 of log ('y', 1): node-0 learned 'node-0', and node-1 learned 'node-1'"
    )
    assert [entry["slot"] for entry in violation.entries] == 2 * [[["y", 1], 3]]


class Key(StrEnum):
    X = "x"


class Instance(NamedTuple):
    key: str
    number: int


@pytest.mark.parametrize("index", [("x", 0), Instance(Key.X, 0)])
def test_a_pair_is_a_log_and_an_index(index):
    run = calling((0, "a", "x"), (index, "b"))

    assert {one.check for one in run.violations} == {"agreement", "stable-history"}
    assert all(one.message.startswith("slot 0 of log 'x': ") for one in run.violations)


@pytest.mark.parametrize(
    "arguments",
    [(0, 1, ["x"]), (0, 1, True), (0, 1, ("x", 1.0)), (-1, 1, "x"), (None, 1, "x"),
     (True, 1), (1.0, 1), ((2**70,), 1), (-1, 1)],
)  # fmt: skip
def test_a_wrong_log_or_index_is_explained(arguments):
    assert "can be a text or a tuple of texts" in calling(arguments).first_violation.message


def test_none_is_no_value_in_a_log_with_a_name():
    assert "a value other than None" in calling((0, None, "x")).first_violation.message


class LeaderWithLog(Leader):
    def on_start(self):
        self.learned(0, "a", log="x")


def test_paxos_has_one_log():
    assert "Paxos has one log" in simulate(Scenario(protocol=LeaderWithLog)).first_violation.message


def test_a_subclass_may_override_learned_as_before():
    class Counts(Node):
        def on_start(self):
            self.learned(0, "a")
            self.learned(("x", 0), "b")

        def learned(self, index, value):
            super().learned(index, value.upper())

    run = simulate(two(Counts))

    assert (run.leader_histories["node-0"][0], run.logs["x"]["node-0"]) == ("A", {0: "B"})


def test_a_hosted_program_names_its_logs():
    class Hosted(Program):
        packages = ()

        async def main(self):
            self.learned(0, "a", log="x")
            self.learned(0, self.name, log="y")

    run = simulate(scenario_of(Hosted, nodes=2))

    assert run.first_violation.message.startswith("slot 0 of log 'y': ")


def test_the_stop_condition_waits_for_every_log():
    class Late(Node):
        def on_start(self):
            self.set_timer("x", 0.1 if self.name == "node-0" else 0.3)
            self.set_timer("y", 0.4 if self.name == "node-0" else 0.2)

        def on_timer(self, log):
            self.learned(0, "a", log=log)

    run = simulate(two(Late, stop_when="learned"))

    assert (run.finished, run.stats.simulated_us) == (True, 400_000)


def test_explore_keeps_logs_apart():
    apart, split = explore(two(Apart)), explore(two(Split))

    assert apart.verdict == "ok"
    assert apart.histories[-1]["node-0"]["x", 1] == DIFFERENT.index((1, "x"))
    assert "slot 3 of log ('y', 1)" in split.reason


def test_a_saved_trace_has_a_new_version_only_with_logs(tmp_path):
    path = tmp_path / "trace.jsonl"
    calling((0, "a")).trace.save(path)
    assert '"version":3' in path.read_text()

    for code, kind in enumerate((Apart, Split)):
        simulate(two(kind)).trace.save(path)
        said = in_process("check", str(path))
        assert said[0] == code, said

    assert "slot 3 of log ('y', 1)" in said[1]
    assert "in slot 3 of log 'x'" in in_process("show", str(path), "--step=1")[1]
    text = path.read_text()
    for old, new in (('"version":4', '"version":3'), ('["x",3]', '["x",{}]')):
        path.write_text(text.replace(old, new))
        assert_refuses("at `$.slot`", in_process("check", str(path)))


def test_the_output_and_the_page_name_each_log(tmp_path):
    command = (
        "run",
        "--protocol",
        f"node={__file__}:Split",
        "--set",
        "nemesis=none",
        "--set",
        "requests=0",
    )
    assert "('y', 1): node-0 learned 1 value, node-1 learned 1" in in_process(*command)[1]
    assert [one["log"] for one in json.loads(in_process(*command, "--json")[1])["logs"]] == [
        "x",
        ["y", 1],
    ]

    simulate(two(Split)).timeline(tmp_path / "page.html")
    encoded = re.search(
        r'id="data" type="[^"]*">([^<]*)', (tmp_path / "page.html").read_text("utf-8")
    )
    page = decompress(b64decode(encoded[1])).decode()
    assert """"rounds":["('x', 3)","(('y', 1), 3)"]""" in page
    assert " at index 3 of log 'x'" in page


def test_hypothesis_knows_that_logs_were_compared():
    def check(function):
        settings(max_examples=2, database=None)(given(runs(two(Apart)))(function))()

    with warnings.catch_warnings():
        warnings.simplefilter("error", UntestedWarning)
        assert_histories_agree(calling((0, "a", "x")))
        check(lambda run: run.logs and None)
    with pytest.warns(UntestedWarning, match="some values are in run.logs"):
        check(lambda run: run.leader_histories and None)


class Decided(NamedTuple):
    owner: str
    index: int
    value: str


class OwnLogs(Node):
    """Each node appends to a log of its own, and tells the others."""

    def on_start(self):
        self.count = self.storage.get("count", 0)

    def on_request(self, request):
        self.storage["count"] = self.count + 1
        self.send(self.nodes, Decided(self.name, self.count, f"{request.client}#{request.number}"))
        self.count += 1
        self.reply(request)

    def on_message(self, _, message):
        self.learned(message.index, message.value, log=message.owner)


class ReusesIndexes(OwnLogs):
    def on_start(self):
        self.count = 0


@pytest.mark.usefixtures("few_similar_runs")
@saved_and_searched
def test_a_bug_in_one_of_several_logs_is_found_shrunk_and_fixed(find):
    own = Scenario.named("own").with_settings(["requests=8", "nemesis.until=1s"])
    assert {simulate(own.replace(protocol=OwnLogs), seed=seed).verdict for seed in range(15)} == {
        "ok"
    }

    failure = find(Bug(own.replace(protocol=ReusesIndexes), OwnLogs), seeds=300)

    assert re.match(r"slot \d+ of log 'node-\d': ", failure.message)
    assert_needs_its_bug(failure, OwnLogs)
