"""Line wrapping and syntax highlighting for counterexamples, on a terminal and in HTML.

Both work on finished lines, so the text is the same with and without colour.
"""

import re
from collections.abc import Iterator
from math import inf
from typing import Literal

Style = Literal["", "time", "node", "new", "fault", "violation"]

_ANSI = {"time": "2", "node": "1", "new": "36", "fault": "33", "violation": "1;31"}
_TIME = r" *(?:#\d+ +)?(?P<time>[\d.,]+ [µm]?s)  "
_STRING = r"""(?<!\w)(?:'[^']*'|"[^"]*")"""
_PATH = r"(?:\S+'s )?[\w.]+(?:\[[^]]*\][\w.]*)*"
_SYNTAX = (
    re.compile(rf"{_TIME}(?P<fault>(?:fault|override): .*)"),
    re.compile(rf"(?= *#){_TIME}(?P<node>[\w-]+)"),
    re.compile(r"(?P<violation>\S+ is violated)"),
    re.compile(r" +(?P<violation>✗ .*)"),
    re.compile(rf" +{_PATH}(?: [|-]?= |: (?>{_STRING}|.)*? → )(?P<new>.*)"),
    re.compile(rf" +(?P<new>del {_PATH})"),
)
"""The first pattern that matches a line highlights it. Its groups are named after their styles."""
_LABEL = re.compile(rf"{_TIME}| *\S+ {{2,}}")
_TOKEN = re.compile(rf"{_STRING}|<[^<>]*>|client-\d+ #\d+(?: [\w:]+){{,3}}|\d [µm]?s\b|[][(){{}}]")
_SHORT_VALUE = 40
"""No line ends inside a value of up to this many characters."""
_HANGING_INDENT = 4
"""Deeper than the indent of an effect, so that a continuation is not mistaken for one."""


def highlight(line: str) -> Iterator[tuple[str, Style]]:
    """Split a line into parts, each with its style."""
    position = 0
    for pattern in _SYNTAX:
        if found := pattern.match(line):
            for style, text in found.groupdict().items():
                yield line[position : found.start(style)], ""
                yield text, style  # type: ignore[misc] # see `_SYNTAX`
                position = found.end(style)
            break
    yield line[position:], ""


def wrap_line(line: str, width: int, *, has_colour: bool = False, indent_min: int = 0) -> list[str]:
    """Wrap a line with a hanging indent, and optionally add ANSI colours."""
    if label := _LABEL.match(line):
        indent = label.end() + (_HANGING_INDENT if label["time"] else 0)
    else:
        indent = len(line) - len(line.lstrip())
        indent += _HANGING_INDENT if indent else 0
    indent = min(max(indent, indent_min), width // 2)
    lines = []
    for start, end in _line_ranges(line, width, indent):
        text = _coloured(line, start, end) if has_colour else line[start:end]
        lines.append(" " * indent + text if start else text)
    return lines


def _line_ranges(line: str, width: int, indent: int) -> Iterator[tuple[int, int]]:
    start, room = 0, max(1, width)
    masked = with_unbreakable_values(line, width - indent) if len(line) > room else line
    while len(line) - start > room:
        fitting = masked[start : start + room + 1].rpartition(" ")[0].rstrip()
        end = start + (len(fitting) or room)
        yield start, end
        start, room = len(line) - len(line[end:].lstrip()), max(1, width - indent)
    yield start, len(line)


def with_unbreakable_values(line: str, room: float = inf) -> str:
    """Use no-break spaces inside short strings, requests, durations and brackets."""
    characters, open_brackets = list(line), []
    for token in _TOKEN.finditer(line):
        start, end = token.span()
        if token[0] in "([{":
            open_brackets.append(start)
        elif token[0] in ")]}" and open_brackets:
            start = open_brackets.pop()
        word_start = line.rfind(" ", 0, start)
        if end - start <= _SHORT_VALUE and end - word_start < room:
            characters[start:end] = line[start:end].replace(" ", "\N{NO-BREAK SPACE}")
    return "".join(characters)


def _coloured(line: str, start: int, end: int) -> str:
    parts, position = [], 0
    for text, style in highlight(line):
        visible = line[max(start, position) : min(end, position + len(text))]
        parts.append(f"\x1b[{_ANSI[style]}m{visible}\x1b[0m" if style and visible else visible)
        position += len(text)
    return "".join(parts)
