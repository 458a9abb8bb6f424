"""Saves a run that violates a check as a failure file, without shrinking it.

A failure file names one check, and its replay stops when that check is violated. If a run violates
several checks, the file names the first that does not cut the replay short.

With `simulate(stop_at=…)`, a run can continue past all its violations. Its replay still stops at a
violation, so the two digests differ.

Directories are created and the file is overwritten as needed. If the run violates no check,
`Run.save` raises an InputError, whereas `run --save` prints a command to reproduce the run and
keeps its usual exit code.
"""

from pathlib import Path

from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.run import Run
from paxos_des.search.failures.edits import with_code
from paxos_des.search.failures.failure import Failure, note_on_checks, with_order
from paxos_des.search.failures.saved_scenario import protocol_for
from paxos_des.search.failures.searched import note_on_lasts
from paxos_des.search.failures.size_limits import check_size
from paxos_des.support.file_formats import BYTES_MAX
from paxos_des.support.files import (
    format_json,
    reject_file,
    reject_os_errors,
    short_path,
    write_text,
)


def save_run(run: Run, path: Path) -> None:
    """Write a run to a failure file that `replay` opens, or raise a FailureError."""
    where = f"cannot save {short_path(path)}"
    with quiet_nodes():  # they have printed everything in the run itself
        failure = _failure_of(run, where)
        check_size(failure.scenario, where, failure.schedule)
        document = with_order(failure).to_dict()
    # Only the text gets the other name: a scenario with it would import the protocol again.
    protocol = protocol_for(path.resolve().parent, run.scenario.protocol)
    text = format_json(with_code(document, {"protocol": protocol}))
    if (size := len(text.encode())) > BYTES_MAX:
        problem = f"a failure file has at most {BYTES_MAX:,} bytes, and this run needs {size:,}"
        reject_file(where, f"{problem} (a run with fewer requests needs less)")
    with reject_os_errors(where):
        path.parent.mkdir(parents=True, exist_ok=True)
    write_text(path, text)


def _failure_of(run: Run, where: str) -> Failure:
    """Return the failure of the first violation whose replay is this very run.

    A replay has only one check, so it ends elsewhere if another check has ended the run. If every
    replay ends elsewhere, return the first that has its violation.
    """
    if run.first_violation is None:
        problem = f"only a run that violates a check can be saved, and this one is {run.verdict}"
        reject_file(where, f"{problem}. To reproduce it, call {run!r}")
    check_size(run.scenario, where)
    found = ({} if run.seed is None else {"seed": run.seed}) | note_on_checks(run._selected)
    found |= note_on_lasts(run.scenario)
    others = []
    for violation in run._violations:
        failure = Failure.of(run.scenario, run.schedule, violation.check, found)
        if failure is None or failure.message != violation.message:
            continue
        if run.digest in (None, failure.digest):
            return failure
        others.append(failure)
    if not others:
        problem = "a failure file holds only a scenario and a schedule, which do not reproduce"
        reject_file(where, f"{problem} this violation. To reproduce it, call {run!r}")
    return others[0]
