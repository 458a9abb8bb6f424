"""Marks say where a search has been, and chances lead it to rare paths."""

import json
from dataclasses import replace

import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des import Node, NotSimulatedError, Scenario, simulate
from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.errors import InputError
from paxos_des.hosting.program import Program
from paxos_des.search.exploring import explore
from paxos_des.search.failures.tokens import token_of
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.strategies.branching import Branching
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.search.fuzzing.strategies.pct import Pct
from paxos_des.testing import UntestedWarning, assert_safe, runs

pytestmark = pytest.mark.usefixtures("no_fresh_process")


def nothing_is_lost(nodes):
    for node in nodes:
        assert node.cached + node.flushed == node.count, "an item is lost"


class Cache(Node):
    invariants = (nothing_is_lost,)
    must_reach = ["flushed several"]  # noqa: RUF012 - as users write it
    params = {"probability": 0.2}  # noqa: RUF012

    def on_start(self):
        self.cached = self.flushed = self.count = 0

    def on_request(self, request):
        self.cached, self.count = self.cached + 1, self.count + 1
        if self.chance("flush early", self.params["probability"]):
            if self.cached > 1:
                self.reached("flushed several")
            self.flush()
        self.reply(request)

    def flush(self):
        self.cached, self.flushed = 0, self.flushed + self.cached


class FlushesOne(Cache):
    def flush(self):
        self.cached, self.flushed = 0, self.flushed + 1


class Typo(Cache):
    must_reach = ("flushed severall",)


class Both(FlushesOne, Typo):
    pass


class Hosted(Program):
    packages = ()
    must_reach = ("rare",)

    async def on_request(self, request):
        if self.chance("rare", 0.3):
            self.reached("rare")
        self.reply(request)


class Coin(Node):
    """Answers when a coin says so. Rarely, it rests for one round."""

    def on_start(self):
        self.waiting, self.rests = [], False
        self.set_timer("round", 0.05, 0.1)

    def on_request(self, request):
        self.waiting.append(request)

    def on_timer(self, name):
        if not self.rests and self.waiting and self.chance("coin", 0.5):
            for request in self.waiting:
                self.reply(request)
            self.waiting = []
        self.rests = self.will_rest()
        self.set_timer(name, 0.05, 0.1)

    def will_rest(self):
        return self.chance("rest", 0.05)


class RestsForEver(Coin):
    def will_rest(self):
        return super().will_rest() or self.rests


def small(kind, **keys):
    return Scenario(protocol=kind, **{"nodes": 1, "requests": 6} | keys)


def with_protocol(failure, kind):
    original = failure.original and with_protocol(failure.original, kind)
    return replace(failure, scenario=failure.scenario.replace(protocol=kind), original=original)


def test_a_search_counts_the_schedules_that_reach_a_mark(tmp_path):
    scenario, keys = small(Cache), {"strategy": "random-delays", "folder": tmp_path}
    hits = [bool(simulate(scenario, seed=seed).reached) for seed in range(20)]

    for end in (8, 20, 13):
        report = fuzz(scenario, range(end), **keys)
        assert (report.verdict, report.reached) == ("ok", {"flushed several": sum(hits[:end])})
    assert 0 < sum(hits) < 20


def test_marks_do_not_depend_on_the_number_of_processes():
    alone, shared = (fuzz(small(Cache), range(60), jobs=jobs).reached for jobs in (1, 2))

    assert alone == shared != {}


def test_a_required_mark_that_is_never_reached_is_unknown_unless_there_is_a_bug():
    command = ("fuzz", "--seeds", "0:20", "--jobs", "1", "--no-shrink", "--protocol")
    code, printed, _ = in_process(*command, f"{__file__}:Typo")
    found = json.loads(in_process(*command, f"{__file__}:Both", "--json")[1])

    assert code == 3
    assert "flushed severall, which is in must_reach (did you mean 'flushed several'?)" in printed
    assert (found["verdict"], found["never_reached"]) == ("violated", ["flushed severall"])


def test_hypothesis_fails_for_a_required_mark_that_no_run_reached():
    def try_runs(kind):
        settings(max_examples=10, database=None, derandomize=True)(
            given(runs(small(kind, params={"probability": 0.5})))(lambda run: assert_safe(run))  # noqa: PLW0108
        )()

    try_runs(Cache)
    reason = "no run reached 'flushed severall'.*did you mean"
    with pytest.warns(UntestedWarning), pytest.raises(NotSimulatedError, match=reason):
        try_runs(Typo)


