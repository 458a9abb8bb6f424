"""What the failure of an earlier release says about the write that it has lost."""

import re
from typing import NamedTuple


class SavedWrite(NamedTuple):
    """The write that a failure of an earlier release has lost. None stands for what it omits."""

    message: str
    name: str | None = None  # see `first_word`
    reply: str | None = None  # see `without_numbers`
    is_contradicted: bool = False  # its slot held another decision than its reply


def first_word(request: str) -> str | None:
    """Return `put` for the description `client-0 #1 put x 1`, or None if it describes none."""
    found = re.match(r"\S+ #\d+ \W*(\w*)", request)
    return without_numbers(found[1]) if found else None


def without_numbers(text: str) -> str:
    """Numbers in a reply are often data, such as a position in the log."""
    return re.sub(r"\d+", "", text)
