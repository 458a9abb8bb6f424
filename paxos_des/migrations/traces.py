"""Translates traces of format version 1, and compares a run with a trace of any release."""

import json
from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from string import digits
from typing import Any, NamedTuple

import msgspec

from paxos_des.checks.suite import PAXOS_CHECKS
from paxos_des.errors import TraceError
from paxos_des.migrations import renames
from paxos_des.migrations.first_failures import DAMAGE, stored_as
from paxos_des.migrations.first_scenarios import Translation, notify_of_digest, saved_keys
from paxos_des.scenario.parse import duration_us
from paxos_des.sim.trace import TRACE_VERSION
from paxos_des.support.files import short_path

_CHECKS = tuple(name for name in PAXOS_CHECKS if name not in ("proposals", "no-exceptions"))
FIELDS = {"n": "index", "at_us": "time_us", "deed": "action", "chain": "history_hash"}
EVENTS = {"adopt": "phase1-complete", "forget": "truncate", "note": "emit"}
REASONS = {"drop": "loss", "cut": "partition", "miss": "down", "ignore": "stopped"}


def in_current_form(lines: Iterator[bytes], path: Path) -> Iterator[bytes]:
    """Yield the lines of a trace in today's form. Every event keeps its number."""
    first, header = next(lines, b""), None
    with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        header = msgspec.json.decode(first)
    match header:
        case {"format": "paxos-des-trace", "version": 1, "scenario": {"values": _}}:
            yield from _translate(dict(header or {}), lines, path)
        case _:
            yield first
            yield from lines


def _translate(header: dict[str, Any], lines: Iterator[bytes], path: Path) -> Iterator[bytes]:
    scenario = saved_keys(header["scenario"])
    horizon_us = duration_us(scenario.get("horizon"), f"{path}, line 1, scenario, horizon")
    notify_of_digest(short_path(path))
    header = header | {"version": TRACE_VERSION, "scenario": scenario, "schedule": []}
    yield _line(header | {"protocol": scenario.get("protocol"), "checks": _CHECKS})
    sends: dict[int, int] = {}
    count = 0
    for number, line in enumerate(lines, start=2):
        if line.isspace():
            yield line
            continue
        try:
            entry = _entry(msgspec.json.decode(line), sends)
            count = entry["index"] + 1
        except DAMAGE:
            message = f"{path}, line {number}: expected an entry of version 1, got a damaged one"
            raise TraceError(message) from None
        yield _line(entry)
    # The file does not say when the run ended. Its checks assumed the horizon.
    yield _line({"event": "end", "index": count, "time_us": horizon_us, "node": ""})


def _line(entry: dict[str, Any]) -> bytes:
    return msgspec.json.encode(entry) + b"\n"


def _entry(old: dict[str, Any], sends: dict[int, int]) -> dict[str, Any]:
    """Translate an entry. `sends` has the number of the `send` event of each envelope."""
    event = old["event"]
    entry = {FIELDS.get(name, name): value for name, value in old.items()}
    entry["event"] = EVENTS.get(event, event)
    if event == "send":
        sends[entry.pop("envelope")] = entry["index"]
        entry |= {"to": [entry.pop("peer")], "delays_us": [None]}  # a `deliver` event follows
    elif event == "deliver" or event in REASONS:
        del entry["peer"], entry["message"]
        entry["message_id"] = sends[entry.pop("envelope")]
        if event in REASONS:
            receiver = old["peer" if event in ("drop", "cut") else "node"]
            entry |= {"event": "drop", "node": receiver, "reason": REASONS[event]}
    elif event == "durable":
        record = entry.pop("record")
        entry |= {**stored_as(record), "value": record}
    elif event == "nemesis":
        entry |= {"peer": old.get("peer"), "action": renames.FAULTS.get(old["deed"], old["deed"])}
        if isinstance(old.get("detail"), dict):
            detail = entry["detail"] = Translation().table(old["detail"], renames.FAULT_KEYS)
            if "kinds" in detail:
                detail["kinds"] = [renames.FAULTS.get(kind, kind) for kind in detail["kinds"]]
    return entry


class TraceFingerprint(NamedTuple):
    """What tells the traces of different runs apart, whichever release has written them."""

    digest: bytes  # it covers neither the order of keys nor where exceptions were raised
    calls: list[str]  # of all tracebacks

    def matches(self, saved: "TraceFingerprint", unchanged: Container[str]) -> bool:
        """Besides the user's calls, earlier releases saved those in this package and in Python.
        Line numbers count only in the files that are `unchanged`.
        """

        def place(call: str) -> str:
            file, _, rest = call.partition(", line ")
            return call if file in unchanged else file + rest.lstrip(digits)

        remaining = map(place, saved.calls)
        return self.digest == saved.digest and all(place(call) in remaining for call in self.calls)


def fingerprint_trace(lines: Iterable[bytes]) -> TraceFingerprint:
    digest, calls = sha256(), []
    for line in lines:
        entry = json.loads(line.decode(errors="replace"))
        if entry["event"] == "error":
            calls += entry.pop("traceback", ())
            del entry["handler"]
        digest.update(json.dumps(entry, sort_keys=True).encode())
    return TraceFingerprint(digest.digest(), calls)
