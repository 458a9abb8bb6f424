"""Draws the operations around a violation of linearizability, or a right order, as SVG or text.

Each operation is a bar from its request to its answer. Only the order of these events matters, so
they are evenly spaced.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import accumulate
from pathlib import Path
from textwrap import wrap
from typing import NamedTuple

from paxos_des.checks.check import Violation
from paxos_des.checks.linearizability.counterexample import request_of
from paxos_des.checks.linearizability.models import parse_operation
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.cluster.check_selection import make_check_context
from paxos_des.errors import printable
from paxos_des.report.charts.drawing import LETTER, LINE, MARGIN, Drawing
from paxos_des.report.run_overview import Exchange
from paxos_des.report.value_text import describe_data
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.support.files import write_text

BARS_MAX, CONTEXT_MIN, ORDER_MAX = 12, 4, 40
_VALUE_MAX, _COLUMNS = 60, 88


class Bar(NamedTuple):
    """An operation. Its ends are places in the order of all ends in the chart."""

    label: str
    start: int
    end: int | None
    """None: it may take effect at any later time."""
    is_proof: bool
    effect: float | None = None
    """Where it takes effect, if the chart shows an order."""


class OperationsChart:
    """The operations of a counterexample, given by their indices, and the nearest others on the
    same key that began before it ended. `keys` has the key of each operation. `failed` has
    further operations to show, which end at their `given_up`.
    """

    def __init__(
        self,
        operations: Sequence[ClientOperation],
        counterexample: Collection[int],
        keys: Sequence[object],
        failed: Sequence[ClientOperation] = (),
    ) -> None:
        def last(index: int) -> int:
            one = operations[index]
            return one.invoked if one.ended is None else one.ended

        proof = sorted(counterexample, key=last)[-2 * BARS_MAX :]
        key = keys[proof[-1]]
        earlier = [
            index
            for index, one in enumerate(operations)
            if one.invoked <= last(proof[-1]) and keys[index] == key
        ]
        others = sorted(set(earlier) - set(counterexample), key=lambda index: (last(index), index))
        shown = [*proof, *others[-max(CONTEXT_MIN, BARS_MAX - len(proof)) :]]
        self.left_out = len(earlier) - len(shown)
        rows = [
            (operations[at], operation_label(operations[at]), at in proof) for at in sorted(shown)
        ]
        rows += [(one, f"{request_of(one)}, failed", False) for one in failed]
        self._lay_out(sorted(rows, key=lambda row: row[0].invoked))

    def _lay_out(self, rows: Sequence[tuple[ClientOperation, str, bool]]) -> None:
        ends = sorted(
            {end for it, _, _ in rows for end in (it.invoked, it.ended) if end is not None}
        )
        self.places = len(ends)
        self.bars: list[Bar] = []
        for one, label, is_proof in rows:
            end = None if one.ended is None else ends.index(one.ended)
            self.bars.append(Bar(label, ends.index(one.invoked), end, is_proof))

    def _caption(self, marked: str, /) -> str:
        text = f"Operations from request to response. No order explains the results {marked}."
        more = f" Not shown: {pluralize(self.left_out, 'earlier operation')}."
        return text + more * bool(self.left_out)

    def lines(self) -> Iterator[str]:
        """Yield the chart as text."""
        yield from wrap(self._caption("marked with >"), _COLUMNS)
        scale = 2 if self.places <= BARS_MAX else 1
        width = scale * self.places + 1
        for bar in self.bars:
            line = " " * scale * bar.start + "|"
            if bar.end is None:
                line = line.ljust(width, ".")
            elif bar.end > bar.start:
                line = line.ljust(scale * bar.end, "=" if bar.is_proof else "-") + "|"
            yield printable(f"{'>' if bar.is_proof else ' '} {line:{width}} {bar.label}")

    def save(self, path: Path) -> None:
        """Write the chart to a file, as SVG."""
        drawing = Drawing()
        self.draw(drawing)
        write_text(path, drawing.svg())

    def draw(self, drawing: Drawing) -> None:
        """Add the chart to a picture. Labels are beside the bars if they fit, and else above."""
        drawing.paragraph(self._caption("marked with ✗"))
        drawing.y += MARGIN
        room = (max(len(bar.label) for bar in self.bars) + 2) * LETTER + 2 * MARGIN
        is_beside = room < drawing.width * 2 / 3
        left = room if is_beside else MARGIN
        step = (drawing.width - MARGIN - left) / self.places
        for bar in self.bars:
            drawing.paragraph("✗ " * bar.is_proof + bar.label, "bad" if bar.is_proof else "text")
            drawing.y -= LINE * is_beside
            start, top = left + bar.start * step, round(drawing.y) + 3
            drawing.box(left, drawing.width - MARGIN, top + 5, 1, "line")
            if bar.end is None:
                dashes = range(round(start), drawing.width - MARGIN - 4, 8)
                drawing.marks({(x, top, 4) for x in dashes}, 10, "quiet")
            else:
                colour = "bad" if bar.is_proof else "good"
                drawing.box(start, left + bar.end * step + 2, top, 10, colour)
            if bar.effect is not None:
                middle = left + bar.effect * step
                drawing.box(middle - 1, middle + 2, top - 3, 16, "text")
            drawing.y += LINE


class OrderChart(OperationsChart):
    """Operations in an order that explains all results. Of a long order, the chart has the part
    that ends with the place `focus`.
    """

    def __init__(self, order: Sequence[ClientOperation], focus: int) -> None:
        self._shown = range(max(0, focus + 1 - ORDER_MAX), len(order))[:ORDER_MAX]
        self.left_out = len(order) - len(self._shown)
        self._lay_out([(order[at], operation_label(order[at]), False) for at in self._shown])
        earliest = list(accumulate((bar.start for bar in self.bars), max))
        for row, place in enumerate(earliest):
            share = earliest[: row + 1].count(place) / (earliest.count(place) + 1)
            self.bars[row] = self.bars[row]._replace(effect=place + share)

    def _caption(self, _: str, /) -> str:
        text = "Operations from request to response. The marks are linearization points."
        shown = self._shown
        part = f" Shown: {shown.start + 1:,} to {shown.stop:,} of {len(shown) + self.left_out:,}."
        return text + part * bool(self.left_out)


def operation_label(one: ClientOperation) -> str:
    outcome = ", outcome unknown" if one.completed is None else ""
    if one.given_up is not None:
        outcome = ", timed out"
    if one.has_result:
        outcome = f" → {describe_data(one.result, _VALUE_MAX)}"
    return request_of(one) + outcome


def operations_of(exchanges: Sequence[Exchange], scenario: Scenario) -> list[ClientOperation]:
    """Return the requests of a trace. Their times are the indexes of its entries."""
    operations = []
    for one in exchanges:
        client, number, operation = one.request["command"]
        asked, answer = (client, number, operation, one.request["index"]), one.answer or {}
        outcome = answer.get("index"), answer.get("result")
        given_up = one.given_up if scenario.timed_out == "ended" else None
        operations.append(ClientOperation(*asked, *outcome, given_up=given_up))
    return operations


def chart_of_violation(
    exchanges: Sequence[Exchange], violation: Violation | None, scenario: Scenario
) -> OperationsChart | None:
    """Return the chart for the requests of a trace; None unless they violate linearizability."""
    model = make_check_context(scenario).replica
    if violation is None or violation.check != "linearizability" or model == "none":
        return None
    operations = operations_of(exchanges, scenario)
    proof = [index for index, one in enumerate(operations) if one.invoked in violation.evidence]
    keys = [parse_operation(model, one.operation)[0] for one in operations]
    return OperationsChart(operations, proof, keys) if proof else None
