"""The "what if not?" of a page: the same run without one override, or one fault of its scenario."""

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from paxos_des.cluster.check_selection import deadline_checks
from paxos_des.cluster.overrides import is_loss_rule
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError
from paxos_des.node.runtime.commands import Slot
from paxos_des.node.runtime.logs import describe_slot, slot_from_json
from paxos_des.report.story.reader import Step
from paxos_des.report.story.story import Story
from paxos_des.report.telling import tell
from paxos_des.report.timeline import SENDS, TimelineEvent, first_difference
from paxos_des.report.value_text import Text, as_json, describe_data, describe_name, format_value
from paxos_des.report.wording import Entry
from paxos_des.scenario.protocol.history import FORGOTTEN
from paxos_des.scenario.scenario import pluralize
from paxos_des.sim.describe import format_duration

CAUSES_MAX = 40
"""A run with more overrides and faults is not shrunk, so a single one rarely matters."""
ROWS_MAX = 12_000
"""Events of all alternatives together, which take several seconds. Loss rules get twice as many."""
_PASSING_ROWS_MAX = 3_000


class Alternative(NamedTuple):
    """The `story` of a run `without` what an `item` of the original story describes."""

    item: Step
    without: str
    story: Story


def alternatives_of(run: Run, story: Story) -> tuple[list[Alternative], str]:
    """Return the alternatives of a run, and a sentence on the faults that have none."""
    items = {item.cause: item for item in story.steps if item.cause is not None}
    count, size = len(run.overrides), len(story.rows)
    if run.first_violation is None:
        items = {number: item for number, item in items.items() if number < count}
    if len(items) > CAUSES_MAX:
        return [], f"“What if not?” needs a run with at most {CAUSES_MAX} overrides and faults."
    rules = [number for number in items if number < count and is_loss_rule(run.overrides[number])]
    faults = [number for number in reversed(items) if items[number].kind == "fault"]
    found, rows = {}, 0
    for number in dict.fromkeys((*rules, *faults, *items)):
        has_room = rows + size <= 2 * ROWS_MAX and (number in rules or rows < ROWS_MAX)
        if has_room and (run.first_violation or size <= _PASSING_ROWS_MAX):
            with suppress(InputError):  # it is too long, or other keys need the fault
                found[number] = _alternative(run, story, items[number], number)
                rows += len(found[number].story.rows)
    note = ""
    if len(found) < len(items):
        note = "This run is too long to offer “what if not?” for every override and fault."
    elif run.first_violation and (run.seed is not None or run.scenario.failed_names):
        note = "Random faults and failed nodes have no “what if not?”."
    return [found[number] for number in sorted(found)], note


def _alternative(run: Run, story: Story, item: Step, number: int) -> Alternative:
    overrides, faults, scenario = list(run.overrides), list(run.scenario.faults), run.scenario
    if number < len(overrides):
        del overrides[number]
    else:
        del faults[number - len(overrides)]
        scenario = scenario.derive(faults=[fault.to_dict() for fault in faults])
    other = tell(run, overrides, 2 * story.rows[-1].at_us + 1, scenario=scenario)
    if story.focus is not None and story.focus in other.slots and not other.is_about_slot:
        other.focus = story.focus
        other.reader.add_promises(story.focus, other.judged_row, ())
    return Alternative(item, (*story.words.overrides, *story.words.faults)[number], other)


def difference_of(story: Story, original: Story) -> Step | None:
    """Return a note on the first event of an alternative that the original run lacks. If it only
    lacks events itself, the note is where the first one is missing. Return None if the runs agree.
    """
    old, new = _without_nemesis(original), _without_nemesis(story)
    place = first_difference(list(old.values()), list(new.values()))
    if place < 0 or not (old and new):
        return None
    old_rows, new_rows = (dict(list(rows.items())[place:]) for rows in (old, new))
    added = next(_unmatched(new_rows, old_rows), None)
    if added is None:
        text = "From here on, this run differs from the original one only by missing events"
        return Step(next(iter(new_rows)), "event", (text,))
    text = "Here, this run differs from the original one"
    lacking = (old[number] for number in _unmatched(old_rows, new_rows))
    missing = next((row for row in lacking if not (row.is_lost or row.mark in "!x")), None)
    if missing is not None and missing.at_us < new[added].at_us:
        text += f". It already lacks an event of {missing.node} at {format_duration(missing.at_us)}"
    return Step(added, "event", (text,))


