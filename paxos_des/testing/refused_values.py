"""Finds the values of a user's strategies that no scenario of a test could have."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple

from paxos_des.errors import ScenarioError, short_repr
from paxos_des.node.values.classes import MAPPINGS
from paxos_des.scenario.acceptor_counts import ROLE_KEYS
from paxos_des.scenario.keys import format_keys, without_any_faults
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.drawing.scenario_space import Keys

_NAMED_MAX = 3
"""How many values of one key get a sentence. A range of numbers may have any number of them."""
_PARTNERS_MAX = 6
"""With how many values of another key a refused value is tried. A try can take a second."""
_FITTERS_MAX = 256
_PLAIN_TYPES = (int, float, str, list, tuple, *MAPPINGS)


class _Draw(NamedTuple):
    fixed: Keys
    values: Keys
    misfit: str | None


class Fits:
    """Which draws of some keys have made a scenario in one test, and why the others have not."""

    def __init__(self) -> None:
        self.has_fitted = False
        self.rejected = 0  # examples in which no draw fitted
        self.reason = ""  # of the latest draw that did not fit
        self._draws: dict[str, _Draw] = {}
        self._fitters: dict[str, tuple[Keys, Fitter]] = {}

    def add(self, fixed: Keys, values: Keys) -> Fitter:
        """Note drawn values, and return the fitter for them."""
        fitter = self._fitter({**fixed, **values})
        self._draws[repr((values, fitter.misfit))] = _Draw(fixed, values, fitter.misfit)
        if fitter.misfit is None:
            self.has_fitted = True
        else:
            self.reason = f"scenarios: no draw of {', '.join(values)} fits: {fitter.misfit}"
        return fitter

    def _fitter(self, keys: Keys) -> Fitter:
        text = repr(keys)
        if text in self._fitters:
            known, fitter = self._fitters[text]
            if all(_is_same(value, known[key]) for key, value in keys.items()):
                return fitter
        fitter = Fitter(_translated(dict(without_any_faults(keys))))
        # It takes long to find that nothing fits.
        if fitter.misfit or len(self._fitters) < _FITTERS_MAX:
            self._fitters[text] = keys, fitter
        return fitter

    def sentences(self) -> Iterator[str]:
        """Name the values that were refused in each of their draws, with the reason."""
        by_key: dict[str, dict[str, list[_Draw]]] = defaultdict(lambda: defaultdict(list))
        for draw in self._draws.values():
            for key, value in draw.values.items():
                by_key[key][repr(value)].append(draw)
        for key, by_value in by_key.items():
            named = 0
            for text in sorted(by_value, key=lambda text: (len(text), text)):  # small numbers first
                draws = by_value[text]
                is_refused = all(draw.misfit for draw in draws)
                if (
                    is_refused
                    and named < _NAMED_MAX
                    and not self._may_fit(key, draws[0].values[key])
                ):
                    named += 1
                    yield (
                        f"{key}={short_repr(draws[0].values[key])} was drawn but never tested, as "
                        f"it was always rejected: {draws[0].misfit}"
                    )

    def _may_fit(self, key: str, value: object) -> bool:
        """Return whether a refused value fits other draws, so it has only met the wrong ones."""
        for keys in self._partners(key):
            with suppress(ScenarioError):  # such as a key that another protocol lacks
                if self._fitter({**keys, key: value}).misfit is None:
                    return True
        return False

    def _partners(self, key: str) -> Iterator[Keys]:
        """Yield a draw that has fitted. Then vary each key in it but one, as other draws did."""
        draws = sorted(self._draws.values(), key=lambda draw: draw.misfit is not None)
        tables = [{**draw.fixed, **draw.values} for draw in draws]
        yield tables[0]
        for other in sorted(tables[0].keys() - {key}):
            values = {repr(keys[other]): keys[other] for keys in tables if other in keys}
            for value in _few_of(list(values.values())):
                yield {**tables[0], other: value}


def _translated(keys: Keys) -> Keys:
    """Translate a custom protocol's counts of roles, so that a fitter draws no others."""
    if "protocol" not in keys or ROLE_KEYS.keys().isdisjoint(keys):
        return keys
    tables = {ROLE_KEYS[key] for key in keys if key in ROLE_KEYS}
    counts = {key: keys[key] for key in keys if key in ROLE_KEYS or key.split(".")[0] in tables}
    sized = Scenario().with_keys(
        ("", {"protocol": keys["protocol"], **counts}), may_be_invalid=True
    )
    if not sized.definition.kinds:
        return keys
    others = {key: keys[key] for key in keys if key not in counts}
    return format_keys({table: getattr(sized, table) for table in sorted(tables)}) | others


def _few_of(values: list[Any]) -> list[Any]:
    """Return the values to try. A number usually has to be high enough, or low enough."""
    if all(isinstance(value, int | float) for value in values):
        return [max(values), min(values)]
    return values[:_PARTNERS_MAX]


def _is_same(value: object, other: object) -> bool:
    """Two classes may have the same `repr`, and `==` of arrays gives no bool."""
    return value is other or (type(value) in _PLAIN_TYPES and value == other)
