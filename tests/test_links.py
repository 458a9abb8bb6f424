"""Every relative link in Markdown files and notebooks leads to a file, and to a heading in it."""

import json
import re
from functools import cache
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt
from pages import ROOT

pytestmark = pytest.mark.smoke
FOLDERS = (".ci", "docs", "experiments", "notebooks", "paxos_des", "tests")


@cache
def html_of(path):
    text = path.read_text(encoding="utf-8")
    if path.suffix == ".ipynb":
        cells = [cell for cell in json.loads(text)["cells"] if cell["cell_type"] == "markdown"]
        text = "\n\n".join("".join(cell["source"]) for cell in cells)
    return MarkdownIt().enable("table").render(text)


def anchors(path):
    headings = re.findall(r"<h\d>(.*?)</h\d>", html_of(path))
    return {re.sub(r"<.*?>|&\w+;|[^\w -]", "", one).lower().replace(" ", "-") for one in headings}


def dead_links(path):
    for link in re.findall(r'(?:href|src)="([^"]*)"', html_of(path)):
        url = urlsplit(link)
        if url.scheme:
            continue
        target = (path.parent / unquote(url.path)).resolve() if url.path else path
        needs_heading = url.fragment and target.suffix == ".md"
        if not target.exists() or (needs_heading and unquote(url.fragment) not in anchors(target)):
            yield link


def test_no_relative_link_is_dead():
    pages = [*ROOT.glob("*.md"), *ROOT.glob("notebooks/*.ipynb")]
    pages += [path for folder in FOLDERS for path in (ROOT / folder).rglob("*.md")]

    assert [
        f"{path.relative_to(ROOT)}: {link}" for path in pages for link in dead_links(path)
    ] == []


@pytest.mark.parametrize(
    "text", ["[a\nb](no.md)", "![a](no.png)", "[a](#no)", "[a]\n\n[a]: no.md", '<iframe src="no">']
)
def test_a_dead_link_is_found_in_any_form(text, tmp_path):
    page = tmp_path / "page.md"
    page.write_text(f"# A `title`?\n\n[fine](page.md#a-title) `[code](no)`\n\n{text}\n")

    assert len(list(dead_links(page))) == 1
