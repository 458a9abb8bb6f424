"""Shows a test's progress in pytest's output. Like the plugin, it needs only the standard library.

At a terminal, the text follows pytest's own on the current line, and is erased before pytest writes
again. In a pipe, only shrinking is shown, in a line every half minute.

A terminal also shows the session's first failure before it is shrunk.
"""

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from operator import delitem
from time import monotonic
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

SHOW_EVERY_S, TELL_EVERY_S = 0.2, 30
"""Between two updates of the current line, and between two lines that stay."""
_ERASE = "\x1b[K"  # from the cursor to the end of the line

_LINES: list["ProgressLine | None"] = []
"""One for each running pytest session, the innermost last."""


class ProgressLine:
    """The pytest hooks that show the progress of the running test.

    It writes to a copy of standard output's descriptor, because suspending pytest's capture would
    undo any redirection that the test has made.
    """

    def __init__(self, config: "pytest.Config", descriptor: int) -> None:
        self._config, self._descriptor = config, descriptor
        self._is_terminal = os.isatty(descriptor)
        # Otherwise, the test may print at any time, and would leave parts of the text behind.
        is_captured = config.getoption("capture", "no") in ("fd", "sys") and not self._logs_live
        self._can_erase = self._is_terminal and is_captured and _understands_escapes()
        self._every_s = SHOW_EVERY_S if self._can_erase else TELL_EVERY_S
        self._test: str | None = None
        self._shown_s, self._attempts, self._has_written = 0.0, 0, False
        self._reports_failure = self._has_explained = False

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._test, self._shown_s, self._attempts = nodeid, monotonic(), 0

    def pytest_runtest_setup(self, item: "pytest.Item") -> None:
        # Any other test may catch the failure of a function that it calls.
        is_given = getattr(getattr(item, "obj", None), "is_hypothesis_test", False)
        self._reports_failure = is_given and item.get_closest_marker("xfail") is None

    def pytest_runtest_makereport(self, item: "pytest.Item", call: "pytest.CallInfo[None]") -> None:
        if call.excinfo is not None:  # pytest is about to ask for its message
            self._reports_failure = item.get_closest_marker("xfail") is None

    def show_first_look(self, explain: Callable[[], str]) -> None:
        if self._is_terminal and self._reports_failure and not self._has_explained:
            self._has_explained = True
            if text := explain():
                self.erase()
                self._write(f"\n\n{self._test}: {text}\n")

    def erase(self) -> None:
        if self._has_written and self._can_erase:
            self._write(_ERASE)
        self._has_written = False

    pytest_runtest_logreport = pytest_keyboard_interrupt = pytest_internalerror = erase

    def show_examples(self, done: int, total: int) -> None:
        if self._is_terminal:
            self._show(f"{done:,} of {total:,} examples")

    def show_shrinking(self) -> None:
        self._attempts += 1
        self._show(f"shrinking, attempt {self._attempts:,}")

    def _show(self, text: str) -> None:
        if self._test is None or (now_s := monotonic()) - self._shown_s < self._every_s:
            return
        self._shown_s = now_s
        column = self._config.get_terminal_writer().width_of_current_line
        if not self._can_erase:
            new_line = "\n" if column and not self._has_written else ""
            self._write(f"{new_line}{self._test}: {text}\n")
            return
        with suppress(OSError):  # the terminal is gone
            columns = os.get_terminal_size(self._descriptor).columns or 80
            text = f" {text}"[: columns - column % columns - 1]  # a backspace stays in its line
            self._write(text + _ERASE + "\b" * len(text))

    def _write(self, text: str) -> None:
        self._has_written = True
        with suppress(OSError):  # nobody reads it
            os.write(self._descriptor, text.encode(errors="replace"))

    @property
    def _logs_live(self) -> bool:
        if not self._config.pluginmanager.has_plugin("logging"):
            return False
        return bool(self._config.getini("log_cli") or self._config.getoption("log_cli_level"))


def _understands_escapes() -> bool:
    if sys.platform == "win32":
        return "WT_SESSION" in os.environ  # Windows Terminal, unlike the old console
    return os.environ.get("TERM") != "dumb"


def add_progress_line(config: "pytest.Config") -> None:
    """Show the progress of a session, except in an xdist worker, whose output nobody sees."""
    line = None
    if config.pluginmanager.has_plugin("terminalreporter") and not hasattr(config, "workerinput"):
        with suppress(OSError, ValueError, AttributeError):  # standard output is not a file
            descriptor = os.dup(sys.stdout.fileno())
            config.add_cleanup(lambda: os.close(descriptor))
            line = ProgressLine(config, descriptor)
    if line is not None:
        config.pluginmanager.register(line)  # after pytest's reporter, so its hooks come first
    _LINES.append(line)
    config.add_cleanup(lambda: delitem(_LINES, -1))


def show_examples(done: int, total: int) -> None:
    if _LINES and _LINES[-1] is not None:
        _LINES[-1].show_examples(done, total)


def show_first_look(explain: Callable[[], str]) -> None:
    """Show a failure that is about to be shrunk. `explain` is called only if somebody waits."""
    if _LINES and _LINES[-1] is not None:
        _LINES[-1].show_first_look(explain)


def show_shrinking(_runs: int = 0) -> None:
    """Count an attempt at a smaller failure. It serves as the `on_run` of `shrink`."""
    if _LINES and _LINES[-1] is not None:
        _LINES[-1].show_shrinking()
