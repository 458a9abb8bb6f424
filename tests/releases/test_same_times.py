"""Drawn files of measured times, as the releases read them and as today's code does."""

import re
import runpy
from collections import Counter
from pathlib import Path

import pytest
from checkouts import COMPARED, SEED, call_in
from delay_notes import other_notes

pytestmark = [pytest.mark.compare, pytest.mark.unbudgeted("release")]

SCRIPT = Path(__file__).with_name("drawn_times.py")
DRAWING = runpy.run_path(str(SCRIPT))
NAMES_A_KEY = re.compile("`(column|unit|weights)`")


@pytest.fixture(scope="module")
def files():
    return DRAWING["draw"](SEED, 900)


@pytest.fixture(scope="module")
def read(files, tmp_path_factory):
    def readings(commit, *, with_keys=False):
        given = [(one.text, one.keys if with_keys else {}) for one in files]
        return call_in(commit, SCRIPT, "read_all", given, cwd=tmp_path_factory.mktemp("times"))

    return readings


@pytest.fixture(scope="module")
def today(read):
    return read(None)


def is_right(file, reading):
    return reading["shares"] == DRAWING["shares_of"](file.parts)


def names_a_key(reading):
    return any(map(NAMES_A_KEY.search, reading["said"]))


@pytest.mark.parametrize("commit", COMPARED)
def test_what_a_release_read_right_gives_the_same_delay(commit, files, read, today):
    right = [
        (file, old["delay"], new)
        for file, old, new in zip(files, read(commit), today, strict=True)
        if is_right(file, old) and file.is_decidable
    ]
    families = Counter(file.family for file, _, _ in right)
    known = {"log", "list", "ping"} if commit == "66b47dc7" else {one.family for one in files}

    assert [(file.text, new) for file, old, new in right if new["delay"] != old][:3] == []
    assert min(families[one] for one in known) >= 25


def test_times_are_right_or_a_message_names_the_keys(files, today):
    others = [
        (file, new) for file, new in zip(files, today, strict=True) if not is_right(file, new)
    ]

    assert [(file.text, new) for file, new in others if not names_a_key(new)][:3] == []
    assert 25 <= len(others) <= len(files) / 5


def test_with_the_keys_each_file_is_read_right_and_without_a_warning(files, read):
    readings = zip(files, read(None, with_keys=True), strict=True)
    wrong = [
        (file, new) for file, new in readings if not is_right(file, new) or other_notes(new["said"])
    ]

    assert [(file.text, file.keys, new["said"]) for file, new in wrong][:3] == []
