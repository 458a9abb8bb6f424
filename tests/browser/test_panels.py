"""Each panel keeps enough room to be read, and shows the part that the reader has asked for."""

from functools import cache

import pytest
from browser.firefox import started_firefox
from browser.runs import cached_page_of, of_preset, of_starter
from playwright.sync_api import expect
from report.shrunk_runs import shrunk_run

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("fixed bug")]

RUNS = {
    "15 acceptors": lambda: of_starter(15),
    "a disagreement": lambda: shrunk_run("starter-lowest-vote"),
}
WINDOWS = (700, 720), (1280, 720), (1920, 1080)
NARROW = {"width": 700, "height": 720}
LEAST_HEIGHTS = {"summary": 90, "listing": 110, "cells": 40, "diagram": 150}
"""Pixels: four lines of a step, six of code, a table with one ballot, and five events."""

HEIGHTS_WITH_CODE = """() => {
  const steps = document.querySelectorAll("#steps :is(.call, .change) .step");
  steps[steps.length - 1].click();
  const panels = document.querySelectorAll("#summary, #listing, #cells, #diagram");
  return Object.fromEntries([...panels].map((panel) => [panel.id, panel.clientHeight]));
}"""


def assert_room_with_code(page):
    for width, height in WINDOWS:
        page.set_viewport_size({"width": width, "height": height})
        heights = page.evaluate(HEIGHTS_WITH_CODE)
        for panel, least in LEAST_HEIGHTS.items():
            assert heights[panel] >= least, (panel, width, height)


@pytest.mark.parametrize("name", RUNS)
def test_open_code_leaves_room_for_the_other_panels(name, open_page):
    assert_room_with_code(open_page(cached_page_of(RUNS[name]()), viewport=NARROW))


def test_open_code_leaves_room_for_the_other_panels_in_firefox(tmp_path):
    with started_firefox(tmp_path / "profile") as firefox:
        for number, make_run in enumerate(RUNS.values()):
            path = tmp_path / f"{number}.html"
            path.write_text(cached_page_of(make_run()), encoding="utf-8")
            firefox.open(path)
            assert_room_with_code(firefox)


def test_the_command_for_a_step_without_code_is_shown_whole(open_page):
    page = open_page(cached_page_of(of_starter(15)), viewport=NARROW)
    command = "paxos-des show --set requests=100 --protocol a=multi.py:Acceptor,l=multi.py:Leader"

    page.evaluate("(command) => { page.inspect = command; page.steps.opened = {} }", command)
    page.evaluate("go({ step: 28, event: undefined })")

    expect(page.locator("#cause-of-step code")).to_be_in_viewport(ratio=0.99)


CLIPPED_NAMES = """() => {
  const box = (element) => element.getBoundingClientRect();
  const [corner, ...names] = document.querySelectorAll("#table thead th");
  const [start, end] = [box(corner).right, box(names.pop()).left];
  const range = document.createRange();
  return names.filter((name) => {
    range.selectNodeContents(name);
    const isCut = [start, end].some((x) => box(range).left < x - 1 && x + 1 < box(range).right);
    return isCut && getComputedStyle(name).color !== "rgba(0, 0, 0, 0)";
  }).map((name) => name.textContent);
}"""
HIDDEN_LABELS = """() => run.node.map((_, event) => event).filter((event) => {
  go({ event }, "replaceState");
  const label = document.querySelector("#rows .here .label")?.getBoundingClientRect();
  const { left, right } = byId("diagram").getBoundingClientRect();
  return label && (label.left < left - 3 || label.right > right + 3);
})"""


def test_a_wide_cluster_keeps_the_current_label_and_whole_names_in_view(open_page):
    page = open_page(cached_page_of(of_starter(15)), viewport=NARROW)

    assert page.evaluate(HIDDEN_LABELS) == []
    assert page.evaluate("byId('cells').scrollWidth > byId('cells').clientWidth")
    for left in range(0, 30, 6):
        page.evaluate("(left) => { byId('cells').scrollLeft = left }", left)
        page.evaluate("new Promise(requestAnimationFrame)")
        assert page.evaluate(CLIPPED_NAMES) == []


@cache
def with_many_faults():
    return of_preset("crashes", acceptors=9, requests=10)


def test_a_timeline_that_scrolls_shows_the_leaders_the_axis_and_the_legend(open_page):
    page = open_page(cached_page_of(with_many_faults()))
    assert page.evaluate("byId('charts').scrollHeight > byId('charts').clientHeight")

    for words in ("leader-0", "0", "leads"):
        label = page.locator("#charts text").get_by_text(words, exact=True).last
        expect(label).to_be_in_viewport(ratio=0.99)


def test_a_click_on_a_step_shows_the_line_that_chooses_the_value(open_page):
    page = open_page(cached_page_of(RUNS["a disagreement"]()), viewport=NARROW)

    page.locator("#steps .step", has_text="min(").click()

    expect(page.locator("#listing .quoted code", has_text="min(")).to_be_in_viewport(ratio=0.99)


def test_arrow_keys_scroll_a_focused_panel(open_page):
    page = open_page(cached_page_of(with_many_faults()))
    event = page.evaluate("view.event")

    page.locator("#charts").press("ArrowDown")

    page.wait_for_function("() => byId('charts').scrollTop > 0")
    assert page.evaluate("view.event") == event


def test_the_url_holds_the_state_of_the_timeline(open_page):
    page = open_page(cached_page_of(RUNS["a disagreement"]()))

    page.locator("#whole summary").click()
    page.wait_for_url("**/*timeline-open")
    with page.context.browser.new_page() as tab:
        tab.goto(page.url)
        expect(tab.locator("#charts [data-axis]")).to_be_visible()


def test_the_button_for_more_lists_the_steps_of_the_suggested_command(open_page):
    run = RUNS["a disagreement"]()
    page = open_page(cached_page_of(run))
    steps = page.locator("#steps .call .step")
    usual = steps.all_text_contents()

    page.locator("#more-causes").click()

    numbers = [text.split()[0] for text in steps.all_text_contents()]
    lines = run.explain(causes=len(usual) + 10).splitlines()
    assert numbers == [line.split()[0] for line in lines if line.startswith("#")]
    added = min(set(numbers) - {text.split()[0] for text in usual})
    steps.nth(numbers.index(added)).click()
    expect(page.locator("#summary-steps [aria-current]")).to_have_text(added)
    expect(page.locator("#listing code").first).to_be_attached()
