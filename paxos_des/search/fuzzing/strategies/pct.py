"""The strategy `pct`: random priorities of nodes, of which a few drop at random steps.

Burckhardt, Kothari, Musuvathi and Nagarakatte, *A Randomized Scheduler with Probabilistic
Guarantees of Finding Bugs* (ASPLOS 2010). PCT finds a bug that needs d ordering constraints with a
probability of at least 1/(n k^(d-1)), if n threads take k steps. The paper's threads are our nodes,
and a node gets messages in the order in which they were sent.

By default, a timer fires only if no message or write is left. In three quarters of the runs, timers
also fire early, messages are lost, and nodes crash. The guarantee does not need these runs, but
most bugs do.
"""

from functools import partial

from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.attempt import Attempt
from paxos_des.cluster.check_selection import checks_of, deadline_checks
from paxos_des.cluster.scheduled_run import limit_requests, run_scheduled, steps_of
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays
from paxos_des.search.fuzzing.strategies.strategy import Share, Strategy
from paxos_des.search.fuzzing.strategies.timed_pct import prioritize
from paxos_des.sim.choices import Random
from paxos_des.sim.event_kinds import EnabledEvent
from paxos_des.sim.scheduler import Action

DEPTH_MAX = 4
HIGH = 1 << 63
"""Initial priorities are at least this. Those that a change point assigns are lower."""
FAULT_FREE_ONE_IN = 4
TIMER_ONE_IN, LOSS_ONE_IN, CRASH_ONE_IN = 16, 16, 32
"""In runs with faults, one in so many steps is a timer; one in so many messages is lost; and one in
so many steps is a crash, or the restart of the node that has crashed."""
STEPS = 64
"""In half of the runs, change points are among so many steps.

Most runs of a small cluster are not longer, and a change point after the end has no effect.
"""


class Pct:
    """Lets the node with the highest priority take the next step. At each of the `depth` - 1 change
    points, it gets another priority.
    """

    def __init__(self, seed: int, steps_max: int) -> None:
        random = self._random = Random(seed, "pct")
        self.depth = 1 + random.randrange(DEPTH_MAX)
        steps = random.choice((min(steps_max, STEPS), steps_max))
        self.changes = {random.randrange(steps): left for left in range(self.depth - 1, 0, -1)}
        self.is_fault_free = random.chance(FAULT_FREE_ONE_IN)
        self._priorities: dict[str, int] = {}
        self._step = 0

    def next_event(
        self, events: list[EnabledEvent], may: frozenset[Action]
    ) -> tuple[Action, int] | None:
        has_faults, random = not self.is_fault_free, self._random
        places = [at for at, event in enumerate(events) if event.kind in ("deliver", "fsync")]
        timers = [at for at, event in enumerate(events) if event.kind == "timer"]
        crashes = [at for at, event in enumerate(events) if event.kind == "crash"]
        restarts = [at for at, event in enumerate(events) if event.kind == "restart"]
        if has_faults and (crashes or restarts) and random.chance(CRASH_ONE_IN):
            return "happen", random.choice(restarts or crashes)
        if not places or (timers and has_faults and random.chance(TIMER_ONE_IN)):
            return ("happen", random.choice(timers)) if timers else None
        place = self._highest(events, places)
        dropped = self.changes.get(self._step)
        self._step += 1
        if dropped is not None:
            self._priorities[events[place].node] = dropped
            place = self._highest(events, places)
        is_lost = (
            has_faults
            and "lose" in may
            and events[place].kind == "deliver"
            and random.chance(LOSS_ONE_IN)
        )
        return ("lose" if is_lost else "happen"), place

    def _highest(self, events: list[EnabledEvent], places: list[int]) -> int:
        """Return the place of the oldest event at the node with the highest priority."""
        for place in places:
            if events[place].node not in self._priorities:
                self._priorities[events[place].node] = HIGH | self._random.getrandbits64()
        return max(places, key=lambda place: self._priorities[events[place].node])


class PctStrategy(Strategy):
    """Random node priorities, some of which are lowered at random steps."""

    checks_deadlines = False

    def __init__(self, scenario: Scenario, checks: tuple[str, ...]) -> None:
        self._timed: RandomDelays | None = None
        if is_schedulable(scenario):
            self._scenario = limit_requests(scenario)
            self._checks = checks
            self._steps_max = steps_of(self._scenario)[1]
        else:  # a deadline does not allow for a node that is slow on purpose
            checks = checks_of(scenario) if checks == CHECKS else checks
            left_out = deadline_checks(scenario)
            self._timed = RandomDelays(
                scenario, tuple(one for one in checks if one not in left_out)
            )

    @staticmethod
    def scheduled_runs(scenario: Scenario) -> Share:
        return "all" if is_schedulable(scenario) else "none"

    def attempt(self, seed: int) -> Attempt:
        if self._timed is not None:
            return self._timed.attempt(seed, partial(prioritize, seed, DEPTH_MAX))
        scheduler = Pct(seed, self._steps_max)
        return run_scheduled(self._scenario, scheduler, self._checks, seed=seed)


def is_schedulable(scenario: Scenario) -> bool:
    """Whether a scheduler may pick the order of all events, including timers."""
    try:
        limit_requests(scenario)
    except ScenarioError:
        return False
    return True


def pct_bound(nodes: int, steps: int) -> tuple[float, ...]:
    """Return lower bounds on the probability that a run finds a bug of depth 1, 2, and so on.

    It is the bound of the paper, multiplied by the share of runs to which it applies: those of the
    right depth, without faults, and with change points anywhere in the run.
    """
    runs = DEPTH_MAX * FAULT_FREE_ONE_IN * 2
    return tuple(1 / (runs * nodes * steps**depth) for depth in range(DEPTH_MAX))
