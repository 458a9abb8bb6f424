"""Delays from files of measured times: plain numbers, or what `ping` printed."""

from pathlib import Path

import pytest
from delay_files import read_delay
from shell import in_process

from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.scenario.delay_syntax import format_delay, parse_delay
from paxos_des.sim.delays import Delay, Empirical, median_us

pytestmark = pytest.mark.smoke
LINUX = """PING example.org (192.0.2.7) 56(84) bytes of data.
64 bytes from 192.0.2.7: icmp_seq=1 ttl=56 time=12.3 ms
64 bytes from 192.0.2.7: icmp_seq=2 ttl=56 time=9.005 ms
no answer yet for icmp_seq=3
64 bytes from 192.0.2.7: icmp_seq=4 ttl=56 time=104 ms

--- example.org ping statistics ---
4 packets transmitted, 3 received, 25% packet loss, time 3004ms
rtt min/avg/max/mdev = 9.005/41.768/104.000/44.029 ms
"""
WINDOWS = """Pinging 192.0.2.7 with 32 bytes of data:\r
Reply from 192.0.2.7: bytes=32 time=12ms TTL=57\r
Request timed out.\r
Reply from 192.0.2.7: bytes=32 time=15ms TTL=57\r
"""
PLAIN = "# measured one evening\n12.5\n\n  3 \n0.0004\n"


def of_file(folder: Path, content: str | bytes, **others: str) -> Delay:
    path = folder / "pings.txt"
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return read_delay(path, **others)


def test_round_trips_are_halved_and_ping_prints_round_trips_unless_told(
    tmp_path: Path,
) -> None:
    assert of_file(tmp_path, PLAIN) == Empirical((0, 3_000, 12_500))
    assert of_file(tmp_path, PLAIN, measured="round-trip") == Empirical((0, 1_500, 6_250))
    assert of_file(tmp_path, LINUX) == Empirical((4_502, 6_150, 52_000))
    assert of_file(tmp_path, WINDOWS) == Empirical((6_000, 7_500))
    assert of_file(tmp_path, WINDOWS, measured="one-way") == Empirical((12_000, 15_000))


@pytest.mark.parametrize(
    ("line", "code_page"),
    [
        ("[1700000000.1] 64 bytes from a (::1): icmp_seq=1 ttl=5 time={}.0 ms", "ascii"),
        ("64 bytes from a: icmp_seq=0. time={}. ms", "ascii"),
        ("time={} ms\ntime=600 ms (DUP!)\nZeit=600 ms (DOPPELT!)", "ascii"),
        ("64 octets de a : icmp_seq=1 ttl=5 temps={},0\xa0ms", "cp1252"),
        ("Réponse de a\xa0: octets=32 temps={} ms TTL=57", "cp850"),
        ("Réponse de ::1\xa0: temps={}\xa0ms", "cp850"),
        ("Antwort von ::1: Zeit={}ms\n  Minimum = 1ms, Maximum = 9ms, Mittelwert = 5ms", "cp850"),
        ("Ответ от ::1: время={}мс\nМинимальное = 1мсек, Максимальное = 9 мсек", "cp866"),  # noqa: RUF001
        ("a からの応答: バイト数 =32 時間 ={}ms TTL=57", "cp932"),
        ("64 字节 a: icmp_seq=1 ttl=5 时间={} 毫秒", "gbk"),
        (("a : [0], 64 bytes, {}.0 ms (1.0 avg, 0% loss)\na : duplicate for [0], 64 bytes, 9 ms"
         "\na : [1], timed out (1.0 avg, 50% loss)\na : 12.0 -"), "ascii"),
        ("durata={}ms TTL=5\n Minimo = 1ms, Massimo =  9ms,\n Medio =  5ms", "ascii"),
        ("bájt=32 idő={} ezredmp. TTL=57", "cp852"),
        ("a : - {}.00 -", "ascii"),
        ("a is alive ({}.0 ms)", "ascii"),
    ],
)  # fmt: skip
def test_replies_of_any_system_and_language_give_their_times(line, code_page, tmp_path):
    text = f"{line.format(12)}\n{line.format(30)}\n"
    for encoding in (code_page, "utf-8-sig", "utf-16", "utf-16-be"):
        for end in ("\n", "\r\n", "\r"):
            content = text.replace("\n", end).encode(encoding)
            assert of_file(tmp_path, content) == Empirical((6_000, 15_000)), content


