"""What `fuzz` searches if the user names no scenario.

Paxos and its variants get `DrawnScenarios`. A user's protocol gets its preset, with a share of
lasting faults. Only the default strategy does this: the others never vary a scenario, so they
search the one that `run` uses.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from paxos_des.errors import ScenarioError
from paxos_des.scenario.keys import parse_setting
from paxos_des.scenario.protocols import DEFAULT_PROTOCOL, definition_of
from paxos_des.scenario.scenario import Scenario, as_scenario, with_protocol
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.fuzzing.strategies import DEFAULT, make_strategy
from paxos_des.search.fuzzing.strategies.lasting_share import LastingShare, with_lasting_faults
from paxos_des.search.fuzzing.strategies.many_scenarios import DRAWN, DrawnScenarios
from paxos_des.search.fuzzing.strategies.strategy import Strategy


class Unnamed(NamedTuple):
    """In place of a scenario: what a user has set."""

    protocol: object
    keys: Mapping[str, object]
    where: str = ""  # the keys come from, for error messages

    @classmethod
    def of_options(cls, protocol: str | None, settings: Iterable[str]) -> "Unnamed":
        """Return what `--protocol` and `--set` say."""
        return cls(protocol, dict(map(parse_setting, settings)), "--set ")

    def scenario(self, strategy: str = DEFAULT) -> Scenario:
        """Return the scenario that is searched. If scenarios are drawn, return the simplest."""
        named = {} if self.protocol is None else {"protocol": self.protocol}
        name = Scenario().parse(named, "").get("protocol", DEFAULT_PROTOCOL)
        if "protocol" in self.keys:
            name = Scenario().parse({"protocol": self.keys["protocol"]}, self.where)["protocol"]
        definition = definition_of(name)
        if not (definition.draws_scenarios and strategy == DEFAULT):
            preset = as_scenario(definition.preset)
            return with_protocol(preset, self.protocol, (self.where, self.keys))
        Scenario().parse({**named, **self.keys}, self.where)  # an error then names the place
        fitter = Fitter({"name": DRAWN, **named, **self.keys})
        if fitter.misfit is not None:
            raise ScenarioError(fitter.misfit)
        return fitter.simplest


def default_strategy(scenario: Scenario, checks: tuple[str, ...]) -> Strategy:
    """Return the strategy for the result of `Unnamed.scenario`."""
    if scenario.definition.draws_scenarios:
        return DrawnScenarios(scenario, checks)
    if (lasting := with_lasting_faults(scenario)) is not None:
        return LastingShare(scenario, lasting, checks)
    return make_strategy(DEFAULT, scenario, checks)
