"""Measured networks: a matrix of round trips between cities, read, halved, kept and refused."""

import json
import re
from itertools import permutations, product
from pathlib import Path

import pytest

from paxos_des import Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.scenario.measured.matrix_file import read_round_trips
from paxos_des.sim.delays import Constant, Delay

pytestmark = pytest.mark.smoke
MINE = """# two cities of mine, and one that is not used

from, Rome, Oslo, "Rio, far"
Rome,,     60.5, 200
Oslo, 61,  ,     210
"Rio, far",201.001,  211, 0
"""
TABLE = {
    "Rome": {"Oslo": "60500us", "Rio, far": "200ms"},
    "Oslo": {"Rome": "61ms", "Rio, far": "210ms"},
    "Rio, far": {"Rome": "201001us", "Oslo": "211ms"},
}
CITIES = {"*": "Rome", "acceptor-*": "Oslo", "acceptor-0": "Rome"}


def written(folder: Path, content: str | bytes = MINE) -> Path:
    path = folder / "mine.csv"
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def delay(scenario: Scenario, source: str, target: str) -> Delay:
    return scenario.link_model(source, target).delay


def test_a_link_takes_half_of_the_round_trip_from_its_source_to_its_target(tmp_path: Path) -> None:
    scenario = Scenario(latency_matrix=str(written(tmp_path)), regions=CITIES)

    assert delay(scenario, "leader-0", "acceptor-1") == Constant(30_250)
    assert delay(scenario, "acceptor-1", "leader-0") == Constant(30_500)


@pytest.mark.parametrize("cell", ["-1", "error", "9999999"])
def test_a_bad_cell_matters_only_between_cities_with_nodes(tmp_path: Path, cell: str) -> None:
    matrix = str(written(tmp_path, f"from,a,b,c\na,0,20,{cell}\nb,20,0,30\nc,{cell},30,0\n"))

    scenario = Scenario(latency_matrix=matrix, regions={"*": "a", "acceptor-1": "b"})

    assert delay(scenario, "leader-0", "acceptor-1") == Constant(10_000)
    with pytest.raises(ScenarioError, match=f"line 2.*{cell}"):
        Scenario(latency_matrix=matrix, regions={"*": "a", "acceptor-1": "c"})


def test_nodes_of_one_city_are_a_stated_time_apart(tmp_path: Path) -> None:
    scenario = Scenario(latency_matrix=str(written(tmp_path)), regions=CITIES)

    assert delay(scenario, "leader-0", "acceptor-0") == Constant(1_000)
    assert delay(scenario.replace(intra_region_delay="50us"), "client-0", "leader-0") == Constant(
        50
    )
    assert delay(scenario.replace(intra_region_delay="0s"), "client-0", "leader-0") == Constant(0)


def test_half_a_round_trip_is_rounded_to_the_nearest_microsecond_or_the_even_one(
    tmp_path: Path,
) -> None:
    for cell, delay_us in (("3", 1_500), ("0.001", 0), ("0.003", 2), ("0.0050001", 3), ("0", 0)):
        path = written(tmp_path, f"from,A,B\nA,,{cell}\nB,{cell},\n")

        scenario = Scenario(latency_matrix=str(path), regions={"*": "A", "leader-0": "B"})

        assert delay(scenario, "leader-1", "leader-0") == Constant(delay_us), cell


def test_rules_about_links_win_over_the_matrix() -> None:
    links = [
        {"from": "leader-*", "to": "*", "drop": 0.5},
        {"from": "*", "to": "acceptor-1", "delay": "3ms"},
    ]
    scenario = Scenario(latency_matrix=TABLE, regions=CITIES, links=links)

    assert delay(scenario, "leader-0", "acceptor-1") == Constant(3_000)
    assert delay(scenario, "leader-0", "acceptor-2") == Constant(30_250)
    assert scenario.link_model("leader-0", "acceptor-2").drop == 0.5


