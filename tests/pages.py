"""The pages of the documentation, and a shell that runs their commands."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parent.parent
README = (ROOT / "README.md").read_text(encoding="utf-8")
DOCS = {path.name: path.read_text(encoding="utf-8") for path in (ROOT / "docs").glob("*.md")}


class Done(NamedTuple):
    """A command that was run, its exit code, and its output with single spaces."""

    command: str
    code: int
    output: str


def blocks(kind: str, text: str) -> list[str]:
    """Return the code blocks of a language."""
    return re.findall(rf"^```{kind}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def changed(source: str, diff: str) -> str:
    """Return a file after the change that a page shows."""
    old, new = (
        "".join(line[1:] for line in diff.splitlines(keepends=True) if line[0] == sign)
        for sign in "-+"
    )
    assert source.count(old) == 1, old
    return source.replace(old, new)


def commands(text: str) -> list[str]:
    """Return the commands that a page tells its reader to type."""
    lines = "".join(blocks("console", text)).splitlines()
    assert all(line.startswith("$ ") for line in lines), lines
    return [line.removeprefix("$ ") for line in lines]


def type_all(text: str, folder: Path) -> list[Done]:
    """Type the commands of a page into one shell, as a reader does after `make demo`."""
    if not (folder / ".venv").exists():
        (folder / ".venv").symlink_to(sys.prefix)
    typed = [command for command in commands(text) if not command.startswith("make ")]
    if "source .venv/bin/activate" not in typed:
        typed.insert(0, "source .venv/bin/activate")
    ran = subprocess.run(
        ["bash", "-c", "\n".join(f"{command}\nprintf '\\0%s\\0' $?" for command in typed)],  # noqa: S607
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    outputs, codes = ran.stdout.split("\0")[0::2], ran.stdout.split("\0")[1::2]
    assert len(codes) == len(typed), ran.stdout
    return [
        Done(command, int(code), " ".join(output.split()))
        for command, code, output in zip(typed, codes, outputs, strict=False)
    ]


def run_python(snippet: str, folder: Path) -> str:
    """Run a snippet as a program of its own, and return what it prints."""
    ran = subprocess.run(
        [sys.executable, "-c", snippet],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ran.returncode == 0, f"{snippet}\n{ran.stderr}"
    return ran.stdout
