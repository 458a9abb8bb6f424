"""`scenarios`: legal scenarios that Hypothesis draws, around the keys that the user has fixed."""

import re
from collections import deque
from collections.abc import Callable
from functools import cache, partial

from hypothesis import strategies as st

from paxos_des.cluster.untested import unused_classes
from paxos_des.errors import ScenarioError
from paxos_des.scenario.protocols import protocol_named
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.first_release import compat
from paxos_des.testing.engine import untimed
from paxos_des.testing.property_hooks import property_hooks_of
from paxos_des.testing.scenario_space import Keys

Picks = dict[str, Keys]
"""An option for each aspect."""
_ERRORS_MAX = 30
"""How many different contradictions the search for a legal scenario tries to resolve."""


def scenarios(**fixed: object) -> st.SearchStrategy[Scenario]:
    """Return a strategy for legal scenarios: `@given(runs(scenarios(protocol=…)))`.

    They differ in the size of the cluster, the workload, delays, loss, duplicates, the pump and the
    faults; those of Paxos also in phase 1, elections, quorums, snapshots and leases. They shrink to
    a small cluster without faults.

    A keyword fixes a key of `Scenario`, or is a strategy for it. The other keys are drawn to fit.
    If no scenario does, drawing is a ScenarioError.
    """
    if fixed.keys() & {"acceptors_max", "leaders_max"}:
        fixed = compat("old_strategies").without_maximums(fixed)
    drawn = {key: one for key, one in fixed.items() if isinstance(one, st.SearchStrategy)}
    make = partial(_Fitter, fixed)
    return _scenarios(drawn, make if drawn else cache(make))


@st.composite
def _scenarios(
    draw: st.DrawFn, drawn: dict[str, st.SearchStrategy[object]], make: Callable[..., "_Fitter"]
) -> Scenario:
    values = {key: draw(strategy) for key, strategy in drawn.items()}
    with untimed():
        fitter = make(**values)
        picks = {
            name: aspect.options[draw(_indexes(name, len(aspect.options)))[1]]
            for name, aspect in fitter.space.items()
        }
        return fitter.nearest(picks)


@cache
def _indexes(aspect: str, count: int) -> st.SearchStrategy[tuple[str, int]]:
    """Return a strategy that equals no other. Between equal ones, Hypothesis copies choices, and
    most examples would be near repetitions.
    """
    return st.sampled_from([(aspect, index) for index in range(count)])


class _Fitter:
    """Combines options with fixed keys. Only `Scenario` and the protocol say what is legal."""

    def __init__(self, fixed: Keys, /, **drawn: object) -> None:
        self._fixed = {**fixed, **drawn}
        self._taken = {key.removesuffix("_us") for key in self._fixed}
        usual = Scenario()
        parsed = usual.parse(self._fixed, "")
        protocol = protocol_named(parsed.get("protocol", usual.protocol))
        self.space = property_hooks_of(protocol).scenario_space(protocol, parsed)
        self._legal = self._first_legal()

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
        changes += [{name: one} for name, aspect in aspects for one in aspect.spares]
        return [picks | change for change in changes]

    def _make(self, picks: Picks) -> Scenario | str:
        """Return the scenario with these options, or why there is none."""
        keys = {
            key: value
            for option in picks.values()
            for key, value in option.items()
            if key not in self._taken
        }
        try:
            given = (key.partition(".")[0] for key in self._taken)
            scenario = Scenario(**keys, **self._fixed).with_given_keys(given)
            unused_classes(scenario)  # the classes of the protocol may refuse it, too
        except ScenarioError as error:
            return str(error)
        return scenario


def _unused(scenario: Scenario) -> int:
    return len(unused_classes(scenario))


def _kind_of(error: str) -> str:
    """Return the key and the value that an error is about, without what the options change."""
    value = re.search(r"got ('[^']*')", error)
    return error.partition(":")[0] + ("" if value is None else value[1])
