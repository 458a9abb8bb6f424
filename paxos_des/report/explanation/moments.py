"""The steps of a summary, and the faults between them."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from math import inf

from paxos_des.errors import printable
from paxos_des.report.explanation.findings import Findings
from paxos_des.report.explanation.step_text import StepWriter
from paxos_des.report.explanation.watching import judged_us
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.story.reader import Step
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import hanging
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import STEP

COLUMNS = 110
_FAULTS_MAX, _OVERRIDES_MAX = 12, 12
"""Of more faults, those shortly before a step are shown. Of more other overrides, none is."""
_REPEATS_MIN = 3
_WHOLE = re.compile(r"client-\d+ #\d+( [\w:]+){,3}|\(\d+, [\w-]+\)|\d [µm]?s\b")
"""Requests, ballots and times, within which no line ends."""


@dataclass(frozen=True)
class Moment:
    """A step, or a fault if it has no `call`. `row` is its place in the diagram."""

    time_us: int
    row: int
    texts: tuple[str, ...]
    call: HandlerCall | None = None
    line: str | None = None  # that raises the exception
    is_proof: bool = False
    is_override: bool = False

    def lines(self) -> list[str]:
        heading = step_heading(self.time_us, self.call.number if self.call else None)
        return [heading + self.texts[0], *(" " * len(heading) + text for text in self.texts[1:])]


def step_heading(time_us: int, number: int | None) -> str:
    return f"{'' if number is None else f'#{number}':>6} {format_duration(time_us):>11}  "


def moments_of(story: Story, found: Findings | None) -> tuple[list[Moment], list[Moment]]:
    """Return the steps and faults of a summary in the order of time, and the other faults."""
    steps = []
    if found is not None:
        writer = StepWriter(story, found)
        steps = [_step(call, writer, found) for call in found.calls]
    calls_us = sorted(step.time_us for step in steps)

    def distance(fault: Moment) -> tuple[bool, float]:
        """Rank faults of nodes and links first, and those shortly before a step."""
        next_us = next((one for one in calls_us if one >= fault.time_us), inf)
        return story.rows[fault.row].peer is not None, next_us - fault.time_us

    faults = sorted(_without_repeats(list(_faults(story))), key=distance)
    overrides = [
        _of_step(story, step)
        for step in story.steps
        if step.kind == "override" and story.rows[step.row].mark != "?"  # steps show the requests
    ]
    if len(overrides) > _OVERRIDES_MAX:
        overrides = []
    moments = [*steps, *faults[:_FAULTS_MAX], *overrides]
    moments.sort(key=lambda one: (one.time_us, one.row, one.call.number if one.call else -1))
    return moments, faults[_FAULTS_MAX:]


def _without_repeats(faults: list[Moment]) -> Iterator[Moment]:
    """Yield a fault that happens again and again only once."""
    counts, told = Counter(fault.texts for fault in faults), set()
    for fault in faults:
        count = counts[fault.texts]
        if count < _REPEATS_MIN or fault.is_override:
            yield fault
        elif fault.texts not in told:
            told.add(fault.texts)
            yield replace(fault, texts=(f"{fault.texts[0]} (the first of {count:,} times)",))


def _faults(story: Story) -> Iterator[Moment]:
    """Yield the faults up to the violation. The sentence of an override has all its effects."""
    run, steps = story.run, [one for one in story.steps if one.kind == "fault"]
    told = {one.row for one in steps if one.override is not None}
    told |= {one.row for one in steps if story.rows[one.row].entries[0].get("action") == STEP}
    has_others = run.seed is not None or story.words.faults or run.scenario.failed_names
    for step in steps:
        moment = _of_step(story, step)
        is_new = moment.is_override or (has_others and step.row not in told)
        if is_new and moment.time_us <= judged_us(run):
            yield moment


def _of_step(story: Story, step: Step) -> Moment:
    at_us = story.rows[step.row].at_us if step.at_us is None else step.at_us
    text = "".join(step.text).removeprefix(f"at {format_duration(at_us)}, ")
    row = step.row
    if step.override in story.delayed:  # it follows the sending step
        sent, _ = story.delayed[step.override]
        at_us, row = story.entries[sent]["time_us"], min(story.row_of(sent) + 1, step.row)
    return Moment(at_us, row, (f"{step.kind}: {text}",), is_override=step.override is not None)


def _step(call: HandlerCall, writer: StepWriter, found: Findings) -> Moment:
    texts = writer.cause(call), writer.effects(call)
    return Moment(
        call.at_us,
        found.story.row_of(call.event),
        texts=tuple(printable(text) for text in texts if text),
        call=call,
        line=writer.line(call),
        is_proof=any(output.index in found.evidence for output in call.outputs),
    )


def wrapped(text: str, width: int = COLUMNS, most: int = 3) -> list[str]:
    """Return the first lines of a text."""
    text = printable(text)
    if 0 < len(text.rstrip()) == len(text) <= width:  # `wrap` is slow, and most texts are short
        return [text]
    text = _WHOLE.sub(lambda found: found[0].replace(" ", "\0"), text)
    return [line.replace("\0", " ") for line in hanging(text, width, most, "", "  ")]
