"""Repeats a failed run, and finds the calls that explain it."""

from bisect import bisect
from collections import defaultdict
from contextlib import suppress
from itertools import chain, islice
from statistics import median

from paxos_des.checks.check import Violation
from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, NotReproducibleError
from paxos_des.report.differences import Update
from paxos_des.report.explanation import proof
from paxos_des.report.explanation.code_lines import CodeLine, protocol_files
from paxos_des.report.explanation.dependencies import is_decision, used_updates
from paxos_des.report.explanation.handler_calls import (
    CallRecorder,
    HandlerCall,
    LineFinder,
)
from paxos_des.report.explanation.oddities import Oddity, changed_code, oddities_of
from paxos_des.report.explanation.ranking import ranked_calls
from paxos_des.report.explanation.subject import Subject
from paxos_des.report.explanation.waits import ProcessWait, waits_at
from paxos_des.report.story.story import Story
from paxos_des.report.telling import try_to_tell
from paxos_des.sim.events import ErrorEvent

STEPS_MAX = 10
WATCHED_BEFORE, WATCHED_AFTER = 1_500, 500
"""Entries of the trace around each piece of evidence in which nodes are watched. A snapshot takes
as long as a node's state is large, so the time for all events would grow faster than the run."""


def watched_story(run: Run) -> "tuple[Story | None, Findings | None]":
    """Return the story of a run, if it can be repeated, and the findings, if it has a violation."""
    violation, end_us = run.first_violation, run.stats.simulated_us
    if violation is None:
        return try_to_tell(run, from_us=end_us), None
    try:
        periods = _periods(run, run.violations[0])
    except NotReproducibleError:  # as the depth of a recursion; the violation may still repeat
        periods = [range(end_us + 1)]
    except InputError:  # its trace is too long
        return None, None
    # A library may notice a tracer, and a handler that does not return is ended by one.
    has_programs = run.scenario.definition.declared.has_programs
    is_endless = violation.runaway or violation.exception == RecursionError.__name__
    is_protocol = None if has_programs or is_endless else protocol_files(run.scenario)
    recorder = CallRecorder(periods, is_protocol)
    story = try_to_tell(run, recorder.watch, periods[-1].start if has_programs else end_us)
    if story is None:
        return None, None
    found = Findings(story, recorder)
    if is_protocol is not None and any(one.lines for one in found.calls):
        finder = LineFinder(found.calls, is_protocol)
        with suppress(NotReproducibleError):
            run._repeat("nothing", observe=lambda cluster, _: finder.watch(cluster))
            found.effects = finder.effects
    return story, found


def _periods(run: Run, violation: Violation) -> list[range]:
    trace = run.trace
    places = range(len(trace))

    def time_at(index: int) -> int:
        return int(trace[max(0, min(index, places[-1]))]["time_us"])

    centres = (
        *violation.evidence[:1],
        *violation.evidence[-2:],
        bisect(places, violation.time_us, key=time_at),
    )
    return [range(time_at(at - WATCHED_BEFORE), time_at(at + WATCHED_AFTER) + 1) for at in centres]


def _delayed(story: Story, end_us: int) -> set[tuple[int, str]]:
    """Return the messages that have been on their way for twice the median delay at some time."""
    copies = [
        (one["index"], to, end_us - one["time_us"], delay_us)
        for one in story.entries
        for to, delay_us in zip(one.get("to", ()), one.get("delays_us", ()), strict=False)
        if delay_us is not None and to != one["node"]
    ]
    usual_us = median([one[-1] for one in copies] or [0])
    return {(at, to) for at, to, age_us, delay_us in copies if 2 * usual_us < age_us < delay_us}


