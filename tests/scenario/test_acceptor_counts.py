"""`acceptors` and `failed_acceptors` mean the same for a custom protocol in every tool."""

import json
import re
import shlex
import warnings
from itertools import product
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from shell import assert_refuses, in_process

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.search import Failure
from paxos_des.support.diagnostic_kinds import InputWarning
from paxos_des.sweep import read_plan, sweep
from paxos_des.sweep.plan import points_of
from paxos_des.testing import scenarios

SOURCE = """\
from paxos_des import Node
class Leader(Node):
    def on_request(self, request):
        assert "acceptor-4" not in self.nodes, "five acceptors"
        self.reply(request)
class Acceptor(Node):
    def on_message(self, sender, message): pass
"""


class Server(Node):
    def on_request(self, request):
        self.reply(request)


class Idle(Node):
    cluster_sizes = (3, 5, 7)


class Single(Server):
    cluster_sizes = 1


GROUPS = {"leader": Server, "acceptor": Idle}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(SOURCE)


def counts(scenario, group="acceptor"):
    return len(scenario.groups[group]), sum(
        name.startswith(group) for name in scenario.failed_names
    )


@pytest.mark.parametrize(
    ("protocol", "group"),
    [
        (Server, "node"),
        ({"replica": Server}, "replica"),
        (GROUPS, "acceptor"),
        ({"leaders": Server, "acceptors": Idle}, "acceptors"),
        ({"acceptor_proxy": Server, "acceptor": Idle}, "acceptor"),
    ],
)
def test_the_counts_give_the_run_of_nodes_and_failed_nodes(protocol, group):
    base = Scenario(protocol=protocol, requests=1)
    for size, failed in product((1, 4, 5), (0, 1)):
        expected = base.replace(**{f"nodes.{group}": size, f"failed_nodes.{group}": failed})
        keys = {"acceptors": size, "failed_acceptors": failed}

        assert counts(expected, group) == (size, failed)
        assert Scenario(protocol=protocol, requests=1, **keys) == expected
        assert base.replace(acceptors=7, failed_acceptors=3).replace(**keys) == expected
        assert simulate(base, **keys).digest == simulate(expected).digest


@pytest.mark.parametrize("others", [{"nodes.leader": 2}, {"nodes": {"leader": 2}}])
def test_the_other_groups_keep_their_counts(others):
    keys = {"failed_nodes": {"leader": 1}, **others}
    together = Scenario(protocol=GROUPS, acceptors=5, failed_acceptors=2, **keys)

    assert (counts(together), counts(together, "leader")) == ((5, 2), (2, 1))
    assert counts(together.replace(acceptors=4, failed_acceptors=0), "leader") == (2, 1)


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"acceptors": 5, "nodes.acceptor": 4}, "acceptors or nodes"),
        ({"acceptors": 5, "nodes": {"leader": 3, "acceptor": 4}}, "acceptors or nodes"),
        ({"failed_acceptors": 1, "failed_nodes.acceptor": 2}, "failed_acceptors or failed_nodes"),
        ({"acceptors": 0}, "acceptors: expected an integer from 1"),
        ({"failed_acceptors": 4}, "0 to 3 in the group 'acceptor'"),
    ],
)
def test_wrong_counts_are_rejected(keys, says):
    with pytest.raises(InputError, match=says):
        Scenario(protocol=GROUPS, **keys)


@pytest.mark.parametrize("key", ["acceptors", "failed_acceptors", "leaders", "failed_leaders"])
def test_each_key_that_an_error_suggests_works(key):
    protocol = "front=mine.py:Leader,back=mine.py:Acceptor"
    said = in_process("run", protocol, "--set", f"{key}=1")
    suggested = re.findall(r"\w*nodes\.\w+", said[2])

    assert_refuses(key, said)
    assert len(suggested) == 2
    for other in suggested:
        assert (
            counts(Scenario(protocol=protocol, **{other: 1}), other.partition(".")[2])[
                other.startswith("failed")
            ]
            == 1
        )


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("command", ["run", "fuzz --seeds 1 --jobs 1 --no-shrink", "explore"])
def test_each_command_runs_that_many_acceptors(command):
    def code(acceptors):
        keys = "--set", f"acceptors={acceptors}", "--set", "failed_acceptors=1"
        return in_process(*command.split(), "mine.py", *keys)[0]

    assert (code(4), code(5)) == (0, 1)


