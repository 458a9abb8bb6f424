"""Finds the steps that explain why a run makes no progress.

Each node is either in a loop or blocked. A loop is shown as one round: the last timer or request of
its kind, and the steps that its messages lead to. A blocked process is shown with the last message
that it sent, and the steps that this led to. Of steps that run the same lines, one stands for all.
"""

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Sequence
from operator import attrgetter
from typing import Any, NamedTuple

from paxos_des.names import group_of
from paxos_des.node.runtime.messages import Redirect, Refusal
from paxos_des.report.differences import overlap
from paxos_des.report.explanation.pending_requests import pending_requests
from paxos_des.report.explanation.subject import Subject
from paxos_des.report.explanation.watching import judged_us
from paxos_des.report.steps.conditions import output_indexes
from paxos_des.report.steps.handler_calls import OTHER, RESTART, START, HandlerCall
from paxos_des.report.steps.waits import ProcessWait
from paxos_des.report.story.story import Story
from paxos_des.sim.events import OUTSIDE_CORE, SendEvent
from paxos_des.sim.node_env.timeouts import TIMER_SUFFIX

REPEATS_MIN, _RARE = 3, 0.1
_ROUND_MAX, _WAITING_MAX, _SETTERS_MAX = 10, 2, 3
"""The steps of all loops, the processes that get steps, and the steps behind their conditions."""
_ROUNDS_TRIED, _EFFECTS_MAX = 5, 200
"""The last rounds of a loop may be incomplete. A storm of messages is not followed to its end."""
_Steps = list[HandlerCall]
_Question = tuple[HandlerCall, list[SendEvent]]


class _Suspect(NamedTuple):
    rank: tuple[int, ...]
    wait: ProcessWait
    question: _Question | None
    steps: list[HandlerCall]


