"""One run has one reason: the check that cannot decide gives it, and each tool prints it."""

import json
import re
from collections import Counter
from itertools import count, product

import pytest
from drawn_commands import STRATEGIES, draw_scenario, draws, text_and_json
from hypothesis import given, settings
from hypothesis import strategies as st
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.cluster.idle_settings.watch import IdleSettings, SettingsWatch
from paxos_des.errors import NotSimulatedError
from paxos_des.search import Failure
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.sim.describe import format_duration
from paxos_des.testing import UntestedWarning, assert_safe, runs

pytestmark = pytest.mark.usefixtures("no_fresh_process")

NO_QUORUM = Scenario(
    acceptors=3, requests=3, failure_probability=0.9, liveness_deadline="1s", horizon="2s"
)
SEARCH = ("--jobs", 1, "--no-shrink", "--seeds")


def facts_of(run):
    """Return for each cause whether the trace allows it."""
    kinds = Counter(one.get("outcome") or one.get("action") or one["event"] for one in run.trace)
    is_open = kinds["invoke"] > kinds["ok"] + kinds["info"]
    is_down = kinds["fail"] > kinds["heal"] or kinds["crash"] > kinds["restart"]
    changes = ("fail", "heal", "crash", "restart", "nemesis", "invoke", "complete")
    last_us = max((one["time_us"] for one in run.trace if one["event"] in changes), default=0)
    is_early = run.stats.simulated_us < last_us + (run.scenario.liveness_deadline_us or 0)
    return {
        "no request is answered and nothing is learned, so there is nothing to check": (
            not kinds["ok"] and not kinds["learn"]
        ),
        "nothing is learned, so there is nothing to check": not kinds["learn"],
        "no quorum is left": is_down,
        "too few nodes run and reach each other": is_down,
        "the run ended before the faults did": (
            kinds["bounded"] > kinds["healed"] or kinds["crash"] > kinds["restart"]
        ),
        "the run ended before the deadline": is_early,
        "the run ended before the deadline of a request that may be stuck": is_early and is_open,
        "the run ended before the clients were done": (
            is_open or kinds["invoke"] < run.scenario.total_requests
        ),
        "a request was abandoned, and none got a response": kinds["info"] and not kinds["ok"],
        "a request was abandoned, and none got a response after the last fault": kinds["info"],
    }


def test_each_unknown_check_has_a_reason_that_is_true_of_the_trace():
    seen = set()
    for number in range(150):
        run = simulate(draw_scenario(number), seed=number, record="trace")

        assert list(run.reasons) == [name for name, one in run.verdicts.items() if one == "unknown"]
        for reason in run.reasons.values():
            seen.add(cause := re.split(r":| \(", reason)[0])
            assert facts_of(run)[cause], (run, reason)
            assert run.first_violation or reason in str(run)
    assert len(seen) >= 7, seen


@pytest.mark.sampled(every=2)
@pytest.mark.usefixtures("few_watched_steps")
@draws()
def test_run_prints_the_reasons_that_fuzz_prints(number):
    scenario, strategy = draw_scenario(number), ("--strategy", STRATEGIES[number % len(STRATEGIES)])

    searched, found = text_and_json("fuzz", scenario, *strategy, *SEARCH, "0:3")

    for one in found["reasons"]:
        text, run = text_and_json("run", scenario, *strategy, "--seed", one["seed"])
        assert run["reasons"][one["check"]] == one["reason"]
        assert f"{one['check']}: {one['reason']}" in text
        assert f"first with seed {one['seed']}: {one['reason']}" in searched
    assert {one["check"] for one in found["reasons"]} == found["undecided"].keys()


def unknown_run(number, is_wanted=bool):
    """Return a drawn run that is unknown."""
    drawn = (simulate(draw_scenario(one), seed=one) for one in count(number * 1_000))
    return next(run for run in drawn if run.verdict == "unknown" and is_wanted(run))


def own_reasons(run):
    names = run.scenario.definition.declared.eventually_names
    return {name: reason for name, reason in run.reasons.items() if name in names}


@draws()
def test_check_prints_the_reasons_of_the_run_that_made_a_trace(number, tmp_path):
    run = unknown_run(number)
    run.trace.save(file := str(tmp_path / "run.jsonl"))

    text = " ".join(in_process("check", file)[1].split())
    reasons = json.loads(in_process("check", file, "--json")[1])["reasons"]

    assert reasons.keys() == run.reasons.keys()
    for check, reason in reasons.items():
        assert f"{check}: {reason}" in text
        # A run may add what its nodes did instead.
        is_same = f"{run.reasons[check]}: ".startswith(f"{reason}: ")
        assert "`run` says" in reason if check in own_reasons(run) else is_same


@pytest.mark.sampled(every=2)
@draws()
def test_the_warning_about_eventually_has_the_reason_of_the_check(number):
    run = unknown_run(number, own_reasons)
    worker, parent = SettingsWatch(run.scenario), SettingsWatch(run.scenario)
    with worker.watching():
        simulate(run.scenario, seed=run.seed)
    parent.keep(worker.sentences)

    for watch, reason in product((worker, parent), own_reasons(run).values()):
        assert f"eventually has no effect: {reason}" in [
            one.text for one in IdleSettings([watch]).diagnostics()
        ]


def test_a_scheduler_gives_the_reasons_of_a_timed_run():
    scenario = Scenario(acceptors=3, failed_acceptors=2, requests=1, horizon="50ms")

    _, found = text_and_json("fuzz", scenario, "--strategy", "pct", *SEARCH, "0:1")

    assert {one["check"]: one["reason"] for one in found["reasons"]} == simulate(scenario).reasons


