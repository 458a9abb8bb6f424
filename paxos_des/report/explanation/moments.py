"""The steps and faults of an explanation, and how many of them fit on a screen."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import inf
from textwrap import wrap

from paxos_des.errors import printable
from paxos_des.report.explanation.call_effects import CallEffects
from paxos_des.report.explanation.code_lines import CodeLine
from paxos_des.report.explanation.findings import Findings
from paxos_des.report.explanation.handler_calls import HandlerCall
from paxos_des.report.explanation.step_text import StepWriter
from paxos_des.report.story.reader import Step
from paxos_des.report.story.story import Story
from paxos_des.report.value_text import truncate
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import STEP

COLUMNS = 110
_INDENT = 13
_ROOM = COLUMNS - _INDENT
_FAULT_LINES = 6
"""Faults get up to twice as many if the steps leave room."""
_WHOLE = re.compile(r"client-\d+ #\d+( [\w:]+){,3}|\(\d+, [\w-]+\)|\d [µm]?s\b|; …")
"""Requests, ballots and times, within which no line ends."""
_BRIEF_SIZE, _VALUE_SIZE = 32, 80


@dataclass(frozen=True)
class Moment:
    """A step, or a fault if it has no `call`. `row` is its place in the diagram."""

    time_us: int
    row: int
    texts: tuple[str, ...]
    call: HandlerCall | None = None
    line: CodeLine | None = None
    code: str = ""
    gist: str = ""  # for a picture, which shows the node and the message
    is_proof: bool = False
    is_override: bool = False

    def lines(self) -> list[str]:
        first, *rest = (line for text in (*self.texts, self.code) for line in wrapped(text, _ROOM))
        time = f"{format_duration(self.time_us):>{_INDENT - 2}}  "
        return [time + first, *(" " * len(time) + text for text in rest)]


def moments_of(
    story: Story, found: Findings | None, room: int
) -> tuple[list[Moment], list[Moment]]:
    """Return what fits into so many lines, in the order of time, and the faults that do not."""
    calls_us = sorted(one.at_us for one in found.calls) if found else []

    def distance(fault: Moment) -> tuple[bool, float]:
        """Rank faults of nodes and links first, and those shortly before a step."""
        next_us = next((one for one in calls_us if one >= fault.time_us), inf)
        return story.rows[fault.row].peer is not None, next_us - fault.time_us

    faults = sorted(_faults(story), key=distance)
    steps = _steps(found, room - _size(_first(faults, _FAULT_LINES))) if found else []
    shown = _first(faults, min(room - _size(steps), 2 * _FAULT_LINES))
    # Requests and the times of other overrides can be seen in the steps.
    timed = [
        one for one in story.steps if one.kind == "override" and story.rows[one.row].mark != "?"
    ]
    others = [_of_step(story, one) for one in timed[: _FAULT_LINES + 1]]
    if others != _first(others, min(_FAULT_LINES, room - _size(steps)) - _size(shown)):
        others = []
    moments = sorted(
        (*shown, *others, *steps),
        key=lambda one: (one.time_us, one.row, one.call.number if one.call else -1),
    )
    return moments, faults[len(shown) :]


def _faults(story: Story) -> Iterator[Moment]:
    """Yield the faults up to the violation. The sentence of an override has all its effects."""
    run, steps = story.run, [one for one in story.steps if one.kind == "fault"]
    end_us = run.first_violation.time_us if run.first_violation else run.stats.simulated_us
    told = {one.row for one in steps if one.override is not None}
    told |= {one.row for one in steps if story.rows[one.row].entries[0].get("action") == STEP}
    has_others = run.seed is not None or story.words.faults or run.scenario.failed_names
    for step in steps:
        moment = _of_step(story, step)
        is_new = moment.is_override or (has_others and step.row not in told)
        if is_new and moment.time_us <= end_us:
            yield moment


def _of_step(story: Story, step: Step) -> Moment:
    at_us = story.rows[step.row].at_us if step.at_us is None else step.at_us
    text = "".join(step.text).removeprefix(f"at {format_duration(at_us)}, ")
    return Moment(at_us, step.row, (f"{step.kind}: {text}",), is_override=step.override is not None)


def _steps(found: Findings, room: int) -> list[Moment]:
    """Return steps that fit into so many lines. The most telling ones get the spare lines."""
    effects = {call: CallEffects(call, found) for call in found.calls}
    while True:
        steps = [_step(effects[it], is_brief=it is not found.calls[0]) for it in found.calls]
        if not steps or _size(steps) <= room:
            break
        found.calls.pop()
    for place, call in enumerate(found.calls):
        longer = [*steps[:place], _step(effects[call], is_brief=False), *steps[place + 1 :]]
        if found.is_notable(call) and _size(longer) <= room:
            steps = longer
    return steps


def _step(effects: CallEffects, *, is_brief: bool) -> Moment:
    call, found = effects.call, effects.found
    writer = StepWriter(effects, _BRIEF_SIZE if is_brief else _VALUE_SIZE)
    main, further = writer.effects()
    kept = _fitting(main, _ROOM if is_brief else 2 * _ROOM - _INDENT)
    does = _packed(kept, "; ")
    last = _fitting([*does[-1:], *further], _ROOM)
    is_whole = len(kept) + len(last) - bool(does) == len(main) + len(further)
    does[-1:] = ["; ".join(last + ["…"] * (not is_whole))]
    if context := writer.context() if found.is_notable(call) else ():
        room = _ROOM - len("; it has") - is_brief * len(does[-1])
        has = _packed([does[-1], f"it has {', '.join(_fitting(context, room))}"], "; ")
        does[-1:] = has[:1] if is_brief else has
    lines = _packed([writer.cause(), *writer.answers()], ", ")
    lines[-1:] = _packed([lines[-1], does[0]], ": ")
    own = [one for one in (*main, *further) if not one.startswith("sends ")] or main
    return Moment(
        call.at_us,
        found.story.row_of(call.event),
        texts=tuple(map(printable, (*lines, *does[1:]))),
        call=call,
        line=effects.line,
        code=truncate(printable(writer.code()), _ROOM),
        gist=": ".join([writer.cause()] * (not call.sender) + _packed(own[:2], "; ")[:1]),
        is_proof=found.proof.get(call, 0) > 1,
    )


def _fitting(texts: Sequence[str], size: int) -> list[str]:
    """Return the first text, and those of the others that fit."""
    kept = list(texts[:1])
    for text in texts[1:]:
        kept += [text] * (len("; ".join((*kept, text, "…"))) <= size)
    return kept


def _packed(texts: Iterable[str], separator: str) -> list[str]:
    """Join texts where that takes no further line."""
    lines: list[str] = []
    for text in filter(None, texts):
        if lines and len(wrapped(lines[-1], _ROOM)[-1] + separator + text) <= _ROOM:
            lines[-1] += separator + text
        else:
            lines.append(text)
    return lines


def _first(moments: Iterable[Moment], room: int) -> list[Moment]:
    kept = []
    for one in moments:
        if (room := room - len(one.lines())) < 0:
            break
        kept.append(one)
    return kept


def _size(moments: Iterable[Moment]) -> int:
    return sum(len(one.lines()) for one in moments)


def wrapped(text: str, width: int = COLUMNS, most: int = 3) -> list[str]:
    """Return the first lines of a text."""
    text = printable(text)
    if 0 < len(text.rstrip()) == len(text) <= width:  # `wrap` is slow, and most texts are short
        return [text]
    text = _WHOLE.sub(lambda found: found[0].replace(" ", "\0"), text)
    lines = wrap(
        text, width, subsequent_indent="  ", break_on_hyphens=False, max_lines=most,
        placeholder=" …",
    )  # fmt: skip
    return [line.replace("\0", " ") for line in lines]
