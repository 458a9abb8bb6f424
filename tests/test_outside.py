"""A second opinion on saved traces: it reads what the command line writes, and nothing else.

It judges what the package's own checks take for granted: that messages arrive where and when their
sending says, and that a leader says truly which promises and votes it counted, and asks for the
value that these promises bind it to (*Paxos Made Simple*, 2.2, P2c).
"""

import json
from collections import Counter
from hashlib import sha256
from heapq import heappop, heappush
from pathlib import Path
from typing import Any

from shell import in_process

Entry = dict[str, Any]
LOSSY = ("drop=0.2", "duplicate=0.2")
LONG = ("requests=15", "horizon=600s", "stop_when=answered")
RUNS = (
    ("duel",),
    ("duel", "acceptors=4", "leaders=3", "requests=3", "clients=3", "drop=0.3"),
    ("2009", "max_in_flight=3", "first_contact=spread", "clients=3", *LONG, *LOSSY),
    ("2009", "phase1=stable", "window=2", "max_in_flight=3", *LONG, *LOSSY),
    ("2009", "failed_acceptors=0", "quorums=flexible 4 2", *LONG, *LOSSY),
    ("2009", "acceptors=6", "failed_acceptors=0", "quorums=grid 2 3", *LONG, *LOSSY),
    ("2009-adversarial", "phase1=stable", "leaders=3", *LONG, *LOSSY),
    ("lossy", "requests=30"),
    ("crashes", "requests=30"),
    ("disk-faults", "requests=30"),
    ("partitions", "requests=30"),
)


