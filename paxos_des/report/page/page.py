"""Makes the run page: the data of a run and of its alternatives, with the script that shows them.

The page is one file, which asks nobody for anything. Its data are columns in JSON, compressed
together with its script and style. All texts are in tables, as lists of strings and numbers. So
nothing that a protocol names can be taken for markup.

Node attributes appear above the diagram, unless they are empty, constant or named with a leading
underscore. The local variables of processes come last. Long lists show at most their last 16
items. `↺` marks a message from a node to itself.

In the ballot table, promises that cover all slots appear only for the slot that is shown first.
If its cells are too narrow for the values, they have letters: see `value_numbers.py`.

A report includes the code of the counterexample and of up to 300 other steps: the last ones before
the violation, or the first ones of a passing run. It includes fewer if the run is long or the nodes
hold a lot of data. For the rest, it gives the `show --step` command.
"""

import re
from base64 import b64encode
from bisect import insort, insort_left
from collections.abc import Callable, Iterator, Sequence
from gzip import compress
from html import escape
from importlib.resources import files
from pathlib import Path
from typing import Any

import msgspec

from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.run import Run
from paxos_des.errors import printable, raise_if_from_outside
from paxos_des.names import NodeId
from paxos_des.node.runtime.commands import Slot
from paxos_des.node.runtime.logs import describe_slot
from paxos_des.report.charts.drawing import Drawing
from paxos_des.report.charts.operations_chart import chart_of_violation
from paxos_des.report.charts.run_chart import draw_overview
from paxos_des.report.explanation.explain import Explanation, explanation_of
from paxos_des.report.explanation.pending_requests import last_attempt
from paxos_des.report.explanation.stall import Stall
from paxos_des.report.explanation.step_list import listed_steps
from paxos_des.report.explanation.wait_table import used_columns
from paxos_des.report.explanation.watching import is_stalled
from paxos_des.report.layout import highlight, with_unbreakable_values
from paxos_des.report.page.opened_steps import attention_for_page, deltas, opened_steps
from paxos_des.report.page.pending_writes import pending_writes
from paxos_des.report.page.size_limit import check_report_size, warn_if_slow
from paxos_des.report.page.value_numbers import PageValues
from paxos_des.report.page.what_if import Alternative, alternatives_of, difference_of, outcome
from paxos_des.report.picture import Picture, picture_of, title_of
from paxos_des.report.story.reader import Step, round_order, slot_order
from paxos_des.report.story.story import START_ROW, Story
from paxos_des.report.telling import outcome_of, tell, try_to_tell
from paxos_des.report.timeline import TimelineEvent, signs_of
from paxos_des.report.value_text import Text, ValueText
from paxos_des.report.view import view_of
from paxos_des.search.failures import Failure
from paxos_des.search.failures.shell_commands import opener, replay_as_found, without_folders
from paxos_des.support.files import write_text
from paxos_des.support.garbage import only_young_collections
from paxos_des.support.time_limit import TimeIsUp

SCRIPTS = (
    "data", "text", "view", "headline", "timeline", "slots", "steps", "lanes", "diagram",
    "debugger", "controls",
)  # fmt: skip
_SPACES_OF_CSS = r'\s+(?=[{}])|(?<=[{}:;,])\s+(?!")'  # those before a quote may be in a string
_SMALL_DATA = 1_000_000
"""Bytes. Beyond this, the best compression takes much longer than the usual one, for little."""
EVENTS_IN_SHARED_STORY = 20_000
"""Up to this size, a story with all states takes at most twice as long as that of a summary."""
EVENTS_IN_NOTEBOOK = 5_000
EVENTS_IN_PICTURE = 300_000
"""A notebook shows the page of a run up to the first size, and its picture up to the second."""
CHART_WIDTHS = (364, 620, 1240)
"""Charts are drawn in each of these widths, so that their text has its size on any screen."""


def check_size_of(run: Run) -> None:
    """Reject a run that is too long, or warn about it, before any other work on its page."""
    has_continued = run.stop_at is not None and run.first_violation is not None
    check_report_size(run._trace_events, may_end_earlier=has_continued)
    warn_if_slow(run._trace_events, run.stats.events)


