"""The nemesis: the same faults from the same seed, within its bound, and healed in the end."""

from collections import Counter
from typing import Any

import pytest
from garbage import garbage_of

from experiments.one_screen_paxos import Paxos
from paxos_des import Scenario, simulate
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.nemesis import FaultBudget, FaultTolerance, Nemesis
from paxos_des.cluster.run import Run
from paxos_des.errors import ScheduleError
from paxos_des.scenario.faults import Fault, fault
from paxos_des.scenario.nemesis_config import DRAWN
from paxos_des.sim.choices import Choice, ChoiceKey
from paxos_des.sim.describe import describe

MODEL: dict[str, Any] = {"every": "100ms", "lasts": ["20ms", "300ms"], "until": "2s"}
SCENARIO = Scenario(
    requests=30, max_in_flight=2, clients=2, horizon="5s", stop_when="horizon", nemesis=MODEL
)
STEP = '{"step"'


def played(seed: int | None, **changes: Any) -> tuple[Run, Nemesis]:  # noqa: ANN401 - any keys
    """Return a run, and its nemesis; `changes` are of the fault model."""
    return played_again(seed, None, **changes)


def played_again(
    seed: int | None,
    schedule: tuple[Choice, ...] | None,
    **changes: Any,  # noqa: ANN401 - any keys
) -> tuple[Run, Nemesis]:
    clusters: list[Cluster] = []
    scenario = SCENARIO.replace(nemesis={**MODEL, **changes})
    run = simulate(scenario, seed=seed, schedule=schedule, extend=clusters.append)
    assert clusters[0].nemesis is not None
    return run, clusters[0].nemesis


def faults_of(run: Run) -> list[Choice]:
    """Return what the nemesis did, step by step."""
    return [
        one for one in run.decisions if one.key.kind == "nemesis" and one.key.what.startswith(STEP)
    ]


def test_a_schedule_replays_a_nemesis() -> None:
    seen = set()
    for seed, (kinds, bounded) in enumerate(
        (("all", "yes"), ("all", "no"), ("swarm", "drawn"), ("swarm", "drawn"), ("all", "drawn"))
    ):
        run, nemesis = played(seed, kinds=kinds, bounded=bounded)

        again, same = played_again(None, run.schedule, kinds=kinds, bounded=bounded)

        assert again.digest == run.digest, seed
        assert again.unused_overrides == ()
        assert same.happened == nemesis.happened
        assert (same.bounded, same.kinds) == (nemesis.bounded, nemesis.kinds)
        seen.add((bounded, nemesis.bounded))

    assert seen == {("yes", True), ("no", False), ("drawn", True), ("drawn", False)}


def test_a_nemesis_leaves_no_garbage() -> None:
    kinds = ["cut", "flap", "latency", "hold", "filter", "bandwidth", "partition", "pause", "slow"]

    assert garbage_with({**MODEL, "kinds": kinds}) == garbage_with("none")


def garbage_with(nemesis: object) -> int:
    scenario = SCENARIO.replace(nemesis=nemesis)
    simulate(scenario, seed=1)
    return garbage_of(scenario)


def test_without_a_seed_the_nemesis_does_nothing() -> None:
    run, nemesis = played_again(None, ())

    assert nemesis.happened == Counter()
    assert {one.answer for one in faults_of(run)} == {"nothing"}
    assert [one["action"] for one in run.trace if one["event"] == "nemesis"] == [
        "bounded", "healed",
    ]  # fmt: skip


def test_in_the_end_all_is_healed_and_all_is_chosen() -> None:
    for seed in range(4):
        run, nemesis = played(seed)

        healed = [one["time_us"] for one in run.trace if one.get("action") == "healed"]
        assert healed == [2_000_000]
        assert sum(nemesis.happened.values()) > 3
        assert run.verdict == "ok"
        assert run.stats.chosen == 30
        assert harmed_over_time(run)[-1][1] <= set(refused(run))
        assert all(one["time_us"] <= 2_000_000 for one in run.trace if one["event"] == "nemesis")


def test_a_bounded_nemesis_never_harms_more_than_a_minority_and_an_unbounded_one_does() -> None:
    """As the trace has it: crashed, paused or deaf; and who has refused to come back."""
    kinds = ["crash", "crash-loop", "pause", "fail", "corrupt", "fsync-fails"]
    for seed in range(6):
        run, nemesis = played(seed, kinds=kinds)

        assert nemesis.bounded
        assert most_acceptors_harmed(run) <= 2
        assert len(refused(run)) <= 1

    runs = [
        played(seed, kinds=["crash", "pause"], bounded="no", every="50ms")[0] for seed in (0, 1)
    ]
    assert max(map(most_acceptors_harmed, runs)) > 2


