"""Saves the digests and failures of Linux, with which `test_windows.py` compares."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

from pages import DOCS, ROOT, blocks

FOLDER = ROOT / "of-linux"
"""It is in the copy of the project that `wine.sh` makes."""
TICKETS = "--protocol adapter.py:Tickets --set transport=ordered"
RUNS = {
    "preset": "everything --seed 1",
    "raft": "--protocol ../experiments/raft/raft.py:Raft --seed 1",
    "asyncio": f"{TICKETS} --seed 1",
    "questions": "--protocol asking.py:Asking --set transport=ordered --set requests=0 "
    "--set nodes=1 --set stop_when=horizon",
}
SEARCHES = {
    "paxos": "duel --protocol accept-below-promise --check agreement --seeds 0:200",
    "asyncio": f"{TICKETS} --set nemesis.kinds=['power-loss'] --seeds 0:10 --no-shrink",
}
ASKING = """
import asyncio

from paxos_des import Program


class Asking(Program):
    packages = ["system_questions"]

    def main(self):
        import system_questions

        self.learned(0, repr(system_questions.answers()))
        self.learned(1, asyncio.run(system_questions.serve()))
"""


def output_of(arguments):
    command = [sys.executable, "-m", "paxos_des", *arguments.split(), "--json"]
    done = subprocess.run(command, cwd=FOLDER, capture_output=True, check=False)
    assert done.returncode in (0, 1), done
    return json.loads(done.stdout)


def digest_of(name):
    run = output_of(f"run {RUNS[name]}")
    assert run["verdict"] == "ok", run
    return run["digest"]


def main():
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir()
    library, adapter = blocks("python", DOCS["libraries.md"])
    for name, source in {"tickets": library, "adapter": adapter, "asking": ASKING}.items():
        (FOLDER / f"{name}.py").write_text(source)
    shutil.copy(Path(ROOT, "tests/hosting/guests/system_questions.py"), FOLDER)
    (FOLDER / "digests.json").write_text(json.dumps({name: digest_of(name) for name in RUNS}))
    for name, search in SEARCHES.items():
        output_of(f"fuzz {search} --max-failures 1 --jobs 1 --out {name}")


if __name__ == "__main__":
    main()
