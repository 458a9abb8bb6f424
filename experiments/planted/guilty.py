"""Finds the steps in which a bug does harm, from the faulty and the correct source of a protocol.

Both versions are merged into one that asks, at each difference, which to use. A step is *guilty* if
the run passes with the fix in that step alone, or if it is the last from which on the fix suffices.
"""

# ruff: noqa: ANN401 - nodes of a syntax tree, and members of any class

import ast
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from difflib import SequenceMatcher
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any

from paxos_des import Run, simulate
from paxos_des.report.steps.call_recorder import NO_ATTENTION, CallRecorder

SECONDS_MAX = 3
"""CPU time for one bug. Each step needs up to two runs, so a long run loses its earliest steps."""
_SWITCH = "_is_fixed"
_ASK = ast.Call(ast.Name(_SWITCH, ast.Load()), [], [])
_BLOCKS, _CONDITIONS = ("body", "orelse", "finalbody"), ("test", "guard", "iter")


def guilty_steps(run: Run, file: Path, correct: str) -> set[int]:
    """Return the numbers of a run's guilty steps. Its protocol is in `file`, and `correct` is the
    source without the bug.
    """
    file = file.resolve()
    asking: dict[int, None] = {}  # the steps that reach a difference
    guilty: set[int] = set()
    end = time.process_time() + SECONDS_MAX
    with _switchable(run, file, correct) as names:

        def passes(is_fixed: Callable[[int], bool]) -> bool:
            recorder = CallRecorder(NO_ATTENTION)

            def ask() -> bool:
                asking[len(recorder.calls)] = None
                return is_fixed(len(recorder.calls))

            names[_SWITCH] = ask
            again = simulate(
                run.scenario, seed=run.seed, schedule=run.overrides, record="trace",
                checks=run.checks, extend=recorder.watch,
            )  # fmt: skip
            return again.first_violation is None

        if passes(lambda _: False):
            return set()
        steps = list(asking)
        if not passes(lambda _: True):
            return set()
        for step in reversed(steps):
            if time.process_time() > end:
                break
            if passes(step.__eq__) or (not guilty and passes(step.__le__)):
                guilty.add(step)
    return guilty


@contextmanager
def _switchable(run: Run, file: Path, correct: str) -> Iterator[dict[str, Any]]:
    """Give the functions of a file their merged code, and yield their global names."""
    tree = _merged(ast.parse(file.read_text(encoding="utf-8")), ast.parse(correct))
    module = compile(ast.unparse(ast.fix_missing_locations(tree)), str(file), "exec")
    merged = {code.co_qualname: code for code in _codes_in(module) if _SWITCH in code.co_names}
    names = _globals_of(run, file)
    members = list(names.values())
    for kind in names.values():
        if isinstance(kind, type):
            members += vars(kind).values()
    originals = {}
    for member in members:
        function = getattr(member, "fget", None) or getattr(member, "__func__", member)
        if isinstance(function, FunctionType) and function.__qualname__ in merged:
            originals[function] = function.__code__
    for function in originals:
        function.__code__ = merged[function.__qualname__]
    try:
        yield names
    finally:
        names.pop(_SWITCH, None)
        for function, code in originals.items():
            function.__code__ = code


def _globals_of(run: Run, file: Path) -> dict[str, Any]:
    for kind in run.scenario.definition.classes:
        for base in kind.__mro__:
            for member in vars(base).values():
                if isinstance(member, FunctionType) and member.__code__.co_filename == str(file):
                    return member.__globals__
    message = f"no node class has a method in {file}"
    raise LookupError(message)


def _codes_in(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _codes_in(constant)


def _merged(faulty: Any, correct: Any) -> Any:
    """Return a node with a switch at each difference, or None if its parent needs the switch."""
    if _text(faulty) == _text(correct):
        return faulty
    if isinstance(faulty, ast.expr):
        is_read = isinstance(getattr(faulty, "ctx", ast.Load()), ast.Load)
        return ast.IfExp(_ASK, correct, faulty) if is_read else None
    is_compound = hasattr(faulty, "body") or isinstance(faulty, ast.Match)
    if type(faulty) is not type(correct) or not is_compound:
        return None
    fields: dict[str, Any] = {}
    for name, old in ast.iter_fields(faulty):
        new = getattr(correct, name)
        if _text(old) == _text(new):
            fields[name] = old
        elif name in _BLOCKS:
            is_code = not isinstance(faulty, ast.Module | ast.ClassDef)
            fields[name] = _merged_block(old, new, is_code=is_code)
        elif name in _CONDITIONS:
            fields[name] = _merged(old or ast.Constant(value=True), new or ast.Constant(value=True))
        elif name == "cases" and (cases := _merged_in_pairs(old, new)):
            fields[name] = cases
        else:
            return None
    return type(faulty)(**fields)


def _merged_in_pairs(faulty: list[Any], correct: list[Any]) -> list[Any] | None:
    if len(faulty) != len(correct):
        return None
    parts = list(map(_merged, faulty, correct))
    return None if None in parts else parts


def _merged_block(faulty: list[Any], correct: list[Any], *, is_code: bool) -> list[Any]:
    result = []
    matcher = SequenceMatcher(None, _text(faulty), _text(correct), autojunk=False)
    for _, start, end, correct_start, correct_end in matcher.get_opcodes():
        old, new = faulty[start:end], correct[correct_start:correct_end]
        if parts := _merged_in_pairs(old, new):
            result += parts
        elif is_code:
            result.append(ast.If(_ASK, new or [ast.Pass()], old or [ast.Pass()]))
        else:  # of a module or a class, merge only the functions that both versions have
            named = {node.name: node for node in new if hasattr(node, "name")}
            for node in old:
                twin = named.get(getattr(node, "name", None))
                result.append((twin and _merged(node, twin)) or node)
    return result


def _text(field: Any) -> Any:
    """Return a field of a syntax tree in a form that can be compared."""
    if isinstance(field, list):
        return list(map(_text, field))
    return ast.dump(field) if isinstance(field, ast.AST) else field
