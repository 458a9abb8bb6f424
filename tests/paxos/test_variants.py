"""`safety` tells a safe variant from an unsafe one, wherever checks are named."""

import json
import re
import shlex
from dataclasses import dataclass
from unittest.mock import patch

import pytest
from hypothesis import given, settings
from pages import DOCS, blocks, type_all
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.checks.suite import CLASSIC, LAWS
from paxos_des.errors import InputError
from paxos_des.paxos import (
    Accepted,
    Acceptor,
    BasicProposer,
    Leader,
    Prepare,
    Promise,
    StableProposer,
)
from paxos_des.paxos.view.ballot_reader import BallotReader
from paxos_des.search import Failure, fuzz
from paxos_des.search.failures.failure import checks_for_fix
from paxos_des.search.failures.tokens import failure_of, token_of
from paxos_des.search.fuzzing.safety_search import judge_by_safety
from paxos_des.testing import ClusterMachine, LiveCluster, SafetyViolation, assert_safe, runs

SAFE, UNSAFE = "copies.py:Copies", "copies.py:CopiesInNewBallot"
SAFETY = ("safety",)
DUEL = ("duel", "--set", "phase1=stable", "--set", "drop=0.2")


@pytest.fixture(autouse=True)
def copies(tmp_path, monkeypatch):
    """Work in a folder with the two variants of the guide."""
    (tmp_path / "copies.py").write_text(blocks("python", DOCS["variants.md"])[0], encoding="utf-8")
    monkeypatch.chdir(tmp_path)


def duel(protocol):
    return Scenario.named("duel").replace(protocol=protocol, phase1="stable", drop=0.2)


def unsafe_run():
    runs = (simulate(duel(UNSAFE), seed=seed, checks=SAFETY) for seed in range(300))
    return next(run for run in runs if run.violations)


def test_safety_has_the_outcomes_and_the_laws_but_no_classic_rule_and_no_deadline():
    checks = set(simulate("duel", checks=SAFETY).checks)

    assert checks >= {"agreement", "chosen-once", "linearizability", "no-exceptions", *LAWS}
    assert checks.isdisjoint((*CLASSIC, "liveness"))
    assert set(simulate("duel", checks=(*SAFETY, "liveness")).checks) == {*checks, "liveness"}
    assert set(simulate("duel").verdicts).isdisjoint(LAWS)


def test_the_checks_do_not_change_a_correct_run():
    assert simulate("duel", checks=SAFETY).digest == simulate("duel").digest


def test_a_misspelt_name_suggests_safety():
    with pytest.raises(InputError, match="did you mean 'safety'"):
        simulate("duel", checks=("saftey",))


def holds(_):
    pass


def safety(_):
    raise ValueError


def true_promises(_):
    raise ValueError


@pytest.mark.parametrize("base", [Node, Acceptor])
@pytest.mark.parametrize(("invariant", "name"), [(safety, "safety"), (true_promises, LAWS[1])])
def test_an_invariant_keeps_its_name_and_its_meaning(base, invariant, name):
    protocol = type("Mine", (base,), {"invariants": [holds, invariant]})
    run = simulate(Scenario(protocol=protocol), checks=(name,))

    assert (run.checks, run.first_violation.check) == ((name,), name)
    assert simulate(Scenario(protocol=protocol), checks=SAFETY).first_violation.check == name


def test_a_protocol_of_ones_own_has_no_laws():
    protocol = type("Mine", (Node,), {"invariants": [holds]})

    assert set(simulate(Scenario(protocol=protocol), checks=SAFETY).checks) == {
        "agreement", "stable-history", "linearizability", "something-chosen", "no-exceptions",
        "holds",
    }  # fmt: skip


def test_a_saved_trace_gets_the_laws_of_its_run():
    run = unsafe_run()
    run.trace.save("run.jsonl")
    code, printed, _ = in_process("check", "run.jsonl", "--json")

    assert (code, json.loads(printed)["verdicts"]) == (1, run.verdicts)
    assert json.loads(printed)["violations"][0]["message"] == run.first_violation.message


def test_the_explanation_shows_both_proposals_and_no_classic_rule():
    run = unsafe_run()
    violation = run.violations[0]
    sent = [one["message"] for one in violation.entries if one["event"] == "send"]
    text = Failure.of(run.scenario, run.schedule, "safety").explain()

    assert violation.check == "safe-proposals"
    assert len({str(one["value"]) for one in sent if one["type"] == "Accept"}) == 2
    assert text.count("sends Accept(") >= 2
    assert "First broken rule" not in text