class Stall:
    """The last progress among some steps, and what has happened since."""

    def __init__(
        self, story: Story, calls: Sequence[HandlerCall], subject: Subject, again: Container[int]
    ) -> None:
        self._story, self._calls, self._subject = story, calls, subject
        self.progress = _last_progress(calls, again)
        self._first = self.progress.number if self.progress else 0
        self.since = [call for call in calls if call.number > self._first]
        self._routine = {_path_of(call) for call in calls if call.number <= self._first}
        groups = _repeated_groups(self.since)
        self.counts = {call: len(group) for group in groups for call in group if call.is_watched}
        self._resent = {(it.node, type(sent.message)) for it in self.counts for sent in it.sent}
        self.end_us = judged_us(story.run)
        start_us = self.progress.at_us if self.progress else 0
        if 0 < (deadline_us := story.run.scenario.liveness_deadline_us or 0) <= self.end_us:
            start_us = self.end_us - deadline_us  # other requests may still make progress
        self.middle_us = (start_us + self.end_us) / 2
        self.pending = pending_requests(story, self.middle_us, self.end_us)
        waits = story.recorder.waits
        running = {wait.process.partition(".")[0] for wait in waits if not wait.has_ended}
        self.waits = [  # a task such as leading has merely moved to another node
            it for it in waits if not (it.has_ended and it.is_task and it.process in running)
        ]
        left = (entry for entry in story.entries if entry.get("action") == OUTSIDE_CORE)
        self.harmed = {entry["node"]: entry["detail"] for entry in left}  # such as "mute"
        self._absent = {*self.harmed, *(wait.node for wait in waits if not wait.awaits)}
        self.round, earlier = self._one_round(groups)
        self.questions: list[tuple[ProcessWait, HandlerCall, list[SendEvent]]] = []
        self.blocking = self._of_waiting() + earlier

    def is_blocked(self, wait: ProcessWait) -> bool:
        """Return whether a process has not run in the second half of the stall."""
        return bool(wait.steps) and wait.steps[-1].at_us <= self.middle_us

    def _one_round(self, groups: list[_Steps]) -> tuple[_Steps, _Steps]:
        """Return the steps of the recent loops, and of those that were watched only earlier. If
        there are too many, prefer recent ones that run lines which the healthy run did not, that
        carry a waiting request, or that lose a message.
        """
        asked = [it for it in groups if it[0].envelope and not it[0].is_from_peer]
        if not all(_only_sends(it[-1], Redirect) for it in asked):  # they lead somewhere
            groups = [it for it in groups if not _only_sends(it[-1], Redirect)]
        lasts = ([call for call in it if call.is_watched][-_ROUNDS_TRIED:] for it in groups)
        starts = [max(reversed(it), key=lambda call: len(self._loop(call))) for it in lasts]
        loops, shown = [], set[object]()
        for start in sorted(starts, key=lambda call: (call.is_from_peer, -call.number)):
            if steps := self._loop(start, shown):
                loops.append(steps)
                shown.update(map(_path_of, steps))

        def interest(loop: list[HandlerCall]) -> int:
            is_new = any(_path_of(step) not in self._routine for step in loop)
            has_subject = any(self._subject.is_in(step.message) for step in loop)
            is_recent = loop[0].at_us > self.middle_us
            return (
                2 * (is_new + is_recent)
                + has_subject
                + any(map(self._loses, loop))
                + (len(loop) > 1)
            )

        chosen: list[HandlerCall] = []
        for loop in sorted(loops, key=interest, reverse=True):
            if not chosen or len(chosen) + len(loop) <= _ROUND_MAX:
                chosen += loop[:_ROUND_MAX]
        steps = list(dict.fromkeys(chosen))
        recent = [step for step in steps if step.at_us > self.middle_us] or steps
        return recent, [step for step in steps if step not in recent]

    def _loop(self, start: HandlerCall, shown: Container[object] = ()) -> list[HandlerCall]:
        """Return a step for each new path through the code, with the senders of its message."""
        effects = [step for step in self._effects(start) if step in self.counts]
        needed = {step for step in _distinct(effects) if _path_of(step) not in shown}
        for step in reversed(effects):
            if step in needed and step.source:
                needed.add(step.source)
        return [step for step in effects if step in needed]

    def _of_waiting(self) -> list[HandlerCall]:
        """Return the steps in which processes last asked something and got stuck, those in which a
        message of that exchange has no effect, and the step in which a process last ended.
        """
        suspects: dict[object, _Suspect] = {}  # one for each line, and one that loses a message
        candidates = [self._suspect(wait) for wait in self.waits if wait.steps]
        for one in sorted(candidates, key=attrgetter("rank"), reverse=True):
            if one.steps and len(suspects) < _WAITING_MAX:
                suspects.setdefault((one.wait.line or one.wait.node, one.rank[1]), one)
        self.questions = [(one.wait, *one.question) for one in suspects.values() if one.question]
        queuing = {call.node for call in self.round if call.kept}
        ends = {it.arrivals[0]: not it.is_task for it in self.waits if it.has_ended}
        late = [call for call in ends if call.number >= self._first or call.node in queuing]
        steps = [step for one in suspects.values() for step in one.steps]
        steps += sorted(late, key=lambda call: (ends[call], call.number))[-1:]
        return _distinct(step for step in steps if step.is_watched)

    def _suspect(self, wait: ProcessWait) -> _Suspect:
        """Rank a wait. Its question counts if it follows the last progress and the process is
        still at it, or if a message of it is lost.
        """
        question, last = self._last_question(wait), wait.steps[-1]
        effects = list(self._effects(*question)) if question else []
        is_task = wait.steps[0].kind not in (START, RESTART)  # rather than a server's loop
        has_lost = any(self.is_lost(sent) for step in effects for sent in step.sent)
        is_blocked = self.is_blocked(wait)
        is_recent = question is not None and question[0].number >= self._first
        is_open = is_recent and (is_blocked or is_task)
        if not (is_open or (has_lost and (is_recent or is_task))):
            question, effects, has_lost = None, [], False
        steps = effects[:1] + [step for step in effects if not step.sent]
        is_idle = last.kind == START or (last.sent and not _questions(last))
        if is_blocked and last.number >= self._first and not is_idle:
            steps.insert(0, last)
        rank = wait.node not in self.harmed, has_lost, bool(question), last.number
        return _Suspect(rank, wait, question, steps)

    def _last_question(self, wait: ProcessWait) -> _Question | None:
        """Return the last step in which a process sent messages other than responses, and these,
        unless it runs and they repeat. If the code of a step is unknown, all its messages count.
        """
        for step in reversed(wait.steps):
            asked = _questions(step)
            if step.code.calls and wait.frame_ids:
                own = (call for call in step.code.calls if call.frame_id in wait.frame_ids)
                lines = (line for call in own for line in call.all_lines())
                indexes = set[int]().union(*map(output_indexes, lines))
                asked = [sent for sent in asked if sent.index in indexes]
            if asked:
                is_resent = (wait.node, type(asked[-1].message)) in self._resent
                is_over = step.at_us <= self.middle_us and not is_resent
                return (step, asked) if is_over or self.is_blocked(wait) else None
        return None

    def _effects(self, first: HandlerCall, sent: Sequence[SendEvent] = ()) -> Iterator[HandlerCall]:
        """Yield a step, and those that its messages lead to until they are back at its node."""
        steps = [first]
        for step in steps:
            yield step
            if step is first or (step.node != first.node and len(steps) < _EFFECTS_MAX):
                for one in sent if step is first and sent else step.sent:
                    for node in one.to:
                        receivers = self._story.origins.receivers(one.index, node)[:1]
                        steps += [it for it in receivers if it.is_watched]

    def _loses(self, call: HandlerCall) -> bool:
        receivers = self._story.origins.receivers
        return any(not receivers(one.index, node) for one in call.sent for node in one.to)

    def is_lost(self, sent: SendEvent) -> bool:
        """Return whether a message misses a node that could still take part."""
        able = (node for node in sent.to if node not in self._absent)
        return any(not self._story.origins.receivers(sent.index, node) for node in able)

    def background(self) -> Iterator[HandlerCall]:
        """Yield the last progress, where the missing value has got to, the steps that set what the
        loops and the blocked processes test, and each node's last other change.
        """
        subject = self._subject
        looping = {(call.node, call.shape) for call in self.counts if call.at_us > self.middle_us}
        watched = [it for it in self._calls if it.is_watched]
        watched = [
            it for it in watched if it.state_updates or not _only_sends(it, Redirect, Refusal)
        ]
        changing = [call for call in watched if call.previous and call.updates]
        changing = [call for call in changing if (call.node, call.shape) not in looping]
        about = [call for call in changing if any(map(subject.is_about, call.updates))]
        asked = [call for call in watched if not call.is_from_peer and subject.is_in(call.message)]
        idle = [call for call in (*self.round, *self.blocking) if call.is_idle]
        idle.sort(key=lambda call: _path_of(call) in self._routine)
        setters = [setter for call in idle for setter in _setters_of_tests(call, changing)]
        restarts = [call for call in changing if call.kind == RESTART and call.state_updates]
        yield from filter(None, [self.progress])
        yield from (*setters[:_SETTERS_MAX], *(about or asked)[:1], *about[-1:], *restarts[-1:])
        last = {call.node: call for call in changing if call.state_updates or call.sent}
        yield from _distinct(filter(None, map(last.get, [call.node for call in idle] or last)))


