"""Failure files: written whole, read as data, and refused in one sentence."""

import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest
from failures import DUEL, duel_failure, supposed_failures, violated_by
from search.failures.hostile import fuzzed
from shell import assert_refuses, in_process
from sizes import sized

import paxos_des.search.failures
from paxos_des import Node, Request, Scenario, simulate
from paxos_des.errors import FailureError, InputError
from paxos_des.search.failures import Failure
from paxos_des.search.fixes.verdict import SIMILAR_EVENTS
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.choices import Choice, ChoiceKey
from paxos_des.support.file_formats import BYTES_MAX

pytestmark = pytest.mark.usefixtures("paused_collector")

Document = dict[str, Any]
Edit = Callable[[Document], object]


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "failure.json"
    duel_failure().save(path)
    return path


def document() -> Document:
    found: Document = msgspec.json.decode(msgspec.json.encode(duel_failure().to_dict()))
    return found


def test_what_is_loaded_is_what_was_saved(tmp_path: Path) -> None:
    """Of every shipped scenario, and with every kind of decision."""
    path = tmp_path / "it.json"
    empty = replace(duel_failure(), schedule=())
    shipped = [replace(empty, scenario=Scenario.named(name)) for name in Scenario.names()]
    kinds = set()
    for failure in (duel_failure(), *supposed_failures(), *shipped):
        failure.save(path)
        before = path.read_bytes()
        loaded = Failure.load(path)
        loaded.save(path)

        assert loaded == failure, failure.scenario.name
        assert path.read_bytes() == before, failure.scenario.name
        kinds |= {decision.key.kind for decision in loaded.schedule}
    assert kinds >= {
        "drop",
        "duplicate",
        "delay",
        "timer",
        "delivery",
        "fsync",
        "nemesis",
    }


def test_a_file_reads_as_the_interface_says(file: Path) -> None:
    found = msgspec.json.decode(file.read_bytes())

    assert list(found) == [
        "format", "version", "scenario", "protocol", "violation", "schedule", "digest", "found",
        "order", "checksum",
    ]  # fmt: skip
    assert (found["format"], found["version"]) == ("paxos-des-failure", 9)
    assert (found["protocol"], found["violation"]["check"]) == ("accept-below-promise", "agreement")
    assert list(found["schedule"][4]) == ["key", "answer", "number", "says"]
    assert found["schedule"][4]["says"] == (
        "lose the Prepare of ballot (1, 1), slot 0 from leader-1 to acceptor-1"
    )
    lines = file.read_text(encoding="utf-8").splitlines()
    assert len([line for line in lines if line.startswith('  {"key":')]) == len(found["schedule"])


