"""Sweeps with `fault_jitter` sample the timers' phases, and agree with results derived on paper."""

from functools import cache

import pandas as pd
import pytest

from paxos_des import InputError, Node
from paxos_des.sweep import compare, load_table, rerun, summarize, sweep

SECOND = 1_000_000
OUTAGE = {"acceptors": 3, "failed_acceptors": 2, "failed_for": "2s", "fault_jitter": "1s"}
LIGHT = {"acceptors": 3, "interarrival_max": "400ms", "replications": 3, "diagnose": False}
ONE_FAILS = {"failed_acceptors": 1, "failed_at": "1s"}
COLD = {"warm_start": "off", "horizon": "4s"}
SCRIPTED = {"faults": [{"at": "1s", "fail": "acceptor-0"}]}


@cache
def outages():
    return sweep({"failed_at": ["1s", "1010ms"]}, **OUTAGE, replications=20, diagnose=False)


def assert_means(table, column, expected, tolerance):
    for point in summarize(table, column).itertuples():
        assert point.low < expected < point.high
        assert point.estimate == pytest.approx(expected, abs=tolerance)


def test_the_availability_in_an_outage_is_the_mean_over_all_phases():
    """The leader retransmits at multiples of 0.5 s, so w = 0 to 0.5 s after the acceptors return.
    Of the 3 s of requests, the last 2 s - w meet their deadline, which is 58.3 % on average.
    """
    table = outages()
    wait_s = -(table["load_started_us"] + table["measured_from_us"]) / SECOND % 0.5

    assert list(table["availability"]) == pytest.approx(list((2 - wait_s) / 3), abs=0.05)
    assert_means(table, "availability", 1.75 / 3, 0.025)
    assert list(table["quorum_up"]) == pytest.approx([1 / 2] * len(table))


def test_compare_pairs_runs_with_the_same_offset():
    difference = compare(outages(), "measured_from_us", by="failed_at", base="1s")

    assert difference.loc[0, ["low", "high"]].tolist() == pytest.approx([10_000, 10_000])


def test_a_failover_takes_the_timeout_less_half_a_heartbeat_interval():
    """The timeout of 500 ms runs from the last heartbeat, which is 0 to 200 ms before the fault.
    The stall starts with the next request, and ends with the first retry after the election.
    """
    table = sweep(
        {"faults.0.at": ["200ms", "210ms"]}, faults=[{"at": "200ms", "fail": "primary"}],
        fault_jitter="200ms", heartbeat_interval="200ms", heartbeat_timeout="500ms", acceptors=3,
        request_timeout="20ms", horizon="1200ms", deadline="600ms", replications=20, diagnose=False,
        warm_start="off",
    )  # fmt: skip

    assert_means(table, "no_answer_us", 400_000, 20_000)


class Batcher(Node):
    """Responds to all waiting requests at multiples of 400 ms."""

    def on_start(self):
        self.waiting = []
        self.env.process(self.respond())

    def on_request(self, request):
        self.waiting.append(request)

    def respond(self):
        while True:
            yield self.env.timeout(0.4)
            while self.waiting:
                self.reply(self.waiting.pop())


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_the_mean_outage_of_a_simpy_protocol():
    """A cut of 500 ms hides one batch, or two in a quarter of all phases. The time between two
    visible batches is then 800 or 1200 ms, or 900 ms on average.
    """
    cut = {"at": "500ms", "cut": ["node-0", "client-0"], "ways": "one", "duration": "500ms"}
    table = sweep(
        {}, protocol=Batcher, nodes=1, faults=[cut], fault_jitter="400ms", request_timeout="9s",
        replications=40, diagnose=False,
    )  # fmt: skip

    assert set(table["no_answer_us"].astype(int).round(-5)) == {800_000, 1_200_000}
    assert_means(table, "no_answer_us", 900_000, 50_000)


@pytest.mark.parametrize(
    ("keys", "does_start_move", "does_end_move"),
    [
        (ONE_FAILS, True, True),
        (ONE_FAILS | {"horizon": "4s"}, True, True),
        (ONE_FAILS | {"warm_up": "500ms"}, True, True),
        (SCRIPTED, True, True),
        (SCRIPTED | {"failed_leaders": 1, "failed_for": "500ms"}, True, True),
        (ONE_FAILS | COLD, True, False),
        (ONE_FAILS | COLD | {"warm_up": "500ms"}, False, False),
        (SCRIPTED | COLD, False, False),
    ],
)
def test_the_measured_time_moves_with_the_faults(keys, does_start_move, does_end_move, tmp_path):
    sweep({"fault_jitter": ["0s", "1s"]}, **LIGHT, **keys, out=tmp_path)
    table = load_table(tmp_path / "table.parquet")

    for index in (3, 4, 5):
        run = rerun(table, index)  # it warns if the run differs
        offset_us = run.fault_offset_us - run.load_started_us
        times = table[["measured_from_us", "measured_until_us"]]
        moved_us = list(times.loc[index] - times.loc[0])
        assert offset_us > 0
        assert moved_us == [offset_us * does_start_move, offset_us * does_end_move]


def test_jitter_leaves_a_row_alone_whose_fault_does_not_move():
    vary = {"failed_at": ["0s", "1s"], "fault_jitter": ["0s", "1s"]}

    table = sweep(vary, failed_acceptors=1, failed_for="2s", **LIGHT, **COLD)

    assert (set(table["measured_from_us"][:6]), table["simulated_us"][:6].nunique()) == ({0}, 1)


def test_a_sweep_resumes_only_with_the_same_jitter_and_horizon(tmp_path):
    def run(**keys):
        progress = []
        keys |= {"out": tmp_path, "on_progress": lambda *counts: progress.append(counts)}
        return sweep({}, **LIGHT, **ONE_FAILS, **keys), bool(progress)

    first, _ = run(fault_jitter="1s")
    again, has_simulated = run(fault_jitter="1s")

    pd.testing.assert_frame_equal(first, again)
    assert not has_simulated
    assert run(fault_jitter="1s", horizon="5s")[1]
    assert run(fault_jitter="500ms", horizon="5s")[1]


def test_a_horizon_that_leaves_some_offsets_unmeasured_is_rejected():
    with pytest.raises(InputError, match="more than 3s, so that the sweep measures failed_at"):
        sweep({}, **LIGHT, **ONE_FAILS, fault_jitter="1s", horizon="3s", warm_start="off")


def test_a_sweep_samples_the_phase_of_a_heartbeat_without_jitter():
    """The timeout of 200 ms runs from the last heartbeat, which is 0 to 100 ms before the fault."""
    table = sweep(
        {}, faults=[{"at": "100ms", "fail": "primary"}], heartbeat_interval="100ms",
        heartbeat_timeout="200ms", request_timeout="10ms", horizon="600ms", deadline="400ms",
        replications=20, diagnose=False,
    )  # fmt: skip

    stalls_us = table["no_answer_us"]
    assert stalls_us.mean() == pytest.approx(150_000, abs=25_000)
    assert stalls_us.max() - stalls_us.min() > 70_000
