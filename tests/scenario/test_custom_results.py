"""What a run says about a custom Paxos is true, or is omitted, whatever shape the protocol has."""

import json
import re
import warnings
from collections import defaultdict
from pathlib import Path

import pytest
from shell import in_process

import paxos_des
from paxos_des import InputError, NotSimulatedError, Scenario, simulate
from paxos_des.checks import Check
from paxos_des.cli import run_progress
from paxos_des.search import fuzz
from paxos_des.sweep import sweep
from paxos_des.sweep.plan import points_of

pytestmark = pytest.mark.filterwarnings("ignore:scenario ")
STARTER = (Path(paxos_des.__file__).parent / "cli/starter/multi.py.template").read_text()
NO_BELIEFS = [(r"self\.believes\(.*\)", "pass")]
LEARNED = r"learned\(slot, request\)"
PEER = """
class Peer(Acceptor, Leader):
    nodes_needed = None

    def on_start(self):
        Acceptor.on_start(self)
        Leader.on_start(self)
        self.acceptors, self.other_leaders = self.nodes, self.peers
"""
SHAPES = {
    "peers": [(r"\Z", PEER)],
    "starter": [],
    "silent": NO_BELIEFS,
    "renamed": [*NO_BELIEFS, ("Acceptor", "Voter"), ("Leader", "Proposer"),
                ('"acceptor"', '"voter"'), ('"leader"', '"proposer"')],
    "no_votes": [(r"self\.emit\(.*\)", "pass")],
    "no_workload": [(r"    (operations|model) = \w+\n", "")],
    **{
        name: [
            (r"VoteCast\((.*), message\.value", rf"VoteCast(\1, {form.format('message.value')}"),
            (LEARNED, f"learned(slot, {form.format('request')})"),
        ]
        for name, form in {
            "batches": "{{'batch': [{}, 'noop']}}",
            "tuples": "(7, *{})",
            "operations": "{}.operation",
        }.items()
    },
}  # fmt: skip
CRASH = [{"at": "400ms", "crash": "primary"}]
SHORT = {"horizon": "900ms", "acceptors": 3}
BRIEF = {"replications": 1, "deadline": "200ms", "diagnose": False}


@pytest.fixture(scope="module")
def shapes(tmp_path_factory):
    """Return the path of each variant of the starter."""
    folder, paths = tmp_path_factory.mktemp("shapes"), {}
    for name, edits in SHAPES.items():
        source = STARTER
        for old, new in edits:
            source, count = re.subn(old, new, source)
            assert count, old
        (path := folder / f"{name}_paxos.py").write_text(source)
        paths[name] = f"{path}:Peer" if name == "peers" else str(path)
    return paths


def warned(function, *arguments, **keywords):
    with warnings.catch_warnings(record=True, action="always") as caught:
        result = function(*arguments, **keywords)
    return result, "\n".join(str(one.message) for one in caught)


def outcome_of_preset(name, protocol):
    """Return the verdict of a shortened run, with its reason, or else the refusal."""
    try:
        scenario = Scenario.named(name).replace(protocol=protocol)
    except InputError as error:
        return str(error)
    ending = {} if name == "steady" else {"stop_when": "answered", "grace_period": "0s"}
    run = simulate(scenario.replace(requests=6, **ending), record="nothing")
    assert run.stats.answered >= 6
    return run.reason or run.verdict


def test_each_preset_is_ok_on_the_starter(shapes):
    assert {outcome_of_preset(name, shapes["starter"]) for name in Scenario.names()} == {"ok"}


@pytest.mark.parametrize(
    ("shape", "nodes"), [("renamed", "voter-* and proposer-*"), ("peers", "node-*")]
)
def test_a_preset_is_ok_on_other_groups_or_names_the_groups_that_it_needs(shapes, shape, nodes):
    for name in Scenario.names():
        outcome = outcome_of_preset(name, shapes[shape])

        if name in ("lossy", "skewed-clocks", "takeovers", "wan"):
            assert re.search(f"{name} needs acceptor.* only {re.escape(nodes)}", outcome)
        else:
            assert outcome == "ok", name


