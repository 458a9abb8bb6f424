"""`paxos-des check` for a client history."""

from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path

from paxos_des.checks.history_causes import Cause, find_causes
from paxos_des.checks.history_reader import ClientHistory, ModelChoice, read_history
from paxos_des.checks.linearizability.checker import HistoryFinding
from paxos_des.cli.console import (
    EXIT_CODES,
    file_for,
    is_standard_output,
    print_diagram,
    print_json,
    print_table,
    print_text,
)
from paxos_des.errors import InputError, describe_input, mismatch, printable
from paxos_des.names import did_you_mean
from paxos_des.node.values import recorded, value_key
from paxos_des.report.charts.operations_chart import OperationsChart, OrderChart, operation_label
from paxos_des.scenario.loader import load_file
from paxos_des.scenario.scenario import pluralize

_NOUNS = {"register": "a register", "kv": "a key-value store", "list": "a list", "mutex": "a mutex"}
_LISTED_MAX, _MARKED_MAX = 10, 4


def check_history(
    file: Path,
    model: str | None,
    initial: str | None,
    svg: Path | None,
    timed_out: str,
    *,
    per_key: bool = False,
    order: bool = False,
    as_json: bool,
) -> int:
    history = read_history(file, _model_named(model), initial, timed_out=timed_out, per_key=per_key)
    found = history.examine()
    result, causes = found.result, find_causes(history, found)
    keys = len(set(history.keys))
    name = model or history.model
    unknown = sum(one.completed is None for one in history.operations)
    marked = _marked(history, found)
    chart = None
    if marked:
        operations = [history.recorded(at) for at in range(len(history.operations))]
        failed = [cause.failed for cause in causes if cause.failed]
        chart = OperationsChart(operations, marked, history.keys, failed)
    elif found.order and svg is not None:
        focus = list(map(history.line, found.order)).index(causes[0].explains) if causes else 0
        chart = OrderChart(list(map(history.recorded, found.order)), focus)
    listed = found.order if order else ()
    if as_json:
        print_json(
            {
                "history": str(file),
                "model": name,
                "initial": recorded(history.semantics.initial),
                "operations": len(history.operations),
                "unknown_outcomes": unknown,
                "timed_out": timed_out,
                "failed": history.failed,
                "reconfigurations": history.reconfigurations,
                "sorted_by": history.sorted_by,
                "unused_fields": list(map(printable, history.unused_fields)),
                "verdict": result.verdict,
                "message": result.message,
                "counterexample": [history.recorded(at) for at in result.counterexample],
                "lines": list(map(history.line, result.counterexample)),
                "expected": list(map(recorded, found.expected.results)),
                "causes": [
                    {"line": it.line, "explains": it.explains, "text": it.text} for it in causes
                ],
                "order": list(map(history.recorded, listed)) or None,
                "order_lines": list(map(history.line, listed)) or None,
            }
        )
        save_chart(chart, svg)
        return EXIT_CODES[result.verdict]
    print_text(f"{file}: history of {_NOUNS.get(name, name)}: {result.verdict}", "")
    first = value_key(history.semantics.initial).decode()
    count = f"{len(history.operations):,}" + f", {unknown:,} with unknown outcome" * bool(unknown)
    rows = [
        ("model", model or f"{name}, inferred from the operations (override with --model)"),
        ("first value", first + (" (override with --initial)" if initial is None else "")),
        ("operations", count + (f"; {history.failed:,} more failed" if history.failed else "")),
        ("keys", f"{keys:,}, checked key by key" if keys > 1 else ""),
        ("reconfigurations", str(history.reconfigurations or "")),
        ("order", f"by {history.sorted_by}: the file is out of order" if history.sorted_by else ""),
        ("unused fields", ", ".join(map(describe_input, history.unused_fields[:_LISTED_MAX]))),
        (result.verdict, "linearizability"),
    ]
    print_table([row for row in rows if row[1]])
    _explain(history, found, marked, causes)
    if listed:
        _print_order(history, listed)
    print_chart(chart, svg)
    return EXIT_CODES[result.verdict]


def save_chart(chart: OperationsChart | None, svg: Path | None) -> None:
    if chart is not None and svg is not None:
        with file_for(svg) as picture:
            chart.save(picture)


def print_chart(chart: OperationsChart | None, svg: Path | None) -> None:
    """Print the chart of a violation of linearizability, and save a chart if a file is named."""
    if chart is not None and not isinstance(chart, OrderChart):
        print_text("")
        print_diagram("".join(f"{line}\n" for line in chart.lines()))
    save_chart(chart, svg)
    if svg is not None and chart is None:
        name = "The SVG" if is_standard_output(svg) else svg
        print_text("", f"{name} was not written: there is no chart.")
    elif svg is not None and not is_standard_output(svg):
        print_text("", f"Saved {svg}.")


def _marked(history: ClientHistory, found: HistoryFinding) -> Sequence[int]:
    """Return the counterexample; or only its wrong result, if it is long and has just one order."""
    proof, wrong = found.result.counterexample, found.wrong
    if wrong is None or len(proof) <= _MARKED_MAX:
        return proof
    key, end = history.keys[wrong], history.operations[wrong].completed or 0
    keyed = zip(history.operations, history.keys, strict=True)
    pairs = pairwise(one for one, its in keyed if its == key and one.invoked < end)
    is_serial = all(one.completed and one.completed < later.invoked for one, later in pairs)
    return [wrong] if is_serial else proof


def _print_order(history: ClientHistory, order: Sequence[int]) -> None:
    print_text("", "This order explains all results:")
    width = len(str(max(map(history.line, order))))
    rows = (
        f"line {history.line(at):<{width}}  {operation_label(history.recorded(at))}" for at in order
    )
    print_diagram("".join(f"{printable(row)}\n" for row in rows))
    if rest := len(history.operations) - len(order):
        print_text(f"The order omits {pluralize(rest, 'operation')} with unknown outcome.")


def _explain(
    history: ClientHistory, found: HistoryFinding, marked: Sequence[int], causes: Sequence[Cause]
) -> None:
    result, texts = found.result, [cause.text for cause in causes]
    if result.verdict == "violated":
        lines = sorted({*map(history.line, marked), *(cause.line for cause in causes)})
        listed = ("…, " if lines[_LISTED_MAX:] else "") + ", ".join(map(str, lines[-_LISTED_MAX:]))
        print_text("", f"The history is not linearizable: {result.message}.", *texts)
        print_text(f"See {'lines' if lines[1:] else 'line'} {listed}.")
    elif result.verdict == "unknown":
        print_text("", f"The verdict is unknown: {result.message}.")
    elif texts:
        print_text("", *texts)


def _model_named(name: str | None) -> ModelChoice:
    """Return the function that `file.py:function` names, or else the name."""
    file, _, path = (name or "").rpartition(":")
    if not file.endswith(".py"):
        return name
    module = load_file(Path(file), file, "--model")
    function: object = module
    for part in path.split("."):
        function = getattr(function, part, None)
    if not callable(function):
        hint = did_you_mean(path, vars(module))
        raise InputError(mismatch("--model", f"a function of {file}", describe_input(path), hint))
    return function
