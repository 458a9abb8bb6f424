"""Measured times that are not those of a link, and the output of disk tools."""

import json

import pytest

from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.sim.delays import Empirical, Quantiles

pytestmark = [pytest.mark.smoke, pytest.mark.filterwarnings("error")]

WRITE = "4 KiB >>> . (ext4 /dev/vda 20.0 GiB): request="
SUMMARY = """
--- . (ext4 /dev/vda 20.0 GiB) ioping statistics ---
2 requests completed in 4.25 ms, 8 KiB written, 470 iops, 1.84 MiB/s
min/avg/max/mdev = 250.0 us / 2.13 ms / 4.00 ms / 1.88 ms
"""
IOPING = f"""{WRITE}1 time=30.0 ms (warmup)
{WRITE}2 time=250.0 us (fast)
{WRITE}3 time=1.5 min (too slow)
{WRITE}4 time=4.00 ms (slow)
{SUMMARY}"""
IOPING_JSON = json.dumps(
    [
        {"io": {"operation": "write", "time": time_ns, "ignored": time_ns > 10**7}}
        for time_ns in (30_000_000, 250_000, 4_000_000)
    ]
    + [{"stat": {"count": 2, "time": 4_250_000}}]
)
STRACE = """write(3, "a", 1)  = 1 <0.000037>
fsync(3)            = 0 <0.000250>
[pid 7] fdatasync(3</data/log> <unfinished ...>
[pid 8] fsync(9)    = -1 EBADF (Bad file descriptor) <0.000010>
[pid 7] <... fdatasync resumed>) = 0 <0.004000>
"""
FIO = """log: (groupid=0, jobs=1): err= 0: pid=7: Mon Jan  1 00:00:00 2024
    clat (nsec): min=5179, max=40366, avg=13686.88, stdev=8908.71
    clat percentiles (nsec):
     |  1.00th=[ 5152], 50.00th=[12096]
  fsync/fdatasync/sync_file_range:
    sync (nsec): min=134000, max=3998k, avg=1532680.10, stdev=1268850.20
    sync percentiles (usec):
     |  1.00th=[  135], 50.00th=[ 1614],
     | 99.90th=[ 4015]
  cpu          : usr=0.00%, sys=7.69%, ctx=51, majf=0, minf=36
"""
PERCENTILES = {"1.000000": 135_000, "50.000000": 1_614_000, "99.900000": 4_015_000}
SYNC = {"lat_ns": {"min": 134_000, "max": 3_998_000, "percentile": PERCENTILES}}
FIO_JSON = json.dumps({"fio version": "fio-3.33", "jobs": [{"sync": SYNC}]})
FIO_LOG = "0, 250000, 1, 4096, 0\n1, 9000, 0, 4096, 0\n4, 4000000, 1, 4096, 0\n"
TIMES = Empirical((250, 4_000))


def with_writes(mean_us):
    """Return the reports of fio, as text and as JSON, with writes that take this long."""
    lines = f"  write: IOPS=9\n     lat (usec): min=1, max=90000, avg={mean_us}.00, stdev=1.00\n"
    job = {
        "write": {"lat_ns": {"mean": 1_000 * mean_us}},
        "sync": {"lat_ns": SYNC["lat_ns"] | {"mean": 1_532_680.1}},
    }
    return FIO.replace("  fsync", f"{lines}  fsync"), json.dumps(
        {"fio version": "3", "jobs": [job]}
    )


@pytest.fixture
def samples(tmp_path):
    def write(text, name="times.txt", **others):
        (tmp_path / name).write_text(text, encoding="utf-8")
        return {"kind": "samples", "file": str(tmp_path / name), **others}

    return write


@pytest.mark.parametrize(
    "text", ["time=0.25 ms\ntime=4 ms\n", "# ping of a disk\nseq,rtt_ms\n1,0.25\n2,4\n"]
)
def test_only_the_times_of_a_link_are_halved(samples, text):
    file = samples(text)
    scenario = Scenario(
        delay=file,
        links=[{"from": "*", "to": "*", "delay": file}],
        fsync=file,
        receive_cost=file,
        send_cost={"leader-*": file},
        heartbeat_timeout=file,
        heartbeat_interval="100us",
        random_failures=[{"node": "leader-0", "time_to_failure": file, "time_to_repair": file}],
    )
    (failures,) = scenario.random_failures

    assert {scenario.delay, scenario.links[0].delay} == {Empirical((125, 2_000))}
    assert {scenario.fsync, scenario.heartbeat_timeout} == {TIMES}
    assert {scenario.receive_cost, scenario.send_cost.rules[0][1]} == {TIMES}
    assert {failures.time_to_failure, failures.time_to_repair} == {TIMES}


