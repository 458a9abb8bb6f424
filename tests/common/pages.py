"""The pages of the documentation, and a shell that runs their commands."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest
from excerpts import renewed
from sizes import sized

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text(encoding="utf-8")
DOCS = {
    path.relative_to(ROOT / "docs").as_posix(): path.read_text(encoding="utf-8")
    for path in sorted((ROOT / "docs").rglob("*.md"))
}
CONFTEST = f"""
from hypothesis import settings
default = settings.get_profile("default")
settings.register_profile("pages", default, max_examples={sized(ci=25, full=100)})
settings.load_profile("pages")
"""
"""For the tests on a page: the default settings of Hypothesis, in CI with fewer examples."""
BLOCK = re.compile(r"(?ms)(?:\sas\s`(\w+\.\w+)`:\n\n)?^```(\w+)\n(.*?)^```$")


class Done(NamedTuple):
    """A command that was run, its exit code, and what it printed."""

    command: str
    code: int
    lines: str

    @property
    def output(self) -> str:
        """What it printed, with single spaces."""
        return " ".join(self.lines.split())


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


def apply_diff(diff: str, files: dict[str, str], folder: Path) -> None:
    """Change the one saved file that a diff fits, in `files` and in the folder."""
    [file] = [one for one, source in files.items() if _side(diff, "-") in source]
    files[file] = changed(files[file], diff)
    (folder / file).write_text(files[file], encoding="utf-8")


def starters_in(folder: Path) -> dict[str, str]:
    """Return the protocols that `init` has written, by their paths in the folder."""
    paths = [*folder.glob("multi.py"), *folder.glob("*/multi.py")]
    return {str(path.relative_to(folder)): path.read_text(encoding="utf-8") for path in paths}


def copy_readme_files(folder: Path) -> None:
    """Put the files of a clone that the README's commands read into a folder."""
    (folder / "docs").mkdir()
    shutil.copy(ROOT / "docs" / "yearly.toml", folder / "docs")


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
    typed = [one for one in commands(text) if not one.startswith(("make ", "pip install "))]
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
        Done(command, int(code), output)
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


def with_outputs(page: str, kind: str, outputs: list[str]) -> str:
    """Return a page in which each block of a kind is a true excerpt of the output for it."""
    assert len(blocks(kind, page)) == len(outputs), f"expected a `{kind}` block for each output"
    left = iter(outputs)

    def renew(block: re.Match[str]) -> str:
        printed = next(left)
        excerpt = renewed(block[0], printed)
        assert excerpt.strip(), f"nothing is left of\n{block[0]}in this output:\n{printed}"
        return excerpt

    return re.sub(rf"(?ms)(?<=^```{kind}\n).*?(?=^```$)", renew, page)


def assert_current(path: Path, page: str, config: pytest.Config) -> None:
    """A file has this text. With `--snapshot-update`, it gets it."""
    if config.option.update_snapshots:
        path.write_text(page, encoding="utf-8")
    assert path.read_text(encoding="utf-8") == page, "run `make snapshots`"


def follow(page: str, folder: Path) -> str:
    """Do what a page says, block by block, and return it with today's outputs. CONTRIBUTING.md says
    what each kind of block means.
    """
    (folder / "pytest.ini").write_text("[pytest]\naddopts = --hypothesis-seed=1\n")
    files, printed, outputs = dict[str, str](), "", []
    for name, kind, text in BLOCK.findall(page):
        if name:
            files[name] = text
            (folder / name).write_text(text, encoding="utf-8")
        if kind == "diff":
            files |= starters_in(folder)
            apply_diff(text, files, folder)
        elif kind == "python":
            printed = run_python(text, folder)
        elif kind == "console":
            done = type_all(f"```console\n{text}```", folder)
            for one in done:
                assert one.code == int(one.command.partition("# exits with")[2] or 0), one
            printed = "".join(one.lines for one in done)
        elif kind == "text":
            outputs.append(printed)
    return with_outputs(page, "text", outputs)
