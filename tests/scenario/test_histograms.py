"""Measured times that are not equally likely: histograms, percentiles and Prometheus."""

import re

import pytest
from delay_files import read_delay

from paxos_des.errors import ScenarioError
from paxos_des.scenario.delay_syntax import format_delay, parse_delay
from paxos_des.sim.delays import ALL, Empirical, Quantiles, quantile_function

pytestmark = [pytest.mark.smoke, pytest.mark.filterwarnings("error")]

COUNTED = Empirical((1_000,) * 90 + (5_000,) * 6 + (20_000,) * 4)
PERCENTILES = Quantiles(((0, 500), (0.5, 1_000), (0.999, 20_000), (1, 30_000)))
BUCKETS = Quantiles(((0, 0), (0.6, 1_000), (0.9, 2_000), (1, 4_000)))
HISTOGRAM = """# TYPE sync_seconds histogram
sync_seconds_bucket{le="0.001"} 600
sync_seconds_bucket{le="0.002"} 900
sync_seconds_bucket{le="0.004"} 1000
sync_seconds_bucket{le="0.008"} 1000
sync_seconds_bucket{le="+Inf"} 1000
sync_seconds_sum 1.1
sync_seconds_count 1000
"""
SUMMARY = """sync_ms{quantile="0"} 0.5
sync_ms{quantile="0.5"} 1
sync_ms{quantile="0.999"} 20
sync_ms{quantile="1"} 3e+01
sync_ms_sum 1100
sync_ms_count 1000
"""


@pytest.fixture
def read(tmp_path):
    def delay(text, *, is_link=True, **others):
        (tmp_path / "times.txt").write_text(text, encoding="utf-8")
        return read_delay(tmp_path / "times.txt", is_link=is_link, **others)

    return delay


def at_shares(delay, *shares):
    return [quantile_function(delay).sample(int(share * ALL)) for share in shares]


@pytest.mark.parametrize(
    "text",
    [
        "latency_us,count\n1000,90\n5000,6\n20000,4\n",
        "delay,cumulative_count\n1,90\n5,96\n20,100\n",
        "delay,cumulative %\n1,90%\n5,96%\n20,100%\n",
        "delay,count,percent,cumulative\n1,90,90,90\n5,6,6,96\n20,4,4,100\n",
        "delay,percent\n1,90\n5,6\n20,4\n",
        "delay,unit,count\n1000,us,90\n5,ms,6\n0.02,s,4\n",
        "delay_s,count\n1e-03,90\n5e-03,6\n2e-02,4\n",
        ",value,num_samples\n0,1,90\n1,5,6\n2,20,4\n",
        "time_us,syncs\n1000,90\n5000,6\n20000,4\n",
        "Ping (s),count\n0.002,90\n0.01,6\n0.04,4\n",
        "rtt,count\n2,90\n10,6\n40,4\n",
        "Disk times\nRun 3\nMeasured in Oslo\ndelay,count\n1,90\n5,6\n20,4\n",
        "Latency,\nms,%\n1,90\n5,6\n20,4\n",
        "delay,count\nus,\n1000,90\n5000,6\n20000,4\n",
        "Measured in Oslo\ncount;rtt\n-;[ms]\n90;2\n6;10\n4;40\n",
        "Count;Time (s)\n4;0,02\n6;0,005\n0;0,002\n90;0,001\n",
    ],
)
def test_each_time_counts_as_often_as_its_row_says(read, text):
    assert read(text) == COUNTED


@pytest.mark.parametrize(
    ("text", "weights"),
    [
        ("Count;Time (s)\n4;0,02\n90;0,001\n0;0,002\n6;0,005\n", "Count"),
        ("ms\tn\n1\t90\n5\t6\n20\t4\n", "n"),
        ("op,delay,count\na,1,50\nb,1,40\na,5,6\nb,20,4\n", "count"),
        ("delay,freq\n5,6\n1,90\n20,4\n", "freq"),
        ("delay,Anzahl\n5,6\n1,90\n20,4\n", "Anzahl"),
    ],
)
def test_counts_with_an_unclear_heading_or_out_of_order_need_the_key(read, text, weights):
    with pytest.raises(ScenarioError, match=f"'{weights}'.*`weights`"):
        read(text)

    assert read(text, weights=weights) == COUNTED


@pytest.mark.parametrize(
    "text",
    [
        "delay,count\n1,900000000\n5,60000000\n20,40000000\n",
        "delay,probability\n1,0.9\n5,0.06\n20,0.04\n",
        "delay,cdf\n1,0.9\n5,0.96\n20,1\n",
    ],
)
def test_shares_and_large_counts_give_only_the_measured_times(read, text):
    delay, shares = read(text), [(at + 0.5) / 100 for at in range(100)]

    assert at_shares(delay, *shares) == list(COUNTED.delays_us)
    assert parse_delay(format_delay(delay), "") == delay