def test_a_table_means_what_a_file_means(tmp_path: Path) -> None:
    of_file = Scenario(
        latency_matrix=str(written(tmp_path)), regions={**CITIES, "client-0": "Rio, far"}
    )
    of_table = Scenario(latency_matrix=TABLE, regions={**CITIES, "client-0": "Rio, far"})

    assert delay(of_file, "client-0", "leader-0") == Constant(100_500)
    assert of_file == of_table
    assert hash(of_file) == hash(of_table)


def test_what_is_written_holds_the_part_of_the_matrix_that_is_used_and_no_path(
    tmp_path: Path,
) -> None:
    path = written(tmp_path)
    scenario = Scenario(latency_matrix=str(path), regions=CITIES)
    path.unlink()

    kept = json.dumps(scenario.to_dict())

    assert scenario.to_dict()["latency_matrix"] == {
        "Oslo": {"Rome": "61ms"},
        "Rome": {"Oslo": "60500us"},
    }
    assert str(tmp_path) not in kept
    again = Scenario.from_dict(json.loads(kept), where="a test")
    assert again == scenario
    assert (hash(again), repr(again)) == (hash(scenario), repr(scenario))
    assert simulate(again, seed=3).digest == simulate(scenario, seed=3).digest


def test_a_path_in_a_file_is_seen_from_the_folder_of_the_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "inner").mkdir()
    written(tmp_path / "inner")
    file = tmp_path / "inner" / "my.toml"
    file.write_text('latency_matrix = "mine.csv"\nregions = { "*" = "Rome" }\n')
    monkeypatch.chdir(tmp_path)

    assert Scenario.load("inner/my.toml") == Scenario.load(file)
    with pytest.raises(ScenarioError, match="cannot read file"):
        Scenario(latency_matrix="mine.csv", regions={"*": "Rome"})


TWO = {"*": "Köln", "leader-0": "Oslo"}


@pytest.mark.parametrize(
    "text",
    [
        "sep=;\nfrom;Köln;Oslo\nKöln;;20,5\nOslo;21;\n",
        "\tKöln\tOslo\nKöln\t\t20,5\nOslo\t21\t\n",
        'Times, May,,\n,,,\n,from,Köln,Oslo,\n,Köln,-,"20,5",\n,,,\n,Oslo,21 ms,0,\n,Source: us',
        "from,KÖLN,oslo,Rio\nOSLO,21,,n/a\nköln,,20.5,\nLima,,35,\n",
        "RTT (µs),Köln,Oslo\nKöln,,20500\nOslo,21000\n",
        "Latency (US)\nKöln,Oslo\nKöln,,20.5\nOslo,21,\n",
        "from,Köln,Oslo,New\xa0York,Notes\nKöln,,20.5,7,checked\nOslo,21,,8,\n",
        "to/from,Köln,Oslo\nKöln,,21\nOslo,20.5,\n",
        "| | Köln | Oslo |\n|--|--|--|\n| Köln | | 20.5 |\n| Oslo | 21 | |\n",
        "Köln,Oslo,20.5\noslo,Köln,21\n",
        "min;avg;To;From\n1;20,5;Oslo;Köln\n1;21;Köln;Oslo\n",
    ],
)
def test_a_matrix_means_the_same_however_it_was_saved(text, tmp_path):
    table = {"Köln": {"Oslo": "20500us"}, "Oslo": {"Köln": "21ms"}}
    for encoding in ("utf-8-sig", "utf-16", "cp1252"):
        path = written(tmp_path, text.replace("\n", "\r\n").encode(encoding))

        assert Scenario(latency_matrix=str(path), regions=TWO).to_dict()["latency_matrix"] == table


@pytest.mark.parametrize("text", ["Oslo,Köln,20", ",Köln,Oslo,Rio\nKöln\nOslo,20\nRio,7,8"])
def test_pairs_that_are_all_listed_once_count_both_ways(text, tmp_path):
    scenario = Scenario(latency_matrix=str(written(tmp_path, text)), regions=TWO)

    assert delay(scenario, "leader-1", "leader-0") == Constant(10_000)


