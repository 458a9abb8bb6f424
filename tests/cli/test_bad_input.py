"""Bad input ends a command with code 2 and one line, which says what was found, and where."""

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from copy import deepcopy
from itertools import islice
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from shell import (
    assert_judged_or_refused,
    assert_refuses,
    fuzzed_a_little,
    in_process,
    mutations,
)
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError
from paxos_des.scenario.scenario import SHIPPED
from paxos_des.sim.choices import KINDS, Choice

pytestmark = pytest.mark.usefixtures("paused_collector")

BIG = 100_000_000
ARGUMENTS: list[tuple[str, tuple[str, ...]]] = [
    ("missing command. Try 'paxos-des --help'", ()),
    ("unknown command 'rum' (did you mean 'run'?). Try 'paxos-des --help'", ("rum",)),
    ("unknown command 'xxx", ("x" * 5_000,)),
    ("unknown option '--sed' (did you mean '--seed'?)", ("run", "duel", "--sed", "1")),
    ("'--trace' requires an argument. Try 'paxos-des run --help'", ("run", "duel", "--trace")),
    ("unexpected extra argument (xxx", ("explore", "duel", "x" * 5_000)),
    ("missing argument FILE. Try 'paxos-des check --help'", ("check",)),
    ("missing argument DIR. Try 'paxos-des init --help'", ("init",)),
    ("did you mean '2009'", ("run", "2010")),
    ("unknown scenario 'xxx", ("run", "x" * 5_000)),
    (r"unknown scenario 'a\nb'", ("run", "a\nb")),
    ("embedded null", ("run", "a\0b.toml")),
    ("No such file", ("run", "missing.toml")),
    ("--seed: expected an integer, got 'x'", ("run", "duel", "--seed", "x")),
    ("--seed: expected an integer, got '999", ("run", "duel", "--seed", "9" * 5_000)),
    (
        "horizon: expected 6500ms or later",
        ("run", "crashes", "--set", "horizon=2s", "--set", "liveness_deadline=5s"),
    ),
]
SETTINGS: list[tuple[str, str]] = [
    ("--set: expected KEY=VALUE", "drop"),
    ("--set: unknown key 'drpo' (did you mean 'drop'?)", "drpo=0.1"),
    ("--set drop: expected a number from 0 to 1", "drop=1.2"),
    ("--set acceptors: expected", "acceptors=" + "9" * 5_000),
    ("--set acceptors: expected", "acceptors=" + "[" * 5_000),
    ("--set delay: expected a duration", "delay=-2ms"),
    ("add up to more than 3, the number of acceptors", "quorums=flexible 1 2"),
    ("did you mean 'acceptor-0'", 'faults=[{at="1s",crash="aceptor-0"}]'),
]
FILES: list[tuple[str, bytes]] = [
    ("unknown key 'aceptors' (did you mean 'acceptors'?)", b"aceptors = 3\n"),
    ("links, item 0, drop: expected", b'[[links]]\nfrom = "*"\nto = "*"\ndrop = 2\n'),
    ("cannot parse TOML: Invalid value (at line 2, column 8)", b"drop = 0\ndrop = \n"),
    ("expected text in UTF-8", bytes(range(255, -1, -1))),
    ("nested too deep", b"a = " + b"[" * 100_000),
    ("cannot parse TOML", b"values = " + b"9" * 10_000),
]


def test_wrong_arguments_are_refused() -> None:
    for says, arguments in ARGUMENTS:
        assert_refuses(says, in_process(*arguments))
    for says, setting in SETTINGS:
        assert_refuses(says, in_process("run", "duel", "--set", setting))


def test_a_file_without_a_scenario_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "my.toml"
    for says, content in FILES:
        file.write_bytes(content)
        said = in_process("run", str(file))
        assert_refuses(says, said)
        assert "my.toml" in said[2], says
    file.write_bytes(b"")
    assert in_process("run", str(file))[0] == 0  # a scenario of defaults


