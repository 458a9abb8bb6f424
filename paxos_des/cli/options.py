"""Arguments that several commands share: their types, their help, and their completion in a shell.

Click turns the ValueError of a type into an error message that starts with the argument's name.
"""

import os
import re
from collections.abc import Callable
from contextlib import suppress
from glob import glob
from math import inf
from pathlib import Path
from textwrap import wrap

from click import Argument, Context, Option, Parameter
from click.shell_completion import CompletionItem

from paxos_des.errors import describe_input
from paxos_des.support.shell_words import is_windows
lazy from paxos_des.support.files import output_path

PACKAGE = Path(__file__).parents[1]
SCENARIOS, MUTANTS = "scenario/presets/*.toml", "paxos/mutants/schedules/*.json"
"""Files of the package whose names a shell completes: nothing has to be imported for it."""
_NAMES_MAX = 3
STANDARD_OUTPUT = "-"
"""In place of an output file, it means standard output."""


def integer_option(text: str) -> int:
    try:
        return int(text)
    except ValueError:  # also for thousands of digits
        message = f"expected an integer, got {describe_input(text)}"
        raise ValueError(message) from None


def count(text: str) -> int:
    if not text.isdecimal() or integer_option(text) < 1:
        message = f"expected an integer from 1, got {describe_input(text)}"
        raise ValueError(message)
    return int(text)


def step_number(text: str) -> int:
    return count(text.removeprefix("#"))  # as a summary prints it


def slot(text: str) -> object:
    parts = [int(part) if part.removeprefix("-").isdecimal() else part for part in text.split(",")]
    return tuple(parts) if parts[1:] else parts[0]


def seconds(text: str) -> float:
    with suppress(ValueError):
        if 0 < float(text) < inf:
            return float(text)
    message = f"expected a number of seconds above 0, got {describe_input(text)}"
    raise ValueError(message)


def seeds(text: str) -> range:
    if unclear := re.fullmatch(r"(\d{1,18}) *(?:\.\.[.=<]?|-) *(\d{1,18})", text):
        low, high = sorted(map(int, unclear.groups()))
        message = (
            f"expected A:B, got {text!r}: write {low}:{high + 1} for the seeds {low} to {high}"
        )
        raise ValueError(message)
    first, _, end = text.rpartition(":")
    try:
        found = range(int(first or 0), int(end))
        is_valid = len(found) > 0
    except ValueError, OverflowError:  # an OverflowError for 2**63 seeds
        is_valid = False
    if not is_valid:
        message = f"expected A:B with A < B < 2**63, e.g. 0:1000, got {describe_input(text)}"
        raise ValueError(message)
    return found


def output_name(text: str) -> str:
    """Return the name of an output file, or `-` for standard output."""
    if text != STANDARD_OUTPUT and STANDARD_OUTPUT in Path(text).parts:
        message = (
            f"expected a path without a file or directory named '-', got {describe_input(text)}"
        )
        raise ValueError(message)
    return text


def output_file(text: str) -> Path:
    return Path(output_name(text))


def real_file(text: str, kind: str = "file") -> Path:
    """Return the path of an output that cannot go to standard output."""
    if text == STANDARD_OUTPUT:
        message = f"expected the name of a {kind}, got '-': this cannot go to standard output"
        raise ValueError(message)
    return output_file(text)


def folder(text: str) -> Path:
    try:
        is_valid = bool(text) and (Path(text).is_dir() or not Path(text).exists())
    except OSError, ValueError:  # reported when the folder is used
        is_valid = True
    if not is_valid:
        message = f"expected a directory, got {describe_input(text) if not text else 'a file'}"
        raise ValueError(message)
    return real_file(text, "directory")


def matches(text: str) -> list[str]:
    """Return the files that a pattern such as `found/*.json` names. cmd.exe and PowerShell leave
    that to the program. As on Windows, only `*` and `?` are special.
    """
    if text and (not {"*", "?"} & set(text) or "\0" in text or os.path.lexists(text)):
        return [text]
    found = sorted(glob(text.replace("[", "[[]")))  # noqa: PTH207 - the pattern may be absolute
    if not found:
        message = f"expected a file that matches {describe_input(text)}, got none"
        raise ValueError(message)
    return found


