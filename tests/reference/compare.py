"""Compare the current code with the reference: what an earlier commit computed.

README.md describes the files of the reference. Only the CPU times in them depend on the machine;
any other difference comes from a change of the code.
"""

import argparse
import csv
import sys
import time
from collections.abc import Generator, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from hashlib import sha256
from math import inf
from os import cpu_count
from pathlib import Path
from statistics import median

import msgspec
import simpy
from rich.console import Console
from rich.progress import track

from experiments.strategies.search import search
from paxos_des import Scenario, simulate
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.scenario.protocol.history import LeaderHistory
from paxos_des.search.fuzzing.strategies import DEFAULT

FOLDER = Path(__file__).parent
SEEDS = 200
SEARCHES = 10
SCHEDULES_MAX = 200
LONG = 10_000
"""Presets with more requests have one seed in the reference."""
TIMEOUTS = 5_000

Key = tuple[str, str, int]
"""`preset` or `mutant`, its name, and the number of the seed or the search."""
Row = dict[str, str]
"""Values by column. A column that is missing is the same as an empty one."""


def run_preset(name: str, seed: int) -> Row:
    run = simulate(Scenario.named(name), seed=seed)
    assert run.digest is not None, "simulate() makes a digest by default"
    row = {"verdict": run.verdict, "digest": run.digest[:16], "chosen": str(run.stats.chosen)}
    row |= {kind: str(count or "") for kind, count in run.stats.messages.items()}
    for leader, history in run.leader_histories.items():
        row[leader] = hash_of(history)
    return row


def hash_of(history: LeaderHistory) -> str:
    # The chain hash ends at the first slot without a value, but later slots may have one.
    learned = (history.length, history.hash, history[history.length :])
    return sha256(msgspec.json.encode(learned)).hexdigest()[:16]


def search_mutant(name: str, number: int) -> Row:
    # There is no limit in seconds: the result must not depend on the speed of the machine.
    result = search(
        name, DEFAULT, number,
        schedules_max=SCHEDULES_MAX, seconds_max=inf, is_shrunk=number == 0,
    )  # fmt: skip
    row = {"schedules": str(result.schedules) if result.found else f">{result.schedules}"}
    if result.shrunk is not None:
        row |= {"shrunk": str(result.shrunk), "core": str(result.core)}
    return row


MEASURES = {"mutant": search_mutant, "preset": run_preset}
"""The mutants come first: their searches are the longest tasks."""


def seeds_of(preset: str) -> range:
    """Return the seeds of a preset in the reference: a single one if its runs take seconds."""
    return range(1 if Scenario.named(preset).requests > LONG else SEEDS)


def measure(key: Key) -> Row:
    """Run the current code once. The unit of CPU time is 1,000 timeouts of bare SimPy."""
    kind, name, number = key
    unit_s = cpu_s_of_timeouts() / TIMEOUTS * 1_000
    began_s = time.process_time()
    try:
        row = MEASURES[kind](name, number)
    except Exception as error:  # noqa: BLE001 - report it, and compare the other runs
        row = {"error": repr(error)}
    return {"cpu": str(round((time.process_time() - began_s) / unit_s, 2)), **row}


def cpu_s_of_timeouts() -> float:
    def wait() -> Generator[simpy.Event, object, None]:
        for _ in range(TIMEOUTS):
            yield env.timeout(1)

    env = simpy.Environment()
    env.process(wait())
    began_s = time.process_time()
    env.run()
    return time.process_time() - began_s


def measure_all(keys: Sequence[Key], jobs: int) -> dict[Key, Row]:
    """Run the current code for every key, with a progress bar if stderr is a terminal."""
    with ProcessPoolExecutor(jobs) as pool:
        rows = map(measure, keys) if jobs == 1 else pool.map(measure, keys)
        console, is_hidden = Console(stderr=True), not sys.stderr.isatty()
        shown = track(rows, "", len(keys), console=console, disable=is_hidden)
        return dict(zip(keys, shown, strict=True))


def read(folder: Path) -> dict[Key, Row]:
    rows = {}
    for kind in MEASURES:
        with (folder / f"{kind}s.csv").open(encoding="utf-8", newline="") as file:
            for row in csv.DictReader(file):
                rows[kind, row.pop("name"), int(row.pop("number"))] = row
    return rows


