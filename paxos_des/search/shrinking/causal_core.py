"""Finds the causal core of a failure: events that are enough to reproduce it, in order.

For example: leader-0 receives a request, sends a Prepare to two nodes, receives a Promise from
both, and so on.

The failing run is replayed with controlled scheduling, as a script of the events that happened in
it. Then events are removed: first all that are not in the causal past of the violation, then one
after the other. After each removal, the rest is run again. Events that can no longer happen are
skipped, and the search continues with those that did happen (see `event_script`). So each success
makes the script shorter.

A causal core ignores durations, so it might fire a long timer before a short one.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from itertools import islice, permutations
from math import inf

from paxos_des.checks.check import Violation
from paxos_des.cluster.scheduled_run import scheduled_choices, without_timed_faults
from paxos_des.cluster.simulation import Simulation
from paxos_des.names import NodeId, index_of
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.event_script import (
    EventName,
    ScriptedEnvironment,
    ScriptedScheduler,
    causal_past,
)
from paxos_des.search.shrinking.executed_events import executed_events
from paxos_des.search.shrinking.reductions import reductions_of
from paxos_des.sim.event_kinds import EnabledEvent
from paxos_des.sim.trace import Recording, Trace

RUNS_MAX = 1_000
"""Runs that the search takes by default."""
PAST_MAX = 500
"""With a limit on events, a longer causal past does not become a core that anybody could read."""
PERMUTATIONS_MAX = 6
"""Number of ways in which nodes are permuted."""


Core = tuple[EventName, ...]
"""The events that are enough for a violation, in order."""


def causal_core(failure: Failure, *, runs_max: int = RUNS_MAX) -> Core:
    """Return the causal core of a failure; only the violated check is run.

    It is empty if the violation does not occur with controlled scheduling: because it needs a
    clock, a damaged disk or a time limit, or because the schedule does not violate the check.

    The core is 1-minimal: no single event can be removed (Zeller and Hildebrandt, *Simplifying and
    Isolating Failure-Inducing Input*, IEEE TSE 2002). That is a local minimum. So the search is
    repeated from scripts without detours, and the smallest core is returned. After `runs_max` runs,
    it is the best one so far.
    """
    search = core_search(failure, runs_max)
    return () if search is None else search.find()


def core_search(failure: Failure, runs_max: int) -> "CausalCoreSearch | None":
    """Return the search for a failure's core; None if its protocol relies on clocks."""
    scenario = failure.scenario
    if scenario.definition.tolerated_drift(scenario) is not None:
        return None
    return CausalCoreSearch(without_timed_faults(scenario), failure, runs_max)


