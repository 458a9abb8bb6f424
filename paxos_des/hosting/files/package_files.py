"""The real files that a node can read: those of imported packages, and Python's source files.

The folder of a module that is in no package may be the user's own. Only its code is shown.
"""

import os
import posixpath
import sys
from importlib.machinery import all_suffixes
from pathlib import Path, PurePosixPath

from paxos_des.hosting.aliases import attributes_of
from paxos_des.hosting.files.inodes import HOME, Inode
from paxos_des.hosting.gaps import outside_node
from paxos_des.hosting.linux_names import real_path, simulated_path
from paxos_des.hosting.time_functions import EPOCH_US

SYSTEM_FOLDERS = ("/dev/", "/proc/", "/sys/")
_CODE = tuple(all_suffixes())


class PackageFiles:
    """All paths are absolute and normal. Times and permissions are the same on each machine."""

    def __init__(self, hosted: tuple[str, ...]) -> None:
        self._hosted = hosted
        self._inodes: dict[str, Inode] = {}
        self._packages: set[str] = set()  # their folders
        self._homes: set[str] = set()  # the folders of other modules
        self._modules = 0  # the size of `sys.modules` when these were looked for

    def is_shown(self, path: str) -> bool:
        return not f"{path}/".startswith(f"{HOME}/") and outside_node(self._is_shown, path)

    def _is_shown(self, path: str) -> bool:
        if "/__pycache__" in path or not os.path.exists(real_path(path)):  # noqa: PTH110 - it never raises
            return False
        self._find_modules()
        if path in self._homes or (path.endswith(_CODE) and posixpath.dirname(path) in self._homes):
            return True
        return any(
            str(one) in self._packages
            or (str(one.parent) in self._homes and os.path.isfile(real_path(f"{one}/__init__.py")))  # noqa: PTH113
            for one in (PurePosixPath(path), *PurePosixPath(path).parents)
        )

    def may_pass(self, path: str) -> bool:
        """Whether it is a real folder, through which the path of a module may lead."""
        is_closed = f"{path}/".startswith((f"{HOME}/", *SYSTEM_FOLDERS))
        return not is_closed and outside_node(os.path.isdir, real_path(path))

    def _find_modules(self) -> None:
        if len(sys.modules) == self._modules:
            return
        self._modules = len(sys.modules)
        for name, module in list(sys.modules.items()):
            names = attributes_of(module)
            file = names.get("__file__")
            if isinstance(file, str) and posixpath.isabs(file := simulated_path(file)):
                folders = self._packages if "__path__" in names else self._homes
                folders.add(posixpath.normpath(posixpath.dirname(file)))
            elif name in self._hosted:  # a package without `__init__.py`
                found: list[str] = outside_node(list, names.get("__path__", ()))
                self._packages.update(map(simulated_path, found))

    def inode(self, folder: Inode, name: str) -> Inode:
        """Return the same object each time."""
        path = folder.path_of(name)
        if path not in self._inodes:
            is_folder = outside_node(os.path.isdir, real_path(path))
            inode = Inode.new(-1 - len(self._inodes), EPOCH_US * 1000, is_folder=is_folder)
            inode.parent, inode.name = folder, name
            if not is_folder:
                inode.content += outside_node(Path(real_path(path)).read_bytes)
            self._inodes[path] = inode
        return self._inodes[path]

    def names_in(self, path: str) -> list[str]:
        if not self.is_shown(path):
            return []
        names = outside_node(os.listdir, real_path(path))
        return sorted(name for name in names if self.is_shown(posixpath.join(path, name)))
