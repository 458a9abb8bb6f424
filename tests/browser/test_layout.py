"""The overview, narrow windows, and viewers without scripts."""

from functools import cache

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset, of_raft
from playwright.sync_api import expect

pytestmark = pytest.mark.browser

CUT_OFF = """() => [...document.querySelectorAll("#lanes > div, .row bdi, #charts text")]
  .filter((one) => {
    const { left, right } = one.getBoundingClientRect();
    return left < 0 || right > innerWidth;
  }).map((one) => one.textContent)"""


@cache
def crash():
    return of_preset("steady", leaders=3, horizon="3s", faults=[{"at": "1s", "crash": "primary"}])


@pytest.mark.parametrize("width", [390, 1366])
@pytest.mark.parametrize("make_run", [crash, of_raft, lambda: of_mutant("stale-local-read")])
def test_nothing_is_cut_off(make_run, width, open_page):
    page = open_page(cached_page_of(make_run()), viewport={"width": width, "height": 768})

    assert page.evaluate(CUT_OFF) == []


@pytest.mark.parametrize("name", ["volatile-vote", "stale-local-read", "refuses-higher-accept"])
def test_the_first_screen_shows_the_headline_the_diagram_and_the_first_step(name, open_page):
    page = open_page(cached_page_of(of_mutant(name)))

    for selector in ("#head", "#lanes", "#rows .here", "#steps li:first-child"):
        expect(page.locator(selector)).to_be_in_viewport(ratio=0.99)
    expect(page.locator("ol")).to_have_count(1)


def test_a_click_on_the_overview_goes_to_that_moment(open_page):
    page = open_page(cached_page_of(crash()))

    page.locator("#charts rect", has_text="down from 1 s").click(position={"x": 1, "y": 5})

    expect(page.locator("#rows .here")).to_contain_text("crashes")


def test_a_notebook_without_the_frame_shows_a_picture(open_page):
    page = open_page(f"<body data-ready=yes>{of_mutant('stale-local-read')._repr_html_()}")
    expect(page.locator("img")).to_be_hidden()

    page.locator("iframe").evaluate("(frame) => frame.remove()")

    expect(page.locator("img")).to_be_visible()
    assert page.locator("img").evaluate("(image) => image.naturalWidth") >= 760
    expect(page.locator("pre")).to_contain_text("is violated")
