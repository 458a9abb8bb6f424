"""A saved run keeps the rules that made it, and a new run has the corrected ones."""

import json
import re
import time
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import pytest
from shell import in_process

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.search import Failure, replay_failure, shrink
from paxos_des.search.failures.tokens import failure_of, token_of
from paxos_des.sweep import provenance_of, sweep


class Written(NamedTuple):
    pass


class Steady(Node):
    """Writes and sends at 1 ms and at 50 ms."""

    def on_start(self):
        self.set_timer("write", 0.001 if self.now == 0 else max(0.05 - self.now, 0.001))
        self.learned(0, self.value())

    def value(self):
        return "same"

    def on_timer(self, _):
        self.storage["written"] = self.now
        self.send(self.peers, Written())

    def on_message(self, sender, message):
        pass


class ChangesLate(Steady):
    def value(self):
        return "same" if self.now < 0.05 else "other"


class ChangesEarly(Steady):
    def value(self):
        return "same" if self.now == 0 else "other"


NEW = Scenario(
    protocol=ChangesLate, nodes=2, requests=0, fsync="1ms", horizon="200ms", stop_when="horizon",
    faults=[
        {"at": "0ms", "crash": "node-0", "when": "after-send", "duration": "100ms"},
        {"at": "10ms", "crash": "node-0", "when": "before-durable", "duration": "5ms"},
    ],
)  # fmt: skip
"""By the old rule, the second crash comes at 50 ms, long after its end."""
OLD = NEW.replace(crash_rules="v1")


def code(scenario, **more):
    """Return the run of an example as a release prints it that does not state `crash_rules`."""
    return simulate(scenario, schedule=[], checks=("agreement",), **more)


def as_of_version_0_3(failure):
    document = replace(failure, is_edited=None, found={"seed": 0}).to_dict()
    del document["scenario"]["crash_rules"], document["scenario"]["rules"]
    return document


@pytest.fixture
def old():
    return Failure.of(OLD, (), "agreement")


def test_new_runs_have_the_corrected_rule():
    runs = simulate(NEW, seed=1), simulate(NEW, schedule=[]), code(NEW.replace(crash_rules="v2"))

    assert [(run.verdict, run.scenario.crash_rules) for run in runs] == [("ok", "v2")] * 3
    assert Failure.of(NEW, (), "agreement") is None


def test_an_old_file_is_violated_shrunk_and_shared_until_its_bug_is_fixed(old):
    document = as_of_version_0_3(old)
    loaded = Failure.from_dict(document, "old")
    small = shrink(loaded).failure
    name = Scenario(protocol=Steady).protocol
    document["protocol"] = document["scenario"]["protocol"] = name

    assert loaded.replay().digest == failure_of(token_of(loaded, 10_000)).digest == old.digest
    assert replay_failure(Failure.from_dict(small.to_dict(), "small")).verdict == "violated"
    assert replay_failure(Failure.from_dict(document, "fixed")).verdict == "ok"


def test_an_old_file_still_fails_if_its_digest_has_changed(old):
    document = as_of_version_0_3(old) | {"digest": "0" * 64}

    assert Failure.from_dict(document, "old").replay().verdict == "violated"


def test_a_file_that_says_what_made_it_has_the_corrected_rule(old):
    document = as_of_version_0_3(old) | {"found": old.found}

    assert Failure.from_dict(document, "later").replay().verdict == "ok"


def test_an_old_example_is_violated_until_its_bug_is_fixed(old):
    fixed = code(NEW.replace(protocol=Steady))

    assert (code(NEW).verdict, code(NEW).digest) == ("violated", old.digest)
    assert (fixed.verdict, fixed.scenario.crash_rules) == ("ok", "v2")


def test_an_example_that_fits_both_rules_has_the_corrected_one():
    run = code(NEW.replace(protocol=ChangesEarly))

    assert (run.verdict, run.scenario.crash_rules) == ("violated", "v2")


@pytest.mark.parametrize("rules", ["v1", "v2"])
def test_the_code_of_a_run_states_its_rules(rules):
    scenario = OLD if rules == "v1" else NEW
    run = simulate(scenario, schedule=(), checks=("agreement",))

    again = eval(repr(run), {"Scenario": Scenario, "simulate": simulate})  # noqa: S307

    assert (again.digest, again.scenario.crash_rules) == (run.digest, rules)


def test_an_observer_sees_one_run():
    calls = []

    code(NEW, observe=lambda *_: calls.append("observe"))

    assert calls == ["observe"]


