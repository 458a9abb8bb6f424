"""A row of a sweep can be quoted alone, and the text, `--json` and the table agree."""

# ruff: noqa: S311 - seeded test data

import json
import re
import shlex
import sys
from contextlib import redirect_stdout
from io import StringIO
from itertools import combinations
from pathlib import Path
from random import Random

import numpy as np
import pandas as pd
import pytest
from shell import in_process
from sizes import seeds

from paxos_des import Node, Scenario, simulate
from paxos_des.cli.sweep import _print_columns
from paxos_des.errors import InputError
from paxos_des.sweep import plot_service, summarize, sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
RAFT = f"{Path(__file__).parents[2].as_posix()}/experiments/raft/raft.py:Raft"
STEADY = Scenario.named("steady")
SPARSE = STEADY.replace(interarrival_min="100ms", interarrival_max="100ms", horizon="800ms")
UNITS = {"%": 0.01, "/s": 1, " µs": 1, " ms": 1e3, " s": 1e6}


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


def printed(options, out):
    code, text, complaint = in_process("sweep", *shlex.split(options), "--jobs=1", f"--out={out}")
    assert code != 2, complaint
    return text


def rows_of(text):
    lines = [re.split(" {2,}", line.replace(" (95%)", "")) for line in text.splitlines()]
    titles, *rows = (one for one in lines if len(one) > 3)
    return [dict(zip(titles, row, strict=True)) for row in rows]


@seeds(30)
def test_a_cluster_that_keeps_up_has_the_throughput_of_its_load(seed, recwarn):
    pick = Random(seed).choice
    clients, gap_ms = pick([(1, 20), (2, 50)])
    scenario = STEADY.replace(
        protocol=pick(["multi-paxos", Echo]), clients=clients,
        interarrival_min=f"{gap_ms}ms", interarrival_max=f"{gap_ms}ms",
        delay=pick(["1ms", "50ms", "200ms", "uniform 100ms 200ms", "exponential 80ms"]),
    )  # fmt: skip

    table = sweep({}, scenario, replications=3, seed=seed, warm_up=pick(["0s", "300ms"]))
    for advice in re.findall(
        r"set a warm-up of (\S+)\)", " ".join(str(it.message) for it in recwarn)
    ):
        table = sweep({}, scenario, replications=3, seed=seed, warm_up=advice)

    assert table["throughput"].mean() == pytest.approx(clients * 1000 / gap_ms, rel=0.05)


@seeds(60)
def test_a_row_has_the_throughput_of_its_load_or_names_the_start_up(seed, tmp_path):
    pick = Random(seed).choice
    delay = pick(["1ms", "20ms", "200ms", "400ms", "uniform 100ms 200ms", "exponential 80ms"])
    options = (
        f"--vary 'delay={delay}' --set interarrival_min=20ms --set interarrival_max=20ms "
        f"--set {pick(['requests=100', 'batch_size=4', 'acceptors=3'])} --quick --seed {seed} "
        f"--warm-up {pick(['0s', '300ms', '1s'])} --set request_timeout=9s"
    )

    (row,) = rows_of(printed(options, tmp_path))

    error = abs(float(row["throughput"].split("/")[0]) / 50 - 1)
    noise = 0.1 if "exponential" in delay else 0.05
    assert error > 0.01 if row["throughput"].endswith("incl. start-up") else error < noise


@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": Echo, "nodes": 1, "receive_cost": "25ms"},
        {"faults": [{"at": "1s", "fail": "acceptor-*"}]},
        {"faults": [{"at": "0s", "pause": "acceptor-*", "duration": "2s"}]},
        {"drop": 0.05},
    ],
)
def test_overload_outages_and_loss_are_not_called_start_up(keys):
    assert abs(sweep({}, STEADY.replace(**keys), replications=1)["start_up_bias"][0]) < 0.025


