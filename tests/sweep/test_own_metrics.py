"""A user's metrics and `extend` in sweeps."""

from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest
from pandas.testing import assert_frame_equal

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.sweep import compare, summarize, sweep
from paxos_des.workers.dask_cluster import dask_executor

SHORT = Scenario.named("steady").replace(
    interarrival_min="100ms", interarrival_max="100ms", horizon="2s", leaders=1
)


def failing_at(time_us):
    def extend(cluster):
        def fail():
            yield cluster.env.timeout(time_us)
            cluster.machines["acceptor-0"].fail()

        cluster.env.process(fail())

    return extend


def answers(factor=1, time_us=550_000, **more):
    def count(run):
        times_us = [one["time_us"] for one in run.trace if one["event"] == "complete"]
        return factor * sum(time_us > run.load_started_us for time_us in times_us)

    metrics = {"answers": count}
    arguments = {"metrics": metrics, "extend": failing_at(time_us), "replications": 1} | more
    return sweep({"acceptors": [1, 3]}, SHORT, **arguments)


def test_metrics_measure_the_extended_run():
    table = answers()

    assert list(table["answers"]) == [5, 19]
    assert list(table["availability"]) == [0.5, 1]
    assert_frame_equal(answers(jobs=2), table)


def test_workers_get_the_functions_of_each_sweep():
    spawned = ProcessPoolExecutor(1, mp_context=get_context("spawn"))
    for workers in (spawned, dask_executor("local", 1, print)):
        with workers as executor:
            for factor in (1, 2):
                assert_frame_equal(answers(factor, executor=executor), answers(factor))


def test_points_are_kept_only_for_the_same_functions(tmp_path):
    changes = [{}, {}, {"factor": 2}, {"time_us": 250_000}]

    assert [answers(out=tmp_path, **one)["answers"][0] for one in changes] == [5, 5, 10, 2]
    assert len(list(tmp_path.glob("points/*"))) == 6


def test_a_run_may_have_no_value():
    table = answers(metrics={"late": lambda run: True if run.stats.unanswered else None})

    assert list(table["late"].fillna(-1)) == [1, -1]


def test_a_violation_that_needs_extend_is_repeated_by_its_seed():
    def extend(cluster):
        cluster.machines["acceptor-0"].node.on_message = None

    row = answers(extend=extend).iloc[0]

    assert row["verdict"] == "violated"
    assert row[["failure", "answers"]].isna().all()
    again = simulate(SHORT.replace(acceptors=1), seed=int(row["seed"]), extend=extend)
    assert again.first_violation.check == row["violation"]


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        ({"metrics": [len]}, "metrics: expected a dict"),
        ({"metrics": {"availability": len}}, "no other column"),
        ({"metrics": {"acceptors": len}}, "no other column"),
        ({"metrics": {"mine": 3}}, "mine: expected a function"),
        ({"metrics": {"mine": lambda _: "3"}}, "expected a finite number or None, got '3'"),
        ({"metrics": {"mine": lambda _: 1 / 0}}, "acceptors=1, seed=0: ZeroDiv.*test_own_metrics"),
        ({"metrics": {"mine": lambda: 1}}, "TypeError"),
        ({"extend": 3}, "extend: expected a function"),
    ],
)
def test_a_wrong_function_is_named(arguments, says):
    with pytest.raises(InputError, match=says):
        answers(**arguments)


@pytest.mark.parametrize("kind", [bool, int, float])
def test_runs_that_agree_on_0_or_1_leave_room_for_others(kind):
    metrics = {"never": lambda _: kind(0), "always": lambda _: kind(1)}
    keys = {"metrics": metrics, "replications": 5, "horizon": "50ms", "deadline": "10ms"}
    unseen = 1 - 0.025 ** (1 / 5)

    table = sweep({"acceptors": [1, 3]}, **keys)

    for name, ends in (("never", (0, unseen)), ("always", (1 - unseen, 1))):
        assert tuple(summarize(table, name).loc[0, ["low", "high"]]) == pytest.approx(ends)
        assert table[name].dtype == float
    for name in (*metrics, "unanswered", "leader_changes"):
        for found in (summarize(table, name), compare(table, name, "acceptors", 1)):
            assert (found["low"] < found["high"]).all()


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize(
    "keys",
    [
        {"faults": [{"at": "100ms", "fail": "leader-0"}], "initial_primaries": "none"},
        {"faults": [{"at": "100ms", "fail": "leader-0"}], "receive_cost": "9ms"},
    ],
    ids=str,
)
def test_no_interval_depends_on_attrs(keys):
    metrics = {"count": lambda run: run.seed % 2, "ratio": lambda run: 0.9 - run.seed / 4}
    brief = {"replications": 3, "horizon": "600ms", "deadline": "200ms", "diagnose": False}
    table = sweep({"acceptors": [3, 5]}, metrics=metrics, **brief, **keys)
    bare = table.copy()
    bare.attrs.clear()

    for name in (*metrics, "availability", "throughput", "quorum_up"):
        assert_frame_equal(summarize(bare, name), summarize(table, name))
        assert_frame_equal(*(compare(one, name, "acceptors", 3) for one in (bare, table)))
