"""Wrapping and colour change how a counterexample looks, but never what it says."""

import re

import pytest

from paxos_des.report.layout import highlight, wrap_line

VALUES = ("(1, 0)", "<client-0 #0 put x 0>", "'two words'", "{'a': [1, 2]}", "110 ms")
MESSAGE = "Accept(ballot={}, value={}, note={}, seen={})  (sent {} earlier)".format(*VALUES)


@pytest.mark.parametrize("start", ["#20  15 ms  node-0 ← node-1  ", "              last = "])
def test_wrapped_lines_fit_and_keep_short_values_together(start):
    line = start + MESSAGE
    for width in range(50, 130):
        lines, coloured = wrap_line(line, width), wrap_line(line, width, has_colour=True)

        assert max(map(len, lines)) <= width
        assert " ".join(lines).split() == line.split()
        assert all(value in "\n".join(lines) for value in VALUES)
        assert coloured != lines == [re.sub(r"\x1b\[[\d;]+m", "", text) for text in coloured]


def test_a_narrow_terminal_loses_no_text():
    for width in range(1, 20):
        assert "".join(wrap_line(f"    {MESSAGE}", width)).replace(" ", "") == MESSAGE.replace(
            " ", ""
        )


@pytest.mark.parametrize(
    ("line", "styles"),
    [
        ("agreement is violated at 1 ms: …", {"violation": "agreement is violated"}),
        ("#7  5 ms  node-0 restarts", {"time": "5 ms", "node": "node-0"}),
        ("    5 ms  fault: crash node-0", {"time": "5 ms", "fault": "fault: crash node-0"}),
        ("      route['a b'].next: 'x → y' → None", {"new": "None"}),
        ("      log[1] = Entry(term=1)", {"new": "Entry(term=1)"}),
        ("      sends Note(text='a = b') to node-1", {}),
    ],
)
def test_highlighting(line, styles):
    assert {style: text for text, style in highlight(line) if style} == styles
