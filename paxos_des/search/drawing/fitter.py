"""Makes legal scenarios from the options of a space, and the keys that a user has fixed."""

import re
from collections import deque
from collections.abc import Callable, Mapping, Sequence

from paxos_des.cluster.untested import unused_classes
from paxos_des.errors import ScenarioError
from paxos_des.scenario.protocol.definition import hooks_of
from paxos_des.scenario.protocols import protocol_named
from paxos_des.scenario.scenario import Scenario
from paxos_des.scenario.user_keys import nemesis_keys
from paxos_des.search.drawing.scenario_space import (
    CONTENTION,
    Aspect,
    Keys,
    Space,
    sets_faults,
    stretch_for_delays,
)

Picks = dict[str, Keys]
"""An option for each aspect."""
_ERRORS_MAX = 30
"""How many different contradictions the search for a legal scenario tries to resolve."""


class Fitter:
    """Combines options with fixed keys. Only `Scenario` and the protocol say what is legal.

    `with_further` adds the options that only `fuzz` draws. `space` replaces that of the protocol.
    """

    def __init__(
        self, fixed: Keys, *, with_further: bool = False, space: Space | None = None
    ) -> None:
        self._fixed = fixed
        self._taken = {key.removesuffix("_us") for key in self._fixed}
        usual = Scenario()
        parsed = usual.parse(self._fixed, "")
        protocol = protocol_named(parsed.get("protocol", usual.protocol))
        self._has_own_faults = sets_faults(protocol, parsed)
        self.stretch = stretch_for_delays(parsed)
        self.misfit: str | None = None  # why no scenario has these keys
        hooks = hooks_of(protocol, "testing")
        try:
            self.space: Space = space or hooks.scenario_space(protocol, parsed)
            self._legal = self._first_legal()
        except ScenarioError as error:
            self.misfit = str(error)
            return
        if CONTENTION in self.space:  # one that does not fit would leave only the simplest options
            options, spares, further = self.space[CONTENTION]
            options = [*options, *further] if with_further else options
            fitting = [one for one in options if not one or self._fits({CONTENTION: one})]
            if not any(fitting):  # half of the draws stay without contention
                busy = [one for one in spares if self._fits({CONTENTION: one})]
                fitting = [{}] * len(busy) + busy or fitting
            self.space = self.space | {CONTENTION: Aspect(fitting)}

    @property
    def simplest(self) -> Scenario:
        """The legal scenario that is nearest to the first option of each aspect."""
        return self.nearest(self._legal)

    def draw_indexes(self, below: Callable[[int], int]) -> tuple[int, ...]:
        """Draw the option of each aspect, but not of those that contention replaces. `below`
        returns a random number below its argument.

        As with `one_of`, the first choice then decides which others follow. So Hypothesis draws
        those again when it lowers the first, and a busy cluster can shrink to a quiet one.
        """
        options = self.space[CONTENTION].options if CONTENTION in self.space else [{}]
        chosen = below(len(options))
        indexes = []
        for name, aspect in self.space.items():
            if name == CONTENTION:
                indexes.append(chosen)
            elif options[chosen].keys() & aspect.options[-1].keys():
                indexes.append(0)
            else:
                indexes.append(below(len(aspect.options)))
        return tuple(indexes)

    def picks_at(self, indexes: Sequence[int]) -> Picks:
        pairs = zip(self.space.items(), indexes, strict=True)
        return {name: aspect.options[index] for (name, aspect), index in pairs}

    def _fits(self, change: Picks) -> bool:
        found = self._make(self._legal | change)
        return isinstance(found, Scenario) and not unused_classes(found)

    def nearest(self, wanted: Picks) -> Scenario:
        """Return a legal scenario with as many of these options as fit. If it can, it uses the
        classes that the protocol replaces.
        """
        found = self._make(wanted)
        if isinstance(found, Scenario) and not unused_classes(found):
            return found
        picks, best = self._legal, self._make(self._legal)
        assert isinstance(best, Scenario), best
        for name in (*wanted, *wanted):  # twice, as an option may need a later one
            if picks[name] != wanted[name]:
                found = self._make(picks | {name: wanted[name]})
                if isinstance(found, Scenario) and _unused(found) <= _unused(best):
                    picks, best = picks | {name: wanted[name]}, found
        return best

    def _first_legal(self) -> Picks:
        """Search breadth-first from the simplest options. A change of one aspect counts as a step
        if it gives an error about another key or value.
        """
        simplest = {name: aspect.options[0] for name, aspect in self.space.items()}
        queue, errors, legal = deque([[simplest]]), dict[str, str](), []
        while queue:
            for picks in queue.popleft():
                found = self._make(picks)
                if isinstance(found, Scenario):
                    if not unused_classes(found):
                        return picks
                    legal.append(picks)
                    found = " ".join(unused_classes(found))
                kind = _kind_of(found)
                if kind not in errors and len(errors) < _ERRORS_MAX:
                    errors[kind] = found
                    queue.append(self._neighbours(picks))
        if legal:
            return legal[0]
        unused_classes(Scenario(**self._fixed))  # raises an error about the user's own keys
        return {name: {} for name in self.space}

    def _neighbours(self, picks: Picks) -> list[Picks]:
        aspects = self.space.items()
        changes = [{name: one} for name, aspect in aspects for one in aspect.options]
        quiet = (one for one in aspects if one[0] != CONTENTION)
        changes += [{name: one} for name, aspect in quiet for one in aspect.spares]
        return [picks | change for change in changes]

    def _make(self, picks: Picks) -> Scenario | str:
        """Return the scenario with these options, or why there is none."""
        keys = {
            key: value
            for option in (*picks.values(), picks.get(CONTENTION, {}))  # the last one wins
            for key, value in option.items()
            if key not in self._taken
        }
        if self._has_own_faults and isinstance(keys.get("nemesis"), Mapping):
            keys["nemesis"] = {**keys["nemesis"], "ends": "own"}
        try:
            given = {key.partition(".")[0] for key in self._taken}
            scenario = Scenario(**keys, **self._fixed)
            if not scenario.definition.draws_scenarios:
                given |= nemesis_keys(self._fixed)
            scenario = scenario.with_given_keys(given)
            unused_classes(scenario)  # the classes of the protocol may refuse it, too
        except ScenarioError as error:
            return str(error)
        is_asked = scenario.definition.groups_asked or scenario.clients_ask != "auto"
        if scenario.requests and not is_asked and "requests" not in self._taken:
            return "requests: expected 0, as no node takes requests"
        return scenario


def _unused(scenario: Scenario) -> int:
    return len(unused_classes(scenario))


def _kind_of(error: str) -> str:
    """Return the key and the value that an error is about, without what the options change."""
    value = re.search(r"got ('[^']*')", error)
    return error.partition(":")[0] + ("" if value is None else value[1])
