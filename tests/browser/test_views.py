"""The same page without an override, on paper, and in a notebook."""

from collections.abc import Callable
from itertools import pairwise

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset
from playwright.sync_api import Page, expect

from paxos_des.cluster.run import Run

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

ROWS = """() => [...document.querySelectorAll("#rows .row")].map((row) => {
  const { top, bottom } = row.getBoundingClientRect();
  const { right } = row.lastChild.getBoundingClientRect();
  return [top, bottom, right];
})"""


def test_what_if_not_shows_the_run_without_an_override(open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(of_mutant("accept-below-promise")))
    title, head = page.locator("h1").inner_text(), page.locator("#head").inner_text()

    page.locator("#steps .link").first.click()

    expect(page.locator("h1")).to_contain_text("Without: ")
    expect(page.locator("#head")).to_contain_text("agreement holds here")
    expect(page.locator("#steps li", has_text="this run differs from")).to_be_in_viewport()

    page.locator("#original").click()

    expect(page.locator("h1")).to_have_text(title)
    expect(page.locator("#head")).to_have_text(head)


def test_each_step_of_the_explanation_leads_to_its_event(open_page):
    run = of_mutant("volatile-vote")
    page = open_page(cached_page_of(run))
    steps, text = page.locator("#steps .call .step").all(), run.explain()

    assert len(steps) > 3
    for step in steps:
        step.click()
        _, number, unit, node, *_ = step.text_content().split()
        assert " ".join(step.text_content().split()) in " ".join(text.split())
        expect(page.locator("#now")).to_contain_text(f"{number} {unit} · {node}")
        expect(step).to_have_attribute("aria-current", "step")
        expect(page.locator("#rows .here")).to_contain_text(step.text_content().split()[0])
        expect(page.locator("#rows .here")).to_be_in_viewport()


@pytest.mark.parametrize(
    "make_run",
    [lambda: of_mutant("refuses-higher-accept"), lambda: of_preset("crashes")],
    ids=["a failure", "one slot of a long run"],
)
def test_paper_has_the_whole_diagram(
    make_run: Callable[[], Run], open_page: Callable[..., Page]
) -> None:
    page = open_page(cached_page_of(make_run()), viewport={"width": 794, "height": 1123})
    count = page.evaluate("items.length")
    page.evaluate("""() => addEventListener("beforeprint", () => {
      document.body.dataset.printed = document.querySelectorAll("#rows .row").length;
    })""")

    assert page.pdf(format="A4").startswith(b"%PDF")
    assert page.locator("body").get_attribute("data-printed") == str(count)

    page.emulate_media(media="print")
    page.evaluate("dispatchEvent(new Event('beforeprint'))")
    rows = page.evaluate(ROWS)
    width = page.evaluate("document.documentElement.scrollWidth")  # it is made to fit the paper
    assert len(rows) == count
    assert max(right for _, _, right in rows) < width + 1
    assert all(one[1] < other[0] + 1 for one, other in pairwise(rows))


def test_a_notebook_shows_the_page_in_a_frame(open_page: Callable[..., Page]) -> None:
    run = of_mutant("accept-below-promise")

    page = open_page(f"<body data-ready=yes>{run._repr_html_()}")

    frame = page.frame_locator("iframe")
    expect(frame.locator("#head")).to_contain_text("agreement is violated")
    frame.locator("#first").click()
    expect(frame.locator("#rows .row").first).to_have_class("row event here")
    frame.locator("#next").click()
    expect(frame.locator("#rows .row").first).not_to_have_class("row event here")
    expect(frame.locator("#rows .here")).to_have_count(1)
