"""The arguments with which `run` repeats a run of a sweep, as close as possible to the user's."""

from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from paxos_des.cli.files import scenario_of, words_of_scenario
from paxos_des.errors import InputError
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.unserved_clients import keys_that_decline
from paxos_des.search.failures.shell_commands import scenario_words, setting_text
from paxos_des.support.diagnostics import reporting

_ATTEMPTS = 3
"""Setting a key can change others, such as the workload of a preset, which are then set too."""


class Written(NamedTuple):
    """A scenario as the user wrote it: a name or a file, and the keys that change it."""

    start: str
    keys: Mapping[str, object]

    def changed(self, keys: Mapping[str, object]) -> "Written":
        """Add keys. They come last, because a key with a dot changes the table before it."""
        kept = {key: value for key, value in self.keys.items() if key not in keys}
        return Written(self.start, {**kept, **keys})


def repeat_words(scenario: Scenario, written: Written | None) -> list[str]:
    """Return arguments that give this scenario, apart from its name.

    They are the user's, followed by the keys that the sweep has set. But `run` refuses some keys
    that a sweep accepts, such as those of another compared protocol. Then the arguments keep only
    the user's start and protocol, or else describe the scenario from scratch.
    """
    scenario = _without_late_faults(scenario)
    if written is not None:
        protocol = {key: one for key, one in written.keys.items() if key == "protocol"}
        for attempt in (written, Written(written.start, protocol)):
            with suppress(InputError), reporting(is_silent=True):
                if words := _completed(attempt, scenario):
                    return words
    return scenario_words(scenario)


def _without_late_faults(scenario: Scenario) -> Scenario:
    """Remove the faults after the horizon, which change no run, but which `run` refuses."""
    faults = tuple(fault for fault in scenario.faults if fault.at_us < scenario.horizon_us)
    if faults == scenario.faults:
        return scenario
    early = scenario.derive(faults=faults)
    return early if early.has_disks == scenario.has_disks else early.derive(disks="on")


def _completed(written: Written, scenario: Scenario) -> list[str] | None:
    """Add the keys in which `run` would differ from a scenario. Return None if it still does."""
    values, wanted = scenario.to_full_dict(), _settings_of(scenario)
    written = written.changed({key: values[key] for key in keys_that_decline(scenario)})
    for _ in range(_ATTEMPTS):
        keys = _without_name(written.keys)
        protocol = str(keys.pop("protocol")) if isinstance(keys.get("protocol"), str) else None
        settings = [setting_text(key, value) for key, value in keys.items()]
        repeated = scenario_of(written.start, settings, protocol)
        found = _settings_of(repeated)
        if found == wanted:
            words = words_of_scenario(written.start, (), protocol, scenario)
            return words + [word for one in settings for word in ("--set", one)]
        missing = {key: values[key] for key in wanted if found.get(key) != wanted[key]}
        written = written.changed(missing)
    return None


def _settings_of(scenario: Scenario) -> dict[str, str]:
    """Return each key as text. Unlike `==`, that also compares the order within a table."""
    keys = _without_name(scenario.to_full_dict())
    return {key: setting_text(key, value) for key, value in keys.items()}


def _without_name(keys: Mapping[str, object]) -> dict[str, object]:
    """Omit the name, which every plan sets and which changes no run."""
    return {key: value for key, value in keys.items() if key != "name"}
