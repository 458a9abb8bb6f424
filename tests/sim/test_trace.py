"""The trace: numbered lines of compact JSON, and their digest, kept up as they come."""

import json
from hashlib import sha256
from pathlib import Path

import pytest
from world import sent_note

from paxos_des.node.runtime.events import InstallEvent, TruncateEvent
from paxos_des.paxos.events import Phase1CompleteEvent
from paxos_des.paxos.messages import Accept, Prepare, Promise
from paxos_des.paxos.records import Promised, Timer, Voted
from paxos_des.paxos.types import NOOP, Ballot, Command, Vote
from paxos_des.sim.events import (
    CompleteEvent,
    DeliverEvent,
    DropEvent,
    DurableEvent,
    EmitEvent,
    FailEvent,
    InvokeEvent,
    LearnEvent,
    NemesisEvent,
    PrimaryEvent,
    SendEvent,
    TimerEvent,
    TraceEvent,
)
from paxos_des.sim.trace import BLOCK, TRACE_FORMAT, TRACE_VERSION, Trace, TraceHeader

pytestmark = pytest.mark.smoke
HEADER = TraceHeader(
    TRACE_FORMAT, TRACE_VERSION, {"name": "custom"}, 7, (), "multi-paxos", ("agreement",)
)
SAVED_HEADER = (
    b'{"format":"paxos-des-trace","version":2,"scenario":{"name":"custom"},"seed":7,'
    b'"schedule":[],"protocol":"multi-paxos","checks":["agreement"]}\n'
)
COMMAND = Command("client-0", 3, ("put", "k", "v"))
BALLOT = Ballot(1, 1)


def test_the_digest_is_the_hash_of_the_lines(tmp_path: Path) -> None:
    """Whether or not they are kept, and asked for on the way."""
    for size in (0, 1, BLOCK - 1, BLOCK, BLOCK + 1, 3 * BLOCK + 5):
        trace, hashed = filled(Trace("trace"), size), Trace("digest")
        for number in range(size):
            add(hashed, number)
            if number % 100 == 0:
                hashed.digest()

        lines = list(trace.lines())

        assert trace.digest() == hashed.digest() == sha256(b"".join(lines)).hexdigest(), size
        assert [json.loads(line)["index"] for line in lines] == list(range(size)), size
        assert all(line.endswith(b"}\n") for line in lines), size
        trace.save(tmp_path / "run.jsonl", HEADER)
        assert (tmp_path / "run.jsonl").read_bytes() == SAVED_HEADER + b"".join(lines), size


def test_lines_that_are_not_kept_cannot_be_read(tmp_path: Path) -> None:
    for recording, has_digest in (("digest", True), ("nothing", False)):
        trace = filled(Trace(recording), 10)  # type: ignore[arg-type] # both are ways to record

        assert trace.events == 10
        assert (trace.digest() is not None) == has_digest
        with pytest.raises(AssertionError):
            list(trace.lines())
        with pytest.raises(AssertionError):
            trace.save(tmp_path / "run.jsonl", HEADER)


def test_whoever_observes_a_type_of_value_hears_when_one_becomes_durable() -> None:
    trace, seen = Trace("nothing"), list[TraceEvent]()
    trace.observe(Promised, seen.append)
    promised, voted = Promised(BALLOT, slot=3), Voted(3, BALLOT, NOOP)

    trace.add_write(5, "acceptor-0", (("promises", 3, promised, False),))
    trace.add_write(6, "acceptor-0", (("votes", 3, voted, False), ("last", None, promised, False)))

    assert seen == [
        DurableEvent(0, 5, "acceptor-0", "promises", 3, promised),
        DurableEvent(2, 6, "acceptor-0", "last", None, promised),
    ]


def test_each_change_of_a_write_is_an_event() -> None:
    trace = Trace("trace")

    trace.add_write(5, "a", (("round", None, 1, False), ("notes", "b", None, True)))

    assert [json.loads(line) for line in trace.lines()] == [
        {"event": "durable", "index": 0, "time_us": 5, "node": "a", "item": "round", "value": 1},
        {"event": "durable", "index": 1, "time_us": 5, "node": "a", "item": "notes", "key": "b",
         "deleted": True},
    ]  # fmt: skip


def test_a_message_reads_as_the_interface_says() -> None:
    """Sent to three: one delay, a loss, and a duplicate."""
    trace, to = Trace("trace"), ("acceptor-0", "acceptor-1", "acceptor-2")
    trace.events = 17
    trace.add(SendEvent, 2_041, "leader-1", to, Prepare(BALLOT, slot=0), [1_712, None, [5, 9]])

    assert the_line(trace) == (
        '{"event":"send","index":17,"time_us":2041,"node":"leader-1",'
        '"to":["acceptor-0","acceptor-1","acceptor-2"],'
        '"message":{"type":"Prepare","ballot":[1,1],"slot":0},"delays_us":[1712,null,[5,9]]}'
    )


