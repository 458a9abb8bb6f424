"""Row numbers, comments, summaries, failed probes and hosts in a table of measured times."""

import re
from contextlib import suppress

import pytest

from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.sim.delays import Quantiles

pytestmark = [pytest.mark.smoke, pytest.mark.filterwarnings("error")]
RTTS_MS = [32, 30, 41, 36, 28, 50, 34, 44, 38]
DELAYS_US = tuple(sorted(500 * one for one in RTTS_MS))


@pytest.fixture
def read(tmp_path):
    def delays_us(text, **keys):
        (file := tmp_path / "times.csv").write_text(text, encoding="utf-8")
        return Scenario(delay={"kind": "samples", "file": str(file), **keys}).delay.delays_us

    return delays_us


def log(header, row="{0},{1}", numbers=range(1, 10)):
    return "\n".join([header, *map(row.format, numbers, RTTS_MS), ""])


@pytest.mark.parametrize("heading", ["trial", "n", "No.", "#", "count", "ping"])
@pytest.mark.parametrize(
    "numbers",
    [
        range(9),
        range(101, 110),
        [1, 2, 3, 5, 6, 7, 8, 11, 12],
        [1, 2, 3] * 3,
        [3, 2, 7, 5, 1, 9, 4, 8, 6],
    ],
)
def test_a_column_that_counts_the_rows_is_a_row_number(read, heading, numbers):
    assert read(log(f"{heading},rtt_ms", numbers=numbers)) == DELAYS_US


@pytest.mark.parametrize(
    "text",
    [
        "rtt_ms,count\n1,2\n2,1\n3,0\n",
        "bin,rtt_ms,count\n1,1,2\n2,2,1\n3,3,0\n",
        "# rtt_ms count\n1.0e+00 2.0e+00\n2.0e+00 1.0e+00\n",
    ],
)
def test_consecutive_numbers_leave_a_histogram_a_histogram(read, text):
    assert read(text) == (500, 500, 1_000)


@pytest.mark.parametrize(
    "counts", [[1, 2, 3, 4, 5, 2, 1, 1], [1, 2, 3, 4, 5, 6, 7, 1], [1, 2, 3, 4, 5, 6, 40, 90]]
)
def test_counts_that_begin_like_row_numbers_are_never_dropped(read, counts):
    rows = "".join(f"{count} {time}\n" for time, count in enumerate(counts, 10))

    with suppress(ScenarioError):
        assert len(read(f"count rtt_ms\n{rows}")) == sum(counts)
    with pytest.raises(ScenarioError, match="`weights`"):
        read(f"n rtt_ms\n{rows}")


@pytest.mark.parametrize(
    "report",
    [
        (
            "Running 30s test\n    Latency   635.91us    0.89ms  12.92ms   93.69%\n"
            "  Latency Distribution\n     50%  250.00us\n     90%  700.00us\n     99%    5.80ms\n"
            "  2246 requests in 30.00s, 17.76GB read\nRequests/sec: 74.53\n"
        ),
        (
            "Summary:\n  Requests/sec:\t74.53\n\nLatency distribution:\n  50% in 0.00025 secs\n"
            "  90% in 0.0007 secs\n  99% in 0.0058 secs\n\nStatus code distribution:\n"
        ),
    ],
    ids=["wrk", "hey"],
)
def test_the_report_of_a_load_generator_gives_percentiles_of_round_trips(tmp_path, report):
    (file := tmp_path / "report.txt").write_text(report, encoding="utf-8")

    with pytest.warns(UserWarning, match="from 50 to 99"):
        delay = Scenario(delay={"kind": "samples", "file": str(file)}).delay

    assert delay == Quantiles(((0, 125), (0.5, 125), (0.9, 350), (0.99, 2_900), (1, 2_900)))