@pytest.mark.parametrize(
    "text",
    ["12,5\n3\n", "delay (us)\n12500\n3000", "12.5 ms\n3e0\n", "seq,rtt\n1,25\n2,\n3,6\n",
     'delay;\n"12,5";\n;\n3;\n', "host;delay [s]\na;0,0125\na;0,003\n"],
)  # fmt: skip
def test_a_column_of_a_spreadsheet_gives_its_times(text, tmp_path):
    assert of_file(tmp_path, text) == Empirical((3_000, 12_500))


def test_a_run_says_what_it_took_for_less_than_a_millisecond(tmp_path):
    with pytest.warns(UserWarning, match="in 1 of 3 replies"):
        delay = of_file(
            tmp_path,
            WINDOWS.replace("Request timed out.", "") + "Reply from a: bytes=32 time<1ms TTL=57",
        )
    setting = f"delay={{kind='samples',file='{tmp_path / 'pings.txt'}'}}"

    code, _, complaint = in_process("run", "--set", "requests=1", "--set", setting)

    assert delay == Empirical((250, 6_000, 7_500))
    assert (code, complaint.count("\n")) == (0, 1)
    assert "took 0.5 ms for 'time<1ms'" in complaint


def test_a_day_of_samples_is_kept_exactly_in_little_space(tmp_path):
    delay = of_file(tmp_path, "time=4 ms\n" * 86_399 + "time=900 ms\n")

    assert format_delay(delay) == "samples 2ms*86399 450ms*1"
    assert parse_delay(format_delay(delay), "") == delay


def test_refuses_a_file_that_holds_no_times(tmp_path: Path) -> None:
    for says, content in (
        ("got no samples", b"# nothing\n"),
        ("line 2: expected a time", b"12.3\n12.3 km\n"),
        ("line 1: expected", b"nan\n"),
        ("line 1: expected up to 2,000,000 ms", b"2000001"),
        ("line 1: expected", b"64 bytes from a: icmp_seq=1 ttl=57 tid=3 years"),
        ("line 1: expected", b"a : [0], 64, 1 ms (1 avg, 0% loss)\na : 1.00 2.00"),
        ("several encodings", b"time=1 ms\n" * 30 + "time=2 ms".encode("utf-16")),
        ("one host", b"a : 1.20 1.30\nb : 7.10 -\n"),
        ("two columns", b"1,12\n2,15\n3,11\n"),
        ("may separate thousands", b"900\n1,200\n"),
        ("set `column`", b"a,b\n1.5,2.5\n"),
        ("line 2: expected", b"time=1 ms\ntime= ms"),
        ("expected up to 500,000", b"1\n" * 500_002),
    ):
        with pytest.raises(ScenarioError) as refused:
            of_file(tmp_path, content)

        assert says in str(refused.value)
        assert str(refused.value).isprintable()


@pytest.mark.parametrize(("comment", "delay_us"), [("# delay in us", 12), ("# rtt", 6_000)])
def test_a_comment_gives_the_unit_or_the_direction(comment, delay_us, tmp_path):
    assert of_file(tmp_path, f"{comment}\n12\n") == Empirical((delay_us,))


@pytest.mark.parametrize(
    "text",
    [
        LINUX,
        LINUX.partition("---")[0],
        WINDOWS + "Reply from 192.0.2.7: bytes=32 time=9ms TTL=57\n",
        "Antwort von a: Zeit=4ms TTL=57\nGesendet = 4, Verloren = 1 (25% Verlust),\n",
        "a : 1.20 - 1.30 1.10\n",
        "rtt_ms\n1\n#N/A\n2\n3\n",
        "seq,rtt_ms\n1,1\n2,\n3,2\n4,3\nMeasured in Oslo\n",
    ],
)
def test_lost_pings_are_reported_with_the_drop_that_loses_as_many(text, tmp_path):
    with pytest.warns(UserWarning, match="25% of the pings were lost.*`drop` to 0.13 "):
        of_file(tmp_path, text)