def text(value: object) -> str:
    """Return compact JSON: `true` and 1 are two values."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def covered(found: Entry) -> tuple[str, int]:
    """Return whether a promise is for one slot or for all from one on, and which."""
    where = "slot" if "slot" in found else "from_slot"
    return where, found[where]


class Outsider:
    """Judges one trace, entry by entry."""

    def __init__(self, scenario: Entry, entries: list[Entry]) -> None:
        self.complaints: list[str] = []
        self.at = -1
        self.scenario = scenario
        self.may_duplicate = scenario["duplicate"] or any(
            one.get("duplicate") for one in scenario["links"]
        )
        self.is_pumped = scenario["pump"] == "adversarial"
        self.sent: dict[int, Entry] = {}
        # By message and receiver, the events that say what became of it, if its sending does not.
        self.exceptions = {
            (entry["message_id"], entry["node"])
            for entry in entries
            if entry["event"] in ("deliver", "drop")
        }
        # What is handled when its sending says so: time, message, receiver.
        self.due: list[tuple[int, int, str]] = []
        self.arrived: Counter[tuple[int, str]] = Counter()
        self.lost: set[tuple[int, str]] = set()
        self.down: set[str] = set()
        self.paused: set[str] = set()
        # What each leader was handed: by leader and what is promised or voted for, then by sender.
        self.handed: dict[tuple[object, ...], dict[str, list[Any]]] = {}
        self.told: set[tuple[str, str, int, str]] = set()
        self.promised: dict[tuple[str, str], list[tuple[str, int, list[Any]]]] = {}
        self.cast: set[str] = set()
        self.invoked: set[str] = set()
        self.learned: dict[int, str] = {}

    def expect(self, holds: object, complaint: str) -> None:
        if not holds:
            self.complaints.append(f"{self.at}: {complaint}")

    def see(self, entry: Entry) -> None:  # noqa: C901, PLR0912 - one arm an event
        event, node = entry["event"], entry["node"]
        self.see_arrivals(entry)
        if event == "send":
            self.see_send(entry)
        elif event == "duplicate":
            self.expect(self.may_duplicate, "is duplicated")
            first = self.sent[entry["message_id"]]
            same = [entry[key] == first[key] for key in ("node", "message")]
            self.expect(all(same) and entry["to"][0] in first["to"], "is no duplicate")
            self.see_send(entry)
        elif "message_id" in entry:
            self.see_exception(event, entry)
        elif event in ("fail", "crash"):
            self.down.add(node)
            self.paused.discard(node)
        elif event in ("heal", "restart"):
            self.down.discard(node)
        elif event == "pause":
            self.paused.add(node)
        elif event == "resume":
            self.paused.discard(node)
        elif event == "timer":
            self.expect(node not in self.down, "a timer fires at a node that is down")
        elif event == "durable" and entry["item"] == "votes" and "key" in entry:
            self.cast.add(self.vote(node, entry["value"]))
        elif event == "recover":
            for slot, ballot, value in entry.get("votes", ()):
                self.cast.add(text([node, slot, ballot, value]))
        elif event == "invoke":
            self.invoked.add(text(entry["command"]))
        elif event == "phase1-complete":
            self.see_phase_1(node, entry)
        elif event == "learn":
            self.see_learn(node, entry)

    def vote(self, node: str, said: Entry) -> str:
        return text([node, said["slot"], said["ballot"], said["value"]])

    def see_send(self, entry: Entry) -> None:
        """Note when the message arrives where; of its arrivals, leave out those that have an event
        of their own.
        """
        index, message = entry["index"], entry["message"]
        self.sent[index] = entry
        self.expect(len(entry["to"]) == len(entry["delays_us"]), "has no delay for each receiver")
        for node, delay_us in zip(entry["to"], entry["delays_us"], strict=False):
            if delay_us is not None and (index, node) not in self.exceptions:
                heappush(self.due, (entry["time_us"] + delay_us, index, node))
        self.see_message(entry["node"], message)

    def see_arrivals(self, entry: Entry) -> None:
        """Handle what has arrived before an entry: all of earlier times, and what is due at its
        node now, unless a timer fires, which comes first.
        """
        now_us, node = entry["time_us"], entry["node"]
        later = []
        while self.due and self.due[0][0] <= now_us:
            time_us, index, receiver = heappop(self.due)
            if time_us == now_us and (receiver != node or entry["event"] == "timer"):
                later.append((time_us, index, receiver))
            elif receiver not in self.paused and (
                not self.is_pumped or receiver.startswith("client")
            ):
                self.see_deliver(index, receiver)
        for one in later:
            heappush(self.due, one)

    def see_exception(self, event: str, entry: Entry) -> None:
        node, index = entry["node"], entry["message_id"]
        self.expect(index in self.sent, "is of no message")
        self.expect(node in self.sent[index]["to"], "is of a message to others")
        if event == "deliver":
            self.see_deliver(index, node)
        elif entry["reason"] in ("loss", "partition"):
            self.expect(not self.arrived[index, node], "is lost after it came")
            self.lost.add((index, node))

    def see_deliver(self, index: int, node: str) -> None:
        self.arrived[index, node] += 1
        self.expect((index, node) not in self.lost, "comes after it was lost")
        self.expect(self.arrived[index, node] == 1, "comes once too often")
        self.expect(node not in self.down, "reaches a node that is down")
        self.hand(node, self.sent[index]["node"], self.sent[index]["message"])

    def hand(self, node: str, peer: str, message: Entry) -> None:
        if message["type"] == "Promise":
            key = (node, text(message["ballot"]), *covered(message))
            self.handed.setdefault(key, {})[peer] = message["votes"]
        elif message["type"] == "Accepted":
            self.handed.setdefault((self.vote(node, message),), {})[peer] = []
        elif message["type"] == "CatchUp":
            for slot, value in enumerate(message["values"], message["from_slot"]):
                self.told.add((node, peer, slot, text(value)))

    def see_message(self, node: str, message: Entry) -> None:
        if message["type"] == "Accepted":
            self.expect(self.vote(node, message) in self.cast, "tells of a vote before it is cast")
        elif message["type"] == "Accept":
            slot, value = message["slot"], message["value"]
            covering = [
                votes
                for where, start, votes in self.promised.get((node, text(message["ballot"])), ())
                if start == slot or (where == "from_slot" and start <= slot)
            ]
            self.expect(len(covering) == 1, f"asks for votes after {len(covering)} phase-1 quorums")
            reported = [(ballot, text(one)) for s, ballot, one in covering[0] if s == slot]
            if reported:
                self.expect(max(reported)[1] == text(value), f"is bound to {max(reported)}")
            else:
                self.expect(value == "noop" or text(value) in self.invoked, "was not asked for")

    def see_phase_1(self, node: str, entry: Entry) -> None:
        ballot, names = text(entry["ballot"]), entry["promises"]
        handed = self.handed.get((node, ballot, *covered(entry)), {})
        self.expect(set(names) <= set(handed), f"uses {names}; handed were {list(handed)}")
        self.expect(self.is_quorum(names, 1), f"{names} are no phase-1 quorum")
        votes = [vote for name in names for vote in handed.get(name, ())]
        self.promised.setdefault((node, ballot), []).append((*covered(entry), votes))

    def see_learn(self, node: str, entry: Entry) -> None:
        slot, value = entry["slot"], text(entry["value"])
        if "from" in entry:
            self.expect((node, entry["from"], slot, value) in self.told, "was told by nobody")
        else:
            names, heard = entry["votes"], self.handed.get((self.vote(node, entry),), {})
            self.expect(set(names) <= set(heard), f"counts {names}; heard were {list(heard)}")
            self.expect(self.is_quorum(names, 2), f"{names} are no phase-2 quorum")
        self.expect(self.learned.setdefault(slot, value) == value, "disagrees")

    def is_quorum(self, names: list[str], phase: int) -> bool:
        acceptors: int = self.scenario["acceptors"]
        kind, *sizes = self.scenario["quorums"].split()
        if len(set(names)) < len(names):
            return False
        if kind == "majority":
            return 2 * len(names) > acceptors
        rows, columns = map(int, sizes)
        if kind == "flexible":
            return len(names) >= (rows, columns)[phase - 1]
        places = [divmod(int(name.removeprefix("acceptor-")), columns) for name in names]
        if phase == 1:  # one whole row
            return columns in Counter(row for row, _ in places).values()
        return rows in Counter(column for _, column in places).values()

    def end(self, document: Entry) -> None:
        counts = {kind: count for kind, count in document["messages"].items() if count}
        sent: Counter[str] = Counter()
        for entry in self.sent.values():
            if entry["event"] == "send":
                sent[entry["message"]["type"]] += len(entry["to"])
        self.expect(counts == dict(sent), f"sends {sent}; said are {counts}")
        for name, told in document["leader_histories"].items():
            history_hash = "0" * 64
            for slot in range(told["length"]):
                history_hash = sha256((history_hash + self.learned[slot]).encode()).hexdigest()
            self.expect(history_hash == told["hash"], f"{name} has another history")


def complaints_about(lines: list[bytes], document: Entry) -> list[str]:
    """Return every rule that a saved run breaks; the entry's number comes first."""
    header, *entries = map(json.loads, lines)
    judge = Outsider(header["scenario"], entries)
    last_us = 0
    for number, (line, entry) in enumerate(zip(lines[1:], entries, strict=True)):
        judge.at = number
        judge.expect(line == f"{text(entry)}\n".encode(), "is not compact JSON")
        judge.expect(entry["index"] == number, f"has index {entry['index']}")
        judge.expect(entry["time_us"] >= last_us, f"is at {entry['time_us']}, after {last_us}")
        last_us = entry["time_us"]
        judge.see(entry)
    judge.end(document)
    return judge.complaints