def _setters_of_tests(call: HandlerCall, changing: Sequence[HandlerCall]) -> Iterator[HandlerCall]:
    """Yield the last step that changes each value in a step's conditions, last test first."""
    earlier = [one for one in changing if one.node == call.node and one.number < call.number]
    tests = [line for line in call.code.lines() if line.outcome is not None]
    places = (read.place for line in reversed(tests) for read in line.reads)
    for path in dict.fromkeys(place.path for place in places if place and place.path):
        setters = [it for it in earlier if any(overlap(one.path, path) for one in it.updates)]
        yield from setters[-1:]


def _path_of(call: HandlerCall) -> object:
    """Return what a step has in common with those that do the same, on any node of its group."""
    return group_of(call.node), call.envelope and call.kind, call.statements or call.shape


def _only_sends(call: HandlerCall, *kinds: type) -> bool:
    return bool(call.sent) and all(type(one.message) in kinds for one in call.sent)


def _distinct(calls: Iterable[HandlerCall]) -> list[HandlerCall]:
    firsts: dict[object, HandlerCall] = {}
    for call in calls:
        firsts.setdefault(_path_of(call), call)
    return list(firsts.values())


def _questions(call: HandlerCall) -> list[SendEvent]:
    """Return the messages that a step sends to servers, unless it only responds to their sender."""
    sent = [one for one in call.sent if one.to and group_of(one.to[0]) != "client"]
    return sent if any(one.to != (call.sender,) for one in sent) else []


def _last_progress(calls: Sequence[HandlerCall], again: Container[int]) -> HandlerCall | None:
    """Return the last step in which a node first learns a slot (not with a request that it learns
    `again`), first answers a request, or first has a value in an attribute that a check reads.
    """
    names = {place.path[0] for call in calls[-1:] for place in call.code.places(of_checks=True)}
    seen, last = set[object](), None
    for call in calls:
        done: set[object] = {(call.node, it.slot) for it in call.learned if it.index not in again}
        done.update((one.to, one.message.sequence) for one in call.replies)
        for update in call.updates if names else ():
            if update.path[0] in names:
                done.add((call.node, update.path, repr(update.new)))
        if call.previous is not None and not done <= seen:
            last = call
        seen |= done
    return last


def _repeated_groups(calls: Sequence[HandlerCall]) -> list[list[HandlerCall]]:
    """Return the groups of steps that still repeat in the second half of these. The steps of a
    group have the same cause, kinds of output and receivers. A rare exception to the usual
    response, such as ignoring a late message, is omitted.
    """
    groups = defaultdict[tuple[Any, ...], list[HandlerCall]](list)
    for call in calls:
        is_abandoned = call.kind.endswith(TIMER_SUFFIX) and not (call.resumed or call.outputs)
        if not (call.is_of_client or is_abandoned or call.kind == OTHER):  # as when a pause ends
            outputs = frozenset(type(getattr(one, "message", one)) for one in call.outputs)
            to = frozenset(node for sent in call.sent for node in sent.to)
            groups[call.node, call.kind, call.sender, bool(call.kept), outputs, to].append(call)
    totals = Counter((call.node, call.kind, call.sender) for call in calls)
    repeated = []
    for (node, kind, sender, _, outputs, _), group in groups.items():
        is_watched = any(call.is_watched for call in group)
        is_steady = 2 * group[-1].at_us >= calls[0].at_us + calls[-1].at_us
        is_rare = not outputs and len(group) < _RARE * totals[node, kind, sender]
        if is_watched and is_steady and len(group) >= REPEATS_MIN and not is_rare:
            repeated.append(group)
    return repeated
