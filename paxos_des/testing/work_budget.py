"""One budget for finding, shrinking and explaining a Hypothesis example that makes no progress.

A livelock stays busy until its deadline, so a single run can take seconds, and every stage repeats
that run. The budget starts with the search for the first failing example. A stage that does not
fit into the remainder is skipped, and the error says so.

If a test fails on liveness or on your own assertion, finding, shrinking and explaining the failure
are limited to about 40 CPU seconds in total. A run too long for that is reported without its steps,
and can be identified by a seed instead of a schedule. A very long run is not saved.

If a very long run fails on liveness or on your own assertion, the error may lack an explanation or
a failure file. This is because the work on such a failure is limited to about 40 CPU seconds.
"""

from math import inf
from time import process_time
from typing import NamedTuple

TOTAL_S = 40.0
"""CPU time. The costs below are estimates, so this leaves a margin within one minute."""
REPORT_S = 15.0
"""The part that shrinking leaves for saving and explaining its result."""
SHRINKING_MIN_S = 2.0
"""A test may have several failures, or spend the budget on shrinking its other arguments."""
SHORT_RUN_EVENTS = 5_000
"""Runs up to this length are cheap enough to be saved and explained in any case."""
SAVED_OVERRIDES_MAX = 50_000
"""Each lost or duplicated message adds one, and a failure file has a size limit."""


class Stage(NamedTuple):
    """The cost of a stage. Its memory grows with the length of the run."""

    runs: int  # it takes about as long as this many simulations
    events_max: int  # a longer run would need more than about 300 MB


SAVING = Stage(runs=6, events_max=200_000)
SAVING_WITHOUT_SEED = Stage(runs=20, events_max=40_000)
SHRINKING_BY_CHECK = Stage(runs=15, events_max=100_000)
SHRINKING_BY_TEST = Stage(runs=30, events_max=40_000)
EXPLAINING = Stage(runs=20, events_max=25_000)
DRAWING = Stage(runs=30, events_max=15_000)
TRYING_USUAL_SIZE = Stage(runs=6, events_max=200_000)


class WorkBudget(NamedTuple):
    """The default is unlimited: a safety violation ends its run, so it needs no budget."""

    began_s: float = inf  # on the clock `time.process_time`
    seconds_per_event: float = 0.0

    @property
    def is_limited(self) -> bool:
        return self.began_s < inf

    @property
    def shrinking_s(self) -> float:
        """The CPU time that is left for shrinking."""
        return max(SHRINKING_MIN_S, self._left_s - REPORT_S)

    def allows(self, stage: Stage, events: int) -> bool:
        """Return whether there is room for a stage, given the length of its run."""
        if not self.is_limited or events <= SHORT_RUN_EVENTS:
            return True
        cost_s = stage.runs * events * self.seconds_per_event
        return events <= stage.events_max and cost_s <= self._left_s

    @property
    def _left_s(self) -> float:
        return self.began_s + TOTAL_S - process_time()
