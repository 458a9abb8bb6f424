"""The keys `column`, `unit` and `weights` of a file with measured times."""

from contextlib import nullcontext

import pytest
from delay_files import ANSWERS, read_delay
from shell import in_process

from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.sim.delays import Empirical, Quantiles

pytestmark = [pytest.mark.smoke, pytest.mark.filterwarnings("error")]

COUNTED = Empirical((1_000, 1_000, 1_000, 5_000))
SINGLE = Empirical((1_000, 5_000))
PERCENTILES = Quantiles(((0, 1_000), (0.5, 2_000), (1, 5_000)))
BUCKETS = Quantiles(((0, 0), (0.25, 1_000), (1, 2_000)))
PING = "64 bytes from 192.0.2.7: icmp_seq=1 ttl=56 time=12.3 ms\n"
PROMETHEUS = 'wait_bucket{le="2"} 9\nwait_bucket{le="+Inf"} 9\n'
FIO = """a: (groupid=0, jobs=1)
sync (usec): min=2, max=9, avg=3
sync percentiles (usec):
 | 50.00th=[ 3]
"""
LOAD_TEST = """response-time,Response-delay,status-code,offset
0.001,0.0003,200,0.1
0.005,0.0002,500,0.2
0.001,0.0003,200,0.3
0.001,0.0002,200,0.4
"""
TABLE = "a,b,c\n0.001,7,3\n0.005,9,1\n"
KEYS = {"measured": "one-way", "column": "a", "unit": "s", "weights": "c"}


