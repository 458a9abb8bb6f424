"""Unshrunk failures that a search found once, so that a test does not depend on today's search.

A failure file would also pin the simulator's rules and the protocol's location, so these files keep
only the scenario and the schedule. With `--snapshot-update`, a missing file is searched for.
"""

import json
import lzma
import sys
from hashlib import sha256

from shell import ROOT

from paxos_des import Scenario
from paxos_des.cluster.overrides import read_schedule
from paxos_des.search.failures.failure import MADE_WITH, SHRINKING, Failure
from paxos_des.search.fuzzing.fuzz import fuzz

FOLDER = ROOT / "tests" / "saved"


def saved_failure(scenario, seeds, **options):
    """Return the first failure that `fuzz` found with these arguments. `seeds` is a range."""
    name = "-".join(one.rpartition(":")[2] for one in scenario.protocol.split(","))
    inputs = json.dumps([_keys_of(scenario), seeds.start, options], sort_keys=True)
    file = FOLDER / f"{name}-{sha256(inputs.encode()).hexdigest()[:8]}.json.xz"
    if not file.exists():
        assert "--snapshot-update" in sys.argv, f"{file} is missing: add --snapshot-update"
        report = fuzz(scenario, seeds, max_failures=1, shrink=False, **options)
        assert report.bugs, "the bug is not found"
        _save(report.bugs[0].failure, file)
    saved = json.loads(lzma.decompress(file.read_bytes()))
    varied = Scenario.from_dict(saved["keys"] | {"protocol": scenario.protocol}, where=file.name)
    failure = Failure.of(varied, read_schedule(saved["schedule"]), saved["check"], saved["found"])
    assert failure is not None, f"{file} no longer fails; if that is intended, delete it"
    return failure


def _keys_of(scenario):
    return {key: value for key, value in scenario.to_dict().items() if key != "protocol"}


def _save(failure, file):
    found = {key: one for key, one in failure.found.items() if key not in (MADE_WITH, SHRINKING)}
    saved = {
        "keys": _keys_of(failure.scenario),
        "check": failure.check,
        "found": found,
        "schedule": [override.to_dict() for override in failure.schedule],
    }
    FOLDER.mkdir(exist_ok=True)
    file.write_bytes(lzma.compress(json.dumps(saved).encode()))