def test_a_path_that_is_no_regular_file_is_refused(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with (tmp_path / "huge").open("wb") as sparse:
        sparse.truncate(BIG)

    for says, command, path in (
        ("Is a directory", "explore", tmp_path),
        ("this folder contains no scenario", "run", tmp_path),
        ("not a regular file", "run", tmp_path / "pipe"),
        ("got 100,000,000", "run", tmp_path / "huge"),
        ("No such file", "check", tmp_path / "nowhere"),
        ("this folder contains no trace", "check", tmp_path),
        ("not a regular file", "check", tmp_path / "pipe"),
        ("(64 MiB), got 100,000,000", "check", tmp_path / "huge"),
        ("null", "check", "a\0b"),
    ):
        assert_refuses(says, in_process(command, str(path)))


def test_a_trace_that_cannot_be_written_is_refused_before_the_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "file").write_text("precious")
    (tmp_path / "dangling").symlink_to("nowhere")
    monkeypatch.setattr("paxos_des.cli.run.simulate", lambda *_, **__: pytest.fail("it began"))

    for says, path in (
        ("No such file or directory", f"{tmp_path}/missing/run.jsonl"),
        ("it is a directory", str(tmp_path)),
        ("File name too long", f"{tmp_path}/{'x' * 300}"),
        ("embedded null", f"{tmp_path}/a\0b"),
        ("cannot write", f"{tmp_path}/file/run.jsonl"),
        ("cannot write", f"{tmp_path}/dangling/run.jsonl"),
        ("cannot write", ""),
    ):
        assert_refuses(says, in_process("run", "2009", "--trace", path))
    assert sorted(one.name for one in tmp_path.iterdir()) == ["dangling", "file"]


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no full device here")
def test_a_full_disk_is_reported_in_one_line() -> None:
    code, _, error = in_process("run", "duel", "--trace", "/dev/full")
    assert_refuses("No space left", (code, "", error))
    with Path("/dev/full").open("w") as full:
        done = subprocess.run(
            [sys.executable, "-m", "paxos_des", "scenarios"],
            stdout=full, stderr=subprocess.PIPE, text=True, check=False,
        )  # fmt: skip
    assert_refuses("No space left", (done.returncode, "", done.stderr))


def saved_trace(run: Run, folder: Path) -> bytes:
    run.trace.save(folder / "saved.jsonl")
    return (folder / "saved.jsonl").read_bytes()