@seeds(5)
def test_a_row_counts_its_runs_without_requests(seed, tmp_path):
    scenario = STEADY.replace(arrivals="poisson", arrival_rate=0.4)
    empty = sum(
        not any(one["event"] == "invoke" and one["time_us"] <= 2e6 for one in run.trace)
        for run in (simulate(scenario, seed=seed + at) for at in range(8))
    )
    options = f"--set arrivals=poisson --vary arrival_rate=0.4 --seeds {seed}:{seed + 8}"

    (row,) = rows_of(printed(options, tmp_path))

    assert (row["runs"], row["availability"]) == (f"8 ({empty} without requests)", "100.0%")


def test_a_sweep_without_any_request_is_refused():
    with pytest.raises(InputError, match="nothing to measure"):
        sweep({}, STEADY.replace(requests=1), replications=2, warm_up="1s")


@pytest.mark.parametrize("vary", ["failure_probability=1", "drop=1", "failed_order=random"])
def test_what_is_certain_has_no_interval(vary, tmp_path):
    (row,) = rows_of(printed(f"--vary {vary} --set horizon=1100ms --quick", tmp_path))

    assert row["availability"] in ("0.0%", "100.0%")


@pytest.mark.parametrize("keys", [{"failed_leaders": 2}, {"protocol": RAFT, "failed_nodes": 3}])
def test_the_primary_has_failed_if_all_leaders_have(keys):
    table = sweep(
        {"failed_at": ["0s", "550ms"]}, SPARSE.replace(**keys), replications=1, deadline="100ms"
    )

    assert list(table["primary_failed"]) == [1, 1]


@pytest.mark.parametrize("delay", ["1ms", "100ms", "400ms"])
def test_a_cluster_that_falls_behind_has_the_throughput_of_its_processor(delay):
    scenario = STEADY.replace(protocol=Echo, nodes=1, receive_cost="40ms", delay=delay)

    assert sweep({}, scenario, replications=1, warm_up="1s")["throughput"][0] == pytest.approx(
        25, rel=0.03
    )


def test_a_backlog_at_the_start_does_not_raise_the_throughput_above_the_load():
    scenario = STEADY.replace(initial_primaries="none", request_timeout="300ms")

    assert sweep({}, scenario, replications=3)["throughput"].mean() == pytest.approx(50, rel=0.05)


def test_a_cluster_that_stops_answering_needs_no_warm_up(recwarn):
    sweep(
        {"failed_acceptors": [3]},
        SPARSE.replace(failed_at="1050ms", horizon="3s"),
        replications=1,
        warm_up="0s",
    )

    assert not [one for one in recwarn if "start-up" in str(one.message)]


def test_an_outage_at_the_start_lowers_the_throughput():
    outage = {"at": "0s", "fail": "node-*", "duration": "1500ms"}
    scenario = STEADY.replace(protocol=Echo, faults=[outage], client_retries="off", horizon="3s")

    assert sweep({}, scenario, replications=1)["throughput"][0] == pytest.approx(25, rel=0.1)


def quorum_system(kind, random):
    """Return its name, its size, and all quorums of each phase."""
    if kind == "grid":
        grid = np.arange(6).reshape(random.choice([(2, 3), (3, 2)]))
        return "grid {} {}".format(*grid.shape), 6, grid.tolist(), grid.T.tolist()
    size = random.randint(3, 6)
    first = second = size // 2 + 1
    if kind == "flexible":
        first = random.randint(1, size)
        second = size + 1 - first
        kind = f"flexible {first} {second}"
    return kind, size, *(list(combinations(range(size), one)) for one in (first, second))


@pytest.mark.sampled(every=3)
@seeds(10)
@pytest.mark.parametrize("kind", ["majority", "flexible", "grid"])
def test_a_run_is_available_exactly_if_its_quorums_are_up(kind, seed):
    quorums, size, first, second = quorum_system(kind, Random(seed))
    # A primary that has finished phase 1 needs only phase 2.
    at, needed = ("150ms", [second]) if seed % 2 else ("0s", [first, second])
    scenario = SPARSE.replace(acceptors=size, quorums=quorums, failed_order="random", failed_at=at)
    vary = {"failed_acceptors": range(1, size)}

    for row in sweep(vary, scenario, replications=3, seed=seed, deadline="300ms").itertuples():
        run = simulate(scenario.replace(failed_acceptors=row.failed_acceptors), seed=row.seed)
        down = {int(one["node"][-1]) for one in run.trace if one["event"] == "fail"}
        assert len(down) == row.failed_acceptors
        is_up = all(any(map(down.isdisjoint, phase)) for phase in needed)
        assert row.availability == row.quorum_up == is_up, (quorums, down)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("kind", ["majority", "flexible", "grid"])
