"""Saves failures under names that a tool chooses, without replacing the files of other searches.

Such a name comes from a seed or a digest, so two failures may still share it. The second one
gets a number, as in `agreement-02f4cf91ef-2.json`. A file that already holds the same failure is
reused as it is, so repeating a search adds no files.

Files are compared as data: whether one still fails doesn't matter, and no code is imported.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any

import msgspec

from paxos_des.errors import InputError
from paxos_des.search.failures.edits import with_code
from paxos_des.search.failures.failure import MADE_WITH, Failure
from paxos_des.search.failures.saved_scenario import saved_name
from paxos_des.support.file_formats import is_own_file
from paxos_des.support.files import read_document, write_text


def file_stem(failure: Failure) -> str:
    """Return a name that differs between failures. Shrinking keeps it, so a search that resumes
    replaces its own draft.
    """
    return f"{failure.check}-{(failure.original or failure).digest[:10]}"


def numbered(file: Path, number: int) -> Path:
    return file if number == 1 else file.with_stem(f"{file.stem}-{number}")


def unused_file(wanted: Path) -> Path:
    """Return the wanted file, with a number if that name is taken."""
    return next(filter(_is_unused, _names(wanted)))


def save_in_free_file(
    failure: Failure,
    wanted: Path,
    save: Callable[[Failure, Path], object] = Failure.save,
    is_own: Callable[[Path], bool] = lambda _: False,
) -> Path:
    """Save a failure under the wanted name or a numbered one, and return its file. `is_own` tells
    which files the calling search has written and may replace.
    """

    def document() -> Mapping[str, Any]:
        protocol = saved_name(wanted.resolve().parent, failure.scenario.protocol)
        plain = replace(failure, original=None).to_dict(has_words=False)
        return with_code(plain, {"protocol": protocol})

    return _save(wanted, document, lambda file: save(failure, file), is_own)


def write_in_free_file(text: str, wanted: Path) -> Path:
    """Like `save_in_free_file`, for the contents of a failure file."""
    return _save(
        wanted, lambda: msgspec.json.decode(text), lambda file: write_text(file, text),
        lambda _: False,
    )  # fmt: skip


def _save(
    wanted: Path,
    document: Callable[[], Mapping[str, Any]],
    write: Callable[[Path], object],
    is_own: Callable[[Path], bool],
) -> Path:
    for file in _names(wanted):
        if _is_unused(file) or is_own(file):
            write(file)
            break
        if _reuse(file, document()):
            break
    return file


def _names(wanted: Path) -> Iterator[Path]:
    return (numbered(wanted, number) for number in count(1))


def _is_unused(file: Path) -> bool:
    """Return whether there is neither a file nor an HTML report with this name."""
    return not (os.path.lexists(file) or os.path.lexists(file.with_suffix(".html")))


def _reuse(file: Path, document: Mapping[str, Any]) -> bool:
    """Return whether a file holds the failure of a document. If the code has changed since, remove
    its HTML report, which quotes the old code: tools write a missing report again.
    """
    try:
        saved = read_document(file)
        if _essence(saved) != _essence(document):
            return False
    except InputError, KeyError, TypeError, AttributeError:  # damaged, or not a failure
        return False
    if saved["found"].get(MADE_WITH) != document["found"].get(MADE_WITH):
        remove_page(file)
    return True


def remove_page(file: Path) -> None:
    """Delete the HTML report beside a failure file, if we wrote it."""
    with suppress(OSError):  # then no new one can be written, either
        if is_own_file(page := file.with_suffix(".html"), "HTML report"):
            page.unlink()


def _essence(document: Mapping[str, Any]) -> object:
    """Return the run in a failure file and how it was found, as JSON values."""
    run = [document[key] for key in ("scenario", "protocol", "violation", "digest")]
    schedule = [(one["key"], one["answer"]) for one in document["schedule"]]
    notes = {key: note for key, note in document["found"].items() if key != MADE_WITH}
    return msgspec.json.decode(msgspec.json.encode((run, schedule, notes)))
