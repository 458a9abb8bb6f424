"""The pages of all mutants and presets open, with everything that they offer to choose."""

from collections.abc import Callable

import pytest
from browser.runs import of_mutant, of_preset
from playwright.sync_api import Page

from paxos_des import Scenario
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.report.page.page import page_of

pytestmark = pytest.mark.browser

CHOOSE_EVERYTHING = """() => {
  const wrong = [];
  const heading = document.querySelector("h1").textContent;
  const modes = document.querySelector("#mode");
  for (const { value } of [...modes.options].reverse()) {
    modes.value = value;
    modes.dispatchEvent(new Event("change"));
    if (!document.querySelector("#rows .row")) wrong.push(value);
  }
  const count = document.querySelectorAll("#steps .link").length;
  for (let place = 0; place < count; place++) {
    document.querySelectorAll("#steps .link")[place].click();
    if (document.querySelector("h1").textContent === heading) wrong.push(place);
    document.querySelector("#original").click();
    if (document.querySelector("h1").textContent !== heading) wrong.push(place);
  }
  return [modes.length + count, wrong];
}"""


@pytest.mark.parametrize("name", MUTANTS)
def test_the_page_of_a_mutant_opens_at_the_violation(
    name: str, open_page: Callable[..., Page]
) -> None:
    page = open_page(page_of(of_mutant(name)))

    assert "is violated" in str(page.locator("#head").text_content())
    assert "broken" in str(page.locator("#steps .here").get_attribute("class"))
    choose_everything(page)


@pytest.mark.parametrize("name", Scenario.names())
def test_the_page_of_a_preset_opens(name: str, open_page: Callable[..., Page]) -> None:
    page = open_page(page_of(of_preset(name)))

    assert page.locator("#head").text_content() == "No check is violated."
    assert page.locator("#rows .event").count()
    choose_everything(page)


def choose_everything(page: Page) -> None:
    """Show each choice of events, and each run without an override, and come back. Errors of the
    script fail the test: see `open_page`.
    """
    chosen, wrong = page.evaluate(CHOOSE_EVERYTHING)
    assert chosen
    assert not wrong