def choices_in_trace(run):
    """Return when each request first had two votes, and the slots that have two."""
    voters, chosen_us, slots = defaultdict(set), {}, set()
    for entry in run.trace:
        if entry["event"] == "emit" and (vote := entry["what"])["type"] == "VoteCast":
            ballot = voters[vote["slot"], str(vote["ballot"])]
            ballot.add(entry["node"])
            if len(ballot) == 2:
                slots.add(vote["slot"])
                request = vote["value"]["client"], vote["value"]["number"]
                chosen_us.setdefault(request, entry["time_us"])
    return chosen_us, slots


@pytest.mark.parametrize("seed", range(3))
def test_the_counts_of_choices_are_those_of_the_votes(shapes, seed):
    keys = {"seed": seed, "requests": 12, "horizon": "1500ms", "nemesis.until": "1s"}
    run = simulate("own", protocol=shapes["starter"], record="trace", **keys)
    chosen_us, slots = choices_in_trace(run)
    invocations = (one for one in run.trace if one["event"] == "invoke")
    sent_us = {tuple(one["command"][:2]): one["time_us"] for one in invocations}
    expected = len(chosen_us), len(slots), [at - sent_us[one] for one, at in chosen_us.items()]

    assert chosen_us
    for shape, checks in (("starter", "agreement"), ("batches", "ballots"), ("tuples", "safety")):
        stats = simulate("own", protocol=shapes[shape], checks=checks, **keys).stats
        assert (stats.chosen, stats.chosen_slots, list(stats.choose_us)) == expected
        assert stats.unknown == ("leased_reads",)


@pytest.mark.parametrize(
    ("shape", "keys", "chosen", "elections"),
    [
        ("starter", {}, 5, 1),
        ("starter", {"failed_acceptors": 2}, 0, 1),
        ("silent", {}, 5, None),
        ("no_votes", {}, None, 1),
        ("operations", {}, None, 1),
    ],
)
def test_reports_omit_what_a_run_cannot_tell(shapes, shape, keys, chosen, elections, tmp_path):
    keys, trace = SHORT | keys | {"requests": 5}, str(tmp_path / "trace.jsonl")
    options = (f"--set={key}={value}" for key, value in keys.items())
    command = "run", "steady", "--protocol", shapes[shape], "--trace", trace, "--json"

    found = json.loads(in_process(*command, *options)[1])
    table, _ = warned(sweep, {}, protocol=shapes[shape], warm_start="off", **keys, **BRIEF)

    assert (found["chosen"], found["elections"]) == (chosen, elections)
    assert (found["choose_us"]["max"] is None) == (not chosen)
    assert (found["reply_us"]["max"] is None) == (not found["answered"])
    assert json.loads(in_process("check", trace, "--json")[1])["chosen"] == chosen
    assert list(table.get("chosen", table["failure"]).dropna()) == [chosen] * (chosen is not None)


@pytest.mark.parametrize(
    "fault",
    [
        *CRASH,
        {"at": "400ms", "partition": "primary-alone"},
        {"at": "400ms", "cut": ["primary", "acceptor-0"]},
        {"on": {"node": "primary", "sends": "Accept"}, "pause": "acceptor-0"},
    ],
)
def test_a_fault_on_the_primary_needs_believes(shapes, fault):
    def run(shape):
        return simulate("steady", protocol=shapes[shape], faults=[fault], **SHORT)

    assert run("starter").verdict == "ok"
    assert "believes" in run("silent").reason


def test_no_tool_takes_another_node_for_the_primary(shapes):
    keys = {"faults": CRASH, **SHORT}
    scenario = Scenario.named("steady").replace(protocol=shapes["silent"], **keys)

    with pytest.raises(NotSimulatedError, match="believes"):
        sweep({"protocol": ["multi-paxos", shapes["silent"]]}, **keys, **BRIEF)
    with pytest.raises(NotSimulatedError, match="believes"):
        fuzz(scenario, seeds=range(2), jobs=1)
    assert "believes" in outcome_of_preset("takeovers", shapes["silent"])


