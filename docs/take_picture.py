"""Take the README's picture: the run page of the 2009 program's disagreement, in a browser.

`make picture` calls this. It needs Chromium.
"""

import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import sync_playwright

from paxos_des import Scenario, simulate
from paxos_des.paxos import schedule_path
from paxos_des.report.page.page import write_page
from paxos_des.search import Failure

PICTURE = Path(__file__).with_name("images") / "run-page.png"
TITLE = "The Paxos program of 2009: one slot, two values"


def take_picture() -> None:
    """Write the picture, and the overview in `run-pages.md`."""
    with TemporaryDirectory() as folder, sync_playwright() as playwright:
        page = Path(folder) / "page.html"
        write_page(Failure.load(schedule_path("paxos-2009")).replay(), page, TITLE)
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        tab = browser.new_page(viewport={"width": 1280, "height": 900}, color_scheme="light")
        tab.goto(page.as_uri())
        tab.wait_for_selector("body[data-ready]")
        tab.screenshot(path=PICTURE)
        browser.close()
    crash = [{"at": "1s", "crash": "primary"}]
    scenario = Scenario.named("steady").replace(leaders=3, horizon="6s", faults=crash)
    simulate(scenario).picture(PICTURE.with_name("overview.svg"))


if __name__ == "__main__":
    take_picture()
