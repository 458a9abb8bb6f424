"""The ways into `paxos_des.compat`, which is imported only if something old is met."""

import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any, TypeVar

from paxos_des.names import is_of_package
from paxos_des.support.moved_modules import MovedModules

_Class = TypeVar("_Class", bound=type)

OLD_CHECKS = frozenset(("integrity", "order", "progress", "never-unlearned"))
OLD_PLAN_KEYS = frozenset(("axes", "sample", "cases", "metrics", "measure"))
OLD_HOOKS = frozenset((
    "make_node", "histories", "summary_rows", "awaited", "counted_messages", "leased_reads",
    "observe_states", "observe_steps", "steps_per_request", "require_schedulable", "reductions",
    "meter", "sweep_columns", "scenario_space", "effective_values",
    "operations", "invariant_names", "hosted_packages",
))  # fmt: skip
"""Released members of `ProtocolDefinition` that it no longer has: see `compat.old_hooks`."""


def is_old_scenario(keys: object) -> bool:
    """Return whether version 0.1.0 has saved these keys. It saved all, also the unchanged ones."""
    return isinstance(keys, dict) and "values" in keys and "requests" not in keys


def compat(module: str) -> Any:  # noqa: ANN401 - a module
    """Import a module of `paxos_des.compat`."""
    return import_module(f"paxos_des.compat.{module}")


class _OldAttribute:
    """Reads another attribute. Unlike a property, it lets a subclass set one of the old name."""

    def __init__(self, old: str, new: str | None) -> None:
        self._old, self._new = old, new

    def __get__(self, instance: object, owner: type) -> object:
        if instance is None:
            return self
        return compat("old_methods").old_attribute(instance, self._old, self._new)


def old_attributes(*methods: str, **names: str) -> Callable[[_Class], _Class]:
    """Return a decorator that gives attributes of a class their old names too: `old="new"`.

    `methods` are those in `compat.old_methods`.
    """

    def decorate(kind: _Class) -> _Class:
        for old, new in (dict.fromkeys(methods) | names).items():
            if not hasattr(kind, old):
                setattr(kind, old, _OldAttribute(f"{kind.__name__}.{old}", new))
        return kind

    return decorate


def has_variants(kind: _Class) -> _Class:
    """Mark a class of Paxos whose subclasses may rely on `compat.old_private_names`."""
    base: Any = kind

    def on_subclass(subclass: Any, /, **options: object) -> None:  # noqa: ANN401 - for `super`
        if not is_of_package(subclass):
            compat("old_private_names").add_old_names()
        super(base, subclass).__init_subclass__(**options)

    base.__init_subclass__ = classmethod(on_subclass)
    return kind


class _OldHook:
    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> object:
        return compat("old_hooks").default_hook(self._name, instance, owner)


class OldHooks:
    """Has the `OLD_HOOKS`, so that a subclass of `ProtocolDefinition` can still call them."""


for _name in OLD_HOOKS:
    setattr(OldHooks, _name, _OldHook(_name))


def has_old_hooks(protocol: OldHooks) -> bool:
    """Return whether a protocol overrides one of the `OLD_HOOKS`."""
    holders = (protocol, *type(protocol).__mro__)
    return any(not OLD_HOOKS.isdisjoint(vars(one)) for one in holders if one is not OldHooks)


def old_names(module: str, *names: str) -> Callable[[str], Any]:
    """Return a `__getattr__` for a module that had these names."""

    def find(name: str) -> object:
        if name not in names:
            message = f"module {module!r} has no attribute {name!r}"
            raise AttributeError(message)
        return compat("old_imports").resolve_old_name(module, name)

    return find


def entry_reader(read: Callable[[bytes], dict[str, Any]]) -> Callable[[bytes], dict[str, Any]]:
    """Return a reader of trace entries. For a program with old imports, they know old keys too."""
    if "paxos_des.compat.old_imports" not in sys.modules:
        return read
    kind = compat("old_traces").EntryWithOldKeys
    return lambda line: kind(read(line))


class _OldModules:
    def __init__(self, *prefixes: str) -> None:
        self._prefixes = prefixes

    def find_spec(self, name: str, *_: object, **__: object) -> Any:  # noqa: ANN401 - a ModuleSpec
        if name.startswith(self._prefixes) and not name.startswith("paxos_des.compat"):
            return compat("old_imports").spec_of(name)
        return None


def find_old_modules() -> None:
    """Let Python find the modules of this package that have moved, and ask `compat` for those that
    do not exist.
    """
    sys.meta_path.append(_OldModules("paxos_des."))
    # Git leaves these folders behind with their `__pycache__`, and Python would import them.
    removed = ("paxos_des.museum", "paxos_des.study", "paxos_des.report.figures")
    sys.meta_path[:0] = MovedModules(), _OldModules(*removed)
