"""Imports a command and the user's plugins, and calls the command."""

import re
import sys
import time
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext, redirect_stdout, suppress
from importlib import import_module
from os.path import lexists
from pathlib import Path
from typing import Any

from paxos_des.cli.options import STANDARD_OUTPUT
from paxos_des.cli.verbosity import is_verbose, verbosity
from paxos_des.errors import InputError, describe_input, mismatch, printable
from paxos_des.support.diagnostics import Policy, current_reporter
from paxos_des.support.garbage import importing
lazy from paxos_des.cli.console import only_data
lazy from paxos_des.cli.outputs import checked_files
lazy from paxos_des.scenario.project_layout import package_file
lazy from paxos_des.scenario.protocol_name import protocol_name
lazy from paxos_des.scenario.protocols import import_plugins

WRONG_INPUT, UNKNOWN, INTERRUPTED = 2, 3, 130
_PRINTABLE = ("trace", "html", "svg", "csv")
"""The options whose file can go to standard output."""
_PYTHON_FILE = re.compile(r"\.py(:\w+)?$", re.IGNORECASE)
_CLASS_IN_MODULE = re.compile(r"[\w.]+:\w+")
_IN_REAL_TIME = ("fuzz", "shrink")
"""Their `--max-seconds` includes the imports, which take seconds on a busy machine."""


def takes_scenario(command: str, params: dict[str, Any]) -> bool:
    has_choices = params.get("seed") is not None or bool(params.get("default_schedule"))
    return command == "run" or has_choices


def call_command(command: str, name: str | None, params: dict[str, Any]) -> int:
    """Import the plugins and a command, and call it; with a name, for this scenario or file."""
    began_s = time.monotonic()
    ignore, error, strict = (params.pop(key, ()) for key in ("ignore", "error", "strict"))
    reporter = current_reporter()
    reporter.policy = Policy.of(ignore, error, strict=bool(strict)).over(reporter.policy)
    _import_plugins(params.pop("plugins", ()))
    if name is not None:
        params |= {"scenario": name} if takes_scenario(command, params) else {"file": Path(name)}
    with _output_of(params), verbosity(verbose=params.pop("verbose", False)):
        with importing():
            _name_protocol(command, params)
            function = getattr(import_module(f"{__package__}.{command}"), command)
        if command in _IN_REAL_TIME and params["max_seconds"] is not None:
            left_s = params["max_seconds"] - (time.monotonic() - began_s)
            params["max_seconds"] = max(left_s, sys.float_info.min)
        with checked_files(command, params):
            code: int = function(**params)
    return code


def _name_protocol(command: str, params: dict[str, Any]) -> None:
    """Take a Python file in place of a scenario for `--protocol`, and add the class of a file."""
    for key in ("scenario", "plan"):
        given = package_file(str(params.get(key)))
        is_class = _CLASS_IN_MODULE.fullmatch(given) and not lexists(given)
        if is_class or _PYTHON_FILE.search(given):
            if params["protocol"] is not None:
                both = f"both {describe_input(given)} and --protocol"
                raise InputError(mismatch("protocol", "one", both))
            params[key], params["protocol"] = None, given
    if _PYTHON_FILE.search(given := str(params.get("protocol"))):
        name = protocol_name(given, "protocol")
        if command != "sweep":  # which prints a command with the protocol as it was given
            params["protocol"] = name
        if is_verbose() and given.endswith(".py") and name.count(".py:") > 1:
            with suppress(OSError):  # nobody reads it
                sys.stderr.write(printable(f"groups: {name}") + "\n")


def _output_of(params: dict[str, Any]) -> AbstractContextManager[None]:
    """Keep standard output for the option that has `-` as its file, if there is one."""
    printing = [f"--{name} -" for name in _PRINTABLE if str(params.get(name)) == STANDARD_OUTPUT]
    if not printing:
        return nullcontext()
    if params["as_json"]:
        printing.append("--json")
    if len(printing) > 1:
        message = f"{printing[0]} and {printing[1]} cannot both write to standard output"
        raise InputError(message)
    return only_data()


def _import_plugins(modules: Sequence[str]) -> None:
    """Import modules that register protocols: as `python -m` does, first from this folder."""
    if modules:
        if "" not in sys.path:
            sys.path.insert(0, "")
        with redirect_stdout(sys.stderr):  # what a plugin prints is no part of our output
            for module in modules:
                import_plugins(module, "--plugin")
