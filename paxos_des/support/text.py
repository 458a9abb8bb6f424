"""Reads text however it was saved: with a byte order mark, in UTF-16, with any line end.
Keeps the cells of a CSV file from being taken for formulas.
"""

import io
import json
import math
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

lazy from charset_normalizer import from_bytes

from paxos_des.errors import InputError
from paxos_des.support.diagnostics import Diagnostic, warn

DATA_BYTES_MAX = 2**26
"""Maximum size of a client history, and of a file with measured times."""
NESTING_MAX = 100
"""Lists and tables in a file can be nested this deeply."""
TOO_DEEP = f"nested too deeply (the limit is {NESTING_MAX} levels)"

_UNICODE = ["utf_8", "utf_16", "utf_32"]  # the last two only with a byte order mark
_UTF_16_WITHOUT_MARK = ["utf_16_le", "utf_16_be"]
_CODE_PAGES = ["cp1252", "latin_1"]  # the second accepts the five bytes that the first leaves out
_NOT_TEXT = {
    b"PK\x03\x04": "a workbook or a ZIP archive: save it as CSV, or unpack it",
    b"\xd0\xcf\x11\xe0": "a workbook: save it as CSV",
    b"\x1f\x8b": "a compressed file: unpack it",
}
_START = 256
_PART_IN_UTF_16 = re.compile("\0[^\0]\0[^\0]\0")
_FORMULA = re.compile(r"(?![+-](\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\Z)'*\s*[=+@-]", re.ASCII)
"""With apostrophes in front too, so that a reader can tell whether one was added."""


def warn_about_input(message: str, kind: str = "input-assumption") -> None:
    """Report a diagnostic that needs no run. Its message starts with its subject."""
    warn(Diagnostic(kind, message.partition(": ")[0], message))


def decode_text(
    content: bytes, where: str, error: type[InputError], *, any_code_page: bool = False
) -> str:
    r"""Return the text of a file. All its lines end with `\n`.

    Spreadsheets and consoles write in a code page that the file does not name. With
    `any_code_page`, bytes that are not UTF-8 are read as Windows-1252: digits are right in any
    case, and names that differ stay different.
    """
    got = next((name for start, name in _NOT_TEXT.items() if content.startswith(start)), None)
    text = ""
    try:
        text = _decode(content, _CODE_PAGES if any_code_page else [])
    except UnicodeDecodeError as problem:
        line = problem.object.count(b"\n", 0, problem.start) + 1
        byte = problem.object[problem.start]
        got = got or f"the byte {byte:#04x} in line {line}: save it as UTF-8"
    if got is None and any_code_page and (found := _PART_IN_UTF_16.search(text)):
        line = text.count("\n", 0, found.start()) + 1
        got = f"null bytes in line {line}: the file is binary, or has several encodings"
    if got is not None:
        message = f"{where}: expected text in UTF-8 or UTF-16, got {got}"
        raise error(message)
    text = text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace("\r", "\n")
    # Files that were joined have several marks, and `copy` on Windows ends them with Ctrl-Z.
    return text.lstrip("\ufeff").replace("\n\ufeff", "\n").removesuffix("\x1a")


def stream_lines(path: Path, length_max: int) -> Iterator[bytes]:
    r"""Yield the lines of a file of any size, in UTF-8 and with `\n`. Longer lines come in parts.
    Raises an OSError, or a ValueError for damaged UTF-16.
    """
    with path.open("rb") as file:
        encoding = json.detect_encoding(file.peek())
        with io.TextIOWrapper(file, encoding, "surrogateescape") as text:
            while line := text.readline(length_max):
                yield line.encode(errors="surrogateescape")


def numbered_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield the lines with their numbers, without blank lines and comments (`#`)."""
    number = start = 0
    while start < len(text):
        end = text.find("\n", start + 2**16) + 1 or len(text)  # a list of all lines can be huge
        for line in text[start:end].removesuffix("\n").split("\n"):
            number += 1
            if line.lstrip()[:1] not in ("", "#"):
                yield number, line
        start = end


def csv_cell(value: object) -> object:
    """Return a value for a CSV file. Text that a spreadsheet would take for a formula gets an
    apostrophe in front.
    """
    return f"'{value}" if isinstance(value, str) and _FORMULA.match(value) else value


def _decode(content: bytes, code_pages: list[str]) -> str:
    """Decode a file. The detector can err on short input, so it never sees plain UTF-8, and it
    considers UTF-16 only for a file with a byte order mark or null bytes.
    """
    is_wide = b"\0" in content[:_START]
    if not is_wide:
        with suppress(UnicodeDecodeError):
            return content.decode()
    allowed = _UNICODE + (_UTF_16_WITHOUT_MARK if is_wide else code_pages)
    # Tables are mostly digits and punctuation, which the default threshold rejects as noise.
    match = from_bytes(content, cp_isolation=allowed, threshold=math.inf).best()
    return content.decode() if match is None else str(match)
