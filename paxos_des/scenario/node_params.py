"""The key `params`: other values for the settings that the classes of a protocol declare."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from paxos_des.errors import ScenarioError
from paxos_des.names import did_you_mean
from paxos_des.node.params import default_params, params_of_class
from paxos_des.scenario.parse import WrittenAs, reject

_KINDS: tuple[tuple[Any, str], ...] = (
    (bool, "true or false"),
    (int | float, "a number"),
    (str, "a string"),
    (list | tuple, "a list"),
    (Mapping, "a table"),
)


class Params(Mapping[str, Any]):
    """A frozen table. It holds JSON, so a run sees what a replay of its saved scenario sees."""

    def __init__(self, texts: Iterable[tuple[str, str]] = ()) -> None:
        self._texts = dict(sorted(texts))

    def __getitem__(self, name: str) -> Any:  # noqa: ANN401 - any JSON
        return json.loads(self._texts[name])

    def __iter__(self) -> Iterator[str]:
        return iter(self._texts)

    def __len__(self) -> int:
        return len(self._texts)

    def __eq__(self, other: object) -> bool:
        return self._texts == other._texts if isinstance(other, Params) else dict(self) == other

    def __hash__(self) -> int:
        return hash(tuple(self._texts.items()))

    def __repr__(self) -> str:
        return repr(dict(self))

    def without(self, names: Collection[str]) -> "Params":
        return Params((name, text) for name, text in self._texts.items() if name not in names)

    def to_dict(self) -> dict[str, Any]:
        return dict(self)


def _parse(found: object, where: str) -> Params:
    if not isinstance(found, Mapping):
        reject(where, found, "a table, such as { timeout = 0.3 }")
    if not _is_json(found):
        reject(where, found, "finite numbers, strings, booleans, and lists and tables of these")
    return Params((name, json.dumps(value, sort_keys=True)) for name, value in found.items())


def _is_json(value: object) -> bool:
    if isinstance(value, Mapping):
        return all(type(key) is str and _is_json(part) for key, part in value.items())
    if isinstance(value, list | tuple):
        return all(map(_is_json, value))
    if isinstance(value, int | float):
        return abs(value) < (2**63 if isinstance(value, int) else float("inf"))
    return value is None or type(value) is str


AnyParams = WrittenAs[Params, "table", _parse]


def check_params(given: Params, classes: Iterable[type], where: str = "params") -> None:
    """Refuse a name that no class declares, and a value of another kind than the default."""
    declared = list(map(default_params, classes))
    known = sorted({name for one in declared for name in one})
    for name, value in given.items():
        if name not in known:
            allowed = f"one of {', '.join(known)}" if known else "none, as the protocol has none"
            reject(where, name, allowed, did_you_mean(name, known))
        for default in (one.get(name) for one in declared):
            is_unset = default is None or type(default) is sentinel
            if not is_unset and _kind_of(value) != _kind_of(default):
                reject(f"{where}, {name}", value, f"{_kind_of(default)}, like its default")


def param_choices(classes: Collection[type], given: Mapping[str, Any]) -> dict[str, list[Any]]:
    """Return the values that searches try, for each param that has some and is not `given`."""
    found: dict[str, list[Any]] = {}
    for kind in classes:
        where, declared = f"{kind.__name__}.param_choices", getattr(kind, "param_choices", {})
        if not isinstance(declared, Mapping):
            reject(where, declared, 'a dict, such as {"window": [1, 2]}')
        for name, values in declared.items():
            if not (isinstance(values, list | tuple | range) and values):
                reject(f"{where}, {name}", values, "a list of values")
            for value in values:
                check_params(_parse({name: value}, where), classes, where)
            known = found.setdefault(name, [])
            known += [value for value in values if value not in known]
    return {name: values for name, values in found.items() if name not in given}


def declaration_of(kind: type, name: str, given: Mapping[str, Any]) -> object:
    """Return a class attribute that may be written as a function of the class's params."""
    declared = getattr(kind, name, None)
    if not callable(declared):
        return declared
    try:
        return declared(params_of_class(kind, given))
    except Exception as error:
        message = f"{kind.__name__}.{name}(params) raised {error!r} with the params {dict(given)}"
        raise ScenarioError(message) from error


def _kind_of(value: object) -> str:
    found = (words for kind, words in _KINDS if isinstance(value, kind))
    return next(found, f"a {type(value).__name__}")