def explanation_for_page(run: Run) -> Explanation | None:
    """Return the summary of a short run, with the story that its page needs. For a long run, that
    story would keep the summary waiting.
    """
    is_short = run.stats.events <= EVENTS_IN_SHARED_STORY
    story = try_to_tell(run, attention_for_page(run)) if is_short else None
    return None if story is None else explanation_of(run, story)


def save_page(
    failure: Failure,
    file: Path,
    told: Explanation | None = None,
    on_error: Callable[[BaseException], object] = bool,
) -> bool:
    """Write the page of a failure beside its file; return whether that was possible, and in time. A
    page that cannot be made is no reason to lose what was found. `told` comes from
    `explanation_for_page`, and `on_error` gets the reason for a missing page.
    """
    if failure.violation.runaway not in (None, "handler_cpu_limit"):
        return False  # drawing a storm or a huge value takes longer than finding it
    try:
        run = failure.replay("trace")
        check_size_of(run)
        command = replay_as_found(failure, file, is_shared=True)
        inspect = opener(failure, file)(is_shared=True)
        write_text(file.with_suffix(".html"), page_of(run, None, command, told, inspect))
    except (Exception, TimeIsUp) as error:  # noqa: BLE001 - see above
        raise_if_from_outside(error)
        on_error(error)
        return False
    return True


def page_of(
    run: Run,
    title: str | None = None,
    command: str = "",
    told: Explanation | None = None,
    inspect: str = "",
) -> str:
    """Return the page of a run as HTML. The run is simulated again, unless `told` has its story.

    The default title is the scenario with its protocol and seed. `command` repeats the failure that
    the run shows, and `inspect` shows any step of the run if `--step N` is added to it.
    """
    title = title_of(run) if title is None else title
    return _page_and_still(run, title, command, told, inspect)[0]


def _page_and_still(
    run: Run, title: str, command: str = "", told: Explanation | None = None, inspect: str = ""
) -> tuple[str, str]:
    with only_young_collections():
        story = (told and told.story) or tell(run, attention=attention_for_page(run))
        is_same = outcome_of(story.run)[0] == outcome_of(run)[0]
        if told is None and (run.first_violation or is_stalled(run)):
            told = explanation_of(run, story if is_same else None)
        wider = None
        if told is not None and told.story is story and told.more_causes:
            wider = explanation_of(run, story, told.more_causes)
        document = _Encoder().document(title, run, story, told, wider)
        summaries = [one for one in (told, wider) if one is not None and is_same]
        document["steps"] = opened_steps(run, story, summaries)
        document["inspect"] = without_folders(inspect)
        document["style"] = re.sub(_SPACES_OF_CSS, "", _code_of("page.css"))
        document["script"] = "".join(_code_of(f"{name}.js") for name in SCRIPTS)
        data = msgspec.json.encode(document)
    level = 9 if len(data) <= _SMALL_DATA else 6
    encoded = b64encode(compress(data, level, mtime=0)).decode()
    picture = picture_of(story.run, story.overview, told, title)
    label = "To replay the run before shrinking" if "--as-found" in command else "To replay it"
    diagnosis = told.diagnosis if told else ()
    parts = {
        "data": encoded,
        "loader": _code_of("loader.js"),
        "title": escape(title),
        "repeat": command and f'<p id="repeat">{label}: <code>{escape(command)}</code></p>',
        "diagnosis": " ".join(f"<span>{escape(printable(text))}</span>" for text in diagnosis),
        "waits": _waits_html(told) if told and told.waits else "",
        "picture": picture,
        "foot": escape(printable(told.foot[0])) if told and told.foot else "",
    }
    page = (files(__package__) / "page.html").read_text("utf-8")
    page = re.sub(r"\{\{(\w+)\}\}", lambda found: parts[found[1]], page)
    return page, still_of(picture, told)


def still_of(picture: Picture, told: Explanation | None) -> str:
    """Return HTML that stands for the page in a notebook that runs no scripts."""
    text = told and f'<pre style="white-space: pre-wrap">{escape(told.with_next_step())}</pre>'
    return (text or "") + picture.image


