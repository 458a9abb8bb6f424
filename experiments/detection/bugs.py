"""The bugs of the benchmark, their correct twins, and which of them are held out."""

import tomllib
from hashlib import sha256
from pathlib import Path
from typing import Any, Literal, get_args

import msgspec

from experiments.planted.mistakes import EXPERIMENTS, PROTOCOLS, mistakes_of

CACHE = EXPERIMENTS.parent / ".cache" / "detection"
Group = Literal["hard", "easy", "liveness", "shapes", "built-in"]
GROUPS = get_args(Group)


class Bug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of `bugs.toml`, which inherits the keys of its protocol's table.

    Without `edits` or `params`, the name is a planted mistake, or ends with a subclass that
    replaces the last of the `classes`. Without a `file`, the name is passed to `--protocol`.
    """

    name: str
    group: Group | None = None  # None if the bug is not part of the benchmark
    file: str = ""
    classes: str = ""  # of the correct twin, as for `--protocol`; {} stands for the file
    keys: dict[str, Any] = {}  # scenario keys, for both the bug and its twin
    omitted: list[str] = []  # statements to remove from both
    edits: list[tuple[str, str]] = []  # each replaces a string that occurs once in the file
    params: dict[str, str] = {}  # that turn the bug on
    studied: bool = False  # a part of the search was designed for it, so it cannot be held out

    def twin_keys(self) -> dict[str, Any]:
        """Return the scenario keys that turn the buggy protocol into its twin, if it has one."""
        if not self.classes:
            return {}
        keys: dict[str, Any] = {"protocol": self.classes.replace("{}", self._edited_file([]))}
        return keys | ({"params": {}} if self.params else {})

    def buggy_keys(self) -> dict[str, Any]:
        """Return the scenario keys that select the buggy protocol."""
        family, _, subclass = self.name.partition(".")
        for mistake in mistakes_of(family) if family in PROTOCOLS and "." in subclass else ():
            if mistake.name == self.name:
                file = _cached(mistake.source)
                return {"protocol": f"{file}:{PROTOCOLS[family].class_name}"}
        if not self.file:
            return {"protocol": self.name}
        protocol = self.classes.replace("{}", self._edited_file(self.edits))
        if self.params:
            return {"protocol": protocol, "params": self.params}
        return {"protocol": protocol if self.edits else f"{protocol.rpartition(':')[0]}:{subclass}"}

    def _edited_file(self, edits: list[tuple[str, str]]) -> str:
        if not (edits or self.omitted):
            return str(EXPERIMENTS / self.file)
        source = (EXPERIMENTS / self.file).read_text(encoding="utf-8")
        for old, new in edits + [(statement, "pass") for statement in self.omitted]:
            assert source.count(old) == 1, f"{self.name}: {old!r} must occur once in {self.file}"
            source = source.replace(old, new)
        return str(_cached(source))


def _cached(source: str) -> Path:
    file = CACHE / sha256(source.encode()).hexdigest()[:12] / "edited.py"
    if not file.exists():
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(source, encoding="utf-8")
    return file


def _read_bugs() -> dict[str, Bug]:
    bugs = {}
    tables = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
    for family, table in tables.items():
        for key, entry in table.pop("bugs").items():
            name = f"{family}.{key}" if "file" in table else key
            bugs[name] = msgspec.convert(table | entry | {"name": name}, Bug)
    return bugs


def _held_out() -> list[str]:
    """Return a third of each group: the unstudied bugs whose names have the lowest hashes."""
    held_out = []
    for group in GROUPS:
        bugs = [bug for bug in BUGS.values() if bug.group == group]
        names = [bug.name for bug in bugs if not bug.studied]
        names.sort(key=lambda name: sha256(name.encode()).digest())
        held_out += names[: round(len(bugs) / 3)]
    return held_out


BUGS = _read_bugs()
HELD_OUT = _held_out()


def bugs_named(name: str) -> list[Bug]:
    """Return a bug, or the tuning bugs of a group or protocol. Any other name is a protocol."""
    if name in ("all", "held-out"):
        return [bug for bug in BUGS.values() if name == "all" or bug.name in HELD_OUT]
    found = []
    for bug in BUGS.values():
        family, _, short_name = bug.name.partition(".")
        is_in_set = name in ("tuning", bug.group, family) and bug.name not in HELD_OUT
        if is_in_set or name in (bug.name, short_name):
            found.append(bug)
    return found or [Bug(name)]