def test_a_fix_is_judged_by_the_checks_that_have_found_the_failure():
    run = unsafe_run()
    run.save("found.json")
    of_law = Failure.load("found.json")
    classic = Failure.of(run.scenario, run.schedule, "proposals")

    for failure in (of_law, failure_of(token_of(of_law, 10**6))):
        assert failure.found["checks"] == "safety"
        assert set(checks_for_fix(failure)) & {*CLASSIC, *LAWS} == set(LAWS)
    assert set(checks_for_fix(classic)) & {*CLASSIC, *LAWS} == set(CLASSIC)


@pytest.mark.usefixtures("few_similar_runs")
def test_a_fix_that_departs_from_classic_paxos_turns_a_failure_of_safety_green():
    unsafe_run().save("found.json")

    assert in_process("replay", "found.json")[0] == 1
    code, printed, _ = in_process("replay", "found.json", "--protocol", SAFE)
    assert (code, "--check safety --max-seconds" in printed) == (0, True)


def test_the_replay_of_a_classic_failure_names_safety():
    simulate(duel(SAFE), seed=0).save("found.json")
    code, printed, _ = in_process("replay", "found.json")

    assert (code, "--check safety --max-seconds" in printed) == (1, True)


class ForgetsVotes(Acceptor):
    def _on_prepare(self, sender, prepare):
        self.votes.clear()
        super()._on_prepare(sender, prepare)

    def _on_prepare_all(self, sender, prepare):
        self.votes.clear()
        super()._on_prepare_all(sender, prepare)


def test_a_failing_run_that_breaks_a_law_needs_no_second_search():
    limits = {"protocol": ForgetsVotes, "seeds": 20, "max_failures": 1, "shrink": False}
    safety = fuzz(**limits).safety
    (bug,) = fuzz(checks=SAFETY, **limits).bugs

    assert (safety.check, safety.schedules) == ("true-promises", 0)
    assert (safety.seed, safety.message) == (bug.report.seed, bug.failure.message)


@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("checks", [(), ("--check", "safety")])
def test_a_run_that_breaks_a_law_is_the_whole_answer(checks):
    words = "fuzz", "--protocol", f"{__name__}:ForgetsVotes", "--max-failures", "1", "--jobs", "1"
    words += "--out", "found", *checks
    printed = in_process(*words)[1]
    document = json.loads(in_process(*words, "--json")[1])
    file = document["failures"][0]["file"]
    failure = Failure.load(file)
    law = simulate(failure.scenario, schedule=failure.schedule, checks=SAFETY).first_violation.check
    rule = "" if checks else f" as well as the classic Paxos rule '{failure.check}'"

    assert printed.splitlines()[2:5] == [
        f"The change is unsafe: the run below violates the safety invariant '{law}'{rule}.",
        "",
        str(failure.violation),
    ]
    assert "paxos-des fuzz" not in printed + in_process("replay", file)[1]
    assert not re.search(r"(?m)^(cluster|behaviours|varied|never \w+|not tried)  ", printed)
    assert all(document[key] for key in ("cluster", "behaviours", "varied"))


def test_a_failure_is_judged_by_safety_only_up_to_its_own_violation():
    run = simulate(duel(SAFE), seed=0)
    failure = Failure.of(run.scenario, run.schedule, "ballots")
    with patch.object(Acceptor, "send", autospec=True, side_effect=Acceptor.send) as send:
        failure.replay("nothing")
        count = send.call_count
        assert judge_by_safety(failure) is None

    assert send.call_count == 2 * count > 0


def test_a_change_is_not_blamed_for_what_a_setting_may_cause():
    report = fuzz(duel(ForgetsVotes), 300, checks=["chosen-once"], max_failures=1, shrink=False)

    assert (report.verdict, report.about_safety) == ("violated", None)


class DeletesPromiseFirst(Acceptor):
    def _on_accept(self, sender, accept):
        if accept.ballot >= self._promised_ballot(accept.slot):
            self.promises.pop(accept.slot, None)
        super()._on_accept(sender, accept)


@pytest.mark.unbudgeted("fixed bug")
def test_a_lost_promise_is_not_excused_because_no_law_has_noticed_it():
    # Each search is too short for a safety invariant to fail too, and most find nothing.
    searches = (range(first, first + 45) for first in range(500, 3_000, 100))
    reports = (fuzz(protocol=DeletesPromiseFirst, seeds=seeds, shrink=False) for seeds in searches)

    report = next(report for report in reports if report.bugs)

    assert (report.bugs[0].failure.check, report.safety.verdict) == ("durability", "ok")
    assert "which is a bug unless" in report.about_safety


def search(protocol, *options):
    words = ["--protocol", protocol, "--jobs", "1", "--max-failures", "1", "--no-shrink"]
    return in_process("fuzz", *DUEL, *words, *options)