def test_the_interval_of_availability_has_the_exact_probability(kind):
    quorums, size, _, second = quorum_system(kind, Random(1))
    exact = sum(
        0.4**count * 0.6 ** (size - count) * any(map(set(down).isdisjoint, second))
        for count in range(size + 1)
        for down in combinations(range(size), count)
    )
    scenario = SPARSE.replace(acceptors=size, quorums=quorums, failed_at="150ms")

    table = sweep({"failure_probability": [0.4]}, scenario, replications=300, deadline="300ms")

    (found,) = summarize(table, "availability", "failure_probability").itertuples()
    assert found.low < exact < found.high


@pytest.mark.unbudgeted("main use")
def test_a_random_order_of_failures_has_an_interval(tmp_path):
    options = (
        "--set 'quorums=grid 2 3' --set acceptors=6 --set failed_acceptors=3 --set failed_at=1s "
        "--vary failed_order=index,random --replications 30 --no-diagnose"
    )

    rows = rows_of(printed(options, tmp_path))

    assert [one["availability"] for one in rows] == ["0.0%", "50.0% (31.3-68.7)"]  # exactly: 60 %


@pytest.mark.sampled(every=2)
@seeds(30)
def test_text_json_and_table_agree_and_chance_has_an_interval(seed, tmp_path):
    pick = Random(seed).choice
    vary = pick(["drop=0,0.2", "failed_nodes=1,3", "failure_probability=0,0.5", "duplicate=0,0.5"])
    setting = pick(["failed_order=random", "delay=30ms", "clients=2", "request_timeout=20ms"])
    options = (
        f"--protocol '{pick(['multi-paxos', 'accept-below-promise', RAFT])}' --vary {vary} "
        f"--set {setting} --set horizon=800ms --deadline 300ms --replications 3 --seed {seed}"
    )

    text, document = printed(options, tmp_path), json.loads(printed(f"{options} --json", tmp_path))

    table = pd.read_parquet(document["table"])
    counts = {one: sum(table["verdict"] == one) for one in ("ok", "violated", "unknown")}
    assert (counts | {"runs": sum(counts.values())}).items() <= document.items()
    assert "{runs} runs: {ok} ok, {violated} violated, {unknown} unknown".format(**document) in text
    assert all(one in text for one in (document["measured"], *document["warnings"]))
    groups = table.groupby(vary.split("=")[0])
    for row, point, (_, runs) in zip(rows_of(text), document["points"], groups, strict=True):
        assert int(row["runs"]) == point["runs"] == len(runs)
        assert_agree(row, point, runs[runs["verdict"] != "violated"])


def in_one_unit(cell):
    """Return `over 2 s (0.003-inf)` for `over 2 s (3 ms-inf)`."""
    if not (found := re.fullmatch(r"(.*\d( .?s)) \((\S+ .?s)(?: to |-)(.+)\)", cell)):
        return cell
    ends = [one.partition(" ") for one in found.groups()[2:]]
    low, high = (float(end) * UNITS.get(f" {unit}", 1) / UNITS[found[2]] for end, _, unit in ends)
    return f"{found[1]} ({low:f}-{high:f})"


