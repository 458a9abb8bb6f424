"""Pickles the user's code by value, with cloudpickle, so that another process needs no file of it.

Beyond cloudpickle, a function stays a part of its module, and a class is new each time it arrives.
Some kinds of class that protocols use for their messages need a rule of their own.
"""

import dataclasses
import marshal
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from enum import Enum
from functools import lru_cache
from pkgutil import resolve_name
from types import CodeType, FunctionType, ModuleType
from typing import IO, Any, ForwardRef
from weakref import WeakKeyDictionary

import cloudpickle
import msgspec

from paxos_des.support.deferred_code import annotated_names, settle_annotations
from paxos_des.workers.fingerprint import global_random_name

_STRUCT_OPTIONS = (
    "frozen", "eq", "order", "array_like", "gc", "repr_omit_defaults", "omit_defaults",
    "forbid_unknown_fields", "weakref", "dict", "cache_hash", "tag", "tag_field",
)  # fmt: skip
_LOCKS = {type(threading.Lock()): threading.Lock, type(threading.RLock()): threading.RLock}


@contextmanager
def code_pickler(file: IO[bytes], modules: Mapping[str, ModuleType]) -> Iterator[Any]:
    """Give a pickler that pickles what these modules define by value. They arrive empty, and get
    the names that their functions use.
    """
    added = modules.keys() - cloudpickle.list_registry_pickle_by_value()
    for name in added:
        cloudpickle.register_pickle_by_value(modules[name])
    try:
        yield _Pickler(file, modules)
    finally:
        for name in added:
            cloudpickle.unregister_pickle_by_value(modules[name])


class _Globals:
    """Arrives as the dictionary of a module."""

    def __init__(self, module: ModuleType) -> None:
        self._module = module

    def __reduce__(self) -> tuple[Any, ...]:
        return vars, (self._module,)


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    def __init__(self, file: IO[bytes], modules: Mapping[str, ModuleType]) -> None:
        super().__init__(file)
        self._modules = modules
        self.globals_ref.update({id(vars(one)): _Globals(one) for one in modules.values()})

    def reducer_override(self, one: Any) -> Any:  # noqa: ANN401, C901, PLR0911 - a rule for each type
        if isinstance(one, ModuleType) and one.__name__ in self._modules:
            known = vars(one).keys() & ("__file__", "__package__")
            return ModuleType, (one.__name__,), {name: vars(one)[name] for name in known}
        if isinstance(one, CodeType):  # cloudpickle drops the name of its file
            return marshal.loads, (marshal.dumps(one),)
        if name := global_random_name(one):  # a copy would not follow the run's seed
            return resolve_name, (name,)
        if type(one) in _LOCKS:
            return _LOCKS[type(one)], ()
        if type(one) is WeakKeyDictionary:  # `singledispatch` has one
            return WeakKeyDictionary, (), None, None, iter(one.items())
        if one is dataclasses.MISSING:
            return getattr, (dataclasses, "MISSING")
        if hasattr(type(one), "cache_info") and one.__module__ in self._modules:
            return _cached, (one.__wrapped__, one.cache_parameters())
        if type(one) is ForwardRef:  # it may refer to all names of its module
            return ForwardRef, (one.__forward_arg__,)
        if isinstance(one, type | FunctionType) and (
            one.__module__ in self._modules or one.__module__ not in sys.modules
        ):
            settle_annotations(one)
        reduced = super().reducer_override(one)
        if not isinstance(one, type) or reduced is NotImplemented or not reduced[2:]:
            return reduced
        return _reduce_struct(one) if issubclass(one, msgspec.Struct) else _anew(one, reduced)


def _cached(function: Callable[..., object], parameters: dict[str, Any]) -> object:
    return lru_cache(**parameters)(function)


def _anew(kind: type, reduced: tuple[Any, ...]) -> tuple[Any, ...]:
    """Remove the id by which cloudpickle would update the class that a worker got earlier: that
    would keep an attribute that is deleted here. Add what cloudpickle leaves out.
    """
    make, (*arguments, _, extra), state, _, _, set_state = reduced
    members = {}
    if issubclass(kind, Enum):
        members = {name: vars(member) for name, member in kind.__members__.items()}
    else:
        arguments[-1]["__qualname__"] = kind.__qualname__
        if vars(kind).get("__slots__"):
            arguments[-1]["__slots__"] = vars(kind)["__slots__"]
    return make, (*arguments, None, extra), (set_state, state, members), None, None, _fill_class


def _fill_class(kind: type, content: tuple[Any, ...]) -> None:
    set_state, state, members = content
    set_state(kind, state)
    for name, attributes in members.items():
        vars(getattr(kind, name)).update(attributes)


def _reduce_struct(kind: type[msgspec.Struct]) -> tuple[Any, ...]:
    """Reduce a class of msgspec, which takes its fields and options only when it is made."""
    names = kind.__struct_fields__
    defaults = dict(zip(names[::-1], kind.__struct_defaults__[::-1], strict=False))
    fields: dict[str, dict[str, Any]] = {}
    for name, encoded in zip(names, kind.__struct_encode_fields__, strict=True):
        if name in annotated_names(kind):
            default = defaults.get(name, msgspec.NODEFAULT)
            is_factory = type(default).__name__ == "Factory"
            fields[name] = (
                {"default_factory": default.factory} if is_factory else {"default": default}
            )
            fields[name]["name"] = encoded
    options = {name: getattr(kind.__struct_config__, name) for name in _STRUCT_OPTIONS}
    options |= {"bases": kind.__bases__, "kw_only": not fields.keys() <= set(kind.__match_args__)}
    options["namespace"] = {"__qualname__": kind.__qualname__}
    if "__orig_bases__" in vars(kind):
        options["namespace"]["__orig_bases__"] = vars(kind)["__orig_bases__"]
    if hasattr(kind, "__post_init__"):
        options["namespace"]["__post_init__"] = _post_init
    made = (*names, "__dict__", "__weakref__", "__msgspec_cache__")
    attributes = {name: value for name, value in vars(kind).items() if name not in made}
    if hasattr(kind, "__post_init__"):
        attributes["__post_init__"] = kind.__post_init__
    return _make_struct, (kind.__name__, fields, options), attributes, None, None, _fill_struct


def _make_struct(name: str, fields: dict[str, dict[str, Any]], options: dict[str, Any]) -> type:
    made = [(field, Any, msgspec.field(**settings)) for field, settings in fields.items()]
    return msgspec.defstruct(name, made, **options)


def _fill_struct(kind: type, attributes: dict[str, Any]) -> None:
    for name, value in attributes.items():
        setattr(kind, name, value)


def _post_init(struct: Any) -> None:  # noqa: ANN401 - any struct of the user
    """Call the real method, which may refer to its class, and so is set after that is made."""
    struct.__post_init__()
