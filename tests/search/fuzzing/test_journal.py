"""A run that was killed at any moment continues from its journal; damaged journals are rejected."""

import os
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from fuzzing import BROKEN, FakeStrategy, fuzz_with, shrink_nothing, summary
from hypothesis import given
from hypothesis import strategies as st
from shell import fuzzed_a_little, mutations
from sizes import sized

from paxos_des.errors import InputError
from paxos_des.search.fuzzing import journal
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.journal import JOURNAL
from paxos_des.search.fuzzing.report import FuzzReport

FAILS = {5: "agreement", 6: "agreement", 60: "promises"}


class Killed(BaseException):
    """Simulates the death of the process: no code of this package catches it."""


@pytest.fixture(autouse=True)
def _small_chunks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make many short lines: chunks have one seed, and shrinking does nothing."""
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
    monkeypatch.setattr("paxos_des.search.fuzzing.dispatcher.CHUNK_S", 0.0)


@pytest.fixture
def run(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Callable[..., FuzzReport]:
    def run(folder: Path = tmp_path / "found", **keys: Any) -> FuzzReport:  # noqa: ANN401 - the arguments of `fuzz`
        return fuzz_with(FakeStrategy(FAILS), monkeypatch, folder=folder, **keys)

    return run


def test_a_finished_run_is_reported_without_running_anything(
    run: Callable[..., FuzzReport], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    first = run()
    content = (tmp_path / "found" / JOURNAL).read_bytes()
    idle = FakeStrategy(FAILS)

    second = fuzz_with(idle, monkeypatch, folder=tmp_path / "found")

    assert summary(first) == summary(second)
    assert (first.before, second.before) == (0, 100)
    assert idle.tried == []
    assert (tmp_path / "found" / JOURNAL).read_bytes() == content


def test_continues_from_a_journal_that_is_cut_off_anywhere(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    whole = run()
    path = tmp_path / "found" / JOURNAL
    content = path.read_bytes()
    for end in range(0, len(content), 517 * sized(ci=5, full=1)):
        path.write_bytes(content[:end])

        assert summary(run()) == summary(whole), end
        complete = content[: content.rfind(b"\n", 0, end) + 1]
        assert path.read_bytes().startswith(complete), end


def test_continues_with_more_seeds_or_fewer(run: Callable[..., FuzzReport]) -> None:
    few = run(seeds=range(30))
    more = run(seeds=range(100))
    fewer = run(seeds=range(20))

    assert (few.schedules, more.schedules, fewer.schedules) == (30, 100, 20)
    assert (more.before, fewer.before) == (30, 20)
    assert (len(few.bugs), len(more.bugs), len(fewer.bugs)) == (1, 2, 1)
    assert (fewer.behaviours, fewer.once) == (10, 0)


def test_continues_after_it_stopped_at_max_failures(run: Callable[..., FuzzReport]) -> None:
    first, second, third = run(max_failures=1), run(max_failures=1), run()

    assert summary(first) == summary(second)
    assert first.schedules == 6
    assert third.schedules == 100
    assert len(third.bugs) == 2


def test_a_failure_is_saved_again_if_its_file_is_gone(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    first = run()
    lost = tmp_path / "found" / first.bugs[0].report.file
    content = lost.read_bytes()
    lost.unlink()

    assert summary(run()) == summary(first)
    assert lost.read_bytes() == content


def test_continues_after_it_was_killed_during_any_system_call(
    run: Callable[..., FuzzReport], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """The last call is a write, an fsync or a rename; half of a last write is done."""
    whole = run(tmp_path / "whole")
    monkeypatch.setattr(journal, "SYNC_EVERY_S", 0.0)
    for moment in range(1, 60, 7):
        folder = tmp_path / str(moment)
        with monkeypatch.context() as patch:
            _die_at(moment, patch)
            with pytest.raises(Killed):
                run(folder)

        assert summary(run(folder)) == summary(whole), moment


def _die_at(moment: int, patch: pytest.MonkeyPatch) -> None:
    calls = 0

    def dying(true: Callable[..., Any], name: str) -> Callable[..., Any]:
        def call(*arguments: Any, **keys: Any) -> Any:  # noqa: ANN401 - whatever it takes
            nonlocal calls
            calls += 1
            if calls == moment:
                if name == "write":
                    file, text = arguments
                    true(file, text[: len(text) // 2])
                raise Killed
            if calls > moment:
                raise Killed  # a dead process makes no calls
            return true(*arguments, **keys)

        return call

    for name in ("write", "fsync", "replace"):
        patch.setattr(os, name, dying(getattr(os, name), name))


SCRIPT = """
import os, signal, sys
from pathlib import Path
from paxos_des import Scenario
from paxos_des.search.fuzzing.fuzz import fuzz

def kill(progress):
    global left
    left -= progress.schedules > 0
    if left == 0:
        os.kill(os.getpid(), signal.SIGKILL)

if __name__ == "__main__":
    folder, left = Path(sys.argv[1]), 2
    scenario = Scenario.named("duel").replace(protocol="accept-below-promise")
    fuzz(scenario, range(60), strategy="random-delays", checks=("promises",), jobs=2,
         folder=folder, on_progress=kill, shrink=sys.argv[2] == "True")