def test_a_save_that_breaks_off_leaves_what_was_there(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = file.read_bytes()

    def full(_: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(FailureError, match="No space left on device"):
        duel_failure().save(file)

    assert file.read_bytes() == before
    assert [path.name for path in file.parent.iterdir()] == ["failure.json"]


def test_refuses_to_save_what_cannot_be_written_or_loaded(tmp_path: Path) -> None:
    for name in ("", "none/it.json", "x" * 300):
        with pytest.raises(FailureError, match="cannot write file"):
            duel_failure().save(tmp_path / name)
    with pytest.raises(InputError, match="at most 100,000 requests"):
        replace(duel_failure(), scenario=DUEL.replace(requests=10**6)).save(tmp_path / "it.json")


def test_sentences_in_a_file_do_not_count(file: Path) -> None:
    found = document()
    for item in found["schedule"]:
        item["says"] = "crash everything"
    del found["schedule"][0]["says"]
    file.write_bytes(msgspec.json.encode(found))

    assert Failure.load(file) == duel_failure()


def put(*path: str | int, value: object) -> Edit:
    def edit(found: Document) -> None:
        inner: Any = found
        for step in path[:-1]:
            inner = inner[step]
        inner[path[-1]] = value

    return edit


def without(key: str) -> Edit:
    return lambda found: found.pop(key)


def unregistered(found: Document) -> None:
    found["protocol"] = found["scenario"]["protocol"] = "accept-below-promize"


def twice(found: Document) -> None:
    found["schedule"].insert(3, found["schedule"][0])


def crash_without_disks(found: Document) -> None:
    key = {"kind": "fault", "place": ["nemesis"], "what": {"fault": 1}, "copy": 1}
    answer = '{"at":"1ms","crash":"acceptor-0"}'
    found["schedule"].append({"key": key, "answer": answer})


def crowd(found: Document) -> None:
    found["scenario"] |= {"leaders": 100, "acceptors": 1000}


def long_nemesis(found: Document) -> None:
    nemesis = {"every": "1ms", "until": "1000s"}
    found["scenario"] |= {"nemesis": nemesis, "horizon": "2000s"}


def storms(found: Document) -> None:
    key = {"kind": "fault", "place": ["nemesis"], "copy": 1}
    answer = '{"at":"1ms","flap":["leader-*","acceptor-*"],"count":1000,"interval":"2us"}'
    found["schedule"] += ({"key": {**key, "what": {"fault": n}}, "answer": answer}
                          for n in range(400))  # fmt: skip


KEY = ("schedule", 2, "key")
REFUSED: tuple[tuple[str, Edit], ...] = (
    ("format: expected 'paxos-des-failure', got 'paxos-des-other'",
     put("format", value="paxos-des-other")),
    ("version: expected 1 to 9, got 10 (written by a later version", put("version", value=10)),
    ("version: expected 1 to 9, got 0", put("version", value=0)),
    ("version: expected 1 to 9, got True", put("version", value=True)),
    *((f"missing required field {key}", without(key))
      for key in ("scenario", "protocol", "violation", "schedule", "digest")),
    ("did you mean 'accept-below-promise'?", unregistered),
    ("scenario: expected object, got [1]",
     put("scenario", value=[1])),
    ("unknown key 'x'", put("scenario", "x", value=1)),
    ("scenario: acceptors: expected an integer", put("scenario", "acceptors", value=10**9)),
    ("expected at most 100,000 requests in a failure file, got 10,000,000",
     put("scenario", "requests", value=10**7)),
    ("leader-node pairs", crowd),
    ("links: expected at most 2,000 items in a failure file, got 30,000",
     put("scenario", "links", value=[{"from": "*", "to": "*"}] * 30_000)),
    ("pairs of a link and a rule or fault in a failure file, got 5,600,028", storms),
    ("nemesis steps", long_nemesis),
    ("the file '/etc/passwd'", put("scenario", "delay", value={"kind": "samples",
                                                                "file": "/etc/passwd"})),
    ("latency_matrix: expected 'none' or a table, got '/etc/passwd'",
     put("scenario", "latency_matrix", value="/etc/passwd")),
    ("protocol: expected 'accept-below-promise', as in the scenario, got 'multi-paxos'",
     put("protocol", value="multi-paxos")),
    ("violation: unknown check 'agreemint' (did you mean 'agreement'?)",
     put("violation", "check", value="agreemint")),
    ("violation, at_us: expected int >= 0, got -1", put("violation", "at_us", value=-1)),
    ("violation, at_us: expected int, got 1.5", put("violation", "at_us", value=1.5)),
    ("violation, what: expected str of length <= 10000",
     put("violation", "what", value="x" * 100_000)),
    ("digest: expected str matching regex '^[0-9a-f]{64}$', got 'abc'", put("digest", value="abc")),
    ("found: expected object, got 7", put("found", value=7)),
    ("schedule: expected array, got {}", put("schedule", value={})),
    ("schedule, override 1: expected object, got 'x'", put("schedule", value=["x"])),
    ("schedule, override 4: expected a key of its own, got the key of override 1", twice),
    ("unknown kind 'dorp' (did you mean 'drop'?)", put(*KEY, "kind", value="dorp")),
    ("schedule, override 3: unknown node 'acceptor-9'", put(*KEY, "place", 1, value="acceptor-9")),
    ("schedule, override 3: the scenario has no link from acceptor-0 to acceptor-2",
     put(*KEY, "place", 0, value="acceptor-0")),
    ("copy: expected int >= 1, got 0", put(*KEY, "copy", value=0)),
    ("what: expected object, got 5", put(*KEY, "what", value=5)),
    ("schedule, override 3: answer to 'delay'", put("schedule", 2, "answer", value=-1)),
    ("microseconds), got 100000", put("schedule", 2, "answer", value=10**30)),
    ("schedule, override 38: cannot inject fault 'crash': the nodes have no disks",
     crash_without_disks),
)  # fmt: skip


def test_refuses_what_cannot_be(file: Path) -> None:
    for says, edit in REFUSED:
        found = document()
        edit(found)
        file.write_bytes(msgspec.json.encode(found))
        said = in_process("replay", str(file))

        assert_refuses(says, said)
        assert "failure.json" in said[2], says


CONTENTS = (
    (b"", "an empty file"),
    (b"\xff{}", "the byte 0xff in line 1"),
    (b"{}", "format: expected 'paxos-des-failure', got None"),
    (b"[]", "got JSON of type list"),
    (b"7", "got JSON of type int"),
    (b'{"format": NaN}', "invalid JSON"),
    (b'{"format": 1e999}', "invalid JSON"),
    (b'{"format": ' + b"9" * 5000 + b"}", "invalid JSON"),
    (b'{"format": "\\ud800"}', "invalid JSON"),
    (b'{"format": "\xed\xa0\x80"}', "text in UTF-8"),
    (b'{"version": 1, "version": 2}', "the key 'version' occurs twice"),
    (b"[" * 100_000, "nested too deeply"),
    (b'{"a":' * 100_000, "nested too deeply"),
    (b"\x80\x04\x95\x0b\x00\x00\x00\x00\x00\x00\x00\x8c\x05posix", "invalid JSON"),
)


def test_refuses_what_is_no_failure(file: Path) -> None:
    whole = file.read_bytes()
    truncated = ((whole[:length], "invalid JSON") for length in (1, 100, 5_000))
    for content, says in (*CONTENTS, *truncated):
        file.write_bytes(content)

        assert_refuses(says, in_process("replay", str(file)))


def test_refuses_what_is_no_file_or_too_large_without_reading_it(
    tmp_path: Path, file: Path
) -> None:
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "empty").mkdir()
    with file.open("r+b") as opened:
        opened.truncate(100 * BYTES_MAX)

    for path, says in (
        (file, "expected at most 32,000,000 bytes"),
        (tmp_path / "pipe", "not a regular file"),
        (tmp_path / "empty", "this folder contains no failure"),
        (tmp_path / "none", "No such file"),
        (f"{tmp_path}/a\0b", "embedded null"),
        ("/dev/zero", "not a regular file"),
    ):
        assert_refuses(says, in_process("replay", str(path)))


def test_a_run_that_does_not_end_is_refused(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A heartbeat every microsecond, for ten years."""
    monkeypatch.setattr(paxos_des.search.failures.size_limits, "ENTRIES_MAX", 5_000)
    scenario = DUEL.replace(heartbeats="on", heartbeat_interval="1us", horizon="315360000s",
                            stop_when="horizon")  # fmt: skip
    endless = replace(duel_failure(), scenario=scenario, schedule=())
    endless.save(file)

    assert_refuses(
        "expected a violation within 5,000 trace entries", in_process("replay", str(file))
    )


def test_an_override_whose_choice_never_comes_is_left_out() -> None:
    never = Choice(
        ChoiceKey("drop", ("leader-0", "acceptor-0"), '{"type":"Nothing"}', 9), answer=True
    )
    failure = duel_failure()

    assert Failure.of(DUEL, (*failure.schedule, never), "agreement", failure.found) == failure


class Raising(Node):
    def on_request(self, _: Request) -> None:
        raise ValueError


def test_an_exception_is_a_failure_of_its_own_check_only() -> None:
    scenario = Scenario(protocol=Raising, nodes=1)

    assert Failure.of(scenario, (), "no-exceptions") is not None
    assert Failure.of(scenario, (), "agreement") is None
    assert violated_by(scenario, (), "agreement") is None


def bases() -> list[bytes]:
    failures = (duel_failure(), *supposed_failures())
    return [msgspec.json.encode(failure.to_dict()) for failure in failures]


def assert_bears(file: Path, content: bytes, number: int) -> int:
    """Replay a file, whatever is in it; return the exit code."""
    file.write_bytes(content)
    code, printed, complaint = in_process("replay", str(file), *(["--json"] if number % 3 else []))
    assert code in (0, 1, 2, 3), number
    assert complaint.count("\n") == (code == 2), number
    assert (printed == "") == (code == 2), number
    assert len(complaint) < 600, number
    assert complaint[:-1].isprintable(), number
    return code


def test_fuzzed_files_are_refused_or_replayed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    files, entries, events = sized(ci=(70, 5_000, 1_000), full=(10_000, 20_000, SIMILAR_EVENTS))
    monkeypatch.setattr(paxos_des.search.failures.size_limits, "ENTRIES_MAX", entries)
    monkeypatch.setattr("paxos_des.search.fixes.verdict.SIMILAR_EVENTS", events)
    contents = bases()

    codes = {
        assert_bears(tmp_path / "it.json", fuzzed(contents[number % len(contents)], number), number)
        for number in range(files)
    }

    assert codes >= {0, 2}


class Strict(Node):
    params = {"is_fixed": False}  # noqa: RUF012 - copied

    def on_start(self):
        self.set_timer("check", 0.01, 0.02)

    def on_timer(self, _):
        assert self.params["is_fixed"]


@pytest.mark.parametrize("params", [{}, {"is_fixed": False}])
def test_params_that_are_changed_in_a_file_also_hold_for_the_run_that_was_found(params):
    scenario = Scenario(protocol=Strict, params=params, requests=0, horizon="1s")
    found = Failure.of(scenario, simulate(scenario, seed=1).schedule, "no-exceptions", {})
    document = shrink(found).failure.to_dict()
    assert Failure.from_dict(document, "file").original.replay().digest == found.digest
    document["scenario"]["params"] = {"is_fixed": True}
    assert Failure.from_dict(document, "file").original.replay().first_violation is None
