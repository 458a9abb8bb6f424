"""`paxos-des explore`: try every schedule of a small scope."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from paxos_des.cli.console import (
    EXIT_CODES,
    Progress,
    print_command,
    print_json,
    print_table,
    print_text,
)
from paxos_des.cli.diagnostics import print_strict, strict_key
from paxos_des.cli.files import page_beside, save_with_test, scenario_of
from paxos_des.cli.outputs import saving
from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.search.exploring import explore as search
from paxos_des.search.failures import Failure
from paxos_des.search.failures.free_files import file_stem, save_in_free_file
from paxos_des.search.failures.shell_commands import replay_as_found
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.support.diagnostics import current_reporter

TELL_EVERY_S = 5
SHRINK_RUNS = 2_000


class _StateCount:
    """Reports the progress of a search, whose count of states restarts with each round."""

    def __init__(self) -> None:
        self._line = Progress("states")
        self._states, self._has_restarted = 0, False

    def show(self, states: int) -> None:
        self._has_restarted |= states < self._states
        self._states = states
        text = f"{states:,} states"
        if self._has_restarted:
            text += " in this round (the search starts over when it finds more events to try)"
        self._line.tell_every(TELL_EVERY_S, text)


@quiet_nodes(keeps_breakpoints=True)
def explore(
    *,
    scenario: str | None,
    settings: Sequence[str],
    protocol: str | None,
    out: Path | None,
    as_json: bool,
    **limits: Any,  # noqa: ANN401 - the other arguments of the search
) -> int:
    wanted = scenario_of(scenario, settings, protocol)
    is_set = any(one.partition("=")[0].strip() == "requests" for one in settings)
    requests = wanted.requests if is_set else None
    found = search(wanted, requests=requests, on_progress=_StateCount().show, **limits)
    judged = current_reporter().judge(found.verdict)
    file: Path | None = None
    failure: Failure | None = None

    def save(folder: Path) -> None:
        nonlocal file, failure
        assert found.failure is not None
        folder.mkdir(parents=True, exist_ok=True)
        failure = shrink(found.failure, runs_max=SHRINK_RUNS).failure
        file = save_in_free_file(failure, folder / f"{file_stem(failure)}.json", save_with_test)

    with saving({save: None if found.failure is None else out}, as_json=as_json):
        if as_json:
            names = "verdict", "reason", "complete", "states", "steps"
            document = {name: getattr(found, name) for name in names}
            document |= {"scope": str(found.scope), "not_covered": found.scope.not_covered}
            print_json(document | {"failure": file and str(file)} | strict_key(judged))
        else:
            extent = "complete" if found.complete else "not complete"
            print_table(
                [
                    (found.verdict, found.reason),
                    ("scope", str(found.scope)),
                    ("states", f"{found.states:,}, {extent}"),
                    ("not covered", "; ".join(found.scope.not_covered)),
                    *((f"event {number}", step) for number, step in enumerate(found.steps, 1)),
                ]
            )
    page = page_beside(failure, file) if failure and file else None
    if as_json:
        return EXIT_CODES[judged.verdict]
    if failure and file:
        if page:
            print_text(f"To see how it happens, open {page} in a browser.")
        print_command("To replay it", replay_as_found(failure, file))
    elif found.failure is not None:
        print_text("To save this counterexample with an HTML report, add --out DIR.")
    elif found.verdict == "violated":
        print_text("The simulator could not reproduce these events, so there is no failure file.")
    print_strict(judged)
    return EXIT_CODES[judged.verdict]