@pytest.fixture(scope="module")
def saved(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    """A small trace, as `run --trace` saves it."""
    run = simulate(Scenario.named("duel"), seed=1, record="trace")
    return saved_trace(run, tmp_path_factory.mktemp("saved"))


LEARN = b'{"index":0,"time_us":1,"event":"learn","node":"leader-0",'
HEADS: list[tuple[str, bytes, bytes]] = [
    ("got format 'other', version 2", b"paxos-des-trace", b"other"),
    ("got 99 (written by a later version of paxos-des)", b'"version":2', b'"version":99'),
    ("got another line", b'"version":2', b'"version":"2"'),
    ("line 1, scenario: acceptors: expected", b'"acceptors":3', b'"acceptors":0'),
    ("got another line", b'"acceptors":3', b'"acceptors":' + b"[" * 100_000),
]
LINES: list[tuple[str, bytes]] = [
    ("JSON is malformed", b"hello\n"),
    ("Expected `object`, got `array`", b"[1,2]\n"),
    ("the line is cut off", b'{"event":"fail","index":0,"time_us":0,"node":"a"'),
    ("missing required field", b'{"event":"learn","index":0}\n'),
    ("got `str` - at `$.slot`", LEARN + b'"slot":"1","value":"noop","ballot":[1,1],"votes":[]}\n'),
    ("out of range", LEARN + b'"slot":' + b"9" * 5_000 + b"}\n"),
    ("null and lists of these, got float", LEARN + b'"slot":1,"value":["c",0,1.5],"ballot":[1,1],'
     b'"votes":[]}\n'),
    ("±2**53", LEARN + b'"slot":1,"value":["c",0,9007199254740993],"ballot":[1,1],"votes":[]}\n'),
    ("invalid trace entry", b'{"index":0,"time_us":1,"event":"fail","node":"\xff"}\n'),
    ("Expected `int` >= 0", b'{"index":-1,"time_us":1,"event":"fail","node":"a"}\n'),
    ("nested too deeply", LEARN + b'"slot":' + b"[" * 100_000 + b"]" * 100_000 + b"}\n"),
]  # fmt: skip


def test_a_damaged_trace_is_refused_with_the_number_of_the_line(
    tmp_path: Path, saved: bytes
) -> None:
    file = tmp_path / "bad.jsonl"
    head = saved[: saved.index(b"\n") + 1]
    contents = [
        *((says, 1, saved.replace(old, new, 1)) for says, old, new in HEADS),
        *((says, 2, head + line) for says, line in LINES),
    ]
    for says, number, content in contents:
        file.write_bytes(content)
        said = in_process("check", str(file))
        assert_refuses(says, said)
        assert f"bad.jsonl, line {number}" in said[2], says


def test_bytes_that_no_check_reads_do_not_hide_a_violation(tmp_path: Path) -> None:
    broken = Scenario.named("duel").replace(protocol="accept-below-promise")
    simulate(broken, seed=0).trace.save(tmp_path / "odd.jsonl")
    saved = (tmp_path / "odd.jsonl").read_bytes()
    (tmp_path / "odd.jsonl").write_bytes(saved.replace(b'{"event"', b'{"\xe9":0,"event"'))

    code, out, _ = in_process("check", str(tmp_path / "odd.jsonl"))

    assert (code, "promises is violated" in out) == (1, True), out


def test_what_is_no_trace_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "\x1b[31m\n.jsonl"
    for says, content in (
        (r"\x1b[31m", b""),  # what a terminal would obey is escaped
        ("got an empty file", b""),
        ("expected text in UTF-8", bytes(range(256)) * 99),
        ("nested too deep", b"{" * 20_000_000),
    ):
        file.write_bytes(content)
        assert_refuses(says, in_process("check", str(file)))


def test_a_nested_operation_is_judged_or_refused(tmp_path: Path, saved: bytes) -> None:
    file = tmp_path / "deep.jsonl"
    for depth in (100, 200, 400, 900, 2_000):
        deep = b'["c",0,' + b"[" * depth + b"]" * depth + b"]"
        voted = b'{"type":"Voted","slot":0,"ballot":[1,1],"value":' + deep + b"}}\n"
        voted = b'"item":"votes","key":0,"value":' + voted
        lines = [
            LEARN + b'"slot":0,"value":' + deep + b',"ballot":[1,1],"votes":[]}\n',
            b'{"index":1,"time_us":1,"event":"durable","node":"acceptor-0",' + voted,
            b'{"index":2,"time_us":1,"event":"durable","node":"acceptor-1",' + voted,
            LEARN + b'"slot":0,"value":"noop","ballot":[1,1],"votes":[]}\n',
        ]
        file.write_bytes(saved[: saved.index(b"\n") + 1] + b"".join(lines))
        for form in ((), ("--json",)):
            code, _, complaint = in_process("check", str(file), *form)
            assert code in {1, 2}, depth
            assert complaint.count("\n") == code - 1, depth


# Of runs with faults: their traces, and their schedules.

SURVIVOR = Scenario.named("everything").replace(
    acceptors=3, leaders=2, clients=2, requests=12, reconfiguration_lag=3, snapshot_interval=4,
    reconfigurations=[{"at": "50ms", "replace": ["acceptor-0", "acceptor-3"]}],
    disk_faults={"torn": 0.5}, liveness_deadline="2s", horizon="4s",
    peer_timeout="100ms",
    nemesis={"kinds": "all", "bounded": "drawn", "every": "20ms", "until": "300ms"},
)  # fmt: skip
SEED = 4
WRONG: tuple[Any, ...] = (
    None, True, -1, 0, 7, 1.5, "x", "", [], [1], [1, 1], [[]], {}, {"type": "Voted"}, 10**30,
)  # fmt: skip


@pytest.fixture(scope="module")
def run() -> Run:
    return simulate(SURVIVOR, seed=SEED, record="trace")


@pytest.fixture(scope="module")
def saved_with_faults(run: Run, tmp_path_factory: pytest.TempPathFactory) -> bytes:
    return saved_trace(run, tmp_path_factory.mktemp("saved"))


def of_each_kind(run: Run) -> Iterator[dict[str, Any]]:
    """Yield an entry of each kind, with each type of message and each stored item."""
    seen = set()
    for entry in run.trace:
        what = entry["message"]["type"] if "message" in entry else entry["event"]
        kind = (what, entry.get("item"), "key" in entry, entry.get("action"))
        if kind not in seen:
            seen.add(kind)
            yield entry


def damaged(entry: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield copies in which one field, at any depth, is missing or of a wrong type."""
    for path in paths(entry):
        for wrong in (*WRONG, KeyError):
            copy = deepcopy(entry)
            inner: Any = copy
            for name in path[:-1]:
                inner = inner[name]
            if wrong is KeyError:
                del inner[path[-1]]
            else:
                inner[path[-1]] = wrong
            yield copy


def paths(found: Any) -> Iterator[tuple[str | int, ...]]:  # noqa: ANN401 - any JSON value
    places = found if isinstance(found, dict) else range(len(found))
    for place in places:
        yield (place,)
        if isinstance(found[place], dict | list):
            yield from ((place, *rest) for rest in paths(found[place]))


def test_an_entry_with_any_field_damaged_is_judged_or_refused(
    run: Run, saved_with_faults: bytes, tmp_path: Path
) -> None:
    """Alone and twice: some checks look only at the second of a kind."""
    file = tmp_path / "damaged.jsonl"
    head = saved_with_faults[: saved_with_faults.index(b"\n") + 1]
    found = (bad for entry in of_each_kind(run) for bad in damaged(entry))
    for bad in islice(found, 0, None, sized(ci=101, full=1)):
        line = json.dumps(bad).encode() + b"\n"
        file.write_bytes(head + line + line)
        try:
            assert_judged_or_refused(in_process("check", str(file)))
        except Exception as error:
            error.add_note(f"for {bad}")
            raise


@fuzzed_a_little
@given(data=st.data())
def test_a_trace_with_any_damage_is_judged_or_refused(
    tmp_path_factory: pytest.TempPathFactory,
    saved: bytes,
    saved_with_faults: bytes,
    data: st.DataObject,
) -> None:
    file = tmp_path_factory.getbasetemp() / "damaged.jsonl"
    file.write_bytes(data.draw(mutations(data.draw(st.sampled_from([saved, saved_with_faults])))))
    form = data.draw(st.sampled_from([(), ("--json",)]))

    assert_judged_or_refused(in_process("check", str(file), *form))


@fuzzed_a_little
@given(data=st.data())
def test_a_scenario_with_any_damage_runs_or_is_refused(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject
) -> None:
    name = data.draw(st.sampled_from(["duel", "everything", "skewed-clocks"]))
    file = tmp_path_factory.getbasetemp() / "damaged.toml"
    file.write_bytes(data.draw(mutations((SHIPPED / f"{name}.toml").read_bytes())))

    # However it was damaged, the run is to be short.
    bounded = ["--set", "horizon=20ms", "--set", "requests=2"]
    nemesis = ["--set", 'nemesis={every="2ms",until="15ms",bounded="no"}']
    if name != "duel":
        bounded += ["--set", "liveness_deadline=none", *nemesis]
    code, printed, complaint = in_process("run", str(file), *bounded)
    if code != 2:  # the short horizon leaves settings idle; a refusal stays one sentence
        complaint = re.sub(r"(?m)^paxos-des: .* (has|have) no effect.*\n", "", complaint)
    assert_judged_or_refused((code, printed, complaint))


BAD_DECISIONS: list[tuple[str, Any, Any, Any, Any]] = [
    ("expected true or false", "drop", ["leader-0", "acceptor-0"], {"type": "Accept"}, 1),
    ("an integer from 0", "fsync", ["acceptor-0"], {"append": {}}, -1),
    ("an integer from 0", "fsync", ["acceptor-0"], {"append": {}}, True),
    ("an integer from 0", "torn-write", ["acceptor-0"], {"crash": "acceptor-0"}, 2**60),
    ("acceptor-9", "torn-write", ["acceptor-9"], {"crash": "acceptor-9"}, 1),
    ("1 node names", "torn-write", ["leader-0", "acceptor-0"], {"crash": "acceptor-0"}, 1),
    ("an operation and its key", "operation", ["client-0"], {"sequence": 0}, ["get", "k1"]),
    ("'nemesis'", "nemesis", ["acceptor-0"], {"step": 0}, "nothing"),
    ("got 'acceptor-9'", "nemesis", ["nemesis"], {"step": 0},
     '{"at":"1ms","crash":"acceptor-9"}'),
    ("did you mean 'fsync'", "fsinc", ["acceptor-0"], {"append": {}}, 1),
]  # fmt: skip


def test_an_impossible_decision_of_a_schedule_is_refused() -> None:
    for says, kind, place, what, answer in BAD_DECISIONS:
        found = {"key": {"kind": kind, "place": place, "what": what}, "answer": answer}
        with pytest.raises(InputError, match=says) as refused:
            simulate(SURVIVOR, seed=SEED, schedule=[found])
        assert str(refused.value).isprintable()


FAULTS = [
    '{"at":"1ms","crash":"leader-*"}', '{"at":"0us","heal":"all"}', "nothing", "on", "off",
    '{"at":"290ms","pause":"primary","duration":"1s"}', "unbounded",
    '{"at":"9s","corrupt":"acceptor-0"}',
    '{"at":"1ms","crash-loop":"acceptor-*","count":9,"interval":"1ms"}', "[]", "null", "5",
    '{"at":',
    '{"at":"1ms","crash":"acceptor-0","when":"before-durable"}', "get k1", "put k9", "drop",
    '{"at":"1ms","clock-jump":"leader-0","amount":"-10s"}',
    '{"at":"1ms","clock-rate":"leader-0","to":10}',
    '{"at":"1ms","partition":"ring","draw":7}',
    '{"at":"1ms","misdirected-write":"leader-0","records_back":99}',
]  # fmt: skip
answers = (
    st.sampled_from(FAULTS) | st.integers(-2, 10**6) | st.booleans() | st.just(2**53) | st.none()
)


@fuzzed_a_little
@given(data=st.data())
def test_any_schedule_is_safe_or_refused(run: Run, data: st.DataObject) -> None:
    """Some decisions are of another kind, or at another place, than they should be."""
    decisions = [decision.to_dict() for decision in data.draw(picked(run.decisions))]
    for decision in decisions:
        decision["answer"] = data.draw(answers | st.just(decision["answer"]))
        if data.draw(st.integers(0, 9)) == 0:
            decision["key"]["kind"] = data.draw(st.sampled_from(KINDS))
        if data.draw(st.integers(0, 9)) == 0:
            decision["key"]["place"] = data.draw(st.sampled_from([["leader-0"], ["nemesis"], []]))
    seed = data.draw(st.sampled_from([None, SEED]))
    try:
        again = simulate(SURVIVOR, seed=seed, schedule=decisions, record="nothing")
    except InputError as refused:
        assert str(refused).isprintable()  # noqa: PT017 - many are refused, and some are not
    else:
        violated = [name for name, verdict in again.verdicts.items() if verdict == "violated"]
        # An fsync that takes centuries does make a request miss its deadline.
        has_stalled_disk = ("fsync", 2**53) in [
            (it["key"]["kind"], it["answer"]) for it in decisions
        ]
        is_late = has_stalled_disk and violated == ["liveness"]
        assert again.verdict in ("ok", "unknown") or is_late, (decisions, again.verdicts)


def picked(decisions: tuple[Choice, ...]) -> st.SearchStrategy[list[Choice]]:
    """Return some decisions: of each kind as often as of any other."""
    kinds = sorted({decision.key.kind for decision in decisions})
    of_kind = {kind: [one for one in decisions if one.key.kind == kind] for kind in kinds}
    one = st.sampled_from(kinds).flatmap(lambda kind: st.sampled_from(of_kind[kind]))
    return st.lists(one, min_size=1, max_size=6)
