"""The commands of the course lab example work as printed."""

import shutil

import pytest
from pages import ROOT, assert_current, follow

PAGE = ROOT / "experiments/course_lab/README.md"


@pytest.mark.unbudgeted("manual")
@pytest.mark.snapshot
def test_a_reader_who_follows_the_lab_sees_what_it_shows(tmp_path, pytestconfig):
    shutil.copytree(PAGE.parent, tmp_path, dirs_exist_ok=True)

    assert_current(PAGE, follow(PAGE.read_text(encoding="utf-8"), tmp_path), pytestconfig)
