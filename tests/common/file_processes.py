"""A pytest plugin: with `--jobs N`, each test file gets its own process, N at a time.

Loading a protocol and hosting a library change the process permanently, and both inspect whatever
else it has imported. pytest-xdist and pytest-forked import every test file first, so they cannot
keep files apart. This plugin forks before collection, and each child is an ordinary pytest session
for one file. Forking only saves the time that it takes to import `conftest.py`.
"""

import os
import re
import shlex
import sys
from collections import Counter
from pathlib import Path
from random import Random
from tempfile import TemporaryFile

import pytest

VARIABLES = [
    f"{name}={os.environ[name]}"
    for name in ("PYTHONHASHSEED", "START_METHOD", "FULL_SIZE", "COMPARE_SEED")
    if name in os.environ
]
"""The part of the environment that is needed to reproduce a failure."""


def pytest_addoption(parser):
    parser.addoption("--jobs", type=int, help="run each file in its own process, this many at once")
    parser.addoption("--shuffle", type=int, metavar="SEED", help="with --jobs: shuffle the files")


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main(config):
    """Return the exit code in the parent. In a child, return None, so that pytest continues."""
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
    waiting, running, results = _test_files(config), {}, Results(config)
    while waiting or running:
        if waiting and len(running) < config.option.jobs:
            file, output = waiting.pop(0), TemporaryFile()  # noqa: SIM115 - closed below
            if (pid := os.fork()) == 0:
                os.dup2(output.fileno(), 1)
                os.dup2(output.fileno(), 2)
                for _, inherited in (*running.values(), (file, output)):
                    inherited.close()
                capture.start_global_capturing()
                capture.suspend_global_capture()
                config.args = [file]
                return None
            running[pid] = file, output
        else:
            pid, status = os.wait()
            file, output = running.pop(pid)
            with output:
                output.seek(0)
                printed = output.read().decode(errors="replace")
            results.add(file, os.waitstatus_to_exitcode(status), printed)
    return results.finish()


def _test_files(config):
    ignored = [Path(path).resolve() for path in config.option.ignore or ()]
    files = []
    for path in map(Path, config.args):
        for file in path.rglob("test_*.py") if path.is_dir() else [path]:
            if not any(map(file.resolve().is_relative_to, ignored)):
                files.append(str(file))  # noqa: PERF401 - plainer than a nested comprehension
    # Tests of the whole system are at the top and take longest, so they start first.
    files = sorted(set(files), key=lambda file: (file.count(os.sep), file))
    if config.option.shuffle is not None:
        Random(config.option.shuffle).shuffle(files)  # noqa: S311
    return files


class Results:
    """Prints each file's result as it arrives, and at the end the commands that repeat failures."""

    def __init__(self, config):
        self._command = [*VARIABLES, os.path.relpath(sys.executable), "-m", "pytest"]
        for flag, value in (("-m", config.option.markexpr), ("-k", config.option.keyword)):
            if value:
                self._command += [flag, value]
        self._counts = Counter()
        self._failed = []

    def add(self, file, code, printed):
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
        _say(f"{'FAILED ' if file in self._failed else ''}{file}: {summary}")

    def finish(self):
        for file in sorted(self._failed):
            _say(f"FAILED; to repeat it: {shlex.join([*self._command, file])}")
        _say(", ".join(f"{count} {name}" for name, count in self._counts.items()) or "no tests ran")
        if self._failed:
            return pytest.ExitCode.TESTS_FAILED
        return pytest.ExitCode.OK if self._counts else pytest.ExitCode.NO_TESTS_COLLECTED


def _say(text):
    print(text, flush=True)  # noqa: T201 - flushed, or the next child would print it again