def test_any_times_are_halved_if_the_scenario_says_so(samples):
    assert Scenario(fsync=samples(IOPING, measured="round-trip")).fsync == Empirical((125, 2_000))


@pytest.mark.parametrize(
    "text",
    [
        IOPING,
        IOPING + "4 KiB <<< . (ext4 /dev/vda 20.0 GiB): request=5 time=9 us",
        "4096 bytes from . (ext4 sda): request=1 time=0.25 ms\n4096 bytes: request=2 time=4 ms",
        IOPING_JSON,
        STRACE,
        "# one-way\nseq,bytes,fsync_us\n1,4096,250\n2,4096,4000\n",
    ],
)
def test_a_disk_tool_gives_its_writes_whole_and_without_the_warm_up(samples, text):
    scenario = Scenario(fsync=samples(text), delay=samples(text))

    assert (scenario.fsync, scenario.delay) == (TIMES, TIMES)


@pytest.mark.parametrize(
    "text",
    [
        FIO,
        FIO.replace(".00th", "th"),
        FIO.replace("     | 99", "99"),
        FIO_JSON,
        FIO_JSON.replace(".000000", ""),
        f"note: a remark\n{FIO_JSON}",
    ],
)
def test_a_report_of_fio_gives_the_percentiles_of_its_syncs(samples, text):
    scenario = Scenario(fsync=samples(text))

    assert scenario.fsync == Quantiles(
        ((0, 134), (0.01, 135), (0.5, 1_614), (0.999, 3_998), (1, 3_998))
    )
    assert Scenario(**scenario.to_dict()).fsync == scenario.fsync


@pytest.mark.parametrize(
    ("text", "says"), [(IOPING.replace(">>>", "<<<"), "no writes"), (FIO_LOG, "--sync=1")]
)
def test_times_that_may_lack_the_fsync_get_a_warning(samples, text, says):
    with pytest.warns(UserWarning, match=says):
        assert Scenario(fsync=samples(text)).fsync == TIMES


@pytest.mark.parametrize(
    ("text", "name", "says"),
    [
        (SUMMARY, "a.txt", "a summary is not enough"),
        (f"{WRITE}1 time=30.0 ms (warmup)", "a.txt", "after the warm-up, got none"),
        (f"{WRITE}1 time=3", "a.txt", "line 1: expected a time"),
        (IOPING_JSON[:-9], "a.json", "cannot parse JSON"),
        ("fsync(3) = 0", "a.txt", "run strace with -T"),
        (FIO.partition("  fsync")[0], "a.txt", "run it with --fdatasync=1"),
        (FIO + FIO, "a.txt", "those of 2 jobs"),
        (FIO_LOG, "a_bw.1.log", "the latency log of fio"),
        ("5120 bytes (5.1 kB, 5.0 KiB) copied, 0.0027 s, 1.9 MB/s", "dd.txt", "ioping, fio"),
    ],
)
def test_output_without_the_times_of_single_writes_is_refused(samples, text, name, says):
    with pytest.raises(ScenarioError, match=says):
        Scenario(fsync=samples(text, name))


@pytest.mark.parametrize(
    ("text", "says"),
    [
        (FIO.replace("(usec)", "(nsec)").replace("=134000", "=90").replace("1614", "161"), "1 us"),
        *((text, "after writes of 20 ms: run fio") for text in with_writes(20_000)),
        (FIO.replace("[ 1614]", "[ 16x4]"), "expected a percentile of fio"),
        (FIO_JSON.replace("50.000000", "half"), "expected a percentile of fio"),
        (FIO.replace(" 50.00th=[ 1614],", ""), "with the 50th"),
        (FIO_LOG.replace("4096", "0"), "without --log_avg_msec"),
        (IOPING_JSON.replace('"time": 250000', '"t": 250000'), "with the keys 'time'"),
    ],
)
def test_output_that_would_give_another_disk_is_refused(samples, text, says):
    with pytest.raises(ScenarioError, match=says):
        Scenario(fsync=samples(text))


@pytest.mark.parametrize("text", with_writes(3_000))
def test_writes_that_take_longer_than_their_syncs_get_a_warning(samples, text):
    with pytest.warns(UserWarning, match="without the writes of 3 ms"):
        Scenario(fsync=samples(text))


@pytest.mark.parametrize("text", with_writes(30))
def test_short_writes_do_not_change_the_syncs(samples, text):
    assert Scenario(fsync=samples(text)).fsync == Scenario(fsync=samples(FIO)).fsync
