"""Rules of the simulation that a release has corrected. A saved run keeps the rules that made it.

A scenario key selects each old rule. Failures, tokens, traces and printed examples state the keys
that can change their run. So a file that lacks such a key is older than the correction.

Some releases did not state a key yet. Then the run is tried with the rules of each release.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from itertools import combinations
from typing import NamedTuple

from paxos_des.cluster.check_selection import is_final_check
from paxos_des.cluster.overrides import fault_of
from paxos_des.errors import ScenarioError
from paxos_des.names import is_of_package
from paxos_des.node.runtime.inbox import is_written
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice
from paxos_des.support.reachable_code import code_of


class RunInput(NamedTuple):
    """What determines a run."""

    scenario: Scenario
    schedule: Sequence[Choice]
    seed: int | None = None

    def may_have(self, is_wanted: Callable[[Fault], bool]) -> bool:
        """Return whether the run may have such a fault of a node with a disk."""
        if self.seed is not None and self.scenario.nemesis is not None:
            return self.scenario.has_disks
        faults = (*self.scenario.faults, *filter(None, map(fault_of, self.schedule)))
        return any(map(is_wanted, faults))


class Correction(NamedTuple):
    """A scenario key, its value for the old rule, and whether the rule can change a run."""

    key: str
    old: str
    applies: Callable[[RunInput], bool]
    is_sound: bool = True  # correct code passes with the old rule, too
    is_always_saved: bool = True  # each release with the new rule writes the key into its files
    is_tried: bool = True  # code that lacks the key is tried with the old rule
    is_safe: bool = False  # with the old rule, correct code fails only by a lack of progress


def _has_own_nodes(run: RunInput) -> bool:
    return not all(map(is_of_package, run.scenario.definition.classes))


def _has_programs(run: RunInput) -> bool:
    return run.scenario.definition.declared.has_programs


def _may_lose_power(run: RunInput) -> bool:
    return _has_programs(run) and run.may_have(lambda fault: fault.kind == "power-loss")


def _may_crash_at_write(run: RunInput) -> bool:
    return run.may_have(lambda fault: fault.when != "now")


def _has_corrected_bug(run: RunInput) -> bool:
    return run.scenario.definition.has_corrected_bug(run.scenario)


def _has_own_roles(run: RunInput) -> bool:
    return run.scenario.definition.has_own_roles


def _may_need_inbox(run: RunInput) -> bool:
    for kind in run.scenario.definition.classes:
        has_handlers = is_written(kind.on_message) and is_written(kind.on_request)
        if not has_handlers and code_of(kind).may_use("start_process"):
            return True
    return False


def _may_stall(run: RunInput) -> bool:
    scenario, definition = run.scenario, run.scenario.definition
    if definition.has_corrected_leaders(scenario):
        return True
    if definition.client_habits.asks_any or len(scenario.names_asked) == 1:
        return False
    # The old rule chooses the leader for a client's next request. Faults can add requests.
    has_faults = bool(scenario.fault_kinds) or any(map(fault_of, run.schedule))
    return scenario.requests > scenario.clients or has_faults


CORRECTIONS = (
    Correction("default_random", "same", _has_own_nodes, is_sound=False, is_tried=False),
    Correction("power_loss_rules", "v1", _may_lose_power, is_sound=False, is_always_saved=False),
    Correction("program_rules", "v1", _has_programs, is_sound=False),
    Correction("crash_rules", "v1", _may_crash_at_write, is_always_saved=False),
    Correction("mutant_rules", "v1", _has_corrected_bug, is_sound=False),
    Correction("inbox_rules", "v1", _may_need_inbox, is_sound=False),
    Correction("role_rules", "v1", _has_own_roles, is_sound=False),
    Correction("record_rules", "v1", _has_own_roles, is_sound=False, is_tried=False),
    Correction("progress_rules", "v1", _may_stall, is_sound=False, is_safe=True),
)
"""The oldest comes first."""
RULES_OF_CHECKS = ("role_rules", "record_rules")
"""These keys change how a trace is judged."""


def rules_to_save(run: RunInput, *, is_code: bool = False) -> dict[str, str]:
    """Return the keys that a saved run has to state."""
    needed = (one for one in CORRECTIONS if (one.is_tried or not is_code) and one.applies(run))
    return {one.key: getattr(run.scenario, one.key) for one in needed}


def rules_of_file(run: RunInput, *, has_made_with: bool) -> list[Scenario]:
    """Return the scenario of a file with each set of rules that may have made it, the latest first.

    A file that says what it was made with is later than all rules that were not always saved.
    """
    old = {one.key: one.old for one in _unstated(run) if one.is_always_saved}
    scenario = run.scenario.replace(**old) if old else run.scenario
    older = () if has_made_with else older_rules(run._replace(scenario=scenario))
    scenarios = [scenario, *older, *_with_other_groups_asked(scenario)]
    # Most runs are the same by today's rules, which a fix has to meet.
    for keys in (("progress_rules",), RULES_OF_CHECKS):
        if today := {key: getattr(Scenario, key) for key in keys if key in old}:
            scenarios = [*(one.replace(**today) for one in scenarios), *scenarios]
    return scenarios


def old_rules_of_checks(stated: Collection[str]) -> dict[str, str]:
    """Return the rules that have judged a trace of a user's roles which states only these keys."""
    old = {one.key: one.old for one in CORRECTIONS}
    return {key: old[key] for key in RULES_OF_CHECKS if key not in stated}


def _with_other_groups_asked(scenario: Scenario) -> Iterator[Scenario]:
    """Yield a scenario for each other choice of groups. If clients ask processes, each release had
    its own rule for that choice. Only the digest tells which one a file has.
    """
    kinds = scenario.definition.kinds
    is_declared = any(is_written(kind.on_request) for kind in kinds.values())
    if is_declared or scenario.clients_ask != "auto" or not scenario.total_requests:
        return
    with_run = tuple(group for group, kind in kinds.items() if hasattr(kind, "run"))
    others = [one for one in scenario.definition.groups_with_processes if one not in with_run]
    for size in range(0 if with_run else 1, len(others) + 1):
        for chosen in combinations(others, size):
            if {*with_run, *chosen} != set(scenario.groups_asked):
                with suppress(ScenarioError):  # `first_contact` may name another group
                    yield scenario.replace(clients_ask=",".join(with_run + chosen))


def older_rules(run: RunInput) -> Iterator[Scenario]:
    """Yield the scenario with more and more old rules, for the keys that it does not state."""
    scenario, unstated = run.scenario, _unstated(run)
    for one in reversed(CORRECTIONS):
        if one.key in scenario.given_keys and getattr(scenario, one.key) != one.old:
            return  # a release with this correction also has the earlier ones
        if one.is_tried and one in unstated:
            yield (scenario := scenario.replace(**{one.key: one.old}))


def unsound_rules(scenario: Scenario, check: str | None = None) -> dict[str, str]:
    """Return the keys for whose old rules correct code may fail a check, or any, each with its
    value for today.
    """
    old = (one for one in CORRECTIONS if not one.is_sound and getattr(scenario, one.key) == one.old)
    if check is not None and not is_final_check(scenario, check):
        old = (one for one in old if not one.is_safe)
    return {one.key: getattr(Scenario, one.key) for one in old}


def _unstated(run: RunInput) -> list[Correction]:
    given = run.scenario.given_keys
    return [one for one in CORRECTIONS if one.key not in given and one.applies(run)]
