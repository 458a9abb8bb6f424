"""Where a "what if not?" is offered, where it leads, and how the reader gets back."""

import re

import pytest
from browser.runs import cached_page_of, of_mutant
from playwright.sync_api import expect
from report.shrunk_runs import buggy_keys

from paxos_des import Scenario, simulate
from paxos_des.cluster.faults.fault_injector import injection

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

LOOKS = [{"viewport": {"width": width, "height": 800}} for width in (1440, 700, 390)]


@pytest.mark.parametrize("look", LOOKS, ids=["wide", "narrow", "phone"])
def test_both_ways_back_return_to_the_link_and_to_the_open_step(look, open_page):
    page = open_page(cached_page_of(of_mutant("volatile-promise")), **look)
    page.locator("#steps .call .step").last.click()
    url, links = page.url, page.locator("#steps .link").all()

    assert len(links) == 5  # three overrides, and the scenario's two crashes
    for link in links:
        for go_back in (page.go_back, page.locator("#original").click):
            link.scroll_into_view_if_needed()
            place = link.bounding_box()
            link.click()
            expect(page.locator("#head")).to_contain_text("agreement holds here")
            go_back()
            expect(link).to_be_focused()
            expect(link).to_be_in_viewport()
            assert (page.url, link.bounding_box()) == (url, pytest.approx(place, abs=12))


def test_it_opens_on_the_message_or_the_node_that_is_spared(open_page):
    page = open_page(cached_page_of(of_mutant("volatile-promise")))

    for link in page.locator("#steps .link").all():
        link.click()
        without, now = page.inner_text("h1"), page.inner_text("#now")
        if message := re.search(r"the (\w+) of .* from (\S+) to (\S+)", without):
            kind, sender, receiver = message.groups()
            assert re.search(f"· {receiver}: {kind} .* from {sender}", now), without
        else:
            assert re.search(r"crash ([a-z0-9-]+)", without)[1] in now
        page.go_back()


def test_each_loss_rule_has_its_words_and_leads_to_the_first_message_that_it_lost(open_page):
    rules = [
        '{"at":"0us","cut":["leader-0","acceptor-1"]}',
        '{"at":"0us","filter":["acceptor-2","leader-0"],"types":["Promise"]}',
    ]
    keys = buggy_keys("starter-lowest-vote") | {"nemesis": "none", "liveness_deadline": "1s"}
    scenario = Scenario(**keys, requests=1, horizon="1s", delay="1ms")
    scenario = scenario.replace(nodes={"acceptor": 3, "leader": 1})
    run = simulate(scenario, schedule=[injection(*one) for one in enumerate(rules, 1)])
    page = open_page(cached_page_of(run))
    items = page.locator("#steps li", has_text="lose every")
    spared = ["acceptor-1: Prepare from leader-0", "leader-0: Promise from acceptor-2"]

    for item, words, event in zip(items.all(), run.words.overrides, spared, strict=True):
        expect(item).to_contain_text(words.removeprefix("at 0 µs, "))
        item.locator(".link").click()
        expect(page.locator("#now")).to_contain_text(event)
        page.go_back()


def test_it_says_what_a_stale_read_returns_instead(open_page):
    page = open_page(cached_page_of(of_mutant("stale-local-read")))

    page.locator("#steps .link").last.click()

    expect(page.locator("#head")).to_contain_text(re.compile("client-0 #1 read .*returns"))


def test_it_does_not_invite_a_click_for_code(open_page):
    page = open_page(cached_page_of(of_mutant("volatile-promise")))
    hint = page.inner_text("#hint")

    page.locator("#steps .link").first.click()

    expect(page.locator("#hint")).not_to_have_text(hint)
    page.go_back()
    expect(page.locator("#hint")).to_have_text(hint)


COLOURS = """() => [...document.querySelectorAll("#table .value")].map((one) => [one.textContent, one.classList[1]])"""  # noqa: E501 - JavaScript


def test_a_value_keeps_its_colour(open_page):
    page = open_page(cached_page_of(of_mutant("volatile-promise")))
    original, seen = dict(page.evaluate(COLOURS)), set()

    for link in page.locator("#steps .link").all():
        link.click()
        page.evaluate("go({ event: run.size - 1, slot: page.runs[0].focus })")
        colours = dict(page.evaluate(COLOURS))
        assert colours.items() <= original.items()
        seen.add(tuple(colours.values()))
        page.locator("#original").click()
    assert ("v1",) in seen  # only the second value remains