def test_marks_and_chances_change_nothing_else():
    class Plain(Node):
        def on_request(self, request):
            self.reply(request, self.random.random())

    class Marked(Plain):
        def on_request(self, request):
            self.reached("heads" if self.chance("coin", 0.5) else "tails")
            super().on_request(request)

    plain, marked = (simulate(small(kind), seed=1) for kind in (Plain, Marked))

    assert plain.digest == marked.digest
    assert set(marked.reached) == {"heads", "tails"}
    assert simulate(small(Marked), schedule=[]).reached == {"tails": 6}


@pytest.mark.parametrize("kind", [Cache, Hosted])
def test_chances_replay_from_a_schedule(kind):
    run = simulate(small(kind, requests=20), seed=2)
    again = simulate(run.scenario, schedule=[one.to_dict() for one in run.schedule])

    assert again.reached == run.reached != {}


@pytest.mark.usefixtures("few_similar_runs")
def test_a_failure_shrinks_to_the_chance_that_it_needs_and_passes_with_its_fix():
    (bug,) = fuzz(small(FlushesOne, nodes=3, requests=20), range(20), max_failures=1).bugs
    failure = bug.failure

    (says,) = failure.words().overrides
    assert '\'s chance "flush early" be true (the ' in says
    assert in_process("replay", token_of(failure))[0] == 1
    assert replay_failure(with_protocol(failure, Cache)).verdict == "ok"
    never = failure.scenario.replace(params={"probability": 0})
    assert simulate(never, schedule=failure.schedule).first_violation is None


@pytest.mark.usefixtures("few_similar_runs")
def test_a_stall_names_its_chance_and_its_fix_may_rely_on_another_one():
    seeds, deadline = range(100), {"liveness_deadline": "3s", "horizon": "60s"}
    (bug,) = fuzz(small(RestsForEver, **deadline), seeds, max_failures=1).bugs

    (says,) = bug.failure.words().overrides
    assert 'chance "rest" be true' in says
    assert replay_failure(with_protocol(bug.failure, Coin)).verdict == "ok"
    assert fuzz(small(Coin, **deadline), seeds).verdict == "ok"


def test_explore_refuses_a_chance():
    with pytest.raises(InputError, match="it calls chance"):
        explore(small(Cache))


@pytest.mark.parametrize(
    ("call", "says"),
    [
        (lambda node: node.reached(7), "reached: expected a text as the name, got 7"),
        (lambda node: node.chance("", 0.5), "chance: expected a text as the name"),
        (lambda node: node.chance("x", 5), "chance: expected a probability from 0 to 1, got 5"),
        (lambda node: node.chance("x", "0.1"), "chance: expected a probability"),
    ],
)
def test_a_wrong_argument_is_explained(call, says):
    class Wrong(Node):
        def on_start(self):
            call(self)

    assert says in simulate(small(Wrong, requests=0)).first_violation.message


def test_a_single_name_as_must_reach_is_refused():
    class Wrong(Cache):
        must_reach = "flushed several"

    with pytest.raises(InputError, match="must_reach: expected a list of names"):
        small(Wrong)


def test_a_guided_run_continues_just_after_a_mark():
    branching = Branching(("no-exceptions",))
    seed = next(one for one in range(20) if branching.attempt(small(Cache), one).reached)
    route = branching.routes["flushed several"]

    assert route.seed == seed
    for other in range(5):
        assert branching.attempt(route.scenario, seed, ((route.time_us, other),)).reached


def test_a_scheduled_run_draws_chances_and_its_schedule_has_them():
    run = run_scheduled(
        small(Cache, params={"probability": 0.5}), Pct(1, 200), seed=1, is_scripted=True
    )

    assert simulate(run.scenario, schedule=run.schedule()).reached == run.reached != {}


def test_a_text_in_place_of_the_required_marks_is_refused():
    class Slips(Node):
        must_reach = "a mark"

    with pytest.raises(InputError, match="must_reach: expected a list of names"):
        simulate(Scenario(protocol=Slips, horizon="1s"))


@pytest.mark.parametrize(("probability", "is_rare"), [(0.01, True), (0.5, False)])
def test_only_rare_marks_are_continued(probability, is_rare):
    scenario = small(Cache, requests=12, params={"probability": probability})
    search = CoverageGuided(scenario, ("no-exceptions",), may_schedule=False)

    parts = {attempt.kind for attempt in map(search.attempt, range(40)) if attempt.reached}

    assert parts == ({"random", "rare marks"} if is_rare else {"random"})