@pytest.mark.parametrize(
    "text",
    [
        log("# seq,rtt_ms"),
        log("# Oslo, in May\n# trial rtt (ms)", "{0:.18e} {1:.18e}"),
        log('"#";"RTT (ms)"', "{0};{1}"),
        log("#   RTT (ms)", "{0}   {1}"),
        log("# commit_rtt_ms", "{1}"),
        log("# RTT, ms", "{1},0"),
        log("# ping from Oslo to Rome\n# All values are in milliseconds.", "{1}"),
        log("seq,rtt_ms\n# warm, quiet"),
        log("```csv\nseq,rtt_ms") + "```\n",
        log("rtt_ms,seq", "{1},{0}") + "Measured in Oslo\n",
        log("seq,rtt_ms") + "10\n",
        log("host,seq,rtt_ms", ",{0},{1}").replace("\n,", "\noslo,", 1),
        log("seq,status,rtt_ms", "{0},200,{1}").replace("3,200", "3,404"),
        log("seq,lost,rtt_ms", "{0},{0},{1}"),
        log("seq,direction,rtt_ms", "{0},up,{1}").replace("3,up", "3,down"),
        log("seq,source,rtt_ms", "{0},192.0.2.7:400{0},{1}"),
        log("seq,url,rtt_ms", "{0},https://db.example/keys/{0},{1}"),
        log("#  seq  rtt_ms", "   {0}  {1}"),
        log(" n | rtt_ms\n---+-------", " {0} | {1}") + "(9 rows)\n",
        log("trial,size,rtt_ms", "{0},{1}0,{1}"),
    ],
)
def test_an_ordinary_log_is_read_without_a_warning(read, text):
    assert read(text) == DELAYS_US


@pytest.mark.parametrize(
    ("text", "keys"),
    [
        (log("# timestamp in seconds\ntimestamp,rtt"), "unit"),
        (log("# timestamp in seconds", "{1}"), "unit measured"),
        (log("# duration in seconds\nduration,rtt", "{0}.5,{1}"), "unit"),
        (log("Timeout (s): 2\nseq,rtt"), "unit"),
        (log("# ping results, already halved\ndelay_ms", "{1}"), "measured"),
        (log("# RTT in ms, already halved", "{1}"), "unit measured"),
        (log("# RTT in ms, converted to us", "{1}"), "unit measured"),
        (log("# RTT / 2\ndelay_ms", "{1}"), "measured"),
        (log("count,pings"), "unit"),
        (log("", "{0},{1}.5"), "column unit measured"),
        (log("", "{0} {1}.5"), "column unit measured"),
        ("delay,Anzahl\n1,90\n2,6\n", "unit measured weights"),
        ("wait,Anzahl\n1,90\n2,6\n", "column unit measured weights"),
        ("rank,rtt_ms,Anzahl\n1,5,90\n2,3,6\n3,9,1\n", "weights"),
    ],
)
def test_one_refusal_names_every_missing_key(read, text, keys):
    with pytest.raises(ScenarioError) as refused:
        read(text)

    assert {*re.findall(r"`(\w+)`", str(refused.value))} == {*keys.split()}


@pytest.mark.parametrize(
    ("text", "key", "value"),
    [
        ("one_way_us,count\n100,5\n200,3\n", "unit", "ms"),
        ("rtt_ms\n10\n", "measured", "one-way"),
        ("# one-way delays in us\n10\n", "unit", "ms"),
        ('rtt_seconds_bucket{le="2"} 9\nrtt_seconds_bucket{le="+Inf"} 9\n', "unit", "ms"),
    ],
)
def test_a_key_that_contradicts_the_file_is_refused(read, text, key, value):
    with pytest.raises(ScenarioError, match=f"{key}: .*'{value}'"):
        read(text, **{key: value})


@pytest.mark.parametrize("label", ["Summe", "\u03a3", "95%", ""])
@pytest.mark.parametrize("row", ["{0};{1}", "09:00:0{0};{1}", "probe{0};{1}", "get;{1}"])
def test_a_summary_is_refused_in_any_language(read, label, row):
    text = log("Nr;RTT (ms)", row)

    assert read(text) == DELAYS_US
    with pytest.raises(ScenarioError, match="line 11"):
        read(f"{text}{label};37\n")


def test_the_sum_below_a_list_is_refused(read):
    with pytest.raises(ScenarioError, match="line 11"):
        read(log("rtt_ms", "{1}") + str(sum(RTTS_MS)))


