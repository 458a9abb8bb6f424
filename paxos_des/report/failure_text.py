"""Describes a failure: the verdict of its run, its schedule, and what to do next."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from textwrap import wrap
from typing import Any

from paxos_des.cluster.corrected_rules import CORRECTIONS
from paxos_des.cluster.narrator import Narrator
from paxos_des.cluster.run import Run
from paxos_des.errors import printable, short_repr
from paxos_des.names import index_of
from paxos_des.report.charts.operations_chart import chart_of_violation
from paxos_des.report.page.page import round_order, try_to_tell, value_names
from paxos_des.report.selection import proves
from paxos_des.report.story.changes import first_lines
from paxos_des.report.story.story import NO_FAULTS, Story
from paxos_des.scenario.own_protocol import short_name
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.search.failures import Failure
from paxos_des.search.failures.failure import MADE_WITH, NO_ANSWER
from paxos_des.search.failures.shell_commands import (
    as_found,
    file_command,
    path_word,
    replay_as_found,
)
from paxos_des.search.shrinking.causal_core import core_in_run
from paxos_des.sim.choices import Choice
from paxos_des.sim.describe import MOVED_TIMERS, describe_fault, describe_moment, format_duration

WIDTH = 88
ITEMS_MAX = 9
"""Items of a long list that are shown, apart from faults."""
_OVERRIDES_MAX, _CORE_MAX = 20, 12
"""The longest schedule that is shown whole, and the longest causal core that is shown at all."""
_LABEL = 11
_CELL_MAX, _ROUNDS_MAX = 14, 8
_LINES_MAX = 6
"""Lines of a text, which a file may have of any length."""


def failure_page(
    failure: Failure,
    file_name: str = "failure.json",
    *,
    commands: bool = True,
    run: Run | None = None,
    numbers: Sequence[int] = (),
    verdict: bool = True,
) -> str:
    """Return a description of a failure's `run`, by default its replay: lines with their newlines.
    The `commands` at the end name this file. If the file has further overrides, `numbers` are those
    that the remaining ones have there.
    """
    run = failure.replay() if run is None else run
    overrides = pluralize(len(failure.schedule), "override")
    lines = [
        *(_hanging("", _verdict(failure, run), 2 * _LINES_MAX) if verdict else ()),
        *_explanation(run),
        "",
        *labelled("scenario", variation(failure.scenario, has_faults=False)),
        *labelled("", failure.scenario.summary_of_run(has_seed=False)),
    ]
    shown = {key: one for key, one in failure.found.items() if key not in (MADE_WITH, NO_ANSWER)}
    if found := [f"{key} {short_repr(one)}" for key, one in shown.items()]:
        lines += labelled("found", ", ".join(found))
    is_repeated = failure.found.get("strategy") == "random-delays" and as_found(failure) is not None
    if "seed" in failure.found and not is_repeated and commands and not failure.is_edited:
        advice = (
            "the file has only this one" if as_found(failure) is None else "use `replay --as-found`"
        )
        lines += labelled("", f"the seed alone may give another run; {advice}")
    faults = run.words.faults
    if faults:
        lines += ["", f"faults     {len(faults):,} of the scenario", *_numbered(faults)]
    if failure.scenario.may_break_timing:
        lines += labelled("", MOVED_TIMERS)
    other = "no other faults" if faults else "no faults"
    times = "median delays" if failure.scenario.default_seed is None else "random times"
    lines += [
        "",
        f"schedule   {overrides}; all else by default: {times}, no loss, {other}",
        *_overrides(run, numbers or range(1, len(run.overrides) + 1)),
    ]
    if 0 < len(failure.core or ()) <= _CORE_MAX and (core := core_in_run(failure, run)):
        events = pluralize(len(core), "event")
        are = "is" if len(core) == 1 else "in this order are"
        lines += [
            "",
            f"core       {events} {are} enough to violate the check",
            *_numbered([event.description for event in core]),
        ]
    if commands:
        lines += ["", *_commands(failure, file_name)]
    return "".join(f"{printable(line)}\n" for line in lines)


def _verdict(failure: Failure, run: Run) -> str:
    if (found := run.first_violation) is not None:
        return f"{found.check} is violated at {format_duration(found.time_us)}: {found.message}"
    verdict = run.verdicts.get(failure.check, "not checked")
    said = "not violated" if verdict == "ok" else verdict
    end, why = format_duration(run.stats.simulated_us), run.gap or run.no_quorum
    return f"{failure.check} is {said} in this run, which ends at {end}{f': {why}' if why else ''}"


def _overrides(run: Run, numbers: Sequence[int]) -> Iterator[str]:
    """Yield the lines of the overrides; of many, those of the first ones and of all faults."""
    unused, more = set(run.unused_overrides), list[Choice]()
    listed = numbers if len(numbers) <= _OVERRIDES_MAX else numbers[:ITEMS_MAX]
    for number, one, says in zip(numbers, run.overrides, run.words.overrides, strict=True):
        if number not in listed and one.key.kind in NO_FAULTS:
            more.append(one)
        else:
            text = f"unused: {Narrator(run.scenario).describe(one)}" if one in unused else says
            yield from _numbered([text], number)
    if more:
        count = len(unused.intersection(more))
        note = f"; {count:,} unused" if count else ""
        yield f"  … and {len(more):,} more, none of them a fault{note}"


def _commands(failure: Failure, file: str) -> Iterator[str]:
    protocol, page = failure.scenario.protocol, path_word(Path(file).stem + ".html")
    yield f"replay     {file_command('replay', file, protocol)}"
    if as_found(failure) is not None:
        yield f"unshrunk   {replay_as_found(failure, file)}"
    yield f"shrink     {file_command('shrink', file, protocol)}"
    yield f"show       {file_command('show', file, protocol)}"
    yield f"page       {file_command('show', file, protocol, '--html', page)}"


def _fault(table: dict[str, Any]) -> str:
    return f"{describe_moment(table)}, {describe_fault(table)}"


def _numbered(items: Sequence[str], start: int = 1) -> Iterator[str]:
    for number, item in enumerate(items, start):
        yield from _hanging(f"{number:3}  ", item)


def _first_of(items: Sequence[str]) -> Iterator[str]:
    """Yield the lines of the first items, and how many more there are."""
    yield from _numbered(items[:ITEMS_MAX])
    if len(items) > ITEMS_MAX:
        yield f"  … and {len(items) - ITEMS_MAX:,} more"


def variation(scenario: Scenario, *, has_faults: bool = True) -> str:
    """Return a scenario's name and protocol, and how it differs from the preset of that name."""
    named = f"{scenario.name}, protocol {short_name(scenario.protocol)}"
    if scenario.name in Scenario.names():
        left_out = ("protocol",) if has_faults or not scenario.faults else ("protocol", "faults")
        changed = [_setting(*one) for one in scenario.changes.items() if one[0] not in left_out]
    else:
        changed = [_setting("params", dict(scenario.params))] if scenario.params else []
        old = (one for one in CORRECTIONS if getattr(scenario, one.key) == one.old)
        changed += [_setting(one.key, one.old) for one in old]
    return f"{named}, with {', '.join(changed)}" if changed else named


