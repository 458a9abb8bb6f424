"""A subclass of one role of a custom protocol replaces that role."""

import json
import re
import sys
from importlib import import_module
from itertools import count
from pathlib import Path

import pytest
from shell import assert_refuses, in_process

from paxos_des import Scenario, ScenarioError
from paxos_des.scenario.scenario import as_scenario

BODIES = {
    "serves": "def on_request(self, request): self.reply(request)",
    "relays": "def on_request(self, request): self.send('sequencer-0', request)",
    "leads": "def on_request(self, _): self.send(self.peers, 'accept'); self.awaits = 'voted'",
    "votes": "def on_message(self, sender, kind): kind == 'accept' and self.send(sender, 'voted')",
    "helps": "def on_message(self, sender, message): pass",
    "asks": "def on_request(self, request): self.reply(request, self.send('worker-0', 1))",
    "learns": "def on_message(self, sender, message): self.learned(0, 1)",
    "checks": "invariants = [lambda nodes: None]",
    "greets": "def on_start(self): self.send(self.peers, 'hello')",
    "waits": "def on_timer(self, name): pass",
    "notes": "def on_request(self, request): self.monitor = self.reply(request)",
    "sends": "def on_request(self, request): self.reply(request, self.send(self.peers, 1))",
    "echoes": "def on_message(self, sender, message): self.send(sender, message)",
    "calls": "def on_start(self): self.send(self.peers, 1)\n    on_message = lambda *_: None",
    "decides": "def on_start(self): self.learned(0, self.send(self.peers, 1) or 1)",
    "listens": "def on_request(self, _): self.send(self.peers, 1)\n    def on_message(*_): pass",
    "hands_over": "def on_request(self, _): self.send('hand-0', 1)\n    def on_message(*_): pass",
    "judges": "on_start = on_message = lambda *_: None\n    invariants = [lambda nodes: None]",
    "pings": "def run(self): yield self.learned(self.send(self.peers, Ping()), Pong)",
    "pongs": "def run(self): yield self.learned(self.send(self.peers, Pong()), Ping)",
    "fails": "def on_start(self): assert len(self.nodes) == 3",
}
NUMBERS = count()


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)


def write(classes, imports="paxos_des", folder=".", prefix="roles", end=""):
    """Write a file with a new name, and return that name."""
    source = f"from {imports.removesuffix('.py')} import *\nclass Ping: pass\nclass Pong: pass\n"
    for name, body in map(str.split, classes.split(", ")):
        source += f"class {name}{'' if '(' in name else '(Node)'}:\n    {BODIES[body]}\n"
    file = Path(folder, f"{prefix}_{next(NUMBERS)}.py")
    file.write_text(source + end)
    sys.path_importer_cache.clear()
    return file.as_posix()


def classes_of(scenario):
    return " ".join(f"{group}={one.__name__}" for group, one in scenario.definition.kinds.items())


PAXOS = "Acceptor votes, Leader leads"


@pytest.mark.parametrize(
    ("original", "variant", "expected"),
    [
        (PAXOS, "Mine(Acceptor)", "acceptor=Mine leader=Leader"),
        (PAXOS, "Mine(Leader)", "acceptor=Acceptor leader=Mine"),
        (f"{PAXOS}, Other(Leader) helps", "Mine(Acceptor)", "acceptor=Mine leader=Leader"),
        (f"{PAXOS}, Other(Leader) helps", "Mine(Other)", "acceptor=Acceptor leader=Mine"),
        (
            "Base helps, LeaderNode(Base) serves, AcceptorNode(Base) helps",
            "Mine(AcceptorNode)",
            "leader=LeaderNode acceptor=Mine",
        ),
        ("Front serves, Cache helps", "Mine(Cache)", "front=Front cache=Mine"),
        ("Raft serves, Monitor helps", "Mine(Raft)", "raft=Mine monitor=Monitor"),
        ("Raft serves, Zab serves", "Mine(Raft)", "node=Mine"),
        ("Boss serves, Hand helps, Eye helps", "Mine(Hand)", "boss=Boss hand=Mine eye=Eye"),
        (f"{PAXOS}, Learner helps", "Mine(Acceptor,Leader)", "node=Mine"),
    ],
)
def test_a_file_a_name_and_a_class_give_the_same_roles(original, variant, expected):
    file = write(f"{variant} helps", imports=write(original))

    for protocol in (file, f"{file}:Mine"):
        assert classes_of(Scenario(protocol=protocol)) == expected
    assert classes_of(Scenario(protocol=import_module(Path(file).stem).Mine)) == expected