"""


@pytest.mark.spawn
def test_continues_after_sigkill(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Its worker processes end too: otherwise, `subprocess.run` would wait for their output."""
    monkeypatch.undo()
    python = [sys.executable, "-W", "ignore:resource_tracker"]  # it says that it cleans up
    shrink = sized(ci=False, full=True)  # `test_killed.py` kills a search that shrinks
    killed = subprocess.run(
        [*python, "-c", SCRIPT, str(tmp_path / "found"), str(shrink)],
        capture_output=True,
        check=False,
    )
    assert (killed.returncode, killed.stdout, killed.stderr) == (-9, b"", b"")
    keys = {"strategy": "random-delays", "checks": ("promises",), "shrink": shrink}

    continued = fuzz(BROKEN, range(60), folder=tmp_path / "found", **keys)

    assert continued.before > 0
    assert summary(continued) == summary(fuzz(BROKEN, range(60), folder=tmp_path / "whole", **keys))


def test_a_damaged_journal_is_rejected_with_the_line_and_the_reason(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    run()
    path = tmp_path / "found" / JOURNAL
    whole = path.read_bytes().splitlines(keepends=True)
    chunk = '{"line":"chunk","start":%d,"stop":%d,"seconds":1,"steps":1,"behaviours":"%s"}'
    for line, content, message in (
        (1, "not a journal", "line 1: the journal is damaged ("),
        (1, '{"format":"paxos-des-failure","version":1}', "line 1: the journal is damaged ("),
        (3, "garbage", "line 3: the journal is damaged ("),
        (3, "[]", "line 3: the journal is damaged ("),
        (3, '{"line":"chunk","start":0}', "line 3: the journal is damaged ("),
        (3, '{"line":"else"}', "line 3: the journal is damaged ("),
        (3, chunk % (0, 1, "AAAAAAAAAAA="), "expected the results of seed 1, got those of seed 0"),
        (3, chunk % (1, 2, "AAAA"), "3 bytes of behaviours for 1 seeds"),
        (3, chunk % (1, 1, ""), "0 bytes of behaviours for 0 seeds"),
    ):
        damaged = b"".join((*whole[: line - 1], content.encode(), b"\n", *whole[line:]))
        path.write_bytes(damaged)
        with pytest.raises(InputError) as refused:
            run()

        assert message in str(refused.value), content
        assert "journal.jsonl, line" in str(refused.value), content
        assert path.read_bytes() == damaged, content


@fuzzed_a_little
@given(st.data())
def test_a_journal_with_random_damage_is_read_or_rejected(data: st.DataObject) -> None:
    content = _whole_journal()
    with TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patch:
        patch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
        (Path(name) / JOURNAL).write_bytes(data.draw(mutations(content)))
        with suppress(InputError):
            report = fuzz_with(FakeStrategy(FAILS), patch, folder=Path(name))
            assert report.schedules == 100


@cache
def _whole_journal() -> bytes:
    with TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patch:
        patch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
        fuzz_with(FakeStrategy(FAILS), patch, folder=Path(name))
        return (Path(name) / JOURNAL).read_bytes()


def test_a_file_that_is_not_a_journal_is_not_changed(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    path = tmp_path / "found" / JOURNAL
    path.parent.mkdir()
    path.write_text("my notes", encoding="utf-8")

    with pytest.raises(InputError, match="expected a journal of this run"):
        run()

    assert path.read_text(encoding="utf-8") == "my notes"


def test_a_journal_with_other_settings_is_rejected(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    run()
    for message, keys in (
        ("first seed = 0, not 1", {"seeds": range(1, 100)}),
        ("checks = ", {"checks": ("agreement",)}),
    ):
        with pytest.raises(InputError, match=message):
            run(**keys)
    for message, scenario in (
        (r"drop = 0\.1, not 0\.2", BROKEN.replace(drop=0.2)),
        ("strategy = 'fake', not 'random-delays'", BROKEN),
    ):
        with pytest.raises(InputError, match=message):
            fuzz(scenario, range(100), strategy="random-delays", folder=tmp_path / "found")


def test_one_process_at_a_time_uses_a_folder(run: Callable[..., FuzzReport]) -> None:
    refused: list[object] = []

    def at_the_same_time(_: object) -> None:
        if not refused:
            with pytest.raises(InputError, match="another process is using this directory") as one:
                run()
            refused.append(one)

    run(on_progress=at_the_same_time)

    assert len(refused) == 1


def test_a_folder_that_cannot_be_used_is_rejected(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    (tmp_path / "odd" / JOURNAL).mkdir(parents=True)
    os.mkfifo(tmp_path / JOURNAL)

    for folder in (tmp_path / "file", tmp_path / "odd", tmp_path, tmp_path / "null\0"):
        with pytest.raises(
            InputError, match=r"^cannot write .*journal\.jsonl|expected a regular file"
        ):
            run(folder)


def test_a_journal_of_a_release_that_varied_other_keys_is_begun_again(
    run: Callable[..., FuzzReport], tmp_path: Path
) -> None:
    run()
    path = tmp_path / "found" / JOURNAL
    path.write_bytes(path.read_bytes().replace(b'"varied":[]', b'"varied":["drop"]'))
    with pytest.raises(InputError, match="was written with varied"):
        run()

    path.write_bytes(path.read_bytes().replace(b'"code":"', b'"code":"0'))
    assert run().before == 0


def test_a_refusal_shows_the_part_of_a_long_value_that_differs(tmp_path):
    fuzz("crashes", 1, folder=tmp_path, requests=1, **{"nemesis.until": "1s"})

    with pytest.raises(InputError, match=r"nemesis\.until = '1s', not '2s'"):
        fuzz("crashes", 1, folder=tmp_path, requests=1, **{"nemesis.until": "2s"})
