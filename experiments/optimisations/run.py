"""Print what `fuzz` says of each optimisation of Paxos, and of its twin.

python -m experiments.optimisations.run [--seeds COUNT] [CLASS ...]
"""

import sys
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from experiments.arguments import parser_of, positive, run_until_interrupted
from paxos_des.checks import CHECKS
from paxos_des.search import FuzzReport, fuzz

HERE = Path(__file__).resolve().parent
SAFETY = "safety"
LIVENESS = "liveness"
CLASSIC = ("learned-chosen", "ballots", "promises", "reported-votes", "proposals", "durability")
STABLE = {"phase1": "stable"}
PER_SLOT = {"phase1": "per-slot"}
WITH_READS = STABLE | {"state_machine": "kv"}
TWIN_SEEDS = 1000
"""The search for a twin's mistake gives up after so many seeds, or about a minute."""


class Pair(NamedTuple):
    """An optimisation and its twin. Each is one class, or an acceptor and a leader as `A+L`."""

    title: str  # the heading of its section in README.md
    file: str
    safe: str
    twin: str
    settings: dict[str, Any] | None = None  # the scenario keys under which it fires often
    gets_stuck: bool = False  # the twin is safe, but can stop answering for good

    @property
    def checks(self) -> tuple[str, ...]:
        """The checks that tell the optimisation from its twin."""
        return (SAFETY, LIVENESS) if self.gets_stuck else (SAFETY,)

    @property
    def classes(self) -> set[str]:
        return {*self.safe.split("+"), *self.twin.split("+")}

    def keys(self, classes: str) -> dict[str, Any]:
        """Return the scenario keys for `safe` or for `twin`."""
        file = HERE / self.file
        protocol = f"{file}:{classes}"
        if "+" in classes:
            acceptor, leader = classes.split("+")
            protocol = f"acceptor={file}:{acceptor},leader={file}:{leader}"
        return {"protocol": protocol, **(self.settings or {})}

    @property
    def script(self) -> Path:
        """A scenario with the twin's harm. Only twins that obey the classic rules have one."""
        return HERE / "scripts" / f"{self.twin.rpartition('+')[2]}.toml"

    @property
    def link(self) -> str:
        return f"[{self.title}](#{self.title.lower().replace(' ', '-')})"


PAIRS = (
    Pair("No phase 1 in the lowest ballot", "proposals.py", "SkipsPhase1", "AllSkipPhase1", STABLE),
    Pair(
        "Ending phase 1 early",
        "proposals.py",
        "EndsPhase1Early",
        "EndsAfterPrecedingRound",
        PER_SLOT,
    ),
    Pair(
        "Revised value selection",
        "proposals.py",
        "IgnoresUnchosenVotes",
        "CountsOnlyReportedVotes",
        PER_SLOT | {"acceptors": 4},
    ),
    Pair("Proposal copying", "proposals.py", "CopiesProposals", "CopiesIntoOwnBallot"),
    Pair("Learning from promises", "decisions.py", "LearnsFromPromises", "LearnsFromEqualValues"),
    Pair(
        "Reporting all votes",
        "decisions.py",
        "ReportsAllVotes+LearnsFromPromises",
        "ReportsAllVotes+ReadsFirstVote",
    ),
    Pair("Consecutive ballots", "decisions.py", "AddsConsecutiveBallots", "AddsConsecutiveRounds"),
    Pair(
        "A distinguished learner",
        "decisions.py",
        "AnswersOwner+Announces",
        "AnswersOwner+AppendsCommits",
    ),
    Pair(
        "Votes without the value",
        "decisions.py",
        "AnswersWithoutValue+RemembersProposals",
        "AnswersWithoutValue+MatchesAcksBySlot",
    ),
    Pair(
        "Telling the acceptors",
        "decisions.py",
        "KnowsDecisions+TellsAcceptors",
        "TakesAnyVoteAsDecided+TellsAcceptors",
    ),
    Pair("Sending to a quorum only", "traffic.py", "Thrifty", "TrustsPreferredQuorum"),
    Pair("An outbox", "traffic.py", "Outbox", "PromisesWhenSending"),
    Pair("Group commit", "traffic.py", "GroupCommit", "RepliesBeforeWrite"),
    Pair("An Accept raises the promise", "ballots.py", "RaisesPromise", "OverwritesPromise"),
    Pair("A promise reserved ahead", "ballots.py", "ReservesAhead", "ReservesBehind", STABLE),
    Pair("Counting restarts", "ballots.py", "CountsRestarts", "UsesOldCount"),
    Pair(
        "A read index",
        "reads.py",
        "EchoesChecks+ReadsAtIndex",
        "EchoesChecks+ReadsWhatItLearned",
        WITH_READS,
    ),
    Pair(
        "Reads at followers",
        "reads.py",
        "EchoesChecks+ReadsAsFollower",
        "EchoesChecks+TellsIndexUnchecked",
        WITH_READS,
    ),
    Pair("Forwarding requests", "clients.py", "Forwards", "MatchesRepliesByNumber"),
    Pair(
        "A limit on open proposals",
        "clients.py",
        "LimitsProposals",
        "CountsUnanswered",
        gets_stuck=True,
    ),
    Pair("Leadership transfer", "elections.py", "Transfers", "WaitsForSuccessor", gets_stuck=True),
    Pair(
        "Ending the lease for a transfer",
        "elections.py",
        "EndsLeases+GivesUpLease",
        "EndsLeases+ResumesWithOldLease",
        WITH_READS | {"reads": "lease"},
    ),
)


