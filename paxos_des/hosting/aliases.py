"""Finds the places where code has stored a function, as by `from os import remove`."""

# ruff: noqa: ANN401 - any object can refer to a function

import gc
from collections.abc import Callable, Container, Iterator
from contextlib import suppress
from functools import partial
from types import CellType, FunctionType
from typing import Any, NamedTuple


class Alias(NamedTuple):
    """A variable, an attribute, a default argument or the like."""

    read: Callable[[], Any]
    write: Callable[[Any], object]


def aliases_of(functions: list[Any], skipped: Container[tuple[int, str]]) -> list[Alias]:
    """Search all objects. `skipped` has names to leave out, each with the id of its dict.

    It empties `functions`. The watchdog keeps the frames of a long search, and a reference from
    them would change the counts of `switches`, so that each run would search again.
    """
    wanted = set(map(id, functions))
    holders = gc.get_referrers(*functions)
    functions.clear()
    # Those that may be the defaults of a function, or the names of a class. Each one takes time.
    parts: list[Any] = [one for one in holders if type(one) is tuple]
    parts += [one for one in holders if type(one) is dict and "__module__" in one]
    owners = gc.get_referrers(*parts) if parts else []
    classes = {
        id(part): owner
        for owner in owners
        if issubclass(type(owner), type)
        for part in gc.get_referents(owner)
    }
    found = [
        _default(owner, index)
        for owner in owners
        if type(owner) is FunctionType
        for index, value in enumerate(owner.__defaults__ or ())
        if id(value) in wanted
    ]
    for holder in holders:
        found += _inside(holder)
        names = holder if issubclass(type(holder), dict) else attributes_of(holder)
        for name in [name for name, one in list(dict.items(names)) if id(one) in wanted]:
            if name != "__wrapped__" and (id(names), name) not in skipped:
                write = partial(dict.__setitem__, names, name)
                if id(names) in classes:  # Python caches the attributes of classes
                    write = partial(type.__setattr__, classes[id(names)], name)
                found.append(Alias(partial(dict.get, names, name), write))
    return found


def attributes_of(holder: object) -> dict[str, Any]:
    """Return the dict of an object, and run none of its code."""
    with suppress(AttributeError):
        if type(names := object.__getattribute__(holder, "__dict__")) is dict:
            return names
    return {}


def _default(function: Any, index: int) -> Alias:
    def write(value: object) -> None:
        values = function.__defaults__
        function.__defaults__ = (*values[:index], value, *values[index + 1 :])

    return Alias(lambda: dict(enumerate(function.__defaults__ or ())).get(index), write)


def _inside(holder: Any) -> Iterator[Alias]:
    if type(holder) is CellType:
        write = partial(setattr, holder, "cell_contents")
        yield Alias(lambda: next(iter(gc.get_referents(holder)), None), write)  # it may be empty
    elif type(holder) is staticmethod:
        yield Alias(lambda: holder.__func__, partial(staticmethod.__init__, holder))
    elif type(holder) is partial:
        rest = holder.args, holder.keywords, vars(holder)
        yield Alias(lambda: holder.func, lambda value: holder.__setstate__((value, *rest)))  # type: ignore[attr-defined]