def test_a_file_may_replace_several_roles_and_be_extended_in_turn():
    original = write(f"{PAXOS}, Learner helps")
    both = write("Quick(Leader) helps, Lax(Acceptor) helps", imports=original)
    last = write("Mine(Lax) helps", imports=both)

    assert classes_of(Scenario(protocol=both)) == "acceptor=Lax leader=Quick learner=Learner"
    assert classes_of(Scenario(protocol=last)) == "acceptor=Mine leader=Quick learner=Learner"


def test_a_file_that_replaces_every_role_names_the_groups_after_its_own_classes():
    both = write("FastAcceptor(Acceptor) helps, Proposer(Leader) helps", imports=write(PAXOS))

    assert classes_of(Scenario(protocol=both)) == "fastacceptor=FastAcceptor proposer=Proposer"


@pytest.mark.parametrize("is_beside", [False, True])
def test_the_refusal_of_two_variants_names_one_that_works(is_beside):
    variants = "One(Acceptor) helps, Two(Acceptor) helps"
    file = write(f"{PAXOS}, {variants}") if is_beside else write(variants, imports=write(PAXOS))
    said = in_process("run", file)

    assert_refuses("name one", said)
    assert classes_of(Scenario(protocol=said[2].split()[-1])) == "acceptor=One leader=Leader"


@pytest.mark.parametrize("prefix", ["roles", "test"])
@pytest.mark.parametrize(
    ("classes", "name", "expected"),
    [
        (PAXOS, "Acceptor", "acceptor=Acceptor leader=Leader"),
        (PAXOS, "Leader", "acceptor=Acceptor leader=Leader"),
        ("Voter votes, Chief leads", "Chief", "voter=Voter chief=Chief"),
        ("Hand helps, Boss sends", "Boss", "hand=Hand boss=Boss"),
        ("Hand echoes, Boss calls", "Boss", "hand=Hand boss=Boss"),
        ("Hand learns, Boss calls", "Hand", "hand=Hand boss=Boss"),
        ("Hand learns, Boss calls", "Boss", "hand=Hand boss=Boss"),
        ("Idle waits, Boss calls", "Idle", "node=Idle"),
        ("Boss asks, Worker helps", "Boss", "boss=Boss worker=Worker"),
        ("Boss asks, Worker helps", "Worker", "boss=Boss worker=Worker"),
        ("Boss asks, Worker helps, Mine(Boss) asks", "Mine", "boss=Mine worker=Worker"),
        ("Paxos decides, Gossip decides", "Gossip", "node=Gossip"),
        ("Raft serves, Zab serves", "Zab", "node=Zab"),
        ("Raft serves, Gossip greets", "Gossip", "node=Gossip"),
    ],
)
def test_a_role_that_is_named_alone_joins_the_others(classes, name, expected, prefix):
    file = write(classes, prefix=prefix)

    assert classes_of(Scenario(protocol=f"{file}:{name}")) == expected
    assert classes_of(Scenario(protocol=getattr(import_module(Path(file).stem), name))) == expected


UNCLEAR = [
    "Boss listens, Hand learns",
    "Boss serves, Hand helps",
    "Boss listens, Hand judges",
    "Boss pings, Hand pongs",
]


@pytest.mark.parametrize("classes", UNCLEAR)
@pytest.mark.parametrize("name", ["Boss", "Hand"])
def test_an_unclear_name_is_refused_with_both_spellings(classes, name):
    file = write(classes)
    module = import_module(Path(file).stem)
    expected = ["boss=Boss hand=Hand", f"node={name}"]

    code, _, said = in_process("run", f"{file}:{name}")
    with pytest.raises(ScenarioError) as refusal:
        Scenario(protocol=getattr(module, name))

    assert code == 2
    options = re.findall(r"`--protocol\s(.*?)`", said)
    assert [classes_of(Scenario(protocol=one)) for one in options] == expected
    keys = [eval(one, vars(module)) for one in re.findall("`protocol=(.*?)`", str(refusal.value))]  # noqa: S307
    assert [classes_of(Scenario(protocol=one)) for one in keys] == expected


