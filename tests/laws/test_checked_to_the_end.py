"""A check is "ok" only if it has seen the whole run, and an "unknown" always has its reason."""

import json
import pickle
import warnings
from itertools import product, zip_longest
from random import Random
from typing import ClassVar

import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des import Node, NotSimulatedError, Scenario, simulate
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.search import explore, fuzz
from paxos_des.testing import LiveCluster, UntestedWarning, assert_safe, runs

pytestmark = pytest.mark.usefixtures("no_fresh_process")
NEVER = 99
FLAWS = ("agreement", "first", "second", "no-exceptions")


def first(nodes, _):
    assert not any("first" in node.broken for node in nodes)


def second(nodes, _):
    assert not any("second" in node.broken for node in nodes)


class Flawed(Node):
    """It violates each check at the tick that `params` gives."""

    invariants: ClassVar = [first, second]
    params: ClassVar = {"ticks": [NEVER] * len(FLAWS)}
    broken = ()

    def run(self):
        for tick in range(6):
            flaws = zip(FLAWS, self.params["ticks"], strict=True)
            self.broken = [flaw for flaw, due in flaws if due <= tick]
            self.learned(tick, {"by": [self.name if "agreement" in self.broken else "all"]})
            assert "no-exceptions" not in self.broken
            self.send(self.peers, "tick")
            yield self.sleep(0.01)


def flawed(*ticks):
    return Scenario(protocol=Flawed, requests=0, horizon="80ms", params={"ticks": list(ticks)})


def test_a_check_that_is_ok_also_passes_when_nothing_stops_the_run():
    random, seen = Random(0), set()  # noqa: S311
    for _ in range(60):
        scenario = flawed(*(random.choice([0, 1, 2, 3, NEVER, NEVER]) for _ in FLAWS))
        stop_at = random.choice([None, random.sample(FLAWS, 2)])

        run, whole = simulate(scenario, stop_at=stop_at), simulate(scenario, stop_at=())

        is_early = 0 < run.stats.simulated_us < scenario.horizon_us
        assert bool(run.cut_short) == is_early, run
        for check in FLAWS:
            assert run.verdicts[check] != "ok" or whole.verdicts[check] == "ok", (run, check)
            if is_early and run.verdicts[check] != "violated":
                assert run.reasons[check] == run.cut_short
        seen.add((is_early, run.verdict))
    assert seen >= {(True, "violated"), (False, "violated")}


def test_an_invariant_is_not_ok_if_a_violation_at_the_start_skips_its_last_call():
    run = simulate(flawed(0, NEVER, NEVER, NEVER), stop_at=["agreement"], checks=["first", *FLAWS])

    assert run.verdicts["first"] == "unknown"


def test_a_saved_trace_is_cut_short_like_its_run(tmp_path):
    path = tmp_path / "trace.jsonl"
    run = simulate(flawed(3, 2, NEVER, NEVER))
    run.trace.save(path)

    found = json.loads(in_process("check", str(path), "--json")[1])

    assert (found["verdicts"]["agreement"], found["cut_short"]) == ("unknown", run.cut_short)
    assert run.cut_short in in_process("check", str(path))[1]


@pytest.mark.parametrize("name", ["leader_histories", "logs", "client_history"])
def test_a_history_that_was_cut_short_warns_at_the_line_that_reads_it(name):
    scenario = flawed(3, 2, NEVER, NEVER)

    with pytest.warns(UntestedWarning, match="violation of 'first'") as warned:
        getattr(simulate(scenario), name)
    with warnings.catch_warnings(action="error"):
        getattr(simulate(scenario, stop_at=()), name)
        simulate(scenario).explain()

    assert [one.filename for one in warned] == [__file__]


def test_a_live_cluster_that_has_stopped_warns_of_its_histories():
    cluster = LiveCluster(flawed(3, 2, NEVER, NEVER))
    cluster.advance(70_000)

    with pytest.warns(UntestedWarning, match="violation of 'first'"):
        assert len(set(cluster.leader_histories["node-0"])) == 1


class Bystander(Node):
    def on_message(self, sender, message):
        pass


def test_histories_are_hashable_and_list_only_groups_that_learn():
    protocol = {"learner": Flawed, "voter": Bystander}
    run = simulate(protocol=protocol, scenario=Scenario(requests=0, horizon="80ms"))

    for histories in (run.leader_histories, pickle.loads(pickle.dumps(run.leader_histories))):  # noqa: S301
        assert list(histories) == ["learner-0", "learner-1", "learner-2"]
        assert {len(set(slot)) for slot in zip_longest(*histories.values())} == {1}
        assert histories["learner-0"][0] == {"by": ["all"]}
        assert type(histories)(histories) == type(histories)(iter(histories.items())) == histories
        assert histories["learner-0"] == run._histories["learner-0"]
        assert histories["learner-0"].hash == run._histories["learner-0"].hash
        assert tuple(histories["voter-0"]) == tuple(histories.get("voter-1")) == ()
        with pytest.raises(KeyError):
            histories["voter-3"]


