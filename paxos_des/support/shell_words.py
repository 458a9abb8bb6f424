"""Quotes arguments for the shells of this system: those of POSIX, or cmd.exe and PowerShell."""

import os
import re
import shlex
import sys

from paxos_des.errors import printable

_PLAIN_ON_WINDOWS = re.compile(r"[\w./:=+-]+", re.ASCII)


def is_windows() -> bool:
    return sys.platform == "win32"


def with_slashes(path: str | os.PathLike[str]) -> str:
    """Return a path in the form that all systems read, and that needs no quotes in any shell."""
    return str(path).replace("\\", "/") if is_windows() else str(path)


def quote_word(word: str) -> str:
    """Return text that a shell passes to a program as this one argument."""
    if is_windows():
        return _for_windows(printable(word))
    if word.isprintable():
        return shlex.quote(word)
    escaped = re.sub(rb"[^\w ./:=-]", lambda byte: rb"\x%02x" % ord(byte[0]), os.fsencode(word))
    return f"$'{escaped.decode()}'"


def _for_windows(word: str) -> str:
    """Quote for cmd.exe. PowerShell reads the same, unless the word has one of `"$`, a backtick, or
    two percent signs: no form of these suits both shells.
    """
    if _PLAIN_ON_WINDOWS.fullmatch(word):
        return word
    if word.count("%") > 1:  # cmd.exe replaces %NAME% even between quotes, but not %"NAME"%
        return "%".join(part and _in_quotes(part) for part in word.split("%"))
    return _in_quotes(word)


def _in_quotes(text: str) -> str:
    # Backslashes are special only before a quote. After `\"`, cmd.exe would obey `&` and `|`.
    return '"' + re.sub(r'(\\+)(?="|\Z)', r"\1\1", text).replace('"', '""') + '"'
