"""Finds the user's files that a protocol may import, and those that another module hides.

Python has one module per name, so a second project's `import messages` gets the first project's.
A file counts as used if its name is a word on a line with `import`, or a string in a file that
calls `import_module`. That may include too many files, which at worst causes a needless reload or
refusal.
"""

import re
import sys
from collections.abc import Iterator, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any, NamedTuple

from paxos_des.scenario.project_layout import (
    bytes_in,
    imported_file,
    module_file,
    module_root,
    project_root,
    root_of,
)
from paxos_des.support.installed import is_installed

CHOSEN: set[tuple[Path, Path]] = set()
"""Each protocol file with the directories that it has put on `sys.path` itself."""
_IMPORT_LINE = re.compile(r"^[^#\n]*\b(?:import|import_module|__import__)\b.*", re.MULTILINE)


class Hidden(NamedTuple):
    """A name under which Python imports another file than the protocol's own."""

    name: str
    own: Path
    found: Path

    def matters(self) -> bool:
        return self.own.exists() and bytes_in(self.own) != bytes_in(self.found)

    def __str__(self) -> str:
        is_library = is_installed(str(self.found))
        remedy = "rename your file" if is_library else "run each project in its own process"
        return f"import {self.name} gets {self.found} instead of {self.own}: {remedy}"


def used_files(file: Path, root: Path) -> dict[str, Path]:
    """Return, by module name, the user's files that a file may import, directly or not. Of two
    files with one name, that in `root` counts, or else the nearer one.
    """
    folders = [Path(entry).resolve() for entry in sys.path if not is_installed(f"{entry}/")]
    folders.sort(key=lambda folder: ((file, folder) not in CHOSEN, -_nearness(folder, file)))
    unused = [one for folder in dict.fromkeys((root, *folders)) for one in _modules_in(folder)]
    tops, words = _words_in(file)
    tops.update(file.relative_to(root).parent.parts[:1])  # its own package
    words.update(file.relative_to(root).with_suffix("").parts)
    used: dict[str, Path] = {}
    while named := [one for one in unused if one[1].name in (words if "." in one[0] else tops)]:
        for name, path in named:
            unused.remove((name, path))
            unused += _modules_in(path, f"{name}.")
            if name not in used and (source := module_file(path)):
                used[name] = source
                more_tops, more_words = _words_in(source)
                tops, words = tops | more_tops, words | more_words
    return used


def files_in_use(file: Path, root: Path) -> dict[str, Path]:
    """Return the `used_files`, except those that are named only by files that were not imported."""
    used = used_files(file, root)
    imported = [file, *(one for name, one in used.items() if name in sys.modules)]
    tops = {word for one in imported for word in _words_in(one)[0]}
    tops.update(file.relative_to(root).parent.parts[:1])  # its own package
    return {name: one for name, one in used.items() if name.partition(".")[0] in tops}


def _modules_in(folder: Path, package: str = "") -> list[tuple[str, Path]]:
    """Return the name and the path, without a suffix, of all that may be a module in a folder."""
    stems = {path.name.removesuffix(".py") for path in folder.glob("*")} - {"paxos_des", "__init__"}
    return [(package + stem, folder / stem) for stem in stems if stem.isidentifier()]


def _words_in(file: Path) -> tuple[set[str], set[str]]:
    """Return the words in a file that may name a top-level module, and all its words."""
    text = re.sub(r"\\\r?\n", " ", bytes_in(file).decode(errors="replace"))
    tops = set(re.findall(r"(?<![\w.])\w+", " ".join(_IMPORT_LINE.findall(text))))
    if "import_module" in text or "__import__" in text:
        tops.update(re.findall(r"""["'](\w+)["'.]""", text))
    if not file.with_name("__init__.py").exists():
        tops.discard(file.stem)  # an adapter may import a library of its own name
    return tops, set(re.findall(r"\w+", text))


def _nearness(folder: Path, file: Path) -> int:
    return sum(map(file.is_relative_to, (folder, *folder.parents)))


def hidden_imports(names: Mapping[str, Any]) -> list[Hidden]:
    """Return the `hidden_files` of the module that has these globals."""
    file = str(names.get("__file__"))
    if not file.endswith(".py") or is_installed(file):
        return []
    hidden = _remembered(file, names.get("__package__"), (len(sys.modules), *sys.path))
    return list(filter(Hidden.matters, hidden))


@lru_cache(maxsize=64)  # each run asks
def _remembered(file: str, package: str | None, _imports: object) -> list[Hidden]:
    return list(hidden_files(Path(file).resolve(), module_root(file, package)))


def hidden_files(file: Path, root: Path) -> Iterator[Hidden]:
    """Yield the used files in whose place Python imports a library or another project's file."""
    used, package = used_files(file, root), file.relative_to(root).parent.parts
    own_files = {file, *(own.resolve() for own in used.values())}
    is_regular = package and (root / package[0] / "__init__.py").exists()
    if is_regular and not any(package[0] in _words_in(own)[0] for own in own_files):
        # Relative imports stay within the package, whatever has taken its name.
        used = {name: own for name, own in used.items() if name.split(".")[0] != package[0]}
    path = [Path(entry).resolve() for entry in sys.path]
    for name, own in used.items():
        found = imported_file(name)
        if found is None or found in own_files or (file, root_of(name, found)) in CHOSEN:
            continue
        ours, theirs = root_of(name, own), root_of(name, found)
        if is_installed(str(found)):  # in a package, an absolute import means the library
            is_hidden = ours == root and (not package or name.split(".")[0] == package[0])
        elif root in (ours, theirs) or (file, ours) in CHOSEN:
            is_hidden = theirs != root
        elif ours == file.parent and ".".join((*package, name)) in sys.modules:
            is_hidden = False  # it was imported as a part of its package
        else:  # the user may rank the directories of one project
            is_ranked = theirs in path[: path.index(ours)]
            is_chosen = is_ranked and project_root(theirs) == project_root(ours)
            is_hidden = _nearness(ours, file) > _nearness(theirs, file) and not is_chosen
        if is_hidden:
            yield Hidden(name, own, found)