def test_a_gap_between_cities_with_nodes_is_refused(tmp_path):
    gap = "Oslo,,\nRome,2,"
    for row, says in ((gap, "from 'Oslo' to 'Köln': expected"), ("Osloo,1,", "mean 'Osloo'")):
        path = written(tmp_path, f"from,Köln,Oslo\nKöln,,1\n{row}\n")
        with pytest.raises(ScenarioError, match=says):
            Scenario(latency_matrix=str(path), regions=TWO)


@pytest.mark.parametrize(
    ("text", "delay_us"),
    [
        (",Köln,Oslo\nKöln,,60\nOslo,,\n", 30_000),
        (",Köln,Oslo,Rome\nKöln,0,0,0\nOslo,60,0,0\nRome,70,80,0\n", 30_000),
        (",Köln,Oslo,Bonn\nKöln,0,60,0\nOslo,0,0,60\nBonn,0,0,0\n", 30_000),
        (",Köln,Oslo,Rome\nKöln,0,0,70\nOslo,0,0,80\nRome,71,81,0\n", 0),
    ],
)
def test_a_triangle_applies_in_both_directions(tmp_path, text, delay_us):
    scenario = Scenario(latency_matrix=str(written(tmp_path, text)), regions=TWO)

    assert delay(scenario, "leader-0", "acceptor-0") == Constant(delay_us)
    assert delay(scenario, "acceptor-0", "leader-0") == Constant(delay_us)


def test_the_diagonal_counts_unless_the_scenario_sets_a_delay(tmp_path):
    path = written(tmp_path, "from,Köln,Oslo\nKöln,0.2,20\nOslo,21,0.4\n")
    scenario = Scenario(latency_matrix=str(path), regions=TWO)

    for one, delay_us in ((scenario, 100), (scenario.replace(intra_region_delay="1ms"), 1_000)):
        for same in (one, one.replace(requests=3), Scenario.from_dict(one.to_dict(), where="")):
            assert delay(same, "leader-1", "client-0") == Constant(delay_us)


BAD_FILES: list[tuple[str, bytes]] = [
    ("expected 1 to 300 cities", b"# nothing\n\n"),
    ("got 'A'", b"\nfrom,A,B,A\nB,1,,1\n"),
    ("expected a row of 3 cells", b"from,A,B\nA,,1,2\nB,1,\n"),
    ("expected a row of 4 cells", b"from,A,B,C\nA,1,2\nB,1,3\nC,2,3\n"),
    ("each city in one row and in one column", b"from,A,B\nA,,1\nA,,1\n"),
    ("names of the cities in the first row", b"0.4,20.5\n21.5,0.3\n"),
    ("names of the cities in the first row", b"0,20\n20,0\n"),
    ("may separate thousands", b"from;A;B\nA;;1,200\nB;900;\n"),
    ("may separate thousands", b"from;A;B\nA;;1.200\nB;900,5;\n"),
    ("an earlier line has another", b"A,B,1\nA,B,2\n"),
    ("one column with times", b"from,to,count\nA,B,3\n"),
    ("line 2, from 'A' to 'B': expected", b"from,A,B\nA,,-1\nB,1,\n"),
    ("expected up to 2,000,000 ms", b"from,A,B\nA,,2000000.1\nB,1,\n"),
    ("unexpected end of data", b'from,A,B\n"A,,1\n'),
    ("got 301 cities", b"from" + b",a" * 301 + b"\na,1"),
    ("save it as CSV", b"PK\x03\x04\xff\0"),
    ("(8 MiB), got 8,388,609", b"x" * (2**23 + 1)),
]


def test_refuses_a_file_that_holds_no_matrix(tmp_path: Path) -> None:
    regions = {"*": "A", "leader-0": "B"}
    for says, content in BAD_FILES:
        with pytest.raises(ScenarioError) as refused:
            Scenario(latency_matrix=str(written(tmp_path, content)), regions=regions)

        assert says in str(refused.value)
        assert_one_sentence(refused.value)
    with pytest.raises(ScenarioError, match="did you mean 'ibm-cloud-2024-08-25'"):
        Scenario(latency_matrix="ibm-cloud-2024-08")


