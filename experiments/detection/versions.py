"""Runs a search in a new process, with the package of any commit or checkout."""

import io
import os
import subprocess
import sys
import tarfile
from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from experiments.detection.bugs import CACHE
from experiments.detection.search import Job, Result, config_of
from paxos_des import InputError
from paxos_des.scenario.user_code import hashes_of

ROOT = Path(__file__).resolve().parents[2]
BAD_INPUT = 2
"""The exit code with which `paxos-des` rejects its arguments."""
_CHILD = """
import gc, sys, msgspec
gc.set_threshold(50_000)  # as on the command line
sys.path.insert(0, sys.argv[1])
import paxos_des
sys.path[0] = sys.argv[2]  # only the package comes from the other checkout
from experiments.detection.search import Job, search
result, _ = search(msgspec.json.decode(sys.argv[3], type=Job))
print("\\n" + msgspec.json.encode(result).decode())
"""


def checkout_of(version: str) -> Path:
    """Return a directory with the package of a commit, or the given directory."""
    if Path(version, "paxos_des").is_dir():
        return Path(version).resolve()
    command = ["git", "archive", "--end-of-options", version, "paxos_des"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)  # noqa: S603 - only reads
    if done.returncode:
        message = f"expected a commit or a directory that contains paxos_des, got {version!r}"
        raise InputError(message)
    checkout = CACHE / sha256(done.stdout).hexdigest()[:12]
    if not checkout.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with (
            TemporaryDirectory(dir=CACHE) as aside,
            tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive,
        ):
            archive.extractall(Path(aside, "new"), filter="data")
            Path(aside, "new").rename(checkout)
    return checkout


def package_files(checkout: Path) -> list[Path]:
    return [*checkout.glob("paxos_des/**/*.py"), *checkout.glob("paxos_des/**/*.toml")]


def hashed_name(description: str, files: Iterable[Path]) -> str:
    """Return a file name that changes with a description, the files' contents and Python."""
    code = b"".join(map(Path.read_bytes, sorted(files)))
    return sha256(f"{sys.version} {description}".encode() + code).hexdigest()[:16]


def save_last_line(arguments: list[str], file: Path, **variables: str) -> None:
    """Run Python with extra environment variables, and save the last line that it prints."""
    command = [sys.executable, *arguments]
    # Otherwise, a fresh checkout would pay for compiling its modules in every search.
    settings = os.environ | {"PYTHONDONTWRITEBYTECODE": ""} | variables
    done = subprocess.run(command, env=settings, capture_output=True, check=False)  # noqa: S603 - this Python
    if done.returncode == BAD_INPUT:
        raise InputError(done.stderr.decode().strip())
    assert done.returncode == 0, f"{arguments}\n{done.stderr.decode()}"
    file.with_suffix(".partial").write_bytes(done.stdout.splitlines()[-1])
    file.with_suffix(".partial").replace(file)


def result_name(checkout: Path, job: Job) -> str:
    """Return a file name that changes with the job and with the code that it runs."""
    files = package_files(checkout)
    scenario = config_of(job).scenario
    if scenario.has_user_code:
        files += filter(Path.is_file, map(Path, hashes_of(scenario.protocol)))
    return hashed_name(f"{job} {scenario.to_dict()}", files)


def search_with(checkout: Path, job: Job, file: Path) -> Result:
    """Run a job and save its result in a file, unless that file exists."""
    if not file.exists():
        arguments = str(checkout), str(ROOT), msgspec.json.encode(job).decode()
        save_last_line(["-W", "ignore", "-c", _CHILD, *arguments], file)
    return msgspec.json.decode(file.read_bytes(), type=Result)
