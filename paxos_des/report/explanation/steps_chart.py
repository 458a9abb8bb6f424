"""Draws the steps of an explanation: a line for each node, arrows for messages, and their text."""

import re
from collections.abc import Sequence
from itertools import accumulate

from paxos_des.node.runtime import messages
from paxos_des.node.values.parcels import Parcel
from paxos_des.report.ascii_diagram import sort_nodes
from paxos_des.report.charts.drawing import LETTER, LINE, MARGIN, Drawing
from paxos_des.report.explanation.moments import Moment, wrapped
from paxos_des.report.snapshots import opened
from paxos_des.report.steps.handler_calls import HandlerCall
from paxos_des.report.value_text import describe_data, describe_name, truncate
from paxos_des.sim.describe import format_duration

_TIME, _DOT, _LETTERS, _TEXT_LINES = 120, 4, 76, 4
_LABEL_MAX = 48
_LANE_MIN, _LANE_MAX, _LANES = 110, 200, 600
"""The distance of two nodes, and that of the outermost ones as far as these limits allow."""


class StepsChart:
    """Time goes down, with as much room for each step as its text needs."""

    def __init__(self, moments: Sequence[Moment], *, has_fields: bool) -> None:
        self._moments = moments
        calls = [one.call for one in moments if one.call]
        self._has_fields = has_fields
        self._receivers = [one for one in calls if one.source and one.sender != one.node]
        nodes = sort_nodes((*(one.node for one in calls), *(one.sender for one in self._receivers)))
        edge = max(_LANE_MIN, (max(map(len, nodes)) + 1) * LETTER) / 2
        lane = max(2 * edge, min(_LANE_MAX, _LANES / max(1, len(nodes) - 1)))
        self._lanes = {node: _TIME + edge + place * lane for place, node in enumerate(nodes)}
        self._left = self._lanes[nodes[-1]] + edge
        self.width = round(self._left + _LETTERS * LETTER)

    def draw(self, drawing: Drawing) -> None:
        texts = list(map(_text_of, self._moments))
        heights = (LINE * len(lines) + 2 * MARGIN for lines in texts)
        *tops, bottom = accumulate(heights, initial=drawing.y + 3 * LINE)
        for node, x in self._lanes.items():
            drawing.text(x, drawing.y, node, anchor="middle")
            drawing.box(x - 1, x + 1, drawing.y + LINE, bottom - drawing.y - LINE, "line")
        for moment, lines, top in zip(self._moments, texts, tops, strict=True):
            if moment.call is not None:
                drawing.text(MARGIN, top, f"#{moment.call.number}")
            drawing.text(_TIME - MARGIN, top, format_duration(moment.time_us), "quiet", "end")
            for place, (text, colour) in enumerate(lines):
                indent = (len(text) - len(text.lstrip())) * LETTER
                drawing.text(self._left + indent, top + place * LINE, text.lstrip(), colour)
            y, colour = top + LINE / 2, lines[0][1]
            if moment.call is None:
                drawing.box(_TIME, self._left - 2 * MARGIN, y, 1, colour)
            else:
                x = self._lanes[moment.call.node]
                drawing.box(x - _DOT, x + _DOT, y - _DOT, 2 * _DOT, colour)
        self._arrows(drawing, [top + LINE / 2 for top in tops])
        drawing.y = bottom

    def _arrows(self, drawing: Drawing, heights: Sequence[float]) -> None:
        """Draw each message between the places of its two times among the steps."""

        def point(call: HandlerCall, above: float) -> complex:
            later = (
                y - above * (one.call is not call)
                for one, y in zip(self._moments, heights, strict=True)
                if (one.call.number >= call.number if one.call else one.time_us > call.at_us)
            )
            return complex(self._lanes[call.node], next(later))

        for call in self._receivers:
            assert call.source is not None, call.number
            start, end = point(call.source, LINE + _DOT), point(call, LINE - _DOT)
            size = min(_LABEL_MAX, int(abs(end - start) / LETTER))
            labels = (_label_of(call, size), _label_of(call, 0)) if self._has_fields else ()
            drawing.arrow(start, end, *labels, call.kind)


_FIELD = re.compile(r"""(?:\.|\[["'])(\w+)""")


def _text_of(moment: Moment) -> list[tuple[str, str]]:
    """Return the lines beside a step or a fault, each with its colour."""
    colour = "slow" if moment.call is None else "bad" if moment.is_proof else "text"
    cause, *effects = moment.texts
    lines = wrapped(cause, _LETTERS, _TEXT_LINES)
    for effect in effects:
        lines += wrapped(f"  {effect}", _LETTERS, _TEXT_LINES)
    return [(line, colour) for line in lines]


def _label_of(call: HandlerCall, size: int) -> str:
    """Return the type of a step's message with the fields that fit, at least one if it is short.
    Those that the step reads come first.
    """
    if type(call.message) is messages.Request:
        return truncate(describe_name(call.message.command), _LABEL_MAX)
    if isinstance(call.message, Parcel) and not call.message.has_named_parts:
        return truncate(describe_data(call.message), _LABEL_MAX)
    read = set[str]()
    for line in call.code.lines():
        for one in line.reads:
            read.update(re.findall(_FIELD, one.expression.text) if one.place is None else ())
    fields = opened(call.message).fields
    texts = {
        name: f"{name}={describe_data(one)}" for name, one in fields.items() if one is not None
    }
    shown, room = set[str](), size - len(call.kind)
    for name in sorted(texts, key=lambda name: name not in read):
        if len(texts[name]) <= room or (not shown and len(texts[name]) <= _LABEL_MAX // 2):
            shown.add(name)
            room -= len(texts[name]) + len(", ")
    parts = [text for name, text in texts.items() if name in shown]
    if len(parts) < len(texts):
        parts.append("…")
    return f"{call.kind}({', '.join(parts)})"