@pytest.mark.filterwarnings("error")
def test_a_link_that_lost_nothing_is_not_reported(tmp_path):
    replies = (f"64 bytes from fe80::1%2: icmp_seq={at} ttl=5 time=4 ms\n" for at in (8, 7, 9))
    text = "".join(replies)

    assert of_file(tmp_path, text) == of_file(tmp_path, f"{text}3 received, 0% packet loss\n")


def test_the_list_of_fping_may_have_times_without_decimals(tmp_path):
    assert of_file(tmp_path, "a : 1.20 104\na : - 1.40\n") == Empirical((600, 700, 52_000))


@pytest.mark.filterwarnings("error", "ignore:.*pings were lost")
@pytest.mark.parametrize("below", ["TS: \t53012345 absolute\n\t2\n\t0\n\t1\n", "RR: \ta\n\tb\n"])
def test_the_lines_below_a_reply_are_no_times(below, tmp_path):
    text = LINUX.replace(" ms\n", f" ms\n{below}")

    assert of_file(tmp_path, text) == of_file(tmp_path, LINUX)


@pytest.mark.parametrize(
    ("reply", "hosts"),
    [
        ("64 bytes from {}: icmp_seq=1 ttl=56 time=4 ms", ["192.0.2.7", "192.0.2.8"]),
        ("64 bytes from {}: icmp_seq=1 ttl=56 time=4 ms", ["oslo", "rome"]),
        ("64 bytes from a ({}): icmp_seq=1 ttl=56 time=4 ms", ["2001:db8::7", "2001:db8::8"]),
        ("Antwort von {}: Bytes=32 Zeit=4ms TTL=57", ["192.0.2.7", "192.0.2.8"]),
    ],
)
def test_the_replies_of_two_hosts_are_refused(reply, hosts, tmp_path):
    first, second = map(reply.format, hosts)

    assert of_file(tmp_path, f"10:00:01 {first}\n10:00:02 {first}") == Empirical((2_000, 2_000))
    with pytest.raises(ScenarioError, match=f"one host.*{hosts[0]}.*{hosts[1]}"):
        of_file(tmp_path, f"{first}\n{second}")


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("heading", ["ping", "Pings", "pingtime", "pingms", "PingWert", "my_ping"])
def test_a_heading_with_ping_says_round_trips(heading, tmp_path):
    assert of_file(tmp_path, f"{heading}\n4\n") == Empirical((2_000,))


def test_a_heading_that_only_starts_like_ping_does_not(tmp_path):
    assert of_file(tmp_path, "pingora_ms\n4\n") == Empirical((4_000,))


HISTOGRAM = 'NAME_ms_bucket{le="8"} 9\nNAME_ms_bucket{le="+Inf"} 9\n'


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize(
    "form",
    [
        "timestamp,NAME(ms)\n1,8\n2,8\n",
        "# NAME in ms\n8\n8\n",
        "NAME_ms,count\n8,3\n9,1\n",
        "percentile,NAME_ms\n0,2\n50,8\n100,9\n",
        HISTOGRAM,
    ],
)
def test_a_link_needs_the_direction_from_the_file_or_the_key(form, tmp_path):
    def median(name, key="delay", **keys):
        (file := tmp_path / "times.csv").write_text(form.replace("NAME", name))
        scenario = Scenario(**{key: {"kind": "samples", "file": str(file), **keys}})
        return median_us(getattr(scenario, key))

    with pytest.raises(ScenarioError, match="`measured`"):
        median("latency")

    whole_us = median("latency", "fsync")
    assert whole_us == median("latency", measured="one-way") == median("one_way")
    assert whole_us == 2 * median("latency", measured="round-trip") == 2 * median("rtt")
