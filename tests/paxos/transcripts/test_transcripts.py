"""Multi-Paxos does what the transcripts in this folder say, line by line.

A line with `#` explains. A line with `>` is input, written as in a scenario: its keys, or a fault
with the time `at`, or only that time. The indented lines say what the nodes do from then on.

After a change of the protocol, run this file as a script, and read the difference in git.
"""

import difflib
import json
import tomllib
from itertools import groupby
from pathlib import Path

import pytest

from paxos_des import Scenario, simulate, with_deliveries

pytestmark = pytest.mark.smoke
FOLDER = Path(__file__).parent
FILES = sorted(FOLDER.glob("*.txt"))
COMMON = {
    "acceptors": 3, "leaders": 2, "state_machine": "kv", "requests": 0, "disks": "on",
    "delay": "1ms", "backoff_min": "10ms", "backoff_max": "10ms", "stop_when": "horizon",
}  # fmt: skip
OUTPUT = "    "


def shown(value):
    match value:
        case [str(client), int(), list(operation)] if client.startswith("client-"):
            return json.dumps(" ".join(map(str, operation)))
        case list():
            return f"({', '.join(map(shown, value))})"
        case dict():
            fields = (f"{key}={shown(one)}" for key, one in value.items() if key != "type")
            return f"{value.get('type', '')}({', '.join(fields)})"
    return str(value)


def said(entry):  # noqa: C901, PLR0911 - one for each kind of event
    match entry:
        case {"event": "send", "message": message, "to": targets}:
            return f"sends {shown(message)} to {', '.join(targets)}"
        case {"event": "deliver", "message": message, "peer": peer}:
            return f"gets {message['type']} from {peer}"
        case {"event": "drop", "message": message, "peer": peer, "reason": reason}:
            return f"misses {message['type']} from {peer} ({reason})"
        case {"event": "durable", "item": item, "value": value}:
            return f"stores {item}: {shown(value)}"
        case {"event": "nemesis", "action": "cut", "peer": peer}:
            return f"loses its link to {peer}"
        case {"event": "timer", "timer": timer}:
            return f"timer {timer['name']}"
        case {"event": "primary", "primary": primary}:
            return f"takes {primary} for the primary"
        case {"event": "phase1-complete", "ballot": ballot}:
            return f"has a quorum of promises for {shown(ballot)}"
        case {"event": "learn", "slot": slot, "value": value}:
            return f"learns slot {slot}: {shown(value)}"
        case {"event": "complete", "command": command}:
            return f"has its answer to {shown(command)}: {entry.get('result', entry['outcome'])}"
    fields = {key: one for key, one in entry.items() if key not in ("index", "time_us", "node")}
    return shown({"type": fields.pop("event"), **fields}).removesuffix("()")


def is_told(entry):
    """Leave out the input, and the bookkeeping of clients and replicas."""
    is_stored_request = entry.get("item") == "requests"
    return entry["node"] and entry["event"] not in ("invoke", "apply") and not is_stored_request


def output_of(entries):
    """Yield the time and the lines of each instant. Nodes that do the same share their lines."""
    for time_us, instant in groupby(filter(is_told, entries), lambda entry: entry["time_us"]):
        by_node, by_deeds = {}, {}
        for entry in instant:
            by_node.setdefault(entry["node"], []).append(said(entry))
        for node, deeds in by_node.items():
            by_deeds.setdefault(tuple(deeds), []).append(node)
        for deeds, nodes in by_deeds.items():
            yield time_us, f"{OUTPUT}{time_us / 1000:g} ms  {', '.join(nodes)}"
            yield from ((time_us, OUTPUT * 2 + deed) for deed in deeds)


def rewritten(text, **changes):
    """Return a transcript with the output of today's code, and the verdict of its run."""
    lines = [line for line in text.splitlines() if not line.startswith(OUTPUT)]
    inputs = {
        place: tomllib.loads(f"line = {{{line[1:]}}}")["line"]
        for place, line in enumerate(lines)
        if line.startswith(">")
    }
    keys = {
        key: one for given in inputs.values() if "at" not in given for key, one in given.items()
    }
    faults = [given for given in inputs.values() if "at" in given and len(given) > 1]
    run = simulate(Scenario(**COMMON | keys | changes, faults=faults), seed=None)

    starts = {place: int(one["at"][:-2]) * 1000 for place, one in inputs.items() if "at" in one}
    below = {place: [] for place in range(len(lines))}
    for time_us, line in output_of(with_deliveries(run.trace)):
        below[max(place for place, start in starts.items() if start <= time_us)].append(line)
    found = (one for place, line in enumerate(lines) for one in (line, *below[place]))
    return "\n".join(found) + "\n", run.verdict


def difference(path, **changes):
    saved = path.read_text(encoding="utf-8")
    today, verdict = rewritten(saved, **changes)
    lines = difflib.unified_diff(
        saved.splitlines(), today.splitlines(), "saved", "today", lineterm=""
    )
    return "\n".join(lines), verdict


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_the_nodes_do_what_the_transcript_says(path):
    changed, verdict = difference(path)

    assert not changed, changed
    assert verdict == "ok"


@pytest.mark.parametrize(
    ("name", "bug", "line"),
    [
        ("1-choice", "learns-from-one-vote", "-        gets Accepted from acceptor-1"),
        ("2-takeover", "ignores-reported-votes", "-        sends Accept(slot=0, ballot=(2, 0), "),
        ("3-crash-and-recovery", "volatile-vote", "-        stores votes: Voted(slot=0"),
    ],
)
def test_a_bug_shows_as_a_difference(name, bug, line):
    changed, _ = difference(FOLDER / f"{name}.txt", protocol=bug)

    assert f"\n{line}" in changed


if __name__ == "__main__":
    for file in FILES:
        file.write_text(rewritten(file.read_text(encoding="utf-8"))[0], encoding="utf-8")
