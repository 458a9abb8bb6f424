"""A nemesis leaves faults outside a core, and the core has to make progress."""

import json
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import NamedTuple

import pytest
from fixes import Bug, assert_needs_its_bug, saved_and_searched
from hypothesis import given, settings
from shell import assert_refuses, in_process
from sizes import sized

from experiments.raft.raft import Raft
from paxos_des import Node, Request, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.search.failures import fault_of
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.variation import Variation
from paxos_des.testing import UntestedWarning, runs, scenarios

pytestmark = pytest.mark.usefixtures("no_fresh_process")

STATES = ("crash", "isolated", "mute", "deaf", "one-link")
LASTING = Scenario.named("lasting")
SHORT = LASTING.replace(
    requests=3, liveness_deadline="4s", horizon="5s", **{"nemesis.until": "300ms"}
)


class Copy(NamedTuple):
    request: Request


class Copied(NamedTuple):
    request: Request


class Started(NamedTuple):
    pass


class Copies(Node):
    """Answers when enough nodes have a copy. Clients repeat what is lost."""

    def enough(self):
        return len(self.nodes) // 2 + 1

    def backups(self):
        return self.peers

    def on_start(self):
        self.copies = {}

    def on_request(self, request):
        self.copies.setdefault(request, set())
        self.send(self.backups(), Copy(request))
        self.on_message(self.name, Copied(request))

    def on_message(self, sender, message):
        if isinstance(message, Copy):
            self.send(sender, Copied(message.request))
        elif message.request in self.copies:
            self.copies[message.request].add(sender)
            if len(self.copies[message.request]) >= self.enough():
                self.reply(message.request)


class WaitsForAll(Copies):
    def enough(self):
        return len(self.nodes)


class OneBackup(Copies):
    def backups(self):
        return ["node-1"]


class Alone(Copies):
    nodes_needed = 1

    def enough(self):
        return 1


class NotReallyAlone(Alone):
    def enough(self):
        return 2


class StartsTogether(Copies):
    """Correct, but its first request needs all nodes."""

    def enough(self):
        return super().enough() if self.storage.get("has started") else len(self.nodes)

    def on_message(self, sender, message):
        if isinstance(message, Started):
            self.storage["has started"] = True
        else:
            super().on_message(sender, message)

    def reply(self, request, result=None):
        self.storage["has started"] = True
        self.send(self.peers, Started())
        super().reply(request, result)


class StaysTogether(StartsTogether):
    def enough(self):
        return len(self.nodes)


def with_keys(scenario, protocol, leaves=None, **keys):
    changes = {} if leaves is None else {"nemesis.leaves": leaves}
    return scenario.replace(protocol=protocol, **changes, **keys)


def needing(count, base=Copies):
    return type("Needs", (base,), {"nodes_needed": count, "__qualname__": "<locals>.Needs"})


def left_in(run):
    faults = filter(None, map(fault_of, run.schedule))
    return {one.nodes[0]: one for one in faults if one.kind == "leave"}


def most_down(run):
    down, most = set(), 0
    for entry in run.trace:
        if entry["node"].startswith("node") and entry["event"] in ("crash", "restart"):
            (down.add if entry["event"] == "crash" else down.discard)(entry["node"])
            most = max(most, len(down))
    return most


def test_the_preset_is_own_with_three_kinds_of_lasting_fault_and_a_deadline():
    own = Scenario.named("own").replace(
        name="lasting", liveness_deadline="10s", **{"nemesis.leaves": STATES[:3]}
    )

    assert own == LASTING
    assert LASTING.given_keys == frozenset()
    assert "leaves" not in Scenario.named("own").to_dict()["nemesis"]