@pytest.mark.usefixtures("no_fresh_process")
def test_fuzz_begins_with_the_law_and_its_command_shows_that_violation():
    code, printed, _ = search(UNSAFE, "--seeds", "100", "--out", "found")
    _, _, verdict, _, command, *_ = printed.splitlines()
    again = json.loads(in_process(*shlex.split(command)[1:], "--no-shrink", "--json")[1])

    assert code == 1
    (failure,) = again["failures"]
    assert (
        verdict == f"The change is unsafe: it violates the safety invariant {failure['check']!r}."
    )
    assert (failure["what"] in printed, printed.count("--check safety")) == (False, 1)
    assert failure["file"].startswith("found-2")
    assert "found/proposals-" in printed.replace("\\", "/")


def test_fuzz_says_that_a_safe_change_departs_and_how_to_test_it():
    code, printed, _ = search(SAFE, "--seeds", "7")
    departs = "The change departs from classic Paxos (the 'ballots' rule)"
    options = "--check safety --seeds 1000 --max-failures 1"

    assert code == 1
    assert printed.splitlines()[2:5] == [
        f"{departs}, but no safety invariant was violated in 7 schedules, too few to call it safe.",
        "If that is intended, test only its safety:",
        f"  paxos-des fuzz {' '.join(DUEL)} --protocol {SAFE} {options}",
    ]
    assert search(SAFE, "--seeds", "7", "--check", "safety")[0] == 0


@pytest.mark.unbudgeted("main use")
def test_a_continued_search_tries_only_the_further_seeds_with_safety(tmp_path):
    command = f"paxos-des fuzz --protocol {SAFE} --max-failures 1 --no-shrink --jobs 1"
    command += " --out found --seeds"
    type_all(f"```console\n$ {command} 4\n$ {command} 7\n$ {command} 7\n```", tmp_path)
    lines = map(json.loads, (tmp_path / "found/journal.jsonl").read_bytes().splitlines())
    counts = [line["schedules"] for line in lines if line.get("line") == "safety"]

    assert counts == sorted(set(counts))
    assert {4, 7} <= set(counts)


@pytest.mark.usefixtures("seconds_are_schedules")
def test_the_search_with_safety_ends_with_the_time_of_the_user():
    report = fuzz(protocol=SAFE, max_seconds=30, max_failures=1, shrink=False)

    assert 0 < report.safety.schedules <= 30 - report.schedules
    assert (report.verdict, report.safety.verdict) == ("violated", "ok")


@pytest.mark.parametrize(
    ("protocol", "checks"), [(SAFE, {"checks": ["ballots"]}), ("accept-below-promise", {})]
)
def test_there_is_no_second_search_for_named_checks_or_a_built_in_bug(protocol, checks):
    report = fuzz(protocol=protocol, seeds=3, max_failures=1, shrink=False, **checks)

    assert (report.bugs[0].failure.check in CLASSIC, report.safety) == (True, None)


def test_hypothesis_takes_the_checks():
    def drawn(protocol, examples, **checks):
        test = given(runs(duel(protocol), **checks))(lambda run: assert_safe(run))  # noqa: PLW0108 - `given` needs a new function
        settings(max_examples=examples)(test)()

    drawn(SAFE, 10, checks=SAFETY)
    with pytest.raises(SafetyViolation) as caught:
        drawn(UNSAFE, 100, checks=SAFETY)
    assert caught.value.violation.check in ("safe-proposals", "chosen-once")
    assert caught.value.failure.found["checks"] == "safety"


def test_a_live_cluster_and_a_machine_take_the_checks():
    class Machine(ClusterMachine):
        scenario, selected_checks = duel(SAFE), SAFETY

    classic, machine = LiveCluster(duel(SAFE), seed=0), Machine()
    machine.seed = 0
    machine.start()
    for cluster in (classic, machine.cluster):
        cluster.advance(200_000)

    assert [one.check for one in classic.violations] == ["ballots"]
    assert (machine.cluster.violations, machine.cluster.to_run().violations) == ((), ())


@dataclass(frozen=True)
class Commit:
    slot: int
    value: object


class TellsOwner(Acceptor):
    def send(self, to, message):
        super().send(
            f"leader-{message.ballot.leader}" if type(message) is Accepted else to, message
        )


class Commits(Leader):
    def _on_learned(self, learned):
        super()._on_learned(learned)
        self.send(self.peers, Commit(learned.slot, learned.value))

    def on_message(self, sender, message):
        if type(message) is Commit:
            self.learn(message.slot, message.value, sender)
        else:
            super().on_message(sender, message)


