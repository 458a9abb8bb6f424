"""axe-core finds nothing serious on any kind of page."""

from collections.abc import Callable
from functools import cache
from typing import Any

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset, of_raft
from pages import ROOT
from playwright.sync_api import Page

from paxos_des.cluster.run import Run

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

AXE = ROOT / ".cache/axe-core/node_modules/axe-core/axe.min.js"

FIND = """async () => {
  const { violations } = await axe.run();
  return violations.filter(({ impact }) => impact === "serious" || impact === "critical")
    .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`));
}"""

LOOKS: dict[str, dict[str, Any]] = {
    "light": {},
    "dark": {"color_scheme": "dark"},
    "phone": {"viewport": {"width": 390, "height": 800}, "is_mobile": True, "has_touch": True},
}
RUNS: dict[str, Callable[[], Run]] = {
    "a failure": lambda: of_mutant("accept-below-promise"),
    "a request without an answer": lambda: of_mutant("refuses-higher-accept"),
    "a long run": cache(lambda: of_preset("crashes")),
    "Raft": of_raft,
}


@pytest.mark.parametrize(
    ("name", "look"),
    [
        *((name, "light") for name in RUNS),
        ("a failure", "dark"),
        ("a long run", "dark"),
        ("a failure", "phone"),
        ("Raft", "phone"),
    ],
)
def test_everybody_can_use_the_page(name: str, look: str, open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(RUNS[name]()), **LOOKS[look])
    page.evaluate(AXE.read_text(encoding="utf-8"))

    steps = page.locator("#steps .step")
    steps.nth(steps.count() // 2).click()  # now some events are later ones

    assert page.evaluate(FIND) == []


@pytest.mark.parametrize("look", ["light", "dark"])
def test_everybody_can_use_the_page_without_an_override(
    look: str, open_page: Callable[..., Page]
) -> None:
    page = open_page(cached_page_of(of_mutant("accept-below-promise")), **LOOKS[look])
    page.evaluate(AXE.read_text(encoding="utf-8"))

    page.locator("#steps .link").first.click()

    assert page.evaluate(FIND) == []
