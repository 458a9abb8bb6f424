"""Scenarios whose keys are each valid, but may contradict each other until more are set.

A sweep's fixed keys are one example: `failed_acceptors=6` is valid only with enough `acceptors`.
"""

import os
from collections.abc import Mapping

from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import KeyChanges, Scenario, as_scenario, names_file


class _Lenient(Scenario):
    """Parses keys as usual, but tolerates contradictions."""

    def _set(self, *changes: KeyChanges) -> Scenario:
        try:
            super()._set(*changes)
        except ScenarioError as error:
            if error.key is None:  # only validation, the last step, names a key
                raise
        return self


def incomplete_scenario(given: object, protocol: object, keys: Mapping[str, object]) -> Scenario:
    """Return what `as_scenario` does with these keys, even if they contradict each other.

    The result must not run until `replace` has completed and validated it.
    """
    name = os.fspath(given) if isinstance(given, os.PathLike) else given
    if isinstance(name, str) and names_file(name):
        start = _Lenient.load(name, protocol=protocol)
    else:
        start = _copy_as(_Lenient, as_scenario(given))
        if protocol is not None:
            start = start.replace(protocol=protocol)
    return _copy_as(Scenario, start.with_users_keys(("", keys)))


def is_complete(scenario: Scenario) -> bool:
    """Return whether a scenario is valid as it stands."""
    try:
        scenario.replace()
    except ScenarioError:
        return False
    return True


def _copy_as(kind: type[Scenario], scenario: Scenario) -> Scenario:
    copy = kind.__new__(kind)
    vars(copy).update(vars(scenario._draft()))
    return copy
