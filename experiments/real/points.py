"""Reads a sweep's plan and options as `paxos-des sweep` does."""

import sys
from collections.abc import Sequence
from contextlib import redirect_stdout
from pathlib import Path

from experiments.real.refusals import require_supported
from paxos_des.cli.sweep import _arguments
from paxos_des.support.diagnostics import reporting
from paxos_des.sweep.measured_time import planned_points
from paxos_des.sweep.plan import SETTINGS, Point, Settings


def read_points(
    plan: Path | None,
    *,
    protocol: str | None = None,
    scenario: str | None = None,
    vary: Sequence[str] = (),
    settings: Sequence[str] = (),
) -> tuple[list[Point], Settings]:
    """Return the points of a sweep and its settings, or raise an InputError if any cannot run."""
    with reporting(is_silent=True), redirect_stdout(sys.stderr):  # importing a file may print
        wanted, _ = _arguments(plan, vary, scenario, ["disks=on", *settings], protocol)
        given = {key: value for key, value in wanted.items() if key in SETTINGS}
        points, _, sweep_settings = planned_points(wanted["vary"], wanted["scenario"], given)
    for point in points:
        require_supported(point.scenario)
    return points, sweep_settings
