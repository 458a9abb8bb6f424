"""The overview, narrow windows, and viewers without scripts."""

import re
from functools import cache
from itertools import combinations

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset, of_raft
from playwright.sync_api import expect
from report.scripted_votes import scripted_run
from report.shrunk_runs import buggy_keys, shrunk_run

from paxos_des import PromiseMade, Scenario, VoteCast, simulate
from paxos_des.report.charts.drawing import Drawing

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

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


def test_long_step_numbers_fit_their_column(open_page):
    numbers = open_page(cached_page_of(crash())).locator("#steps .number")

    assert max(map(len, numbers.all_inner_texts())) >= len("#1000")
    assert numbers.evaluate_all("all => all.every(one => one.scrollWidth <= one.clientWidth)")


def test_the_labels_of_close_arrows_do_not_overlap(open_page):
    drawing = Drawing()
    for y in range(50, 62, 3):
        drawing.arrow(
            complex(10, y), complex(400, y), "Promise(ballot=(1, 0), votes=())", "Promise"
        )
    drawing.y = 100
    page = open_page(f"<body data-ready=yes>{drawing.svg()}")
    boxes = [label.bounding_box() for label in page.locator("text").all()]

    assert len(boxes) == 4
    for left, right in combinations(sorted(boxes, key=lambda box: box["x"]), 2):
        assert left["x"] + left["width"] <= right["x"] or abs(left["y"] - right["y"]) >= 12


@pytest.mark.parametrize("slot", [2, 2**40, ("log", 2)])
def test_reported_votes_fill_the_table_of_the_violated_slot(slot, open_page):
    script = [((0, 1), VoteCast(where, 9, "x")) for where in (0, 1, slot)]
    script += [((1, 2), PromiseMade(10)), ((2,), VoteCast(slot, 10, "y"))]
    rows = open_page(cached_page_of(scripted_run(script))).locator("#table tbody tr")

    assert [row.locator("th, td").all_text_contents() for row in rows.all()] == [
        ["9", "x", "x", "", "chosen"],
        ["10", "", "promise", "y", ""],
    ]


def test_many_nodes_get_a_row_each_with_attributes_before_local_variables(open_page):
    html = cached_page_of(shrunk_run("guide-slot-0"))
    page = open_page(html, viewport={"width": 1400, "height": 900})
    rows = page.locator("#lanes > div:visible").all()

    assert len(rows) >= 5
    for row in rows:
        is_variable = ["'s " in line for line in row.locator(".line").all_inner_texts()]
        assert row.bounding_box()["width"] > 600
        assert is_variable == sorted(is_variable) != [True] * len(is_variable)
    expect(page.locator("#lanes p")).to_be_in_viewport(ratio=0.99)


def test_the_diagram_opens_at_the_violated_slot(open_page):
    page = open_page(cached_page_of(shrunk_run("pipelined.first-vote")))
    rows = " ".join(page.locator("#rows .words").all_inner_texts())

    expect(page.locator("#mode option:checked")).to_contain_text("slot 0:")
    assert set(re.findall(r"(?<!\()ballot=\d+, slot=(\d), value", rows)) == {"0"}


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


BROKEN_WORDS = """() => {
  const broken = [];
  const texts = document.createTreeWalker(document.querySelector("main"), NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    for (const word of texts.currentNode.data.matchAll(/\\w+(-\\d+)?/g)) {
      const range = new Range();
      range.setStart(texts.currentNode, word.index);
      range.setEnd(texts.currentNode, word.index + word[0].length);
      if (new Set([...range.getClientRects()].map(({ top }) => top)).size > 1) broken.push(word[0]);
    }
  }
  return broken;
}"""


@cache
def wide_starter():
    keys = buggy_keys("starter-lowest-vote") | {"nodes": {"acceptor": 15, "leader": 3}}
    return simulate(Scenario(**keys, requests=1, nemesis="none"), seed=3)


@pytest.mark.parametrize("width", [700, 1440])
@pytest.mark.parametrize("make_run", [wide_starter, cache(lambda: of_preset("duel", acceptors=15))])
def test_no_word_breaks_apart_with_15_acceptors(make_run, width, open_page):
    page = open_page(cached_page_of(make_run()), viewport={"width": width, "height": 800})

    for _ in ("closed", "open"):
        assert page.evaluate(BROKEN_WORDS) == []
        assert page.evaluate(CUT_OFF) == []
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        page.keyboard.press("Enter")
    expect(page.locator("#debugger")).to_be_visible()


def test_a_ballot_has_one_spelling_and_an_item_has_one_time(open_page):
    page = open_page(cached_page_of(shrunk_run("no-resend")))
    page.locator("#choose-steps").select_option("all")
    texts = page.evaluate("page.texts.flat().join(' ')")

    assert "ballot=(1, " in texts
    assert not re.findall(r"\[\d, 'leader-\d'\]|'s _\b", texts)
    assert not re.findall(r"(?i)\bat [\d.]+ \w+ at \d", page.inner_text("#steps"))


def test_a_long_list_has_links_to_its_earlier_and_later_steps(open_page):
    page = open_page(cached_page_of(of_preset("2009", seed=0, requests=400)))
    page.locator("#choose-steps").select_option("all")
    page.keyboard.press("End")
    heading = page.locator("#step-by-step")

    while (earlier := page.locator("#steps .more", has_text="earlier")).count():
        earlier.locator("button").click()
    expect(heading).to_contain_text("Steps: 1 to 600")
    page.locator("#steps .more button").click()
    expect(heading).not_to_contain_text("Steps: 1 to 600")
