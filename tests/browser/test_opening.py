"""The website is built. Its pages of mutants, and the pages of all presets, open with everything
that they offer to choose.
"""

import re
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from browser.runs import WORK_MAX, of_preset
from pages import ROOT
from playwright.sync_api import Page
from sizes import one_per_check

from paxos_des import Scenario
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.report.page import opened_steps
from paxos_des.report.page.page import page_of

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

MKDOCS = f"""
from mkdocs.__main__ import cli
from paxos_des.report.page import opened_steps
from paxos_des.report.page import page
opened_steps._WORK_MAX = {WORK_MAX}
skipped, page_of = {[*MUTANTS.keys() - one_per_check(MUTANTS)]}, page.page_of
page.page_of = lambda run, title: "" if title.split(":")[0] in skipped else page_of(run, title)
cli()
"""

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


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Build the website. Its pages of mutants take long, so one worker runs this whole file."""
    folder = tmp_path_factory.mktemp("site")
    command = [sys.executable, "-c", MKDOCS, "build", "--quiet", "--site-dir", str(folder)]
    subprocess.run(command, cwd=ROOT, check=True)
    return folder


def test_the_site_is_built_and_needs_no_other_host(site: Path) -> None:
    pages = "\n".join(path.read_text(encoding="utf-8") for path in site.rglob("*.html"))
    styles = "\n".join(path.read_text(encoding="utf-8") for path in site.rglob("*.css"))

    assert "<h1" in pages
    assert 'href="raft.py.html"' in pages
    assert 'src="results/failures.png"' in pages
    for notebook in ROOT.glob("notebooks/*.ipynb"):
        assert b'src="data:image/' in (site / f"notebooks/{notebook.name}.html").read_bytes()
    assert 'src="runs/one-leader.html#0"' in pages
    assert 'href="runs/volatile-vote.html"' in pages
    assert not re.findall(
        r"<(?:link|script|img|iframe)[^>]+(?:src|href)=\"(?:https?:)?//[^>]+", pages
    )
    assert not re.findall(r"(?:@import|url\()\s*[\"']?(?:https?:)?//[^)]+", styles)


@pytest.mark.parametrize("name", one_per_check(MUTANTS))
def test_the_page_of_a_mutant_opens_at_the_violation(
    name: str, site: Path, open_page: Callable[..., Page]
) -> None:
    page = open_page((site / "runs" / f"{name}.html").read_text(encoding="utf-8"))

    assert "is violated" in str(page.locator("#head").text_content())
    here, is_stall = page.locator("#steps .here"), page.locator("#waits").is_visible()
    assert is_stall == ("liveness" in str(page.locator("#head").text_content()))
    if is_stall and page.locator("#steps", has_text="last progress").count():
        assert "last progress" in str(here.text_content())
    else:
        assert "broken" in str(here.get_attribute("class"))
    choose_everything(page)


@pytest.mark.parametrize("name", Scenario.names())
def test_the_page_of_a_preset_opens(name: str, open_page: Callable[..., Page], monkeypatch) -> None:
    monkeypatch.setattr(opened_steps, "_WORK_MAX", WORK_MAX)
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
