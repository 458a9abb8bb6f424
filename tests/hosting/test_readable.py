"""Reports show HTTP, msgpack, text and files as people read them. Runs stay as they were."""

import os
import pickle
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import json
from msgspec.msgpack import encode
from programs import scenario_of
from shell import in_process
from ticket_office import CarefulOffice, Office

from paxos_des import Program, simulate
from paxos_des.hosting.network.payloads import content_in_words, values_in
from paxos_des.hosting.network.stream_reader import StreamReader
from paxos_des.report.explanation.step_list import listed_steps
from paxos_des.report.page.page import page_of, tell
from paxos_des.search.failures import Failure

SAVED = Path(__file__).with_name("ticket_office.json")
"""Commit 9d8db074 has written it."""
VOTE = {"type": "Vote", "term": 3}
PACKED = encode(VOTE)
POST = b"POST /vote HTTP/1.1\r\ncontent-length: 11\r\n\r\n"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
BODY = b'{"term": 3}'


def shown(kind, **fields):
    return {"type": kind, **fields}


@pytest.mark.parametrize(
    ("sends", "expected"),
    [
        ([POST + BODY], [shown("POST /vote", term=3)]),
        ([POST, BODY, PACKED], [shown("POST /vote"), shown("body of POST /vote", term=3), VOTE]),
        (
            [POST[:21], POST[21:] + BODY[:4], BODY[4:]],
            [
                shown("POST /vote"),
                shown("headers of POST /vote", body=r'"{\"te"'),
                shown("body of POST /vote", term=3),
            ],
        ),
        ([CHUNKED + b"b\r\n" + BODY + b"\r\n0\r\n\r\n"], [shown("200 OK", term=3)]),
        (
            [CHUNKED, b"2\r\nhi\r\n", b"0\r\n\r\n", PACKED],
            [shown("200 OK"), shown("body of 200 OK", body='"hi"'), shown("end of 200 OK"), VOTE],
        ),
        ([b"HTTP/1.0 404 Not Found\r\n\r\nno"], [shown("404 Not Found", body='"no"')]),
        ([b"HTTP/1.0 200 OK\r\n\r\n" + PACKED], [shown("200 OK", type_="Vote", term=3)]),
        (
            [b"GET /a HTTP/1.1\r\n\r\n" + POST + BODY],
            [{"type": "GET /a + POST /vote", "1. GET /a": {}, "2. POST /vote": {"term": 3}}],
        ),
        ([PACKED, *(len(PACKED).to_bytes(size) + PACKED for size in (1, 2, 4, 8))], [VOTE] * 5),
        ([len(PACKED).to_bytes(4, "little") + PACKED], [VOTE]),
        ([len(PACKED).to_bytes(4), PACKED], [shown("Data", size=4, number=len(PACKED)), VOTE]),
        ([encode([1, b"\xff", {2: None}])], [{"type": "Data", "": [1, r"b'\xff'", {"2": None}]}]),
        (
            [PACKED * 2, (json.encode(VOTE) + b"\n") * 2],
            [{"type": "Vote + Vote", "1. Vote": {"term": 3}, "2. Vote": {"term": 3}}] * 2,
        ),
        (["SET x é\n".encode()], [{"type": "Text", "": '"SET x é\\n"'}]),
        ([pickle.dumps(VOTE), b"\xdd\xff\xff\xff\xff"], [None, None]),
    ],
)
def test_sends_are_decoded(sends, expected):
    assert list(map(StreamReader().read, sends)) == expected


VALUES = st.recursive(
    st.none() | st.integers(-(2**63), 2**64 - 1) | st.floats(-9, 9) | st.text(max_size=40),
    lambda inner: st.lists(inner, max_size=17) | st.dictionaries(st.text(max_size=2), inner),
    max_leaves=18,
)


@settings(max_examples=40, derandomize=True)
@given(st.lists(VALUES.map(lambda value: {"value": value}), min_size=1, max_size=3))
def test_any_values_of_msgpack_are_told_apart(values):
    assert values_in(b"".join(map(encode, values))) == values


PIECES = st.sampled_from([POST, CHUNKED, BODY, PACKED, b"\r\n", b"\x91" * 2000, b'["\\ud800"]'])


