"""All names and arguments that the releases after 0.1.0 offer are still there."""

import inspect
import json
import re
from functools import cache
from pathlib import Path
from pkgutil import resolve_name
from types import SimpleNamespace

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test
from shell import ROOT

from docs.reference import PAGES
from paxos_des import Node, Scenario, simulate
from paxos_des.cli.commands import PROGRAM
from paxos_des.cluster.corrected_rules import CORRECTIONS
from paxos_des.scenario.protocols import protocol_named
from paxos_des.sim.choices import KINDS
from paxos_des.sweep import read_plan
from paxos_des.testing import ClusterMachine, LiveCluster, SafetyViolation

pytestmark = pytest.mark.smoke
RELEASES = [Path(__file__).with_name(commit) for commit in ("0139ed0", "9d8db074", "66b47dc7")]


def lines_of(file):
    texts = ((release / file).read_text(encoding="utf-8") for release in RELEASES)
    return list(dict.fromkeys(line for text in texts for line in text.splitlines()))


LINES = lines_of("public.txt")


def released(kind):
    names = [line.partition(":")[2] for line in LINES if line.startswith(f"{kind}:")]
    assert names, kind
    return names


@cache
def members_of_instances():
    """Return, by class, the attributes of an instance while it is in use."""
    found = {}

    class Probe(Node):
        def on_start(self):
            found["Node"] = dir(self)

    class Machine(ClusterMachine):
        def teardown(self):
            found["ClusterMachine"] = dir(self)

    duel = Scenario.named("duel")
    simulate(Scenario(protocol=Probe, requests=0))
    run = simulate(duel, extend=lambda cluster: found.update(Cluster=dir(cluster)))
    acceptor = resolve_name("paxos_des.paxos.acceptor:Acceptor")(duel.leader_names)
    run_state_machine_as_test(Machine, settings=settings(max_examples=1, stateful_step_count=1))
    error = SafetyViolation(run, SimpleNamespace(check="agreement", message=""))
    return found | {
        type(one).__name__: dir(one) for one in (run, duel, acceptor, error, LiveCluster(duel))
    }


def exists(name):
    module, _, path = name.partition(":")
    first, _, member = path.partition(".")
    owner = getattr(__import__(module, fromlist=[first]), first)
    if path in ("Node.params", "Program.packages", "Check.name"):  # only subclasses have a value
        return member in inspect.get_annotations(owner)
    fields = getattr(owner, "__dataclass_fields__", ())
    return not member or member in (*dir(owner), *fields, *members_of_instances().get(first, ()))


def test_python_names_are_at_their_import_paths():
    names = [line for line in LINES if line.startswith("paxos_des")]

    assert [name for name in names if not exists(name)] == []


def test_functions_take_their_arguments_and_need_no_new_ones():
    for old in map(json.loads, lines_of("arguments.jsonl")):
        signature = inspect.signature(resolve_name(old["name"]))
        positional = old["positional"]

        assert list(signature.parameters)[: len(positional)] == positional, old["name"]
        signature.bind(*positional, **dict.fromkeys(old["keywords"]))
        signature.bind(**dict.fromkeys(old["required"]))


def test_commands_have_their_options():
    found = {flag for option in PROGRAM.params for flag in option.opts}
    for name, command in PROGRAM.commands.items():
        found |= {name, *(f"{name} {flag}" for option in command.params for flag in option.opts)}

    assert set(released("cli")) <= found


@pytest.mark.parametrize(
    ("kind", "pages"),
    [
        ("scenario-key", "scenario-keys"),
        ("fault", "faults"),
        ("fault-option", "faults"),
        ("partition", "faults"),
        ("check", "checks"),
        ("strategy", "strategies"),
        ("trace-event", "trace-events"),
        ("sweep-column", "metrics"),
    ],
)
def test_the_reference_finds_each_name_in_the_code(kind, pages):
    text = "\n".join(PAGES[f"reference/{page}.md"]() for page in pages.split())
    listed = re.findall(r"^\| `([^`]+)`", text, re.MULTILINE)
    if kind == "scenario-key":  # the page about formats lists the keys of old rules
        listed += [one.key for one in CORRECTIONS]

    assert set(released(kind)) <= set(listed)


def test_presets_and_protocols_have_their_names():
    assert [Scenario.named(name).name for name in released("preset")] == released("preset")
    assert [protocol_named(name).name for name in released("protocol")] == released("protocol")


def test_the_nemesis_and_schedules_have_their_keys():
    assert set(released("nemesis-key")) <= set(Scenario.named("lasting").to_dict()["nemesis"])
    assert set(released("choice-kind")) <= set(KINDS)


def test_a_plan_has_its_keys():
    plans = [read_plan(release / "plan.toml") for release in RELEASES]
    sizes = [(one["replications"], one["scenario"].requests) for one in plans]

    assert sizes == [(2, 10), (2, 20), (2, 12)]


def test_make_pytest_and_hypothesis_have_their_names(pytestconfig):
    targets = re.findall(
        r"^([\w-]+):", (ROOT / "Makefile").read_text(encoding="utf-8"), re.MULTILINE
    )

    assert set(released("make")) <= set(targets)
    assert all(map(settings.get_profile, released("hypothesis-profile")))
    assert hasattr(pytestconfig.option, "paxos_failures")