def expand_pattern(text: str) -> str:
    if len(found := matches(text)) > 1:
        names = ", ".join(found[:_NAMES_MAX]) + ", ..." * (len(found) > _NAMES_MAX)
        message = (
            f"expected one file that matches {describe_input(text)}, got {len(found)}: {names}"
        )
        raise ValueError(message)
    return found[0]


def input_file(text: str) -> Path:
    return Path(expand_pattern(text))


def picture_file(text: str, form: str = "svg") -> Path:
    return output_path(output_name(text), form)


def page_file(text: str) -> Path:
    return picture_file(text, "html")


def wrap_command(command: str, width: int) -> str:
    """Return an indented command in lines that fit, which a shell still reads as one command."""
    # A backslash joins no lines between single quotes. cmd.exe and PowerShell share no such sign.
    if "'" in command or is_windows():
        return f"  {command}\n"
    lines = wrap(command, width - 6, break_on_hyphens=False, break_long_words=False)
    return "  " + " \\\n    ".join(lines) + "\n"


def complete(
    *patterns: str, files: bool = True
) -> Callable[[Context, Parameter, str], list[CompletionItem]]:
    """Return a function that completes names of the package's files, and the user's files."""

    def find(_: Context, __: Parameter, text: str) -> list[CompletionItem]:
        names = sorted(path.stem for pattern in patterns for path in PACKAGE.glob(pattern))
        found = [CompletionItem(name) for name in names if name.startswith(text)]
        return [*found, CompletionItem(text, type="file")] if files else found

    return find


def files(text: str, usage: str = "FILE...", name: str = "file") -> Argument:
    known = complete(SCENARIOS, MUTANTS) if name == "scenario" else complete(MUTANTS)
    return Argument([name], nargs=-1, metavar=usage, type=matches, shell_complete=known, help=text)


def _scenario(default: str) -> Argument:
    return Argument(
        ["scenario"],
        required=False,
        type=expand_pattern,
        shell_complete=complete(SCENARIOS, MUTANTS),
        help="A TOML file, a built-in scenario or a built-in bug. The `scenarios` and `mutants` "
        f"commands list the built-in ones. A Python file is taken as the protocol. {default}",
    )


SCENARIO = _scenario(
    "The default is `2009` (1,000 requests, with two of five acceptors down), or `own` (three "
    "nodes with random faults) for a custom protocol."
)
SEARCHED_SCENARIO = _scenario(
    "By default, Paxos is tested with random scenarios, and a custom protocol with variations of "
    "`own`."
)
JSON = Option(["--json", "as_json"], is_flag=True, help="Print the result as JSON.")
VERBOSE = Option(
    ["--verbose"], is_flag=True, help="Also print routine details, such as imported files."
)
JOBS = Option(
    ["--jobs"], type=count, metavar="N", help="Number of parallel processes.  [default: all CPUs]"
)
PROTOCOL = Option(
    ["--protocol"],
    metavar="NAME",
    shell_complete=complete(MUTANTS, files=False),
    help="Run this protocol: multi-paxos, a built-in bug, or your own as file.py, "
    "file.py:NAME or package.module:NAME, where NAME is a class or a dict of classes by group. "
    "You can also list the groups: front=file.py:Front,cache=file.py:Cache.",
)
SETTINGS = Option(
    ["--set", "settings"],
    multiple=True,
    metavar="KEY=VALUE",
    help="Set a scenario key, e.g. drop=0.2 for 20% message loss. `scenarios --keys` lists "
    "the keys. May be repeated.",
)
TRUST = Option(
    ["--trust"],
    is_flag=True,
    help="Import the protocol that the file names, even if its code is outside your project. "
    "Importing executes that code.",
)
IGNORE = Option(
    ["--ignore"], multiple=True, metavar="KIND", help="Waive a kind of warning, or `all`."
)
DIAGNOSTICS = (
    IGNORE,
    Option(["--error"], multiple=True, metavar="KIND", help="Fail on a kind of warning, or `all`."),
    Option(["--strict"], is_flag=True, help="Also fail on serious advice, such as `never-ran`."),
)
PLUGIN = Option(
    ["--plugin", "plugins"],
    multiple=True,
    metavar="MODULE",
    help="Import this module first, so that it can `register` protocols by name. May be repeated.",
)
