"""Rules of the simulation that a release has corrected. A saved run keeps the rules that made it.

Failures, tokens, traces, sweep tables and printed examples record the scenario key `rules`, which
settles how they run. A new correction takes the next number.

Before that number existed, each correction had a key of its own, which a file stated if it could
change the run. A file that lacks such a key is older than the correction, and
`compat.inferred_rules` determines its rules. `scenario.keys` describes each old rule.
"""

from collections.abc import Callable, Collection, Sequence
from typing import Any, NamedTuple

from paxos_des.cluster.overrides import fault_of
from paxos_des.names import is_of_package
from paxos_des.node.runtime.inbox import is_written
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice
from paxos_des.support.first_release import compat
from paxos_des.support.lazy_imports import lazy_getattr
from paxos_des.support.reachable_code import code_of

# They were released under this path.
_MOVED = ("older_rules", "rules_of_file", "unsound_rules")
__getattr__ = lazy_getattr(__name__, dict.fromkeys(_MOVED, "paxos_des.compat.inferred_rules"))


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
    old: str | int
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
    Correction("timer_rules", "v1", _has_own_nodes, is_sound=False, is_tried=False),
    Correction("value_rules", "v1", _has_own_nodes, is_sound=False, is_tried=False),
    Correction("override_rules", "v1", _has_own_roles, is_sound=False, is_tried=False),
    Correction("rules", 1, _has_own_nodes, is_sound=False, is_tried=False),
)
"""The oldest comes first. The list is final, because later files record `rules`."""
RULES_OF_CHECKS = ("role_rules", "record_rules")
"""These keys change how a trace is judged."""


def keys_to_save(scenario: Scenario) -> dict[str, Any]:
    """Return the scenario of a saved run. Unlike `to_dict`, this always includes `rules`."""
    return scenario.to_dict() | {"rules": scenario.rules}


def scenarios_of_file(run: RunInput, *, has_made_with: bool) -> list[Scenario]:
    """Return the scenarios that may have produced a saved run: just one if it states its rules."""
    is_numbered = "rules" in run.scenario.given_keys
    if not is_numbered and (unstated_rules(run) or has_unstated_groups(run.scenario)):
        return list(compat("inferred_rules").rules_of_file(run, has_made_with=has_made_with))
    return [run.scenario]


def old_rules_of_checks(stated: Collection[str]) -> dict[str, str | int]:
    """Return the rules that have judged a trace of a user's roles which states only these keys."""
    old = {one.key: one.old for one in CORRECTIONS}
    return {key: old[key] for key in RULES_OF_CHECKS if key not in stated and "rules" not in stated}


def has_unstated_groups(scenario: Scenario) -> bool:
    """Return whether releases may disagree about which groups the clients contact."""
    definition = scenario.definition
    if scenario.clients_ask != "auto" or not scenario.total_requests:
        return False
    if len(definition.kinds) <= 1 and scenario.groups_asked:
        return False
    return not any(is_written(kind.on_request) for kind in definition.kinds.values())


def unstated_rules(run: RunInput) -> list[Correction]:
    given = run.scenario.given_keys
    if "rules" in given:
        return []
    return [one for one in CORRECTIONS if one.key not in given and one.applies(run)]
