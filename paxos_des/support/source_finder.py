"""Keeps the source of each user module as its `loader_state`, so that a later edit is noticed."""

import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from itertools import pairwise
from types import ModuleType
from zlib import crc32

STARTED_AT_S = time.time()
FALLBACKS: list[str] = []
"""The project directories to search after all of `sys.path`, the latest project's first."""
_FIXED = sys.stdlib_module_names | {"paxos_des"}


class _ContentLoader(SourceFileLoader):
    """Validates cached bytecode by a checksum, because a timestamp can miss an edit."""

    def path_stats(self, path: str) -> dict[str, int]:
        source = self.get_data(path)
        return {"mtime": crc32(source), "size": len(source)}


class SourceFinder:
    """Stands in for `PathFinder`, unless another import hook has come between the two."""

    def install(self) -> None:
        sys.meta_path.insert([*sys.meta_path, PathFinder].index(PathFinder), self)
        for name, module in sys.modules.copy().items():  # one of them may be importing us
            if type(module) is ModuleType and name.partition(".")[0] not in _FIXED:
                with_source(vars(module).get("__spec__"), SourceFileLoader)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name.partition(".")[0] in _FIXED or (self, PathFinder) not in pairwise(sys.meta_path):
            return None
        return with_source(PathFinder.find_spec(name, path, target))


class FallbackFinder:
    """Searches `FALLBACKS` for a module that no other finder has."""

    @staticmethod
    def find_spec(name: str, path: object, _target: object = None) -> ModuleSpec | None:
        return with_source(PathFinder.find_spec(name, FALLBACKS)) if path is None else None


def with_source(spec: ModuleSpec | None, loader: type = _ContentLoader) -> ModuleSpec | None:
    if spec and type(spec.loader) is SourceFileLoader and "-packages" not in spec.loader.path:
        with suppress(OSError):
            spec.loader_state = spec.loader.get_data(spec.loader.path)
            spec.loader = loader(spec.loader.name, spec.loader.path)
    return spec
