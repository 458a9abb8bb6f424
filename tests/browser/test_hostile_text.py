"""Text of a protocol is shown as text, whatever it contains."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from playwright.sync_api import Page

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.errors import printable
from paxos_des.report.page.page import page_of

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

TEXTS = {
    "markup": "<img src=x onerror=hack()><b>bold</b>",
    "the end of a script": "</script><script>hack()</script>",
    "the end of the title": "</title><script>hack()</script>",
    "a comment": "<!--<script>hack()",
    "quotes": '"\'`><i onclick="hack()">${hack()}',
    "a place of the template": "{{script}}{{data}}{{style}}{{title}}",
    "entities": "&lt;b&gt;&amp;&#60;",
    "right to left": "\u202eabc\u2067\u05d0\u05d1\u05d2",
    "lines": "one\ntwo\r\n\tthree",
    "a long word": "w" * 39,
}

IS_ISOLATED = """(text) => {
  const nodes = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const found = [];
  while (nodes.nextNode()) {
    const { nodeValue, parentElement } = nodes.currentNode;
    if (nodeValue.includes(text) && !parentElement.closest("bdi, text, script, noscript")) {
      found.push(parentElement.outerHTML);
    }
  }
  return found;
}"""


@dataclass
class Note:
    text: str


def node_that_says(text: str) -> type[Node]:
    """Return a protocol in which all that the page shows contains a text."""

    class Hostile(Node):
        operations = (("write", text),)

        def on_start(self) -> None:
            self.note: Any = None
            self.index = 0

        def on_request(self, request: Request) -> None:
            self.note = text
            self.storage[text] = text
            self.learned(self.index, text)
            self.index += 1
            self.emit(Note(text))
            self.send(self.peers, Note(text))
            self.set_timer(text, 0.001)
            self.reply(request, text)

        def on_message(self, _: str, message: Note) -> None:
            self.note = message

        def on_timer(self, _: str) -> None:
            self.emit(Note(text))

    return Hostile


@pytest.mark.parametrize("name", TEXTS)
def test_hostile_text_is_shown_as_text(name: str, open_page: Callable[..., Page]) -> None:
    text = TEXTS[name]
    scenario = Scenario(protocol=node_that_says(text), requests=2, horizon="2s")
    run = simulate(scenario, seed=1)

    page = open_page(page_of(run, title=f"{text} {text * 20}"))
    page.keyboard.press("End")

    assert page.title().startswith(" ".join(text.split()))
    visible = text.replace("\u202e", r"\u202e").replace("\u2067", r"\u2067")
    for part in ("h1", "#now", "#lanes", "#votes", "#steps", "#rows"):
        said = printable(text) if part in ("#now", "#lanes") else visible  # these are quoted
        assert said in (page.locator(part).text_content() or ""), part
    assert page.evaluate(IS_ISOLATED, visible) == []
    assert page.locator("img, i, b b, script").count() == len(["data", "script"])
    assert page.evaluate("document.body.scrollWidth <= innerWidth")
