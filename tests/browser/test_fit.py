"""The page fits its window: the buttons stay still, and what they change stays in view."""

from functools import cache

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset, of_starter
from playwright.sync_api import expect
from report.shrunk_runs import shrunk_run

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("fixed bug")]

RUNS = {
    "a passing run": lambda: of_starter(3, requests=3),
    "a disagreement": lambda: shrunk_run("starter-lowest-vote"),
    "a stall": lambda: shrunk_run("no-resend"),
    "a stale read": lambda: of_mutant("stale-local-read"),
    "15 acceptors": lambda: of_starter(15),
    "15 built-in acceptors": cache(lambda: of_preset("duel", acceptors=15)),
}
WINDOWS = (700, 720), (820, 900), (1280, 720), (1920, 1080)
CLICKS = 12

STEP_AND_LOOK = """(clicks) => {
  const faults = new Set();
  const box = (selector) => document.querySelector(selector).getBoundingClientRect();
  const isInSight = (selector) => {
    const { left, top } = box(selector);
    const x = Math.max(left, box(selector.startsWith("#rows") ? "#diagram" : "body").left) + 8;
    return document.querySelector(selector).contains(document.elementFromPoint(x, top + 8));
  };
  const place = JSON.stringify(box("#next"));
  for (let click = 0; click < 2 * clicks; click++) {
    if (click === clicks) go({ step: 0 }); // from now on, the code is open
    byId(click % 6 === 5 ? "back" : "next").click();
    const root = document.documentElement, now = byId("now");
    const isLarger = root.scrollHeight > innerHeight || root.scrollWidth > innerWidth;
    if (isLarger) faults.add("the window scrolls");
    if (JSON.stringify(box("#next")) !== place) faults.add("the buttons move");
    for (const part of ["#head", "#next", "#now", "#rows .here", "#step-by-step"]) {
      if (!isInSight(part)) faults.add(`${part} is out of sight`);
    }
    if (box("#rows .here").bottom > box("#diagram").bottom + 1) faults.add("the row is cut");
    const lines = now.clientHeight / parseFloat(getComputedStyle(now).lineHeight);
    if (!Number.isInteger(lines)) faults.add("a line of the sentence is cut");
    if (byId("table").hidden) continue;
    if (!isInSight("#table th.outcome")) faults.add("the outcomes are out of sight");
    for (const cell of document.querySelectorAll("#table :is(td, th)")) {
      if (cell.scrollWidth > cell.clientWidth + 1) faults.add(`${cell.textContent} spills`);
    }
  }
  go({ step: null, event: 0 });
  return [...faults];
}"""


@pytest.mark.parametrize("name", RUNS)
def test_stepping_keeps_the_buttons_still_and_the_event_and_the_outcomes_in_view(name, open_page):
    page = open_page(cached_page_of(RUNS[name]()), viewport={"width": 1280, "height": 720})
    start = page.evaluate("Math.max(0, events.at(-20) ?? 0)")

    for width, height in WINDOWS:
        page.set_viewport_size({"width": width, "height": height})
        page.evaluate("(event) => go({ event })", start)
        assert page.evaluate(STEP_AND_LOOK, CLICKS) == [], (width, height)


def test_the_timeline_of_a_counterexample_opens_without_moving_the_buttons(open_page):
    page = open_page(cached_page_of(of_mutant("stale-local-read")))
    place = page.locator("#next").bounding_box()

    page.locator("#whole summary").click()

    expect(page.locator("#charts [data-axis]")).to_be_in_viewport(ratio=0.5)
    expect(page.locator("#rows .here")).to_be_in_viewport(ratio=0.99)
    assert page.locator("#next").bounding_box() == place


def test_a_double_click_counts_once_unless_it_hits_the_same_button_twice(open_page):
    page = open_page(cached_page_of(shrunk_run("starter-lowest-vote")))

    for link in page.locator("#steps .link").all():
        link.click()
        url = page.url
        page.locator("#original").click()
        link.dblclick()
        assert page.url == url
        page.locator("#original").click()
    page.evaluate("go({ event: 0, show: 'all' })")
    page.locator("#next").dblclick()
    assert page.evaluate("view.event") == 2