@pytest.mark.parametrize(
    "text",
    [
        "percentile,latency_ms\n0,0.5\n50,1\n99.9,20\n100,30\n",
        "latency (us);Quantile\n30000;1\n20000;0,999\n1000;0,5\n500;0\n",
        "stat,delay\nmin,0.5\nmean,2\np50,1\np999,20\nmax,30\n",
        ",delay\ncount,1000\nstd,4\nmin,0.5\n50%,1\n99.9%,20\nmax,30\n",
        "min_us,avg_us,p50_us,p99_9_us,max_us\n500,2000,1000,20000,30000\n",
        SUMMARY,
    ],
)
def test_the_delay_is_linear_between_percentiles(read, text):
    assert read(text) == PERCENTILES


@pytest.mark.parametrize(
    "form", ["latency_{name}_{unit}", "latency_{unit}_{name}", "node1_delay_{name}_{unit}"]
)
@pytest.mark.parametrize(("unit", "size_us"), [("us", 1), ("ms", 1_000), ("s", 1_000_000)])
@pytest.mark.parametrize(
    "names",
    ["min median p999 max", "p0 p50 p99_9 p100", "min p50 p99.9 max", "min 50th 99.9th max"],
)
def test_dots_in_headings_mean_what_underscores_do(read, form, unit, size_us, names):
    times = ",".join(f"{time_us / size_us:.6f}" for time_us in (500, 1_000, 20_000, 30_000))
    for mark in "_.":
        header = ",".join(
            form.replace("_", mark).format(name=one, unit=unit) for one in names.split()
        )

        assert read(f"{header}\n{times}\n") == PERCENTILES, header


def test_percentiles_without_their_ends_say_what_was_taken(read):
    with pytest.warns(UserWarning, match="1 ms as the shortest time and 20 ms as the longest"):
        delay = read("percentile,latency_ms\n50,1\n99,20\n")

    assert delay == Quantiles(((0, 1_000), (0.5, 1_000), (0.99, 20_000), (1, 20_000)))


@pytest.mark.parametrize(
    "text",
    [
        "upper_ms,count\n1,600\n2,300\n4,100\n",
        "le_s,cumulative\n0.001,600\n0.002,900\n0.004,1000\n",
        "le_s,cumulative\n0.001,600\n0.002,900\n0.004,1000\n+Inf,1000\n",
        HISTOGRAM,
        "\n".join(reversed(HISTOGRAM.splitlines())),
        HISTOGRAM.replace("{", '{path="/a,le=\\"1\\"} time=5ms",').replace('"} ', '",} '),
        HISTOGRAM.replace("0\n", "0 1700000000000\n").replace(" 1000", " 1e+03"),
        HISTOGRAM.replace(" 600", ' 600 # {trace="a"} 0.0007') + "open_files 12\n# EOF\n",
        HISTOGRAM.replace("sync", "pingora_upstream_latency"),
        HISTOGRAM.replace("{", '{"service.name"="a",').replace("t 1", 't{"service.name"="a"} 1'),
        re.sub(r"(?m)^sync(\w+)(?:\{(.*)\})?", r'{"a.b\1",\2}', HISTOGRAM),
        'delay,count\n"(-0.001, 1.0]",600\n"(1.0, 2.0]",300\n"(2.0, 4.0]",100\n',
        ',count\n"(-inf, 1.0]",600\n"(1.0, 2.0]",300\n"(2.0, 4.0]",100\n',
        HISTOGRAM.replace("sync_seconds", "peer_round_trip_seconds").replace("0.008", "0.016")
        .replace("0.004", "0.008").replace("0.002", "0.004").replace("0.001", "0.002"),
    ],
)  # fmt: skip
def test_the_delay_is_uniform_within_a_bucket(read, text):
    assert read(text) == BUCKETS


def test_only_the_round_trips_of_a_link_are_halved(read):
    text = HISTOGRAM.replace("sync", "rtt")

    assert read(text, is_link=False) == BUCKETS != read(text)


def test_a_quoted_metric_is_checked_against_its_sum(read):
    text = re.sub(r"(?m)^sync(\w+)(?:\{(.*)\})?", r'{"a.b\1",\2}', HISTOGRAM)

    with pytest.raises(ScenarioError, match="narrower buckets"):
        read(text.replace("1.1", "0.4"))