def assert_one_sentence(error: ScenarioError) -> None:
    assert str(error).startswith("latency_matrix, file ")
    assert str(error).isprintable()
    assert len(str(error)) < 500
    assert len(re.findall(": (expected|cannot) ", str(error))) == 1


@pytest.mark.parametrize(
    ("remark", "delay_us"),
    [("All times in microseconds", 300), ("# RTT (us)", 300), ("one-way,,,", 600_000)],
)
def test_a_remark_can_declare_the_unit_or_the_direction(remark, delay_us, tmp_path):
    path = written(tmp_path, f"from,Rome,Oslo\nRome,,600\nOslo,600,\n{remark}")
    scenario = Scenario(latency_matrix=str(path), regions=CITIES)

    assert delay(scenario, "leader-0", "acceptor-1") == Constant(delay_us)


@pytest.mark.parametrize(
    "text",
    [
        "from,A,B,C\nA,,2,4\nB,2,,6\nC,4,6,\nTotal,6,8,10\n",
        "A,B,C,from\n,2,4,A\n2,,6,B\n4,6,,C\n",
        "from,to,RTT/2 (ms)\nA,B,1\nA,C,2\nB,C,3\n",
    ],
)
def test_totals_senders_at_the_right_and_halved_times_give_the_same_matrix(text, tmp_path):
    times_us = {("A", "B"): 2_000, ("A", "C"): 4_000, ("B", "C"): 6_000}
    times_us |= {way[::-1]: us for way, us in times_us.items()}

    assert read_round_trips(written(tmp_path, text), "file")[:2] == ({*"ABC"}, times_us)


@pytest.mark.parametrize("remark", ["# timestamp in seconds", "# already halved"])
def test_a_remark_that_contradicts_the_reading_is_refused(remark, tmp_path):
    with pytest.raises(ScenarioError, match="if this remark applies"):
        Scenario(latency_matrix=str(written(tmp_path, MINE + remark)), regions=CITIES)


@pytest.mark.parametrize("heading", ["distance_km", "loss (%)", "Mbps"])
def test_another_quantity_is_not_taken_for_times(heading, tmp_path):
    path = written(tmp_path, f"from,to,{heading}\nRome,Oslo,20\n")
    with pytest.raises(ScenarioError, match="one column with times"):
        Scenario(latency_matrix=str(path), regions=CITIES)


def test_keys_whose_validation_reads_the_delays_do_not_change_them():
    one_way_ms = {"Rome": 30, "Oslo": 40, "Lima": 50}  # to any city, including itself
    table = {city: dict.fromkeys(one_way_ms, f"{2 * ms}ms") for city, ms in one_way_ms.items()}
    keys = {"latency_matrix": table, "failed_acceptors": 1, "failed_order": "farthest"}
    first = Scenario(**keys, regions={"*": "Rome"}, liveness_deadline="10s")

    for (home, away), spell in product(permutations(table, 2), (str, str.lower)):
        regions = {"*": spell(home), "acceptor-1": spell(away)}
        moved = first.replace(regions=regions, intra_region_delay="2ms")

        assert delay(moved, "leader-0", "acceptor-1") == Constant(1000 * one_way_ms[home])
        assert delay(moved, "leader-0", "acceptor-0") == Constant(2000)
        assert list(moved.failed_names) == ["acceptor-1"]


def test_a_delay_that_equals_the_default_wins_over_the_diagonal_of_a_table():
    keys = {"latency_matrix": {"Rome": {"Rome": "20ms"}}, "regions": {"*": "Rome"}}

    for more, delay_us in (({}, 10_000), ({"intra_region_delay": "1ms"}, 1_000)):
        scenario = Scenario(**keys, **more)
        for one in (scenario, Scenario.from_dict(scenario.to_dict(), where="saved")):
            assert delay(one, "client-0", "leader-0") == Constant(delay_us)


