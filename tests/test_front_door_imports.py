"""Pages, notebooks and experiments import only public names, from the front doors."""

import json
import re
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

from test_api_reference import FRONT_DOORS

ROOT = Path(__file__).parents[1]
EXCEPTIONS = {
    "experiments/children.py",  # shares the package's pool, which is silent after Ctrl-C
    # These measure inner parts of the package.
    "experiments/bench/reading.py",
    "experiments/detection/proofs.py",
    "experiments/detection/run.py",
    "experiments/detection/search.py",
    "experiments/detection/versions.py",
    "experiments/planted/guilty.py",
    "experiments/race/search.py",
    "experiments/shrinking/run.py",
    "experiments/strategies/run.py",
}
"""The generators in `docs/*.py` describe inner parts, and are not read here."""
PATTERNS = ("README.md", "docs/**/*.md", "experiments/**/*.md", "experiments/**/*.py")


def sources() -> Iterator[tuple[Path, str]]:
    for path in (path for pattern in PATTERNS for path in ROOT.glob(pattern)):
        yield path, path.read_text(encoding="utf-8")
    for path in ROOT.glob("notebooks/*.ipynb"):
        cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
        yield path, "\n".join("".join(cell["source"]) for cell in cells)


def has_inner_import(text: str) -> bool:
    for module, names in re.findall(r"\bfrom (paxos_des\S*) import (\([^)]*\)|[\w, ]+)", text):
        if module not in FRONT_DOORS:
            return True
        imported = re.findall(r"(\w+)(?: as \w+)?", names)
        if set(imported) - {*import_module(module).__all__, "profiles"}:
            return True
    modules = re.findall(r"\bimport (paxos_des(?:\.\w+)+)", text)
    return bool(set(modules) - {*FRONT_DOORS, "paxos_des.testing.profiles"})


def test_only_the_named_exceptions_import_inner_parts() -> None:
    found = {
        path.relative_to(ROOT).as_posix() for path, text in sources() if has_inner_import(text)
    }

    # The study of real processes runs the simulator's own runtime on another network and disk.
    assert {one for one in found if not one.startswith("experiments/real/")} == EXCEPTIONS