def _unmatched(rows: dict[int, TimelineEvent], others: dict[int, TimelineEvent]) -> Iterator[int]:
    """Yield the numbers of the rows that show something which the `others` do not. A lost message
    splits the effects of a step into several rows, so their entries are compared.
    """
    known = Counter(content for row in others.values() for content in _contents(row))
    for number, row in rows.items():
        contents = list(_contents(row))
        known.subtract(contents)
        if any(known[content] < 0 for content in contents):
            yield number


def _without_nemesis(story: Story) -> dict[int, TimelineEvent]:
    return {at: row for at, row in enumerate(story.rows) if row.entries[0]["event"] != "nemesis"}


def _contents(row: TimelineEvent) -> Iterator[str]:
    """Yield what a row shows, without the positions that any earlier difference shifts. A message
    is shown where it arrives.
    """
    for entry in row.entries:
        if entry["event"] not in SENDS:
            yield repr([item for item in entry.items() if item[0] not in ("index", "message_id")])


def outcome(story: Story, failing: Story) -> Text:
    """Return what becomes of the response or the slot of a violation in an alternative `story`."""
    violation, overview = failing.run.first_violation, story.overview
    assert violation is not None
    evidence = (failing.entries[index] for index in sorted(violation.evidence))
    responses = [entry for entry in evidence if entry["event"] == "complete"]
    if responses and violation.check not in deadline_checks(failing.run.scenario):
        return (_outcome_of_request(story, responses[-1]),)
    slot = failing.violated_slot if failing.slot is None else failing.slot
    if slot is not None:
        return _outcome_of_slot(story, slot)
    asked, before = len(overview.exchanges), len(failing.overview.exchanges)
    if not asked:
        return ()
    text = f", with {len(overview.answered_us)} of {pluralize(asked, 'request')} answered"
    if asked != before:  # a response, or a permanent fault, makes a client send another one
        text += f" (in the original run, clients {'only ' if before < asked else ''}send {before})"
    return (text,)


def _outcome_of_request(story: Story, response: Entry) -> str:
    same = (
        it
        for it in story.overview.exchanges
        if it.request["command"][:2] == response["command"][:2]
    )
    exchange = next(same, None)  # it has the same client and number
    request = describe_name((exchange.request if exchange else response)["command"])
    if exchange is None or exchange.answer is None:
        return f", but {request} has no response by {format_duration(story.overview.end_us)}"
    new, old = describe_data(exchange.answer.get("result")), describe_data(response.get("result"))
    return (
        f": {request} still returns {new}"
        if new == old
        else f": {request} returns {new}, not {old}"
    )


def _outcome_of_slot(story: Story, slot: Slot) -> Text:
    found: list[object] = []
    for history in story.run._histories.values():
        value = history[slot] if type(slot) is int and 0 <= slot < len(history) else None
        if value not in (None, FORGOTTEN, *found):
            found.append(value)
    where = describe_slot(slot)
    if len(found) == 1:
        return f": everyone who learned {where} learned ", format_value(as_json(found[0]))
    chosen = story.tables[slot].chosen if slot in story.tables else []
    if chosen:
        return ": ", format_value(chosen[0][2]), f" is chosen in {where}"
    learned = (entry["slot"] for entry in story.entries if entry["event"] == "learn")
    if found or slot in map(slot_from_json, learned):
        return ()
    return (f", but nothing is chosen in {where} by {format_duration(story.overview.end_us)}",)