def _waits_html(told: Explanation) -> str:
    headings, *waits = ([escape(printable(it)) for it in row] for row in used_columns(told.waits))
    rows = f"<tr>{''.join(f'<th>{heading}</th>' for heading in headings)}</tr>"
    for node, *cells in waits:
        rows += f"<tr><td>{node}</td>"
        for heading, cell in zip(headings[1:], cells, strict=True):
            # A narrow panel shows each cell with its heading, which a remark doesn't need.
            label = "" if cell.startswith("(") else f' data-heading="{heading}"'
            rows += f"<td{label}>{cell}</td>"
        rows += "</tr>"
    exchanges = escape("\n".join(map(printable, told.exchanges)))
    return f'<div id="waits"><table>{rows}</table><p>{exchanges}</p></div>'


def _code_of(name: str) -> str:
    """Return a script or a style sheet without indentation, comments and empty lines."""
    code = (files(__package__) / name).read_text("utf-8")
    return re.sub(r"(?m)^ *(//.*\n|/\*(?s:.*?)\*/\n)?| // .*", "", code).replace("\n\n", "\n")


def frame_of(run: Run) -> str:
    """Return HTML that shows a run inside a notebook.

    A viewer that does not trust the notebook removes the frame, which reveals the picture.
    """
    if run.stats.events > EVENTS_IN_NOTEBOOK:
        image = ""
        if run.stats.events <= EVENTS_IN_PICTURE:
            told = explanation_of(run) if run.first_violation else None
            image = still_of(picture_of(run, told=told), told)
        name = escape(run.scenario.name)
        return (
            f"{image}<p>Run of {name}: {run.verdict}, {run.stats.events:,} events. "
            "To follow them, call <code>run.timeline('run.html')</code> and open the file.</p>"
        )
    style = "width: 100%; height: 50rem; border: 1px solid #8888"
    page, still = _page_and_still(run, title_of(run))
    return (
        f'<iframe title="A simulated run" style="{style}" srcdoc="{escape(page)}"></iframe>'
        f'<div class="paxos-des-still">{still}</div>'
        "<style>iframe[srcdoc] + .paxos-des-still { display: none }</style>"
    )


