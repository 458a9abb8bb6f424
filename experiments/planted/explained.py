"""Finds out whether the summary of a failure has the step in which a planted mistake does harm."""

import ast
import re
import warnings
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from experiments.detection.search import OVERRUN, Job, interrupted_after, search
from experiments.planted.mistakes import PROTOCOLS, Mistake
from paxos_des import simulate
from paxos_des.search import Failure

CALLS_MAX = 400
"""Each call of the faulty method needs a run of its own. With more, a mistake is left out."""
_STEP = re.compile(r"^ *#(\d+) +([\d.]+) (µs|ms|s)  ([\w-]+)", re.MULTILINE)
_UNITS_US = {"µs": 1, "ms": 1_000, "s": 1_000_000}

Moment = tuple[int, str]
"""The time and the node of a step."""


class Explained(NamedTuple):
    """What the steps of a summary have."""

    has_guilty_step: bool
    has_method: bool


def correct_method(mistake: Mistake, names: dict[str, Any]) -> Callable[..., object]:
    """Return the method without the mistake. It uses the global names of the faulty one."""
    file, class_name = PROTOCOLS[mistake.protocol]
    module = ast.parse(file.read_text(encoding="utf-8"))
    (kind,) = (node for node in module.body if getattr(node, "name", "") == class_name)
    (method,) = (node for node in kind.body if getattr(node, "name", "") == mistake.method)  # type: ignore[attr-defined] # it is a class
    method.decorator_list = []  # for a property, return its getter
    made: dict[str, Callable[..., object]] = {}
    exec(compile(ast.Module([method], []), file, "exec"), names, made)  # noqa: S102 - our own file
    return made[mistake.method]


def guilty_steps(mistake: Mistake, failure: Failure) -> set[Moment]:
    """Return each call of the faulty method without whose mistake the run passes, and the last call
    from which on the correct method is enough.
    """
    clusters: list[Any] = []
    calls: list[Moment] = []
    rules: list[Callable[[int], bool]] = []

    def passes(is_correct: Callable[[int], bool]) -> bool:
        calls.clear()
        rules.append(is_correct)
        keys: dict[str, Any] = {"schedule": failure.schedule, "checks": (failure.check,)}
        return simulate(failure.scenario, extend=clusters.append, **keys).first_violation is None

    def either(node: Any, *arguments: object, **keywords: object) -> object:  # noqa: ANN401 - any node
        method = correct if rules[-1](len(calls)) else faulty
        calls.append((clusters[-1].env.now, node.name))
        return method(node, *arguments, **keywords)

    (kind,) = failure.scenario.definition.classes
    member = vars(kind)[mistake.method]
    is_property = isinstance(member, property)
    faulty = member.fget if is_property else member
    correct = correct_method(mistake, faulty.__globals__)
    setattr(kind, mistake.method, property(either) if is_property else either)
    try:
        passes(lambda _: False)
        moments = list(calls) if len(calls) <= CALLS_MAX else []
        numbers = range(len(moments))
        guilty = [number for number in numbers if passes(number.__eq__)]
        with suppress(StopIteration):
            guilty.append(next(number for number in reversed(numbers) if passes(number.__le__)))
    finally:
        setattr(kind, mistake.method, member)
    return {moments[number] for number in guilty}


def explain_mistake(mistake: Mistake, job: Job) -> Explained | None:
    """Return None if the search finds no failure, or if no step is guilty."""
    with warnings.catch_warnings(action="ignore"):
        _, failure = search(job)
        if failure is None or failure.violation.runaway:
            return None
        guilty: set[Moment] = set()
        with interrupted_after(2 * OVERRUN * job.shrink_s):
            guilty = guilty_steps(mistake, failure)
        if not guilty:
            return None
        run = failure.replay()
        steps = _STEP.findall(run.explain())
        moments = {(round(float(time) * _UNITS_US[unit]), node) for _, time, unit, node in steps}
        heading = re.compile(rf"\.py, \w+\.{mistake.method}\b")
        has_method = any(heading.search(run.explain(int(number))) for number, *_ in steps)
        return Explained(not guilty.isdisjoint(moments), has_method)
