"""Decides whether an output may replace an existing file."""

from collections.abc import Callable
from pathlib import Path

from paxos_des.support.files import reject_file, reject_os_errors, short_path

_HEAD_BYTES = 4_096
"""Every format that we write shows what it is within this many bytes."""
_OWN_PAGE = b"content=\"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'"
"""The HTML reports of all releases have this content security policy."""
_FORMATS: dict[str, Callable[[Path, bytes], bool]] = {
    "trace": lambda _, head: b'"paxos-des-trace"' in head[:40],
    "failure file": lambda _, head: b'"paxos-des-failure"' in head[:40],
    "HTML file": lambda _, head: head.lower().startswith(b"<!doctype html"),
    "SVG file": lambda _, head: head.startswith((b"<svg", b"<?xml")),
    "CSV file": lambda path, _: path.suffix.lower() == ".csv",
}


def require_replaceable(path: Path, form: str) -> None:
    """Refuse an output whose path holds a file of another format."""
    with reject_os_errors(f"{short_path(path)}: cannot write file"):
        head = _head(path)
    if head and not _FORMATS[form](path, head):
        reject_file(short_path(path), f"cannot replace this file with the {form}; use another name")


def is_own_page(path: Path) -> bool:
    """Return whether a file is an HTML report that we wrote."""
    return _OWN_PAGE in _head(path)


def _head(path: Path) -> bytes:
    if not path.is_file():
        return b""
    with path.open("rb") as file:
        return file.read(_HEAD_BYTES)
