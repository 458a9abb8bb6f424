"""Tells what a file holds: to pick the files of a folder, and to refuse one of the wrong kind."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from paxos_des.errors import InputError, mismatch, raise_if_from_outside
from paxos_des.support.file_formats import format_of
from paxos_des.support.files import reject_file, short_path

NOT_SHRUNK = "not-shrunk"
"""The folder in which `fuzz` keeps a copy of each failure as it was found."""
JUDGED = "trace or history"
_KINDS = {"failure": "failure", "trace": JUDGED, "journal": "journal", "JSON": "JSON"}
_SUFFIXES = {
    "scenario": (".toml",),
    "failure": (".json",),
    JUDGED: (".json", ".jsonl", ".ndjson", ".edn", ".log", ".txt"),
}
_WAYS_ON = {
    "scenario": "a scenario: `replay` and `show` take it with --seed N, and `fuzz` finds failures",
    "failure": "a failure: use `replay` or `shrink`, with it alone",
    JUDGED: "a trace: use `check` or `show`; `fuzz --out DIR` saves failures",
    "journal": "the journal of `fuzz`: use `replay` with its directory",
}


def kind_of_file(path: Path) -> str | None:
    """Return a key of `_WAYS_ON`, or "JSON" for other JSON. None if the file is anything else, is
    damaged, or cannot be read.
    """
    try:
        if not path.is_file():
            return None
        form = format_of(path)
    except (OSError, ValueError) as error:
        raise_if_from_outside(error)
        form = None
    return _KINDS.get(str(form), "scenario" if path.suffix == ".toml" else None)


def wrong_kind(where: str, wanted: str, kind: str) -> str:
    return mismatch(where, f"a {wanted}", _WAYS_ON[kind])


@contextmanager
def expecting(wanted: str, path: Path) -> Iterator[None]:
    """If the block refuses a file that is of another kind, say which commands take that."""
    try:
        yield
    except InputError as error:
        if (kind := kind_of_file(path)) != wanted and kind in _WAYS_ON:
            error.args = (wrong_kind(short_path(path), wanted, kind),)
        raise


def files_in(name: str, wanted: str) -> list[str]:
    """Return the files of a kind in a folder and below it; any other name stands for itself. A
    damaged file counts by its suffix, so that its reader reports it.
    """
    if not os.path.isdir(name):  # noqa: PTH112 - never raises
        return [name]
    found = [one for one in _walk(Path(name)) if _may_hold(one, wanted)]
    if not found:
        reject_file(short_path(Path(name)), f"this folder contains no {wanted}")
    copies = {one.parent / NOT_SHRUNK for one in found}
    return [str(one) for one in found if one.parent not in copies]


def _may_hold(path: Path, wanted: str) -> bool:
    if path.suffix.lower() not in _SUFFIXES[wanted] or path.name == "pyproject.toml":
        return False
    return (kind := kind_of_file(path)) in (wanted, None) or (kind, wanted) == ("JSON", JUDGED)


def _walk(folder: Path) -> Iterator[Path]:
    """Yield files, without those that are hidden or in a virtual environment."""
    for path in sorted(one for one in folder.iterdir() if not one.name.startswith(".")):
        if not path.is_dir():
            yield path
        elif not (path.is_symlink() or (path / "pyvenv.cfg").exists()):
            yield from _walk(path)
