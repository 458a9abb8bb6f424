"""Lost pings are reported, and a matrix with an implausible diagonal gets a warning."""

import warnings
from itertools import product

import pytest

from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.search.failures.saved_scenario import scenario_with_code

INFINITE = ["inf", "Inf", "+Inf", "Infinity", "\u221e", "inf ms"]
LAYOUTS = {
    "seq,rtt_ms": "{0},{1}",
    "rtt_ms;host": "{1};rome",
    "seq\trtt_ms": "{0}\t{1}",
    "rtt_ms": "{1}",
}


def scenario_of(file, lines, key="delay"):
    file.write_text("\n".join(lines), encoding="utf-8")
    return Scenario(**{key: {"kind": "samples", "file": str(file)}})


@pytest.mark.parametrize("header", LAYOUTS)
def test_an_infinite_time_in_a_log_is_a_lost_ping(header, tmp_path):
    def delay(times):
        rows = (LAYOUTS[header].format(*row) for row in enumerate(times))
        return scenario_of(tmp_path / "pings.csv", [header, *rows]).delay

    times = ["20.4", "19.8", "21.0"]
    for word, place in product(INFINITE, range(4)):
        with pytest.warns(UserWarning, match=r"25% of the pings.*`drop`"):
            assert delay([*times[:place], word, *times[place:]]) == delay(times), (word, place)


@pytest.mark.parametrize(
    ("key", "lines"),
    [
        ("delay", ["rtt_le_ms,count", "1,5", "2,3", "inf,2"]),
        ("fsync", ["fsync_ms", "1", "inf", "2"]),
    ],
)
def test_an_infinite_time_of_a_bucket_or_a_disk_is_rejected(key, lines, tmp_path):
    with pytest.raises(InputError, match="finite"):
        scenario_of(tmp_path / "times.csv", lines, key)


def said_about(within, between, **keys):
    matrix = {"Rome": {"Rome": within, "Oslo": between}, "Oslo": {"Rome": between, "Oslo": "1s"}}
    with warnings.catch_warnings(record=True, action="always") as caught:
        scenario = Scenario(
            latency_matrix=matrix, regions={"*": "Rome", "acceptor-1": "Oslo"}, **keys
        )
        scenario_with_code(scenario.replace(drop=0.1).to_dict(), "a saved run", None, trust=False)
    return [str(one.message) for one in caught]


@pytest.mark.parametrize(("within", "between"), [("80ms", "40ms"), ("500ms", "900ms")])
def test_a_slow_diagonal_that_is_used_gets_one_warning(within, between):
    (sentence,) = said_about(within, between)

    assert all(word in sentence for word in ("Rome", within, "intra_region_delay"))
    assert not said_about(within, between, intra_region_delay="1ms")


@pytest.mark.parametrize(("within", "between"), [("2ms", "1ms"), ("8ms", "40ms"), ("0ms", "9ms")])
def test_a_plausible_diagonal_gets_no_warning(within, between):
    assert not said_about(within, between)
