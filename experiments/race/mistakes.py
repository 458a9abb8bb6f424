"""The mistakes of the race, and the source files of a protocol that contains one."""

import tomllib
from difflib import get_close_matches
from pathlib import Path
from typing import Literal

import msgspec

from paxos_des import InputError

HERE = Path(__file__).parent


class Mistake(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An entry of `mistakes.toml`. Without `edits` and `replaces`, it is a correct protocol."""

    name: str
    number: int  # selects its seeds
    protocol: Literal["service", "caspaxos"]
    edits: list[tuple[str, str, str]] = []  # a file, a string that occurs once in it, and a new one
    replaces: Literal["server", "worker"] | None = None  # the nodes that run the subclass `name`

    @property
    def group(self) -> str:
        if self.replaces:
            return "subclasses"
        return "edits" if self.edits else "correct"

    def sources(self) -> dict[str, str]:
        """Return the protocol's files with this mistake, by relative path."""
        folder = HERE / "protocols" / self.protocol
        sources = {}
        for file in sorted([*folder.rglob("*.py"), *folder.glob("*.toml")]):
            sources[file.relative_to(folder).as_posix()] = file.read_text(encoding="utf-8")
        edits = self.edits
        if self.replaces:
            classes = {"server": "coord.py:Server", "worker": "coord.py:Worker"}
            classes[self.replaces] = f"subclasses.py:{self.name}"
            protocol = ",".join(f"{group}={name}" for group, name in classes.items())
            edits = [*edits, ("programs.toml", '"coord.py"', f'"{protocol}"')]
        else:
            sources.pop("subclasses.py", None)
        for path, old, new in edits:
            assert sources[path].count(old) == 1, f"{self.name}: {old!r} must occur once in {path}"
            sources[path] = sources[path].replace(old, new)
        return sources


def _read_mistakes() -> dict[str, Mistake]:
    mistakes = {}
    tables = tomllib.loads((HERE / "mistakes.toml").read_text(encoding="utf-8"))
    for number, (name, table) in enumerate(tables.items(), start=1):
        mistakes[name] = msgspec.convert(table | {"name": name, "number": number}, Mistake)
    return mistakes


MISTAKES = _read_mistakes()
TWINS = {
    "service": Mistake("service", 0, "service"),
    "caspaxos": Mistake("caspaxos", 0, "caspaxos"),
}
"""The correct protocols."""


def mistakes_named(name: str) -> list[Mistake]:
    """Return one mistake, those of a group or a protocol, or all."""
    found, known = [], set[str]()
    for mistake in MISTAKES.values():
        names = "all", mistake.name, mistake.group, mistake.protocol
        known.update(names)
        if name in names:
            found.append(mistake)
    if not found:
        message = f"unknown mistake, group or protocol {name!r}"
        if nearest := get_close_matches(name, sorted(known), n=1):
            message += f" (did you mean {nearest[0]!r}?)"
        raise InputError(message)
    return found