@pytest.mark.parametrize(
    ("heading", "delay_us"),
    [
        ("RTT in us between regions", 300), ("Latency in usec (mean)", 300), ("rtt_us_avg", 300),
        ("rttUs", 300), ("latency_us_east", 300_000), ("Latency in US for May", 300_000),
    ],
)  # fmt: skip
def test_a_unit_inside_a_heading_counts(heading, delay_us, tmp_path):
    path = written(tmp_path, f"from,to,{heading}\nRome,Oslo,600\n")
    scenario = Scenario(latency_matrix=str(path), regions=CITIES)

    assert delay(scenario, "leader-0", "acceptor-1") == Constant(delay_us)


def test_a_heading_with_both_ways_to_read_it_is_refused(tmp_path):
    path = written(tmp_path, "from,to,one-way ping\nRome,Oslo,60\n")
    with pytest.raises(ScenarioError, match="either 'RTT' or 'one-way'"):
        Scenario(latency_matrix=str(path), regions=CITIES)


@pytest.mark.parametrize("keys", [{}, {"intra_region_delay": "1ms"}])
def test_a_pair_that_was_measured_twice_is_refused_only_if_it_has_nodes(keys, tmp_path):
    file = str(written(tmp_path, "A,B,4\nC,D,9\nC,D,11\n"))
    scenario = Scenario(latency_matrix=file, regions={"*": "A", "acceptor-0": "B"}, **keys)

    assert delay(scenario, "acceptor-0", "leader-0") == Constant(2_000)
    with pytest.raises(ScenarioError, match="line 3, from 'C' to 'D': expected one time"):
        scenario.replace(regions={"*": "D", "acceptor-0": "C"})


@pytest.mark.parametrize(
    "text",
    [
        "from,to,rtt,unit\nA,B,4000,us\n",
        "from,to,rtt,avg_loss\nA,B,4,0.1\n",
        "from,to,rtt_micros\nA,B,4000\n",
    ],
)
def test_a_list_of_pairs_gives_its_times_in_their_unit(text, tmp_path):
    file = str(written(tmp_path, text))
    scenario = Scenario(latency_matrix=file, regions={"*": "A", "acceptor-0": "B"})

    assert delay(scenario, "leader-0", "acceptor-0") == Constant(2_000)


@pytest.mark.parametrize("ends", ["sourceid,targetid", "dstNode,srcNode", "site_a,site_b", "i,j"])
def test_pairs_of_numbered_sites_are_read_under_common_headings(ends, tmp_path):
    file = tmp_path / "pairs.csv"
    file.write_text(f"{ends},rtt_ms\n0,1,40\n1,0,42\n0,2,90\n")

    _, times_us, _ = read_round_trips(file, "file")

    assert times_us["0", "1"] == (42_000 if ends.startswith("dst") else 40_000)


@pytest.mark.parametrize("heading", ["region_{}", "AZ {}", "site{}", "data-centre.{}"])
@pytest.mark.parametrize("words", [("From", "To"), ("Src", "Dst")])
@pytest.mark.parametrize("sites", ["01", "AB"])
def test_a_heading_may_end_with_its_direction(heading, words, sites, tmp_path):
    rows = [(*map(heading.format, words), "latency_ms"), (*sites, "40"), (*sites[::-1], "42")]

    for order in permutations(range(3)):
        text = "\n".join(",".join(row[at] for at in order) for row in rows)
        _, times_us, _ = read_round_trips(written(tmp_path, text), "file")
        assert times_us == {tuple(sites): 40_000, tuple(sites[::-1]): 42_000}


@pytest.mark.parametrize("within", [{}, {"intra_region_delay": "3ms"}])
@pytest.mark.parametrize("diagonal", [{}, {"Rome": "8ms"}])
def test_the_keys_of_a_scenario_keep_its_delay_within_a_region(diagonal, within):
    matrix = TABLE | {"Rome": TABLE["Rome"] | diagonal}
    scenario = Scenario(latency_matrix=matrix, regions=CITIES, **within)

    again = Scenario.from_dict(scenario.to_dict(), where="a copy")

    delay_us = 3_000 if within else 4_000 if diagonal else 1_000
    assert again == scenario
    assert delay(again, "client-0", "leader-0") == Constant(delay_us)
