"""`paxos-des shrink`: the smaller failure, and the test that it writes."""

import json
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest
from failures import duel_failure
from shell import in_process

from paxos_des.paxos import schedule_path
from paxos_des.search.failures import Failure
from paxos_des.search.failures.tokens import token_of


@pytest.fixture
def path(tmp_path: Path) -> Path:
    duel_failure().save(tmp_path / "Duel 0.json")
    return tmp_path / "Duel 0.json"


def test_a_failure_is_shrunk_in_place_with_a_test_beside_it(path: Path) -> None:
    code, printed, _ = in_process("shrink", str(path))

    failure = Failure.load(path)
    assert code == 0
    assert len(failure.schedule) == 2
    assert "from 37 to 2 overrides, after trying " in printed
    assert failure.replay().digest == failure.digest
    files = ["Duel 0.html", "Duel 0.json", "test_duel_0.py"]
    assert sorted(one.name for one in path.parent.iterdir()) == files
    # A test that somebody has changed stays.
    path.with_name("test_duel_0.py").write_text("# mine\n")
    in_process("shrink", str(path))
    assert path.with_name("test_duel_0.py").read_text() == "# mine\n"


def test_a_long_shrinking_says_what_it_has_saved(path, monkeypatch):
    monkeypatch.setattr("paxos_des.cli.shrink.TELL_EVERY_S", 0)

    _, printed, told = in_process("shrink", str(path), "--json")

    after = json.loads(printed)["after"]
    assert f"{after} overrides and 2 requests so far, saved in" in told


def test_it_shows_that_it_works_also_while_nothing_gets_smaller(path, monkeypatch):
    monkeypatch.setattr("paxos_des.cli.shrink.TELL_EVERY_S", 0)

    _, printed, told = in_process("shrink", str(path), "--json")

    gains = sum(one["shrinks"] for one in json.loads(printed)["passes"].values())
    assert told.startswith("37 overrides and ")
    assert len(told.splitlines()) > 2 * gains


def test_the_output_file_exists_before_the_first_gain(path, monkeypatch):
    def interrupted(*_, **__):
        raise KeyboardInterrupt

    monkeypatch.setattr("paxos_des.cli.shrink.shrink_failure", interrupted)
    out = path.with_name("small.json")

    assert in_process("shrink", str(path), "--out", str(out))[0] == 130
    assert Failure.load(out).schedule == Failure.load(path).schedule


def test_max_seconds_ends_it_with_the_best_result_so_far(path, monkeypatch):
    looks = count()  # a second passes with each one
    monkeypatch.setattr("paxos_des.support.time_limit.monotonic", looks.__next__)

    code, printed, _ = in_process("shrink", str(path), "--max-seconds", "300")

    best = Failure.load(path)
    assert code == 0
    assert "stopped by --max-seconds" in printed
    assert best.found["shrinking"] == "cut short"
    assert len(best.schedule) < 37
    assert path.with_name("test_duel_0.py").is_file()


def test_another_file_may_be_written(path: Path) -> None:
    before, out = path.read_bytes(), path.parent / "new" / "small.json"
    code, printed, _ = in_process("shrink", str(path), "--out", str(out), "--json")

    document = json.loads(printed)
    assert code == 0
    assert (document["before"], document["is_minimal"]) == (37, True)
    assert document["failure"] == json.loads(out.read_text())
    assert path.read_bytes() == before


def test_a_failure_is_found_again_though_its_schedule_no_longer_fits(path: Path) -> None:
    document = json.loads(path.read_bytes())
    for override in document["schedule"]:
        override["key"]["copy"] += 100
        override["number"] = 0
    path.write_text(json.dumps(document))

    assert in_process("shrink", str(path))[0] == 0

    assert ", the same as when the failure was saved" in in_process("replay", str(path))[1]


def test_a_bug_that_is_fixed_is_not_found_again(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("paxos_des.cli.shrink.SEARCH_EVENTS", 20_000)
    document = json.loads(path.read_bytes())
    document["protocol"] = document["scenario"]["protocol"] = "multi-paxos"
    path.write_text(json.dumps(document))

    code, printed, told = in_process("shrink", str(path))

    assert code == 3
    assert "no longer violates agreement: trying others" in told
    assert "nor in similar runs with 20,000 events in all: the bug may be fixed" in printed
    assert in_process("replay", str(path))[0] == 0


@pytest.mark.parametrize("verdict", ["ok", "unknown"])
def test_a_fixed_failure_is_rewritten_only_if_replay_cannot_decide(path, monkeypatch, verdict):
    monkeypatch.setattr("paxos_des.cli.shrink.SEARCH_EVENTS", 2_000)
    monkeypatch.setattr(
        "paxos_des.cli.shrink.replay_failure", lambda _: SimpleNamespace(verdict=verdict)
    )
    document = json.loads(path.read_bytes())
    document["protocol"] = document["scenario"]["protocol"] = "multi-paxos"
    path.write_text(before := json.dumps(document))
    out = path.with_name("other.json")

    assert in_process("shrink", str(path), "--out", str(out))[0] == 3
    assert path.read_text() == before
    assert out.exists() == (verdict == "unknown")

    in_process("shrink", str(path))
    assert (path.read_text() == before) == (verdict == "ok")


def test_a_long_token_is_shrunk_and_another_test_file_is_not_claimed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    token = token_of(Failure.load(schedule_path("accept-below-promise")))
    Path("test_agreement.py").write_text("def test_mine(): pass")

    code, printed, _ = in_process("shrink", token)

    assert len(token) > 255
    assert (code, Path("agreement.json").is_file()) == (0, True)
    assert "but no test: test_agreement.py exists" in printed
