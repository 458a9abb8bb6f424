"""A test keeps its verdict if Hypothesis renames any private name that `engine` uses."""

import inspect
import re
import time
from types import ModuleType

import pytest
from hypothesis import given, settings

from paxos_des import Node, Scenario
from paxos_des.errors import NotSimulatedError
from paxos_des.testing import (
    SafetyViolation,
    assert_safe,
    assertions,
    drawn_scenarios,
    engine,
    examples,
    runs,
    strategies,
    tally,
)  # fmt: skip

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

PRIVATE = """
control current_build_context is_final tasks cleanup data prefix execute_once run_engine self core
ConjectureData for_choices choices interesting_origin InterestingOrigin from_exception StopTest
UnsatisfiedAssumption skip_exceptions_to_reraise failure_exceptions_to_catch settings _runner
interesting_test_cases statistics collector value -phase distinct-failures junkdrawer
_gc_cumulative_time providers _seen_modules _sys_modules_len observability observability_enabled
branches _collecting_lines nodes _ConjectureData__span_record TrailType valid_test_cases
note_statistics
"""


def hide(name, monkeypatch):
    """Let `engine` ask for another name. Hypothesis itself goes on working, as a new one would."""
    source, count = re.subn(rf'(?<=[."]){name}\b', "renamed", inspect.getsource(engine))
    assert count, name
    changed = ModuleType(engine.__name__)
    exec(source, vars(changed))  # noqa: S102 - our own code
    for module in (assertions, drawn_scenarios, strategies, tally):
        for imported, value in list(vars(module).items()):
            if getattr(value, "__module__", None) == engine.__name__:
                monkeypatch.setattr(module, imported, getattr(changed, imported))


class Correct(Node):
    def on_request(self, request):
        self.learned(0, request)
        self.reply(request)


class Raising(Node):
    def on_request(self, _):
        raise ValueError


class Idle(Node):
    def on_request(self, _):
        pass


def check(kind, test, **more):
    @settings(max_examples=3, **more)
    @given(runs(Scenario(protocol=kind, nodes=1, requests=1, liveness_deadline="none")))
    def inner(run):
        test(run)

    inner()


def answers_nothing(run):
    assert run.stats.answered == 0, "it has answered"


@pytest.mark.sampled(every=23)
@pytest.mark.parametrize("name", PRIVATE.split())
@pytest.mark.usefixtures("nothing_waived")
def test_verdicts_do_not_need_a_private_name(name, monkeypatch):
    hide(name, monkeypatch)
    monkeypatch.setattr(examples, "SEARCH_EVENTS", 1)
    monkeypatch.setattr(strategies, "SHRINK_SECONDS", 0)
    monkeypatch.setattr(assertions, "why_not_reproducible", lambda *_: None)  # it starts a process

    check(Correct, assert_safe)
    with pytest.raises(NotSimulatedError):
        check(Idle, assert_safe)
    with pytest.raises(SafetyViolation):
        check(Raising, id)
    with pytest.raises(AssertionError, match="it has answered"):
        check(Correct, answers_nothing)
    with pytest.raises(SafetyViolation):
        check(Raising, lambda run: run.first_violation)


@pytest.mark.parametrize("name", ["junkdrawer", "_gc_cumulative_time"])
def test_slow_runs_exceed_no_time_limit(name, monkeypatch):
    hide(name, monkeypatch)
    clock, simulate, slow_runs = time.perf_counter, strategies.Run._simulate, []

    def simulate_slowly(*given, **options):
        slow_runs.append(1)
        return simulate(*given, **options)

    monkeypatch.setattr(strategies.Run, "_simulate", simulate_slowly)
    monkeypatch.setattr(time, "perf_counter", lambda: clock() + 100 * len(slow_runs))

    check(Correct, lambda run: run.trace, deadline=200, suppress_health_check=())