def test_every_kind_is_drawn_and_everyone_is_aimed_at() -> None:
    """Of the faults themselves: hardly anything else is simulated."""
    happened: Counter[str] = Counter()
    aims: set[str] = set()
    for seed in range(12):
        run, nemesis = played(seed, every="30ms")
        happened += Counter(label.partition(" ")[0] for label in nemesis.happened.elements())
        for one in faults_of(run):
            if one.answer != "nothing":
                aims.update(Fault.from_text(str(one.answer), "a test").nodes)

    assert min(happened[kind] for kind in DRAWN) >= 3, happened
    assert aims == {"primary", "acceptor-*", "leader-*", *SCENARIO.node_names}


def test_left_out_faults_leave_all_other_faults_as_they_were() -> None:
    run, nemesis = played(1)
    rest, other = played(1, without=["crash", "partition ring"])

    before = {one.key: str(one.answer) for one in faults_of(run)}
    after = {one.key: str(one.answer) for one in faults_of(rest)}
    assert after == {
        key: "nothing" if '"crash"' in answer or '"ring"' in answer else answer
        for key, answer in before.items()
    }
    assert after != before
    assert other.happened["crash"] == other.happened["partition ring"] == 0
    assert nemesis.bounded == other.bounded


def test_a_swarm_has_some_kinds_on_and_others_off() -> None:
    sizes: set[int] = set()
    seen: set[str] = set()
    for seed in range(6):
        run, nemesis = played(seed, kinds="swarm", until="300ms")
        sizes.add(len(nemesis.kinds))
        seen.update(nemesis.kinds)
        drawn = [Fault.from_text(str(one.answer), "a test").kind
                 for one in faults_of(run) if one.answer != "nothing"]  # fmt: skip

        assert set(drawn) <= set(nemesis.kinds)
        assert nemesis.bounded
    assert len(sizes) > 2
    assert seen == set(DRAWN)


def test_an_intervention_makes_any_fault_in_place_of_the_one_that_was_drawn() -> None:
    crash = '{"at":"320ms","crash":"leader-0","duration":"30ms"}'
    run, nemesis = played_again(None, (step(3, crash),))

    befell = [(one["time_us"], one["event"]) for one in run.trace
              if one["node"] == "leader-0" and one["event"] in ("crash", "restart")]  # fmt: skip
    assert befell == [(320_000, "crash"), (350_000, "restart")]
    assert nemesis.happened == {"crash": 1}
    assert nemesis.bounded
    assert describe(step(3, crash)) == "at 320 ms, crash leader-0 for 30 ms"


def test_an_intervention_beyond_the_bound_makes_a_run_unbounded() -> None:
    run, nemesis = played_again(1, (step(3, '{"at":"320ms","crash":"acceptor-*"}'),))

    said = [(one["time_us"], one["action"]) for one in run.trace
            if one.get("action") in ("bounded", "unbounded")]  # fmt: skip
    assert said == [(0, "bounded"), (300_000, "unbounded")]
    assert not nemesis.bounded


def test_nodes_of_ones_own_crash_after_a_message_and_pause_together_in_some_runs() -> None:
    scenario = Scenario.named("own").replace(protocol=Paxos, requests=3)
    kinds: set[frozenset[str]] = set()
    seen: set[tuple[str, ...]] = set()
    for seed in range(8):
        run = simulate(scenario, seed=seed)
        answers = [str(one.answer) for one in faults_of(run) if one.answer != "nothing"]
        faults = [Fault.from_text(answer, "a test") for answer in answers]
        kinds.add(frozenset(one.kind for one in faults))
        seen.update((one.kind, one.when, *one.nodes) for one in faults)

        assert simulate(scenario, schedule=run.schedule).digest == run.digest

    assert len(kinds) > 2
    assert seen >= {("crash", "after-send", "node-0"), ("pause", "now", "*")}


def step(number: int, answer: str) -> Choice:
    return Choice(ChoiceKey("nemesis", ("nemesis",), f'{{"step":{number}}}', 1), answer)


def test_refuses_an_intervention_that_is_no_fault() -> None:
    for answer, sentence in (
        ("something", "expected a fault"),
        ('{"at":"1s","crash":"acceptor-9"}', "got 'acceptor-9'"),
    ):
        with pytest.raises(ScheduleError, match=sentence):
            played_again(None, (step(1, answer),))
    for place, what, wrong, sentence in (
        ("nobody", {"step": 1}, "nothing", "expected node 'nemesis'"),
        ("nemesis", {"step": 1}, 3, "a fault, as compact JSON"),
        ("nemesis", {"kind": "cut"}, "maybe", "on or off"),
        ("nemesis", {"bounded": "drawn"}, "maybe", "bounded or unbounded"),
    ):
        key = {"kind": "nemesis", "place": [place], "what": what}
        with pytest.raises(ScheduleError, match=sentence):
            simulate(SCENARIO, schedule=[{"key": key, "answer": wrong}])


