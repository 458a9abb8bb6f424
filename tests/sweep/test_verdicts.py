"""A sweep says which checks and which cluster its verdicts are about, and why one is unknown."""

import json
import shlex

import pytest
from shell import in_process

from paxos_des import Node
from paxos_des.errors import InputError
from paxos_des.sweep import read_plan, rerun, sweep

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

BRIEF = {"horizon": "300ms", "deadline": "100ms", "replications": 1}


def stays_idle(nodes, _):
    assert not any(node.is_used for node in nodes)


class Busy(Node):
    invariants = (stays_idle,)
    is_used = False

    def on_request(self, request):
        self.is_used = True
        self.learned(request.number, request)
        self.reply(request)


class Silent(Node):
    def on_request(self, request):
        pass


def swept(*options):
    brief = ("--set=horizon=300ms", "--deadline=100ms", "--replications=1", "--no-diagnose")
    code, text, _ = in_process("sweep", "--jobs=1", *brief, *options)
    return code, text, json.loads(in_process("sweep", "--jobs=1", *brief, *options, "--json")[1])


def test_only_the_selected_checks_judge_rows_reruns_and_resumed_points(tmp_path):
    for checks, verdict in [(None, "violated"), ("agreement", "ok"), ({"stays-idle"}, "violated")]:
        table = sweep({}, protocol=Busy, checks=checks, out=tmp_path, **BRIEF)

        assert table["verdict"][0] == rerun(table, 0).verdict == verdict


def test_a_plan_and_the_printed_command_have_the_checks(tmp_path):
    (tmp_path / "plan.toml").write_text("checks = ['agreement']\nvary.drop = [0]")

    code, _, document = swept(f"--protocol={__file__}:Busy", "--check=agreement")

    assert code == in_process(*shlex.split(document["worst_command"])[1:])[0] == 0
    assert read_plan(tmp_path / "plan.toml")["checks"] == ["agreement"]


def test_a_run_without_progress_is_unknown_whatever_is_checked():
    assert sweep({}, protocol=Silent, checks=["agreement"], **BRIEF)["verdict"][0] == "unknown"


@pytest.mark.parametrize("checks", [["agrement"], 3, [3], []], ids=str)
def test_wrong_checks_are_rejected(checks):
    with pytest.raises(InputError, match="check"):
        sweep({}, checks=checks, **BRIEF)


@pytest.mark.parametrize("option", [f"--protocol={__file__}:Silent", "--vary=failed_acceptors=0,3"])
def test_an_unknown_run_has_its_reason(option):
    _, text, document = swept(option)

    assert "something-chosen: " in document["reason"]
    assert document["reason"] in text


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    ("option", "cluster"),
    [
        (f"--protocol={__file__}:Silent", "3 nodes"),
        ("--vary=acceptors=3,5", "3 or 5 acceptors, 2 leaders"),
        ("--vary=leaders=1:4", "5 acceptors, 1 to 3 leaders"),
    ],
)
def test_every_sweep_states_its_cluster(option, cluster):
    _, text, document = swept(option)

    assert (document["cluster"], f"Cluster: {cluster}." in text) == (cluster, True)
