"""Recognises the formats that this package writes, in the files of any release."""

import re
from contextlib import suppress
from pathlib import Path

import msgspec

from paxos_des.errors import raise_if_from_outside
from paxos_des.support.text import stream_lines

BYTES_MAX = 32_000_000
"""Maximum size of a failure file: about 100,000 overrides. Most failures have ten."""
_HEAD_BYTES = 4_096
"""A file that is not JSON shows its format within this many bytes."""
_OF_JSON = {
    "paxos-des-failure": "failure",
    "paxos-des-trace": "trace",
    "paxos-des-fuzz": "journal",
}
_STARTS = {
    "HTML report": rb"(?i)<(!doctype )?html",
    "SVG image": rb"(<[?!][^>]*>\s*)*<svg",
    "PNG image": rb"\x89PNG",
    "PDF file": rb"%PDF",
    "Parquet table": rb"PAR1",
    "CSV table": rb"(.*,)?runs,violated,",
    "TLA+ module": rb"---- MODULE Events ----\s+EXTENDS Integers\s+Last ==",
}
FIGURE_FORMATS = {".png": "PNG image", ".svg": "SVG image", ".pdf": "PDF file"}
_OWN_MARKS = {
    "HTML report": b"default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'",
    "Parquet table": b"verdict",
}
_CREATOR = b"paxos_des "
"""With the version, this is in the metadata of every figure."""


def format_of(path: Path, suffix: str | None = None) -> str | None:
    """Return the format of a regular file; "JSON" for other JSON, and None for anything else. Pass
    the `suffix` that a partial file will get.
    """
    with path.open("rb") as file:
        head = file.read(_HEAD_BYTES)
    text = head.replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xfe\xff \t\r\n")  # also in UTF-16
    for form, start in _STARTS.items():
        if re.match(start, text):
            return form
    suffix = (path.resolve().suffix if suffix is None else suffix).lower()
    if re.fullmatch(r"\.(jpe?g|gif|webp|avif|tiff?|e?ps|pgf|svgz|raw|rgba)", suffix):
        return f"{suffix[1:].upper()} image"  # Matplotlib writes these on request
    if suffix == ".csv" and not text.startswith(b"{"):
        return "CSV table"
    if suffix in (".html", ".htm") and text.startswith(b"<"):
        return "HTML report"
    try:
        document = _first_document(path)
    except (ValueError, RecursionError) as error:
        raise_if_from_outside(error)
        return None
    return _OF_JSON.get(str(isinstance(document, dict) and document.get("format")), "JSON")


def is_own_file(path: Path, form: str) -> bool:
    """Return whether a path holds a report, a table or a figure that this package wrote."""
    if not path.is_file() or format_of(path) != form:
        return False
    return _OWN_MARKS.get(form, _CREATOR) in path.read_bytes()


def _first_document(path: Path) -> object:
    """Return the first line of JSON Lines, or else the whole file."""
    with suppress(ValueError):
        return msgspec.json.decode(next(stream_lines(path, BYTES_MAX), b""))
    is_small = path.stat().st_size <= BYTES_MAX
    return msgspec.json.decode(b"".join(stream_lines(path, BYTES_MAX)) if is_small else b"")
