"""Measure the shrinker on a corpus of failures: see README.md.

Tune with `--first-seed` 0, 1,000,000 … 5,000,000, and evaluate on a different seed. Any change
sends the shrinker down a different path, often halving or doubling its work, so a single case says
little.

Compare two versions only on the same failures, because their searches find different ones. Run the
older version first, and give both the same `--corpus`.

A pass is kept only if removing it (`--without`, or `--each` for several in turn) worsens the corpus
or a case in `tests/search`. Those tests cover what the corpus lacks: more stalls, a very busy run
for `events` (`busy_failure` in `test_timed_script.py`), long scripts for `script`
(`test_long_scripts.py`), and cases that need `short runs` and `other seeds` (`test_shrinking.py`)
or `crashes` (`test_removable.py`). The `numbers` pass simplifies the scenario without changing the
size.
"""
# ruff: noqa: T201 - a script prints

import argparse
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

from experiments.children import in_a_child
from paxos_des.search.failures import Failure
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.search.fuzzing.worker import shrink_within_budget
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle, ShrinkPass


class Case(NamedTuple):
    arguments: str  # of `paxos-des fuzz`
    fix: dict[str, Any] | None = {"protocol": "multi-paxos"}  # noqa: RUF012 - never changed


def own(bug: str, twin: str, more: str = "") -> Case:
    return Case(f"--protocol {bug} {more}", {"protocol": twin})


RAFT, MISTAKES = "experiments/raft/raft.py:Raft", "experiments/raft/mistakes.py"
MEMBERS, OWN = "experiments/raft/membership.py", "experiments/shrinking/protocols.py"
CAS, LWT = "experiments/time_to_failure/caspaxos.py", "experiments/time_to_failure/lwt.py"
VR = "experiments/viewstamped/vr.py:Replica"
EPAXOS = "--protocol experiments/epaxos/epaxos.py:EPaxos --set params.bug"
USERS = "experiments/own_protocols"
CASES = {
    "own-caspaxos": own(f"{USERS}/caspaxos.py:NoNextPromise", f"{USERS}/caspaxos.py:Replica"),
    "own-fast": own(f"{USERS}/fast_paxos.py:FastMajority", f"{USERS}/fast_paxos.py:Member"),
    "own-mencius": own(f"{USERS}/mencius.py:RevokesWithoutVote", f"{USERS}/mencius.py:Site"),
    "own-raft": own(f"{USERS}/raft.py:CommitsOldTerm", f"{USERS}/raft.py:Server"),
    "duel": Case("duel --protocol accept-below-promise"),
    "across-ballots": Case("counts-votes-across-ballots"),
    "volatile-vote": Case("volatile-vote"),
    "crashes": Case("crashes --protocol volatile-promise"),
    "everything": Case("everything --protocol ignores-reported-votes"),
    "small-log": Case("small-log --protocol sessions-not-in-snapshot"),
    "no-nack": Case("sends-no-nack"),
    "reconfigure": Case("reconfigure --protocol old-quorum-dropped-early"),
    "raft-vote": own(f"{MISTAKES}:ForgottenVote", RAFT),
    "raft-truncation": own(f"{MISTAKES}:StaleTruncation", RAFT),
    "raft-old-term": own(f"{MISTAKES}:OldTermCommitted", RAFT),
    "raft-members": own(f"{MEMBERS}:EarlyChange", f"{MEMBERS}:Membership", "--set nodes=5"),
    "epaxos-ballot": Case(f"{EPAXOS}=one-ballot", {"params": {"bug": ""}}),
    "epaxos-quorum": Case(f"{EPAXOS}=small-fast-quorum --set nodes=5", {"params": {"bug": ""}}),
    "cas-retry": own(f"{CAS}:RetryAppliesTwice", f"{CAS}:CasPaxos"),
    "lwt-repair": own(f"{LWT}:NoCommitRepair", f"{LWT}:Lwt", "--set client_retries=off"),
    "lwt-retry": own(f"{LWT}:RetriesOwnProposal", f"{LWT}:Lwt", "--set client_retries=off"),
    "at-the-end": own(f"{OWN}:QuietAfterRestart", f"{OWN}:Gossip", "--set liveness_deadline=5s"),
    "vr-lost-answer": own(f"{OWN}:AcknowledgesOnce", VR, "lasting"),
    "vr-left-behind": own(f"{OWN}:NeverCatchesUp", VR, "lasting"),
    "long-run": Case("experiments/shrinking/long-run.toml", {"protocol": f"{OWN}:Counter"}),
    "old-retry": own(f"{OWN}:ExpiringSessions", f"{OWN}:Sessions", "--set drop=0.4"),
    "pysyncobj": Case("experiments/pysyncobj/snapshots.toml", None),  # the bug is in the library
}
COLUMNS = ("CPU-s", "events", "found", "shrunk", "run")
PASS_COLUMNS = ("failures", "events", "ev. w/o", "size", "size w/o")
SEEDS, FIND_S = 100_000, 300


