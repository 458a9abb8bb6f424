"""A page opens its steps: with their code and values, links, and the browser's back button."""

import re
from html import escape

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset
from playwright.sync_api import expect
from report.shrunk_runs import shrunk_run

from paxos_des import Node, Scenario, simulate
from paxos_des.report.page.opened_steps import OPENED_MAX

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]


def words(text):
    return re.findall(r"[^\s;·│]+", text)


def open_step(page):
    return int(page.locator("#cause-of-step a").first.text_content().removeprefix("#"))


def test_a_step_has_what_the_command_prints_and_the_lines_that_do_not_run(open_page):
    run = of_mutant("accept-below-promise")
    page = open_page(cached_page_of(run))

    expect(page.locator("#sharing")).to_contain_text("contains source code")
    for button in page.locator("#steps .call .step").all():
        button.click()
        current = page.locator("#summary-steps [aria-current]")
        expect(current).to_have_text(button.text_content().split()[0])
        parts = page.locator(
            "#listing > :not(.unused) :is(.number, .content > :first-child, .notes > *)"
        )
        shown = [page.locator("#cause-of-step").text_content(), *parts.all_text_contents()]
        assert words(" ".join(shown)) == words(run.explain(open_step(page)))
        assert page.locator("#listing .unused").first.text_content().split("def ")[1:]


def test_links_lead_to_other_steps_and_the_back_button_returns(open_page):
    page = open_page(cached_page_of(of_mutant("accept-below-promise")))
    page.locator("#steps .call .step").last.click()
    expect(page.locator("#debugger")).to_be_visible()
    last, cause = open_step(page), page.locator("#cause-of-step").text_content()
    sender, sent_in = re.search(r"← (\S+) .*, sent in #(\d+)", cause).groups()

    page.locator("#cause-of-step a").nth(1).click()
    expect(page.locator("#cause-of-step")).to_contain_text(re.compile(rf"^#{sent_in} .* {sender}"))
    expect(page.locator("#now")).to_contain_text(sender)
    expect(page.locator("#listing a", has_text=re.compile(f"^#{last}$"))).to_be_attached()
    page.go_back()
    expect(page.locator("#cause-of-step")).to_have_text(cause)
    page.go_back()
    expect(page.locator("#debugger")).to_be_hidden()


def test_an_arrow_opens_its_step_and_the_keys_go_on_from_there(open_page):
    page = open_page(cached_page_of(of_preset("duel", seed=0)))
    page.locator("#rows .event", has_text="Promise").last.click()

    expect(page.locator("#cause-of-step")).to_contain_text("Promise(")
    expect(page.locator("#listing")).to_contain_text("leader.py, Leader.on_message")
    expect(page.locator("#rows .here")).to_be_in_viewport()
    first, entries = open_step(page), page.evaluate("history.length")
    for _ in range(3):
        page.keyboard.press("ArrowLeft")
    assert open_step(page) != first
    assert page.evaluate("history.length") == entries
    page.keyboard.press("Escape")
    expect(page.locator("#debugger")).to_be_hidden()


def test_a_step_that_a_long_run_leaves_out_says_how_to_open_it(open_page):
    page = open_page(cached_page_of(of_preset("2009", seed=0, requests=40)))
    page.evaluate(f"location.hash = 'step-{OPENED_MAX + 1}'")

    expect(page.locator("#debugger code")).to_have_text(
        f"print(run.explain(step={OPENED_MAX + 1}))"
    )
    assert page.locator("#debugger").bounding_box()["height"] < 100

    page.evaluate("location.hash = 'step-99999'")
    expect(page.locator("#cause-of-step")).to_contain_text("This run has no step #99999")


def test_a_step_without_code_has_the_command_that_shows_it(open_page):
    page = open_page(cached_page_of(of_preset("2009", seed=0, requests=40), inspect="show it"))
    page.evaluate(f"location.hash = 'step-{OPENED_MAX + 1}'")

    expect(page.locator("#debugger code")).to_have_text(f"show it --step {OPENED_MAX + 1}")


class Marked(Node):
    def on_start(self):
        self.text = "</script><img src=x onerror=alert(1)> #1"  # <b>bold</b>
        assert not self.text


def test_code_and_values_stay_text(open_page):
    page = open_page(cached_page_of(simulate(Scenario(protocol=Marked, nodes=1))))
    page.locator("#steps .call .step").click()

    expect(page.locator("#listing")).to_contain_text("# <b>bold</b>")
    expect(page.locator("#listing")).to_contain_text("becomes '</script><img src=x")
    assert page.locator("#listing :is(img, b, script, a)").count() == 0


def test_links_work_in_the_frame_of_a_notebook(open_page):
    html = cached_page_of(of_mutant("accept-below-promise"))
    frame = f'<iframe width="1200" height="800" srcdoc="{escape(html)}"></iframe>'
    inner = open_page(f"<body data-ready>{frame}").frame_locator("iframe")
    inner.locator("#steps .call .step").last.click()
    link = inner.locator("#cause-of-step a").nth(1)
    number = link.text_content()
    link.click()

    expect(inner.locator("#cause-of-step a").first).to_have_text(number)
    inner.locator("#next").click()
    expect(inner.locator("#steps")).to_be_attached()


def test_a_step_marks_the_lines_that_the_summary_quotes_and_scrolls_to_them(open_page):
    run = shrunk_run("starter-lowest-vote")
    page = open_page(cached_page_of(run))
    page.locator("#steps .call", has_text="highest = min(").locator(".step").click()

    expect(page.locator("#listing .quoted", has_text="highest = min(")).to_be_in_viewport()
    assert page.locator("#listing").evaluate("listing => listing.scrollTop") > 0
    marked = page.locator("#listing .quoted .number").all_text_contents()
    assert set(marked) <= set(re.findall(r"`.*\.py:(\d+)\)", run.explain()))