def test_a_saved_failure_has_only_the_translated_keys_and_can_be_resized():
    in_process("run", "mine.py", "--set", "acceptors=5", "--save", "saved.json")

    assert "acceptors" not in json.loads(Path("saved.json").read_text())["scenario"]
    assert counts(Failure.load("saved.json").scenario) == (5, 0)
    assert in_process("replay", "saved.json")[0] == 1
    assert in_process("replay", "saved.json", "--exact", "--set", "acceptors=4")[0] == 0


def test_generated_scenarios_have_the_counts_and_respect_declared_sizes():
    seen = set()
    protocol = {"leader": Single, "acceptor": Idle}

    @settings(max_examples=10, derandomize=True)
    @given(scenarios(protocol=protocol, acceptors=st.sampled_from([5, 6]), failed_acceptors=2))
    def collect(scenario):
        seen.add((counts(scenario), counts(scenario, "leader")))

    with warnings.catch_warnings(action="ignore"):
        collect()

    assert seen == {((5, 2), (1, 0)), ((6, 2), (1, 0))}


def test_a_varied_count_replaces_the_fixed_one():
    base = Scenario(protocol=GROUPS, acceptors=7, failed_acceptors=2)

    with warnings.catch_warnings(action="error"):
        points, _ = points_of({"acceptors": [3, 5], "failed_acceptors": [0, 1]}, base)

    assert [counts(one.scenario) for one in points] == [(3, 0), (3, 1), (5, 0), (5, 1)]


def test_the_counts_of_a_plan_apply_to_each_compared_protocol():
    Path("plan.toml").write_text('[scenario]\nprotocol="mine.py"\nacceptors=7\nfailed_acceptors=2')
    plan = read_plan("plan.toml", further={"protocol": ["multi-paxos", "mine.py"]})

    points, _ = points_of(plan["vary"], plan["scenario"])

    assert [counts(one.scenario) for one in points] == [(7, 2), (7, 2)]


def test_a_file_applies_its_counts_to_any_protocol():
    Path("own.toml").write_text('protocol = "mine.py"\nacceptors = 4')
    Path("paxos.toml").write_text("acceptors = 4")

    with warnings.catch_warnings(action="error"):
        assert counts(Scenario.load("own.toml")) == (4, 0)
        assert (
            counts(Scenario.load("paxos.toml", protocol=GROUPS, settings=["acceptors=5"]))[0] == 5
        )
        assert counts(Scenario.load("paxos.toml", protocol=GROUPS)) == (4, 0)


UNCLEAR = "voter=mine.py:Acceptor,captain=mine.py:Leader"


def first_advice(complaint):
    """Return the pieces of code in the first alternative that an error offers."""
    return re.findall("`(.*?)`", str(complaint).partition(", or with")[0])


@pytest.mark.parametrize("command", ["run", "fuzz", "explore"])
def test_one_refusal_replaces_all_unclear_keys(command):
    keys = "acceptors=5", "failed_acceptors=2", "leaders=2", "failed_leaders=1"
    said = in_process(command, UNCLEAR, *(word for key in keys for word in ("--set", key)))
    (advice,) = first_advice(said[2])
    scenario = Scenario(protocol=UNCLEAR).with_settings(shlex.split(advice)[1::2])

    assert_refuses("voter, captain are the acceptors and the leaders", said)
    assert (counts(scenario, "voter"), counts(scenario, "captain")) == ((5, 2), (2, 1))


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--vary failed_acceptors=0:2", "--vary failed_nodes.voter=0,1"),
        (
            "--set acceptors=4 --vary failed_acceptors=0,1",
            "--set nodes.voter=4 --vary failed_nodes.voter=0,1",
        ),
    ],
)
def test_the_refusal_of_a_sweep_covers_fixed_and_varied_keys(options, advice):
    command = f"sweep --protocol {UNCLEAR} --set requests=2 --replications 1 --jobs 1"

    assert first_advice(in_process(*command.split(), *options.split())[2]) == [advice]
    assert in_process(*command.split(), *advice.split())[0] == 0


