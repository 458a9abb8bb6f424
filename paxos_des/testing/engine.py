"""Everything that relies on the internals of Hypothesis. Nothing here imports it.

A later version may lack any of these names. A test must then still pass or fail rightly, although
it may be slower, less well shrunk, lack its warnings or progress, or ignore the `deadline`.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from inspect import currentframe
from itertools import islice
from time import perf_counter
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from paxos_des.names import is_of_package
from paxos_des.testing.progress_line import show_examples, show_shrinking

State = TypeVar("State")
_STATES: WeakKeyDictionary[Any, Any] = WeakKeyDictionary()
"""The objects of `per_test`, by `_execution`."""


def _internal(module: str, name: str) -> Any:  # noqa: ANN401 - any object, or None
    return getattr(sys.modules.get(f"hypothesis.{module}"), name, None)


def is_in_test() -> bool:
    ask = getattr(sys.modules.get("hypothesis"), "currently_in_test_context", None)  # it is public
    return ask is not None and bool(ask())


def _context() -> Any:  # noqa: ANN401 - a `BuildContext`, or None
    current = _internal("control", "current_build_context")
    return current() if current is not None and is_in_test() else None


def _execution() -> Any:  # noqa: ANN401 - a `StateForActualGivenExecution`, or None
    """Return the object that stands for this call of the running test."""
    frame = currentframe()
    while frame is not None:
        is_of_engine = frame.f_code.co_name in ("execute_once", "run_engine")
        if is_of_engine and frame.f_globals.get("__name__", "").startswith("hypothesis."):
            return frame.f_locals.get("self")
        frame = frame.f_back
    return None


def is_trial() -> bool:
    """Return whether Hypothesis is trying an example that it does not show."""
    return is_in_test() and not getattr(_context(), "is_final", False)


def sees_end_of_test() -> bool:
    """Return whether Hypothesis still has the hooks with which `per_test` sees a test end."""
    execution, note = _execution(), _internal("statistics", "note_statistics")
    if execution is None or note is None or _internal("core", "note_statistics") is not note:
        return False
    is_called = any(_mentions(one, note.__name__) for one in vars(type(execution)).values())
    has_collector = hasattr(_internal("statistics", "collector"), "value")
    has_collector &= _mentions(note, "collector")
    return is_called and has_collector and hasattr(_context(), "is_final")


def _mentions(function: object, name: str) -> bool:
    return name in getattr(getattr(function, "__code__", None), "co_names", ())


def is_explicit_example() -> bool:
    """Return whether the test has listed this example, so that it is judged by itself."""
    return is_in_test() and not is_trial() and _execution() not in list(_STATES)


def show_progress() -> None:
    """Show how many examples have passed, or that a failing one is being shrunk."""
    with suppress(AttributeError):
        runner = _execution()._runner
        if runner.interesting_test_cases:
            show_shrinking()
        else:
            show_examples(runner.valid_test_cases, runner.settings.max_examples)


def at_end_of_example(function: Callable[[], object]) -> bool:
    """Call a function when this example ends. Return False if that cannot be arranged."""
    tasks = getattr(_context(), "tasks", None)
    add = _internal("control", "cleanup") if tasks is None else tasks.append
    if add is not None:
        with suppress(AttributeError):  # `cleanup` uses `tasks`, too
            add(function)
            return True
    return False


def _is_failure(error: BaseException) -> bool:
    """Return whether an exception fails an example, and does not reject, skip or interrupt it."""
    failed = getattr(sys.modules.get("_pytest.outcomes"), "Failed", ())  # of `pytest.fail`
    if _is_abort(error) or isinstance(error, _internal("errors", "UnsatisfiedAssumption") or ()):
        return False
    return isinstance(error, (Exception, SystemExit, GeneratorExit, failed))


def _is_abort(error: BaseException) -> bool:
    """Return whether the user has quit the debugger, or called `pytest.exit`."""
    quitting = getattr(sys.modules.get("bdb"), "BdbQuit", ())
    return isinstance(error, (quitting, getattr(sys.modules.get("_pytest.outcomes"), "Exit", ())))


def _watch_for_discard() -> Callable[[], bool]:
    """Return a function that tells whether the current draw was later discarded, as by `.filter`.

    Hypothesis records nested spans of draws. A draw is discarded with any span that encloses it.
    """
    data: Any = getattr(_context(), "data", None)
    kinds = _internal("internal.conjecture.data", "TrailType")
    try:
        trail = data._ConjectureData__span_record.trail
        discard, keep, choice = kinds.STOP_SPAN_DISCARD, kinds.STOP_SPAN_NO_DISCARD, kinds.CHOICE
    except AttributeError:
        return lambda: False
    start = len(trail)

    def is_discarded() -> bool:
        later_spans = 0  # that are open
        for item in islice(trail, start, None):
            if item > choice:  # the label of a span that starts
                later_spans += 1
            elif item in (discard, keep) and later_spans:
                later_spans -= 1
            elif item == discard:
                return True
        return False

    return is_discarded


def after_example(
    on_pass: Callable[[], object], on_failure: Callable[[BaseException], object]
) -> bool:
    """Call a function when the test has passed or failed this example, unless the example is
    rejected or the current draw is discarded. An exception in `on_pass` fails the example. Return
    False if neither will be called.
    """
    outer, is_discarded = sys.exception(), _watch_for_discard()

    def call() -> None:
        __tracebackhide__ = True
        if is_discarded():
            return
        error = sys.exception()
        if error is outer:
            try:
                on_pass()
            except Exception as late:
                on_failure(late)
                raise
        elif error is not None and _is_failure(error):
            on_failure(error)

    return at_end_of_example(call)


class FailingExample:
    """An example that Hypothesis is about to show. It is an AttributeError if Hypothesis lacks
    anything that a repetition needs.
    """

    def __init__(self, execution: Any, result: Any) -> None:  # noqa: ANN401 - a `ConjectureResult`
        core: Any = sys.modules.get("hypothesis.core")
        self._execute, self._data_for = execution.execute_once, core.ConjectureData.for_choices
        self._choices, self._origin = result.choices, result.interesting_origin
        self._origin_of = core.InterestingOrigin.from_exception
        self._ends = (sys.modules["hypothesis.errors"].StopTest, *core.skip_exceptions_to_reraise())
        self._failures = core.failure_exceptions_to_catch()
        self.key = repr(tuple(self._choices))  # the `example_key` while it is repeated or shown

    def error(self) -> BaseException | None:
        """Call the test again with the same draws. Return its error if that is of the same class,
        and from the same line.
        """
        try:
            self._execute(self._data_for(self._choices))
        except self._ends:
            return None
        except self._failures as error:
            if _is_abort(error):
                raise
            if self._origin_of(error) == self._origin:
                return sys.exception()
        return None


def example_key() -> str:
    """Return what tells the running example from others, if it is a repetition."""
    data = getattr(_context(), "data", None)
    return repr(tuple(getattr(data, "prefix", None) or ()))


def _examples_to_shrink(execution: Any) -> list[FailingExample]:  # noqa: ANN401 - see `_execution`
    """Return the failures of the test that is ending, unless its settings forbid shrinking."""
    with suppress(AttributeError):
        if sys.modules["hypothesis"].Phase.shrink in execution.settings.phases:
            results = execution._runner.interesting_test_cases.values()
            return [FailingExample(execution, one) for one in results]
    return []


def _has_passed(execution: Any, statistics: Any) -> bool:  # noqa: ANN401 - as above
    """Return whether no example is known to have failed. In doubt, the test is judged."""
    with suppress(AttributeError):
        return not execution._runner.interesting_test_cases
    phases = [one for name, one in statistics.items() if name.endswith("-phase")]
    return not any(phase.get("distinct-failures") for phase in phases)


def per_test(
    make: Callable[[], State],
    on_pass: Callable[[State], object],
    shrink: Callable[[State, FailingExample], object],
    on_failure: Callable[[State], object] = bool,
) -> State:
    """Return an object that all trials share in one call of a test. `on_pass` gets it after the
    last one, if none has failed. Otherwise, `shrink` gets it with each failure and then
    `on_failure` gets it, and the examples that are shown share it too.
    """
    execution = _execution() if is_in_test() else None
    if execution is None or not (execution in _STATES or is_trial()):
        return make()
    if execution not in _STATES:
        _STATES[execution] = make()
    collector = _internal("statistics", "collector")
    if is_trial() and hasattr(collector, "value"):
        found = collector.value
        if not isinstance(found, _EndOfTest) or found.execution is not execution:
            # One of another test is left if that test was aborted.
            previous = found.previous if isinstance(found, _EndOfTest) else found
            collector.value = _EndOfTest(execution, on_pass, on_failure, shrink, previous)
    state: State = _STATES[execution]
    return state


@dataclass(frozen=True)
class _EndOfTest:
    """Receives the statistics of a test: this is the only call that Hypothesis makes at its end."""

    execution: Any
    on_pass: Callable[[Any], object]
    on_failure: Callable[[Any], object]
    shrink: Callable[[Any, FailingExample], object]
    previous: Callable[[Any], object] | None

    def __call__(self, statistics: dict[str, Any]) -> None:
        is_own = _execution() in (self.execution, None)  # not if its test was aborted
        try:
            for example in _examples_to_shrink(self.execution) if is_own else ():
                self.shrink(_STATES[self.execution], example)
        finally:
            _internal("statistics", "collector").value = self.previous
        if self.previous is not None:
            self.previous(statistics)
        if is_own and _has_passed(self.execution, statistics):
            self.on_pass(_STATES.pop(self.execution))
        elif is_own:
            self.on_failure(_STATES[self.execution])


@contextmanager
def untimed() -> Iterator[None]:
    """Exclude simulations from the time limits of Hypothesis. By default, a test fails if the first
    ten examples take a second, or if one takes 0.2 seconds.

    Hypothesis excludes only the time of garbage collections. So other time is added to that.
    """
    module: Any = sys.modules.get("hypothesis.internal.conjecture.junkdrawer")
    before_s, start_s = getattr(module, "_gc_cumulative_time", None), perf_counter()
    try:
        yield
    finally:
        if before_s is not None:
            module._gc_cumulative_time = before_s + perf_counter() - start_s
        elif is_in_test():
            _lift_time_limits()


def _lift_time_limits() -> None:
    hypothesis, execution = sys.modules["hypothesis"], _execution()
    too_slow = hypothesis.HealthCheck.too_slow
    owners: tuple[Any, ...] = execution, getattr(execution, "_runner", None)
    for owner in owners:
        old = getattr(owner, "settings", None)
        if old is not None and (old.deadline or too_slow not in old.suppress_health_check):
            suppressed = [*old.suppress_health_check, too_slow]
            owner.settings = hypothesis.settings(
                old, deadline=None, suppress_health_check=suppressed
            )


def choice_counter() -> Callable[[], int | None]:
    """Return a function that counts the choices of the running example, even after it has ended.
    That function returns None if the number is not known.
    """
    data = getattr(_context(), "data", None)

    def count() -> int | None:
        nodes = getattr(data, "nodes", None)
        return None if nodes is None else len(nodes)

    return count


def skip_phases(*skipped: str) -> None:
    """Keep Hypothesis from varying the failing example. The `shrink` of `per_test` still runs."""
    hypothesis = sys.modules["hypothesis"]
    with suppress(AttributeError):
        runner = _execution()._runner
        if not runner.interesting_test_cases:  # an earlier failure may have other draws
            phases = [phase for phase in runner.settings.phases if phase.name not in skipped]
            runner.settings = hypothesis.settings(runner.settings, phases=phases)


def skip_own_constants() -> None:
    """Keep Hypothesis from parsing the modules of this package for constants that it could draw.

    It does so if the package is not in `site-packages`, and that takes seconds.
    """
    providers = sys.modules.get("hypothesis.internal.conjecture.providers")
    seen: set[int] = getattr(providers, "_seen_modules", set())
    if getattr(providers, "_sys_modules_len", None) != len(sys.modules):
        seen.update(id(one) for name, one in sys.modules.copy().items() if is_of_package(name))


def stop_tracing() -> None:
    """Stop Hypothesis from finding the lines that only failing examples run, until the next one.

    These would be lines of the simulator, and it takes long to find them.
    """
    is_observed = _internal("internal.observability", "observability_enabled")
    if is_observed is not None and is_observed():
        return  # the same tracer finds the coverage that the user has asked for
    if branches := sys.modules.get("hypothesis.internal.branches"):
        vars(branches)["_collecting_lines"] = None