def test_a_leader_is_told_a_decision_with_one_call():
    protocol = {"acceptor": TellsOwner, "leader": Commits}
    keys = {"requests": 10, "state_machine": "kv", "duplicate": 0.3, "stop_when": "learned"}
    run = simulate(Scenario(protocol=protocol, leaders=2, **keys), seed=1)
    told = [one for one in run.trace if one["event"] == "learn" and one.get("from")]

    assert run.ok
    assert sorted(one["slot"] for one in told) == list(range(10))
    assert run.leader_histories["leader-0"] == run.leader_histories["leader-1"]


class PromisesNextSlot(Acceptor):
    def _on_accept(self, sender, accept):
        super()._on_accept(sender, accept)
        self._on_prepare(sender, Prepare(accept.ballot, slot=accept.slot + 1))


class IgnoresSlotPromises(Leader):
    def on_message(self, sender, message):
        if type(message) is not Promise or message.slot is None:
            super().on_message(sender, message)


def test_a_promise_for_one_slot_does_not_hide_the_phase_1_for_all():
    protocol = {"acceptor": PromisesNextSlot, "leader": IgnoresSlotPromises}

    assert simulate(Scenario(protocol=protocol, requests=3, max_in_flight=1)).ok


class ReportsLaterSlots(Acceptor):
    def _on_prepare_all(self, sender, prepare):
        super()._on_prepare_all(sender, Prepare(prepare.ballot, from_slot=prepare.from_slot + 1))


def test_a_promise_counts_only_for_the_slots_that_it_reports():
    violation = simulate(Scenario(protocol=ReportsLaterSlots, requests=1)).first_violation

    assert violation.check == "proposals"
    assert violation.message.endswith("had reported only the votes of later slots")


@pytest.mark.parametrize("phase1", ["stable", "per-slot"])
def test_a_leader_that_replaces_both_proposers_gets_no_warning(phase1, recwarn):
    class Mine(Leader):
        def __init__(self, *arguments, **options):
            basic, stable = (type("Own", (one,), {}) for one in (BasicProposer, StableProposer))
            super().__init__(*arguments, per_slot=basic, stable=stable, **options)

    assert simulate(Scenario(protocol=Mine, phase1=phase1, requests=1)).ok
    assert not recwarn


class Hints(Acceptor):
    def on_start(self):
        self.send(self.leaders, Commit(0, None))


class AsksAcceptors(Leader):
    def on_start(self):
        self.send("acceptor-0", Commit(0, None))


@pytest.mark.parametrize(("protocol", "role"), [(Hints, "Leader"), (AsksAcceptors, "Acceptor")])
def test_a_message_that_a_role_does_not_know_gets_a_sentence(protocol, role):
    message = simulate(Scenario(protocol=protocol)).first_violation.message

    assert f"the built-in {role} does not handle Commit." in message
    assert "--protocol acceptor=FILE.py:MyAcceptor,leader=FILE.py:MyLeader" in message


def test_two_classes_without_their_groups_are_told_how_to_name_them():
    code, _, told = in_process("run", "--protocol", "copies.py:Copies,MyAcceptor")

    assert (code, "acceptor=copies.py:A,leader=copies.py:B" in told) == (2, True)


@pytest.mark.parametrize(("role", "item"), [(Acceptor, "votes"), (Leader, "reserved_round")])
def test_init_reads_what_the_disk_has_kept(role, item):
    seen = []

    class Probe(role):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            self.at_init, self.helper = repr(self.storage.get(item)), Node()

        def on_restart(self):
            seen.append((self.at_init, repr(self.storage[item]), dict(self.helper.storage)))
            super().on_restart()

    crash = {"at": "50ms", "crash": f"{role.__name__.lower()}-0", "duration": "1ms"}
    until = {"stop_when": "horizon", "horizon": "60ms"}
    simulate(Scenario(protocol=Probe, leaders=1, requests=1, disks="on", faults=[crash], **until))

    ((at_init, at_restart, of_helper),) = seen
    assert at_init == at_restart != "{}"
    assert of_helper == {}


def test_a_late_prepare_does_not_replace_a_vote_in_the_table():
    vote = {"type": "Voted", "slot": 0, "ballot": [1, 0], "value": "noop"}
    promise = {"type": "Promised", "slot": 0, "ballot": [1, 0]}
    entries = [
        {
            "index": at,
            "time_us": 0,
            "event": "durable",
            "node": "acceptor-0",
            "item": item,
            "value": it,
        }
        for at, (item, it) in enumerate((("votes", vote), ("promises", promise)))
    ]
    reader = BallotReader(Scenario(), entries)
    for row, entry in enumerate(entries):
        reader._read_write(row, entry)

    assert [kind for _, _, _, kind, _ in reader.tables[0].cells] == ["vote"]
