"""Write the pages that are made from the code: `make reference`."""

import re
from collections.abc import Iterator
from pathlib import Path

from docs import reference, run_pages

FOLDER = Path(__file__).parent
NOTICE = "<!-- Made from the code by `make reference`. Do not edit. -->"
INSIDE = {"reference/strategies.md": "reference/fuzzing.md"}
"""Tables that have no page of their own. Each replaces the table below `NOTICE` in that page."""


def tables() -> Iterator[tuple[str, str]]:
    """Yield the path and the content of each page that takes no time to make."""
    for path, page in reference.PAGES.items():
        if path in INSIDE:
            yield INSIDE[path], _with_table(INSIDE[path], page())
        else:
            yield path, _marked(page())


def slow_pages() -> Iterator[tuple[str, str]]:
    """Yield the pages that need simulations or Griffe."""
    from docs.python_api import python_api  # noqa: PLC0415 - `make test` does without Griffe

    yield "reference/python.md", _marked(python_api())
    yield run_pages.GALLERY, _marked(run_pages.gallery())
    primer = (FOLDER / run_pages.PRIMER).read_text(encoding="utf-8")
    yield run_pages.PRIMER, run_pages.with_diagrams(primer)


def _with_table(path: str, table: str) -> str:
    page = (FOLDER / path).read_text(encoding="utf-8")
    before, after = re.split(rf"{re.escape(NOTICE)}\n\n(?:\|.*\n)+", page)
    return f"{before}{NOTICE}\n\n{table}\n{after}"


def _marked(page: str) -> str:
    return f"{page.rstrip()}\n\n{NOTICE}\n"


if __name__ == "__main__":
    for name, content in (*tables(), *slow_pages()):
        (FOLDER / name).write_text(content, encoding="utf-8")