def test_the_advice_for_python_is_python():
    with pytest.raises(InputError) as refused:
        simulate("steady", protocol=UNCLEAR, acceptors=4, failed_acceptors=1)
    keys = eval(f"dict({', '.join(first_advice(refused.value))})")  # noqa: S307
    with pytest.raises(InputError) as refused:
        sweep({"failed_acceptors": range(2)}, protocol=UNCLEAR, acceptors=4)

    assert counts(Scenario(protocol=UNCLEAR, **keys), "voter") == (4, 1)
    assert first_advice(refused.value) == ['**{"nodes.voter": 4}', '"failed_nodes.voter": [0, 1]']


def test_the_advice_for_generated_scenarios_keeps_the_strategy():
    @given(scenarios(protocol=UNCLEAR, acceptors=st.integers(3, 5)))
    def draw(scenario):
        raise AssertionError(scenario)

    with pytest.raises(InputError, match=r'"nodes.voter": integers\('):
        draw()


def test_the_advice_for_files_is_toml():
    start = f'protocol = "{UNCLEAR}"\n'
    Path("own.toml").write_text(f"{start}acceptors = 4")
    Path("plan.toml").write_text(f"[scenario]\n{start}acceptors=4\n[vary]\nfailed_acceptors=[0, 1]")
    line, option = first_advice(in_process("run", "own.toml", "--set", "failed_acceptors=1")[2])
    fixed, varied = first_advice(in_process("sweep", "plan.toml")[2])
    Path("own.toml").write_text(start + line)
    Path("plan.toml").write_text(f"[scenario]\n{start}{fixed}\n[vary]\n{varied}")
    plan = read_plan("plan.toml")
    points, _ = points_of(plan["vary"], plan["scenario"])

    assert counts(Scenario.load("own.toml", settings=option.split()[1:]), "voter") == (4, 1)
    assert [counts(one.scenario, "voter") for one in points] == [(4, 0), (4, 1)]


def test_leaders_count_their_group():
    base = Scenario(protocol=GROUPS, acceptors=5)
    expected = base.replace(**{"nodes.leader": 2, "failed_nodes.leader": 1})

    assert base.replace(leaders=2, failed_leaders=1) == expected


@pytest.mark.parametrize("protocol", ["multi-paxos", "mine.py"])
def test_a_comparison_says_how_to_count_the_leaders_of_a_custom_protocol(protocol):
    Path("plan.toml").write_text(f'[scenario]\nprotocol="{protocol}"\nleaders=4\nfailed_leaders=1')
    plan = read_plan("plan.toml", further={"protocol": ["multi-paxos", "mine.py"]})

    with pytest.warns(InputWarning, match=r"only for Paxos \(set (failed_)?nodes\.leader\)"):
        points, _ = points_of(plan["vary"], plan["scenario"])
    own = {"nodes.leader": [4], "failed_nodes.leader": [1]}
    advised, _ = points_of(plan["vary"] | own, plan["scenario"])

    assert [counts(one.scenario, "leader") for one in points] == [(4, 1), (3, 0)]
    assert counts(advised[-1].scenario, "leader") == (4, 1)


def test_one_group_has_no_separate_count_of_leaders():
    with pytest.raises(InputError, match="one group, so remove leaders and failed_leaders"):
        Scenario(protocol=Server, acceptors=5, leaders=2, failed_leaders=1)


@pytest.mark.parametrize(
    ("command", "text"),
    [
        ("run", "acceptors = 4\nleaders = 2\nrequests = 2"),
        ("sweep --jobs 1", "replications = 1\n[scenario]\nacceptors=4\nleaders=2\nrequests=2"),
    ],
)
def test_the_warning_about_a_file_gives_the_options_that_end_it(command, text):
    Path("paxos.toml").write_text(text)
    words = *command.split(), "paxos.toml", "--protocol", UNCLEAR
    warning = in_process(*words)[2]
    code, _, complaint = in_process(*words, *first_advice(warning)[0].split())

    assert "acceptors and leaders have no effect" in warning
    assert (code, "no effect" in complaint) == (0, False)


def test_the_refusal_includes_the_counts_of_a_plan_for_another_protocol():
    Path("plan.toml").write_text("[scenario]\nacceptors=4\n[vary]\nfailed_acceptors=[0, 1]")

    advice = first_advice(in_process("sweep", "plan.toml", "--protocol", UNCLEAR)[2])

    assert advice == ["--set nodes.voter=4", '"failed_nodes.voter" = [0, 1]']
