"""For tests of how a delay file is read, whose headers rarely tell one-way from round trips."""

import pytest

ONE_WAY = "took the times as one-way delays; if they are round trips"
ONLY_ONE_WAY_NOTE = pytest.mark.filterwarnings("error", f"ignore:.*{ONE_WAY}")


def other_notes(notes):
    return [note for note in map(str, notes) if ONE_WAY not in note]
