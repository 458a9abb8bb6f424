"""At each moment, the page shows what the nodes knew then."""

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
from browser.moments import Moments
from browser.runs import WORK_MAX, cached_page_of, of_mutant, of_preset, of_raft
from playwright.sync_api import Page
from sizes import sized

from paxos_des.cluster.run import Run
from paxos_des.report.page import opened_steps
from paxos_des.report.page.page import page_of
from paxos_des.sim.choices import Random

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

READ = (Path(__file__).parent / "read_page.js").read_text(encoding="utf-8")
STEPS = sized(ci=40, full=200)
STEPS_WITHOUT_AN_OVERRIDE = 20
FEW = 5
TABLE_ROWS = 6
"""The table has at least this many rows, if there are more."""

Shown = dict[str, Any]
"""What `read_page.js` returns."""

RUNS: dict[str, Callable[[], Run]] = {
    "a shrunk failure": lambda: of_mutant("accept-below-promise"),
    "lost votes": lambda: of_mutant("volatile-vote"),
    "a stable leader": lambda: of_preset("wan", requests=60),
    "crashes": lambda: of_preset("disk-faults", requests=20),
    "Raft": of_raft,
    "nodes that have failed": lambda: of_preset("2009", requests=20),
    "duplicates": lambda: of_preset("everything", requests=20),
}


@pytest.mark.parametrize("name", RUNS)
def test_each_moment_shows_what_the_nodes_knew(name, open_page, monkeypatch):
    monkeypatch.setattr(opened_steps, "_WORK_MAX", WORK_MAX)
    run = RUNS[name]()
    page = open_page(page_of(run))
    slots = [int(slot) for slot in page.evaluate("[...run.slots.keys()]")]

    walk(page, Moments(run, slots), slots, STEPS)


def test_without_an_override_the_page_shows_what_the_nodes_knew_then(
    open_page: Callable[..., Page],
) -> None:
    run = of_mutant("accept-below-promise")
    page = open_page(cached_page_of(run, command="paxos-des replay accept-below-promise"))
    for number in range(len(run.overrides)):
        page.locator(f"#without-{number + 1}").click()
        assert page.locator("#repeat").is_hidden()  # its command repeats the original run
        others = [*run.overrides[:number], *run.overrides[number + 1 :]]

        walk(page, Moments(run, [0], others), [0], STEPS_WITHOUT_AN_OVERRIDE)

        page.locator("#original").click()
        assert page.locator("#repeat").is_visible()


def read(page: Page) -> Shown:
    shown: Shown = json.loads(page.evaluate(READ))
    return shown


def walk(page: Page, moments: Moments, slots: Sequence[int], steps: int) -> None:
    """Take random steps, and compare what is shown after each."""
    dice = Random(steps, "steps")
    seen = set()
    shown = read(page)
    first_slot = page.evaluate("run.focus && Number(run.focus)")
    for _ in range(steps):
        is_expected = take_step(page, dice, shown, slots)
        shown = read(page)
        assert is_expected(shown)
        assert_shows(shown, moments, first_slot)
        seen.add((shown["event"], shown["slot"]))
    assert len(seen) > FEW


def take_step(
    page: Page, dice: Random, before: Shown, slots: Sequence[int]
) -> Callable[[Shown], bool]:
    """Do what a reader does. Return a function that says whether the page shows what the reader
    expects then.
    """
    match dice.choice(("next", "next", "back", "back", "end", "step", "row", "row", "slot")):
        case "next":
            page.keyboard.press(dice.choice(("ArrowRight", "ArrowDown")))
            return lambda after: bool(before["event"] <= after["event"])
        case "back":
            page.keyboard.press(dice.choice(("ArrowLeft", "ArrowUp")))
            return lambda after: bool(before["event"] >= after["event"])
        case "end":
            key = dice.choice(("Home", "End"))
            page.keyboard.press(key)
            return lambda after: bool(after["event"] == (0 if key == "Home" else after["last"]))
        case "slot" if len(slots) > 1:
            slot = dice.choice(slots)
            page.locator("#slot").fill(str(slot))
            page.locator("#slot").blur()
            return lambda after: bool(after["slot"] == slot)
        case "row":
            x, y, text = dice.choice(before["rows"])
            page.mouse.click(x, y)
            return lambda after: bool(
                after["here"] == text.replace(f"slot {after['slot']}: ", "", 1)
            )
        case _:
            place = dice.randrange(len(before["steps"]))
            step = page.locator("#steps .step").nth(place)
            text = step.text_content()
            step.dispatch_event("click")
            return lambda _: page.locator("#steps .here .step").text_content() == text


def assert_shows(shown: Shown, moments: Moments, first_slot) -> None:
    event, slot = shown["event"], shown["slot"]
    where = f"event {event}, slot {slot}: {moments.rows[event].text}"
    for lane in shown["lanes"]:
        node = lane["node"].replace(" ", "-")
        lines = moments.lines(event, node, slot)
        if lines is None:
            continue
        assert lane["lines"] == lines, f"{where}: {node}"
        before = moments.lines(event - 1, node, slot) if event else lines
        if before is not None:
            changed = [line for line in lines if line not in before]
            assert lane["changed"] == changed, f"{where}: {node}"
    table = moments.table(event, slot)
    if slot is not None and slot == first_slot:
        moments.add_lasting_promises(table, event, slot)
    for ballot, *cells in shown["table"]:
        written = table.pop(ballot, {})
        expected = [written.get(column, "") for column in shown["columns"]]
        assert cells == expected, f"{where}: ballot {ballot}"
    assert not table or len(shown["table"]) >= TABLE_ROWS, f"{where}: {table} is not shown"