def assert_agree(row, point, runs):
    made = runs["measured_requests"]
    assert (runs["latency_us"].map(len) == made).all()
    assert ((runs["availability"] * made).round() + runs["unanswered"] <= made).all()
    latencies = np.concatenate(list(runs["latency_us"]))
    exact = {one: runs[one].mean() for one in ("availability", "throughput")}
    assert point["no_answer_us"] == pytest.approx(runs["no_answer_us"].mean())
    if "leader_changes" in point and runs["leader_changes"].notna().any():
        assert point["leader_changes"] == pytest.approx(runs["leader_changes"].mean())
    exact["no_answer_max_us"] = runs["no_answer_us"].max()
    for rank in (50, 99):
        exact[f"latency_p{rank}_us"] = np.percentile(latencies, rank, method="inverted_cdf")
    for name, value in exact.items():
        cell = row[name.removesuffix("_us").replace("_", " ")].replace(",", "")
        assert "inf" not in cell
        cell = cell.replace("too few runs", "0-inf").replace(" or more", "-inf")
        cell = cell.removesuffix(" incl. start-up").removesuffix(" run too short")
        cell = in_one_unit(cell)
        over, number, unit, low, high = re.fullmatch(
            r"(over )?([\d.]+)(.+?)(?: \((.+)-(.+)\))?", cell
        ).groups()
        shown = value / UNITS[unit]
        assert point[name] == pytest.approx(value)
        assert bool(over) == (name in point["lower_bounds"])
        assert float(number) <= shown if over else abs(float(number) - shown) < 0.1
        if low:
            assert float(low) <= float(number) <= float(high)
            key = re.sub(r"(_us)?$", r"_low\1", name, count=1)
            assert float(low) == pytest.approx(point[key] / UNITS[unit], abs=0.1 + shown / 100)
        elif over and name.startswith("latency") and runs["availability"].any():
            assert point[name.replace("_us", "_low_us")] == point[name], "an interval is hidden"
        elif name in runs and not over:
            assert len(set(runs[name])) == 1


@pytest.mark.sampled(every=2)
@seeds(4)
def test_a_row_with_dead_and_healthy_runs_reads_right(seed, tmp_path):
    """The numbers are those of the traces. A run without a quorum answers nothing."""
    scenario = SPARSE.replace(failure_probability=0.35, acceptors=3)
    options = (
        "--vary failure_probability=0.35 --set acceptors=3 --set horizon=800ms --deadline 300ms "
        f"--set interarrival_min=100ms --set interarrival_max=100ms --seeds {20 * seed}:"
        f"{20 * seed + 20} --csv {tmp_path / 's.csv'}"
    )
    traces = [list(simulate(scenario, seed=20 * seed + at).trace) for at in range(20)]
    is_dead = [sum(one["event"] == "fail" for one in trace) > 1 for trace in traces]
    assert 0 < sum(is_dead) < 10

    (row,) = rows_of(printed(options, tmp_path))

    share = f"{100 - 5 * sum(is_dead):.1f}%"
    assert row["availability"].split()[0] == row["quorum up"].split()[0] == share
    assert row["no answer max"] == "over 800 ms"  # a request from the warm-up is still waiting
    assert "late by timeout" not in row
    (saved,) = pd.read_csv(tmp_path / "s.csv").itertuples()
    assert (saved.no_answer_max_us, saved.late_by_timeout, saved.leader_changes) == (800_000, 0, 0)
    for rank in (50, 99):
        cell = in_one_unit(row[f"latency p{rank}"].replace(" or more", "-inf"))
        number, unit, low = re.match(r"(?:over )?([\d.]+)( .?s)(?: \(([\d.]+)-)?", cell).groups()
        low_us = getattr(saved, f"latency_p{rank}_low_us")
        assert float(low or number) * UNITS[unit] == pytest.approx(low_us, rel=0.02)


@seeds(12)
def test_a_wait_is_called_a_lower_bound_if_the_run_ended_before_its_answer(seed):
    """One client asks without a pause, so that it waits from each answer to the next."""
    times = "exponential 300ms"
    outages = {"node": "node-0", "time_to_failure": times, "time_to_repair": times}
    scenario = STEADY.replace(
        protocol=Echo, nodes=1, arrivals="closed", max_in_flight=1, delay="uniform 10ms 30ms",
        request_timeout="70ms", horizon="1500ms", random_failures=[outages], warm_start="on",
    )  # fmt: skip
    longest, lasts_us = [], []
    for at in range(4 * seed, 4 * seed + 4):
        run = simulate(scenario, seed=at)
        completed = (one["time_us"] for one in run.trace if one["event"] == "complete")
        answers_us = [at_us - run.load_started_us for at_us in completed]
        answers_us = [at_us for at_us in answers_us if at_us > 0]
        waits_us = np.diff([0, *answers_us, scenario.horizon_us])
        longest.append((waits_us.max(), waits_us.argmax() == len(answers_us)))
        lasts_us.append(waits_us[-1])

    table = sweep({}, scenario, seed=4 * seed, replications=4, deadline="100ms")

    for row, (wait_us, is_last), last_us in zip(table.itertuples(), longest, lasts_us, strict=True):
        assert (row.no_answer_us, row.no_answer_is_open) == (wait_us, is_last or row.ends_in_outage)
        assert row.ends_in_outage or last_us < 300_000
    is_open = max(longest)[1] or table["ends_in_outage"].any()
    assert ("no_answer_max_us" in summarize(table)["lower_bounds"][0]) == is_open