@pytest.mark.parametrize(
    ("state", "lost"),
    [
        ({"state": "isolated"}, {"0>1", "0>2", "1>0", "2>0"}),
        ({"state": "mute"}, {"0>1", "0>2"}),
        ({"state": "deaf"}, {"1>0", "2>0"}),
        ({"state": "one-link", "peer": "node-2"}, {"0>2", "2>0"}),
    ],
)
def test_a_state_cuts_its_links_and_clients_ask_again(state, lost):
    fault = {"at": "1s", "leave": "node-0", **state}
    scenario = Scenario(
        protocol=Copies, clients=3, requests=2, faults=[fault], stop_when="horizon", horizon="9s"
    )

    run = simulate(scenario, seed=0)

    cuts = [one for one in run.trace if one.get("action") == "cut"]
    assert {f"{one['node'][-1]}>{one['peer'][-1]}" for one in cuts} == lost
    asked = [one.client for one in run.client_history if one.type == "ok" and one.at_us > 10**6]
    assert len(asked) == len(set(asked)) == 2  # the third client has no requests


@pytest.mark.parametrize(
    ("needed", "nodes", "left"), [(None, 3, 1), (None, 4, 1), (None, 5, 2), (1, 3, 2), (4, 5, 1)]
)
def test_all_nodes_but_those_that_are_needed_get_a_fault(needed, nodes, left):
    scenario = with_keys(SHORT, needing(needed, Alone), STATES, nodes=nodes, requests=1)

    found = [left_in(simulate(scenario, seed=seed, record="nothing")) for seed in range(20)]

    assert set(map(len, found)) == {left}
    assert {name for one in found for name in one} == set(scenario.roles.servers)
    assert {fault.state for one in found for fault in one.values()} == set(STATES)
    assert not any(fault.peer in one for one in found for fault in one.values())


def test_each_group_keeps_its_own_core():
    class Watcher(Node):
        nodes_needed = 0

    class Master(Node):
        pass

    groups = {"server": Alone, "master": Master, "watcher": Watcher}
    scenario = with_keys(SHORT, groups, nodes={"server": 3, "master": 2, "watcher": 1}, requests=0)

    left = left_in(simulate(scenario, seed=0))

    assert Counter(name.partition("-")[0] for name in left) == {"server": 2, "watcher": 1}


def test_a_node_that_has_lost_its_disk_is_never_in_the_core():
    scenario = with_keys(SHORT, Copies, faults=[{"at": "10ms", "wipe": "node-2"}])

    assert {name for seed in range(8) for name in left_in(simulate(scenario, seed=seed))} == {
        "node-2"
    }


@pytest.mark.parametrize(("needed", "most"), [(None, 2), (1, 4), (4, 1), ("all", 2)])
def test_a_bounded_nemesis_stops_as_many_nodes_as_the_protocol_can_spare(needed, most):
    keys = {"nemesis.kinds": ["crash"], "nemesis.every": "5ms", "nemesis.lasts": ["90ms", "99ms"]}
    scenario = with_keys(SHORT, needing(needed, Alone), [], nodes=5, **keys)

    assert max(most_down(simulate(scenario, seed=seed)) for seed in range(6)) == most


def test_a_protocol_that_needs_one_node_may_lose_the_others():
    keys = {"nemesis": None, "failed_nodes": 2}

    assert simulate(with_keys(SHORT, Alone, **keys)).verdicts["liveness"] == "ok"
    with pytest.raises(ScenarioError, match=r"^failed_nodes: expected fewer, .*nodes_needed"):
        with_keys(SHORT, Copies, **keys)


@pytest.mark.parametrize(("protocol", "verdict"), [(Copies, "ok"), (WaitsForAll, "violated")])
def test_clients_that_do_not_retry_ask_until_there_is_a_verdict(protocol, verdict):
    scenario = with_keys(SHORT, protocol, clients=1, requests=1, client_retries="off", horizon="6s")

    found = [simulate(scenario, seed=seed, record="nothing") for seed in range(6)]

    assert {(one.verdicts["liveness"], one.finished) for one in found} == {
        (verdict, verdict == "ok")
    }


@pytest.mark.parametrize(("until", "verdict"), [(0.5, "violated"), (2, "unknown"), (9, "ok")])
def test_a_cluster_that_stops_shortly_before_the_horizon_is_not_ok(until, verdict):
    class Stops(Alone):
        def on_request(self, request):
            if self.now < until:
                self.reply(request)

    scenario = with_keys(SHORT, Stops, nemesis=None, clients=1, requests=500, delay="20ms", drop=0)

    assert simulate(scenario, seed=0, record="nothing").verdicts["liveness"] == verdict


