"""Without keys, one rule tells the times of a table from its weights and its other columns."""

import re
import warnings

import pytest
from delay_notes import other_notes
from shell import ROOT

from paxos_des.errors import ScenarioError
from paxos_des.scenario.delay_syntax import parse_delay
from paxos_des.scenario.measured.sample_columns import OF_LOG, UNRELATED, WEIGHTS
from paxos_des.sim.delays import Empirical, Quantiles

pytestmark = pytest.mark.smoke
TIMES = [10.5, 13.3, 13.0, 11.0, 11.9, 11.8, 12.6, 13.1, 10.3, 10.1, 13.4, 12.8]
LOG = Empirical(tuple(round(1_000 * one) for one in TIMES))
WITH_GAP = [1, 2, 3, 4, 5, 7, 8, 9, 10, 11, 12, 13]
SPECTRUM = """\
   Value   Percentile   TotalCount 1/(1-Percentile)

   0.200     0.000000            1         1.00
   1.300     0.500000          500         2.00
   4.000     0.990000          990       100.00
   9.000     1.000000         1000
#[Mean    =        1.450, StdDeviation   =        0.750]
"""


@pytest.fixture
def read(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def delay_and_warnings(text, **keys):
        (tmp_path / "times.csv").write_text(text, encoding="utf-8")
        with warnings.catch_warnings(record=True, action="always") as caught:
            delay = parse_delay({"kind": "samples", "file": "times.csv", **keys}, "delay")
        return delay, other_notes(one.message for one in caught)

    return delay_and_warnings


def table(heading, cells, *, times=TIMES, is_sorted=False):
    rows = list(zip(times, cells, strict=True))
    lines = (f"{cell},{time}\n" for time, cell in (sorted(rows) if is_sorted else rows))
    return f"{heading},delay_ms\n{''.join(lines)}"


@pytest.mark.parametrize("is_sorted", [False, True])
@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("n", WITH_GAP),
        ("count", WITH_GAP),
        ("count", range(101, 113)),
        ("samples", range(120, 0, -10)),
        ("freq", [2412, 5180, 5180] * 4),
        ("frequency", [2.4, 5.2, 5.2] * 4),
        ("percent", [40, 35, 70] * 4),
        ("hops", [7, 9, 8] * 4),
        ("jitter", [0.4, 0.1, 0.3] * 4),
        ("run", [1] * 6 + [2] * 6),
    ],
)
def test_a_further_column_of_a_log_gets_one_warning(read, heading, cells, is_sorted):
    delay, (warning,) = read(table(heading, cells, is_sorted=is_sorted))

    assert delay == LOG
    assert re.search(f"'{heading}'.*`column`, `unit` and `weights`", warning)


@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("n", [1, 2, 3, 4, 5, 6] * 2),
        ("freq", [1800, 2400, 900, 3100, 1200, 2700, 800, 3300, 1500, 2900, 1000, 2000]),
        ("hits", [3, "n/a", 1] * 4),
        ("cumulative", [10, 24, 37, 48, 60, 72, 84, 97, 108, 118, 131, 144]),
    ],
)
def test_numbers_that_no_histogram_has_are_no_weights(read, heading, cells):
    delay, (_,) = read(table(heading, cells))

    assert delay == LOG


def test_unsorted_times_that_repeat_are_a_log(read):
    times = [5, 3, 5, 2, 7, 3, 4, 2, 6, 5]
    delay, (_,) = read(table("count", [3, 1, 4, 1, 5, 9, 2, 6, 5, 3], times=times))

    assert delay == Empirical(tuple(1_000 * one for one in times))


def test_two_histograms_in_one_file_add_up(read):
    delay, (_,) = read(table("count", [9, 30, 14, 2, 5] * 2, times=[1, 2, 3, 4, 5] * 2))

    assert delay == read(table("count", [18, 60, 28, 4, 10], times=[1, 2, 3, 4, 5]))[0]


@pytest.mark.parametrize("is_sorted", [False, True])
@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("", range(12)),
        ("icmp_seq", WITH_GAP),
        ("samples", [10] * 12),
        ("operation", ["get", "count", "put"] * 4),
        ("operation", ["max", "sum"] * 6),
    ],
)
def test_an_index_a_constant_and_text_get_no_warning(read, heading, cells, is_sorted):
    assert read(table(heading, cells, is_sorted=is_sorted)) == (LOG, [])


