"""Pickles the user's code by value, with cloudpickle, so that another process needs no file of it.

Beyond cloudpickle, a function stays a part of its module, and a class is new each time it arrives.
Some kinds of class that protocols use for their messages need a rule of their own.
"""

import dataclasses
import marshal
import struct
import sys
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from enum import Enum
from functools import lru_cache
from pkgutil import resolve_name
from types import CodeType, FunctionType, LazyImportType, ModuleType
from typing import IO, Any, ForwardRef, TypeAliasType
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
def code_pickler(
    file: IO[bytes], modules: Mapping[str, ModuleType], imported: Collection[str] = ()
) -> Iterator[Any]:
    """Give a pickler that pickles what these modules define by value. They arrive empty, and get
    the names that their functions use. The receiver has its own copy of the `imported` modules.
    """
    added = modules.keys() - cloudpickle.list_registry_pickle_by_value()
    for name in added:
        cloudpickle.register_pickle_by_value(modules[name])
    try:
        yield _Pickler(file, modules, imported)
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
    def __init__(
        self, file: IO[bytes], modules: Mapping[str, ModuleType], imported: Collection[str]
    ) -> None:
        super().__init__(file)
        self._modules, self._imported = modules, imported
        for module in (*modules.values(), *map(sys.modules.__getitem__, imported)):
            self.globals_ref[id(vars(module))] = _Globals(module)

    def reducer_override(self, one: Any) -> Any:  # noqa: ANN401, C901, PLR0911, PLR0912 - a rule for each type
        if isinstance(one, type | FunctionType) and self._is_imported(one):
            return NotImplemented  # cloudpickle would send all of `__main__` by value
        if type(one) is LazyImportType:  # it is unused, or it has failed
            return _lazy_import, (repr(one).split("'")[1],)
        if type(one) is struct.Struct:
            return struct.Struct, (one.format,)
        if type(one) is sentinel and one.__module__ in self._modules:
            return _make_sentinel, (one.__module__, one.__name__, repr(one))
        if type(one) is TypeAliasType and one.__module__ in self._modules:
            return _reduce_alias(one)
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

    def _is_imported(self, code: type | FunctionType) -> bool:
        """Return whether the receiver can find a class or function by its name."""
        if code.__module__ not in self._imported:
            return False
        found: object = sys.modules[code.__module__]
        for name in code.__qualname__.split("."):
            found = getattr(found, name, None)
        return found is code


def _lazy_import(name: str) -> object:
    names: dict[str, object] = {}
    module, _, member = name.rpartition(".")
    statement = f"lazy from {module} import {member}" if module else f"lazy import {name}"
    exec(f"{statement} as found", names)  # noqa: S102 - only a statement makes one
    return names["found"]


def _make_sentinel(module: str, name: str, text: str) -> object:
    made: Any = sentinel(name, repr=text)
    made.__module__ = module
    return made


def _reduce_alias(alias: TypeAliasType) -> tuple[Any, ...]:
    """Reduce a `type` alias. Its value arrives later, because it may refer to the alias itself."""
    names = {}
    with suppress(NameError, ImportError):  # it names what only a type checker has
        names["__aliased__"] = alias.__value__
    parameters = [one.__name__ for one in alias.__type_params__]
    arguments = alias.__module__, alias.__name__, parameters
    return _make_alias, arguments, names, None, None, _fill_alias


def _make_alias(module: str, name: str, parameters: list[str]) -> object:
    names: dict[str, object] = {"__name__": module}
    brackets = f"[{', '.join(parameters)}]" if parameters else ""
    exec(f"type {name}{brackets} = __aliased__", names)  # noqa: S102 - only a statement is lazy
    return names[name]


def _fill_alias(alias: Any, names: dict[str, object]) -> None:  # noqa: ANN401 - its function has no type
    alias.evaluate_value.__globals__.update(names)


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
    arguments = type(kind), kind.__name__, fields, options
    return _make_struct, arguments, attributes, None, None, _fill_struct


def _make_struct(
    metaclass: type[type], name: str, fields: dict[str, dict[str, Any]], options: dict[str, Any]
) -> type:
    bases, namespace = options.pop("bases"), options.pop("namespace")
    namespace["__annotations__"] = dict.fromkeys(fields, Any)
    namespace |= {field: msgspec.field(**settings) for field, settings in fields.items()}
    return metaclass(name, bases, namespace, **options)


def _fill_struct(kind: type, attributes: dict[str, Any]) -> None:
    for name, value in attributes.items():
        setattr(kind, name, value)


def _post_init(made: Any) -> None:  # noqa: ANN401 - any struct of the user
    """Call the real method, which may refer to its class, and so is set after that is made."""
    made.__post_init__()