def test_some_variants_keep_clients_at_work_until_the_faults_last():
    variation = Variation(LASTING.replace(protocol=Alone), 1)
    variants = {variation.scenario_of(seed, 9) for seed in range(12)}
    slow = [one for one in variants if one.think_max_us > LASTING.think_max_us]

    assert slow
    for variant in slow:
        history = simulate(variant, seed=0, record="nothing").client_history
        assert any(5_000_000 < one.at_us < 6_000_000 for one in history)


def test_a_protocol_that_needs_all_nodes_is_not_blamed_if_one_is_lost():
    scenario = with_keys(SHORT, needing("all", WaitsForAll))
    crash = next(
        one
        for one in simulate(with_keys(SHORT, Copies, ["crash"]), seed=0).schedule
        if "leave" in one.key.what
    )

    with pytest.warns(UntestedWarning, match="nemesis.leaves has no effect: the protocol needs"):
        assert simulate(scenario, seed=0).verdicts["liveness"] == "ok"
    assert simulate(scenario, schedule=[crash]).verdicts["liveness"] == "unknown"


@pytest.mark.parametrize("value", [0, 4, -1, "most", 1.5, True, [4], ("node-3",), lambda _: 4])
def test_a_wrong_number_of_needed_nodes_is_refused(value):
    with pytest.raises(ScenarioError, match=r"Needs.nodes_needed: expected 'all', a name"):
        Scenario(protocol=needing(value))


def test_a_function_that_raises_is_refused():
    with pytest.raises(ScenarioError, match=r"Needs.nodes_needed\(params\) raised KeyError"):
        Scenario(protocol=needing(lambda params: params["quorum"]))


@pytest.mark.parametrize(
    ("needed", "left"), [("node-1", 2), (["node-1", 2], 3), (lambda _: (4, "node-1"), 1)]
)
def test_a_named_node_is_never_left_down(needed, left):
    scenario = with_keys(SHORT, needing(needed, Alone), ["crash"], nodes=5, requests=1)

    found = [left_in(simulate(scenario, seed=seed, record="nothing")) for seed in range(20)]

    assert set(map(len, found)) == {left}
    assert {name for one in found for name in one} == {"node-0", "node-2", "node-3", "node-4"}


def test_a_named_node_still_crashes_for_a_time():
    keys = {"nemesis.kinds": ["crash"], "nemesis.every": "5ms"}
    scenario = with_keys(SHORT, needing("node-1"), [], **keys)

    traces = [simulate(scenario, seed=seed).trace for seed in range(6)]

    assert "node-1" in {one["node"] for trace in traces for one in trace if one["event"] == "crash"}


def test_the_number_may_come_from_a_later_base_class_or_be_only_a_field():
    class NeedsOne:
        nodes_needed = 1

    class Mixed(Copies, NeedsOne):
        pass

    class Assigns(Copies):
        nodes_needed: int

        def on_start(self):
            super().on_start()
            self.nodes_needed = 1

    left = [left_in(simulate(with_keys(SHORT, kind), seed=0)) for kind in (Mixed, Assigns)]

    assert list(map(len, left)) == [2, 1]


@pytest.mark.parametrize(
    ("says", "setting"),
    [
        ("did you mean 'crash'", 'nemesis.leaves=["crashed"]'),
        ("leaves: expected", "nemesis.leaves=3"),
        ("already stops or cuts off", 'faults=[{at="7s",crash="leader-0"}]'),
        ("the key peer if the state", 'faults=[{at="1s",leave="leader-0",state="one-link"}]'),
        ("peer: expected", 'faults=[{at="1s",leave="leader-0",state="one-link",peer="leader-0"}]'),
        ("expected one of", 'faults=[{at="1s",leave="client-0",state="mute"}]'),
    ],
)
def test_wrong_values_are_refused(says, setting):
    assert_refuses(says, in_process("run", "lasting", "--set", setting))


