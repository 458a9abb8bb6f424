"""`explore`, and its result.

A state consists of the nodes' attributes, the in-flight messages and the dicts passed to
invariants. Order matters in dicts, but not in sets. A lost message is modelled as still in flight,
and delays and bandwidth have no effect. Messages are duplicated on the links where the scenario
enables duplication, or on all links if it enables none.

If the protocol has requests or calls `learned`, some schedule must complete a request or learn a
value, or the verdict is `unknown`. The exception is a scenario with a permanent cut, where no
progress is acceptable if you have an invariant and it holds.

A node's writes are durable before its next handler runs, so a message sent with `waits=False` can
only overtake writes from the same handler. No failure file is saved if a counterexample requires a
crash between two writes that the simulated disk persists together.

A bound method or closure in `self.invariants` makes the verdict `unknown`.
"""

import gc
import os
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from paxos_des.checks.check import Verdict
from paxos_des.cluster.guard.dropped_calls import watching_calls
from paxos_des.cluster.scheduled_run import scheduled_choices
from paxos_des.cluster.simulation import Simulation
from paxos_des.cluster.untested import UntestedWarning, warn_of_unused_classes
from paxos_des.names import NodeId, invariant_name
from paxos_des.node.runtime.own_methods import decides_without_clients
from paxos_des.scenario.parse import reject
from paxos_des.scenario.protocol_files import stop_import
from paxos_des.scenario.scenario import Scenario, pluralize, with_keywords
from paxos_des.search.exploring.breadth_first import BreadthFirst
from paxos_des.search.exploring.judge import Judge, ViolatedError
from paxos_des.search.exploring.local_states import LocalStates
from paxos_des.search.exploring.moves import Moves
from paxos_des.search.exploring.playback import describe_node_step, failure_of_steps
from paxos_des.search.exploring.scope import (
    Budget,
    Scope,
    warn_of_cut_start,
    warn_of_ignored_faults,
)
from paxos_des.search.failures import Failure
from paxos_des.sim.trace import Trace
from paxos_des.support.display import display_str

TICKS_PER_LOOK = 500


@dataclass(frozen=True)
class Exploration:
    """The result of `explore`.

    Attributes
    ----------
    verdict
        "ok" only if the search completed and had something to check.
    complete
        Whether all schedules of the scope were covered.
    states
        How many states of the cluster were visited.
    scope
        The search's bounds. `scope.not_covered` lists what was left out.
    reason
        A sentence that explains the verdict.
    histories
        Every reachable combination of the nodes' learned values, by slot. Slots in a named log are
        `(log, index)` pairs.
    steps
        The events that lead to the violation.
    failure
        The counterexample, if one was found.
    """

    verdict: Verdict
    reason: str
    complete: bool
    states: int
    scope: Scope = field(repr=False)
    histories: tuple[dict[NodeId, dict[Any, Any]], ...] = field(repr=False)
    steps: tuple[str, ...] = ()
    failure: Failure | None = field(default=None, repr=False)

    _repr_pretty_ = display_str

    def __str__(self) -> str:
        return f"{self.verdict}: {self.reason}\n{pluralize(self.states, 'state')} of {self.scope}"


