"""The pages of the documentation, and a shell that runs their commands."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parent.parent
README = (ROOT / "README.md").read_text(encoding="utf-8")
DOCS = {
    path.relative_to(ROOT / "docs").as_posix(): path.read_text(encoding="utf-8")
    for path in sorted((ROOT / "docs").rglob("*.md"))
}
_BLOCK = re.compile(r"(?ms)(?:\sas\s`(\w+\.\w+)`:\n\n)?^```(\w+)\n(.*?)^```$")


class Done(NamedTuple):
    """A command that was run, its exit code, and its output with single spaces."""

    command: str
    code: int
    output: str


def blocks(kind: str, text: str) -> list[str]:
    """Return the code blocks of a language."""
    return re.findall(rf"^```{kind}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def _side(diff: str, sign: str) -> str:
    return "".join(f"{line[1:]}\n" for line in diff.splitlines() if line[:1] in (sign, " ", ""))


def changed(source: str, diff: str) -> str:
    """Return a file after the change that a page shows."""
    old, new = _side(diff, "-"), _side(diff, "+")
    assert source.count(old) == 1, old
    return source.replace(old, new)


def commands(text: str) -> list[str]:
    """Return the commands that a page tells its reader to type; an exit code as a comment."""
    joined = "".join(blocks("console", text)).replace("\\\n", "")
    lines = re.sub(r"\n\[(exits with \d+)]", r"  # \1", joined).splitlines()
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


def assert_shown(excerpt: str, printed: str) -> None:
    """The lines of an excerpt are in the output, in their order. `…` stands for any text."""
    rest = " ".join(printed.split())
    for part in filter(None, map(str.split, re.split("[\n…]", excerpt))):
        _, found, rest = rest.partition(" ".join(part))
        assert found, f"the page shows {' '.join(part)!r}, but the output is: {printed}"


def follow(page: str, folder: Path) -> None:
    """Do what a page says, block by block. CONTRIBUTING.md says what each kind of block means."""
    (folder / "pytest.ini").write_text("[pytest]\naddopts = --hypothesis-seed=1\n")
    files, printed = dict[str, str](), ""
    for name, kind, text in _BLOCK.findall(page):
        if name:
            files[name] = text
            (folder / name).write_text(text, encoding="utf-8")
        if kind == "diff":
            [file] = [one for one, source in files.items() if _side(text, "-") in source]
            files[file] = changed(files[file], text)
            (folder / file).write_text(files[file], encoding="utf-8")
        elif kind == "python":
            printed = run_python(text, folder)
        elif kind == "console":
            done = type_all(f"```console\n{text}```", folder)
            for command, code, output in done:
                assert code == int(command.partition("# exits with")[2] or 0), (command, output)
            printed = " ".join(one.output for one in done)
        elif kind == "text":
            assert_shown(text, printed)