def run_and_save(path: Path, name: str, *settings: str) -> tuple[list[bytes], Entry]:
    sets = [part for setting in settings for part in ("--set", setting)]
    code, out, complaint = in_process(
        "run", name, "--seed", "5", *sets, "--trace", str(path), "--json"
    )
    assert code == 0, complaint or out
    return path.read_bytes().splitlines(keepends=True), json.loads(out)


def test_saved_traces_keep_the_rules(tmp_path: Path) -> None:
    for arguments in RUNS:
        lines, document = run_and_save(tmp_path / "run.jsonl", *arguments)

        assert complaints_about(lines, document) == [], arguments
        assert sha256(b"".join(lines[1:])).hexdigest() == document["digest"]


def test_the_outside_checker_sees_small_changes(tmp_path: Path) -> None:
    lines, document = run_and_save(tmp_path / "run.jsonl", "duel")
    for old, new in (
        ('"index":20,', '"index":21,'),
        ('"votes":[]', '"votes":[[0,[1,0],"noop"]]'),
        ('"promises":["acceptor-', '"promises":["acceptor-0","acceptor-'),
        ('"votes":["acceptor-', '"votes":["acceptor-0","acceptor-'),
        (',"node":', ', "node":'),
    ):
        tampered = b"".join(lines).replace(old.encode(), new.encode()).splitlines(keepends=True)

        assert tampered != lines, old
        assert complaints_about(tampered, document), old