def test_no_delay_lies_in_an_empty_bucket(read):
    delay = read("upper_ms,count\n1,0\n2,50\n4,0\n8,50\n16,0\n")

    assert at_shares(delay, 0, 0.4999, 0.5001, 0.9999) == [1_000, 1_999, 4_000, 7_999]


@pytest.mark.parametrize(
    "text",
    [
        "lower_ms,upper_ms,count\n10,11,500\n11,12,300\n15,30,200\n",
        "from,to,count\n15,30,200\n10,11,500\n11,12,300\n",
        "bin_start_us,bin_end,cumulative\n10000,11000,5\n11000,12000,8\n15000,30000,10\n",
        "from_ms,to_ms,count\n10,11,500\n11,12,300\n15,30,200\n30,inf,0\n",
        "rtt_from,rtt_to,percent\n20,22,50\n22,24,30\n30,60,20\n",
        "latency (ms),count\n10-11,500\n11-12,300\n15-30,200\n",
        "bucket;count\n0,01 - 0,011 s;500\n11ms\u201312ms;300\n15000 to 30000us;200\n",
        'delay,count\n"(10.0, 11.0]",500\n"(11.0, 12.0]",300\n"(15.0, 30.0]",200\n',
    ],
)
def test_a_bucket_starts_at_its_lower_bound(read, text):
    assert read(text) == read("upper_ms,count\n10,0\n11,500\n12,300\n15,0\n30,200\n")


@pytest.mark.parametrize("bounds", [(11, 12, 13, 14), (11, 12, 15, 30)])
def test_a_wide_first_bucket_gets_a_warning(read, bounds):
    text = "upper_ms,count\n{},500\n{},300\n{},150\n{},50\n".format(*bounds)

    with pytest.warns(UserWarning, match="first bucket.* from 0 to 11.*a row with its lower bound"):
        assert at_shares(read(text), 0, 0.5) == [0, 11_000]


@pytest.mark.parametrize(
    "text",
    [
        "upper_ms,count\n11,1\n12,300\n13,150\n",
        "upper_ms,count\n10,500\n11,300\n12.1,150\n13.3,50\n",
        "from,to,count\n0,11,500\n11,12,300\n12,13,150\n",
        HISTOGRAM.replace("0.002", "0.0011"),
    ],
)
def test_a_first_bucket_that_is_rare_or_meant_to_be_wide_gets_no_warning(read, text):
    assert at_shares(read(text), 0) == [0]


