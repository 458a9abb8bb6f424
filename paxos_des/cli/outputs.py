"""Checks the files that a command's arguments name, and saves its outputs."""

import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from paxos_des.cli.console import file_for
from paxos_des.cli.options import STANDARD_OUTPUT
from paxos_des.errors import InputError, raise_if_from_outside
from paxos_des.support.outputs import (
    claim_file,
    claim_folder,
    claiming_outputs,
    require_not_output,
)
lazy from paxos_des.search.failures.trust import admit_scenario

Writers = Mapping[Callable[[Path], object], Path | None]
"""Functions that write a file, each with its path, or with None if it is not wanted."""
_FORMATS = {
    "trace": "trace",
    "html": "HTML report",
    "svg": "SVG image",
    "save": "failure",
    "csv": "CSV table",
}


@contextmanager
def checked_files(command: str, params: dict[str, Any]) -> Iterator[None]:
    """Claim the outputs that a command's options name, and refuse a scenario that needs `--trust`.
    `shrink` and `sweep` claim further outputs.
    """
    with claiming_outputs():
        for name, form in _FORMATS.items():
            if str(params.get(name) or STANDARD_OUTPUT) != STANDARD_OUTPUT:
                creates_folder = name in ("save", "csv")
                claim_file(f"--{name}", Path(params[name]), form, creates_folder=creates_folder)
        for name in ("out", "tla"):
            if params.get(name) and command != "shrink":  # whose --out is a file
                claim_folder(f"--{name}", params[name])
        if params.get("file"):
            require_not_output(params["file"])
        if params.get("trust") is False and params.get("scenario"):
            admit_scenario(params["scenario"])
        yield


@contextmanager
def saving(writers: Writers, *, as_json: bool) -> Iterator[list[Path]]:
    """Write outputs around a block that prints the result, and provide the paths that are written.

    Text is printed first, because writing may be slow. JSON comes last, because it lists the files.
    Neither a closed pipe nor an output that fails costs the result or another output.
    """
    written: list[Path] = []
    errors: list[Exception] = []

    def write_all() -> None:
        for write, path in writers.items():
            try:
                if path is not None:
                    with file_for(path) as file:
                        write(file)
                    written.append(path)
            except (InputError, OSError) as error:
                raise_if_from_outside(error)
                errors.append(error)

    if as_json:
        write_all()
    try:
        yield written
        sys.stdout.flush()
    finally:
        if not as_json:
            write_all()
    if errors:
        raise errors[0]
