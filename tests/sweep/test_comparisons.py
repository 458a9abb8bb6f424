"""A sweep runs the combinations that the user meant, however their keys are given."""

from itertools import combinations, permutations

import pytest
from shell import in_process

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
from paxos_des.scenario.keys import parse_setting
from paxos_des.scenario.scenario import as_scenario
from paxos_des.sweep import load_table, read_plan, rerun, sweep
from paxos_des.sweep.plan import parse_vary, points_of

STEADY = Scenario.named("steady")


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, [[5], [3], [3, 3]]),
        ({"acceptors": 7}, [[7], [7], [3, 7]]),
        ({"acceptors": 5}, [[5], [5], [3, 5]]),
        ({"acceptors": 7, "nodes": 4}, [[7], [4], [3, 7]]),
        ({"acceptors": 7, "nodes.proposer": 1}, [[7], [7], [1, 7]]),
        ({"acceptors": 7, "nodes.acceptor": 4}, [[7], [7], [3, 4]]),
        ({"acceptors": 7, "failed_nodes": 0}, [[7], [7], [3, 7]]),
    ],
    ids=str,
)
def test_acceptors_resizes_each_protocol_that_has_no_size_of_its_own(keys, expected):
    protocols = ["multi-paxos", Echo, {"proposer": Echo, "acceptor": Echo}]

    points, _ = points_of({"protocol": protocols}, STEADY.replace(**keys))

    for point, sizes in zip(points, expected, strict=True):
        groups = point.scenario.groups
        assert [len(groups[name]) for name in groups if name != "leader"] == sizes


def test_a_protocol_that_acceptors_cannot_resize_gets_a_warning():
    with pytest.warns(UserWarning, match=r"none of front, back \(set nodes\)"):
        points_of({"protocol": [{"front": Echo, "back": Echo}]}, STEADY.replace(acceptors=7))


@pytest.mark.parametrize("form", ["{}", '"{}"', " {} "])
def test_the_groups_of_a_protocol_stay_together(form):
    protocols = ["multi-paxos", "x.py:A", "a=x.py:A,b=x.py:B", "b=y.py:B,a=y.py:A"]

    for count in range(1, 5):
        for chosen in permutations(protocols, count):
            assert parse_vary("protocol=" + ",".join(map(form.format, chosen)))[1] == list(chosen)


def test_ambiguous_groups_are_rejected_with_quoting_that_works():
    protocols = ["a=x.py:A,b=x.py:B", "a=y.py:A,c=y.py:C"]

    with pytest.raises(InputError, match="double quotes") as error:
        parse_vary("protocol=" + ",".join(protocols))

    assert parse_vary(str(error.value).split("'")[1])[1] == protocols


ROWS = [
    ["quorums='flexible 2 2'", "acceptors=3"],
    ["failed_acceptors=6", "acceptors=13"],
    ["arrival_rate=500", "arrivals='poisson'"],
    [f"protocol='{__file__}:Echo'", "nodes=9", "faults=[{at='5ms',fail='node-7'}]"],
    [
        "latency_matrix={east={west='2ms'},west={east='2ms'}}",
        "regions={'*'='east',acceptor-6='west'}",
        "acceptors=7",
    ],
]
"""In each, some of the keys are invalid without the others."""


def swept(way, fixed, varied, folder):
    brief = {"replications": 1, "deadline": "10ms", "diagnose": False}
    lists = [one.replace("=", "=[", 1) + "]" for one in varied]
    file = folder / "steady.toml"
    if way == "keywords":
        return sweep(dict(map(parse_vary, lists)), **dict(map(parse_setting, fixed)), **brief)
    if way == "file":
        file.write_text("\n".join(["from='steady'", *fixed]))
        return sweep(dict(map(parse_vary, lists)), str(file), **brief)
    if way == "plan":
        file.write_text("\n".join(["[scenario]", *fixed, "[vary.case.only]", *varied]))
        return sweep(**read_plan(file), **brief)
    options = [*(f"--set={one}" for one in fixed), *(f"--vary={one}" for one in lists)]
    options += ["--replications=1", "--deadline=10ms", "--jobs=1", f"--out={folder}"]
    options += ["--ignore=no-contact", "--ignore=nothing-learned"]  # `Echo` only answers clients
    assert in_process("sweep", *options)[::2] == (0, "")
    return load_table(folder / "table.parquet")


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize("way", ["keywords", "file", "plan", "options"])
@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[0].partition("=")[0])
def test_a_valid_row_runs_whichever_of_its_keys_are_varied(row, way, tmp_path):
    always = ["horizon='50ms'", "client_routing='sticky'", "warm_start='off'"]
    always.append("client_pool='off'")
    expected = as_scenario("steady", settings=[*row, *always])

    for count in range(1, len(row)):
        for varied in combinations(row, count):
            fixed = [one for one in row if one not in varied]
            table = swept(way, [*fixed, *always], varied, tmp_path)
            assert rerun(table, 0).scenario == expected, varied


def test_invalid_rows_are_rejected_for_their_own_values():
    with pytest.warns(UserWarning, match=r"acceptors=3 \(failed_acceptors: expected 0 to 3"):
        sweep({"acceptors": [3, 13]}, failed_acceptors=6, horizon="1100ms", replications=1)
    with pytest.raises(InputError, match="expected 0 to 3, got 6"):
        sweep({"acceptors": [3]}, failed_acceptors=6)
