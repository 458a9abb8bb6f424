"""All checks of a run, and what they need from each other."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable
from typing import Any

from paxos_des.checks.agreement import Agreement, LearnedValues, NeverUnlearned, SomethingChosen
from paxos_des.checks.check import (
    Check,
    CheckContext,
    NoErrors,
    Observers,
    Verdict,
    Violation,
    ignore,
)
from paxos_des.checks.linearizability.checker import Linearizability
from paxos_des.checks.liveness import Liveness
from paxos_des.checks.replicas import ExactlyOnce, InOrderApply
from paxos_des.checks.watermark import LowWatermark
from paxos_des.errors import InputError
from paxos_des.names import did_you_mean
from paxos_des.paxos.checks.acceptor_state import AcceptorStates
from paxos_des.paxos.checks.ballots import BallotRules, Promises, ReportedVotes
from paxos_des.paxos.checks.durability import Durability
from paxos_des.paxos.checks.learned import LearnedIsChosen, Validity
from paxos_des.paxos.checks.proposals import Proposals
from paxos_des.paxos.checks.vote_evidence import VoteEvidence
from paxos_des.paxos.checks.votes import ChosenOnce, FirstVote, QuorumsBySlot, Votes
from paxos_des.paxos.quorum import Quorums
from paxos_des.paxos.records import Voted
from paxos_des.sim.events import LearnEvent, RecoverEvent

CHECKS = (
    "agreement", "chosen-once", "learned-chosen", "stable-history", "validity", "ballots",
    "promises", "reported-votes", "proposals", "durability", "exactly-once", "in-order-apply",
    "linearizability", "liveness", "something-chosen", "no-exceptions",
)  # fmt: skip
"""The names of all built-in checks."""

OF_ANY_PROTOCOL = (
    "agreement", "stable-history", "linearizability", "liveness", "something-chosen",
    "no-exceptions",
)  # fmt: skip
"""Those that can judge protocols other than Paxos."""

FINAL_CHECKS = ("liveness", "something-chosen")
"""Checks whose verdict depends on when the run ends."""


class CheckSuite:
    """The checks of one run or saved trace.

    `names` selects the checks to run, also of those that a protocol brings. `no-exceptions` always
    runs: after an exception, the other checks would judge a broken node. `verdicts` lists the
    `usual` ones even if they do not run. With `keeps_evidence`, violations have all their evidence.
    """

    def __init__(
        self,
        quorums: Quorums,
        names: Collection[str] = CHECKS,
        *,
        context: CheckContext,
        protocol_checks: tuple[Check, ...] = (),
        usual: tuple[str, ...] = CHECKS,
        keeps_evidence: bool = False,
    ) -> None:
        if names is not CHECKS:
            _validate(names, (*CHECKS, *(check.name for check in protocol_checks)))
        self._usual = usual
        acceptors = self._acceptors = AcceptorStates()
        watermark = self._watermark = LowWatermark(context.leaders, acceptors.floors)
        configurations = QuorumsBySlot(quorums, context.reconfiguration_lag)
        self.votes = Votes(configurations, watermark)
        learned = LearnedValues(watermark, is_optional=not context.leaders)
        evidence = VoteEvidence()
        promises = Promises(acceptors, evidence)
        checks: list[Check] = [
            Agreement(learned, watermark, evidence),
            ChosenOnce(self.votes, evidence),
            LearnedIsChosen(self.votes, watermark, configurations),
            NeverUnlearned(learned, evidence),
            Validity(self.votes),
            BallotRules(watermark, evidence),
            Proposals(configurations),
            promises,
            ReportedVotes(acceptors, evidence),
            Durability(acceptors, self.votes, watermark, context, evidence),
            SomethingChosen(learned),
        ]
        # Checks that have nothing to judge are left out; `verdicts` reports them as "not checked".
        if context.may_apply:
            checks += [ExactlyOnce(watermark, evidence), InOrderApply(learned, watermark)]
        if context.replica != "none":
            checks.append(Linearizability(context.replica))
        if context.liveness_deadline_us is not None:
            checks.append(Liveness(quorums, context))
        if names is not CHECKS:
            checks = [check for check in (*checks, *protocol_checks) if check.name in names]
        checks.append(NoErrors())
        self._names = names
        self.checks = tuple(checks)
        # The order matters. What several checks share is updated before they are called; slots are
        # dropped after all checks have seen that they are truncated.
        self._observers: list[Observers] = [
            *((evidence.observers(),) if keeps_evidence else ()),
            {Voted: self.votes.on_voted},
            {LearnEvent: learned.on_learn},
        ]
        if context.may_truncate:
            self._observers += [{RecoverEvent: self.votes.on_recover}, acceptors.observers()]
        if "promises" not in names and ("reported-votes" in names or "durability" in names):
            self._observers.append(promises.observers())
        self._observers += [check.observers() for check in self.checks]
        if context.may_truncate:
            self._observers.append(watermark.observers())

    def observe(self, observers: defaultdict[type, list[Callable[[Any], None]]]) -> None:
        """Add the functions of the checks to the observers of a trace."""
        for functions in self._observers:
            for key, function in functions.items():
                observers[key].append(function)
        self.votes.on_first += observers.pop(FirstVote, ())

    def stop_on_violation(
        self, stop: Callable[[], object], names: Collection[str] | None = None
    ) -> None:
        """Call `stop` when one of these checks is violated, by default any, or a node raises."""
        if names is not None:
            _validate(names, tuple(dict.fromkeys((*CHECKS, *self._names))))
        for check in self.checks:
            if names is None or check.name in (*names, NoErrors.name):
                check.on_violation = stop  # type: ignore[method-assign] # not that of the class

    def finish(self, end_us: int) -> None:
        """Run the checks that need to know when the run ended."""
        for check in self.checks:
            check.on_violation = ignore  # type: ignore[method-assign] # the run has already ended
            check.finish(end_us)

    def break_cycles(self) -> None:
        """Break reference cycles, so that the run is freed without a garbage collection."""
        self._watermark.on_rise.clear()
        self.votes.break_cycles()
        self._acceptors.break_cycles()

    @property
    def violations(self) -> tuple[Violation, ...]:
        """The first violation of each violated check, ordered by time."""
        # Some checks judge only when their verdict is asked for.
        judged = [check.violation for check in self.checks if check.verdict == "violated"]
        found = [violation for violation in judged if violation is not None]
        return tuple(sorted(found, key=lambda violation: violation.time_us))

    @property
    def verdicts(self) -> dict[str, Verdict]:
        verdicts: dict[str, Verdict] = dict.fromkeys(self._usual, "not checked")
        for check in self.checks:
            if check.name in self._names or check.violation is not None:
                verdicts[check.name] = check.verdict
        return verdicts

    @property
    def verdict(self) -> Verdict:
        return worst(self.verdicts.values())


def _validate(names: Collection[str], known: tuple[str, ...]) -> None:
    """Raise an `InputError` if a name is unknown, or two checks have the same name."""
    if len(set(known)) < len(known):
        repeated = next(name for index, name in enumerate(known) if name in known[:index])
        message = f"checks: expected different names, got {repeated!r} twice"
        raise InputError(message)
    for name in names:
        if name not in known:
            hint = did_you_mean(str(name), known)
            message = f"unknown check {name!r}{hint}; expected one of {', '.join(known)}"
            raise InputError(message)


def worst(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the worst verdict: "violated", then "unknown", then "ok"; "unknown" if nothing was
    checked.
    """
    found = set(verdicts)
    if "violated" in found:
        return "violated"
    return "ok" if "ok" in found and "unknown" not in found else "unknown"