def explore(  # noqa: PLR0913 - each is an option of its own
    scenario: Scenario | str,
    *,
    crashes: int = 0,
    timeouts: int = 0,
    duplicates: int = 0,
    requests: int | None = None,
    crashing: str = "*",
    full: bool = False,
    max_seconds: float = 600,
    max_memory_mib: int = 4096,
    on_progress: Callable[[int], object] = bool,
    **keys: object,
) -> Exploration:
    """Check agreement, exceptions and invariants in every schedule within the given bounds.

    Parameters
    ----------
    crashes, timeouts, duplicates
        The maximum number of each per schedule.
    requests
        Number of client requests. By default, the scenario's number is used if it is at most four;
        otherwise, two are sent.
    crashing
        A pattern for the nodes that may crash, such as `acceptor-*`.
    full
        Disable state-space reductions. The verdict is the same.
    max_seconds, max_memory_mib
        CPU time and peak memory at which the search ends with the verdict "unknown".
    on_progress
        Called periodically with the number of states visited.
    **keys
        Scenario keys to change, such as `protocol`.

    Raises
    ------
    InputError
        If a node reads the time, draws random numbers, or has state that cannot be compared.
    """
    stop_import()
    scenario = with_keywords(scenario, keys, explore)
    scope = Scope.of(scenario, Budget(crashes, timeouts, duplicates), requests, crashing)
    warn_of_unused_classes(scope.scenario)
    warn_of_ignored_faults(scenario)
    if crashing != "*" and not crashes:
        message = "crashing has no effect: it needs crashes of 1 or more"
        warnings.warn(message, UntestedWarning, stacklevel=2)
    limits = _Limits(max_seconds, max_memory_mib, lambda: on_progress(len(search.visited)))
    with watching_calls("nothing"):
        simulation = Simulation(scope.scenario, scheduled_choices(scope.scenario), Trace("nothing"))
    needed: set[tuple[int, int, int]] | None = None if full else set()

    def result(
        verdict: Verdict,
        reason: str,
        *,
        complete: bool = False,
        **found: Any,  # noqa: ANN401
    ) -> Exploration:
        warn_of_cut_start(search.cut_at_start)
        histories = tuple(_by_node(local, facts) for facts in judge.histories)
        unseen = dict.fromkeys((*scope.unseen, *local.unseen(), *judge.unseen()))
        covered = replace(scope, unseen=tuple(unseen))
        return Exploration(
            verdict, reason, complete, len(search.visited), covered, histories, **found
        )

    try:
        with (
            simulation,
            _few_collections(),
            Path(os.devnull).open("w", encoding="utf-8") as nowhere,
            redirect_stdout(nowhere),
            simulation.guarded(),
        ):
            local = LocalStates(scope, simulation.cluster, limits.tick)
            judge = Judge(scope, local)
            while True:
                moves = Moves(scope, local, needed, limits.tick)
                search = BreadthFirst(scope, local, judge, moves)
                search.run(limits.tick)
                if not moves.correct_guesses():
                    break
            local.shared.require_unchanged()
        for violation in simulation.suite.violations:  # the guard has ended a handler
            return result("unknown", violation.message)
    except _LimitError as error:
        return result("unknown", f"the search has reached its limit of {error}")
    except ViolatedError as error:
        path = search.path()
        failure = failure_of_steps(scope, path, local.inputs)
        check, message = error.args if failure is None else (failure.check, failure.message)
        steps = tuple(describe_node_step(step, local.inputs) for step in path)
        return result("violated", f"{check} is violated: {message}", steps=steps, failure=failure)
    for check, obstacle in local.unevaluated.items():
        return result("unknown", f"{check} was not evaluated, because {obstacle}", complete=True)
    classes = scope.scenario.definition.classes
    should_decide = scope.scenario.requests or decides_without_clients(classes)
    may_stand_still = not should_decide or scope.cut_links
    has_only_invariants = judge.watched and may_stand_still and len(search.visited) > 1
    if len(judge.histories) > 1 or moves.has_answer or has_only_invariants:
        checked = scope.checks if len(judge.histories) > 1 else scope.checks[2:]
        checked = tuple(dict.fromkeys((*checked, *map(invariant_name, local.invariants))))
        return result("ok", f"all schedules pass {', '.join(checked)}", complete=True)
    is_asked = scope.scenario.requests or judge.watched
    advice = "allow more timeouts" + ("" if is_asked else ", or add requests or an invariant")
    reason = f"no schedule learns a value or answers a request: {advice}"
    return result("unknown", reason, complete=True)


def _by_node(local: LocalStates, facts: frozenset[int]) -> dict[NodeId, dict[Any, Any]]:
    def order(fact: tuple[NodeId, Any, Any]) -> tuple[NodeId, int]:
        return fact[0], fact[1] if type(fact[1]) is int else -1

    found: dict[NodeId, dict[Any, Any]] = {}
    for node, slot, value in sorted((local.facts[one] for one in facts), key=order):
        found.setdefault(node, {})[slot] = value
    return found


@contextmanager
def _few_collections() -> Iterator[None]:
    """Collect only young garbage, such as nodes. Each full collection would visit all states."""
    before = gc.get_threshold()
    gc.set_threshold(20_000, 1_000_000)
    try:
        yield
    finally:
        gc.set_threshold(*before)


class _LimitError(Exception):
    """Ends a search that takes too much time or memory."""


class _Limits:
    def __init__(self, seconds: float, memory_mib: int, report: Callable[[], object]) -> None:
        for name, limit in (("max_seconds", seconds), ("max_memory_mib", memory_mib)):
            if not hasattr(limit, "__float__"):
                reject(name, limit, "a number")
        self._seconds, self._memory_mib, self._report = seconds, memory_mib, report
        self._began_s, self._ticks = time.process_time(), 0

    def tick(self) -> None:
        self._ticks += 1
        if self._ticks % TICKS_PER_LOOK:
            return
        self._report()
        if time.process_time() - self._began_s > self._seconds:
            limit = f"{self._seconds:g} CPU-seconds (--max-seconds)"
            raise _LimitError(limit)
        if _peak_mib() > self._memory_mib:
            limit = f"{self._memory_mib:,} MiB (--max-memory)"
            raise _LimitError(limit)


def _peak_mib() -> float:
    try:
        import resource  # noqa: PLC0415 - Windows has none
    except ImportError:
        return sys.getallocatedblocks() * 100 / 2**20  # an estimate
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak / (2**20 if sys.platform == "darwin" else 2**10)
