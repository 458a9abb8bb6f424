"""Renaming a protocol's local variables and helpers does not change its verdict."""

import sys
from itertools import count
from types import ModuleType

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from paxos_des import Scenario, simulate

SOURCE = """
from types import SimpleNamespace
from paxos_des import Node, Request

def all_ready({argument}):
    assert all({item}.is_ready for {item} in {argument})

def constant(state, operation):
    return state, True

def {function}({argument}):
    for {item} in {argument}.ATTRIBUTE:
        {item}()

class Member(Node):
    is_ready = False
    IN_CLASS

    def on_start({me}):
        ON_INSTANCE
        {me}.{method}()
        START

    def {method}({me}):
        {me}.is_ready = IS_CORRECT
        {local} = SimpleNamespace(ATTRIBUTE=[], run=list)
        USE

    SERVE
"""
CHECKS = {"invariants": "[all_ready]", "eventually": "[all_ready]", "model": "constant"}
USES = (
    "for {item} in {local}.ATTRIBUTE: {item}()",
    "{function}({local})",
    "len({local}.ATTRIBUTE)",
    "{local} = {me}; {item} = {local}.ATTRIBUTE",
)
LOOP = """({me}):
        while True:
            {local} = {me}
            {local}.reply((yield {local}.receive(KINDS))[1], {me}.is_ready)"""
STYLES = (
    ("pass", "def on_request({me}, {item}): {me}.reply({item}, {me}.is_ready)"),
    ("{me}.env.process({me}.{process}())", "def {process}" + LOOP.replace("KINDS", "Request")),
    ("{me}.start_process({me}.{process}())", "def {process}" + LOOP.replace("KINDS", "")),
    ("{local} = {me}; {me}.env.process({local}.run())", "def run" + LOOP.replace("KINDS", "")),
)
PLACES = ("me", "local", "item", "argument", "function", "method", "process")
PLAIN = ["self", "plan", "one", "everyone", "perform", "prepare", "serve"]
SUGGESTIVE = ["node", "server", "request", "check", "callback", "handle", "main", "_run"]
_NUMBERS = count()


@st.composite
def templates(draw):
    """Draw a protocol whose names are still open, and whether it is correct."""
    attribute, is_correct = draw(st.sampled_from(list(CHECKS))), draw(st.booleans())
    start, serve = draw(st.sampled_from(STYLES))
    declaration, is_in_class = f"{attribute} = {CHECKS[attribute]}", draw(st.booleans())
    return fill(
        is_correct,
        IN_CLASS=declaration if is_in_class else "",
        ON_INSTANCE="" if is_in_class else "{me}." + declaration,
        START=start,
        SERVE=serve,
        USE=draw(st.sampled_from(USES)),
        ATTRIBUTE=attribute,
    )


def fill(is_correct, **parts):
    template = SOURCE.replace("IS_CORRECT", str(is_correct))
    for placeholder, text in parts.items():
        template = template.replace(placeholder, text)
    return template, is_correct


def outcome(template, names):
    module = ModuleType(f"renamed_{next(_NUMBERS)}")
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, module.__name__, module)
        exec(template.format(**dict(zip(PLACES, names, strict=False))), vars(module))  # noqa: S102
        scenario = Scenario(protocol=module.Member, nodes=1, requests=2, liveness_deadline="1s")
        run = simulate(scenario, seed=0)
    return run.verdicts, run.verdict, run.stats.answered


LIST_OF_ANOTHER_OBJECT = fill(
    is_correct=False, IN_CLASS="eventually = [all_ready]", ON_INSTANCE="", START="",
    SERVE=STYLES[0][1], USE=USES[0], ATTRIBUTE="eventually",
)  # fmt: skip


@settings(max_examples=60)
@given(templates(), st.permutations(PLAIN + SUGGESTIVE))
@example(LIST_OF_ANOTHER_OBJECT, ["self", "node", *PLAIN[2:]])
def test_renaming_variables_and_helpers_keeps_the_verdict(drawn, names):
    template, is_correct = drawn

    renamed = outcome(template, names)

    assert renamed == outcome(template, PLAIN)
    assert renamed[1] == ("ok" if is_correct else "violated")
