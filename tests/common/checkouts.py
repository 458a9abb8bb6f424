"""The code of the releases, from the history of this repository, and a way to run it."""

import io
import json
import lzma
import os
import subprocess
import sys
import tarfile
import tempfile
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from shell import ROOT
from sizes import sized

COMPARED = (
    "66b47dc7", "9c2dc33c", "f271d9bb", "72a71c61", "8d1b551b", "ac199003", "a1c57829", "9f4b1259",
    "19f6274b", "92f9d0a2",
)  # fmt: skip
"""The releases that today's code is compared with. Add each new one."""
SEED = int(os.environ.get("COMPARE_SEED", "0"))
"""It draws the inputs of the comparisons."""
RECORDED = ROOT / "tests" / "releases" / "recorded"
"""What the releases return for the inputs of CI. Deleted files are recorded again."""
_OLDEST_PYTHON = (3, 11)


def checkout(commit):
    """Return a folder with the package and the experiments of a commit."""
    folder = ROOT / ".cache" / "releases" / commit
    if not folder.exists():
        command = ["git", "archive", commit, "paxos_des", "experiments"]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
        assert done.returncode == 0, f"this test needs a clone with all commits: {done.stderr}"
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as aside:
            with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
                archive.extractall(Path(aside) / commit, filter="data")
            with suppress(OSError):  # another process of pytest was faster
                (Path(aside) / commit).rename(folder)
    return folder


def call_in(commit, script, function, *arguments, cwd):
    """Call a function of a script in a new process, with the package of a commit; None is today's.
    The arguments and the result are JSON.

    A release never changes, so its result and the files that it writes are recorded. It runs again
    only if the script, the arguments or the files in `cwd` have changed.
    """
    if commit is None or SEED or sized(ci=False, full=True):
        return _call(commit, script, function, arguments, cwd)
    before = _files_in(cwd)
    inputs = _hash([Path(script).read_text(encoding="utf-8"), before, sys.version_info[:2]])
    file = RECORDED / f"{commit}-{function}-{_hash(arguments)}.json.xz"
    record = json.loads(lzma.decompress(file.read_bytes())) if file.exists() else {}
    if record.get("inputs") != inputs:
        result = _call(commit, script, function, arguments, cwd)
        written = dict(sorted(_files_in(cwd).items() - before.items()))
        record = {"inputs": inputs, "result": result, "files": written}
        if sys.version_info[:2] == _OLDEST_PYTHON:
            RECORDED.mkdir(exist_ok=True)
            file.write_bytes(lzma.compress(json.dumps(record).encode()))
    for name, content in record["files"].items():
        (cwd / name).write_bytes(content.encode("latin-1"))
    return record["result"]


def _hash(data):
    return sha256(json.dumps(data).encode()).hexdigest()[:12]


def _files_in(folder):
    files = sorted(filter(Path.is_file, folder.iterdir()))
    return {file.name: file.read_bytes().decode("latin-1") for file in files}


def _call(commit, script, function, arguments, cwd):
    root = ROOT if commit is None else checkout(commit)
    code = (
        "import gc, json, runpy, sys, paxos_des\n"
        "gc.set_threshold(50_000)\n"  # as on the command line
        f"assert paxos_des.__path__[0] == {str(root / 'paxos_des')!r}, paxos_des.__path__\n"
        f"result = runpy.run_path({str(script)!r})[{function!r}](*json.load(sys.stdin))\n"
        "print('\\n' + json.dumps(result))"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=cwd, env={**os.environ, "PYTHONPATH": str(root)},
        input=json.dumps(arguments), capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1])
