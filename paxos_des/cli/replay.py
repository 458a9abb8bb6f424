"""`paxos-des replay`: run a failure again."""

from pathlib import Path
from shlex import quote
from typing import Any

from paxos_des import __version__
from paxos_des.cli.console import (
    EXIT_CODES,
    Row,
    print_command,
    print_diagram,
    print_json,
    print_table,
    print_text,
    verdict_rows,
)
from paxos_des.cli.files import limited_time, load_failure
from paxos_des.errors import printable
from paxos_des.failure.verdict import Replayed, replay_failure
from paxos_des.report.comparison import comparison
from paxos_des.report.failure_text import options_to_open, variation
from paxos_des.sim.describe import describe


def replay(*, file: Path, compare: bool, bisect: bool, trust: bool, as_json: bool) -> int:
    del bisect  # `main` changes the exit code, also if this is never called
    failure = load_failure(file, trust=trust)
    with limited_time():
        replayed = replay_failure(failure)
        is_compared = compare and replayed.verdict == "violated"
        picture = comparison(replayed.similar or failure) if is_compared else None
    if as_json:
        print_json(_document(file, replayed) | {"comparison": picture})
    else:
        _write(file, replayed)
        if picture is not None:
            print_text("")
            print_diagram(picture)
    return EXIT_CODES[replayed.verdict]


def _document(path: Path, replayed: Replayed) -> dict[str, Any]:
    failure, run = replayed.failure, replayed.run
    unused = () if run is None else run.unused_overrides
    return {
        "file": printable(str(path)),
        "scenario": failure.scenario.name,
        "protocol": failure.scenario.protocol,
        "check": failure.check,
        "verdict": replayed.verdict,
        "reason": replayed.reason,
        "verdicts": {} if run is None else run.verdicts,
        "violations": () if run is None else run.violations,
        "digest": None if run is None else run.digest,
        "same_digest": replayed.has_same_digest,
        "unused_overrides": [{**one.to_dict(), "says": describe(one)} for one in unused],
        "version": __version__,
    }


def _write(path: Path, replayed: Replayed) -> None:
    failure, run = replayed.failure, replayed.run
    print_text(f"{path}: {variation(failure.scenario)}", "")
    rows: list[Row] = [("result", f"{replayed.verdict}: {replayed.reason}")]
    if run is not None:
        if replayed.similar is not None:
            rows.append(("schedule", "that of the file no longer leads to this bug"))
        elif replayed.verdict == "violated":
            same = "the same" if replayed.has_same_digest else "not the same"
            rows.append(("digest", f"{run.digest}, {same} as when the failure was saved"))
        elif replayed.verdict == "unknown":
            rows += [row for row in verdict_rows(run.verdicts) if row[0] not in ("ok", "unknown")]
        rows += [("unused", describe(one)) for one in run.unused_overrides]
    print_table(rows)
    command = quote(str(path)) + options_to_open(failure.scenario.protocol)
    refresh = f"paxos-des shrink {command}"
    if replayed.similar is not None or (run is not None and run.unused_overrides):
        print_text("")
        print_command("To search for the failure again, and write the file anew", refresh)
    elif replayed.verdict == "violated":
        print_text("")
        print_command("To see how it happens", f"paxos-des show {command}")
