"""Schedules that failed here once: the mistake was ours, and the correct protocol passes them now.

Where a change of the protocol is meant to change what it does, `shrink` writes the file anew.
"""

from pathlib import Path

import pytest

from paxos_des.cluster.run import simulate
from paxos_des.report.failure_text import failure_page
from paxos_des.search.failures import Failure

RIGHT = "multi-paxos"


@pytest.mark.smoke
def test_schedules_that_failed_once_break_no_check() -> None:
    paths = sorted(Path(__file__).parent.glob("*.json"))
    failures = {path.name: Failure.load(path) for path in paths}
    ours = {name: one for name, one in failures.items() if one.scenario.protocol == RIGHT}

    assert ours
    for name, failure in ours.items():
        assert simulate(failure.scenario, schedule=failure.schedule).first_violation is None, (
            failure_page(failure, name)
        )
