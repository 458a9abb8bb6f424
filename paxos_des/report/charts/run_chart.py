"""Draws the overview of a run: a row for each node, for links and for requests, along time."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import count
from math import ceil, floor, log10

from paxos_des.names import NodeId, group_of
from paxos_des.report.charts.drawing import LETTER, LINE, MARGIN, Drawing
from paxos_des.report.run_overview import LEADS, Overview, Span, rounded

_COLOURS = {LEADS: "good", "down": "bad", "failed": "bad", "paused": "quiet", "cut": "cut"}
_MEANINGS = {
    "line": "up", "good": "leads", "bad": "down or failed", "quiet": "paused", "cut": "links cut",
    "slow": "other fault",
}  # fmt: skip
_LAYERS = ("good", "quiet", "bad", "cut", "slow")
_WAITS_HEIGHT, _TICK_DISTANCE, _NAME_MAX, _STRIPE = 44, 70, 22, 4


def draw_overview(drawing: Drawing, overview: Overview, violation_us: int | None = None) -> None:
    """Add the overview to a picture. The picture's `data-axis` says where the time axis is: left,
    right, top, bottom, and the time at its right end.
    """
    drawing.paragraph(" ".join(overview.sentences()))
    drawing.y += MARGIN
    _RunChart(drawing, overview).draw(violation_us)


def _node_rows(overview: Overview) -> Iterator[tuple[str, list[Span]]]:
    """Yield the name and the spans of each row. Nodes of a group without any share a row. Groups
    with a leader come first, so that they are in view if the chart scrolls.
    """
    spans: dict[NodeId, list[Span]] = {node: [] for node in overview.cut_off}
    for span in overview.of_nodes:
        spans.setdefault(span.who, []).append(span)
    groups: defaultdict[str, list[NodeId]] = defaultdict(list)
    for node in dict.fromkeys((*overview.nodes, *sorted(spans))):
        groups[group_of(node)].append(node)
    leading = {group_of(span.who) for span in overview.of_nodes if span.state == LEADS}
    for group, nodes in sorted(groups.items(), key=lambda item: item[0] not in leading):
        quiet = [node for node in nodes if node not in spans]
        yield from ((one, spans.get(one, [])) for one in nodes if one in spans or len(quiet) == 1)
        if len(quiet) > 1:
            yield f"{len(quiet)} × {group}", []  # noqa: RUF001 - a multiplication sign


def _colour(span: Span) -> str:
    return _COLOURS.get(span.state, "slow")


class _RunChart:
    def __init__(self, drawing: Drawing, overview: Overview) -> None:
        self.drawing, self.overview = drawing, overview
        self.rows = list(_node_rows(overview))
        letters = max(len(name) for name in ("links throttled", *dict(self.rows)))
        self.left = round(min(letters, _NAME_MAX) * LETTER)
        self.right = drawing.width - 2 * MARGIN
        self.end_us = max(1, overview.end_us)

    def draw(self, violation_us: int | None) -> None:
        drawing, overview = self.drawing, self.overview
        top = drawing.y
        for name, spans in self.rows:
            self._node(name, spans)
        for state in dict.fromkeys(span.state for span in overview.of_links):
            self._name(f"links {state}")
            for span in overview.of_links:
                if span.state == state:
                    self._bar(span, (f"{span.who} {span.when}", span.who, span.when))
            drawing.y += LINE
        self._instants("message lost", overview.lost_us, "slow")
        self._instants("unanswered", overview.unanswered_us, "bad")
        self._instants("answers", [end for _, end in overview.answered_us], "text")
        self._waits()
        drawing.root.set("data-axis", f"{self.left} {self.right} {top} {drawing.y} {self.end_us}")
        if violation_us is not None:
            x = self._x(violation_us)
            drawing.box(x - 1, x + 1, top - 3, drawing.y - top + 6, "bad", "violation")
        self._axis()
        self._legend(violation_us)

    def _x(self, time_us: int) -> float:
        return self.left + (self.right - self.left) * min(1, time_us / self.end_us)

    def _ends(self, span: Span) -> tuple[float, float]:
        left = self._x(span.start_us)
        return left, max(left + 2, self.right if span.end_us is None else self._x(span.end_us))

    def _name(self, name: str, down: float = 0) -> None:
        short = name if len(name) <= _NAME_MAX else f"…{name[2 - _NAME_MAX :]}"
        self.drawing.text(self.left - MARGIN, self.drawing.y + down, short, anchor="end")

    def _node(self, name: str, spans: Sequence[Span]) -> None:
        """Draw the states of a node as bars, and below them the faults that leave it running."""
        drawing = self.drawing
        self._name(name)
        drawing.box(self.left, self.right, drawing.y + 1, LINE - 2, "line")
        bars = [span for span in spans if span.state in _COLOURS]
        bars.sort(key=lambda span: _LAYERS.index(_colour(span)))
        for place, span in enumerate(bars):
            above = map(self._ends, bars[place + 1 :])
            self._bar(span, (f"{span.state} {span.when}", span.state), above)
        drawing.y += LINE
        stripes = [span for span in spans if span.state not in _COLOURS]
        stripes += self.overview.cut_off.get(name, [])
        for span in stripes:
            drawing.box(*self._ends(span), drawing.y - 1, _STRIPE, _colour(span), _title(span))
        drawing.y += 2 * _STRIPE if stripes else 0

    def _bar(
        self, span: Span, labels: Iterable[str], above: Iterable[tuple[float, float]] = ()
    ) -> None:
        """Draw a span with the first label that fits before the bars that will cover it."""
        drawing, (left, right) = self.drawing, self._ends(span)
        drawing.box(
            left, max(left + 2, right - 1), drawing.y + 1, LINE - 2, _colour(span), _title(span)
        )
        if right - left > LETTER:
            room = min([right, *(start for start, end in above if end > left)]) - left - MARGIN
            label = next((one for one in labels if len(one) * LETTER <= room), None)
            if label is not None:
                drawing.text(left + 3, drawing.y, label, "page")

    def _instants(self, name: str, times_us: Sequence[int], colour: str) -> None:
        if times_us:
            self._name(name)
            top = round(self.drawing.y) + 3
            self.drawing.marks({(round(self._x(one)) - 1, top, 2) for one in times_us}, 10, colour)
            self.drawing.y += LINE

    def _waits(self) -> None:
        """Draw a line from each request to its answer, as high as the logarithm of its latency."""
        drawing, answered = self.drawing, self.overview.answered_us
        if not answered:
            return
        powers = [log10(max(1, end - start)) for start, end in answered]
        low = floor(min(powers))
        high = max(low + 1, ceil(max(powers)))
        bottom = drawing.y + LINE / 2 + _WAITS_HEIGHT
        scale = _WAITS_HEIGHT / (high - low)
        for power in range(low, high + 1):
            y = bottom - (power - low) * scale
            drawing.box(self.left, self.right, y, 1, "line")
            if power in (low, high):
                drawing.text(self.left - MARGIN, y - LINE / 2, rounded(10**power), "quiet", "end")
        self._name("wait (log)", _WAITS_HEIGHT / 2)
        places = {
            (
                round(self._x(start)) - 1,
                round(bottom - (power - low) * scale) - 1,
                round(self._x(end) - self._x(start)) + 2,
            )
            for (start, end), power in zip(answered, powers, strict=True)
        }
        drawing.marks(places, 2, "text")
        drawing.y = bottom + MARGIN

    def _axis(self) -> None:
        drawing = self.drawing
        least_us = self.end_us * _TICK_DISTANCE / (self.right - self.left)
        steps = (digit * 10**power for power in count() for digit in (1, 2, 5))
        drawing.box(self.left, self.right, drawing.y, 1, "quiet")
        for time_us in range(0, self.end_us + 1, next(one for one in steps if one >= least_us)):
            x, label = self._x(time_us), rounded(time_us)
            drawing.box(x, x + 1, drawing.y, 4, "quiet")
            x = min(x, drawing.width - len(label) * LETTER / 2 - 3)
            drawing.text(x, drawing.y + 3, label, "quiet", "middle")
        drawing.y += LINE + 3

    def _legend(self, violation_us: int | None) -> None:
        drawing = self.drawing
        used = {"line", *map(_colour, (*self.overview.of_nodes, *self.overview.of_links))}
        keys = [(colour, 10, text) for colour, text in _MEANINGS.items() if colour in used]
        if violation_us is not None:
            keys.append(("bad", 2, f"violation at {rounded(violation_us)}"))
        x: float = self.left
        for colour, size, text in keys:
            width = size + len(text) * LETTER + 3 * MARGIN
            if x + width > drawing.width:
                x, drawing.y = self.left, drawing.y + LINE
            drawing.box(x, x + size, drawing.y + 3, 10, colour)
            drawing.text(x + size + 4, drawing.y, text, "quiet")
            x += width
        drawing.y += LINE


def _title(span: Span) -> str:
    return f"{span.who}: {span.state} {span.when}"