@pytest.fixture
def samples(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def write(text, **keys):
        (tmp_path / "times.csv").write_text(text, encoding="utf-8")
        return {"kind": "samples", "file": "times.csv", **keys}

    return write


@pytest.fixture
def read(samples):
    return lambda text, **keys: read_delay(samples(text)["file"], **keys)


@pytest.mark.parametrize(
    ("text", "keys", "delay"),
    [
        ("sent,Wait\n0.5,1\n0.2,5\n", {"column": "WAIT", "weights": "none"}, SINGLE),
        ("rtt,own\n8.5,1\n9.5,5\n", {"column": "own"}, SINGLE),
        ("rtt,\n8.5,1\n9.5,5\n", {"column": 2}, SINGLE),
        ("2,1\n7,1\n9,5\n", {"column": "2", "weights": "None"}, Empirical((1_000, 1_000, 5_000))),
        ("1,1\n2,5\n", {"column": 2}, SINGLE),
        ("1 3\n5 1\n", {"column": 1, "weights": 2}, COUNTED),
        ("1,3\n5,1\n", {"weights": 2}, COUNTED),
        ("delay,0\n1,3\n5,1\n", {"column": "delay", "weights": 2}, COUNTED),
        ("Delay, ms\n1,0\n5,0\n", {"column": "delay, ms"}, SINGLE),
        ("timeout=500ms\nseq,delay\n1,1\n2,5\n", {"column": "delay"}, SINGLE),
        ("min,p50,p99\n0.5,1,9\n0.6,5,9\n", {"column": "p50", "weights": "none"}, SINGLE),
        ("bucket,count\n1,3\n5,1\n", {"column": "bucket"}, COUNTED),
        (LOAD_TEST, {"column": "response-time", "unit": "s"}, COUNTED),
        ("0.001\n0.005\n", {"unit": "s"}, SINGLE),
        ("# in ms\ndelay_us\n1000\n5000\n", {"unit": "\u00b5s"}, SINGLE),
        ("time (ticks)\n0.001\n0.005\n", {"unit": "Seconds"}, SINGLE),
        ("0.01\n", {"unit": "ms"}, Empirical((10,))),
        ("1 ms\n5\n", {"unit": "ms"}, SINGLE),
        (PROMETHEUS, {"unit": "ms"}, Quantiles(((0, 0), (1, 2_000)))),
        ("delay,count\n1,3\n5,1\n", {"weights": "none"}, SINGLE),
        ("1,0\n5,0\n", {"weights": "none"}, SINGLE),
        ("delay,size\n5,1\n1,3\n", {"weights": "Size"}, COUNTED),
        ("seq,delay,n\n1,1,3\n2,5,1\n", {"weights": "n"}, COUNTED),
        ("delay,count\n1,1\n5,2\n", {"weights": "count"}, Empirical((1_000, 5_000, 5_000))),
        ("delay,count\n1,3\n5,4\n", {"weights": "cumulative count"}, COUNTED),
        ("delay,cumulative count\n1,3\n5,4\n", {"weights": "cumulative count"}, COUNTED),
        ("delay,cum\n1,3\n5,1\n", {"weights": "frequency cum"}, COUNTED),
        ("le_ms,n\n1,1\n2,3\n", {"weights": "frequency n"}, BUCKETS),
        ("level,delay\n0,1\n50,2\n100,5\n", {"weights": "percentile level"}, PERCENTILES),
        ("0;1\n0,5;2\n1;5\n", {"column": 2, "weights": "percentile 1"}, PERCENTILES),
    ],
)  # fmt: skip
def test_what_is_given_is_not_guessed_and_gets_no_warning(read, text, keys, delay):
    assert read(text, **keys) == delay


@pytest.mark.parametrize(
    ("text", "keys", "says"),
    [
        ("delay,size\n1,3\n5,1\n", {"column": "delay"}, "'size'.*`weights`"),
        ("rtt_avg,rtt\n2,3\n10,1\n", {"weights": "none"}, "'rtt'.*`column`"),
        ("1,0\n5,0\n", {"column": 1}, "`weights`"),
        ("0\n1.0\n5.0\n", {}, "`column`"),
        ("ping,time\n4,7.95\n2,9.07\n7,8.5\n", {}, "`column`"),
        ("request_time,request_latency\n1,1\n7,5\n", {}, "`column`"),
        ("delay_ms\n1       120\n2       135\n", {}, "`column` or `weights`"),
    ],
)
def test_what_is_left_open_is_refused(read, text, keys, says):
    with pytest.raises(ScenarioError, match=says):
        read(text, **keys)


@pytest.mark.parametrize(
    ("text", "keys", "says"),
    [
        (TABLE, {"column": "x"}, "column: .*'a', 'b', 'c'"),
        (TABLE, {"column": 4}, "column: .*1 to 3"),
        (TABLE, {"column": "a", "weights": "cumulative x"}, "weights: .*'a', 'b', 'c'"),
        (TABLE, {"column": "a", "weights": 1}, "weights: "),
        ("a,A\n1,2\n", {"column": "a"}, "column: .*1 to 2"),
        ("delay\n1\n", {"column": "rtt"}, "column: .*'delay'"),
        ("delay\n1\n", {"weights": "delay"}, "weights: "),
        ("1 ms\n", {"unit": "s"}, "line 1: .*`unit`"),
        ("delay,unit\n1,ms\n", {"unit": "s"}, "line 2: .*`unit`"),
        *((TABLE, {"column": one}, "column: ") for one in (0, True, 1.0, "", ["a"])),
        *((TABLE, {"unit": one}, "unit: .*ns, us, ms, s") for one in ("h", "", 3)),
        *((text, {key: 1}, f"`{key}`") for text in (PING, FIO) for key in ("column", "weights")),
        *((text, {"unit": "s"}, "`unit`") for text in (PING, FIO, "fsync(3) = 0 <0.0002>\n")),
        (PROMETHEUS, {"unit": "s", "column": 2}, "`column`"),
    ],
)  # fmt: skip
def test_a_key_that_cannot_apply_is_refused(read, text, keys, says):
    with pytest.raises(ScenarioError, match=says):
        read(text, **keys)


def test_each_key_that_takes_a_delay_takes_them(samples):
    file = samples(TABLE, **KEYS)
    scenario = Scenario(
        links=[{"from": "*", "to": "*", "delay": file}],
        fsync=file,
        receive_cost=file,
        send_cost={"leader-*": file},
        random_failures=[{"node": "leader-0", "time_to_failure": file, "time_to_repair": file}],
    )
    delays = {scenario.links[0].delay, scenario.fsync, scenario.receive_cost}
    delays |= {scenario.send_cost.rules[0][1], scenario.random_failures[0].time_to_repair}

    assert delays == {COUNTED}


def test_a_scenario_file_and_the_command_line_take_them(samples, tmp_path):
    samples(TABLE)
    table = (
        'delay = { kind = "samples", file = "times.csv", column = 1, unit = "s", weights = "c", '
        'measured = "one-way" }'
    )
    (tmp_path / "whole.toml").write_text(table, encoding="utf-8")
    (tmp_path / "empty.toml").touch()
    settings = [
        "kind=samples",
        "file=times.csv",
        "column=1",
        "unit=s",
        "weights=c",
        "measured=one-way",
    ]

    def run(*arguments):
        code, said, complaint = in_process("run", *arguments, "--set", "requests=3")
        return (
            code,
            [line for line in said.splitlines() if "latency" in line],
            complaint,
        )

    expected = run("empty.toml", "--set", "delay=samples 1ms*3 5ms")

    assert expected[1]
    assert run("whole.toml") == run("empty.toml", "--set", table.replace(" ", "")) == expected
    assert run("empty.toml", *(f"--set=delay.{one}" for one in settings)) == expected


def test_a_setting_changes_one_key_of_the_table_in_a_scenario_file(samples, tmp_path):
    samples(TABLE)
    (tmp_path / "s.toml").write_text('delay = { kind = "samples", file = "times.csv", unit = "s" }')

    scenario = Scenario.load(
        "s.toml", settings=["delay.column=a", "delay.weights=c", "delay.measured=one-way"]
    )

    assert scenario.delay == COUNTED


@pytest.mark.parametrize(
    ("text", "keys", "delay"),
    [
        ("0\n1.0\n5.0\n", {"column": "0"}, SINGLE),
        (",0\n0,1.0\n1,5.0\n", {"column": 2}, SINGLE),
        ("   latency_us\n0        1000\n1        5000\n", {}, SINGLE),
        ("latency\n-------\n1\n5\n", {"column": "latency"}, SINGLE),
        ("latency_microsec\n1000\n5000\n", {}, SINGLE),
        ("a,b\n1,3\n5,1\n", {"column": "a", "weights": "count b"}, COUNTED),
        ("name,delay\nlatency_min,1\nlatency_p50,2\nlatency_max,5\n", {}, PERCENTILES),
        (
            "delay,count\n1,200\n2,100\n3,100\n4,100\n5,100\n",
            {},
            Empirical(
                tuple(us for us in (1_000, 1_000, 2_000, 3_000, 4_000, 5_000) for _ in range(100))
            ),
        ),
    ],
)
def test_files_of_pandas_and_of_people(read, text, keys, delay):
    assert read(text, **keys) == delay


@pytest.mark.parametrize(
    ("text", "missing"),
    [
        ("0.260\n0.261\n", ["unit", "measured"]),
        ("260\n261\n", ["unit", "measured"]),
        ("rtt\n88120\n0\n", ["unit"]),
        ("rtt\n1 ms\n5\n", ["unit"]),
        ("# in ms\n# in s\nrtt\n5\n", ["unit"]),
        ("RTT (Mikrosekunden)\n12000\n", ["unit"]),
        ("time,host,seq,rtt\n09:00,a,icmp_seq=1,time=28.6\n", ["unit"]),
        ("from us,to us,count\n1,2,90\n2,3,6\n", ["unit", "measured"]),
        ("latency_ms\n12\n", ["measured"]),
        ("one-way ping in ms\n12\n", ["measured"]),
        ("op=put latency=7.95ms\nop=put latency=8ms\n", ["measured"]),
        (PROMETHEUS, ["unit", "measured"]),
    ],
)
def test_a_missing_unit_or_direction_is_refused_with_its_key(samples, text, missing):
    with pytest.raises(ScenarioError) as refused:
        Scenario(delay=samples(text))

    assert [key for key in ANSWERS if f"`{key}`" in str(refused.value)] == missing


def test_a_refusal_exits_with_2_and_lists_the_columns(samples):
    samples("seq,host,wait\n1,a,0.26\n2,a,0.31\n")

    code, _, complaint = in_process("run", "--set", 'delay={kind="samples",file="times.csv"}')

    assert code == 2
    assert "'seq', 'host', 'wait'" in complaint


@pytest.mark.parametrize("cell", ["time={}", "time={} ms", '"time={}"'])
@pytest.mark.parametrize("keys", [{}, {"column": "rtt"}])
def test_cells_that_were_cut_from_the_output_of_ping_are_read(read, cell, keys):
    rows = (f"09:00:0{at},a,icmp_seq={at},{cell.format(ms)}\n" for at, ms in ((1, 2), (2, 10)))

    assert read("time,host,seq,rtt\n" + "".join(rows), **keys) == SINGLE


@pytest.mark.parametrize(
    ("labels", "is_summary"),
    [
        ("Operations AverageLatency(us) 99thPercentileLatency(us) Return=OK", True),
        ("ops errors lat_min lat_max " * 2, True),
        ("min max admin minute " * 2, False),
    ],
)
def test_a_benchmark_summary_is_not_read_as_samples(read, labels, is_summary):
    text = "".join(f"[READ], {label}, {len(label)}00\n" for label in labels.split())

    with pytest.raises(ScenarioError, match="not a summary") if is_summary else nullcontext():
        assert len(read(text, column=3, unit="us").delays_us) == len(labels.split())
