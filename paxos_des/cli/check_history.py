"""`paxos-des check` for a client history."""

from pathlib import Path

from paxos_des.checks.history_reader import ClientHistory, ModelChoice, read_history
from paxos_des.checks.linearizability.checker import LinearizabilityResult
from paxos_des.cli.console import EXIT_CODES, print_diagram, print_json, print_table, print_text
from paxos_des.errors import InputError, mismatch, printable, short_repr
from paxos_des.names import did_you_mean
from paxos_des.node.values import recorded, value_key
from paxos_des.report.charts.operations_chart import OperationsChart
from paxos_des.scenario.own_protocol import load_file

_NOUNS = {"register": "a register", "kv": "a key-value store", "list": "a list", "mutex": "a mutex"}
_LISTED_MAX = 10


def check_history(
    file: Path,
    model: str | None,
    initial: str | None,
    svg: Path | None,
    *,
    timed_out: str,
    as_json: bool,
) -> int:
    history = read_history(file, _model_named(model), initial, timed_out=timed_out)
    result = history.check()
    name = model or history.model
    unknown = sum(one.completed is None for one in history.operations)
    chart = None
    if result.counterexample:
        operations = [history.recorded(at) for at in range(len(history.operations))]
        chart = OperationsChart(operations, result.counterexample, history.keys)
        if svg is not None:
            chart.save(svg)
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
                "lines": [history.calls[at].pair.invoke.line for at in result.counterexample],
            }
        )
        return EXIT_CODES[result.verdict]
    print_text(f"{file}: history of {_NOUNS.get(name, name)}: {result.verdict}", "")
    first = value_key(history.semantics.initial).decode()
    count = f"{len(history.operations):,}, {unknown:,} with unknown outcome"
    rows = [
        ("model", model or f"{name}, judging by the operations (--model names another)"),
        ("first value", first + (" (--initial sets another)" if initial is None else "")),
        ("operations", count + (f"; {history.failed:,} more failed" if history.failed else "")),
        ("reconfigurations", str(history.reconfigurations or "")),
        ("order", f"by {history.sorted_by}: the file is out of order" if history.sorted_by else ""),
        ("unused fields", ", ".join(map(short_repr, history.unused_fields[:_LISTED_MAX]))),
        (result.verdict, "linearizability"),
    ]
    print_table([row for row in rows if row[1]])
    _explain(history, result)
    print_chart(chart, svg)
    return EXIT_CODES[result.verdict]


def print_chart(chart: OperationsChart | None, svg: Path | None) -> None:
    """Print the chart of a violation of linearizability, and whether it was saved."""
    if chart is not None:
        print_text("")
        print_diagram("".join(f"{line}\n" for line in chart.lines()))
    if svg is not None:
        print_text("", f"Saved {svg}." if chart else f"{svg} is not written: there is no chart.")


def _explain(history: ClientHistory, result: LinearizabilityResult) -> None:
    if result.verdict == "violated":
        lines = sorted({history.calls[at].pair.invoke.line for at in result.counterexample})
        listed = ("…, " if lines[_LISTED_MAX:] else "") + ", ".join(map(str, lines[-_LISTED_MAX:]))
        print_text("", f"The history is not linearizable: {result.message}")
        print_text(f"See {'lines' if lines[1:] else 'line'} {listed}.")
    elif result.verdict == "unknown":
        print_text("", f"The verdict is unknown: {result.message}.")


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
        raise InputError(mismatch("--model", f"a function of {file}", short_repr(path), hint))
    return function
