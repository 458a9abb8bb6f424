"""A sweep warns if it runs a size that a class's `cluster_sizes` excludes."""

import json

import pytest
from shell import in_process

from paxos_des import Node
from paxos_des.sweep import load_table, sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
BRIEF = {"replications": 1, "horizon": "200ms", "deadline": "50ms", "diagnose": False}


class AnySize(Node):
    def on_request(self, request):
        self.learned(0, "up")
        self.reply(request)


class Five(AnySize):
    cluster_sizes = (5,)


class Tolerant(AnySize):
    params = {"failures": 1}  # noqa: RUF012

    @staticmethod
    def cluster_sizes(params):
        return range(2 * params["failures"] + 1, 100)


def excluded(table):
    found = table.attrs["diagnostics"]
    return [one["subject"] for one in found if one["kind"] == "undeclared-size"]


@pytest.mark.parametrize(
    ("vary", "keys", "expected"),
    [
        ({"acceptors": [3, 7]}, {"protocol": Five}, ["Five"]),
        ({"nodes": [5, 6]}, {"protocol": Five}, ["Five"]),
        ({"drop": [0]}, {"protocol": Five, "nodes": 3}, ["Five"]),
        ({"failed_acceptors": [0, 1]}, {"protocol": Five}, []),
        ({"acceptors": [1, 7]}, {"protocol": AnySize}, []),
        ({"acceptors": [1, 7]}, {}, []),
        ({"protocol": ["multi-paxos", AnySize, Five]}, {}, []),
        ({"protocol": ["multi-paxos", AnySize, Five]}, {"acceptors": 3}, ["Five"]),
        ({"params.failures": [1, 2]}, {"protocol": Tolerant}, []),
        ({"params.failures": [1, 2]}, {"protocol": Tolerant, "nodes": 3}, ["Tolerant"]),
        ({"acceptors": [3, 7]}, {"protocol": {"leader": Five, "acceptor": AnySize}}, []),
        ({"leaders": [3]}, {"protocol": {"leader": Five, "acceptor": Tolerant}}, ["Five"]),
    ],
)
def test_only_a_class_with_an_excluded_size_is_named(vary, keys, expected):
    assert excluded(sweep(vary, **keys, **BRIEF)) == expected


def test_strict_fails_even_if_all_runs_are_stored(tmp_path):
    words = ["sweep", f"--protocol={__file__}:Five", "--vary=acceptors=3,5", "--replications=1"]
    words += ["--jobs=1", f"--out={tmp_path}", "--json"]

    assert in_process(*words)[0] == 0
    code, printed, _ = in_process(*words, "--strict")

    assert (code, json.loads(printed)["verdict"]) == (3, "ok")
    assert excluded(load_table(tmp_path / "table.parquet")) == ["Five"]
    assert in_process(*words, "--strict", "--ignore=undeclared-size")[0] == 0