def search(
    keys: dict[str, Any], seeds: range | int, checks: Collection[str] = CHECKS
) -> FuzzReport:
    """Run the default search up to its first failure."""
    return fuzz(seeds=seeds, checks=checks, max_failures=1, shrink=False, **keys)


def describe_classic(report: FuzzReport) -> str:
    """Return what a search with the default checks says of an optimisation."""
    if not report.bugs:
        return report.verdict
    check = report.bugs[0].failure.check
    if report.safety is not None and report.safety.verdict == "ok":
        return f"departs: `{check}`"
    return f"violated: `{check}`"


def describe_failure(report: FuzzReport) -> str:
    """Return the check that a twin violates first, and the number of schedules up to there."""
    if not report.bugs:
        return f"**missed** in {report.schedules:,}"
    return f"`{report.bugs[0].failure.check}`, {report.schedules:,}"


def table(pairs: Collection[Pair], seeds: int) -> Iterator[str]:
    yield "| optimisation | `fuzz` | `--check safety` | fired in | twin: classic | twin: safety |"
    yield "|---|---|---|--:|---|---|"
    for pair in pairs:
        safe, twin = pair.keys(pair.safe), pair.keys(pair.twin)
        safety = search(safe, seeds, pair.checks)
        marks = safety.scenario.definition.declared.must_reach
        cells = [
            pair.link,
            describe_classic(search(safe, seeds)),
            safety.verdict,
            str(min(safety.reached[mark] for mark in marks)),
            "-" if pair.script.exists() else describe_failure(search(twin, TWIN_SEEDS, CLASSIC)),
            describe_failure(search(twin, TWIN_SEEDS, pair.checks)),
        ]
        yield f"| {' | '.join(cells)} |"


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument("--seeds", type=positive, default=300, help="for each optimisation")
    parser.add_argument("classes", nargs="*", metavar="CLASS", help="only the pairs with these")
    options = parser.parse_args()
    for name in options.classes:
        if not any(name in pair.classes for pair in PAIRS):
            parser.error(f"CLASS: expected a class of a pair, such as Thrifty, got {name!r}")
    wanted = set(options.classes)
    pairs = [pair for pair in PAIRS if not wanted or pair.classes & wanted]
    for line in table(pairs, options.seeds):
        print(line, flush=True)  # noqa: T201 - the result
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