@pytest.mark.parametrize("classes", UNCLEAR)
def test_a_declaration_or_the_counts_settle_an_unclear_name(classes):
    declared = write(classes, end="PROTOCOL = {'boss': Boss, 'hand': Hand}")
    name = f"{write(classes)}:Boss"

    assert classes_of(Scenario(protocol=f"{declared}:Boss")) == "boss=Boss hand=Hand"
    assert classes_of(Scenario(protocol=name, nodes={"hand": 2})) == "boss=Boss hand=Hand"
    assert classes_of(Scenario(protocol=name, nodes=2)) == "node=Boss"


def test_a_failure_of_an_unclear_class_that_ran_alone_replays():
    name = f"{write('Boss listens, Hand fails')}:Hand"

    assert in_process("run", name, "--set", "nodes=2", "--save", "new.json")[0] == 1
    saved = Path("new.json").read_text()
    Path("old.json").write_text(saved.replace(f"node={name}", name))  # as 0.16 wrote it

    assert [in_process("replay", file)[0] for file in ("new.json", "old.json")] == [1, 1]


@pytest.mark.parametrize("name", ["Boss", "Hand"])
def test_an_invariant_does_not_make_a_role_unclear(name):
    file = write("Boss hands_over, Hand judges")

    assert classes_of(Scenario(protocol=f"{file}:{name}")) == "boss=Boss hand=Hand"


def test_a_neighbour_does_not_hide_that_two_classes_answer_each_other():
    with pytest.raises(ScenarioError):
        Scenario(protocol=f"{write('Boss pings, Hand pongs, Paxos decides')}:Boss")


def test_an_object_runs_without_its_unrelated_neighbours():
    module = import_module(Path(write("Raft listens, Gossip greets")).stem)

    assert classes_of(Scenario(protocol=module.Gossip)) == "node=Gossip"


def test_a_file_does_not_run_the_variants_of_a_protocol_as_its_roles():
    file = write("Paxos decides, Fast(Paxos) decides, Cheap(Paxos) decides")

    assert_refuses("name one", in_process("run", file))
    assert classes_of(Scenario(protocol=f"{file}:Fast")) == "node=Fast"


@pytest.mark.parametrize("base", ["helps", "checks", "learns"])
def test_roles_may_share_a_base_class(base):
    file = write(f"Base {base}, Acceptor(Base) helps, Leader(Base) learns, Replica(Base) serves")

    assert classes_of(Scenario(protocol=file)) == "acceptor=Acceptor leader=Leader replica=Replica"


@pytest.mark.parametrize(("base", "are_roles"), [("helps", True), ("serves", False)])
def test_two_subclasses_of_an_imported_class_are_roles_unless_it_is_a_protocol(base, are_roles):
    file = write("Boss(Base) serves, Hand(Base) helps", imports=write(f"Base {base}"))

    assert ("cannot choose" in in_process("run", file)[2]) != are_roles


def test_roles_without_clients_may_share_a_base_class_with_checks():
    roles = "Boss(Base) greets, Hand(Base) waits"
    file = write(f"Judged checks, Base(Judged) learns, {roles}")

    assert classes_of(Scenario(protocol=file)) == "boss=Boss hand=Hand"


def test_a_file_runs_its_dict_of_groups_if_that_lists_all_its_classes():
    roles = "Boss serves, Worker helps, Auditor helps"
    end = "GROUPS = {'top': Boss, 'hand': Worker, 'eye': Auditor}"

    assert (
        classes_of(Scenario(protocol=write(roles, end=end))) == "top=Boss hand=Worker eye=Auditor"
    )


@pytest.mark.parametrize(
    ("value", "expected"),
    [("{'top': Boss, 'hand': Mine}", "top=Boss hand=Mine"), ("Boss", "node=Boss")],
)
def test_a_file_runs_its_protocol_whatever_else_it_defines(value, expected):
    classes = "Boss serves, Worker helps, Mine(Worker) helps, Zab serves"

    assert classes_of(Scenario(protocol=write(classes, end=f"PROTOCOL = {value}"))) == expected