class _Encoder:
    """Turns stories into columns that share their texts and values."""

    def __init__(self) -> None:
        self.texts: dict[tuple[str | int, ...], int] = {}
        self.values = PageValues()
        self.nodes: dict[NodeId, int] = {}
        self.voters: frozenset[NodeId] = frozenset()
        self.links: dict[int | None, int] = {}  # by `Step.cause`, the number of an alternative

    def document(
        self,
        title: str,
        run: Run,
        story: Story,
        told: Explanation | None,
        wider: Explanation | None,
    ) -> dict[str, Any]:
        """Return the data of a page. `wider` is the summary that its button for more shows."""
        others, note = alternatives_of(run, story)
        stories = [story, *(other.story for other in others)]
        self.values.add_important(stories, told)
        scenario = run.scenario
        rows = [row for one in stories for row in one.rows]
        taking_part = {row.node for row in rows} | {row.peer for row in rows if row.peer}
        names = dict.fromkeys((*scenario.client_names, *scenario.node_names, *sorted(taking_part)))
        for name in names:
            if name in taking_part:
                self.nodes[name] = len(self.nodes)
        self.voters = frozenset(story.reader.voters or story.reader.acceptors).intersection(
            self.nodes
        )
        view = view_of(scenario)
        self.links = {other.item.cause: number for number, other in enumerate(others, 1)}
        runs = [self._run(story, listed_steps(story))]
        if told is not None and told.moments and told.story is story:
            runs[0] |= self._of_summary(told, story)
            if wider is not None and wider.moments:
                runs[0] |= {"wider": self._summary(wider, story), "moreCauses": wider.more_causes}
        if outcome_of(story.run) != outcome_of(run):
            runs[0]["head"] = self.text((_NOT_REPRODUCIBLE,))
        self.links = {}
        runs += [self._alternative(other, story) for other in others]
        return {
            "title": title,
            "round": [view.round_name, view.round_help],
            "signs": signs_of(rows, view.wording),
            "attributes": story.has_attributes,
            "note": note,
            "disks": scenario.has_disks,
            "nodes": [[name, name.replace("-", " ")] for name in self.nodes],
            "values": self.values.texts,
            "letters": self.values.letters(),
            "texts": list(self.texts),
            "runs": runs,
        }

    def _of_summary(self, told: Explanation, story: Story) -> dict[str, Any]:
        """Return the parts of the original run's data that depend on its summary."""
        data: dict[str, Any] = {"summary": self._summary(told, story)}
        if told.waits and told.found and told.found.progress:
            data["start"] = story.first_row_of(told.found.progress)
        if told.found and told.found.stall:
            data["lastSteps"] = self._last_steps(story, told.found.stall)
        if story.led:
            rows_of_steps = (moment.row for moment in told.moments if moment.call)
            data["led"] = deltas(sorted({*story.led, *rows_of_steps}))
        if story.violated_slot is not None:
            data["violatedSlot"] = describe_slot(story.violated_slot)
            data["ofViolatedSlot"] = sorted(_rows_of_violated_slot(told, story))
        if story.is_about_slot and story.focus is not None:
            data["ofFocus"] = sorted(_rows_of_summary(told, story))
        return data

    def _alternative(self, alternative: Alternative, original: Story) -> dict[str, Any]:
        story, note = alternative.story, difference_of(alternative.story, original)
        steps, violation = listed_steps(story), original.run.first_violation
        if note is not None:
            insort_left(steps, note, key=lambda step: step.row)
        run = self._run(story, steps) | {"without": alternative.without}
        if note is None:
            return run | {"head": self.text(("This changes nothing.",))}
        if violation and not (story.run.first_violation or story.run.gap or story.run._doubt):
            head = f"{violation.check} holds here", *outcome(story, original), "."
            run["head"] = self.text(head)
        return run | {"start": note.row}

    def _run(self, story: Story, steps: list[Step]) -> dict[str, Any]:
        rows, violation = story.rows, story.run.first_violation
        happened = zip(*map(self._happened, rows), strict=True)
        first = next((one for one in steps if one.kind == "first-broken"), None)
        broken = next((one for one in reversed(steps) if one.kind == "broken"), None)
        head: Text = ("No check is violated.",) if broken is None else broken.text
        if (why := story.run.gap or story.run._doubt) and violation is None:
            head = (f"The verdict is unknown: {why}.",)
        slots = _rows_of_slots(story)
        start = slots.get(story.focus, [0])[-1] if broken is None else broken.row
        return {
            "head": self.text(head),
            "first": None if first is None else [first.row, self.text(first.text)],
            "charts": [[width, *_charts(story, width)] for width in CHART_WIDTHS],
            "violated": violation is not None,
            "deadline": _missed_deadline_us(story),
            "start": start,
            "focus": _slot_name(story.focus),
            "time": deltas(row.at_us for row in rows),
            "node": [self.nodes[row.node] for row in rows],
            "peer": [-1 if row.peer is None else self.nodes[row.peer] for row in rows],
            "took": [row.took_us for row in rows],
            "lost": [number for number, row in enumerate(rows) if row.is_lost],
            "mark": "".join(row.mark for row in rows),
            **dict(zip(("label", "text", "slot", "value"), happened, strict=False)),
            "led": deltas(story.led),
            "steps": [self._step(one) for one in steps],
            "slots": {_slot_name(slot): deltas(rows) for slot, rows in slots.items()},
            "elections": {name: deltas(found) for name, found in story.elections.items()},
            "tables": {_slot_name(slot) or "": self._table(story, slot) for slot in story.tables},
            "states": self._states(story),
            "pending": {
                str(self.nodes[node]): self._changes(changes)
                for node, changes in pending_writes(story).items()
                if node in self.nodes
            },
        }

    def _last_steps(self, story: Story, stall: Stall) -> dict[int, int]:
        """Return, by the text of a node's wait, the step that it opens: the last one of that node
        or, for a client, the one in which its last attempt arrives, or else is sent.
        """
        lasts = {call.node: call for call in story.recorder.calls if call.at_us <= stall.end_us}
        for node, request in stall.pending.items():
            if attempt := last_attempt(story, request.entry, stall.end_us):
                lasts[node] = attempt
        waits = (step for step in story.steps if step.node in lasts)
        return {self.text(step.text): lasts[step.node].number for step in waits}

    def _step(self, step: Step) -> list[Any]:
        text, slot = self.text(step.text), _slot_name(step.slot)
        return [_row_of(step), step.kind, text, slot, self.links.get(step.cause), step.number]

    def _summary(self, told: Explanation, story: Story) -> list[list[Any]]:
        """Return the steps that the terminal prints, as `_step` does, but with the number and the
        highlighted lines of each. A violation gets its own item unless it happens in one of them.
        """
        violations = {step.row: step for step in story.steps if step.kind.endswith("broken")}
        overrides = {step.override: step for step in story.steps}
        causes = {
            it.row: it.cause for it in story.steps if it.cause is not None and it.override is None
        }
        items: list[list[Any]] = []
        is_late = _missed_deadline_us(story) is not None
        for moment in told.moments:
            kind, number = ("call", moment.call.number) if moment.call else ("fault", 0)
            is_judged_here = moment.call and not (is_late and moment.row == story.judged_row)
            if is_judged_here and violations.pop(moment.row, None):
                kind = "call broken"
            lines = []
            for line in moment.lines():
                (start, _), *parts = highlight(printable(line))
                parts.insert(0, (start.lstrip(), ""))
                lines.append([(with_unbreakable_values(text), style) for text, style in parts])
            row, cause = moment.row, causes.get(moment.row)
            if moment.call:
                row, cause = story.first_row_of(moment.call), None
            elif moment.is_override:  # a delay is listed at the sending, but shows on arrival
                row, cause = _row_of(overrides[moment.override]), moment.override
            items.append([row, kind, None, None, self.links.get(cause), number, lines])
        waiting = [step for step in story.steps if step.kind == "waiting"]
        for step in (*violations.values(), *waiting):
            insort(items, self._step(step), key=lambda item: item[0])
        return items

    def _table(self, story: Story, slot: Slot | None) -> dict[str, Any]:
        table = story.tables[slot]
        order = round_order if slot is None else story.reader.round_order
        rounds = {cell[1] for cell in table.cells}
        voters = () if slot is None else table.voters or self.voters
        columns = {cell[2] for cell in table.cells}.union(voters)
        rows = {name: row for row, name in enumerate(sorted(sorted(rounds), key=order))}
        return {
            "rounds": list(rows),
            "columns": sorted(self.nodes[name] for name in columns),
            "cells": [
                [row, rows[name], self.nodes[node], kind,
                 None if value is None else self.values.number(value)]
                for row, name, node, kind, value in table.cells
            ],
            "chosen": [
                [row, rows[name], self.values.number(value)] for row, name, value in table.chosen
            ],
        }  # fmt: skip

    def _states(self, story: Story) -> dict[str, dict[str, Any]]:
        states: dict[str, dict[str, Any]] = {}
        for (node, slot), changes in story.states.items():
            if node in self.nodes:
                by_slot = states.setdefault(str(self.nodes[node]), {})
                by_slot["" if slot is None else str(slot)] = self._changes(changes)
        return states

    def _changes(self, changes: Sequence[tuple[int, Text]]) -> list[list[int]]:
        return [deltas(row for row, _ in changes), [self.text(text) for _, text in changes]]

    def text(self, text: Sequence[str]) -> int:
        parts: list[str | int] = []
        for part in text:
            if type(part) is ValueText:
                parts.append(self.values.number(part.value))
            elif part:
                parts.append(part)
        return self.texts.setdefault(tuple(parts), len(self.texts))

    def _happened(self, row: TimelineEvent) -> tuple[int, int, int, int]:
        """Return the numbers of the text on the arrow and of the text beside it, the slot that the
        event is about, and the number of its value. -1 stands for none.
        """
        message, details = row.message, row.details
        label, slot = row.label, None
        if isinstance(message, dict):
            on_arrow, beside, slot = row.wording.caption(message)
            label = f"{label} {on_arrow}".rstrip()
            if beside:
                details = [(beside,), *details]
        proposed = row.wording.proposed(message or row.entries[0].get("value"))
        value = self.values.number(*proposed) if proposed else -1
        if row.outcome:
            details = [*details, (row.outcome,)]
        parts: list[str] = []
        for detail in details:
            parts += ["; ", *detail] if parts else detail
        return self.text((label,)), self.text(parts), -1 if slot is None else slot, value


