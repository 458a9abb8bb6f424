"""Measure whether saved failures still find their bugs after a timer has changed.

Each bug of the detection benchmark is found, shrunk and saved. The file is then replayed after each
edit and after the fix, once as it is and once without its order of steps.
"""

# ruff: noqa: T201 - it reports to the terminal

import argparse
import json
import re
import shutil
import time
import warnings
from collections import Counter
from collections.abc import Iterator
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

from experiments.detection.bugs import BUGS, CACHE
from paxos_des.search import Failure, fuzz, replay_failure

ORDERED = {"transport": "ordered"}
SCRIPTED = {
    "nemesis": "none",
    "faults": [
        {"at": "400ms", "partition": [["node-0"], ["node-1", "node-2"]], "duration": "700ms"},
        {"at": "1200ms", "crash": "node-1", "duration": "50ms"},
        {"at": "1400ms", "partition": [["node-2"], ["node-0", "node-1"]], "duration": "700ms"},
    ],
}
SETS: dict[str, list[tuple[str, dict[str, Any]]]] = {
    "tuning": [
        ("small_raft.counts-old-vote", {}),
        ("pipelined.first-vote", ORDERED),
        ("stable.commits-old-vote", SCRIPTED),
        ("own_raft.CommitsOldTerm", {"drop": 0}),
        ("leased_raft.still-caught-up", {}),
        ("caspaxos.VolatilePromise", {}),
        ("own_raft.CommitsOldTerm", ORDERED),
    ],
    "held-out": [
        ("small_raft.trims-before-snapshot", {}),
        ("small_raft.EmptyLogVote", ORDERED),
        ("pipelined.resends-in-new-ballot", {}),
        ("pipelined.commits-own-vote", SCRIPTED),
        ("viewstamped.PaperStateTransfer", {}),
        ("epoch_broadcast.ranks-by-last-transaction", {}),
        ("fenced_journal.keeps-old-epoch", {}),
        ("lease_cache.session-from-clock", {}),
        ("timestamp_oracle.round-as-nonce", {}),
        ("chain.ShortMemory", {}),
        ("own_mencius.RevokesWithoutVote", {"drop": 0}),
    ],
}
FACTORS = (0.8, 1.25, 2)
SEEDS = 600
_TIMED_LINE = re.compile(r" *(?!MARGIN|SHARE)[A-Z_, ]+ = |.*\b(set_timer|sleep|timeout)\(")
_FILE = re.compile(r"[^=,]+\.py(?=:)")
_TIMES = re.compile(r"\d+\.\d+(?:, \d+\.\d+)?")


class Outcome(NamedTuple):
    """The result of one replay."""

    verdict: str
    cpu_s: float
    reason: str


def timer_edits(source: str) -> Iterator[tuple[str, str]]:
    """Yield a name and a new source for each time or range of times, and each factor."""
    lines = source.splitlines(keepends=True)
    timed = [line for line in lines if _TIMED_LINE.match(line)]
    for times in dict.fromkeys(_TIMES.findall("".join(timed))):
        for factor in FACTORS:
            scale = partial(_scaled, times, factor)
            edited = (_TIMES.sub(scale, line) if line in timed else line for line in lines)
            yield f"{times} x {factor}", "".join(edited)


def _scaled(times: str, factor: float, match: re.Match[str]) -> str:
    if match[0] != times:
        return match[0]
    return ", ".join(str(round(float(one) * factor, 6)) for one in times.split(", "))


def _file_of(protocol: str) -> Path:
    return Path(_FILE.findall(protocol)[0])


def _in_file(protocol: str, file: Path | str) -> str:
    """Return the name of the same classes in another file."""
    return _FILE.sub(lambda _: str(file), protocol)


def _find(name: str, keys: dict[str, Any], folder: Path) -> None:
    protocol = BUGS[name].buggy_keys()["protocol"]
    folder.mkdir(parents=True, exist_ok=True)
    protocol = _in_file(protocol, shutil.copy(_file_of(protocol), folder / "protocol.py"))
    keys = BUGS[name].keys | keys
    report = fuzz(seeds=SEEDS, protocol=protocol, checks=["safety"], max_failures=1, **keys)
    for bug in report.bugs:
        bug.failure.save(folder / "failure.json")


def _replay(saved: Path, source: str, classes: str | None, *, has_order: bool) -> Outcome:
    with TemporaryDirectory() as folder:
        (protocol := Path(folder, "protocol.py")).write_text(source)
        document = json.loads(saved.read_text())
        if not has_order:
            document.pop("order", None)
        (file := Path(folder, saved.name)).write_text(json.dumps(document))
        code = {"protocol": _in_file(classes or document["protocol"], protocol)}
        failure, began_s = Failure.load(file, trust=True, code=code), time.process_time()
        replayed = replay_failure(failure)
    return Outcome(replayed.verdict, time.process_time() - began_s, replayed.reason)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("set", choices=SETS)
    parser.add_argument("--only", default="", help="a part of the names of the bugs")
    parser.add_argument("--beside", action="store_true", help="also replay without the order")
    options = parser.parse_args()
    warnings.simplefilter("ignore")
    totals: Counter[tuple[str, bool, str]] = Counter()
    # Each task gets a new process, which imports its own version of the protocol.
    with get_context("fork").Pool(1, maxtasksperchild=1) as pool:
        for number, (name, keys) in enumerate(SETS[options.set]):
            saved = CACHE.parent / "lasting" / f"{options.set}-{number}" / "failure.json"
            if options.only not in name:
                continue
            if not saved.parent.exists():
                pool.apply(_find, (name, keys, saved.parent))
            if not saved.exists():
                print(f"{name}: not found in {SEEDS} seeds")
                continue
            edits = timer_edits(saved.with_name("protocol.py").read_text())
            twin = BUGS[name].twin_keys()["protocol"]
            for edit, source in (*edits, ("fix", _file_of(twin).read_text(encoding="utf-8"))):
                group = "fixes" if edit == "fix" else "edits"
                for has_order in (True, False) if options.beside else (True,):
                    arguments = saved, source, twin if edit == "fix" else None
                    outcome = pool.apply(_replay, arguments, {"has_order": has_order})
                    totals[group, has_order, outcome.verdict] += 1
                    totals[group, has_order, "CPU-ms"] += round(1_000 * outcome.cpu_s)
                    how = "with" if has_order else "without"
                    print(f"{name}, {edit}, {how} order: {outcome.verdict}: {outcome.reason}")
    for (group, has_order, what), count in sorted(totals.items()):
        print(f"{group} {'with' if has_order else 'without'} order: {count:,} {what}")


if __name__ == "__main__":
    main()