def _setting(key: str, value: Any) -> str:  # noqa: ANN401 - as a file writes it
    if key != "faults":
        return f"{key} = {short_repr(value)}"
    return f"these faults: {'; '.join(map(_fault, value))}" if value else "no faults"


def _explanation(run: Run) -> list[str]:
    """Return the first broken rule, and the table of the slot that the violation is about."""
    story = try_to_tell(run)
    if story is None:
        return []
    cause: list[str] = []
    for step in story.steps:
        if step.kind == "first-broken":
            at = format_duration(story.rows[step.row].at_us)
            cause = _hanging("", f"First broken rule, at {at}: {''.join(step.text)}")
    chart = chart_of_violation(story.overview.exchanges, story.run.first_violation, run.scenario)
    operations = [] if chart is None else ["", *chart.lines()]
    if run.first_violation is not None:
        waiting = ["".join(step.text) for step in story.steps if step.kind == "waiting"]
        cause += [line for text in first_lines(waiting) for line in _hanging("  ", text)]
    return [*cause, *operations, *_rounds(story), *_threads(story)]


def _threads(story: Story) -> list[str]:
    """Return the last stalls, and the threads of the nodes that prove the violation."""
    lines: list[str] = []
    for at_us, node, one in story.stalls[-ITEMS_MAX:]:
        time = f"from {format_duration(at_us)} to {format_duration(one.stalled_until_us or 0)}"
        lines += labelled("" if lines else "stalls", f"{time}, {node}'s {one}")
    if (more := len(story.stalls) - ITEMS_MAX) > 0:
        lines += labelled("", f"… and {more:,} earlier ones")
    violation = story.run.first_violation
    for node in dict.fromkeys(row.node for row in story.rows if proves(row, violation)):
        if threads := story.threads.get(node):
            lines += ["", *labelled(node, f"at the end, {pluralize(len(threads), 'thread')}")]
            lines += _first_of([str(one).removeprefix("thread ") for one in threads])
    return ["", *lines] if story.stalls else lines


def _rounds(story: Story) -> list[str]:
    """Return what the voters did in the slot: a line for each round."""
    table = story.tables.get(story.focus)
    if story.focus is None or table is None or not table.cells:
        return []
    voters = sorted({node for _, _, node, _, _ in table.cells}, key=index_of)
    values = {repr(value): value for _, _, _, _, value in table.cells if value is not None}
    names = dict(zip(values, value_names(tuple(values.values())), strict=True))
    cells = {
        (label, node): names[repr(value)][0] if what == "vote" else what
        for _, label, node, what, value in table.cells
    }
    chosen = {label for _, label, _ in table.chosen}
    width = min(_CELL_MAX, (WIDTH - 2 * _LABEL) // len(voters))
    rows = [(f"slot {story.focus}", *voters, "")]
    for label in sorted({label for label, _ in cells}, key=round_order)[-_ROUNDS_MAX:]:
        row = (cells.get((label, node), "") for node in voters)
        rows.append((label, *row, "chosen" if label in chosen else ""))
    lines = (
        f"{first:{_LABEL}}{''.join(_cell(cell, width) for cell in others)}{last}"
        for first, *others, last in rows
    )
    return ["", *(line.rstrip() for line in lines)]


def _cell(text: str, width: int) -> str:
    return (text if len(text) < width else f"{text[: width - 2]}…").ljust(width)


def labelled(label: str, text: str) -> list[str]:
    """Return a text in lines, with a label in front of the first one."""
    return _hanging(f"{label:{_LABEL}}", text)


def _hanging(head: str, text: str, lines_max: int = _LINES_MAX) -> list[str]:
    lines = wrap(
        text,
        WIDTH,
        initial_indent=head,
        subsequent_indent=" " * len(head),
        break_on_hyphens=False,
        max_lines=lines_max,
        placeholder=" …",
    )
    return lines or [head.rstrip()]
