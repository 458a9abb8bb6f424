"""The choice to run without clients survives in everything that repeats a run."""

import json
import shlex
import warnings
from typing import ClassVar

import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.scenario.scenario import as_scenario
from paxos_des.search import Failure, explore, fuzz, replay_failure
from paxos_des.search.failures.shell_commands import scenario_words
from paxos_des.sweep import rerun, sweep
from paxos_des.testing import assert_safe, runs, scenarios

pytestmark = pytest.mark.usefixtures("no_fresh_process")


class Listens(Node):
    params: ClassVar = {"value": None}

    def run(self):
        self.send(self.peers, "hello")
        yield self.receive()
        self.learned(0, self.params["value"] or self.name[:4])


class Starts(Node):
    def on_start(self):
        self.send(self.peers, "hello")
        self.start_process(self.listen())

    def listen(self):
        yield self.receive()
        self.learned(0, "value")


@pytest.mark.parametrize("protocol", [Listens, Starts])
@pytest.mark.parametrize("keys", [[], ["requests=0"], ["clients=0"], ["clients=2", "requests=0"]])
def test_printed_code_and_commands_give_the_same_verdict(protocol, keys):
    for preset in ("own", "steady"):
        scenario = as_scenario(preset, protocol=protocol, settings=keys)
        run = simulate(scenario, seed=1)

        _, printed, _ = in_process("run", *scenario_words(scenario), "--seed", "1", "--json")
        again = simulate(eval(repr(scenario)), seed=1)  # noqa: S307

        assert run.verdict == ("ok" if keys else "unknown")
        assert json.loads(printed)["verdict"] == again.verdict == run.verdict
        assert json.loads(printed)["digest"] == again.digest == run.digest


@pytest.mark.parametrize("protocol", [Listens, Starts])
def test_the_first_remedy_changes_only_the_verdict(protocol):
    for preset in ("own", "steady"):
        before = simulate(as_scenario(preset, protocol=protocol), seed=1)
        advice = before.reason.partition("(set ")[2].split()[0]

        after = simulate(as_scenario(preset, protocol=protocol, settings=[advice]), seed=1)

        assert (after.verdict, after.digest) == ("ok", before.digest)


def test_the_remedy_works_in_an_exploration_and_in_a_test():
    @settings(max_examples=3, database=None, deadline=None, derandomize=True)
    @given(runs(scenarios(protocol=Listens, clients=0)))
    def test(run):
        assert_safe(run)
        assert "no client sends" not in (simulate(eval(repr(run.scenario))).reason or "")  # noqa: S307

    test()
    assert explore(Scenario(protocol=Listens, clients=0, nodes=2)).verdict == "ok"


class Differs(Listens):
    params: ClassVar = {"is_fixed": False}

    def run(self):
        self.send(self.peers, "hello")
        yield self.receive()
        self.learned(0, "value" if self.params["is_fixed"] else self.name)


@pytest.mark.parametrize("key", ["requests", "clients"])
def test_a_saved_failure_passes_once_it_is_fixed(key):
    failure = Failure.of(Scenario(protocol=Differs, **{key: 0}), (), "agreement")
    saved = Failure.from_dict(failure.to_dict(), "saved", trust=True)

    assert replay_failure(saved).verdict == "violated"
    assert simulate(eval(repr(saved.scenario)), params={"is_fixed": True}).ok  # noqa: S307


@pytest.mark.parametrize("keys", [{}, {"requests": 0}, {"clients": 0}])
def test_a_row_of_a_sweep_is_repeated_with_its_verdict(keys):
    scenario = Scenario.named("steady").replace(protocol=Listens).replace(horizon="2s", **keys)
    table = sweep({"drop": [0]}, scenario, replications=1, jobs=1)

    with warnings.catch_warnings(action="error"):
        assert rerun(table, 0).verdict == table["verdict"][0] == ("ok" if keys else "unknown")


def test_a_sweep_without_requests_sets_no_keys_of_clients():
    options = "--protocol", f"{__name__}:Listens", "--set", "requests=0", "--set", "horizon=2s"
    size = "--vary", "drop=0", "--replications", "1", "--jobs", "1"
    found = json.loads(in_process("sweep", *options, *size, "--json")[1])

    code, _, errors = in_process(*shlex.split(found["worst_command"])[1:])

    assert not found["chosen"]
    assert (code, "no effect" in errors) == (0, False)


@pytest.mark.parametrize("keys", [{}, {"clients": 0}])
def test_a_row_is_repeated_with_the_choice_of_its_sweep_whatever_its_verdict(keys):
    scenario = Scenario.named("steady").replace(protocol=Listens).replace(horizon="2s", **keys)
    table = sweep({"drop": [0]}, scenario, replications=1, jobs=1)
    table["verdict"] = "unknown" if keys else "violated"  # as before a fix

    with pytest.warns(UserWarning, match="differs from its row in verdict"):
        assert rerun(table, 0).verdict == ("ok" if keys else "unknown")


def test_the_remedy_works_in_the_folder_of_an_earlier_sweep(tmp_path):
    scenario = Scenario.named("steady").replace(protocol=Listens).replace(horizon="2s")

    tables = [
        sweep({"drop": [0]}, scenario.replace(**keys), replications=1, jobs=1, out=tmp_path)
        for keys in ({}, {"clients": 0})
    ]

    assert [table["verdict"][0] for table in tables] == ["unknown", "ok"]


def all_have_heard(nodes):
    assert all(node.has_heard for node in nodes)


class NeedsOne(Node):
    """Gets stuck only if node-0 stays down."""

    eventually = (all_have_heard,)
    has_heard = False

    def run(self):
        while True:
            self.send(self.peers, "hello")
            yield self.sleep(0.5)
            sender = self.name
            while sender is not None:
                self.has_heard |= sender == "node-0" and self.now > 1.5
                sender, _ = yield self.receive(timeout=0)


def test_a_stuck_schedule_without_clients_is_not_safe_and_all_deadlines_count():
    report = fuzz(protocol=NeedsOne, nodes=3, seeds=range(24), shrink=False)

    assert report.unknown == report.schedules - report.stuck
    assert 0 < report.stuck < report.checked_for_liveness
    assert report.checked_for_liveness == report.schedules - report.skipped["all-have-heard"]
