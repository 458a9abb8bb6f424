"""A check that is the first to use a lazy import of a library changes nothing in the node."""

import asyncio
import sys
from importlib import import_module

import pytest
from programs import scenario_of

from paxos_des import Program, simulate

PURE, IMPURE = "count = int('0')", "import os\ncount = 0 * os.getpid()"
# Each has an import, and the expression for the module `state` after it.
IMPORTS = {
    "from the package": ("lazy from . import state", "state"),
    "with dots": ("lazy import tally.state", "tally.state"),
    "under another name": ("lazy import tally.state as other", "other"),
    "through a module": ("lazy from .front import state", "state"),
    "by a list": ("__lazy_modules__ = ['tally']\nfrom tally import state", "state"),
}
LIBRARY = """
{0}
def read(): return {1}.count
def take():
    {1}.count += 1
    return {1}.count
"""


@pytest.fixture
def write(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "tally").mkdir()

    def write(library, state):
        files = {"__init__": library, "state": state, "front": "lazy from . import state"}
        for name, source in files.items():
            (tmp_path / f"tally/{name}.py").write_text(source)

    yield write
    assert "tally.state" not in sys.modules


def run_of(*, takes=True, **checks):
    class Host(Program):
        packages = ("tally",)

        async def main(self):
            self.library, self.taken = import_module("tally"), 0
            await asyncio.sleep(0.1)
            for _ in range(3 * takes):
                self.taken += 1
                assert self.library.take() == self.taken
                await asyncio.sleep(0.1)

    kind = type("Host", (Host,), checks)
    return simulate(scenario_of(kind, nodes=2, liveness_deadline="1s"))


def counts_right(nodes):
    for node in nodes:
        for _ in range(20):  # Python adapts the code
            assert node.library.read() == node.taken


def has_taken_none(nodes):
    assert all(node.library.state.count == 0 for node in nodes)


def has_taken_all(nodes):
    assert all(node.library.state.count == 3 for node in nodes)


@pytest.mark.parametrize("state", [PURE, IMPURE])
@pytest.mark.parametrize("form", IMPORTS)
def test_a_passing_invariant_changes_no_run(form, state, write):
    write(LIBRARY.format(*IMPORTS[form]), state)

    run = run_of(invariants=[counts_right])

    assert (run.first_violation, run.verdicts["counts-right"]) == (None, "ok")
    assert run.digest == run_of().digest


@pytest.mark.parametrize("form", IMPORTS)
def test_a_library_that_the_test_has_imported_stays_apart(form, write):
    write(LIBRARY.format(*IMPORTS[form]), PURE)
    original = import_module("tally.state")
    try:
        run = run_of(invariants=[counts_right])
    finally:
        for name in ("tally", "tally.state", "tally.front"):
            sys.modules.pop(name, None)

    assert (run.first_violation, run.verdicts["counts-right"], original.count) == (None, "ok", 0)


def test_a_name_gets_the_value_of_the_moment_when_the_node_first_uses_it(write):
    library = """
lazy from .state import count
from . import state
def read(): return count
def take():
    state.count += 1
    assert count == 1
    return state.count
"""
    write(library, PURE)

    def reads(nodes):
        for node in nodes * 20:
            assert node.library.read() == min(node.taken, 1)

    assert run_of(invariants=[reads]).first_violation is None


@pytest.mark.parametrize("state", [PURE, IMPURE])
def test_checks_see_the_copy_of_each_node(state, write):
    write(LIBRARY.format(*IMPORTS["from the package"]), state)

    assert run_of(invariants=[has_taken_none]).verdicts["has-taken-none"] == "violated"
    assert run_of(eventually=[has_taken_all]).verdicts["has-taken-all"] == "ok"


@pytest.mark.parametrize("kind", ["invariants", "eventually"])
@pytest.mark.parametrize(
    ("state", "verdict"),
    [
        (PURE, "ok"),
        (IMPURE, "unknown"),
        ("try:\n    import os\n    count = 0\nexcept Exception:\n    count = 1", "unknown"),
    ],
)
def test_a_module_that_is_never_imported_is_known_if_it_only_computes(kind, state, verdict, write):
    write(LIBRARY.format(*IMPORTS["from the package"]), state)

    run = run_of(takes=False, **{kind: [has_taken_none]})

    assert run.verdicts["has-taken-none"] == verdict