def test_an_old_trace_is_drawn(tmp_path):
    path = tmp_path / "old.jsonl"
    simulate(OLD, seed=1).trace.save(path)
    first, _, entries = path.read_text(encoding="utf-8").partition("\n")
    header = json.loads(first)
    del header["scenario"]["crash_rules"], header["scenario"]["rules"], header["made_with"]
    path.write_text(f"{json.dumps(header)}\n{entries}", encoding="utf-8")

    status, _, told = in_process("show", str(path), "--trust", "--svg", str(tmp_path / "old.svg"))

    assert status == 0, told


def test_whatever_is_saved_or_printed_records_only_the_number():
    run = simulate(NEW.replace(protocol=ChangesEarly), seed=1)
    failure = Failure.of(run.scenario, (), "agreement")
    table = sweep({}, "steady", replications=1, horizon="3s", requests=3)
    scenarios = (
        failure.to_dict()["scenario"],
        shrink(failure).failure.original.to_dict()["scenario"],
        run.trace.header.scenario,
        provenance_of(table)["scenario"],
    )

    for keys in scenarios:
        assert {key: keys[key] for key in keys if key.endswith("rules")} == {"rules": 4}
    assert "rules" in failure_of(token_of(failure)).scenario.given_keys
    for code in (repr(run), repr(failure.replay())):
        assert re.findall(r"\w*rules=\w+", code) == ["rules=4"]


@pytest.mark.parametrize("rules", [1, 2, 3])
def test_a_failure_with_the_number_is_read_without_a_run(rules, monkeypatch):
    failure = Failure.of(OLD.replace(rules=rules), (), "agreement")
    document, token = failure.to_dict(), token_of(failure)
    monkeypatch.delattr("paxos_des.cluster.run_record.Simulation")

    for loaded in (Failure.from_dict(document, "new"), failure_of(token)):
        assert (loaded.scenario, loaded.message) == (failure.scenario, failure.message)


def test_a_later_number_is_refused():
    with pytest.raises(InputError, match=r"rules: expected .* 4, got 5"):
        Scenario(rules=5)


def test_what_show_says_of_an_old_file(old, tmp_path, monkeypatch, snapshot):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "old.json").write_text(json.dumps(as_of_version_0_3(old)), encoding="utf-8")

    status, printed, _ = in_process("show", "old.json", "--trust")

    assert status == 0
    assert "crash_rules" in printed
    assert printed == snapshot


class Stamps(Program):
    """Correct, unless its clock stands still, as with `program_rules = "v1"`."""

    packages = ()

    def main(self):
        assert time.monotonic_ns() < time.monotonic_ns()


STAMPS = Scenario(protocol=Stamps, nodes=1, requests=0, horizon="10ms")


def test_an_example_does_not_fail_by_a_rule_that_correct_code_fails_by(snapshot):
    with pytest.warns(UserWarning, match="program_rules='v1'") as warned:
        run = simulate(STAMPS, schedule=[], checks=("no-exceptions",))

    assert (run.first_violation, run.scenario.program_rules) == (None, "v2")
    assert [str(one.message) for one in warned] == snapshot


def test_a_failure_that_needs_such_a_rule_says_how_to_judge_by_the_new_one():
    old = Failure.of(STAMPS.replace(program_rules="v1"), (), "no-exceptions")
    real = Failure.of(NEW.replace(protocol=ChangesEarly, default_random="same"), (), "agreement")

    assert [replay_failure(one).verdict for one in (old, real)] == ["violated"] * 2
    assert "--set program_rules=v2" in replay_failure(old).reason
    assert "--set" not in replay_failure(real).reason


class Counts(Program):
    """Correct, unless a plain crash loses what it has written, as with `power_loss_rules`."""

    packages = ()

    def main(self):
        assert self.now < 0.1 or Path("started").read_bytes()
        Path("started").write_bytes(b"yes" if self.now else b"")


def test_only_its_digest_gives_a_file_a_rule_that_correct_code_fails_by():
    scenario = STAMPS.replace(protocol=Counts, horizon="1s", faults=[
        {"at": "1ms", "power-loss": "node-0", "duration": "1ms"},
        {"at": "200ms", "crash": "node-0", "duration": "1ms"},
    ])  # fmt: skip
    old = Failure.of(scenario.replace(power_loss_rules="v1"), (), "no-exceptions")
    document = replace(old, is_edited=None, found={}).to_dict()
    del document["scenario"]["power_loss_rules"], document["scenario"]["rules"]
    document["digest"] = Failure.of(
        old.scenario.replace(program_rules="v1"), (), "no-exceptions"
    ).digest

    same, other = (
        Failure.from_dict(one, "old") for one in (document, document | {"digest": "0" * 64})
    )

    assert (same.scenario.power_loss_rules, same.replay().verdict) == ("v1", "violated")
    assert (other.scenario.power_loss_rules, other.replay().first_violation) == ("v2", None)
