"""Checks the destinations of a command before it does any work.

`replacing` protects the files of other formats whenever something is written. A command also claims
its outputs in advance, so that it fails early, and so that no output is an input or another output.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path

from paxos_des.support.file_formats import is_own_file
from paxos_des.support.files import (
    is_device,
    partial_file,
    reject_file,
    reject_os_errors,
    remove_partial_files,
    require_format,
    short_path,
)

_CLAIMED: ContextVar[dict[Path, str]] = ContextVar("claimed_outputs")
"""The outputs of the current command, each with the option that asks for it."""


@contextmanager
def claiming_outputs() -> Iterator[None]:
    """Keep the claims of one command."""
    token = _CLAIMED.set({})
    try:
        yield
    finally:
        _CLAIMED.reset(token)


def claim_file(option: str, path: Path, form: str, *, creates_folder: bool = True) -> None:
    """Refuse an output that could not be written, or that would replace the wrong file."""
    what = f"{option}: cannot write {short_path(path)}"
    with reject_os_errors(what):
        if path.is_dir():
            reject_file(what, "it is a directory")
        if path.exists() and not os.access(path, os.W_OK):
            reject_file(what, "permission denied")
        if is_device(path):
            return
        require_format(path, form, what)
        _try_to_write(path, creates_folder=creates_folder)
    real = Path(os.path.realpath(path))
    for other, other_option in _CLAIMED.get({}).items():
        if real.is_relative_to(other) or other.is_relative_to(real) or _is_same(real, other):
            reject_file(what, f"{other_option} writes there too; choose another name")
    _CLAIMED.get({})[real] = option


def claim_folder(option: str, folder: Path) -> None:
    """Refuse a folder in which no file could be created."""
    with reject_os_errors(f"{option}: cannot use folder {short_path(folder)}"):
        _try_to_write(folder / "probe", creates_folder=True)


def require_own(path: Path, form: str) -> None:
    """Refuse to replace a file whose name the user did not choose, unless we wrote it."""
    what = f"cannot write {short_path(path)}"
    with reject_os_errors(what):
        if os.path.lexists(path) and not is_own_file(path, form):
            reject_file(what, "paxos-des did not write this file; move it, or choose another name")


def require_not_output(path: Path) -> None:
    """Refuse to read a file that the current command would replace."""
    for output, option in _CLAIMED.get({}).items():
        if _is_same(path, output):
            what = f"{option}: cannot write {short_path(path)}"
            reject_file(what, "it is an input of this command; choose another name")


def _is_same(path: Path, claimed: Path) -> bool:
    with suppress(OSError, ValueError):
        return path.samefile(claimed)
    return False


def _try_to_write(path: Path, *, creates_folder: bool) -> None:
    """Create and delete a file beside `path`, or beside the first of its missing folders."""
    path = Path(os.path.realpath(path))
    while creates_folder and not os.path.lexists(path.parent):
        path = path.parent
    partial_file(path).touch()
    partial_file(path).unlink()
    remove_partial_files(path.parent)
