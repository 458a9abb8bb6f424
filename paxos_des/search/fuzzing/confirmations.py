"""Which of the suspected stalls of a search are stuck, which are late, and which are unknown.

A worker reports a stall as a violation, with its `Finding.stall`. It counts as one only after
`patience` has confirmed it, or an earlier stall of the same check.
"""

from collections import defaultdict
from collections.abc import Callable

import msgspec

from paxos_des.errors import NotSimulatedError
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.fuzzing.journal import Confirmation, Journal
from paxos_des.search.fuzzing.patience import recovery_of
from paxos_des.search.fuzzing.worker import Chunk, Finding, LateSchedule
from paxos_des.support.time_limit import raise_if_time_is_up

_ENDED = "the stall is not confirmed: the search ended first"
SLOW_STALLS_MAX = 3
"""After this many stalls that only a slow timer ends, further ones of that check are not confirmed.
Each takes seconds, and the verdict is already unknown."""


class Stalls:
    """The confirmations of one search. The journal keeps those that have finished."""

    def __init__(self, journal: Journal | None, tell: Callable[[str], object]) -> None:
        self._journal, self._tell = journal, tell
        self.confirmed: set[str] = set()  # checks
        self._late: set[int] = set()  # seeds
        self._obstacles: dict[int, str] = {}  # by seed: why its confirmation could not finish
        self._slow: defaultdict[str, list[str]] = defaultdict(list)  # the reasons, by check

    def is_stuck(self, stall: LateSchedule, check: str) -> bool:
        """Confirm a stall, unless one of its check has been confirmed. May raise TimeIsUp."""
        if check in self.confirmed:
            return True
        result = None if self._journal is None else self._journal.confirmations.get(stall.seed)
        try:
            result = result or self._confirm(stall, check)
        except NotSimulatedError as error:
            self._obstacles[stall.seed] = str(error)
            return False
        if result.is_stuck:
            self.confirmed.add(check)
        else:
            self._late.add(stall.seed)
        return result.is_stuck

    def _confirm(self, stall: LateSchedule, check: str) -> Confirmation:
        slow = self._slow[check]
        if len(slow) >= SLOW_STALLS_MAX:
            raise NotSimulatedError(slow[0])
        raise_if_time_is_up()
        self._tell(f"seed {stall.seed} may be stuck; confirming")
        scenario = Scenario._from_saved(stall.scenario)
        recovery = recovery_of(scenario, check, stall.seed)
        if recovery.slow_timers is not None:
            slow.append(recovery.slow_timers)
            raise NotSimulatedError(recovery.slow_timers)
        result = Confirmation(stall.seed, recovery.is_stuck)
        if self._journal is not None:
            self._journal.add(result)
        if not result.is_stuck:
            self._tell(f"seed {stall.seed} is only late")
        return result

    def judged(self, chunk: Chunk) -> Chunk:
        """Return a chunk in which only the confirmed stalls are still violations."""
        findings, late = [], list(chunk.late)
        for finding in chunk.findings:
            seed, check, stall = finding.seed, finding.check, finding.stall
            if stall is None or check is None:
                findings.append(finding)
            elif seed in self._late:
                late.append(stall)
            elif check in self.confirmed and seed not in self._obstacles:
                findings.append(finding)
            else:
                reasons = {check: self._obstacles.get(seed, _ENDED)}
                findings.append(Finding(seed, reasons=reasons, stall=stall))
        late.sort(key=lambda one: one.seed)
        return msgspec.structs.replace(chunk, findings=findings, late=late)