def test_a_missing_primary_excuses_no_violation(shapes):
    faults = [{"at": "1ms", "pause": "primary", "duration": "1ms"}]
    keys = {"params": {"q1": 1, "q2": 1}, "drop": 0.5, "faults": faults, "horizon": "2s"}

    runs = [simulate("steady", protocol=shapes["silent"], seed=seed, **keys) for seed in range(4)]

    assert "violated" in {run.verdict for run in runs}


@pytest.mark.parametrize(("at", "is_early"), [("1ms", True), ("400ms", False)])
def test_a_fault_before_the_first_election_says_whom_it_hit(shapes, at, is_early):
    faults = [{"at": at, "crash": "primary"}]

    _, said = warned(simulate, "steady", protocol=shapes["starter"], faults=faults, **SHORT)

    assert ("so it hit leader-2" in said) == is_early


def test_a_run_names_the_nodes_that_it_has_waited_for(shapes):
    run, said = warned(simulate, "duel", protocol=shapes["starter"])
    advised, said_then = warned(simulate, "duel", protocol=shapes["starter"], stop_when="answered")
    _, said_if_busy = warned(simulate, "2009", protocol=shapes["starter"], horizon="300ms")

    followers = [name for name, history in run.leader_histories.items() if not history]
    assert f"waiting for acceptor-*, {' and '.join(followers)} to learn" in said
    assert (run.finished, advised.finished) == (False, True)
    assert "waiting" not in said_then + said_if_busy


@pytest.mark.parametrize(("failed", "words"), [(0, "to learn every value"), (2, "2 responses")])
def test_a_long_run_says_what_it_waits_for(shapes, failed, words, monkeypatch):
    monkeypatch.setattr(run_progress, "QUIET_S", 0)
    monkeypatch.setattr(run_progress, "TELL_EVERY_S", 0)
    options = "--set", "horizon=20s", "--set", f"failed_acceptors={failed}"

    errors = in_process("run", "duel", "--protocol", shapes["starter"], *options)[2]

    assert re.search(f"simulated; waiting for .*{words}", " ".join(errors.split()))


@pytest.mark.parametrize(
    ("q1", "q2", "failed", "share"), [(4, 2, 3, 1), (4, 2, 4, 0), (2, 4, 2, 0)]
)
def test_a_sweep_counts_the_quorum_that_votes_report(shapes, q1, q2, failed, share):
    keys = {"acceptors": 5, "failed_acceptors": failed, "failed_at": "400ms", "horizon": "900ms"}

    table, said = warned(
        sweep, {}, protocol=shapes["starter"], params={"q1": q1, "q2": q2}, **keys, **BRIEF
    )

    assert (table["availability"][0], table["quorum_up"][0]) == (share, share)
    assert "without a quorum" not in said


def test_a_comparison_names_the_keys_that_a_protocol_drops(shapes):
    vary, common = {"protocol": ["multi-paxos", shapes["starter"]]}, Scenario.named("2009")

    _, said = warned(points_of, vary, common.replace(window=4))
    settings = re.findall(r"--set ([\w.=]+)", said)
    (points, _), said_then = warned(points_of, vary, common.with_settings(settings))

    assert all(key in said for key in ("window", "heartbeat_interval", "failed_acceptors"))
    assert "--set" not in said_then
    assert points[0].scenario.groups == points[1].scenario.groups
    assert points[0].scenario.failed_names == points[1].scenario.failed_names


def test_what_only_paxos_takes_is_refused_with_its_counterpart(shapes):
    class Mine(Check):
        name = "mine"

    scenario = Scenario(protocol=shapes["starter"])

    with pytest.raises(InputError, match=r"params\.q1 and params\.q2"):
        scenario.replace(quorums="flexible 4 2")
    with pytest.raises(InputError, match="invariants"):
        simulate(scenario, checks=[Mine])
    with pytest.raises(InputError, match="invariants"):
        scenario.definition.replace("watched", checks=[Mine])