class Backup(Node):
    def on_message(self, _, message):
        if message == "never sent":
            self.learned(0, message)


def test_a_group_that_fails_to_learn_is_still_listed():
    protocol = {"learner": Flawed, "backup": Backup}
    run = simulate(protocol=protocol, scenario=Scenario(requests=0, horizon="80ms"))

    assert {len(history) > 0 for history in run.leader_histories.values()} == {True, False}


def one_value(nodes, _):
    assert len({node.value for node in nodes} - {None}) <= 1


class Adopts(Node):
    """It adopts the name of any client, which it recognises without naming `Request`."""

    invariants: ClassVar = [one_value]
    params: ClassVar = {"style": 0, "is_hasty": False}
    value = is_greeted = None

    def on_start(self):
        self.send(self.peers, "hello")
        (self.start_process if self.params["style"] % 2 else self.env.process)(self.listen())

    def listen(self):
        while True:
            wanted = [(), (object,), (str, object)][self.params["style"] % 3]
            sender, message = yield self.receive(*wanted)
            if message != "hello":
                self.value = sender
            elif self.params["is_hasty"] and self.chance("hasty", 0.05):
                self.value = self.name
            self.is_greeted = True


ADOPTS = Scenario(protocol=Adopts, horizon="200ms")
ADVICE = "clients=0 to test without clients, or clients_ask=node"


@pytest.mark.parametrize("style", range(6))
def test_a_receive_that_takes_anything_is_not_ok_without_clients(style):
    scenario = ADOPTS.replace(params={"style": style})

    run = simulate(scenario)

    assert (run.verdict, ADVICE in run.reason) == ("unknown", True)
    assert "ok" not in run.verdicts.values()
    assert simulate(scenario, requests=0).ok
    assert simulate(scenario, clients_ask="node", clients=3).verdict == "violated"


@pytest.mark.parametrize("strategy", ["coverage-guided", "random-delays", "pct"])
def test_a_search_without_clients_is_unknown(strategy):
    report = fuzz(ADOPTS, seeds=3, strategy=strategy, jobs=1)

    assert (report.verdict, report.schedules, ADVICE in str(report)) == ("unknown", 3, True)


def test_an_exploration_and_a_test_without_clients_do_not_pass():
    @settings(max_examples=3, database=None, deadline=None, derandomize=True)
    @given(runs(ADOPTS))
    def test(run):
        assert_safe(run)

    assert ADVICE in explore(ADOPTS).reason
    assert explore(ADOPTS, requests=0).verdict == "ok"
    for check in (test, lambda: assert_safe(simulate(ADOPTS))):
        with pytest.raises(NotSimulatedError, match=ADVICE):
            check()


def test_missing_clients_hide_no_violation_in_a_later_schedule():
    scenario = ADOPTS.replace(params={"is_hasty": True})

    report = fuzz(scenario, seeds=200, strategy="random-delays", jobs=1, max_failures=1)

    assert report.unknown
    assert report.verdict == "violated"


def test_each_unknown_result_has_a_reason():
    scenarios = ADOPTS, flawed(*[NEVER] * 4), Scenario(protocol=Bystander, requests=0, horizon="1s")
    selections = ["liveness"], ["linearizability"], ["something-chosen"], ["agreement"]
    seen = set()
    for scenario, checks in product(scenarios, selections):
        run = simulate(scenario, checks=checks)
        report = fuzz(scenario, seeds=1, checks=checks, strategy="random-delays", jobs=1)
        for result in (run, report):
            assert bool(result.reason) == (result.verdict == "unknown"), result
            assert (result.reason or "").rpartition(": ")[2] in str(result)
            seen.add(result.verdict)
    assert seen == {"ok", "unknown"}


def test_a_command_that_checks_nothing_says_why(tmp_path):
    trace = str(tmp_path / "trace.jsonl")
    options = "--protocol", f"{__name__}:Bystander", "--set", "horizon=7s", "--check", "ballots"
    search = "--seeds", "1", "--jobs", "1"
    for words in ("run", *options, "--trace", trace), ("fuzz", *options, *search):
        code, printed, _ = in_process(*words, "--json")

        assert (code, "no node emitted VoteCast" in json.loads(printed)["reason"]) == (3, True)
        assert "no node emitted VoteCast" in in_process(*words)[1]
    assert json.loads(in_process("check", trace, "--json")[1])["reason"].startswith("nothing was")


def test_a_history_that_is_too_hard_to_check_says_so():
    puts = [ClientOperation(f"client-{n}", 0, ("put", "x", n), 0, 9) for n in range(5)]

    found = check_linearizability(puts, lambda _, operation: (operation[2], None), steps_max=1)

    assert (found.verdict, "tries" in found.message) == ("unknown", True)
