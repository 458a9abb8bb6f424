"""The bugs at which the kinds of run aim, and the seeds within which each must be found."""

from typing import NamedTuple

from node.runtime import early_nodes
from search.fuzzing.strategies import (
    checkpointed_store,
    commit_points,
    leased_leaders,
    long_timeouts,
    small_bugs,
    synod,
)
from search.fuzzing.strategies.starter_features import starter_and

from experiments.bench import pmmc_bugs
from experiments.detection.bugs import BUGS
from experiments.epaxos.epaxos import EPaxos
from experiments.raft.raft import Raft
from experiments.time_to_failure.caspaxos import CasPaxos


class AimedBug(NamedTuple):
    pair: object  # the keys of the bug and of its twin, or a name in `starter_features`
    kind: str | None  # None if only the whole search is tested
    runs: int = 0  # of that kind alone
    seeds: int = 0  # of the whole search, from each of `first_seeds`; 0 if it is not tested
    first_seeds: tuple[int, ...] = (0,)
    examples: int = 0  # of Hypothesis; likewise
    failures: int = 1  # among the runs
    in_ci: bool = False  # the test of its kind

    def keys(self, folder):
        return starter_and(self.pair, folder) if isinstance(self.pair, str) else self.pair


def classes(bug, twin, **keys):
    return {"protocol": bug, **keys}, {"protocol": twin}


def listed(name, **keys):
    return BUGS[name].keys | BUGS[name].buggy_keys() | keys, BUGS[name].twin_keys()


def leased(bug, twin):
    acceptor = {"acceptor": leased_leaders.Acceptor}
    return classes({"leader": bug} | acceptor, {"leader": twin} | acceptor)


def single_decree(acceptor, proposer=synod.Proposer):
    twin = {"acceptor": synod.Acceptor, "proposer": proposer}
    return classes(twin | {"acceptor": acceptor}, twin)


def stored(bug, server=checkpointed_store.Server, **keys):
    return {"protocol": server, "params": {"bug": bug}, **keys}, {"params": {"bug": ""}}


def deposed(pair, **fields):
    return AimedBug(pair, "deposed leaders", 40, 800, (0, 10_000, 20_000), **fields)