class Findings:
    """`calls` explain the violation of a story, the most telling first."""

    def __init__(self, story: Story, recorder: CallRecorder) -> None:
        violation, scenario = story.run.first_violation, story.run.scenario
        assert violation is not None, story.run
        self.story, self.violation, self._recorder = story, violation, recorder
        self.has_programs = scenario.definition.declared.has_programs
        broken = self.broken = [one for one in (story.first_broken, violation) if one is not None]
        self.evidence = {index for one in broken for index in one.evidence}
        self.subject = Subject(
            [story.entries[index] for index in sorted(self.evidence)],
            [one.request["command"] for one in story.overview.exchanges],
        )
        drops = (one for one in story.entries if one["event"] == "drop" and one["reason"] != "end")
        self.lost = {(one["message_id"], one["node"]) for one in drops}
        self.delayed = _delayed(story, violation.time_us) - self.lost
        self.names: frozenset[str] = frozenset()  # in the code of a violated invariant
        self.progress: HandlerCall | None = None  # the last, if more is missing
        self.repeated: dict[HandlerCall, int] = {}  # since then
        self.waits: list[ProcessWait] = []  # at the deadline
        self.effects: dict[int, list[tuple[CodeLine, Update | str]]] = {}  # see `LineFinder`
        self.sentences: dict[HandlerCall, list[str]] = {}  # of a protocol whose rules are known
        self._watched = self._calls_up_to(violation)
        self.proof: dict[HandlerCall, float] = {}
        for call, weight in chain(self._of_rules(), *map(self._proof_of, broken)):
            self.proof[call] = max(weight, self.proof.get(call, 0))
        oddities = list(oddities_of(self._watched, self.subject))
        oddities += changed_code(self._watched) if story.reader.voters else ()
        oddities.sort(key=lambda one: -one.weight)
        self.varying = {it.fields for one in self._watched if one.previous for it in one.updates}
        self.oddities = defaultdict[HandlerCall, list[Oddity]](list)
        for one in oddities:
            self.oddities[one.call].append(one)
        ranked = islice(ranked_calls(self.proof, oddities, self.subject), STEPS_MAX)
        self.calls = list(dict.fromkeys(filter(None, (self.progress, *ranked))))[:STEPS_MAX]
        self.message_types = {type(one.message) for one in recorder.calls if one.is_from_peer}
        self.used = {
            id(update)
            for call in self.calls
            for _, update in used_updates(call, call.names, self.subject)
        }

    def _calls_up_to(self, violation: Violation) -> list[HandlerCall]:
        calls = proof.calls_concerned(violation, self.story, self._recorder)
        last = self._recorder.owner(max(violation.evidence, default=-1))
        if last is not None and any(type(one) is ErrorEvent for one in last.outputs):
            calls = [one for one in calls if one.number <= last.number]
        return [one for one in calls if one.is_watched]

    def _proof_of(self, violation: Violation) -> proof.Weighted:
        story, recorder, calls = self.story, self._recorder, self._calls_up_to(violation)
        for index in violation.evidence:  # a client's evidence is the answer that it gets
            if (call := recorder.owner(index)) and call.is_of_client and call.envelope:
                self.evidence.update([call.envelope.index] * ("outcome" in story.entries[index]))
        if calls and (names := proof.names_in_check(story.run.scenario, violation.check)):
            self.names |= names
            yield from proof.calls_of_invariant(violation, names, calls, self.subject)
        if not is_final_check(story.run.scenario, violation.check, violation):
            yield from proof.calls_of_evidence(violation, story, recorder)
            yield from proof.calls_of_missing_key(violation, calls)
            return
        every = proof.calls_concerned(violation, story, recorder)
        self.waits = waits_at(recorder.calls, violation.time_us)
        yield from ((one.since, 0.95) for one in self.waits if not one.is_idle)
        self.progress = proof.last_progress(every, self.names)
        self.repeated = proof.repeated_calls(every, self.progress)
        yield from proof.calls_of_stall(calls, self.repeated, self.subject)
        if self.progress is not None:
            yield self.progress, 0.7

    def _of_rules(self) -> proof.Weighted:
        """Yield the calls of which a protocol's own reader tells, in the slot of the violation."""
        story = self.story
        for step in story.steps if story.reader.voters else ():
            call = self._recorder.owner(step.entry)
            is_about = step.slot in (None, story.focus, *self.subject.slots)
            if call is not None and step.kind in ("event", "chosen") and is_about:
                text = "".join(step.text).removeprefix(f"{call.node} ")
                self.sentences.setdefault(call, []).append(text)
                if call.at_us <= self.violation.time_us:
                    yield call, 0.95 if step.kind == "chosen" else 0.6 if call.learned else 0.9

    def is_notable(self, call: HandlerCall) -> bool:
        """Whether a call does more than pass a value on."""
        is_deciding = call.has_result or is_decision(call)
        is_answer = call.is_from_peer and not any(map(self.subject.is_about, call.updates))
        return bool(is_deciding or is_answer or self.oddities[call] or call in self.proof)
