"""An output replaces only what the user meant it to replace."""

from pathlib import Path

import pytest

from paxos_des.cli.main import main

NOTES = "# my protocol\n"


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    "command", ["run --trace", "run --html", "run --svg", "run --save", "sweep --quick --csv"]
)
def test_an_output_does_not_replace_a_file_of_another_format(command):
    Path("mine.py").write_text(NOTES)
    assert main([*command.split(), "mine.py"]) == 2
    assert Path("mine.py").read_text() == NOTES


def test_shrink_keeps_a_page_that_it_did_not_write():
    Path("index.html").write_text("<p>my notes</p>")
    main(["shrink", "ignores-accepted-values", "--out", "index.json"])
    assert Path("index.html").read_text() == "<p>my notes</p>"
