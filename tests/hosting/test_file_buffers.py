"""Files have Python's buffer size, and failures that 0.16 saved with a smaller one stay open."""

import io
import os
import shutil
from pathlib import Path

import pytest
from programs import results_of
from projects import separate_project

from paxos_des.search import replay_failure
from paxos_des.search.fixes import verdict

SAVED = Path(__file__).parent / "small_buffers"


def sizes_outside_the_buffer(path, mode, record):
    """Return how much of a file would survive a kill after each write."""
    sizes = []
    with path.open(mode) as file:
        for _ in range(2 * io.DEFAULT_BUFFER_SIZE // len(record) + 2):
            file.write(record)
            sizes.append(os.fstat(file.fileno()).st_size)
    return sizes


@pytest.mark.parametrize("size", [3_000, 16_384, 200_000])
@pytest.mark.parametrize(("mode", "letter"), [("ab", b"x"), ("w+b", b"x"), ("w", "x")])
def test_a_write_leaves_the_buffer_when_it_does_in_python(tmp_path, mode, letter, size):
    real = sizes_outside_the_buffer(tmp_path / "log", mode, letter * size)

    assert results_of(lambda _: sizes_outside_the_buffer(Path("log"), mode, letter * size)) == [
        real
    ]


@pytest.fixture
def edit_ledger(tmp_path, monkeypatch):
    """Work in a copy of the project, and return a function that replaces text in its library."""

    def edit(old, new):
        file = Path("ledger.py")
        file.write_text(file.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")

    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", verdict.SIMILAR_EVENTS // 100)
    folder = shutil.copytree(SAVED, tmp_path / "old", ignore=shutil.ignore_patterns("__pycache__"))
    with separate_project(folder, monkeypatch):
        yield edit


@pytest.mark.unbudgeted("release")
@pytest.mark.usefixtures("no_fresh_process")
def test_no_edit_fixes_a_failure_that_the_larger_buffer_hides(edit_ledger):
    edit_ledger("rest == 0", "not rest")

    replayed = replay_failure("torn.json")

    assert (replayed.run.first_violation, replayed.verdict) == (None, "unknown")


@pytest.mark.unbudgeted("release")
@pytest.mark.usefixtures("no_fresh_process")
def test_a_failure_that_the_size_does_not_affect_passes_after_its_fix(edit_ledger):
    edit_ledger("  # needs a flush", "; self.file.flush()")

    assert replay_failure("unflushed.json").verdict == "ok"