def test_one_dead_run_does_not_hide_that_the_quantile_may_be_small(tmp_path):
    (row,) = rows_of(printed("--vary failure_probability=0.1 --seeds 0:30", tmp_path))
    axes = plot_service(pd.read_parquet(tmp_path / "table.parquet")).axes[-1]

    assert re.fullmatch(r"over 2\.\d+ s \([23]\.\d+ ms or more\)", row["latency p99"])
    ((low, _),) = (one[:, 1] for bars in axes.collections for one in bars.get_segments())
    assert 0.002 < low < 0.004


def test_a_row_has_the_changes_of_leader(tmp_path):
    options = (
        """--set 'faults=[{at="1500ms",crash="primary",duration="1s"}]' --set horizon=8s """
        "--vary faults.duration=200ms,3s --set request_timeout=50ms --replications 1"
    )

    rows = rows_of(printed(options, tmp_path))

    assert [one["leader changes"] for one in rows] == ["2/run", "1/run"]
    assert list(summarize(pd.read_parquet(tmp_path / "table.parquet"))["leader_changes"]) == [2, 1]


@seeds(8)
def test_no_request_waits_for_its_client_if_only_the_leaders_lose_messages(seed):
    links = [{"from": "leader-*", "to": "acceptor-*", "drop": Random(seed).choice([0.1, 0.2])}]
    scenario = STEADY.replace(links=links, failed_acceptors=2, state_machine="kv")

    table = sweep({}, scenario, replications=1, seed=seed, deadline="2s", warm_up="100ms")

    assert table["queueing_us"][0].any(), "no reply waited for an earlier slot"
    assert not table["client_retry_us"][0].any()


def test_a_throughput_of_zero_is_not_taken_for_a_share():
    table = pd.DataFrame({"drop": [1, 1], "throughput": [0.0, 0.0]})

    assert summarize(table, "throughput", "drop")[["low", "high"]].isna().all(axis=None)


@seeds(20)
def test_a_row_says_whether_the_primary_failed(seed):
    pick = Random(seed).choice
    keys = pick(
        [{"failed_leaders": 1, "leaders": pick([2, 3])}, {"protocol": RAFT, "failed_nodes": 1}]
    )
    scenario = SPARSE.replace(**keys, failed_at="550ms", failed_order=pick(["index", "random"]))

    for row in sweep({}, scenario, replications=3, seed=seed, deadline="100ms").itertuples():
        trace = list(simulate(scenario, seed=row.seed).trace)
        (at,) = (at for at, one in enumerate(trace) if one["event"] == "fail")
        named = [one["primary"] for one in trace[:at] if one["event"] == "primary"]
        assert row.primary_failed == (trace[at]["node"] == named[-1])


def test_a_sweep_that_spares_the_primary_says_how_to_fail_it(tmp_path):
    options = "--vary failed_leaders=0,1 --set failed_at=1s --replications 1"

    text = printed(options, tmp_path)
    (advice,) = re.findall("To fail it: (.*)", text)
    then = printed(f"{options} {advice}", tmp_path)

    assert [one["primary failed"] for one in rows_of(text)] == ["-", "never"]
    assert [one["primary failed"] for one in rows_of(then)] == ["in 1 run"] * 2
    assert "never" not in then


