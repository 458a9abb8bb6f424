"""Remembers the result of each seed of a search, so that its failures share that work.

Each replay repeats a failing seed itself, and reads only as many seeds as it would have run, so a
verdict does not depend on the order of the replays.
"""

import os
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from paxos_des.scenario.user_code import hashes_of
from paxos_des.support.diagnostics import Diagnostic, current_reporter
from paxos_des.workers.fingerprint import hashes_of_packages
from paxos_des.workers.shipment import fingerprint_of
lazy from paxos_des.search.fuzzing.worker import FuzzConfig

SEARCHES_MAX = 32
"""A long session keeps only this many searches, the latest ones."""


class SeedResult(NamedTuple):
    """What a replay needs to know of a seed, unless it has to repeat its run."""

    events: int
    reached: frozenset[str]
    diagnostics: tuple[Diagnostic, ...]
    has_met_deadline: bool
    never_ran: frozenset[str]  # see `Chunk`
    violated: str | None  # the check
    is_stall: bool  # it has missed a deadline that the search has added
    is_runaway: bool


type Shared = dict[str, dict[int, SeedResult]]
SHARED: Shared = {}
"""By search and seed. A command that judges each file in its own process passes this along."""


def shared_results(search: FuzzConfig) -> dict[int, SeedResult]:
    """Return the results that a search has had with this code, data and environment. The caller
    adds its own.
    """
    if (key := _key_of(search)) is None:
        return {}
    results = SHARED[key] = SHARED.pop(key, {})
    while len(SHARED) > SEARCHES_MAX:
        del SHARED[next(iter(SHARED))]
    return results


def _key_of(search: FuzzConfig) -> str | None:
    """Return a hash of all that the runs depend on; None if a package has just been edited."""
    scenario = search.scenario
    code = fingerprint_of([scenario.protocol])  # also the values of the globals that it reads
    packages = hashes_of_packages(code.packages)
    if None in packages.values():
        return None
    files = (getattr(module, "__file__", None) for module in code.modules.values())
    folders = {Path(file).parent for file in files if file}
    environment = {name: one for name, one in os.environ.items() if name != "PYTEST_CURRENT_TEST"}
    parts = (
        (search.strategy, search.is_default, search.checks, search.seeks_stalls),
        (search.first_seed, search.longest_fault_us),
        (scenario.to_full_dict(), sorted(scenario.given_keys)),
        (code.digest, packages, _data_in(folders, scenario.protocol)),
        (Path.cwd(), sorted(environment.items()), sorted(current_reporter().policy.ignored)),
    )
    return sha256(ascii(parts).encode()).hexdigest()


def _data_in(folders: set[Path], protocol: str) -> dict[Path, str]:
    """Hash the data files next to the code: those whose edit also makes `fuzz` start over."""
    hashes = {}
    for file in map(Path, hashes_of(protocol)):
        if file.parent in folders and file.suffix != ".py" and file.is_file():
            hashes[file] = sha256(file.read_bytes()).hexdigest()
    return hashes
