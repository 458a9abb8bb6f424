"""The order of keys in JSON means nothing: in failures, tokens and traces."""

import json
from dataclasses import dataclass

import pytest
from shell import assert_refuses, in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search.failures import Failure, tokens
from paxos_des.search.failures.edits import checksum_of
from paxos_des.sim.choices import Random


def shuffled(value, random):
    if isinstance(value, dict):
        return {key: shuffled(value[key], random) for key in random.shuffled([*value])}
    return [shuffled(item, random) for item in value] if isinstance(value, list) else value


@dataclass(frozen=True)
class Note:
    zone: int
    name: str
    table: dict
    type: str = "note"


class Gossip(Node):
    def on_start(self):
        self.set_timer(("tick", 1), 0.02, 0.1)

    def on_timer(self, _):
        assert self.now < 0.5, "late"
        self.send(self.nodes, Note(self.random.randrange(3), self.name, {"b": 1, "a": 2}))
        self.on_start()

    def on_message(self, sender, message):
        self.storage[sender] = message.zone
        self.learned(0, message.table)


GOSSIP = Scenario(
    protocol={"west": Gossip, "east": Gossip},
    nodes={"west": 2, "east": 1},
    latency_matrix={"Rome": {"Oslo": "30ms"}, "Oslo": {"Rome": "20ms"}},
    regions={"west-1": "Oslo", "*": "Rome", "west-0": "Oslo"},
    links=[{"from": "east-*", "to": "*", "delay": "uniform 1ms 9ms", "duplicate": 0.3}],
    clocks=[{"node": "west-0", "rate": 1.1, "offset": "1ms"}],
    faults=[{"at": "90ms", "cut": ["west-0", "west-1"], "ways": "both", "duration": "50ms"}],
    random_failures=[
        {"node": "east-0", "time_to_failure": "uniform 100ms 300ms", "time_to_repair": "9ms"}
    ],
    nemesis={"kinds": "swarm", "every": "100ms", "until": "400ms"},
    fsync="uniform 1ms 2ms",
    pump="adversarial",
    pump_wait="5ms",
    drop=0.2,
)


def assert_same_run(failure, other):
    run = other.replay()
    assert (run.digest, run.unused_overrides) == (failure.digest, ())
    assert run.overrides == other.schedule  # matched by their fields, not by their numbers


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("step", [8, 1])
def test_the_failures_of_mutants_replay_in_any_order(step):
    for name in list(MUTANTS)[::step]:
        failure = Failure.load(saved_schedule(name))
        assert_same_run(
            failure, Failure.from_dict(shuffled(failure.to_dict(), Random(0, name)), name)
        )


@pytest.mark.parametrize("seed", range(4))
def test_a_failure_with_all_kinds_of_table_and_its_token_replay_in_any_order(seed, monkeypatch):
    monkeypatch.setattr(tokens, "TOKEN_MAX", 10**6)
    failure = Failure.of(GOSSIP, simulate(GOSSIP, seed=seed).schedule, "no-exceptions")
    assert "late" in failure.message
    other = Failure.from_dict(shuffled(failure.to_dict(), Random(seed, "keys")), "file")

    assert_same_run(failure, other)
    assert_same_run(failure, tokens.failure_of(tokens.token_of(other)))
    assert other.replay().override_numbers == failure.numbers


def test_overrides_fit_by_their_numbers_in_any_order():
    duel = Failure.load(saved_schedule("volatile-vote"))
    duel = Failure.of(duel.scenario, duel.schedule, duel.check)
    document = duel.to_dict()
    for override in document["schedule"]:
        if "type" in override["key"]["what"]:
            override["key"]["what"]["a_removed_field"] = 1
    document["checksum"] = checksum_of(document)  # as if earlier code had saved it
    document = json.loads(json.dumps(document, sort_keys=True))

    assert Failure.from_dict(document, "file").replay().digest == duel.digest


def test_two_overrides_of_one_choice_are_refused_in_any_order(tmp_path):
    document = json.loads(saved_schedule("ignores-accepted-values").read_text())
    document["schedule"].append(json.loads(json.dumps(document["schedule"][0], sort_keys=True)))
    (tmp_path / "it.json").write_text(json.dumps(document))

    assert_refuses("a key of its own", in_process("replay", str(tmp_path / "it.json")))


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("name", ["gossip", "volatile-vote"])
def test_a_trace_is_checked_and_shown_in_any_order(name, tmp_path):
    run = simulate(GOSSIP) if name == "gossip" else Failure.load(saved_schedule(name)).replay()
    file, random = tmp_path / "trace.jsonl", Random(0, "keys")
    run.trace.save(file)
    before = json.loads(in_process("check", str(file), "--json")[1])
    lines = [shuffled(json.loads(line), random) for line in file.read_text().splitlines()]
    file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))

    after = json.loads(in_process("check", str(file), "--json")[1])
    assert after | {"digest": ""} == before | {"digest": ""}  # it is the hash of the file's lines
    assert in_process("show", str(file))[0] == 0
    assert in_process("show", str(file), "--html", str(tmp_path / "page.html"))[0] == 0
