"""A sweep runs the combinations that the user meant, however their keys are given."""

from itertools import permutations

import pytest

from paxos_des import Node, Scenario
from paxos_des.errors import InputError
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
