"""Asks each tool for its verdict on a row. This must also work with the latest release."""

import io
import warnings
from contextlib import chdir, redirect_stderr, redirect_stdout
from math import isnan
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple
from unittest.mock import patch

from hypothesis import HealthCheck, Phase, given, seed, settings
from verdicts.row import NO_NUMBER

from paxos_des import NotSimulatedError
from paxos_des.cli.main import main
from paxos_des.scenario.keys import parse_setting
from paxos_des.search.failures.fresh_process import FreshProcess
from paxos_des.sweep import sweep
from paxos_des.testing import SafetyViolation, assert_safe, runs, scenarios

PROTOCOLS = Path(__file__).parent / "protocols"
VERDICT_OF_EXIT_CODE = {0: "ok", 1: "violated", 3: "unknown"}


class Outcome(NamedTuple):
    verdict: str
    printed: str = ""
    availability: float | str | None = None  # only of a sweep

    def __str__(self):
        if isinstance(self.availability, float):
            return f"{self.verdict}, {self.availability:.0%}"
        return f"{self.verdict}, {self.availability}" if self.availability else self.verdict


def outcome_of(row, tool):
    with (
        TemporaryDirectory() as scratch,
        chdir(scratch),
        warnings.catch_warnings(action="ignore"),
        # It takes a second to show that a run is the same in another process.
        patch.multiple(FreshProcess, start=lambda _: None, repeat=lambda *_: None),
    ):
        return {"run": _run, "fuzz": _fuzz, "hypothesis": _hypothesis, "sweep": _sweep}[tool](row)


def _run(row):
    return _command(row, "run", "--seed", str(row.seeds.start))


def _fuzz(row):
    seeds = f"{row.seeds.start}:{row.seeds.stop}"
    return _command(row, "fuzz", "--seeds", seeds, "--jobs", "1", "-x", "--no-shrink")


def _command(row, name, *options):
    arguments = [name, *_scenario(row), "--protocol", _located(row.protocol), *options]
    for key in row.keys:
        arguments += ["--set", key]
    for kind in row.ignore:
        arguments += ["--ignore", kind]
    printed = io.StringIO()
    with redirect_stdout(printed), redirect_stderr(printed):
        code = main(arguments)
    return Outcome(VERDICT_OF_EXIT_CODE.get(code, f"exit code {code}"), printed.getvalue())


def _hypothesis(row):
    if row.scenario is None:
        strategy = runs(scenarios(**_keywords(row)), ignore=row.ignore)
    else:
        strategy = runs(*_scenario(row), ignore=row.ignore, **_keywords(row))

    @seed(row.seeds.start)
    @settings(
        max_examples=len(row.seeds),
        phases=[Phase.generate],
        database=None,
        deadline=None,
        report_multiple_bugs=False,
        suppress_health_check=list(HealthCheck),
    )
    @given(strategy)
    def test(run):
        assert_safe(run)

    try:
        with redirect_stdout(io.StringIO()):
            test()
    except SafetyViolation as error:
        return Outcome("violated", str(error))
    except NotSimulatedError as error:
        return Outcome("unknown", str(error))
    return Outcome("ok")


def _sweep(row):
    keys = {"horizon": "2s"} | _keywords(row)
    table = sweep({}, *_scenario(row), replications=1, diagnose=False, ignore=row.ignore, **keys)
    availability = float(table["availability"].astype(float)[0])
    shown = NO_NUMBER if isnan(availability) else availability
    return Outcome(table.attrs["verdict"], str(table.attrs), shown)


def _keywords(row):
    keywords = {"protocol": _located(row.protocol)}
    return keywords | dict(map(parse_setting, row.keys))


def _scenario(row):
    return [] if row.scenario is None else [_located(row.scenario)]


def _located(name):
    is_file = (PROTOCOLS / name.partition(":")[0]).is_file()
    return str(PROTOCOLS / name) if is_file else name