_NOT_REPRODUCIBLE = (
    "This run is not reproducible: it went differently when it was rerun for this report. "
    "`paxos-des run --twice` says why."
)


def _missed_deadline_us(story: Story) -> int | None:
    """Return the time of a violation that no step causes, such as a stall."""
    violation = story.run.first_violation
    if violation is None or not is_final_check(story.run.scenario, violation.check, violation):
        return None
    return violation.time_us


def _slot_name(slot: object) -> str | None:
    if slot is None:
        return None
    return str(slot) if isinstance(slot, int) else describe_slot(slot).removeprefix("slot ")


def _row_of(step: Step) -> int:
    """Return the row of a step. An override that is used while the nodes start may have none."""
    return START_ROW if (step.kind, step.at_us) == ("override", 0) else step.row


def _rows_of_slots(story: Story) -> dict[object, list[int]]:
    """Return the rows about each slot. The story has only the votes of a custom protocol."""
    rows: dict[object, set[int]] = {slot: set(found) for slot, found in story.slots.items()}
    named: list[tuple[int, object]] = [(step.row, step.slot) for step in story.steps]
    for number, row in enumerate(() if story.reader.voters or not rows else story.rows):
        holders = row.message, *(entry for entry in row.entries if entry["event"] == "learn")
        named += [(number, one.get("slot")) for one in holders if isinstance(one, dict)]
    for number, slot in named:
        if isinstance(slot, int | str | tuple) and slot in rows:
            rows[slot].add(number)
    return {slot: sorted(rows[slot]) for slot in sorted(rows, key=slot_order) if rows[slot]}