def write(folder: Path, commit: str, rows: dict[Key, Row]) -> None:
    (folder / "commit.txt").write_text(f"{commit}\n", encoding="utf-8")
    for kind in MEASURES:
        lines = [{"name": k[1], "number": str(k[2]), **rows[k]} for k in rows if k[0] == kind]
        columns = dict.fromkeys(column for line in lines for column in line)
        with (folder / f"{kind}s.csv").open("w", encoding="utf-8", newline="") as file:
            writer = csv.DictWriter(file, list(columns), lineterminator="\n")
            writer.writeheader()
            writer.writerows(lines)


def differences(old: dict[Key, Row], new: dict[Key, Row]) -> Iterator[str]:
    """Yield a line for each column in which a preset or mutant differs."""
    found: dict[tuple[str, str, str], list[str]] = {}
    for (kind, name, number), row in new.items():
        before = old[kind, name, number]
        for column in ["error"] if "error" in row else dict.fromkeys([*before, *row]):
            values = before.get(column) or "none", row.get(column) or "none"
            if column != "cpu" and values[0] != values[1]:
                text = f"{number}: {values[0]} -> {values[1]}"
                found.setdefault((kind, name, column), []).append(text)
    for (kind, name, column), texts in found.items():
        unit, units = ("seed", "seeds") if kind == "preset" else ("search", "searches")
        share = f"{len(texts)} of {sum(key[:2] == (kind, name) for key in new)} {units}"
        yield f"{name}: {column} differs in {share}, first in {unit} {texts[0]}"


def cpu_ratios(old: dict[Key, Row], new: dict[Key, Row]) -> Iterator[str]:
    """Yield the median ratio, new to old, of each preset and of all mutants together."""
    ratios: dict[str, list[float]] = {}
    for key, row in new.items():
        kind, name, _ = key
        # Shrinking takes much longer than searching, so it has a ratio of its own.
        searching = "searching and shrinking" if row.get("shrunk") else "searching"
        group = name if kind == "preset" else searching
        ratios.setdefault(group, []).append(float(row["cpu"]) / float(old[key]["cpu"]))
    for group, found in ratios.items():
        yield f"{group} {median(found):.2f}"


def main(arguments: Sequence[str] | None = None, folder: Path = FOLDER) -> int:
    parser = argparse.ArgumentParser(description="Compare the current code with the reference.")
    parser.add_argument("--presets", default="all", help="names separated by commas, all or none")
    parser.add_argument("--mutants", default="all", help="names separated by commas, all or none")
    parser.add_argument("--seeds", type=int, default=SEEDS, help="seeds per preset or mutant")
    parser.add_argument("--jobs", type=int, default=cpu_count() or 1, help="number of processes")
    parser.add_argument(
        "--write",
        metavar="COMMIT",
        help="replace the reference by the selected runs of the current code, which is COMMIT",
    )
    asked = parser.parse_args(arguments)
    old = {} if asked.write else read(folder)
    known = list(old)
    if asked.write:
        known += [("mutant", name, number) for name in MUTANTS for number in range(SEARCHES)]
        known += [("preset", name, seed) for name in Scenario.names() for seed in seeds_of(name)]
    names = {"mutant": asked.mutants.split(","), "preset": asked.presets.split(",")}
    for kind, listed in names.items():
        valid = dict.fromkeys(key[1] for key in known if key[0] == kind)
        for name in set(listed) - {"all", "none", *valid}:
            parser.error(f"unknown {kind} {name!r}; expected any of {', '.join(valid)}")
    keys = [
        (kind, name, number)
        for kind, name, number in known
        if number < asked.seeds and (name in names[kind] or names[kind] == ["all"])
    ]
    new = measure_all(keys, asked.jobs)
    if asked.write:
        write(folder, asked.write, new)
        return 0
    found = list(differences(old, new))
    lines = [
        f"reference: commit {(folder / 'commit.txt').read_text(encoding='utf-8').strip()}",
        *found,
        f"differences: {len(found)}, in {len(new)} runs and searches",
        "CPU time relative to the reference, in units of bare SimPy timeouts on each machine: "
        + ", ".join(cpu_ratios(old, new)),
    ]
    sys.stdout.write("\n".join(lines) + "\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