BOUND = FaultTolerance(
    SCENARIO.roles,
    SCENARIO.definition.voter_sets(SCENARIO),
    healed_us=10_000_000,
    drift_ppm=10_000,
)


def test_the_bound_leaves_quorums() -> None:
    one_down = {"crash": "acceptor-0"}
    two_down = [one_down, {"pause": "acceptor-1"}]
    cases: list[tuple[list[dict[str, Any]], dict[str, Any], bool]] = [
        ([], one_down, True),
        ([], {"crash": "acceptor-*", "duration": "1ms"}, False),
        ([], {"crash": "leader-*", "duration": "1ms"}, True),
        (two_down, {"fail": "acceptor-2"}, False),
        (two_down, {"fail": "acceptor-1"}, True),
        ([{**one_down, "duration": "1ms"}, two_down[1]], {"at": "2s", "fail": "acceptor-2"}, True),
        ([], {"corrupt": "acceptor-0"}, True),
        ([], {"corrupt": "leader-0"}, False),
        ([{"corrupt": "acceptor-0"}], {"corrupt": "acceptor-1"}, False),
        ([{"corrupt": "acceptor-0"}], {"misdirected-write": "acceptor-0"}, True),
        ([{"corrupt": "acceptor-0"}, {"crash": "acceptor-1"}], {"crash": "acceptor-2"}, False),
        ([{"crash": "acceptor-1"}, {"crash": "acceptor-2"}], {"corrupt": "acceptor-0"}, False),
        ([], {"clock-rate": "leader-0", "to": 1.01}, True),
        ([], {"clock-rate": "leader-0", "to": 1.02}, False),
        ([], {"partition": "quorum-loss"}, True),
        ([], {"pause": "*", "duration": "1s"}, True),
        ([{"pause": "*", "duration": "1s"}], one_down, True),
    ]
    for before, then, is_allowed in cases:
        bound = FaultBudget(BOUND)
        for table in before:
            bound.take(fault({"at": "1s", **table}, "a test"))
        assert bound.is_kept, before

        last = fault({"at": "1s", **then}, "a test")

        assert bound.allows(last) == is_allowed, (before, then)
        bound.take(last)
        assert bound.is_kept == is_allowed, (before, then)


def test_the_bound_leaves_quorums_of_every_set_of_acceptors_there_will_be() -> None:
    """Of five, two may crash; of the three that two of them leave, one."""
    three = SCENARIO.definition.voter_sets(Scenario(acceptors=3))
    bound = FaultBudget(BOUND._replace(sets=(*BOUND.sets, *three)))
    crash = [Fault(0, "crash", (name,)) for name in SCENARIO.acceptor_names]
    bound.take(crash[0])

    assert [bound.allows(one) for one in crash] == [True, False, False, True, True]


UNDOES = {"restart": "crash", "resume": "pause", "heal": "fail"}


def harmed_over_time(run: Run) -> list[tuple[int, frozenset[str]]]:
    """Return who is harmed at the end of each instant in which that changed, time by time."""
    over_time: dict[int, frozenset[str]] = {}
    harmed: set[tuple[str, str]] = set()
    for one in run.trace:
        name, event = one["node"], one["event"]
        if event in ("crash", "pause", "fail"):
            harmed.add((name, event))
        elif event == "recover" and one.get("refused"):
            harmed.add((name, "crash"))
        elif event in UNDOES:
            harmed.discard((name, UNDOES[event]))
        else:
            continue
        if event == "crash":
            harmed.discard((name, "pause"))
        over_time[one["time_us"]] = frozenset(name for name, _ in harmed)
    return sorted(over_time.items())


def most_acceptors_harmed(run: Run) -> int:
    return max(
        (sum(name.startswith("acceptor") for name in harmed)
         for _, harmed in harmed_over_time(run)), default=0,
    )  # fmt: skip


def refused(run: Run) -> list[str]:
    return sorted({one["node"] for one in run.trace
                   if one["event"] == "recover" and one.get("refused")})  # fmt: skip


@pytest.mark.parametrize(("acceptors", "leaders"), [(1, 1), (1, 2), (2, 1), (3, 1)])
def test_runs_of_small_clusters_replay_their_partitions(acceptors: int, leaders: int) -> None:
    """Some shapes of partition cut no link of a small cluster. The nemesis drew them all the same,
    and `simulate` refused the schedules of such runs.
    """
    model = {**MODEL, "kinds": ["partition"], "bounded": "no"}
    scenario = Scenario(
        acceptors=acceptors, leaders=leaders, requests=3, horizon="3s", nemesis=model
    )
    for seed in range(6):
        run = simulate(scenario, seed=seed)

        assert simulate(scenario, schedule=run.schedule).digest == run.digest
