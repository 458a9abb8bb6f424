"""How large pages are. `experiments/bench/pages.py` measures how fast they are."""

import pytest
from browser.runs import of_mutant, of_preset

from paxos_des.report.page.page import page_of

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]


def assert_opens_within(run, open_page, bytes_max):
    html = page_of(run)

    assert len(html.encode()) <= bytes_max
    assert open_page(html).locator("#next").is_visible()


def test_the_page_of_a_shrunk_failure_is_small(open_page):
    assert_opens_within(of_mutant("accept-below-promise"), open_page, 66_000)


def test_the_page_of_100_000_events_has_at_most_5_mb(open_page):
    assert_opens_within(of_preset("2009", seed=0, requests=2700), open_page, 5_000_000)
