"""The header of a table, and never its numbers, tells the times from the other columns."""

import re
import warnings
from itertools import permutations

import pytest
from delay_files import read_delay
from shell import ROOT

from paxos_des.errors import ScenarioError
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
            delay = read_delay("times.csv", **keys)
        return delay, [str(one.message) for one in caught]

    return delay_and_warnings


def table(heading, cells, *, times=TIMES, is_sorted=False):
    rows = list(zip(times, cells, strict=True))
    lines = (f"{cell},{time}\n" for time, cell in (sorted(rows) if is_sorted else rows))
    return f"{heading},delay_ms\n{''.join(lines)}"


@pytest.mark.parametrize("is_sorted", [False, True])
@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("n", [9, 2, 30, 4, 1, 6] * 2),
        ("count", range(100, 220, 10)),
        ("samples", range(120, 0, -10)),
        ("freq", [2412, 5180, 5180] * 4),
        ("frequency", [2.4, 5.2, 5.2] * 4),
        ("percent", [40, 35, 70] * 4),
        ("run", [1] * 6 + [2] * 6),
    ],
)
def test_a_column_of_a_log_that_may_hold_weights_needs_the_key(read, heading, cells, is_sorted):
    text = table(heading, cells, is_sorted=is_sorted)
    with pytest.raises(ScenarioError, match=f"'{heading}'.*`weights`"):
        read(text)

    assert read(text, weights="none") == (LOG, [])


@pytest.mark.parametrize(
    ("heading", "meaning"),
    [("n", None), ("count", "count"), ("hits", "count"), ("percent", "share"), ("ttl", "none")],
)
def test_the_order_of_its_numbers_never_changes_what_a_column_means(read, heading, meaning):
    weights = meaning if meaning in (None, "none") else f"{meaning} {heading}"
    is_read = set()
    for numbers in permutations([10, 20, 30, 40]):
        text = table(heading, numbers, times=[1, 2, 50, 60])
        try:
            delay, _ = read(text)
        except ScenarioError:
            continue
        is_read.add(numbers)
        assert delay == read(text, weights=weights)[0], numbers

    assert len(is_read) >= 23 if meaning else not is_read


def test_two_histograms_in_one_file_add_up(read):
    text = table("count", [9, 30, 14, 2, 5] * 2, times=[1, 2, 3, 4, 5] * 2)

    assert read(text, weights="count") == read(
        table("count", [18, 60, 28, 4, 10], times=[1, 2, 3, 4, 5])
    )


@pytest.mark.parametrize("is_sorted", [False, True])
@pytest.mark.parametrize(
    ("heading", "cells"),
    [
        ("", range(12)),
        ("icmp_seq", WITH_GAP),
        ("samples", [10] * 12),
        ("hops", [7, 9, 8] * 4),
        ("jitter", [0.4, 0.1, 0.3] * 4),
        ("operation", ["get", "count", "put"] * 4),
        ("operation", ["max", "sum"] * 6),
    ],
)
def test_an_index_a_constant_and_text_get_no_warning(read, heading, cells, is_sorted):
    assert read(table(heading, cells, is_sorted=is_sorted)) == (LOG, [])


def test_a_single_row_that_may_be_a_summary_needs_the_key(read):
    text = table("user", ["ada"] * 11 + ["max"])
    with pytest.raises(ScenarioError, match=r"line 13.*'max'"):
        read(text)

    assert read(text, weights="none") == (LOG, [])


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("timestamp,seq,rtt\n10:00:00,1,12.5\n10:00:01,2,13\nTotal,,25.5\n", "line 4: .*'Total'"),
        ("host,rtt\na,12.5\nb,13\nAverage,12.75\n", "line 4: .*'Average'"),
        ("n,rtt\n1,2\n2,4\n3,6\nmin,2\nmax,6\n", "line 5: .*'min'"),
        ("response-time,DNS,Response-delay\n0.9,0.2,0.3\n0.8,0.1,0.3\n", "`column`"),
        ("read duration,read latency\n9,3\n8,3\n", "`column`"),
        ("time_s,wait\n1,9\n2,8\n", "`column`"),
        ("start,wait\n1,9\n2,8\n", "`column`"),
        ("host,p50,p99\na,1,2\nb,1,3\n", "`column`"),
        ("1,12\n2,15\n3,11\n", "`column` or `weights`"),
        ("seq rtt ttl\n1 12 56\n2 13 56\n3 56\n", "line 4: "),
        ("Results of test\nsent 100 packets\n", "line 1: .*`column`"),
        ("rtt_ms\nabout 12.5\n13\n", "line 2: "),
        ("delay\n-5\n3\n", "line 2: "),
        ("delay (us);note\n10.000;a\n9.500;b\n", "line 2: .*may separate thousands"),
        ("seq,delay\n1,2\n2,-inf\n", "line 3: "),
    ],
)
def test_a_refusal_names_the_row_or_the_keys(read, text, says):
    with pytest.raises(ScenarioError, match=says):
        read(text)


def test_commas_in_a_list_are_decimal_marks_unless_they_may_separate_columns(read):
    delay = Empirical((10_500, 11_250, 12_500))
    with pytest.raises(ScenarioError, match="`column` or `weights`"):
        read("10,5\n11,25\n12,50\n")

    assert read("10,5\n11,25\n12,50\n", weights="none") == (delay, [])
    assert read("12,50\n10,5\n11,25\n") == read("delay_ms\n10,5\n11,25\n12,50\n") == (delay, [])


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
    assert read(SPECTRUM) == (Quantiles(((0, 200), (0.5, 1_300), (0.99, 4_000), (1, 9_000))), [])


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
        ("rtt_ms\n12\ninf\n0\n", {}),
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
