"""A wrong argument of a node or its storage is the user's bug. A bug of the simulator never is."""

import gc
import inspect
import json
import os
import re
import subprocess
import sys
from itertools import product
from pathlib import Path
from random import Random

import pytest
import wrong_calls
from planted import plant
from sizes import sized
from wrong_calls import CALLS, VALUES, outcome, run_of

from paxos_des import Node, NotSimulatedError

OF_PYTHON = re.compile(r"'Unset' object has no attribute|cannot pickle")
"""Python's own words are clear for these values, and for the methods of a dict or a list."""
FAULTS = (
    "len(5)",
    "raise ValueError",
    "{it}.no_such_attribute",
    "dict()[id({it})]",
    "divmod({it}, None)",
    "None.__doc__({it})",
    "(lambda: 0)({it})",
)
"""Most of them fail on an argument, which may be a right value of the user."""


def drawn(items, count, name=""):
    return Random(f"0 {name}").sample(items, sized(ci=count, full=len(items)))  # noqa: S311


def test_the_calls_are_of_all_methods_that_take_arguments():
    methods = inspect.getmembers(Node, inspect.isfunction)
    taking = {name for name, one in methods if len(inspect.signature(one).parameters) > 1}
    called = set(re.findall(r"node\.(\w+)\(", " ".join(CALLS)))

    assert called == {name for name in taking if not name.startswith(("_", "on_"))}


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("call", CALLS)
def test_an_argument_is_taken_or_refused_with_a_sentence(call):
    for value in drawn(VALUES, 8, call):
        found = outcome(call, value)

        assert found["gap"] is None, value
        if (words := found["words"]) and "storage" not in call and not OF_PYTHON.search(words):
            assert re.search(r": expected .*, got ", words), value


def outcomes_in_new_process(cases):
    code = "import json, wrong_calls as it; print(json.dumps(it.outcomes(json.loads(input()))))"
    environment = {**os.environ, "PYTHONPATH": str(Path(wrong_calls.__file__).parent)}
    printed = subprocess.check_output(
        [sys.executable, "-c", code], input=json.dumps(cases), env=environment, text=True
    )
    return json.loads(printed.splitlines()[-1])


def test_the_finding_does_not_depend_on_the_columns_of_the_code(monkeypatch):
    cases = [("node.set_timer('t', it)", "10**400"), *drawn([*product(CALLS, VALUES)], 150)]
    usual = outcomes_in_new_process(cases)
    monkeypatch.setenv("PYTHONNODEBUGRANGES", "1")
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")  # later tests would lack their columns

    assert outcomes_in_new_process(cases) == usual


def functions_of_right_calls():
    """Return each function of `node` and `sim` that a run executes, with its call and value."""
    cases = {}
    for call in CALLS:
        values = ("'node-1'", "3", "0.5", "Hello()", "'a'", "True", "()", "request")
        if value := next((one for one in values if not outcome(call, one)["bug"]), None):
            sys.setprofile(lambda frame, *_, it=(call, value): cases.setdefault(frame.f_code, it))
            try:
                run_of(call, value)
            finally:
                sys.setprofile(None)
    found = [
        (one, cases[one.__code__])
        for one in gc.get_referrers(*cases)
        if inspect.isfunction(one)
        and str(one.__module__).startswith(("paxos_des.node", "paxos_des.sim"))
        and "<" not in one.__code__.co_qualname
        and one.__code__.co_argcount
    ]
    return sorted(found, key=lambda one: (one[0].__module__, one[0].__qualname__))


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.own_errors
def test_a_planted_bug_is_never_a_violation(monkeypatch):
    plants, noticed = drawn([*product(functions_of_right_calls(), FAULTS)], 40), 0
    for (function, case), fault in plants:
        last = function.__code__.co_varnames[function.__code__.co_argcount - 1]
        with monkeypatch.context() as patch:
            plant(patch, function, fault.format(it=last))
            try:
                run = run_of(*case)
            except NotSimulatedError, TypeError, ValueError, AttributeError, KeyError:
                continue  # before or after the run, so there is no verdict

            assert run.violations == (), (function, fault)
            noticed += run.gap is not None
    assert noticed > len(plants) / 3
