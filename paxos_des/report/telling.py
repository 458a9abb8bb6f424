"""Simulates a run again, to tell its story."""

import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.narrator import Narrator
from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import raise_if_from_outside
from paxos_des.report.steps.call_recorder import NO_ATTENTION, Attention, CallRecorder, stop_early
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.recorder import Recorder
from paxos_des.report.story.story import Story
from paxos_des.report.timeline import FAULTS, SENDS
from paxos_des.report.value_text import words_of_violation
from paxos_des.report.view import view_of
from paxos_des.report.vote_words import report_in
from paxos_des.report.wording import Entry
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import limit_trace


def tell(
    run: Run,
    schedule: Sequence[Any] | None = None,
    until_us: int | None = None,
    *,
    attention: Attention = NO_ATTENTION,
    from_us: int = 0,
    scenario: Scenario | None = None,
) -> Story:
    """Simulate a run again: with another schedule or scenario if given, and up to a certain time if
    the verdict allows it. With `from_us`, it has the states of nodes from then up to the violation.
    """
    violation, checks = run.first_violation, run.checks
    view = view_of(run.scenario)
    recorder = view.recorder(attention=attention)
    # A law says more than the first classic rule that is broken, which may be harmless.
    laws = run.scenario.definition.laws
    if violation is not None and violation.check not in laws and run._selected != checks:
        recorder.checks = run._selected
    recorder.from_us, recorder.named = from_us, words_of_violation(violation)
    if violation is not None:
        recorder.judged_us = violation.time_us
    if until_us is None and violation is None:
        checks = ()  # it is known to pass them
    elif until_us is not None and violation is not None:
        checks = (violation.check,)
    is_final = any(is_final_check(run.scenario, check, violation) for check in checks)

    def extend(cluster: Cluster) -> None:
        recorder.watch(cluster)
        if until_us is not None and not is_final:
            cluster.env.call_at(until_us, stop_early, cluster)

    again = _simulate(run, checks, extend, attention, schedule=schedule, scenario=scenario)
    again._selected = run._selected
    if schedule is None:
        again._doubt = run._doubt  # a repetition lacks the checks and warnings that caused it
    return Story(again, recorder, view.wording, view.reader, until_us)


def outline_of(run: Run) -> Story:
    """Return a story without messages, timers and steps. It is read from the trace alone, and is
    enough for the summary of a passing run without overrides.
    """
    view = view_of(run.scenario)
    recorder = Recorder()
    recorder.narrator = Narrator(run.scenario.shifted(run.fault_offset_us))
    return Story(run, recorder, view.wording, view.reader, entries=_outline(run))


def _outline(run: Run) -> Iterator[Entry]:
    fault_us = None  # the time of a fault whose row can still get effects
    for entry in run.trace:
        if entry["event"] in FAULTS:
            fault_us = entry["time_us"]
        if _is_in_outline(entry):
            yield entry
        elif entry["time_us"] == fault_us and entry["event"] not in SENDS:
            # A message ends that row. Its content is not kept, so a timer stands in for it.
            yield {**entry, "event": "timer", "timer": ""} if "message_id" in entry else entry


def _is_in_outline(entry: Entry) -> bool:
    if entry["event"] == "drop":
        return bool(entry["reason"] == "loss")
    if entry["event"] == "emit":
        return report_in(entry) is not None
    return entry["event"] not in (*SENDS, "deliver", "timer", "apply", "phase1-complete")


def record_again(run: Run, attention: Attention) -> list[HandlerCall]:
    """Simulate a run again, and return only its steps."""
    recorder = CallRecorder(attention)
    with quiet_nodes():
        _simulate(run, run.checks if run.first_violation else (), recorder.watch, attention)
    return recorder.calls


def _simulate(
    run: Run,
    checks: Sequence[str],
    watch: Callable[[Cluster], object],
    attention: Attention,
    *,
    schedule: Sequence[Any] | None = None,
    scenario: Scenario | None = None,
) -> Run:
    watchers = [watch]

    def extend(cluster: Cluster) -> None:
        limit_trace(cluster)
        if run.extend is not None:
            run.extend(cluster)
        if watchers:  # a second cluster only confirms a lost write
            watchers.pop()(cluster)

    # The tracer of coverage.py pairs calls with returns, so it has to stop and go on in one frame.
    tracer = sys.gettrace()
    if attention.code is not None:
        sys.settrace(None)
    try:
        return simulate(
            scenario or run.scenario,
            seed=run.seed,
            schedule=run.overrides if schedule is None else schedule,
            record="trace",
            checks=checks,
            extend=extend,
        )
    finally:
        if attention.code is not None:
            sys.settrace(tracer)


def try_to_tell(
    run: Run, attention: Attention = NO_ATTENTION, from_us: int = 0, until_us: int | None = None
) -> Story | None:
    """Return the story of a run; None if it cannot be told, or is that of another run."""
    try:
        with quiet_nodes():
            story = tell(run, None, until_us, attention=attention, from_us=from_us)
    except Exception as error:  # noqa: BLE001 - a text without it is better than nothing
        raise_if_from_outside(error)
        return None
    return story if outcome_of(story.run)[0] == outcome_of(run)[0] else None


def outcome_of(run: Run) -> tuple[object, object]:
    violation = run.first_violation
    return violation and (violation.check, violation.message, violation.time_us), run.stats
