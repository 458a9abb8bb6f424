"""Find a bug, shrink it, put the correct twin in its place, and replay."""

from dataclasses import replace
from functools import cache
from typing import NamedTuple

import pytest
import stalls
from failures import assert_explained
from saved_failures import saved_failure
from shell import ROOT
from sizes import sized

from experiments import one_screen_paxos, primary_backup
from experiments.detection.bugs import BUGS
from experiments.two_phase_commit import protocol as two_phase
from paxos_des import Node, Scenario
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.paxos_2009 import program_2009
from paxos_des.paxos.mutants.paxos_2009.checks import LearnedInTime
from paxos_des.scenario.protocols import register
from paxos_des.search.fixes.verdict import replay_failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.fuzzing.worker import shrink_within_budget

FAILOVER = {
    "acceptors": 3, "requests": 4, "max_in_flight": 1, "heartbeat_interval": "50ms",
    "heartbeat_timeout": "150ms", "request_timeout": "100ms", "liveness_deadline": "2s",
    "horizon": "5s", "faults": [{"at": "3ms", "crash": "leader-1"}],
}  # fmt: skip


class Bug(NamedTuple):
    scenario: Scenario
    twin: object
    check: str | None = None


@cache
def _twin_of_2009(*, has_deadline):
    twin = program_2009("paxos-2009-twin", ())  # it stays registered, so it needs its own name
    if has_deadline:
        twin = twin.replace(f"{twin.name}-in-time", checks=(*twin.checks, LearnedInTime))
    register(twin)
    return twin.name


@cache
def _twin_with_links(acceptors_talk):
    if acceptors_talk == MULTI_PAXOS.acceptors_talk:
        return MULTI_PAXOS.name
    twin = MULTI_PAXOS.replace(f"correct-{acceptors_talk}", acceptors_talk=acceptors_talk)
    register(twin)
    return twin.name


def mutant(name):
    found = MUTANTS[name]
    twin = _twin_with_links(found.protocol.acceptors_talk)
    if found.group == "paxos-2009":
        twin = _twin_of_2009(has_deadline=found.check == LearnedInTime.name)
    return Bug(found.scenario, twin, found.check)


def stall(kind):
    if issubclass(kind, Leader):
        return Bug(Scenario(protocol=kind, **FAILOVER), "multi-paxos", "liveness")
    scenario = Scenario.named("own").replace(protocol=kind, liveness_deadline="10s")
    return Bug(scenario, kind.__base__, "liveness")


STALLS = [
    kind
    for kind in vars(stalls).values()
    if getattr(kind, "__module__", "") == "stalls" and Node in kind.__mro__[2:]
]
_SUBCLASSES = {
    name.partition(".")[2]: bug
    for name, bug in BUGS.items()
    if name.rpartition(".")[0] in ("raft", "caspaxos", "chain")
}
MISTAKES = [
    *_SUBCLASSES,
    "Revised", "BuggyPaxos", "FastRegister", "HastyCoordinator", "ImpatientParticipant",
]  # fmt: skip


def mistake(name):
    """Return a mistake of one of the example protocols."""
    own = Scenario.named("own")
    for module in (one_screen_paxos, primary_backup):
        if kind := getattr(module, name, None):
            return Bug(own.replace(protocol=kind), kind.__base__)
    if bug := _SUBCLASSES.get(name):
        return Bug(own.replace(**bug.keys, **bug.buggy_keys()), bug.twin_keys()["protocol"])
    if name == "Revised":
        folder = ROOT / "experiments" / "raft"
        return Bug(own.replace(protocol=f"{folder}/exercise.py:Revised"), f"{folder}/raft.py:Raft")
    twin = {"coordinator": two_phase.Coordinator, "participant": two_phase.Participant}
    kind = getattr(two_phase, name)
    roles = {role: kind if issubclass(kind, one) else one for role, one in twin.items()}
    crashes = Scenario.load(ROOT / "experiments" / "two_phase_commit" / "coordinator-crashes.toml")
    return Bug(crashes.replace(protocol=roles, faults=(), requests=20), twin)


def searched(bug, first_seed=0, seeds=200_000):
    """Return the first failure of a search, shrunk."""
    checks = {} if bug.check is None else {"checks": (bug.check,)}
    report = fuzz(bug.scenario, range(first_seed, first_seed + seeds), max_failures=1, **checks)
    assert report.bugs, "the bug is not found"
    return report.bugs[0].failure


def saved(bug, first_seed=0, seeds=200_000):
    """Like `searched`, but start from the failure that the search found when it was saved."""
    checks = {} if bug.check is None else {"checks": (bug.check,)}
    failure = saved_failure(bug.scenario, range(first_seed, first_seed + seeds), **checks)
    return shrink_within_budget(failure)[1].failure


saved_and_searched = pytest.mark.parametrize(
    "find", sized(ci=[saved, pytest.param(searched, marks=pytest.mark.quality)], full=[searched])
)
"""Gives a test the function `find`: CI starts from a saved failure, and `make quality` searches."""


def fixed(failure, twin):
    """Return a failure as it is after its protocol has changed."""
    original = failure.original and fixed(failure.original, twin)
    return replace(failure, scenario=failure.scenario.replace(protocol=twin), original=original)


def assert_needs_its_bug(failure, twin):
    """Return the explanation of the failure."""
    told = assert_explained(failure.replay("trace"))
    with_bug, with_twin = replay_failure(failure), replay_failure(fixed(failure, twin))
    assert with_bug.verdict == "violated", with_bug.reason
    assert with_twin.verdict == "ok", with_twin.reason
    return told
