"""Whatever a reader does, all panels and the URL are on the same event."""

import re
from functools import cache
from pathlib import Path
from random import Random
from urllib.parse import unquote

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset
from playwright.sync_api import expect
from report.shrunk_runs import shrunk_run
from sizes import sized

from paxos_des.report.telling import tell

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

READ = (Path(__file__).parent / "read_view.js").read_text(encoding="utf-8")
ACTIONS, ACTIONS_PER_TAB = 40, 10
RUNS = {
    "a built-in bug": lambda: of_mutant("paxos-2009"),
    "a bug in the starter": lambda: shrunk_run("starter-lowest-vote"),
    "a long passing run": cache(lambda: of_preset("crashes")),
}
LOOKS = (
    {"viewport": {"width": 1440, "height": 800}},
    {"viewport": {"width": 700, "height": 800}, "color_scheme": "dark"},
    {"viewport": {"width": 600, "height": 800}},  # the window scrolls
)
KEYS = ("ArrowRight", "ArrowRight", "ArrowLeft", "ArrowDown", "Home", "End", "Escape")
BUTTONS = "#first, #back, #next, #first-broken"
CLICKED = (
    "#steps .step", "#steps .step", "#rows .event", "#rows .fold button", "#debugger a",
    "#steps .link", "#original", BUTTONS, "#map", "#charts [data-axis]",
)  # fmt: skip
PLACE_TO_CLICK = """([selector, which, x, y]) => {
  const found = [...document.querySelectorAll(selector)].filter((one) => one.checkVisibility());
  const target = found[Math.floor(which * found.length)];
  if (!target) return null;
  target.scrollIntoView({ block: "center" });
  const { left, top, width, height } = target.getClientRects()[0];
  const place = [left + (0.1 + 0.8 * x) * width, top + (0.1 + 0.8 * y) * height];
  return target.contains(document.elementFromPoint(...place)) ? place : null;
}"""
UNITS_US = {"µs": 1, "ms": 1_000, "s": 1_000_000}

story_of = cache(tell)


@pytest.mark.parametrize("seed", range(sized(ci=1, full=8)))
@pytest.mark.parametrize("name", RUNS)
def test_random_clicks_and_keys_leave_all_panels_on_the_event_of_the_url(
    name, seed, open_page, window
):
    run, dice = RUNS[name](), Random(f"{name} {seed}")  # noqa: S311 - seeded
    look = LOOKS[(list(RUNS).index(name) + seed) % len(LOOKS)]
    page = open_page(cached_page_of(run), **look)
    page.keyboard.press("End")
    page.evaluate("byId('whole').open = true")
    done, urls = [], set()
    with window.browser.new_context(**look) as context:
        tab = context.new_page()
        tab.on("pageerror", lambda error: window.complaints.append(f"error: {error}"))
        for count in range(1, ACTIONS + 1):
            before = page.evaluate("location.hash")
            done.append(act(page, dice))
            shown = page.evaluate(READ)
            out_of_sight = shown.pop("outOfSight")
            has_moved = parts_of(before)["event"] != parts_of(shown["url"])["event"]
            is_back_at_link = "run" in parts_of(before) and "run" not in parts_of(shown["url"])
            assert is_back_at_link or not (has_moved and out_of_sight), (done, out_of_sight)
            assert_one_event(shown, story_of(run))
            urls.add(shown["url"])
            if count % ACTIONS_PER_TAB == 0:
                assert_reproduces(tab, page.url, shown)
    assert len(urls) > ACTIONS / 3


def act(page, dice):
    """Press a key, choose an option or click something, and return what was done."""
    kind = dice.choice(("key", "key", "option", "history", *["click"] * 5))
    if kind == "key":
        page.keyboard.press(key := dice.choice(KEYS))
        return key
    if kind == "option":
        select = page.locator(dice.choice(("#mode", "#choose-steps")))
        select.select_option(index=dice.randrange(select.locator("option").count()), force=True)
        return select.input_value()
    if kind == "history" and page.evaluate("navigation.canGoBack"):
        page.evaluate("navigation.back().finished.then(() => new Promise(requestAnimationFrame))")
        return "browser's Back"
    selector = dice.choice(CLICKED)
    place = page.evaluate(PLACE_TO_CLICK, [selector, *(dice.random() for _ in range(3))])
    if place is None:
        return act(page, dice)
    page.mouse.click(*place)
    return selector


def parts_of(url):
    return dict(unquote(part).split("-", 1) for part in url.partition("#")[2].split("&"))


def time_us(text):
    number, unit = re.search(r"([\d,.]+) (µs|ms|s)\b", text).groups()
    return round(float(number.replace(",", "")) * UNITS_US[unit])


def assert_one_event(shown, story):
    url = parts_of(shown["url"])
    assert shown["title"].startswith("Without: ") == ("run" in url)
    assert (shown["filter"], shown["list"]) == (url["show"], url["list"])
    assert (shown["code"] is not None, shown["item"] is not None) == ("step" in url, "item" in url)
    assert shown["slot"] == url["slot"]
    assert shown["table"] is None or shown["table"].startswith(f"Slot {url['slot']},")
    assert shown["rowWords"] is not None, "the diagram lacks the current event"
    assert shown["rowTime"] is None or time_us(shown["rowTime"]) == time_us(shown["now"])
    if url["event"] == "start":
        assert shown["now"] == f"0 µs · {shown['rowWords']}"
        assert not shown["listing"] or re.search(r" 0 µs .* starts", shown["code"])
        return
    node = re.search(r" · (\S+):", shown["now"])[1]
    assert shown["acting"] == node
    assert shown["rowNode"] in (node, None)  # a lost message has no mark
    if not story.has_attributes:  # attributes belong to no slot
        assert f"for slot {url['slot']} " in shown["stateTitle"]
    if "run" not in url:
        assert_event_of_story(shown, url, node, story)


