"""`scenarios`: legal scenarios that Hypothesis draws, around the keys that the user has fixed."""

import re
from collections import deque
from collections.abc import Callable
from functools import cache, lru_cache
from operator import itemgetter
from typing import TypeVar

from hypothesis import assume, reject
from hypothesis import strategies as st
from hypothesis.errors import FailedHealthCheck

from paxos_des.cluster.untested import unused_classes
from paxos_des.errors import ScenarioError
from paxos_des.scenario.protocols import protocol_named
from paxos_des.scenario.scenario import Scenario
from paxos_des.support.first_release import compat
from paxos_des.testing.engine import skip_own_constants, untimed
from paxos_des.testing.property_hooks import property_hooks_of
from paxos_des.testing.scenario_space import CONTENTION, Aspect, Keys, Space
from paxos_des.testing.tally import current_tally

Value = TypeVar("Value")
Picks = dict[str, Keys]
"""An option for each aspect."""
_ERRORS_MAX = 30
"""How many different contradictions the search for a legal scenario tries to resolve."""
_DRAWS_MAX, _REJECTED_MAX = 8, 30
"""Draws for one example, and examples before any fits. After 50, Hypothesis gives up itself."""


def scenarios(**fixed: object) -> st.SearchStrategy[Scenario]:
    """Return a strategy for legal scenarios: `@given(runs(scenarios(protocol=…)))`.

    They shrink to a small cluster without faults. A keyword fixes a key of `Scenario`, or is a
    strategy for it. The other keys are drawn to fit.
    """
    if fixed.keys() & {"acceptors_max", "leaders_max"}:
        fixed = compat("old_strategies").without_maximums(fixed)
    drawn = {key: one for key, one in fixed.items() if isinstance(one, st.SearchStrategy)}
    fitters: dict[str, _Fitter] = {}

    def make(**values: object) -> _Fitter:
        fitter = fitters.get(repr(values)) or _Fitter(fixed, **values)
        if fitter.misfit or not values:  # it takes long to find that nothing fits
            fitters[repr(values)] = fitter
        return fitter

    skip_own_constants()
    return independent(_scenarios(drawn, make))


def independent(strategy: st.SearchStrategy[Value]) -> st.SearchStrategy[Value]:
    """Return a strategy whose examples are all drawn anew.

    Hypothesis makes most examples from an earlier one, by copying one of its choices over another.
    It does not do so within a list of unique items.
    """
    return st.lists(strategy, min_size=1, max_size=1, unique_by=id).map(itemgetter(0))


@st.composite
def _scenarios(
    draw: st.DrawFn, drawn: dict[str, st.SearchStrategy[object]], make: Callable[..., "_Fitter"]
) -> Scenario:
    fitter = _draw_fitting(draw, drawn, make)
    with untimed():
        skip_own_constants()
        indexes = _draw_indexes(draw, fitter.space)
        assume(current_tally().admits(indexes))  # fitting takes longer than drawing
        return _fitted(fitter, indexes)


class NoFitError(ScenarioError, FailedHealthCheck):
    """No draw fits. Hypothesis ends the test at once, and does not shrink."""


def _draw_fitting(
    draw: st.DrawFn, drawn: dict[str, st.SearchStrategy[object]], make: Callable[..., "_Fitter"]
) -> "_Fitter":
    """Draw the user's keys until they fit. A value that is wrong in itself is an error."""
    fits = current_tally().fits[tuple(drawn)]
    for _ in range(_DRAWS_MAX):
        values = {key: draw(strategy) for key, strategy in drawn.items()}
        with untimed():
            fitter = make(**values)
        if fitter.misfit is None:
            fits.has_fitted = True
            return fitter
        if not drawn:
            raise ScenarioError(fitter.misfit)
        fits.reason = f"scenarios: no draw of {', '.join(drawn)} fits: {fitter.misfit}"
    fits.rejected += 1
    if fits.rejected >= _REJECTED_MAX and not fits.has_fitted:
        raise NoFitError(fits.reason)
    return reject()


def _draw_indexes(draw: st.DrawFn, space: Space) -> tuple[int, ...]:
    """Draw the option of each aspect, but not of those that contention replaces.

    As with `one_of`, the first choice then decides which others follow. So Hypothesis draws those
    again when it lowers the first, and a busy cluster can shrink to a quiet one.
    """
    options = space[CONTENTION].options if CONTENTION in space else [{}]
    chosen = draw(_indexes(len(options)))
    replaced = options[chosen].keys()
    return tuple(
        chosen if name == CONTENTION
        else 0 if replaced & aspect.options[-1].keys()
        else draw(_indexes(len(aspect.options)))
        for name, aspect in space.items()
    )  # fmt: skip


@cache
def _indexes(count: int) -> st.SearchStrategy[int]:
    return st.sampled_from(range(count))


@lru_cache(maxsize=4)  # while Hypothesis shrinks a run, the scenario often stays
def _fitted(fitter: "_Fitter", indexes: tuple[int, ...]) -> Scenario:
    pairs = zip(fitter.space.items(), indexes, strict=True)
    return fitter.nearest({name: aspect.options[index] for (name, aspect), index in pairs})


class _Fitter:
    """Combines options with fixed keys. Only `Scenario` and the protocol say what is legal."""

    def __init__(self, fixed: Keys, /, **drawn: object) -> None:
        self._fixed = {**fixed, **drawn}
        self._taken = {key.removesuffix("_us") for key in self._fixed}
        usual = Scenario()
        parsed = usual.parse(self._fixed, "")
        protocol = protocol_named(parsed.get("protocol", usual.protocol))
        self.misfit: str | None = None  # why no scenario has these keys
        try:
            self.space = property_hooks_of(protocol).scenario_space(protocol, parsed)
            self._legal = self._first_legal()
        except ScenarioError as error:
            self.misfit = str(error)
            return
        if CONTENTION in self.space:  # one that does not fit would leave only the simplest options
            options, spares = self.space[CONTENTION]
            fitting = [one for one in options if not one or self._fits({CONTENTION: one})]
            if not any(fitting):  # half of the draws stay without contention
                busy = [one for one in spares if self._fits({CONTENTION: one})]
                fitting = [{}] * len(busy) + busy or fitting
            self.space = self.space | {CONTENTION: Aspect(fitting)}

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