def test_fuzz_names_the_missing_quorum_also_from_its_journal(tmp_path):
    options = "--strategy", "random-delays", "--out", tmp_path, *SEARCH, "0:1"
    reason = simulate(NO_QUORUM).reasons["liveness"]

    text, continued = text_and_json("fuzz", NO_QUORUM, *options)

    assert reason.startswith("no quorum is left")
    assert reason in text
    assert (continued["before"], continued["reasons"][0]["reason"]) == (1, reason)


def test_a_journal_without_reasons_is_computed_again(tmp_path):
    options = "--strategy", "random-delays", "--out", tmp_path, *SEARCH, "0:1"
    _, before = text_and_json("fuzz", NO_QUORUM, *options)
    journal = tmp_path / "journal.jsonl"
    header, chunk = map(json.loads, journal.read_text().splitlines())
    header |= {"version": 8, "code": "that of version 0.4"}
    chunk["findings"] = [{"seed": 0, "undecided": ["liveness"]}]
    journal.write_text(f"{json.dumps(header)}\n{json.dumps(chunk)}\n")

    assert text_and_json("fuzz", NO_QUORUM, *options)[1]["reasons"] == before["reasons"]


def test_fuzz_counts_each_cause_apart():
    slow = {"from": "*", "to": "client-0", "delay": "800ms"}
    scenario = NO_QUORUM.replace(
        failure_probability=0.5, links=[slow], max_in_flight=1, horizon="1500ms"
    )
    done = (simulate(scenario, seed=seed) for seed in range(8))
    causes = Counter(one.partition(":")[0] for run in done for one in run.reasons.values())

    _, found = text_and_json("fuzz", scenario, "--strategy", "random-delays", *SEARCH, "0:8")

    assert {one["reason"].partition(":")[0]: one["schedules"] for one in found["reasons"]} == causes
    assert len(causes) > len(found["undecided"])


def test_the_run_is_decided_at_the_time_that_its_reason_names():
    scenario = Scenario(
        requests=1, drop=1, liveness_deadline="300ms", horizon="350ms",
        arrivals="open", interarrival_min="60ms", interarrival_max="60ms",
    )  # fmt: skip
    due_us = simulate(scenario.replace(horizon="1s")).first_violation.time_us

    assert simulate(scenario).reasons["liveness"].endswith(f"due at {format_duration(due_us)}")


def test_a_sweep_prints_the_reason_of_a_run(tmp_path):
    command = "sweep --vary failure_probability=0,1 --set liveness_deadline=1s --set acceptors=3"
    words = *command.split(), "--quick", "--seed", "5", "--jobs", "1", "--out", str(tmp_path)
    run = simulate(NO_QUORUM.replace(failure_probability=1))

    reason = json.loads(in_process(*words, "--json")[1])["reason"]

    assert "seed 5 with failure_probability=1" in reason
    assert all(one in reason for one in run.reasons.values())
    assert reason in " ".join(in_process(*words)[1].split())


@pytest.mark.sampled(every=5)
@draws()
def test_a_sweep_of_any_scenario_prints_the_reasons_of_its_run(number, tmp_path):
    run = unknown_run(number, lambda run: run.client_history)
    options = "--replications", 1, "--seed", run.seed, "--jobs", 1, "--out", tmp_path
    options += "--deadline", "1ms"

    text, found = text_and_json(
        "sweep", run.scenario, "--vary", f"drop={run.scenario.drop}", *options
    )

    assert all(one in found["reason"] and one in text for one in run.reasons.values())


@draws()
def test_a_replay_of_any_unknown_run_gives_the_reason_of_its_check(number):
    run = unknown_run(number)
    for check, reason in run.reasons.items():
        fixed = Failure(
            scenario=run.scenario, schedule=run.schedule, check=check, message="", time_us=0,
            digest=run.digest,
        )  # fmt: skip

        replayed = replay_failure(fixed.exactly())

        assert (replayed.verdict, reason in replayed.reason) == ("unknown", True), replayed.reason


@pytest.mark.parametrize("exact", [True, False])
def test_a_replay_gives_the_reason_of_its_run(exact, tmp_path):
    slow = Scenario(requests=1, delay="100ms", liveness_deadline="300ms", horizon="400ms")
    Failure.of(slow, (), "liveness").save(file := tmp_path / "slow.json")
    run = simulate(slow.replace(client_retries="off", request_timeout="1ms"), schedule=())
    options = ["--set", "client_retries=off", "--set", "request_timeout=1ms", *["--exact"] * exact]

    code, text, _ = in_process("replay", str(file), *options)

    assert code == 3
    assert run.reasons["liveness"] in " ".join(text.split())


@draws()
def test_a_property_fails_if_a_check_never_decides(number):
    run = unknown_run(number, lambda run: run.reasons.keys() - {"something-chosen"})

    @settings(max_examples=2)
    @given(st.integers())
    def passes(_):
        assert_safe(run)

    with pytest.warns(UntestedWarning) as warned, pytest.raises(NotSimulatedError):
        passes()

    said = " ".join(str(one.message) for one in warned)
    for check in run.reasons.keys() - {"something-chosen"}:  # which has a warning of its own
        assert run.reasons[check] in said


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("number", range(4))
def test_a_property_that_fails_notes_the_reason(number):
    reasons = []

    scenario = unknown_run(number).scenario.replace(faults=(), liveness_deadline="none")

    @given(runs(scenario.replace(horizon="1ms")))
    def fails(run):
        reasons[:] = run.reasons.values()
        assert not reasons

    with pytest.raises(AssertionError) as raised:
        fails()

    assert reasons
    assert all(one in " ".join(raised.value.__notes__) for one in reasons)
