"""A pytest plugin: with `--jobs N`, each test file gets its own process, N at a time.

Loading a protocol and hosting a library change the process permanently, and both inspect whatever
else it has imported. pytest-xdist and pytest-forked import every test file first, so they cannot
keep files apart. This plugin forks before collection, and each child is an ordinary pytest session
for one file. Forking only saves the time that it takes to import `conftest.py`.

It also reports what the tests cost, and enforces the budget in `costs.py`.
"""

import json
import math
import os
import re
import shlex
import sys
import time
from collections import Counter
from pathlib import Path
from random import Random
from tempfile import TemporaryFile

import costs
import pytest

VARIABLES = [
    f"{name}={os.environ[name]}"
    for name in ("PYTHONHASHSEED", "START_METHOD", "FULL_SIZE")
    if name in os.environ
]
"""The part of the environment that is needed to reproduce a failure."""


def pytest_addoption(parser):
    parser.addoption("--jobs", type=int, help="run each file in its own process, this many at once")
    parser.addoption("--shuffle", type=int, metavar="SEED", help="with --jobs: shuffle the files")
    parser.addoption(
        "--budget", action="store_true",
        help=f"fail if a test function takes more than {costs.BUDGET_S} CPU-seconds",
    )  # fmt: skip


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config):
    """Return the exit code in the parent. In a child, return None, so that pytest continues."""
    if config.option.budget and config.option.jobs is None:
        config.option.jobs = 1
        config.option.markexpr = config.option.markexpr or "not quality and not nightly"
    if config.option.jobs is None or config.option.collectonly:
        return None
    if config.option.jobs < 1:
        message = f"--jobs: expected at least 1, got {config.option.jobs}"
        raise pytest.UsageError(message)
    if config.option.xmlpath:
        message = "--jobs cannot be used with --junitxml: each file would overwrite the report"
        raise pytest.UsageError(message)
    # `Results` reads each child's summary line.
    config.option.color, config.option.verbose = "no", max(config.option.verbose, -1)
    capture = config.pluginmanager.getplugin("capturemanager")
    capture.stop_global_capturing()  # the children would share its files
    costs.adopt_orphans()
    waiting, running, results = _test_files(config), {}, Results(config)
    while waiting or running:
        if waiting and len(running) < config.option.jobs:
            file, output = waiting.pop(0), TemporaryFile()  # noqa: SIM115 - closed below
            measured = TemporaryFile("w+")  # noqa: SIM115 - likewise
            if (pid := os.fork()) == 0:
                os.dup2(output.fileno(), 1)
                os.dup2(output.fileno(), 2)
                output.close()
                for _, other_output, other_measured in running.values():
                    other_output.close()
                    other_measured.close()
                _measure(config, measured)
                capture.start_global_capturing()
                capture.suspend_global_capture()
                config.args = [file]
                return None
            running[pid] = file, output, measured
        else:
            pid, status = os.wait()
            if pid in running:  # any other is an orphan
                file, output, measured = running.pop(pid)
                printed = _read(output).decode(errors="replace")
                rows = json.loads(_read(measured) or "[]")
                code = os.waitstatus_to_exitcode(status)
                results.add(file, code, printed, [costs.Cost(*row) for row in rows])
    return results.finish()


def _measure(config, file):
    """Write the costs of this session's functions to a file when it ends."""
    meter = costs.Meter()
    config.pluginmanager.register(meter)

    def write():
        with file:
            json.dump(meter.costs(), file)

    config.add_cleanup(write)


def _read(file):
    with file:
        file.seek(0)
        return file.read()


def _test_files(config):
    ignored = [Path(path).resolve() for path in config.option.ignore or ()]
    files = []
    for path in map(Path, config.args):
        for file in path.rglob("test_*.py") if path.is_dir() else [path]:
            if not any(map(file.resolve().is_relative_to, ignored)):
                files.append(str(file))  # noqa: PERF401 - plainer than a nested comprehension
    files = sorted(set(files), key=_longest_first)
    if config.option.shuffle is not None:
        Random(config.option.shuffle).shuffle(files)  # noqa: S311
    return files


def _longest_first(file):
    """The budget limits a file's time by its number of functions, unless some are exempt."""
    source = Path(file).read_bytes() if Path(file).is_file() else b""
    is_exempt = f"mark.{costs.EXEMPT}".encode() in source
    return not is_exempt, is_exempt and file.count(os.sep), -source.count(b"def test_"), file


class Results:
    """Prints each file's result as it arrives, and at the end the commands that repeat failures."""

    def __init__(self, config):
        self._command = [*VARIABLES, os.path.relpath(sys.executable), "-m", "pytest"]
        for flag, value in (("-m", config.option.markexpr), ("-k", config.option.keyword)):
            if value:
                self._command += [flag, value]
        self._counts = Counter()
        self._failed = []
        self._costs = []
        self._limit_s = costs.BUDGET_S if config.option.budget else math.inf
        self._began = time.monotonic()

    def add(self, file, code, printed, measured):
        self._costs += measured
        summaries = re.findall(r"(?m)^[= ]*((?:\d+ \w|no tests ran).* in [\d.]+s)", printed)
        summary = summaries[-1] if summaries else f"ended early with exit code {code}"
        if code not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED) or not summaries:
            self._failed.append(file)
            _say(f"\n{file}\n{printed}")
        elif code == pytest.ExitCode.NO_TESTS_COLLECTED and "skipped" not in summary:
            return
        for count, outcome in re.findall(r"(\d+) (x?passed|x?failed|error|skipped)", summary):
            self._counts[outcome] += int(count)
        if not summaries:
            self._counts["crashed"] += 1
        cpu = f"{sum(cost.seconds for cost in measured):.1f} CPU-s"
        _say(f"{'FAILED ' if file in self._failed else ''}{file}: {summary}, {cpu}")

    def finish(self):
        for line in costs.report(self._costs):
            _say(line)
        _say(f"total: {costs.cpu_seconds():.0f} CPU-s in {time.monotonic() - self._began:.0f} s")
        too_slow = costs.over(self._costs, self._limit_s)
        for cost in too_slow:
            self._counts["too slow"] += 1
            _say(
                f"FAILED {cost.function}: it took {cost.budgeted_seconds:.1f} CPU-seconds, and "
                f"the budget is {costs.BUDGET_S} (see 'Add a test' in CONTRIBUTING.md)"
            )
        for file in sorted(self._failed):
            _say(f"FAILED; to repeat it: {shlex.join([*self._command, file])}")
        _say(", ".join(f"{count} {name}" for name, count in self._counts.items()) or "no tests ran")
        if self._failed or too_slow:
            return pytest.ExitCode.TESTS_FAILED
        return pytest.ExitCode.OK if self._counts else pytest.ExitCode.NO_TESTS_COLLECTED


def _say(text):
    print(text, flush=True)  # noqa: T201 - flushed, or the next child would print it again
