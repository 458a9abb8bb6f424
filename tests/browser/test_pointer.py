"""What a reader sees and hits with the pointer: buttons, wide diagrams, and a client's wait."""

import pytest
from browser.runs import cached_page_of, of_starter
from playwright.sync_api import expect
from report.shrunk_runs import shrunk_run

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("fixed bug")]

LEFT_EDGES = """() => [...document.querySelectorAll("#lanes .acting b, .row.here .time, .row.here .words")]
  .map((one) => one.getBoundingClientRect().left - byId("diagram").getBoundingClientRect().left)"""  # noqa: E501 - JavaScript


@pytest.mark.parametrize("width", [1280, 700, 390])
def test_the_buttons_stay_under_the_pointer(width, open_page):
    page = open_page(cached_page_of(of_starter(3)), viewport={"width": width, "height": 800})
    page.locator("#back").evaluate("button => button.parentElement.scrollIntoView(false)")
    place = page.locator("#back").bounding_box()

    for name in ("back", "back", "next", "first", "play"):
        page.locator(f"#{name}").click()
        assert page.locator("#back").bounding_box() == pytest.approx(place, abs=1)
        expect(page.locator("#rows .here")).to_be_in_viewport()


def test_names_and_times_stay_in_view_if_the_lanes_do_not_fit(open_page):
    page = open_page(cached_page_of(of_starter(15)), viewport={"width": 820, "height": 800})

    page.evaluate("go({ event: run.node.findLastIndex((it) => nodeName(it) === 'leader-0') })")

    assert page.evaluate("byId('diagram').scrollLeft") > 20
    edges = page.evaluate(LEFT_EDGES)
    assert len(edges) == 3
    assert min(edges) >= 0


def test_the_wait_of_a_client_opens_the_last_step_with_its_request(open_page):
    page = open_page(cached_page_of(shrunk_run("no-resend")))
    client = page.locator("#waits td", has_text="client-").first.inner_text()

    page.locator("#steps .waiting", has_text=f", {client}:").locator(".step").click()

    expect(page.locator("#cause-of-step")).to_contain_text(f"← {client}")
