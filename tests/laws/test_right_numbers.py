"""A number does not depend on the command that measures it, or on where a burst falls."""

import numpy as np
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from shell import in_process
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.sim.delays import Quantiles
from paxos_des.sweep import sweep
from paxos_des.sweep.bursts import rate_between_bursts
from paxos_des.sweep.cautions import remark_on_throughput

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
STEADY = Scenario.named("steady")


@given(st.integers(300, 950), st.integers(0, 1_000), st.integers(0, 300))
def test_the_rate_of_bursts_is_the_same_wherever_they_fall(period_ms, warm_up_ms, offset_ms):
    starts_us = range(1_000 * offset_ms, 3_000_000, 1_000 * period_ms)
    times_us = [at + 50 * number for at in starts_us for number in range(40)]
    times_us = [at for at in times_us if at <= 3_000_000]

    rate = rate_between_bursts(times_us, 1_000 * warm_up_ms, 3_000_000, is_load_over=False)

    assert rate == pytest.approx(40_000 / period_ms)


@given(st.integers(100, 500), st.integers(0, 1_000), st.sampled_from([1, 40]), st.integers(0, 80))
def test_regular_answers_have_their_rate_however_long_a_burst_takes(
    period_ms, warm_up_ms, size, busy_percent
):
    gap_us = 10 * period_ms * busy_percent // size
    starts_us = range(0, 3_000_000, 1_000 * period_ms)
    times_us = [at + gap_us * number for at in starts_us for number in range(size)]
    times_us = [at for at in times_us if at <= 3_000_000]

    rate = rate_between_bursts(times_us, 1_000 * warm_up_ms, 3_000_000, is_load_over=False)

    assert rate == pytest.approx(1_000 * size / period_ms)


@pytest.mark.parametrize(
    "times_ms",
    [
        [*range(0, 900, 20), *range(1_200, 2_000, 20), *range(2_300, 3_000, 20)],
        [*range(0, 1_000, 20), *[2_000] * 50, *range(2_000, 3_000, 20)],
        [*[300] * 10, *[600] * 10, *[900] * 10],
        [*[2_400] * 10, *[2_600] * 10, *[2_800] * 10],
    ],
    ids=["two failovers", "a failover", "an outage at the end", "an outage at the start"],
)
def test_an_outage_is_not_taken_for_a_pause_between_bursts(times_ms):
    times_us = [1_000 * one for one in times_ms]

    assert rate_between_bursts(times_us, 0, 3_000_000, is_load_over=False) is None


@pytest.mark.parametrize("warm_up", ["0s", "720ms", "1s"])
def test_a_cluster_that_answers_in_batches_has_the_throughput_of_its_load(warm_up):
    scenario = STEADY.replace(batch_size=100, batch_wait="800ms")

    table = sweep({}, scenario, replications=4, warm_up=warm_up)

    assert table["throughput"].mean() == pytest.approx(50, rel=0.05)


def throughput_and_remark(warm_up, **keys):
    scenario = STEADY.replace(interarrival_min="20ms", interarrival_max="20ms", **keys)
    means = sweep({}, scenario, replications=1, warm_up=warm_up).mean(numeric_only=True)
    return means["throughput"], remark_on_throughput(means.to_dict())


@settings(max_examples=sized(ci=8, full=25))
@given(
    st.integers(50, 2_000),
    st.integers(0, 1_500),
    st.sampled_from([{}, {"delay": "uniform 10ms 200ms"}, {"fsync": "200ms"}]),
)
@example(1_600, 900, {})
def test_a_throughput_is_that_of_the_load_or_has_a_remark(wait_ms, warm_up_ms, keys):
    batches = {"batch_size": 200, "batch_wait": f"{wait_ms}ms"}

    throughput, remark = throughput_and_remark(f"{warm_up_ms}ms", **batches, **keys)

    assert remark or throughput == pytest.approx(50, rel=0.04)


def test_a_longer_horizon_ends_the_remark_on_a_short_run():
    keys = {"batch_size": 200, "batch_wait": "1600ms"}

    assert throughput_and_remark("900ms", **keys)[1] == "run too short"
    assert throughput_and_remark("900ms", horizon="8s", **keys) == (pytest.approx(50, 0.01), "")


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({"receive_cost": "5ms"}, "queue grows"),
        ({"failed_acceptors": 3, "failed_at": "1500ms"}, ""),
    ],
)
def test_a_cluster_that_does_not_keep_up_needs_no_longer_run(keys, expected):
    throughput, remark = throughput_and_remark("500ms", request_timeout="9s", **keys)

    assert (throughput < 40, remark) == (True, expected)


