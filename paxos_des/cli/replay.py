"""`paxos-des replay`: run a failure again."""

from dataclasses import replace
from pathlib import Path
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
from paxos_des.cli.files import limited_time, rows_of_changes
from paxos_des.cli.what_if import Notes, WhatIf, moved_overrides
from paxos_des.cluster.narrator import Narrator
from paxos_des.errors import InputError, printable
from paxos_des.report.comparison import comparison
from paxos_des.report.failure_text import ITEMS_MAX, variation
from paxos_des.search.failures import Failure, is_same_bug, shell_commands
from paxos_des.search.failures.shell_commands import file_command, replay_as_found
from paxos_des.search.failures.verdict import Replayed, replay_failure

_BEFORE_SHRINKING = "this is the run before shrinking"


def replay(
    *,
    file: Path,
    as_found: bool,
    compare: bool,
    bisect: bool,
    trust: bool,
    as_json: bool,
    **options: Any,  # noqa: ANN401 - those of WhatIf
) -> int:
    del bisect  # `main` changes the exit code, also if this is never called
    what_if = WhatIf(**options)
    if as_found and what_if.without:
        message = "--without counts the overrides of the shrunk run: leave out --as-found"
        raise InputError(message)
    failure = what_if.load(file, trust=trust)
    with limited_time():
        found = shell_commands.as_found(failure) if as_found and what_if.exact else None
        chosen, notes, _ = what_if.apply(found or failure)
        note = None if found is None else _BEFORE_SHRINKING
        if as_found and found is None:
            chosen, note = _before_shrinking(chosen)
        replayed = replay_failure(chosen)
        notes += [] if replayed.run is None else moved_overrides(chosen, replayed.run)
        is_compared = compare and replayed.verdict == "violated"
        picture = comparison(replayed.similar or chosen) if is_compared else None
    if as_json:
        more = {"as_found": note, "command": replay_as_found(failure, file)}
        said = [": ".join(one) for one in notes]
        print_json(_document(file, replayed) | {"comparison": picture, "notes": said, **more})
    else:
        _write(file, replayed, notes if note is None else [("as found", note), *notes], what_if)
        _write_next_step(file, replayed, what_if, is_as_found=as_found)
        if picture is not None:
            print_text("")
            print_diagram(picture)
    return EXIT_CODES[replayed.verdict]


def _before_shrinking(failure: Failure) -> tuple[Failure, str]:
    """Return what `--as-found` replays, and a sentence about it. After a fix, the run as it was
    found need not use all its overrides, so the verdict is that of the whole file.
    """
    found = shell_commands.as_found(failure)
    if found is None:
        return failure, "the file keeps no separate run as it was found, so this is its own one"
    if not is_same_bug(found.replay("nothing").first_violation, found):
        return failure, "that run no longer has this bug, so this is the result of the whole file"
    return found, _BEFORE_SHRINKING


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
        "violated_in_other_run": replayed.similar is not None,
        "verdicts": {} if run is None else run.verdicts,
        "violations": () if run is None else run.violations,
        "digest": None if run is None else run.digest,
        "same_digest": replayed.has_same_digest,
        "changed": replayed.changed,
        "unused_overrides": [
            {**one.to_dict(), "says": Narrator(failure.scenario).describe(one)} for one in unused
        ],
        "version": __version__,
    }


def _write(path: Path, replayed: Replayed, notes: Notes, what_if: WhatIf) -> None:
    failure, run = replayed.failure, replayed.run
    print_text(f"{path}: {variation(failure.scenario)}", "")
    rows: list[Row] = [("result", f"{replayed.verdict}: {replayed.reason}"), *notes]
    if run is not None:
        if replayed.similar is not None:
            rows.append(("schedule", "that of the file no longer leads to this bug"))
            other = replace(replayed.similar, original=failure)
            rows += rows_of_changes("that run has", other.scenario_changes)
        elif replayed.verdict == "violated":
            same = "the same" if replayed.has_same_digest else "not the same"
            rows.append(("digest", f"{run.digest}, {same} as when the failure was saved"))
        elif replayed.verdict == "unknown":
            rows += [row for row in verdict_rows(run.verdicts) if row[0] not in ("ok", "unknown")]
        describe = Narrator(failure.scenario).describe
        rows += [("unused", describe(one)) for one in run.unused_overrides[:ITEMS_MAX]]
    is_asked = what_if.changes or (failure.is_edited and not what_if.exact)
    print_table(rows if is_asked and not replayed.changed else [*rows, *_changes(replayed)])


def _write_next_step(path: Path, replayed: Replayed, what_if: WhatIf, *, is_as_found: bool) -> None:
    failure, run = replayed.failure, replayed.run
    protocol = failure.scenario.protocol
    is_unfit = replayed.verdict == "unknown" and run is not None and run.unused_overrides
    if replayed.similar is not None or is_unfit:
        if not (what_if.changes or failure.is_edited):
            print_text("")
            refresh = file_command("shrink", path, protocol)
            print_command("To search for the failure again, and write the file anew", refresh)
    elif replayed.verdict == "violated":
        print_text("")
        print_command("To see how it happens", file_command("show", path, protocol, *what_if.words))
        if not (is_as_found or what_if.changes) and shell_commands.as_found(failure) is not None:
            print_command("To repeat it as it was found", replay_as_found(failure, path))
    elif failure.is_edited and run is not None and not is_as_found:
        print_text("")
        print_command("To see this run", file_command("show", path, protocol, *what_if.words))


def _changes(replayed: Replayed) -> list[Row]:
    """Return a row with what has changed, if the replay differs from the run that was saved."""
    if replayed.verdict == "violated" and replayed.has_same_digest:
        return []
    if changed := replayed.changed:
        return [("changed", "; ".join(changed))]
    if changed is not None:
        return [("changed", "nothing that the failure has recorded")]
    is_puzzling = replayed.verdict == "violated" and replayed.similar is None
    return [("changed", "not known: the failure does not say what made it")] * is_puzzling