@pytest.mark.sampled(every=3)
@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize(("bug", "faults"), [(WaitsForAll, 1), (OneBackup, 1), (NotReallyAlone, 2)])
@saved_and_searched
def test_a_stall_is_found_shrunk_to_its_faults_and_passes_after_its_fix(find, bug, faults):
    failure = find(Bug(LASTING.replace(protocol=bug), bug.__base__), seeds=50)

    assert failure.check == "liveness"
    assert [fault_of(one).kind for one in failure.schedule] == ["leave"] * faults
    assert failure.words().overrides[0].endswith(" for good")
    assert_needs_its_bug(failure, bug.__base__)


@pytest.mark.usefixtures("few_similar_runs")
@saved_and_searched
def test_shrinking_keeps_all_nodes_until_the_cluster_has_started(find):
    failure = find(Bug(with_keys(LASTING, StaysTogether, drop=0), StartsTogether), seeds=50)

    assert_needs_its_bug(failure, StartsTogether)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("protocol", ["multi-paxos", Raft, Copies, Alone])
def test_correct_protocols_make_progress(protocol):
    seeds = range(sized(ci=10, full=60))
    report = fuzz(LASTING.replace(protocol=protocol), seeds, strategy="random-delays")

    assert (report.violated, report.unknown) == (0, 0)
    settings = "clock drift", "overlapping requests", "other values"  # no search varies these
    untried = [one.partition(":")[0] for one in report.not_tried if not one.startswith(settings)]
    assert untried == ["long faults", *["per-slot phase 1"] * (protocol == "multi-paxos")]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": "multi-paxos", "liveness_deadline": "5s"},
        {"protocol": Copies},
        {"protocol": Alone, "liveness_deadline": "5s"},
        {"protocol": Copies, "liveness_deadline": "5s"},
    ],
)
def test_some_drawn_scenarios_have_permanent_faults(keys):
    seen = set()

    @given(scenarios(**keys))
    def draw(scenario):
        seen.add(bool(scenario.nemesis and scenario.nemesis.leaves))

    draw()

    assert seen == {False, True}


@pytest.mark.parametrize(
    ("keys", "leaders"),
    [({}, 2), ({"heartbeats": "off"}, 0), ({"peer_timeout": "100ms"}, 0)],
)
def test_paxos_loses_leaders_only_if_another_one_can_take_over(keys, leaders):
    scenario = SHORT.replace(leaders=3, state_machine="kv", snapshot_interval=2, **keys)

    left = Counter(name.partition("-")[0] for name in left_in(simulate(scenario, seed=0)))

    assert (left["leader"], left["acceptor"]) == (leaders, 2)


def gets_stuck_in_examples(protocol):
    verdicts = set()

    @settings(max_examples=sized(ci=12, full=30))
    @given(runs(protocol=protocol, liveness_deadline="10s", requests=2, nodes=3, may_violate="all"))
    def note_verdict(run):
        verdicts.add(run.verdict)

    note_verdict()
    return "violated" in verdicts


def test_hypothesis_draws_faults_that_last_without_a_declaration():
    assert gets_stuck_in_examples(WaitsForAll)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("declaration", [("all", WaitsForAll), (2,)], ids=["all", "two"])
def test_the_lasting_faults_of_hypothesis_leave_the_declared_nodes(declaration):
    assert not gets_stuck_in_examples(needing(*declaration))


@pytest.mark.unbudgeted("fixed bug")
def test_a_second_bug_does_not_replace_the_failure_of_a_fixed_one(tmp_path, monkeypatch):
    source = (
        "from paxos_des import Node\n"
        "class Server(Node):\n"
        "    def on_request(self, request):\n"
        "        if request.number != {}:\n"
        "            self.reply(request)\n"
    )
    keys = ("--set", "liveness_deadline=1s", "--set", "nemesis=none", "--set", "clients=1")
    command = [sys.executable, "-m", "paxos_des", "fuzz", "--protocol", "server.py:Server", *keys]
    monkeypatch.chdir(tmp_path)
    for lost in ("0", "1", "1 + 0"):
        Path("server.py").write_text(source.format(lost))
        done = subprocess.run([*command, "--seeds", "0:1", "--out", "found"], check=False)
        assert done.returncode == 1

    failures = [json.loads(file.read_text()) for file in Path("found").glob("*.json")]

    assert sorted(one["scenario"]["requests"] for one in failures) == [1, 2]