def test_a_vote_in_a_message_is_a_list_and_so_is_a_command() -> None:
    trace = Trace("trace")
    promise = Promise(BALLOT, (Vote(3, BALLOT, COMMAND), Vote(4, BALLOT, NOOP)), from_slot=3)
    trace.add(SendEvent, 1, "acceptor-0", ("leader-1",), promise, [5])
    trace.add(SendEvent, 1, "leader-1", ("acceptor-0",), Accept(3, BALLOT, COMMAND), [5])

    vote, asked = (json.loads(line)["message"] for line in trace.lines())

    value = ["client-0", 3, ["put", "k", "v"]]
    assert vote == {
        "type": "Promise",
        "ballot": [1, 1],
        "votes": [[3, [1, 1], value], [4, [1, 1], "noop"]],
        "from_slot": 3,
    }
    assert asked == {"type": "Accept", "slot": 3, "ballot": [1, 1], "value": value}


KINDS: list[tuple[type[TraceEvent], str, tuple[object, ...], str]] = [
    (DurableEvent, "durable", ("promises", 3, Promised(BALLOT, slot=3)),
     ',"item":"promises","key":3,"value":{"type":"Promised","ballot":[1,1],"slot":3}'),
    (DurableEvent, "durable", ("promised", None, Promised(BALLOT, from_slot=3)),
     ',"item":"promised","value":{"type":"Promised","ballot":[1,1],"from_slot":3}'),
    (DurableEvent, "durable", ("votes", 3, Voted(3, BALLOT, NOOP)),
     ',"item":"votes","key":3,"value":{"type":"Voted","slot":3,"ballot":[1,1],"value":"noop"}'),
    (Phase1CompleteEvent, "phase1-complete", (BALLOT, ("acceptor-0",), 3, None),
     ',"ballot":[1,1],"promises":["acceptor-0"],"slot":3'),
    (Phase1CompleteEvent, "phase1-complete", (BALLOT, ("acceptor-0",), None, 0),
     ',"ballot":[1,1],"promises":["acceptor-0"],"from_slot":0'),
    (LearnEvent, "learn", (3, COMMAND, BALLOT, ("acceptor-0",)),
     ',"slot":3,"value":["client-0",3,["put","k","v"]],"ballot":[1,1],"votes":["acceptor-0"]'),
    (PrimaryEvent, "primary", ("leader-1",), ',"primary":"leader-1"'),
    (InvokeEvent, "invoke", (COMMAND,), ',"command":["client-0",3,["put","k","v"]]'),
    (CompleteEvent, "complete", (COMMAND, "ok", 3),
     ',"command":["client-0",3,["put","k","v"]],"outcome":"ok","slot":3'),
    (TimerEvent, "timer", (Timer("back-off", 3),), ',"timer":{"name":"back-off","slot":3}'),
    (DeliverEvent, "deliver", (9,), ',"message_id":9'),
    (DropEvent, "drop", (9, "loss"), ',"message_id":9,"reason":"loss"'),
    (InstallEvent, "install", (3, "ab", "leader-1"),
     ',"slot":3,"history_hash":"ab","from":"leader-1"'),
    (TruncateEvent, "truncate", (3,), ',"below":3'),
    (EmitEvent, "emit", ({"total": 3},), ',"what":{"total":3}'),
    (FailEvent, "fail", (), ""),
    (NemesisEvent, "nemesis", ("leader-1", "cut"), ',"peer":"leader-1","action":"cut"'),
]  # fmt: skip


def test_an_event_reads_as_the_interface_says() -> None:
    for kind, event, fields, rest in KINDS:
        trace = Trace("trace")
        trace.add(kind, 5, "node", *fields)

        assert the_line(trace) == f'{{"event":"{event}","index":0,"time_us":5,"node":"node"{rest}}}'


def filled(trace: Trace, size: int) -> Trace:
    for number in range(size):
        add(trace, number)
    return trace


def add(trace: Trace, number: int) -> None:
    """Add an event, a message or another in turn."""
    if number % 2:
        sent = sent_note(number)
        trace.add(SendEvent, sent.time_us, sent.node, sent.to, sent.message, sent.delays_us)
    else:
        trace.add(FailEvent, 5, "acceptor-0")


def the_line(trace: Trace) -> str:
    (line,) = trace.lines()
    return line.decode().removesuffix("\n")