@pytest.mark.parametrize(
    ("text", "time_us"),
    [
        ("time_total_s\n0.012\n", 12_000),
        ("time_total_ms\n0.012\n", 12),
        ("# in s\n0.012\n", 12_000),
        ("0.012ms\n", 12),
        ("0\n", 0),
    ],
)
def test_a_heading_a_comment_or_a_cell_gives_the_unit(read, text, time_us):
    assert read(text) == Empirical((time_us,))


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("delay,count\n1,600\n2,900\n4,1000\n", "`weights`"),
        ("delay,cumulative\n1,600\n2,300\n", "never fall"),
        ("delay,to_ms,count\n10,11,500\n11,12,300\n", "`column`"),
        ("percent,delay\n0,0.5\n50,1\n99.9,20\n100,30\n", '"percentile percent"'),
        ("delay,cdf\n1,0.5\n2,0.9\n", '"percentile cdf"'),
        ("le_s,count\n0.001,600\n0.002,900\n", '"cumulative count"'),
        ("delay,count\n#DIV/0!,90\n5,6\n", "line 2: expected a number"),
        ("delay,count\n1,\n5,\n", "line 2: expected a number"),
        ("percentile,delay\n50,\n99,\n", "`column`"),
        ("percentile\n50\n99\n", "`column`"),
        ("bucket_ms,count\n1,90\n5,6\n", "`column`.*upper_ms"),
        ("from,to,count\n1,3,90\n2,4,6\n", "buckets that do not overlap"),
        ("delay,count\n2-1,90\n3-4,6\n", "lower bound first"),
        ("delay,count\n1-2,90\n2+,6\n", "line 3: expected a range"),
        ("from,to,count\n,2,90\n2,3,6\n", "line 2: expected a time"),
        ("from_us,to_ms,count\n1,2,90\n2,3,6\n", "one unit for both bounds"),
        ("from,to,percentile\n1,2,50\n2,3,99\n", "counts beside bounds"),
        ("le_ms,cumulative\n1,90\n2,96\n+Inf,100\n", "line 4: expected a finite time"),
        ("delay,count\n1,90\n5,\n", "line 3: expected a number"),
        ("delay,count\n1,90\n5,6\n,96\n", "line 4: expected a finite time"),
        ("delay;count\n1;1.200\n5;6\n", "without a mark between thousands"),
        ("delay,count\n1,0\n5,0\n", "a count above 0"),
        ("delay,count,weight\n1,9,2\n5,1,7\n", "`weights`"),
        ("upper_ms,percent\n1,60\n5,20\n", "add up to 1 or 100"),
        ("<=1ms,990\n<=2ms,10\n", "or a table with the header"),
        ("p50=1ms\np99=20ms\n", "or a table with the header"),
        ("timeout=500ms\nseq,delay\n1,2.5\n2,3.5\n", "line 3: expected a reply of ping"),
        ("percentile,delay\n90,2\n99,20\n", "with the 50th"),
        ("percentile,delay\n50,2\n99,1\n", "times that never fall"),
        ("percentile,delay\n50,1\n50,2\n99,3\n", "one time for each percentile"),
        ("seq,delay\n1,2\n2,3\nAverage,2.5\n", "line 4: .*'Average'"),
        ("p50,p99\n1,20\n2,30\n", "`column`"),
        ("fsync_ns\n40\n120\n9000\n", "mostly round to 0"),
        ("percentile,fsync_ns\n50,120\n99,9000\n", "mostly round to 0"),
        ("upper_ns,count\n200,9\n9000,1\n", "mostly round to 0"),
        ("time (minutes)\n3\n", "times in ns, us, ms or s"),
        (HISTOGRAM + SUMMARY, "'sync_ms', 'sync_seconds'.*grep"),
        (HISTOGRAM + HISTOGRAM.replace("{", '{op="read",'), 'op="read".*grep'),
        (HISTOGRAM + HISTOGRAM, "keep one scrape"),
        (HISTOGRAM.replace('"} 900', '"} 500'), "never fall"),
        (HISTOGRAM.replace('"} 900', '"} 9,0'), "line 3: expected a line of Prometheus"),
        (HISTOGRAM.replace('4"} 1000', '4"} 990').replace('8"} 1000', '8"} 990'), "finite bound"),
        (HISTOGRAM.partition('sync_seconds_bucket{le="0.004"}')[0], "save the whole histogram"),
        (HISTOGRAM.replace("1.1", "0.4"), "narrower buckets"),
        (SUMMARY.replace("} 1\n", "} NaN\n"), "measure under load"),
    ],
)
def test_times_whose_meaning_is_not_certain_are_refused(read, text, says):
    with pytest.raises(ScenarioError, match=says):
        read(text)


@pytest.mark.parametrize(
    "text",
    [
        "delay,load\n3,0.5\n1,0.7\n2,0.1\n",
        "timestamp,delay,count\n10,3,8\n20,1,9\n30,2,7\n",
        "seq,delay,n\n1,1,90\n2,2,6\n3,3,4\n",
        "delay,count\n1,7\n2,7\n3,7\n",
        "timestamp,ttl,delay,threads\n1700000001,56,1,4\n1700000004,57,2,4\n1700000005,56,3,4\n",
        "probe,delay\np1,1\np2,2\np3,3\n",
        "disk,samples\na,1\nb,2\nc,3\n",
        "duration us\n1000\n2000\n3000\n",
        "latency_usecs\n1000\n2000\n3000\n",
    ],
)
def test_rows_of_single_times_are_equally_likely(read, text):
    assert read(text) == Empirical((1_000, 2_000, 3_000))


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("n,delay\n1,1\n9,2\n3,3\n", "'n'.*`weights`"),
        ("count,delay\n1,1\n2,2\n3,3\n", "'count'.*`weights`"),
        ("delay,Anzahl\n1,90\n2,6\n3,4\n", "'Anzahl'.*`weights`"),
        ("delay,requests\n1,90\n2,6\n3,4\n", "'requests'.*`weights`"),
        ("delay_ms,size\n1,90\n2,6\n3,4\n", "'size'.*`weights`"),
        ("delay,percent\n1,60\n2,20\n3,5\n", "'percent'.*`weights`"),
        (",delay\n0.5,1\n0.9,2\n0.99,3\n", "`weights` to 1"),
        ("delay_ms,size\n<1,3\n<2,1\n<3,2\n", "line 2: .*'delay_ms'.*'<1'"),
        ("time=2 ms\ntime=4 ms\n12.5\ntime=6 ms\n", "line 3: expected a reply"),
        ("01,0\n02,0\n03,0\n", "`column` or `weights`"),
    ],
)
def test_a_column_or_a_line_that_may_matter_is_never_ignored(read, text, says):
    with pytest.raises(ScenarioError, match=says):
        read(text)
