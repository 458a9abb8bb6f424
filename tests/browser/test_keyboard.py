"""Everything can be reached and used with the keyboard alone."""

from collections.abc import Callable

import pytest
from browser.runs import cached_page_of, of_mutant, of_preset, of_raft
from playwright.sync_api import Page, expect

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

MANY = 200

FOCUSED = """async () => {
  await new Promise(requestAnimationFrame); // rows that come into view are drawn then
  const { activeElement: it } = document;
  const { outlineStyle, outlineWidth } = getComputedStyle(it);
  const { top, bottom } = it.getBoundingClientRect();
  return {
    name: it === document.body ? "" : `${it.id || it.parentElement.className}: ${it.innerText}`,
    isMarked: outlineStyle !== "none" && parseFloat(outlineWidth) > 0,
    isInView: bottom > 0 && top < innerHeight,
  };
}"""


def names_by_tab(page: Page) -> list[str]:
    """Press Tab until the focus leaves the page. Return what had it."""
    names: list[str] = []
    for _ in range(MANY):
        page.keyboard.press("Tab")
        focused = page.evaluate(FOCUSED)
        if not focused["name"]:
            return names
        assert focused["isMarked"], focused
        assert focused["isInView"], focused
        names.append(focused["name"])
    pytest.fail("the focus does not leave the page")


def focus(page: Page, name: str) -> None:
    """Press Tab until an element whose text or id contains this has the focus."""
    for _ in range(MANY):
        page.keyboard.press("Tab")
        if name in page.evaluate(FOCUSED)["name"]:
            return
    pytest.fail(f"Tab does not reach {name!r}")


def test_tab_reaches_all_that_can_be_clicked(open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(of_mutant("refuses-higher-accept")))
    page.keyboard.press("Home")
    folds = page.evaluate("items.filter((item) => typeof item !== 'number').length")
    others = page.locator("button:visible, input:visible, select:visible, summary").count()
    others -= page.locator("#rows button, #steps .step").count()  # the list is one stop
    # After scrolling, the first Tab of some Chromium versions lands in the middle of the page.
    page.evaluate("document.body.tabIndex = -1; document.body.focus()")

    names = names_by_tab(page)

    assert len([name for name in names if name.startswith("words")]) == folds > 0
    assert len(names) == folds + others + page.locator("[tabindex='0']:visible").count()


def test_enter_uses_what_has_the_focus(open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(of_mutant("refuses-higher-accept")))
    title = page.title()
    page.locator("#choose-steps").select_option("all")

    page.locator("#steps .step[tabindex='0']").focus()
    for _ in range(MANY):
        if "phase 1 of (12," in page.evaluate(FOCUSED)["name"]:
            break
        page.keyboard.press("ArrowUp")
    page.keyboard.press("Enter")
    assert "phase 1 of (12," in page.locator("#steps .here").inner_text()
    assert "phase 1 of (12," in page.evaluate(FOCUSED)["name"]

    focus(page, "what if not?")
    link = page.evaluate(FOCUSED)["name"]
    page.keyboard.press("Enter")
    assert page.evaluate(FOCUSED)["name"] == "original: Back to the original run"
    assert "Without: " in page.locator("h1").inner_text()
    page.keyboard.press("Enter")
    assert page.evaluate(FOCUSED)["name"] == link
    assert page.locator("h1").inner_text() == title

    page.keyboard.press("Home")
    before = page.evaluate("items.length")
    focus(page, "words: … ")
    folded = int(page.evaluate(FOCUSED)["name"].split()[2])
    page.keyboard.press("Enter")
    assert page.evaluate("items.length") == before + folded - 1
    assert page.evaluate(FOCUSED)["name"].startswith("diagram")

    focus(page, "mode")
    page.keyboard.press("ArrowDown")
    assert page.locator("#mode").input_value() == "slot"


def test_a_slot_is_chosen_by_its_number(open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(of_preset("lossy")))

    focus(page, "slot: ")
    page.keyboard.press("Control+A")
    page.keyboard.type("17")
    page.keyboard.press("Enter")

    assert "Slot 17," in page.inner_text("#table-title")


def test_keys_move_through_the_run(open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(of_mutant("accept-below-promise")))
    page.locator("#mode").select_option("all")
    page.locator("#mode").blur()
    moments = []
    for key in ("Home", "ArrowRight", "ArrowDown", "ArrowUp", "ArrowLeft", "End", "ArrowLeft"):
        page.keyboard.press(key)
        moments.append(page.evaluate("view.event"))

    last = page.evaluate("run.size") - 1
    assert moments == [0, 1, 2, 1, 0, last, last - 1]


def test_space_plays_up_to_the_last_event_and_stops(open_page: Callable[..., Page]) -> None:
    page = open_page(cached_page_of(of_mutant("accept-below-promise")))
    page.keyboard.press("End")
    page.keyboard.press("ArrowLeft")

    page.keyboard.press("Space")

    expect(page.locator("#play")).to_have_text("Stop")
    expect(page.locator("#play")).to_have_text("Play")
    assert page.evaluate("view.event") == page.evaluate("run.size") - 1


@pytest.mark.parametrize(("width", "height"), [(390, 800), (960, 480)], ids=["phone", "zoom"])
def test_an_arrow_key_brings_the_diagram_into_a_small_window(width, height, open_page):
    page = open_page(cached_page_of(of_raft()), viewport={"width": width, "height": height})
    is_below = "document.getElementById('diagram').getBoundingClientRect().bottom > innerHeight + 1"
    assert page.evaluate(is_below)

    page.keyboard.press("ArrowRight")

    assert not page.evaluate(is_below)


def test_back_undoes_next_from_an_event_that_the_filter_excludes(open_page):
    page = open_page(cached_page_of(of_mutant("accept-below-promise")))
    page.evaluate("go({ event: run.led.at(-2) + 1, show: 'led' })")

    for excluded in page.evaluate("items.filter(Array.isArray).map(([first]) => first)")[:-1]:
        page.evaluate("(event) => go({ event, unfolded: [] })", excluded)
        page.locator("#next").click()
        assert page.evaluate("view.event") > excluded
        page.locator("#back").click()
        assert page.evaluate("view.event") == excluded


def test_keys_keep_their_meaning_after_a_click(open_page):
    page = open_page(cached_page_of(of_mutant("accept-below-promise")))

    page.locator("#back").click()
    page.keyboard.press("Space")
    expect(page.locator("#play")).to_have_text("Stop")

    page.locator("#whole summary").click()
    page.locator("#charts [data-axis]").click()
    page.keyboard.press("Enter")
    expect(page.locator("#debugger")).to_be_visible()


def test_a_slot_that_does_not_exist_is_named(open_page):
    page = open_page(cached_page_of(of_preset("lossy")))

    page.locator("#slot").fill("9999")
    page.keyboard.press("Enter")
    expect(page.locator("#no-slot")).to_contain_text("9999")

    page.locator("#map i").nth(3).click()
    expect(page.locator("#table-title")).to_contain_text("Slot 3,")
    expect(page.locator("#no-slot")).to_be_empty()