def found_failure(name: str, first_seed: int, corpus: Path) -> Failure:
    """Return the first failure of a case. It is searched only if the corpus does not have it."""
    folder = corpus / f"{name}-{first_seed}"
    if not any(folder.glob("*.json")):
        command = (
            f"-m paxos_des fuzz {CASES[name].arguments} --seeds {first_seed}:{first_seed + SEEDS}"
            f" --max-seconds {FIND_S} --jobs 1 --max-failures 1 --no-shrink --out"
        )
        words = [sys.executable, *command.split(), str(folder)]
        search = subprocess.run(words, capture_output=True, text=True, check=False)  # noqa: S603 - our own command
        if not any(folder.glob("*.json")):
            sys.exit(f"{name}: no failure was found\n{search.stderr}")
    return Failure.load(next(folder.glob("*.json")), trust=True)


def size_of(failure: Failure) -> int:
    return len(failure.schedule) + len(failure.scenario.faults)


def fixed(failure: Failure, keys: dict[str, Any]) -> Failure:
    original = failure.original and fixed(failure.original, keys)
    return replace(failure, scenario=failure.scenario.replace(**keys), original=original)


def measure(failure: Failure, without: Collection[str]) -> tuple[Failure, float, Counter[str]]:
    """Shrink a failure as `fuzz` does. Also return the CPU time, and the events of each pass."""
    run_pass = Oracle.run_pass

    def unless_left_out(
        oracle: Oracle, name: str, function: ShrinkPass, failing: FailingSchedule, *rest: float
    ) -> FailingSchedule:
        return failing if name in without else run_pass(oracle, name, function, failing, *rest)

    with patch.object(Oracle, "run_pass", unless_left_out):
        began_s = time.process_time()
        shrunk = shrink_within_budget(failure)[1]
    events = Counter({name: one.events for name, one in shrunk.statistics.items()})
    return shrunk.failure, time.process_time() - began_s, events


def measure_case(
    name: str, options: argparse.Namespace
) -> tuple[tuple[float, ...], Counter[str], list[str]]:
    """Return a case's table row, the events of each pass, and the verdicts of its replays."""
    failure, fix = found_failure(name, options.first_seed, options.corpus), CASES[name].fix
    small, cpu_s, events = measure(failure, options.without)
    row = cpu_s, events.total(), size_of(failure), size_of(small), small.replay().stats.events
    replayed = (small, fixed(small, fix)) if fix else (small,)
    return row, events, [replay_failure(one).verdict for one in replayed]


def show(name: str, row: Collection[float], *verdicts: str) -> None:
    cells = (f"{one:10,.{int(isinstance(one, float))}f}" for one in row)
    print(f"{name:18}", *cells, "", *verdicts, flush=True)


def measure_passes(case: str, options: argparse.Namespace) -> dict[str, tuple[int, ...]]:
    """Return a row of `PASS_COLUMNS` for each requested pass that a case uses."""
    failure = found_failure(case, options.first_seed, options.corpus)
    small, _, events = measure(failure, ())
    rows: dict[str, tuple[int, ...]] = {}
    for name in options.each:
        if events[name]:
            other, _, other_events = measure(failure, [name])
            rows[name] = 1, events.total(), other_events.total(), size_of(small), size_of(other)
    return rows


def leave_out_each_pass(cases: Iterable[str], options: argparse.Namespace) -> None:
    """Print the events and the sizes of the failures that use a pass, with it and without it."""
    totals: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for case in cases:
        for name, row in in_a_child(partial(measure_passes, case, options)).items():
            totals[name].update(dict(zip(PASS_COLUMNS, row, strict=True)))
    print(f"{'':18}", *(f"{one:>10}" for one in PASS_COLUMNS))
    for name, total in sorted(totals.items()):
        show(name, [total[column] for column in PASS_COLUMNS])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help=f"default: all of {', '.join(CASES)}")
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--corpus", type=Path, default=Path(".cache/corpus"))
    parser.add_argument("--without", action="append", default=[], metavar="PASS")
    parser.add_argument("--each", nargs="+", metavar="PASS", help="leave out these passes in turn")
    options = parser.parse_args()
    if unknown := set(options.names) - set(CASES):
        parser.error(f"unknown case {min(unknown)!r}")
    names = options.names or CASES
    if options.each:
        leave_out_each_pass(names, options)
        return
    print(f"{'':18}", *(f"{one:>10}" for one in COLUMNS), " replay, and with the fix")
    rows, passes, is_right = [], Counter[str](), True
    for name in names:
        # Two protocols are in files named raft.py, and one process cannot import both.
        row, events, verdicts = in_a_child(partial(measure_case, name, options))
        rows.append(row)
        passes += events
        is_right &= verdicts == ["violated", "ok"][: len(verdicts)]
        show(name, rows[-1], *verdicts)
    show("total", [sum(column) for column in zip(*rows, strict=True)])
    print("\nevents of each pass")
    for name, count in passes.most_common():
        show(name, [count])
    sys.exit(not is_right)


if __name__ == "__main__":
    main()