@pytest.mark.sampled(every=2)
@seeds(3)
def test_different_protocols_state_their_numbers_of_nodes(seed, tmp_path):
    nodes, acceptors = Random(seed).sample(range(2, 8), 2)
    options = (
        f"--vary 'protocol=multi-paxos,{RAFT}' --vary failed_nodes=0,1 --set nodes={nodes} "
        f"--set acceptors={acceptors} --set horizon=1200ms --replications 1"
    )

    rows = rows_of(printed(options, tmp_path))

    paxos, raft = f"{acceptors} acceptors, 2 leaders", f"{nodes} nodes"
    assert [one["size"] for one in rows] == [paxos, paxos, raft, raft]
    figure = plot_service(pd.read_parquet(tmp_path / "table.parquet"), ["protocol", "failed_nodes"])
    names = [" ".join(one.get_text().split()) for one in figure.legends[0].texts]
    assert names == [f"multi-paxos ({paxos})", f"Raft ({raft})"]


def test_a_key_as_wide_as_the_terminal_cuts_no_number_off(monkeypatch):
    monkeypatch.setenv("COLUMNS", "60")

    with redirect_stdout(StringIO()) as output:
        monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
        _print_columns([["faults", "x" * 58], ["title", "2.391 ms (2.31-2.50)"]], 1)

    assert "2.391 ms (2.31-2.50)" in output.getvalue()


def test_a_narrow_terminal_cuts_no_number_off(monkeypatch):
    monkeypatch.setenv("COLUMNS", "60")
    cells = [f"{one}.391 ms ({one}.31-{one}.50)" for one in range(6)]

    with redirect_stdout(StringIO()) as output:
        monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
        _print_columns([["drop", "0.25"], *(["title", one] for one in cells)], 1)

    rows = "".join(one for one in output.getvalue().splitlines() if "0.25" in one)
    assert all(one in rows for one in cells)


class Recovers(Echo):
    def on_restart(self):
        self.begins_recovery()
        self.set_timer("ready", 0.2)

    def on_timer(self, _):
        self.ends_recovery()


@seeds(10)
def test_a_recovering_node_is_not_up(seed):
    starts_ms = Random(seed).sample(range(50, 500, 50), 2)
    faults = [{"at": f"{at}ms", "crash": "node-0", "duration": "10ms"} for at in starts_ms]
    scenario = SPARSE.replace(protocol=Recovers, nodes=1, faults=faults, requests=0)

    (row,) = sweep({}, scenario.replace(stop_when="horizon"), replications=1).itertuples()

    down_ms = len({ms for at in starts_ms for ms in range(at, at + 210)})
    assert row.quorum_up == pytest.approx(1 - 1000 * down_ms / row.simulated_us)


def test_keys_only_have_to_fit_the_protocols_that_run(tmp_path):
    faults = 'faults=[{at="1s",fail="node-2"}]'
    plan, full = tmp_path / "plan.toml", tmp_path / "full.toml"
    plan.write_text(f"vary.protocol = ['{RAFT}']")
    full.write_text(f"{plan.read_text()}\nscenario.{faults}")

    for words in ([f"--vary=protocol={RAFT}", "--set", faults], [plan, "--set", faults], [full]):
        assert "1 ok" in printed(f"{shlex.join(map(str, words))} --replications 1", tmp_path)
    fault = {"at": "1s", "fail": "node-2"}
    assert len(sweep({"protocol": [Echo]}, faults=[fault], replications=1)) == 1


def test_a_lower_bound_is_that_of_the_summary(tmp_path):
    (row,) = rows_of(printed("--vary failed_acceptors=3 --quick", tmp_path))

    (point,) = summarize(pd.read_parquet(tmp_path / "table.parquet")).itertuples()
    assert row["latency p99"] == f"over {point.latency_p99_us // 1000 / 1000} s"
    assert point.unknown == 2


def test_a_quantile_in_which_all_runs_agree_has_no_interval(tmp_path):
    options = "--vary delay=26ms --deadline 100ms --warm-up 500ms --replications 3"

    assert rows_of(printed(options, tmp_path))[0]["latency p99"] == "104 ms"