@pytest.mark.parametrize(
    ("heading", "usual", "last"),
    [
        ("status", "ok", "timeout,1000"),
        ("Status", "Success", "TimedOut,0"),
        ("success", "True", "False,-1"),
        ("success", "1", "0,0"),
        ("lost", "no", "yes,1000"),
        ("result", "pong", "timeout after 1s,1000"),
        ("error", "", "connection refused,3"),
        ("note", "", ",timeout"),
    ],
)
def test_a_failed_probe_is_a_lost_ping(read, heading, usual, last):
    text = log(f"seq,{heading},rtt_ms", f"{{0}},{usual},{{1}}") + f"10,{last}\n"

    with pytest.warns(UserWarning, match="10% of the pings"):
        assert read(text) == DELAYS_US


@pytest.mark.parametrize(
    ("heading", "first", "second"),
    [
        ("host", "a", "b"),
        ("dst_ip", "a", "b"),
        ("peer", "1", "2"),
        ("region", "eu", "us"),
        ("Ziel", "192.0.2.7", "192.0.2.8"),
    ],
)
def test_two_hosts_are_pooled_with_a_warning(read, heading, first, second):
    text = log(f"seq,{heading},rtt_ms", f"{{0}},{first},{{1}}")

    assert read(text) == DELAYS_US
    with pytest.warns(UserWarning, match="2 hosts"):
        assert read(f"{text}10,{second},300\n") == (*DELAYS_US, 150_000)


@pytest.mark.parametrize(
    "title", ["# RTT in ms, measured on 3 May from the office", "# Office to Oslo: RTT in ms"]
)
def test_a_clause_of_a_title_gives_the_unit_and_the_direction(read, title):
    assert read(log(title, "{1}")) == DELAYS_US


@pytest.mark.parametrize(
    ("heading", "first", "second"),
    [("Ergebnis", "ok", "verloren"), ("lost", "0", "1"), ("status", "", "verloren")],
)
def test_an_unknown_status_is_refused(read, heading, first, second):
    text = log(f"seq,{heading},rtt_ms", f"{{0}},{first},{{1}}")

    assert read(text) == DELAYS_US
    with pytest.raises(ScenarioError, match=f"'{first}', '{second}'"):
        read(f"{text}10,{second},300\n")


def test_two_tables_with_different_titles_are_refused(read):
    oslo, rome = (log(f"{city}\nseq,rtt_ms") for city in ("Oslo", "Rome"))

    assert read(oslo + oslo) == tuple(sorted(2 * DELAYS_US))
    with pytest.raises(ScenarioError, match=r"line 12.*'Rome'"):
        read(oslo + rome)


@pytest.mark.parametrize(
    "text",
    [
        "[10.5, 20, 30]",
        "[10.5,20,30]\n",
        "[\n  10.5,\n  20,\n  30\n]\n",
        "[10.5 20.\n 30. ]",
        "10.5,20,30\n",
        "10.5 20 30\n",
        "10,5;20;30\n",
        "10,5 20 30\n",
    ],
)
def test_a_list_may_be_in_brackets_or_on_one_line(read, text):
    assert read(text, unit="ms", measured="one-way") == (10_500, 20_000, 30_000)


@pytest.mark.parametrize(
    ("heading", "labels"),
    [
        ("id", [f"{number:x}" for number in range(5, 14)]),
        ("elapsed", [*(f"{number}s" for number in range(20, 60, 5)), "1m0s"]),
        ("file", [f"part{number}.tar.gz" for number in range(9)]),
        ("from,to", ["a,b", "b,a", "a,b"] * 3),
    ],
)
def test_ids_times_files_and_directions_are_neither_summaries_nor_hosts(read, heading, labels):
    assert read(log(f"{heading},rtt_ms", numbers=labels)) == DELAYS_US


def test_a_percentile_below_numbered_rows_is_no_time_label(read):
    with pytest.raises(ScenarioError, match="99th"):
        read(log("seq,rtt_ms") + "99th,400\n")