def assert_event_of_story(shown, url, node, story):
    number = int(url["event"])
    row = story.rows[number]
    assert (time_us(shown["now"]), node) == (row.at_us, row.node)
    slots = [str(slot) for slot, rows in story.slots.items() if number in rows]
    if len(slots) == 1 and not any(number in rows for rows in story.elections.values()):
        assert url["slot"] in (*slots, *shown["slotsOfSummary"])
    if step := int(url.get("step", 0)):
        call = story.recorder.calls[step - 1]
        assert shown["code"].startswith(f"#{step} ")
        assert call.node in row.nodes
        # A write or a loss is part of an earlier step.
        assert call.at_us == row.at_us or row.entries[0]["event"] not in ("deliver", "timer")
        assert call.at_us <= row.at_us


def assert_reproduces(tab, url, shown):
    tab.goto("about:blank")
    tab.goto(url)
    tab.wait_for_selector("body[data-ready]")
    again = tab.evaluate(READ)
    assert again.pop("outOfSight") == []
    assert again | {"rowTime": None} == shown | {"rowTime": None}  # it depends on the scrolling


@pytest.mark.parametrize(
    ("given", "parts"),
    [
        ("step-33", {"step": "33", "slot": "0"}),
        ("0", {"event": "0"}),
        ("closed", {"slot": "1"}),
        ("run-99&event-999&slot-constructor&show-%&item-999&unfolded-9-x", {"event": "54"}),
    ],
)
def test_a_short_or_damaged_url_is_completed(given, parts, open_page):
    run = of_mutant("paxos-2009")
    page = open_page(cached_page_of(run))
    page.evaluate("(hash) => { location.hash = hash }", given)
    page.wait_for_url(re.compile("list-"))

    assert parts.items() <= parts_of(page.url).items()
    assert_one_event(page.evaluate(READ), story_of(run))


def test_the_url_catches_up_when_the_browser_has_refused_a_change(open_page):
    page = open_page(cached_page_of(of_mutant("paxos-2009")))
    page.evaluate("() => { history.pushState = () => { delete history.pushState; throw 1; } }")

    page.keyboard.press("Home")

    page.wait_for_url(re.compile("#event-0&"))


def test_back_and_forward_leave_and_enter_a_what_if_and_it_stops_the_playing(open_page):
    page = open_page(cached_page_of(of_mutant("paxos-2009")))
    page.keyboard.press("Home")
    page.locator("#play").click()
    page.locator("#steps .link").first.click()
    assert page.locator("#play").text_content() == "Play"
    what_if = page.evaluate(READ)

    page.go_back()
    expect(page.locator("#head")).to_contain_text("is violated")
    page.go_forward()
    expect(page.locator("h1")).to_contain_text("Without: ")
    assert page.evaluate(READ) == what_if


def test_a_delay_leads_to_the_message_that_it_delays(open_page):
    page = open_page(cached_page_of(of_mutant("promises-lower-ballots")))
    delays = page.locator("#steps .fault .step", has_text=" take ").all()

    assert delays
    for delay in delays:
        delay.click()
        expect(delay).to_have_attribute("aria-current", "step")
        nodes = set(re.findall(r"[a-z]+-\d", delay.text_content()))
        receiver, sender = re.search(r"· (\S+): .* from ([\w-]+)", page.inner_text("#now")).groups()
        assert {receiver, sender} <= nodes


def test_what_is_set_while_the_nodes_start_leads_to_the_start(open_page):
    page = open_page(cached_page_of(RUNS["a bug in the starter"]()))

    page.locator("#steps .step", has_text="leader-1's timer").click()

    expect(page.locator("#now")).to_have_text("0 µs · The nodes start.")
    expect(page.locator("#steps .here")).to_contain_text("leader-1's timer")


def test_each_gap_of_a_filter_is_marked(open_page):
    for make_run in RUNS.values():
        page = open_page(cached_page_of(make_run()), viewport={"width": 1280, "height": 800})
        page.evaluate("dispatchEvent(new Event('beforeprint'))")  # this draws all rows
        folds = page.locator("#rows .fold button").all_text_contents()
        left_out = sum(int(re.sub(r"\D", "", fold)) for fold in folds)

        assert folds
        assert left_out + page.locator("#rows .event").count() == len(story_of(make_run()).rows)


def test_a_click_on_a_leadership_selects_an_event_of_that_leader(open_page):
    page = open_page(cached_page_of(RUNS["a long passing run"]()))
    bars = page.locator("#charts rect.good", has_text="leads").all()

    assert len(bars) > 1
    for bar in bars:
        bar.click(force=True)
        assert page.evaluate(READ)["acting"] == bar.text_content().partition(":")[0]


def test_keys_step_after_a_dropdown_and_the_slot_box_shows_the_slot(open_page):
    page = open_page(cached_page_of(of_mutant("paxos-2009")))
    page.locator("#slot").fill("99")
    page.keyboard.press("Enter")
    expect(page.locator("#slot")).to_have_value("1")

    page.locator("#mode").focus()
    page.locator("#mode").dispatch_event("pointerdown")
    page.locator("#mode").select_option("all")
    page.keyboard.press("ArrowUp")
    page.locator("#mode").focus()
    page.keyboard.press("ArrowLeft")

    assert {"event": "52", "show": "all"}.items() <= parts_of(page.url).items()