def test_a_leader_outside_the_core_need_not_learn():
    fault = {"at": "0s", "leave": "leader-0", "state": "isolated"}
    later = {"at": "1s", "pause": "acceptor-0", "duration": "1ms"}
    scenario = Scenario(
        faults=[fault, later], liveness_deadline="1s", horizon="3s", requests=2, leaders=2,
        heartbeat_timeout="9s",
    )  # fmt: skip

    assert simulate(scenario.replace(stop_when="horizon")).verdicts["liveness"] == "ok"
    assert simulate(scenario.replace(stop_when="learned")).finished


@pytest.mark.parametrize(
    ("keys", "subject"),
    [
        ({"faults": [{"at": "0s", "crash": "node-1"}]}, r"the fault at 0us \(crash node-1\)"),
        ({"faults": [{"at": "0s", "pause": "node-1", "duration": "1s"}]}, "the fault at 0us .*"),
        ({"faults": [{"at": "300ms", "cut": ["node-1", "node-*"]}]}, "the fault at 300ms .*"),
        ({"failed_nodes": 1}, "failed_nodes"),
    ],
)
def test_the_nemesis_ends_no_fault_of_the_user_without_a_word(keys, subject):
    with pytest.warns(UntestedWarning, match=f"{subject} has no effect after 300ms: the nemesis"):
        simulate(with_keys(SHORT, Copies, **keys))


@pytest.mark.filterwarnings("error")
def test_faults_that_end_by_themselves_get_no_warning():
    faults = [
        {"at": "0s", "pause": "node-1", "duration": "300ms"},
        {"at": "0s", "crash": "node-2"},
        {"at": "10ms", "restart": "node-2"},
    ]

    assert simulate(with_keys(SHORT, Copies, faults=faults)).verdict == "ok"


@pytest.mark.parametrize(
    ("scenario", "said"),
    [
        (with_keys(SHORT, Copies, []), "faults during the deadline: no node was down"),
        (with_keys(SHORT, Copies, nodes=2), "faults during the deadline: no node was down"),
        (with_keys(SHORT, Copies, faults=[{"at": "1s", "heal": "all"}]), "faults during the dead"),
        (with_keys(SHORT, Copies), None),
        (with_keys(SHORT, Copies, nemesis=None, failed_nodes=1), None),
    ],
)
def test_a_search_says_if_no_fault_has_lasted(scenario, said):
    sentences = [one for one in fuzz(scenario, 2).not_tried if "the deadline" in one]

    assert [one[: len(said)] for one in sentences] == ([] if said is None else [said])


def test_the_command_prints_what_it_has_not_tried():
    command = ("fuzz", "duel", "--seeds", "0:1", "--jobs", "1")

    assert "not tried" in in_process(*command)[1]
    assert "restarts" in json.loads(in_process(*command, "--json")[1])["not_tried"][0]


def test_a_file_can_start_from_a_preset(tmp_path):
    path = tmp_path / "mine.toml"
    path.write_text('from = "own"\nrequests = 4\n[nemesis]\nuntil = "1s"\n')

    scenario = Scenario.load(path)

    keys = {"name": "mine", "requests": 4, "nemesis.until": "1s"}
    assert scenario == Scenario.named("own").replace(**keys)
    assert scenario.given_keys == {"name", "requests", "nemesis"}
    path.write_text('from = "onw"\n')
    assert_refuses("did you mean 'own'", in_process("run", str(path)))


def test_an_observer_that_inherits_the_handler_of_requests_is_told_why_it_is_needed():
    class Voter(Node):
        def on_request(self, request):
            self.reply(request)

    class Observer(Voter):
        nodes_needed = 0

    with pytest.raises(ScenarioError, match=r"Observer\.nodes_needed.*got 0.*on_request"):
        Scenario(protocol={"voter": Voter, "observer": Observer})