def _rows_of_summary(told: Explanation, story: Story) -> set[int]:
    """Return the rows of all that a summary lists, including the later rows of its steps."""
    calls = {moment.call for moment in told.moments if moment.call}
    rows = {row for row, call in enumerate(story.call_of_row) if call in calls}
    rows.update(map(story.first_row_of, calls))
    rows.update(moment.row for moment in told.moments)
    rows.update(_row_of(step) for step in story.steps if step.override is not None)
    if story.violated_slot is not None:
        rows |= _rows_of_violated_slot(told, story)
    return rows


def _rows_of_violated_slot(told: Explanation, story: Story) -> set[int]:
    """Return the rows of a summary and of the responses that its steps send, and those of a custom
    protocol's messages for its slot.
    """
    rows = {moment.row for moment in told.moments if moment.override not in story.delayed}
    rows.update(map(story.row_of, story.evidence))
    calls = [moment.call for moment in told.moments if moment.call]
    responses = {
        sent.index
        for call in calls
        for sent in call.sent
        if call.source and sent.to == (call.source.node,)
    }
    rows.update(step.row for step in story.steps if step.override in story.delayed)
    rows.update(step.row for step in story.steps if step.kind.endswith("broken"))
    slot_steps = told.found and told.found.slot_steps
    for call in story.recorder.calls:
        if call.message_id in responses or (slot_steps and slot_steps.is_for_slot(call.message_id)):
            rows.add(story.row_of(call.event))
    return rows


def _charts(story: Story, width: int) -> Iterator[str]:
    """Yield the overview, and the chart of operations if there is one."""
    drawing, violation = Drawing(width), story.run.first_violation
    draw_overview(drawing, story.overview, None if violation is None else violation.time_us)
    yield drawing.svg()
    chart = chart_of_violation(story.overview.exchanges, violation, story.run.scenario)
    if chart is not None:
        drawing = Drawing(width)
        chart.draw(drawing)
        yield drawing.svg()
