"""How large and how fast pages are. The test prints a table. It fails for sizes, and for times that
are far above the budget, because machines differ.
"""

from collections.abc import Callable
from statistics import median
from time import perf_counter

import pytest
from browser.runs import of_mutant, of_preset
from playwright.sync_api import Page

from paxos_des.cluster.run import Run
from paxos_des.report.page.page import page_of

pytestmark = pytest.mark.browser

TRIES = 3
SLOWER = 10
"""How many times its budget something may take."""

STEPS = """() => Array.from({ length: 25 }, (_, number) => {
  const start = performance.now();
  document.querySelector(number % 5 ? "#back" : "#next").click();
  document.body.offsetHeight; // have the page laid out
  return performance.now() - start;
})"""

Sizes = dict[str, float]
RUNS: dict[str, tuple[Callable[[], Run], Sizes]] = {
    "a shrunk failure": (
        lambda: of_mutant("accept-below-promise"),
        {"kB": 60, "ms to build": 5_000, "ms to open": 500, "ms for a step": 30},
    ),
    "a run of 100,000 events": (
        lambda: of_preset("2009", seed=0, requests=2700),
        {"kB": 5_000, "ms to build": 5_000, "ms to open": 2_000, "ms for a step": 30},
    ),
}
"""By name: the run and its budget."""


def measure(run: Run, open_page: Callable[..., Page]) -> Sizes:
    """Return the medians of several tries."""
    building, opening, steps = [], [], []
    for _ in range(TRIES):
        start = perf_counter()
        html = page_of(run)
        building.append(1000 * (perf_counter() - start))
        page = open_page(html)
        opening.append(page.evaluate("performance.now()"))
        steps += page.evaluate(STEPS)
    return {
        "kB": len(html.encode()) / 1000,
        "ms to build": median(building),
        "ms to open": median(opening),
        "ms for a step": median(steps),
    }


def test_pages_keep_to_their_budgets(
    open_page: Callable[..., Page], capsys: pytest.CaptureFixture[str]
) -> None:
    lines = [f"{'':30}{'measured':>10}{'budget':>10}"]
    wrong = []
    for name, (make_run, budget) in RUNS.items():
        lines.append(name)
        for what, found in measure(make_run(), open_page).items():
            lines.append(f"    {what:26}{found:10,.0f}{budget[what]:10,.0f}")
            if found > budget[what] * (1 if what == "kB" else SLOWER):
                wrong.append(lines[-1])
    with capsys.disabled():
        print("", *lines, sep="\n")  # noqa: T201 - for people
    assert not wrong
