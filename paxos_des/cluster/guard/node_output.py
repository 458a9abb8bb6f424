"""Puts the node and the simulated time before what a node prints or logs."""

# ruff: noqa: ANN401 - arguments and attributes are passed on

import logging
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, redirect_stdout
from pathlib import Path
from traceback import walk_stack
from types import FrameType
from typing import Any, TextIO

from paxos_des.cluster.guard.frames import handler_stack, is_adding_event
from paxos_des.errors import UNLABELLED
from paxos_des.support.signals import package_of

Label = Callable[[], str | None]
"""Returns the label of the node that runs: empty if none does, None if its output is not wanted."""


class NodeOutput:
    """Replaces the standard streams and the factory of log records while any thread simulates."""

    def __init__(self, label: Label) -> None:
        self._label = label
        self._lock = threading.Lock()
        self._users = 0
        # They are kept, because `print` in another thread holds no reference to its stream.
        self._streams: dict[tuple[int, int], _LabelledStream] = {}

    def open(self) -> None:
        with self._lock:
            self._users += 1
            if self._users == 1:
                out, error, _ = self._before = sys.stdout, sys.stderr, logging.getLogRecordFactory()
                if out is not None and error is not None:
                    sys.stdout, sys.stderr = self._stream(out, error), self._stream(error, error)
                logging.setLogRecordFactory(self._make_record)

    def close(self) -> None:
        with self._lock:
            self._users -= 1
            if not self._users:
                sys.stdout, sys.stderr, factory = self._before
                logging.setLogRecordFactory(factory)

    def _stream(self, stream: TextIO, error: TextIO) -> "_LabelledStream":
        key = id(stream), id(error)
        if key not in self._streams:
            self._streams = dict(list(self._streams.items())[-3:])
            self._streams[key] = _LabelledStream(stream, error, self._label)
        return self._streams[key]

    def _make_record(self, *arguments: Any, **options: Any) -> logging.LogRecord:
        record, label = self._before[2](*arguments, **options), self._label()
        if label != "":
            vars(record)[UNLABELLED] = record.msg, record.levelno
        if label is None:
            record.levelno = logging.NOTSET - 1  # no handler takes it
        elif label:
            record.msg = f"{label}{record.msg}"
        return record


class _LabelledStream:
    """Writes the text of nodes to standard error, and any other text to the original stream."""

    def __init__(self, stream: TextIO, error: TextIO, label: Label) -> None:
        self._stream, self._error, self._label = stream, error, label
        self._unfinished = ""  # the label of a line that has no end yet

    def write(self, text: str) -> int:
        if not isinstance(text, str):  # click tells text streams from binary ones by this error
            return self._stream.write(text)
        label, caller = self._label(), sys._getframe(1)
        stack = handler_stack(caller)
        if label == "" or is_adding_event(stack) or _has_debugger(stack):
            return self._stream.write(text)  # also of an observer, or of a debugger
        if package_of(caller) == "logging":  # the record has the label
            return len(text) if label is None else self._error.write(text)
        if label is not None:
            for line in text.splitlines(keepends=True):
                start = "\n" + label if self._unfinished else label
                self._error.write(line if self._unfinished == label else start + line)
                self._unfinished = "" if line.endswith("\n") else label
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def _has_debugger(stack: Iterable[FrameType]) -> bool:
    return any(package_of(frame) in ("bdb", "pdb") for frame in stack)


@contextmanager
def only_debugger_output() -> Iterator[None]:
    """Discard standard output, except that of a debugger that stops inside this block."""
    with (
        Path(os.devnull).open("w", encoding="utf-8") as nowhere,
        redirect_stdout(_DebuggerStream(sys.stdout, nowhere)),
    ):
        yield


class _DebuggerStream:
    """Acts as the real stream while a debugger is stopped, and as the null device otherwise."""

    def __init__(self, real: TextIO, nowhere: TextIO) -> None:
        self._real, self._nowhere = real, nowhere
        self._outer = {frame for frame, _ in walk_stack(sys._getframe())}  # as of `python -m pdb`

    def __getattr__(self, name: str) -> Any:
        inner = (frame for frame, _ in walk_stack(sys._getframe()) if frame not in self._outer)
        return getattr(self._real if _has_debugger(inner) else self._nowhere, name)