@settings(max_examples=10)
@given(
    st.sampled_from(["0us", "5ms"]),
    st.sampled_from(["all", 1, 3]),
    st.sampled_from(["closed", "open", "poisson"]),
)
def test_a_sweep_and_a_run_have_the_same_latencies(fsync, max_in_flight, arrivals):
    scenario = Scenario(
        requests=12, delay="10ms", fsync=fsync, max_in_flight=max_in_flight, arrivals=arrivals
    )

    table = sweep({}, scenario, replications=1, deadline="10s")

    assert list(table["latency_us"][0]) == list(simulate(scenario).stats.reply_us)


def test_a_latency_has_the_queue_of_the_client_but_not_its_disk():
    keys = {"requests": 4, "delay": "10ms", "fsync": "5ms", "arrivals": "open"}
    apart = Scenario(interarrival_min="1s", interarrival_max="1s", **keys)
    queued = Scenario(max_in_flight=1, **keys | {"fsync": "0us"})

    assert set(simulate(apart).stats.reply_us) == {4 * 10_000 + 5_000}
    # The client is busy for 40 ms with each request, and the next one arrives after 10 ms.
    assert set(np.diff(simulate(queued).stats.reply_us[1:])) == {30_000}


@pytest.mark.parametrize(("fsync_ms", "per_second"), [(0, "25.0/s"), (20, "10.0/s")])
def test_a_sweep_says_if_the_disk_of_a_client_lowers_the_throughput(fsync_ms, per_second):
    keys = ("arrivals=closed", "max_in_flight=1", "delay=10ms", f"fsync={fsync_ms}ms")

    printed = in_process("sweep", *(f"--set={key}" for key in keys), "--replications=1")[1]

    assert per_second in printed  # four delays, one write of an acceptor, and two of the client
    assert ("its own disk" in printed) == bool(fsync_ms)


def test_a_reconfiguration_is_no_request_of_a_client():
    changes = [{"at": "1ms", "add": "acceptor-5"}]
    scenario = Scenario(
        requests=3, standby_acceptors=1, reconfiguration_lag=5, reconfigurations=changes
    )

    stats = simulate(scenario).stats

    assert (stats.answered, len(stats.reply_us)) == (3, 3)
    assert sweep({}, scenario, replications=1)["measured_requests"][0] == 3


STATISTICS = {
    "Min": "1.3 ms", "Max": "7.6 ms", "Average": "1.9 ms", "Median": "1.8 ms", "p95": "2.2 ms",
    "p99": "2.7 ms", "Std Dev": "0.6 ms", "Kurtosis": "30", "Timeouts": "40",
}  # fmt: skip


def delay_of_table(folder, rows, label="**{}**", row="| {} | {} |"):
    lines = [row.format("Statistic", "Value")]
    lines += (row.format(label.format(name), value) for name, value in rows)
    (folder / "stats.md").write_text("\n".join(lines), encoding="utf-8")
    return Scenario(fsync={"kind": "samples", "file": str(folder / "stats.md"), "unit": "ms"}).fsync


@given(
    st.lists(st.sampled_from(list(STATISTICS)), unique=True).filter(
        {"Min", "Max", "Average", "Median", "p95", "p99"}.intersection
    ),
    st.sampled_from(["n", "N", "count", "Samples", "Number of samples"]),
    st.sampled_from(["{}", "**{}**", "`{}`", "*{}*", "{}:"]),
    st.sampled_from(["| {} | {} |", "{},{}", "{}\t{}"]),
)
def test_a_table_of_statistics_is_read_as_percentiles_or_refused(
    tmp_path_factory, names, count, label, row
):
    rows = [(count, "100"), *((name, STATISTICS[name]) for name in names)]
    try:
        delay = delay_of_table(tmp_path_factory.mktemp("table"), rows, label, row)
    except InputError:
        return
    assert isinstance(delay, Quantiles)
    assert max(time_us for _, time_us in delay.points) <= 7_600


def test_a_table_with_bold_labels_gives_its_percentiles(tmp_path):
    rows = [("n", "100"), *list(STATISTICS.items())[:7]]

    points = delay_of_table(tmp_path, rows).points

    assert points == ((0, 1_300), (0.5, 1_800), (0.95, 2_200), (0.99, 2_700), (1, 7_600))