class CausalCoreSearch:
    """Runs scripts, and removes events from them, in the result of `schedulable`. Clients send the
    same requests as in the failure's schedule. The search is over after `runs_max` runs, when these
    have had `events_max` events, or when `is_late` says so.
    """

    def __init__(self, scenario: Scenario, failure: Failure, runs_max: int) -> None:
        self.scenario, self._failure = scenario, failure
        self._check, self._cause = failure.check, failure.violation.cause
        self._requests = tuple(
            one
            for one in failure.schedule
            if one.key.kind in ("operation", "random", "failed", "chance")
        )
        self.runs_max, self.events_max = runs_max, inf
        self.is_late: Callable[[], bool] = lambda: False
        self.runs = self.events = 0
        self._passing: set[Core] = set()

    @property
    def is_over(self) -> bool:
        return self.is_late() or self.runs >= self.runs_max or self.events >= self.events_max

    def find(self) -> Core:
        """Return the smallest core that it finds: see `causal_core`."""
        if self.is_over:
            return ()
        past = self.start(executed_events(self._failure))
        if past is None or (len(past) > PAST_MAX and self.events_max < inf):
            return ()
        best, before = self.shrink(past), None
        while best != before and not self.is_over:
            before = best
            for shorter in self.without_detours(best):
                best = min(best, self.shrink(shorter), key=len)
        return tuple(best)

    def start(self, script: Sequence[EventName]) -> list[EventName] | None:
        """Return the causal past of a script's violation; None if there is no violation."""
        result = self._run(script, "trace")  # with it, violations have all their evidence
        if result is None:
            return None
        env, scheduler, violation = result
        names, events = env.names(), [event for _, event in env.executed]
        proofs = {
            max(0, bisect_right(scheduler.marks, number) - 1) for number in violation.evidence
        }
        past = causal_past(events, sorted(proofs | {len(events) - 1}))
        return names if self.is_over else self.replay_script([names[at] for at in past]) or names

    def shrink(self, names: list[EventName]) -> list[EventName]:
        """Remove events until no single event can be removed, or the search is over."""
        size, before = max(1, len(names) // 32), None
        while size > 1 or names != before:
            before = names
            names = self._remove_runs(names, size)
            size = max(1, size // 2)
        return names

    def _remove_runs(self, names: list[EventName], size: int) -> list[EventName]:
        """Try once to remove each run of `size` adjacent events.

        After a success, the events that did happen replace the script. The first ones are tried
        first, because all their effects go with them.
        """
        done = 0
        while done < len(names) and not self.is_over:
            rest = self.replay_script([*names[:done], *names[done + size :]])
            if rest is None:
                done += size
            else:
                names = rest
        return names

    def without_detours(self, names: list[EventName]) -> Iterator[list[EventName]]:
        """Yield the events of failing runs that `scripts_without_detours` makes possible."""
        result = self._run(names) if any(name.kind == "timer" for name in names) else None
        if result is None:
            return
        events = [event for _, event in result[0].executed]
        for script in scripts_without_detours(events, result[0].names(), self.scenario):
            again = self._run(script) if not self.is_over else None
            if again is not None:
                yield again[0].names()

    def replay_script(self, script: Sequence[EventName]) -> list[EventName] | None:
        """Return the events of a script that happen; None if the check is not violated."""
        result = None if tuple(script) in self._passing else self._run(script)
        if result is None:
            self._passing.add(tuple(script))
        return None if result is None else result[0].names()

    def _run(
        self, script: Sequence[EventName], record: Recording = "nothing"
    ) -> tuple[ScriptedEnvironment, ScriptedScheduler, Violation] | None:
        """Run a script; return None if the check is not violated."""
        self.runs += 1
        self.events += len(script)
        trace = Trace(record)
        scheduler = ScriptedScheduler(script, trace)
        env = ScriptedEnvironment(scheduler, len(script))
        choices = scheduled_choices(self.scenario, None, self._requests)
        choices.keyed_places = frozenset(one.key.place for one in self._requests)
        simulation = Simulation(self.scenario, choices, trace, (self._check,), env=env)
        try:
            with simulation:
                simulation.run()
        except AssertionError:
            # With fewer events, a broken protocol may fail an assertion of its own. That is not the
            # violation that we look for.
            return None
        violations = (
            one
            for one in simulation.suite.violations
            if one.check == self._check and one.cause == self._cause
            if not one.is_at_end  # a correct protocol may need the events that are cut
        )
        violation = next(violations, None)
        return None if violation is None else (env, scheduler, violation)


def scripts_without_detours(
    events: Sequence[EnabledEvent], names: Sequence[EventName], scenario: Scenario
) -> Iterator[list[EventName]]:
    """Yield scripts without the detours of a run, with its `swapped_groups` permuted in each way.

    A node whose first attempt was rejected tries again. Often another node would not have been
    rejected at all. If the two are swapped, everything that nodes did before their last attempt can
    be removed at once, but not one by one.
    """
    leaders, groups = scenario.leader_names, reductions_of(scenario).swapped_groups
    left_out = _earlier_attempts(events, leaders)
    rest = [name for place, name in enumerate(names) if place not in left_out]
    indices = sorted({index_of(name.node) for name in rest if name.node in leaders})
    for permuted in islice(permutations(indices), PERMUTATIONS_MAX):
        pairs = zip(indices, permuted, strict=True)
        new = {f"{group}-{one}": f"{group}-{other}" for one, other in pairs for group in groups}
        yield [
            name._replace(node=new.get(name.node, name.node), peer=new.get(name.peer, name.peer))
            for name in rest
        ]


def _earlier_attempts(events: Sequence[EnabledEvent], leaders: Sequence[NodeId]) -> frozenset[int]:
    """Return the places of timers, and of all effects of any leader's attempt except its last one.

    The start of the first attempt is not among them, because the last attempt now starts there.
    """
    attempts: dict[int, tuple[NodeId, int]] = {}
    last: dict[NodeId, int] = {}
    starts: set[int] = set()
    for place, event in enumerate(events):
        node, attempt = event.node, attempts.get(event.parent)
        if attempt is None or event.kind == "timer":
            starts.add(place)
            if node in leaders:
                attempts[event.number] = (node, event.number)
                last[node] = event.number
        else:
            attempts[event.number] = attempt
            if event.kind == "fsync" and node == attempt[0]:
                starts.add(place)
    return frozenset(
        place
        for place, event in enumerate(events)
        if event.kind == "timer"
        or (
            place not in starts
            and (attempt := attempts.get(event.number)) is not None
            and attempt[1] != last[attempt[0]]
        )
    )
