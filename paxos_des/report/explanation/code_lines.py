"""Follows the lines of a protocol's own code that a handler runs."""

import linecache
import re
import sys
from collections.abc import Callable, Sequence
from functools import cache, lru_cache
from itertools import pairwise, takewhile
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

from paxos_des.node import Node
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.report.view import view_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.user_code import is_installed, user_modules

_OUTPUTS = (Node.learned, Node.reply, Node.send, Node.redirect)
_OUTPUT_CODES = frozenset(one.__code__ for one in _OUTPUTS)
_WAITS = re.compile(r"\b(yield|await) [\w.]+\.(receive|sleep)\(")
_AFTER_HANDLER = Runtime.after_event.__code__


class CodeLine(NamedTuple):
    """A line of a file."""

    file: str
    number: int
    function: str

    def __str__(self) -> str:
        return f"{Path(self.file).name}:{self.number}"

    @property
    def source(self) -> str:
        return linecache.getline(self.file, self.number).strip()

    @property
    def is_test(self) -> bool:
        return (
            self.source.startswith(("if ", "elif ", "while ", "case "))
            and self.source != "while True:"
        )

    @property
    def opens_block(self) -> bool:
        return self.is_test and self.source.partition("  #")[0].endswith(":")

    def outcomes_in(self, lines: Sequence["CodeLine"]) -> list[bool]:
        """Return whether the block of this condition follows it: each outcome once, in order."""
        if not self.opens_block:
            return []
        first, *rest = linecache.getlines(self.file)[self.number - 1 :]
        depth = len(first) - len(first.lstrip()) + 1
        size = len(list(takewhile(lambda one: not one[:depth].partition("#")[0].strip(), rest)))
        own = (it for it in lines if (it.file, it.function) == (self.file, self.function))
        offsets = [*(it.number - self.number for it in own), -1]
        following = (after for at, after in pairwise(offsets) if at == 0 != after)
        return list(dict.fromkeys(0 < one <= size for one in following))

    @property
    def words(self) -> frozenset[str]:
        return _words(self.source)


@lru_cache(maxsize=4096)
def _words(source: str) -> frozenset[str]:
    return frozenset(re.findall(r"\w+", source.partition("  #")[0]))


def protocol_files(scenario: Scenario) -> Callable[[str], bool]:
    """Return a function that says whether the bug of a protocol can be in a file."""
    known, folders = user_modules(scenario.protocol), view_of(scenario).folders_with_bugs

    @cache
    def is_protocol(file: str) -> bool:
        is_own = file in known or file.startswith(folders) or not is_installed(file)
        return is_own and bool(linecache.getline(file, 1))

    return is_protocol


class LineTracer:
    """A function for `sys.settrace`. It calls `observe` with the line that runs next, and "line" if
    this begins, "return" if it goes on after a call, "resume" if a process has waited there, or
    the name of an output that it makes.
    """

    def __init__(
        self, is_protocol: Callable[[str], bool], observe: Callable[[CodeLine, str], object]
    ) -> None:
        self._is_protocol, self._observe = is_protocol, observe
        self._frames: list[FrameType] = []

    def __call__(self, frame: FrameType, _: str, __: object) -> Any:  # noqa: ANN401 - a tracer
        code = frame.f_code
        if self._is_protocol(code.co_filename):
            self._frames.append(frame)
            if _WAITS.search(linecache.getline(code.co_filename, frame.f_lineno or 0)):
                self._report(frame, "resume")
            return self._in_protocol
        if code is _AFTER_HANDLER:  # invariants follow
            sys.settrace(None)
        elif code in _OUTPUT_CODES and self._frames:
            self._report(self._frames[-1], code.co_name)
        return None

    def _in_protocol(self, frame: FrameType, event: str, _: object) -> Any:  # noqa: ANN401 - as above
        if event == "line":
            self._report(frame, event)
        elif event == "return":
            del self._frames[-1:]
            self._report(self._frames[-1] if self._frames else frame, event)
        return self._in_protocol

    def _report(self, frame: FrameType, event: str) -> None:
        code = frame.f_code
        self._observe(CodeLine(code.co_filename, frame.f_lineno or 0, code.co_name), event)
