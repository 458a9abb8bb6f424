"""Drawn files of measured times are read right, or a message says which key is missing."""

import re

import pytest
from delay_notes import other_notes
from drawn_times import draw, read_all, shares_of
from sizes import sized

NAMES_A_KEY = re.compile("`(column|unit|weights)`")


@pytest.fixture(scope="module")
def files():
    return draw(0, sized(ci=450, full=900))


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def is_right(file, reading):
    return reading["shares"] == shares_of(file.parts)


def names_a_key(reading):
    return any(map(NAMES_A_KEY.search, reading["said"]))


def test_times_are_right_or_a_message_names_the_keys(files):
    readings = zip(files, read_all([(one.text, {}) for one in files]), strict=True)
    others = [(file, new) for file, new in readings if not is_right(file, new)]

    assert [(file.text, new) for file, new in others if not names_a_key(new)][:3] == []
    assert len(files) / 20 <= len(others) <= len(files) / 10


def test_with_the_keys_each_file_is_read_right_and_without_a_warning(files):
    readings = zip(files, read_all([(one.text, one.keys) for one in files]), strict=True)
    wrong = [
        (file, new) for file, new in readings if not is_right(file, new) or other_notes(new["said"])
    ]

    assert [(file.text, file.keys, new["said"]) for file, new in wrong][:3] == []
