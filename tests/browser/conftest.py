"""Opens run pages in Chromium. Without Playwright, which `make browser` installs, pytest ignores
these tests.
"""

from collections.abc import Callable, Iterator
from importlib.util import find_spec
from pathlib import Path
from shutil import which
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

if find_spec("playwright") is None:
    collect_ignore_glob = ["test_*.py"]

PROGRAMS = ("chromium", "chromium-browser", "google-chrome")
OFFLINE = ["--host-resolver-rules=MAP * ~NOTFOUND", "--no-proxy-server"]
WINDOW = {"width": 1280, "height": 800}


class Window(NamedTuple):
    """A window that most tests use one after another, because a new one takes long to open.

    `complaints` lists what its pages, and those in other windows, write to the console, the errors
    that they raise, and the files that they ask for.
    """

    browser: "Browser"
    page: "Page"
    complaints: list[str]


def watch(page: "Page", complaints: list[str]) -> None:
    page.on("console", lambda message: complaints.append(f"console: {message.text}"))
    page.on("pageerror", lambda error: complaints.append(f"error: {error}"))
    page.on("request", lambda request: complaints.append(f"request: {request.url}"))


@pytest.fixture(scope="session")
def window() -> Iterator[Window]:
    from playwright.sync_api import sync_playwright  # noqa: PLC0415 - `make test` does without it

    program = next(filter(None, map(which, PROGRAMS)), None)
    assert program is not None, "no browser found: install Chromium and put it on the PATH"
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=OFFLINE)
        made = Window(browser, browser.new_page(viewport=WINDOW), [])
        watch(made.page, made.complaints)
        yield made
        browser.close()


@pytest.fixture
def open_page(window: Window, tmp_path: Path) -> Iterator[Callable[..., "Page"]]:
    """Return a function that opens a page, given as HTML. With keywords, which are Playwright's, it
    opens it in a new window: of another size, with dark colours and so on.

    The test fails if the page writes to the console, raises an error, or asks for another file.
    """
    others: list[Page] = []
    window.complaints.clear()
    path = tmp_path / "page.html"

    def open_one(html: str, **keys: Any) -> "Page":  # noqa: ANN401 - Playwright's
        page = window.page
        if keys:
            page = window.browser.new_page(**{"viewport": WINDOW, **keys})
            others.append(page)
            watch(page, window.complaints)
        path.write_text(html, encoding="utf-8")
        page.goto(path.as_uri())
        page.wait_for_selector("body[data-ready]")
        assert window.complaints.pop(0) == f"request: {path.as_uri()}"
        return page

    yield open_one
    for page in others:
        page.close()
    assert not window.complaints
