"""Drawn files of measured times are read right, or a refusal says which key is missing."""

import re

import pytest
from drawn_times import draw, read_all, shares_of
from sizes import sized

NAMES_A_KEY = re.compile("`(column|unit|measured|weights)`")


@pytest.fixture(scope="module")
def files():
    return draw(0, sized(ci=153, full=900))


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def is_right(file, reading):
    return reading["shares"] == shares_of(file.parts)


def names_a_key(reading):
    return any(map(NAMES_A_KEY.search, reading["said"]))


@pytest.mark.parametrize(("names", "share_read"), [((), 1 / 5), (("unit", "measured"), 3 / 5)])
def test_times_are_right_or_a_refusal_names_the_keys(files, names, share_read):
    given = [(one.text, {key: one.keys[key] for key in names if key in one.keys}) for one in files]
    readings = zip(files, read_all(given), strict=True)
    others = [(file, new) for file, new in readings if not is_right(file, new)]
    wrong = [(file.text, new) for file, new in others if new["delay"] or not names_a_key(new)]

    assert wrong[:3] == []
    assert len(files) / 20 <= len(others) <= len(files) * (1 - share_read)


def test_with_the_keys_each_file_is_read_right_and_only_lost_pings_are_reported(files):
    readings = zip(files, read_all([(one.text, one.keys) for one in files]), strict=True)
    wrong = [
        (file.text, file.keys, new["said"])
        for file, new in readings
        if not is_right(file, new) or not all("pings were lost" in one for one in new["said"])
    ]

    assert wrong[:3] == []
