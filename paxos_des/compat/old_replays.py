"""Replays failures that have old rules, or that lack a checksum or a `default_seed`."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace

from paxos_des.cluster.guard.guard import quiet_nodes
from paxos_des.cluster.overrides import fault_of
from paxos_des.cluster.run import Run
from paxos_des.compat.inferred_rules import unsound_rules
from paxos_des.compat.old_errors import is_lifted_ban
from paxos_des.errors import NotSimulatedError
from paxos_des.names import NodeId
from paxos_des.scenario.keys import NEWEST_RULES
from paxos_des.search.failures.failure import Failure, is_same_bug, is_same_violation, is_saved_run
from paxos_des.search.fixes.verdict import Replayed

LAST_WITH_OWN_LOSSES = 3
"""Up to these `rules`, a node's message to itself could be lost without a crash."""


def replay_with_old_rules(
    failure: Failure, judge: Callable[[Failure], Replayed], *, keeps_rules: bool
) -> Replayed:
    """Reproduce a failure under its own rules, but test a fix under today's.

    One of the older keys, such as `timer_rules`, may be a setting that the protocol needs. It is
    therefore dropped only if it is what makes a run fail.
    """
    is_as_given = keeps_rules or failure.is_edited
    if not (is_as_given or _reproduces(failure)):
        failure = _with_keys(failure, {"rules": NEWEST_RULES})
    replayed = judge(failure)
    keys = _rules_to_blame(replayed)
    if replayed.verdict == "violated" and (node := _loser_of_own_message(replayed.run)):
        note = f"This run loses a message from {node} to itself, which can no longer occur"
        replayed = replace(replayed, reason=f"{replayed.reason}. {note}")
    if not keys:
        return replayed
    options = " ".join(f"--set {key}={value}" for key, value in keys.items())
    run = replayed.run
    violation = run.first_violation if run else None
    is_banned = is_lifted_ban(violation)
    if keeps_rules or (is_as_given and not is_banned) or _is_saved_violation(replayed):
        advice = f"This schedule does not fail under the current rules; to use them, add {options}"
        return replace(replayed, reason=f"{replayed.reason}. {advice}")
    if failure._is_assumed and violation is not None and not is_banned:
        reason = (
            f"under an earlier release's rules, {violation}. Under the current rules, "
            "this schedule passes. The code has changed, and the token does not record which "
            f"violation it saved. Replay the failure file instead, or add {options}"
        )
        return Replayed(failure, "unknown", reason, run)
    return judge(_with_keys(failure, keys))


def _loser_of_own_message(run: Run | None) -> NodeId | None:
    """Return a node whose message to itself the run loses, by an override or a fault `fail`."""
    if run is None or run.first_violation is None or run.scenario.rules > LAST_WITH_OWN_LOSSES:
        return None
    scenario, overrides = run.scenario, run.overrides
    kinds = scenario.fault_kinds | {fault.kind for fault in filter(None, map(fault_of, overrides))}
    is_on_loop = any(len(set(one.key.place)) < len(one.key.place) for one in overrides)
    may_fail = scenario.roles.loops and ("fail" in kinds or scenario.has_timed_failures)
    if not (is_on_loop or may_fail) or run.first_violation.runaway:  # a trace takes another run
        return None
    senders: dict[int, NodeId] = {}
    with quiet_nodes():
        for entry in run.trace:
            node: NodeId = entry["node"]
            is_loss = entry["event"] == "drop" and entry["reason"] in ("loss", "stopped")
            if entry["event"] == "send":
                senders[entry["index"]] = node
            elif is_loss and senders.get(entry["message_id"]) == node:
                return node
    return None


def _reproduces(failure: Failure) -> bool:
    """Return whether the saved violation recurs or, for a token that lacks it, may recur."""
    with quiet_nodes():
        return failure._is_assumed or is_same_violation(failure.replay(), failure)


def _is_saved_violation(replayed: Replayed) -> bool:
    failure, run = replayed.failure, replayed.run
    if replayed.similar is not None:
        return failure.original is not None and replayed.similar.digest == failure.original.digest
    if run is None or run.first_violation is None:
        return False
    # Before 0.10, a digest covered line numbers of the built-in roles, so it can never match.
    may_be_saved = failure._is_assumed and run._has_package_calls
    is_banned = is_lifted_ban(run.first_violation)
    return is_same_violation(run, failure) or (may_be_saved and not is_banned)


def _with_keys(failure: Failure, keys: Mapping[str, object]) -> Failure:
    original = failure.original and _with_keys(failure.original, keys)
    return replace(failure, scenario=failure.scenario.replace(**keys), original=original)


def _rules_to_blame(replayed: Replayed) -> dict[str, str | int]:
    """If a run fails only because of old rules, return their keys with today's values."""
    failure = replayed.similar or replayed.other or replayed.failure
    violation = failure.violation
    if failure is replayed.failure:
        if replayed.run is None or replayed.run.first_violation is None:
            return {}
        violation = replayed.run.first_violation
    keys = unsound_rules(failure.scenario, violation.check)
    if not keys:
        return keys
    with quiet_nodes(), suppress(NotSimulatedError):
        today = failure.scenario.replace(**keys)
        run = failure.simulate(today, failure.schedule, checks=(violation.check,), record="nothing")
        now = run.first_violation
        if now is None or (is_lifted_ban(violation) and now.message != violation.message):
            return keys
    return {}


def doubt_about_edits(failure: Failure) -> str | None:
    """Say why a file whose own run passes gets no verdict; None if the code may have changed."""
    if (found := failure.original) is None:
        return None
    violation = found.exactly().replay("nothing").first_violation
    if violation is None or violation.time_us != found.time_us:
        return None
    return (
        "this run does not have the bug, but the one before shrinking fails as it did. Either "
        "the file was edited (add --exact), or that is a second bug (add --as-found)"
    )


def replay_stall(failure: Failure, replay: Callable[[Failure], Replayed]) -> Replayed:
    """Judge a missed deadline by the run that was found: the small one may fail without the bug."""
    found = failure.original
    if found is None or is_saved_run(found.replay(), found):
        return replay(failure)
    replayed = replay(replace(found, scenario=found.scenario.replace(default_seed=0)))
    if replayed.verdict == "violated" and is_same_bug(failure.replay().first_violation, failure):
        return replay(failure)
    return replace(replayed, failure=failure)
