"""The keys of a delay with `kind = "samples"`: a file of measured times, and how to read it."""

from typing import Literal, NoReturn

import msgspec

from paxos_des.errors import ScenarioError, short_repr
from paxos_des.names import did_you_mean, fold_name
from paxos_des.scenario import parse

Measured = Literal["one-way", "round-trip"]
_KINDS = ("count", "frequency", "share", "cumulative", "percentile")
_HEADINGS_SHOWN = 30
_ADVICE = {
    "column": "the column with the times",
    "unit": '"ns", "us", "ms" or "s"',
    "measured": '"round-trip" or "one-way"',
}


def _parse_column(found: object, where: str) -> str | int:
    if (isinstance(found, str) and found.strip()) or (type(found) is int and found > 0):
        return "none" if fold_name(str(found)) == "none" else found
    return parse.reject(where, found, "the heading of a column, or its number, counting from 1")


def _parse_unit(found: object, where: str) -> str:
    if not isinstance(found, str) or not found.strip():
        parse.reject(where, found, "one of ns, us, ms, s")
    return fold_name(found)


_Column = parse.WrittenAs[str | int, "column", _parse_column]
_Unit = parse.WrittenAs[str, "unit", _parse_unit]


class SampleKeys(msgspec.Struct, forbid_unknown_fields=True, frozen=True):
    """What is None is left to the file. `weights` can also be `none`, or start with its kind."""

    kind: Literal["samples"]
    file: str
    measured: Measured | None = None
    column: _Column | None = None
    unit: _Unit | None = None
    weights: _Column | None = None

    def column_in(self, header: list[str], where: str) -> int | None:
        """Return the index of the column with the times, if it is given."""
        return None if self.column is None else _index(header, self.column, f"{where}, column")

    def weights_in(self, header: list[str], where: str) -> tuple[int | None, str | None]:
        """Return the index of the column with the weights, and their kind, if these are given."""
        if self.weights is None or self.weights == "none":
            return None, None
        kind, _, name = str(self.weights).partition(" ")
        has_kind = kind in _KINDS and name and not _named(header, self.weights)
        at = _index(header, name if has_kind else self.weights, f"{where}, weights")
        if at == self.column_in(header, where) or not header[1:]:
            parse.reject(f"{where}, weights", self.weights, "a column other than the time column")
        return at, kind.replace("frequency", "count") if has_kind else None

    def need_columns(self) -> bool:
        """Whether they name a column that a list without a heading lacks."""
        return self.column not in (None, 1) or self.weights not in (None, "none")

    def settle(self, key: str, stated: set[str], where: str) -> str:
        """Return `unit` or `measured`, or "" if it is unclear. It must fit what the file states."""
        given = getattr(self, key)
        if given and stated and given not in stated:
            allowed = f"{min(stated)!r}, as the file says (omit the key, or correct the file)"
            parse.reject(f"{where}, {key}", given, allowed)
        return given or (min(stated) if len(stated) == 1 else "")

    def refuse(self, where: str, content: str, *names: str) -> None:
        """Refuse those of some keys that are set, because they cannot apply to this content."""
        for name in names:
            if getattr(self, name) is not None:
                parse.reject_described(where, content, f"a table for `{name}`: omit that key")


def reject_missing_keys(subject: str, missing: dict[str, str]) -> NoReturn:
    """Refuse times in one sentence. `missing` has each key, and any special advice for it."""
    names = " or ".join(missing).replace("measured", "direction")
    advice = "; ".join(f"`{key}` to {value or _ADVICE[key]}" for key, value in missing.items())
    message = f"{subject} have no clear {names}: set {advice}"
    raise ScenarioError(message)


def list_columns(header: list[str]) -> str:
    """Return the headings of a table for a message, with a number in place of an empty one."""
    shown = enumerate(header[:_HEADINGS_SHOWN], 1)
    return ", ".join(short_repr(heading or number) for number, heading in shown)


def _named(header: list[str], name: str | int) -> list[int]:
    wanted = fold_name(name) if isinstance(name, str) else None
    return [at for at, heading in enumerate(header) if fold_name(heading) == wanted]


def _index(header: list[str], name: str | int, where: str) -> int:
    found = _named(header, name) or [at for at in range(len(header)) if str(at + 1) == str(name)]
    if len(found) != 1:
        allowed = f"one of the columns {list_columns(header)}, or its" if any(header) else "a"
        hint = "" if found else did_you_mean(str(name), header)
        parse.reject(where, name, f"{allowed} number from 1 to {len(header)}", hint)
    return found[0]
