"""Keeps the source of each user module as its `loader_state`, so that a later edit is noticed."""

import sys
from collections.abc import Sequence
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType

FALLBACKS: list[str] = []
"""The project directories to search after all of `sys.path`, the latest project's first."""
_FIXED = sys.stdlib_module_names | {"paxos_des"}


class SourceFinder:
    """Finds what the finders after it would find, or else a module in `FALLBACKS`."""

    def install(self) -> None:
        sys.meta_path.insert([*sys.meta_path, PathFinder].index(PathFinder), self)
        for name, module in sys.modules.copy().items():  # one of them may be importing us
            if type(module) is ModuleType and name.partition(".")[0] not in _FIXED:
                _with_source(vars(module).get("__spec__"))

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name.partition(".")[0] in _FIXED or self not in sys.meta_path:
            return None
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, path, target)):
                return _with_source(spec)
        return _with_source(PathFinder.find_spec(name, FALLBACKS)) if path is None else None


def _with_source(spec: ModuleSpec | None) -> ModuleSpec | None:
    if spec and type(spec.loader) is SourceFileLoader and "site-packages" not in spec.loader.path:
        with suppress(OSError):
            spec.loader_state = spec.loader.get_data(spec.loader.path)
    return spec