def test_a_single_row_that_may_be_a_summary_gets_a_warning(read):
    delay, (warning,) = read(table("user", ["ada"] * 11 + ["max"]))

    assert delay == LOG
    assert re.search("line 13.*'max'.*`weights`", warning)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("timestamp,seq,rtt\n10:00:00,1,12.5\n10:00:01,2,13\nTotal,,25.5\n", "line 4: .*'Total'"),
        ("host,rtt\na,12.5\nb,13\nAverage,12.75\n", "line 4: .*'Average'"),
        ("n,rtt\n1,2\n2,4\n3,6\nmin,2\nmax,6\n", "line 5: .*'min'"),
        ("response-time,DNS,Response-delay\n0.9,0.2,0.3\n0.8,0.1,0.3\n", "`column`.*`unit`"),
        ("read duration,read latency\n9,3\n8,3\n", "`column`.*`unit`"),
        ("host,p50,p99\na,1,2\nb,1,3\n", "`column`"),
        ("1,12\n2,15\n3,11\n", "`column` or `weights`"),
        ("seq rtt ttl\n1 12 56\n2 13 56\n3 56\n", "line 4: "),
        ("Results of test\nsent 100 packets\n", "line 1: .*`column`"),
        ("delay\n-5\n3\n", "line 2: "),
        ("seq,delay\n1,2\n2,-inf\n", "line 3: "),
    ],
)
def test_a_refusal_names_the_row_or_the_keys(read, text, says):
    with pytest.raises(ScenarioError, match=says):
        read(text)


@pytest.mark.parametrize("text", ["10,5\n11,25\n12,50\n", "12,50\n10,5\n11,25\n"])
def test_commas_that_may_separate_columns_are_decimal_marks_with_a_warning(read, text):
    delay, (warning,) = read(text)

    assert delay == Empirical((10_500, 11_250, 12_500))
    assert "`column` or `weights`" in warning


@pytest.mark.parametrize(
    ("text", "gap"),
    [
        ("delay|count\n100|990\n200|500\n", " "),
        ("Run 3 of 5\nDelay (us)|Count\n---|---\n1000|90\n5000|6\n", " "),
        ("Round trip|Number of samples\n2|90\n10|6\n", "   "),
        ("count|ms\n90|1\n6|5\n", " "),
        ("delay|count\n5 us|90\n1 ms|6\n", " "),
        ("delay|unit|count\n5|us|90\n1|ms|6\n", " "),
        ('"delay"|"count"\n1,5|90\n2,5|6\n', " "),
        ("|delay_ms|count\n0|1|90\n1|5|6\n", "   "),
        ("seq|rtt\n1|120\n2|130\n", " "),
        ("ttl|rtt\n56|168.5\n56|33.5\n", " "),
        ("ttl|rtt\n56|168.5\n56|133.5\n", "\t"),
        ("p0|p50|p99|p100\n1|2|3|4\n", " "),
        ("percentile|delay\nmin|1\np50|2\np99|3\nmax|4\n", "  "),
    ],
)
def test_spaces_separate_columns_as_other_marks_do(read, text, gap):
    assert read(text.replace("|", gap)) == read(text)


def test_a_spectrum_of_percentiles_is_a_table_with_spaces(read):
    delay, (warning,) = read(SPECTRUM)

    assert delay == Quantiles(((0, 200), (0.5, 1_300), (0.99, 4_000), (1, 9_000)))
    assert "'TotalCount'" in warning


def test_the_reference_prints_the_headings_of_the_rule():
    page = (ROOT / "docs" / "reference" / "measurements.md").read_text("utf-8")
    rows = re.findall(r"(?m)^\| ([a-z ]+) \| (`.*`) \|$", page.partition("## Columns")[2])
    words = {"log": OF_LOG.pattern, "ignored": UNRELATED.pattern}
    lists = {kind: ", ".join(re.findall(r"[(|](\w+)", one)) for kind, one in words.items()}

    assert {kind: names.replace("`", "") for kind, names in rows} == WEIGHTS | lists


def test_the_wording_of_the_messages(read, snapshot):
    reply = "64 bytes from 192.0.2.7: icmp_seq=1 ttl=5 time=3 ms\n"
    inputs = [
        ("delay_ms,size\n1,90\n5,6\n", {}),
        ("delay,n,load\n1,90,0.5\n5,6,0.7\n", {}),
        ("delay,count\n1,600\n2,900\n", {}),
        ("delay,count,weight\n1,9,2\n5,1,7\n", {}),
        ("bucket_ms,count\n1,90\n5,6\n", {}),
        ("delay,size\n1-2,90\n2-3,6\n", {}),
        ("le,count\n1,90\n2,96\n", {}),
        ("le_ms,count\n1,90\n2,96\n+Inf,100\n", {}),
        ("upper_ms,percent\n1,60\n5,20\n", {}),
        ("a,b\n1.5,2.5\n", {}),
        ("1.5,2\n", {}),
        ("10,5\n11,25\n", {}),
        ("0.012\n", {}),
        ("# in us\n12\n", {}),
        ("host,rtt\na,2\nb,4\nSum,6\n", {}),
        ("seq,rtt\n1,2\n2,4\nTotal,6\n", {}),
        ("seq rtt\n1 2\n2 4\n3\n", {}),
        ("seq,delay\n1,2\n", {"column": "dealy"}),
        ("1,2\n", {"column": 3}),
        ("1,2\n", {"column": 0}),
        ("1,2\n", {"column": 2, "weights": 2}),
        ("1\n", {"unit": "h"}),
        ("1 ms\n", {"unit": "s"}),
        (reply, {"column": 1}),
        (reply + reply.replace(".7", ".8"), {}),
    ]
    said = []
    for text, keys in inputs:
        try:
            said += read(text, **keys)[1]
        except ScenarioError as error:
            said.append(str(error))

    assert "\n".join(said) == snapshot
