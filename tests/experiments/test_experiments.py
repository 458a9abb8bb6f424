"""What experiments share: arguments that are refused in one line, and child processes."""

import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest
from shell import HANGS_S, heed_interrupts

from experiments import children
from experiments.arguments import positive

ROOT = Path(__file__).parents[2]


def test_a_wrong_argument_is_refused_in_one_line() -> None:
    done = subprocess.run(
        command("seeds.run", "duel", "0"), cwd=ROOT, capture_output=True, text=True, check=False
    )

    assert done.returncode == 2
    assert "found '0'; allowed is an integer from 1" in done.stderr.splitlines()[-1]
    assert "Traceback" not in done.stderr


def test_an_interrupt_ends_an_experiment_and_its_children_in_one_line() -> None:
    """In a group of its own, as a terminal would have it: all of it hears the interrupt."""
    with subprocess.Popen(
        command("seeds.run", "lossy", "100000"),
        cwd=ROOT,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
        preexec_fn=heed_interrupts,  # noqa: PLW1509 - nothing else runs between fork and exec
    ) as process:
        try:
            wait_for_children(process)
            os.killpg(process.pid, signal.SIGINT)
            out, err = process.communicate(timeout=HANGS_S)
        finally:
            process.kill()  # or leaving the block would wait for it

    assert process.returncode == 130
    assert out == ""
    assert err == "interrupted\n"


def test_a_child_process_returns_its_measurement_or_fails() -> None:
    assert children.in_a_child(partial(positive, "7")) == 7
    with pytest.raises(RuntimeError, match="without a measurement"):
        children.in_a_child(partial(sys.exit, 3))


def wait_for_children(process: "subprocess.Popen[str]") -> None:
    """Wait until one of the processes that do its work is there."""
    listed = Path(f"/proc/{process.pid}/task/{process.pid}/children")
    own = Path(f"/proc/{process.pid}/cmdline").read_bytes()
    while process.poll() is None:
        if any(is_worker(child, own) for child in listed.read_text(encoding="ascii").split()):
            return


def is_worker(child: str, parent: bytes) -> bool:
    """Whether a child is a copy of its parent, or was spawned as a worker: imports of others start
    processes too, and those are soon gone.
    """
    try:
        line = Path(f"/proc/{child}/cmdline").read_bytes()
    except FileNotFoundError, ProcessLookupError:
        return False
    return line == parent or b"spawn_main" in line


def command(script: str, *arguments: str) -> list[str]:
    return [sys.executable, "-m", f"experiments.{script}", *arguments]