THRICE = (0, 1_000, 2_000)
TORN_SYNOD = small_bugs.SYNOD | {"acceptor": small_bugs.TornAcceptor}
# fmt: off
AIMED_BUGS = {
    "old nonce, bare quorum": AimedBug(listed("viewstamped.on_restart.2"), "takeovers", 200),
    "old start view": AimedBug(listed("viewstamped.old-start-view"), "takeovers", 200),
    "skipped image": AimedBug(stored("new-term-skips-image"), "takeovers", 1_500),
    "later index": AimedBug(stored("checkpoint-takes-later-index"), "takeovers", 1_500),
    "skipped flush": AimedBug(stored("new-term-skips-flush"), "takeovers", 1_500),
    "own buffer": AimedBug(
        stored("counts-own-buffer", checkpointed_store.ProcessServer), "takeovers", 1_500
    ),
    "truncation, ordered links": AimedBug(
        stored("truncation-keeps-synced", transport="ordered"), "takeovers", 80, in_ci=True
    ),
    "truncation, no loss": AimedBug(stored("truncation-keeps-synced", drop=0), "takeovers", 80),
    "torn pair": AimedBug(
        classes(small_bugs.Pair, small_bugs.WholePair, think_min="100ms", think_max="200ms"),
        "takeovers", 60, in_ci=True,
    ),

    "figure 8": AimedBug(listed("raft.on_appended.11"), "held messages", 99, 1_000, in_ci=True),
    "older view": AimedBug(
        listed("viewstamped.on_message.23"), "held messages", 99, 1_000, examples=200
    ),
    "old promises": AimedBug(
        classes(small_bugs.CountsOldPromises, CasPaxos), "held messages", 500, in_ci=True
    ),
    "old votes": AimedBug(classes(small_bugs.CountsOldAnswers, Raft), "held messages", 500),
    "old votes, many duplicates": AimedBug(
        classes(small_bugs.CountsOldAnswers, Raft, duplicate=0.3), "held messages", 500, in_ci=True
    ),
    "old acknowledgements": AimedBug(
        classes(small_bugs.CountsOldAppended, Raft, nodes=5), "held messages", 500
    ),
    "late PreAccept": AimedBug(classes(small_bugs.PreAcceptsAgain, EPaxos), "held messages", 500),

    "commit point": deposed(classes(commit_points.CommitsForeignValue, commit_points.Replica)),
    "forgotten grant": deposed(
        classes(commit_points.Forgetful, commit_points.Leased), examples=200
    ),
    "late grant": deposed(classes(commit_points.LateGrant, commit_points.Leased), examples=200),
    "polled lease": deposed(leased(leased_leaders.PollsLease, leased_leaders.Leader)),
    "handover": deposed(
        leased(leased_leaders.GivesUpHandover, leased_leaders.HandsOver), examples=200, in_ci=True
    ),
    "timer": deposed(listed("lease.TrustsTimer")),
    "timer, no loss": AimedBug(
        listed("lease.TrustsTimer", drop=0), "deposed leaders", 40, in_ci=True
    ),
    "timer, ordered links": AimedBug(
        listed("lease.TrustsTimer", transport="ordered"), "deposed leaders", 40
    ),
    "lease from reply": AimedBug("leases", "deposed leaders", 40, 1_000, THRICE),

    "merged snapshot": AimedBug("snapshots", "catch-ups", 20, 1_000, THRICE, in_ci=True),
    "last hundred": AimedBug("last_hundred", None, seeds=1_000, first_seeds=(200, 1_000, 2_000)),

    "ledger": AimedBug(
        classes(small_bugs.TornLedger, small_bugs.Ledger, nodes=1), "split writes", 24, 200, THRICE,
        examples=200, in_ci=True,
    ),
    "torn vote": AimedBug(
        classes(TORN_SYNOD, small_bugs.SYNOD, requests=0), "split writes", 48, 200, THRICE,
        examples=200, in_ci=True,
    ),
    "torn backup": AimedBug(
        classes(small_bugs.TornBackup, small_bugs.Backup, liveness_deadline="none"),
        "lagging splits", 20, 200, THRICE, failures=3, in_ci=True,
    ),

    "early vote": AimedBug(
        classes(early_nodes.EarlyVote, early_nodes.EarlyRefusal), "early sends", 100
    ),
    "early acknowledgement": AimedBug(
        classes(early_nodes.EarlyAcknowledgement, early_nodes.EarlyRefusal), "early sends", 100,
        in_ci=True,
    ),
    "counts itself": AimedBug(
        classes(early_nodes.CountsItselfAtOnce, early_nodes.ParallelLeader), "early sends", 300
    ),

    "reused identifier": AimedBug(
        classes(small_bugs.ReusedId, small_bugs.Counter), "old answers", 30, failures=4, in_ci=True
    ),
    "reused ballot": AimedBug(listed("processes.on_start.4"), "old answers", 300, failures=3),
    "old nonce": AimedBug(listed("viewstamped.on_restart.2"), "old answers", 300, failures=3),

    "torn checkpoint": AimedBug("checkpoints", "comebacks", 80),
    "refusal as a vote": AimedBug(classes(pmmc_bugs.REFUSAL, pmmc_bugs.TWIN), "comebacks", 100),
    "pending configuration": AimedBug(classes(pmmc_bugs.PENDING, pmmc_bugs.TWIN), "comebacks", 200),

    "vote keeps promise": AimedBug(
        single_decree(synod.VoteKeepsPromise), "shifting quorums", 400, 2_000, examples=200
    ),
    "vote keeps promise, single sends": AimedBug(
        single_decree(synod.VoteKeepsPromise, synod.SendsOneByOne), "shifting quorums", 400
    ),
    "lost promise": AimedBug(
        single_decree(synod.LosesPromise), "shifting quorums", 400, in_ci=True
    ),

    "recovery without a disk": AimedBug(
        listed("viewstamped.PaperRecovery"), "stale messages", 200, in_ci=True
    ),

    "endless lease": AimedBug(
        classes(long_timeouts.LeaseNeverEnds, long_timeouts.Leased, nodes=3), "slow faults", 100,
        in_ci=True,
    ),
    "grant lost in a crash": AimedBug(
        classes(long_timeouts.GrantLostInCrash, long_timeouts.Leased, nodes=3), "slow faults", 1_000
    ),
    "removed nodes count": AimedBug(
        classes(long_timeouts.RemovedNodesCount, long_timeouts.Removing, nodes=5),
        "slow faults", 100,
    ),

    "overwritten entry": AimedBug(
        classes(small_bugs.FailsOverwritten, small_bugs.Quiet, nodes=5, client_retries="off"),
        "faults at steps", 3_000,
    ),
}
# fmt: on