def test_an_imported_protocol_does_not_hide_the_variant_in_a_file():
    original = write("Boss serves, Worker serves", end="PROTOCOL = {'top': Boss, 'hand': Worker}")
    file = write("Mine(Worker) helps", imports=original)

    assert classes_of(Scenario(protocol=file)) == "top=Boss hand=Mine"


def test_two_whole_protocols_in_a_file_do_not_run_as_one_cluster():
    assert_refuses("name one", in_process("run", write("Raft serves, Zab serves")))


def test_a_dict_of_alternatives_draws_in_no_other_class():
    file = write("Raft serves, Zab serves", end="BY_NAME = {'raft': Raft, 'zab': Zab}")

    assert classes_of(Scenario(protocol=f"{file}:Raft")) == "node=Raft"


def test_a_dict_gives_the_groups_the_names_that_the_code_uses():
    file = write("Boss asks, Hand helps", end="GROUPS = {'boss': Boss, 'worker': Hand}")

    assert classes_of(Scenario(protocol=file)) == "boss=Boss worker=Hand"


def test_classes_that_a_function_makes_have_no_roles_beside_them():
    source = "def make():\n class Base(Node): ...\n class Mine(Base): ...\n return Mine"
    Path("makes_nodes.py").write_text(f"from paxos_des import Node\n{source}")

    assert classes_of(Scenario(protocol=import_module("makes_nodes").make())) == "node=Mine"


def test_a_dict_of_groups_says_which_role_a_subclass_replaces():
    original = Path(write("Boss serves, Worker helps, Auditor helps"))
    original.write_text(original.read_text() + "GROUPS = {'top': Boss, 'hand': Worker}")
    file = write("Mine(Worker) helps", imports=original.name)

    assert classes_of(Scenario(protocol=file)) == "top=Boss hand=Mine"


def test_the_group_node_runs_the_class_alone():
    file = write("Mine(Leader) helps", imports=write(PAXOS))

    names = (f"node={file}:Mine", f"node={Path(file).resolve()}:Mine")
    for protocol in (*names, {"node": import_module(Path(file).stem).Mine}):
        assert classes_of(Scenario(protocol=protocol)) == "node=Mine"


def test_a_number_of_nodes_runs_the_class_alone():
    file = write("Mine(Leader) helps", imports=write(PAXOS))
    alone = Scenario(protocol=file, nodes=2)
    same = (
        as_scenario("own", protocol=file, settings=["nodes=2"]),
        Scenario.from_dict(alone.to_dict(), where="saved"),
        alone.replace(protocol=alone.protocol),
        Scenario(protocol=file).replace(nodes=2),
        Scenario(nodes=2).replace(protocol=file),
    )

    assert {classes_of(one) for one in (alone, *same)} == {"node=Mine"}
    assert eval(repr(alone)) == alone  # noqa: S307


def test_a_sweep_over_numbers_of_nodes_runs_the_class_alone_too():
    file = write("Mine(Leader) helps", imports=write(PAXOS))
    options = "--vary=nodes=1,2", "--replications=1", "--quick", "--jobs=1", "--json"

    _, printed, _ = in_process("sweep", "--protocol", file, *options)

    assert json.loads(printed)["runs"] == 2


def test_a_failure_of_a_variant_in_another_directory_replays_and_takes_a_fix():
    Path("inner").mkdir()
    original = Path(write("Acceptor helps, Leader serves", folder="inner")).name
    buggy = write("Mine(Acceptor) fails", imports=original, folder="inner")
    fixed = write("Mine(Acceptor) helps", imports=original, folder="inner")

    assert in_process("run", buggy, "--save", "saved.json")[0] == 1
    assert f"inner/{original}:Leader" in json.loads(Path("saved.json").read_text())["protocol"]
    assert in_process("replay", "saved.json")[0] == 1
    assert in_process("replay", "saved.json", "--exact", "--protocol", fixed)[0] == 0


def test_roles_lose_a_shared_suffix_if_their_addresses_do():
    file = write("BossServer asks, WorkerServer helps")

    assert classes_of(Scenario(protocol=file)) == "boss=BossServer worker=WorkerServer"
