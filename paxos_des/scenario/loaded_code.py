"""The source that a protocol's files had when they were imported."""

import sys
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from types import ModuleType

from paxos_des.errors import INSTALLED
from paxos_des.names import is_of_package

_TIMESTAMP_RESOLUTION_S = 2
"""On some file systems, two writes within this time get the same timestamp."""


class _Source:
    def __init__(self, module: ModuleType, file: Path) -> None:
        self._module, self._spec, self._file = module, module.__spec__, file
        self._content = file.read_bytes()
        self._unchanged: tuple[int, int] | None = None  # timestamps that prove the content

    def is_outdated(self) -> bool:
        module = self._module
        if sys.modules.get(module.__name__) is not module or module.__spec__ is not self._spec:
            return False  # the user has reloaded it
        with suppress(OSError):
            status = self._file.stat()
            if (stamps := (status.st_mtime_ns, status.st_ctime_ns)) != self._unchanged:
                if self._file.read_bytes() != self._content:
                    return True
                if time.time() - status.st_mtime > _TIMESTAMP_RESOLUTION_S:
                    self._unchanged = stamps
        return False


class LoadedCode:
    """A module that was imported for a protocol, and the user's modules that came with it.

    `private_file` is the module's file, unless an `import` statement could return the module too.
    """

    def __init__(
        self, name: str, modules_before: Collection[str], private_file: Path | None
    ) -> None:
        self.name, self.private_file = name, private_file
        self._sources: dict[Path, _Source] = {}
        for imported in sorted(sys.modules.keys() - modules_before):
            module = sys.modules[imported]
            file = str(getattr(module, "__file__", ""))
            is_python = imported.partition(".")[0] in sys.stdlib_module_names
            if is_python or is_of_package(imported) or INSTALLED.search(file):
                continue
            with suppress(OSError):
                path = Path(file).resolve()
                self._sources[path] = _Source(module, path)

    def inherit(self, older: "LoadedCode") -> None:
        """Keep watching the modules that an earlier import of the same file brought in."""
        self._sources = older._sources | self._sources

    def edited_files(self) -> list[Path]:
        return [file for file, source in self._sources.items() if source.is_outdated()]