@settings(max_examples=100, derandomize=True)
@given(st.lists(st.lists(PIECES | st.binary(min_size=1), min_size=1).map(b"".join), max_size=4))
def test_any_bytes_can_be_shown(sends):
    reader = StreamReader()
    for data in sends:
        assert json.encode([reader.read(data), content_in_words(data)])


@pytest.fixture(scope="module")
def failure():
    return Failure.load(SAVED)


def test_a_failure_of_the_release_replays_with_its_digest(failure):
    run = failure.replay("trace")
    assert (run.digest, run.unused_overrides) == (failure.digest, ())
    assert run.verdicts["agreement"] == "violated"
    fixed = failure.scenario.replace(protocol=CarefulOffice)
    assert simulate(fixed, schedule=failure.schedule).verdict == "ok"


def test_overrides_name_what_is_sent(failure):
    said = "\n".join(failure.replay().words.overrides)
    assert "let the POST /take (who client-1) from node-1 to node-0 take" in said
    assert "let the Ticket (number 0, " in said
    assert "Data" not in said


def test_an_override_of_the_disk_names_the_change(failure):
    run = simulate(failure.scenario.replace(fsync="uniform 1ms 2ms"), seed=0)
    said = "\n".join(simulate(run.scenario, schedule=run.schedule).words.overrides)
    assert "let node-0's change (create /node/log) take" in said
    assert "files[" not in said


def test_the_page_has_the_words_but_not_their_markup(failure):
    run = failure.replay()
    steps = "\n".join("".join(step.text) for step in listed_steps(tell(run)))
    assert "sends 200 OK to node-1" in steps
    assert 'append 7 bytes to /node/log: "ticket\\n"\nfsync /node/log' in steps
    assert "</script><b>" in steps
    assert "</script><b>" not in page_of(run)


@pytest.mark.parametrize("is_trace", [False, True])
def test_show_decodes_a_failure_and_a_trace(failure, tmp_path, is_trace):
    file = tmp_path / "trace.jsonl" if is_trace else SAVED
    failure.replay().trace.save(tmp_path / "trace.jsonl")
    code, said, _ = in_process("show", str(file), "--trust", "--all")
    assert code == 0
    for words in ("POST /take: who='client-1'", "200 OK", "number=0, note", "fsync /node/log"):
        assert words in said
    assert "files[" not in said


def labels_of(kind, failure):
    scenario = failure.scenario.replace(protocol=kind)
    return {row.label for row in tell(simulate(scenario, seed=0)).rows}


def test_the_description_of_an_adapter_stays(failure):
    class Described(Office):
        def describe(self, data):
            return ("Take", {}) if data.startswith(b"POST") else None

    assert labels_of(Described, failure) & {"Take", "POST /take", "200 OK"} == {"Take", "200 OK"}


def test_a_send_that_is_split_is_decoded_as_a_whole(failure):
    class Split(CarefulOffice):
        splits_sends = True

    assert labels_of(Split, failure) >= {"part of POST /take", "POST /take", "Ticket"}
    run = simulate(failure.scenario.replace(protocol=Split), seed=0)
    said = "\n".join(simulate(run.scenario, schedule=run.schedule).words.overrides)
    assert "split the POST /take (who client-1) from node-1" in said
    assert "Data" not in said


def test_files_are_named_as_they_are_at_each_change():
    class Writer(Program):
        packages = ()

        def main(self):
            file = os.open("a", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
            os.write(file, b"ab")
            os.fsync(file)
            Path("a").rename("b")
            os.write(file, PACKED)
            if Path("c").exists():
                os.ftruncate(file, 1)
                Path("c").write_bytes(b"\xff")
            Path("c").touch()

    story = tell(simulate(scenario_of(Writer, faults=[{"at": "1s", "power-loss": "node-0"}])))
    said = "; ".join(row.text for row in story.rows)
    assert (
        'create /node/a; append 2 bytes to /node/a: "ab"; fsync /node/a; rename /node/a to '
        '/node/b; append 17 bytes to /node/b: {"type": "Vote", "term": 3}; create /node/c'
    ) in said
    assert "truncate /node/b to 1 byte; append 1 byte to /node/c: b'\\xff'" in said
    first, *_, last = ("".join(text) for _, text in story.states["node-0", None])
    assert "/node/b = 19 bytes, the last 17 not synced" in first
    assert '/node/b = 1 byte, not synced: "a"' in last
