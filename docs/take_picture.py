"""Make the pictures of runs and sweeps in `docs/images`.

`make picture` calls this. It needs Chromium.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import sync_playwright

from paxos_des import Scenario, simulate
from paxos_des.cli.init import STARTER
from paxos_des.report.page.page import page_of
from paxos_des.search import Failure
from paxos_des.sweep import plot_service, sweep

PICTURE = Path(__file__).with_name("images") / "run-page.png"
README = Path(__file__).parents[1] / "README.md"


def failure_of_readme(folder: Path) -> Failure:
    """Plant the README's bug in the starter, and find it with the README's command."""
    text = README.read_text(encoding="utf-8")
    correct, planted = re.findall(r"```diff\n-(.*)\n\+(.*)", text)[0]
    (line,) = re.findall(r"(?m)^\$ paxos-des (fuzz .*)", text)
    protocol = folder / line.split()[1]
    protocol.parent.mkdir()
    source = (STARTER / "multi.py.template").read_text(encoding="utf-8")
    protocol.write_text(source.replace(correct, planted), encoding="utf-8")
    command = [sys.executable, "-m", "paxos_des", *line.split(), "--jobs", "1"]
    subprocess.run(command, cwd=folder, check=False, stdout=subprocess.DEVNULL)  # noqa: S603 - our own page
    (file,) = folder.glob("found/*.json")
    return Failure.load(file, trust=True)


def take_picture() -> None:
    """Write a run page, and the overview of a run."""
    with TemporaryDirectory() as folder, sync_playwright() as playwright:
        page = Path(folder) / "page.html"
        page.write_text(page_of(failure_of_readme(Path(folder)).replay()), "utf-8")
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        tab = browser.new_page(viewport={"width": 1400, "height": 800}, color_scheme="light")
        tab.goto(page.as_uri())
        tab.wait_for_selector("body[data-ready]")
        tab.screenshot(path=PICTURE)
        browser.close()
    crash = [{"at": "1s", "crash": "primary"}]
    scenario = Scenario.named("steady").replace(leaders=3, horizon="6s", faults=crash)
    simulate(scenario).picture(PICTURE.with_name("overview.svg"))


def draw_sweep() -> None:
    """Write the figure of the first command in `sweeps.md`."""
    varied = {"acceptors": [3, 5], "failed_acceptors": [0, 1, 2, 3]}
    figure = plot_service(sweep(varied, replications=5), list(varied), details=True)
    figure.savefig(PICTURE.with_name("sweep.png"), dpi=150)


def draw_readme() -> None:
    """Write the figures of the README's sweeps, with their own commands."""
    for line in re.findall(r"(?m)^\$ paxos-des (sweep .*)", README.read_text(encoding="utf-8")):
        words = line.replace("--plot ", "--plot docs/images/").split()
        subprocess.run([sys.executable, "-m", "paxos_des", *words], cwd=README.parent, check=True)  # noqa: S603 - our own page


if __name__ == "__main__":
    take_picture()
    draw_sweep()
    draw_readme()
