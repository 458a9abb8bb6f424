"""The repository keeps one copy of each picture that a page shows, and only data that is used."""

import re
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).parents[1]
FILES = [path for folder in ("docs", "experiments") for path in (ROOT / folder).rglob("*.*")]
PICTURES = [path for path in FILES if path.suffix in (".png", ".svg", ".pdf", ".jpg", ".gif")]


def text_of(*paths: Path) -> str:
    return "".join(path.read_text(encoding="utf-8") for path in paths)


def test_every_picture_is_shown_by_a_page() -> None:
    pages = [ROOT / "README.md", *(path for path in FILES if path.suffix == ".md")]
    shown = {
        (page.parent / link).resolve()
        for page in pages
        for link in re.findall(r"!\[[^]]*\]\(([^)]+)\)", text_of(page))
    }

    assert PICTURES
    assert [path for path in PICTURES if path.resolve() not in shown] == []


def test_no_picture_has_a_twin() -> None:
    names = Counter(path.with_suffix("") for path in PICTURES)
    contents = Counter(path.read_bytes() for path in PICTURES)

    assert [p for p in PICTURES if names[p.with_suffix("")] + contents[p.read_bytes()] > 2] == []


def test_figure_scripts_write_only_png() -> None:
    calls = re.findall(r"\bsave\(.*", text_of(*ROOT.glob("experiments/*/figure.py")))

    assert calls
    assert [call for call in calls if not call.endswith(', ["png"])')] == []


def test_every_saved_table_is_drawn_or_tested() -> None:
    tests = [text_of(path) for path in ROOT.glob("tests/experiments/*.py")]

    for table in set(ROOT.glob("experiments/*/results/*")) - set(PICTURES):
        study = table.parents[1]
        readers = text_of(study / "figure.py") + "".join(one for one in tests if study.name in one)
        assert table.suffix == ".parquet", table
        assert re.search(rf'"{table.stem}(\.parquet)?"', readers), table
