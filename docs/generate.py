"""Write the pages that are made from the code: `make reference`."""

import re
from collections.abc import Iterator
from pathlib import Path

from docs import reference, run_pages

FOLDER = Path(__file__).parent
NOTICE = "<!-- Made from the code by `make reference`. Do not edit. -->"


def tables() -> Iterator[tuple[str, str]]:
    """Yield the path and the content of each page that takes no time to make."""
    for path, page in reference.PAGES.items():
        yield path, _marked(page())
    for path, makers in reference.TABLES.items():
        yield path, _with_tables(path, [make() for make in makers])


def slow_pages() -> Iterator[tuple[str, str]]:
    """Yield the pages that need simulations or Griffe."""
    from docs.python_api import python_api  # noqa: PLC0415 - `make test` does without Griffe

    yield "reference/python.md", _marked(python_api())
    yield run_pages.GALLERY, _marked(run_pages.gallery())
    primer = (FOLDER / run_pages.PRIMER).read_text(encoding="utf-8")
    yield run_pages.PRIMER, run_pages.with_diagrams(primer)


def _with_tables(path: str, new_tables: list[str]) -> str:
    """Return a hand-written page in which the table below each `NOTICE` is replaced."""
    old = (FOLDER / path).read_text(encoding="utf-8")
    page, *texts = re.split(rf"{re.escape(NOTICE)}\n\n(?:\|.*\n)+", old)
    for table, text in zip(new_tables, texts, strict=True):
        page += f"{NOTICE}\n\n{table}\n{text}"
    return page


def _marked(page: str) -> str:
    return f"{page.rstrip()}\n\n{NOTICE}\n"


if __name__ == "__main__":
    for name, content in (*tables(), *slow_pages()):
        (FOLDER / name).write_text(content, encoding="utf-8")
