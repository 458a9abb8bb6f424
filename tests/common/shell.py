"""Helpers to run the command line in tests, and to damage its input."""

import io
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout, suppress
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st

from paxos_des.cli.main import main

ROOT = Path(__file__).parents[2]
CODES = {0, 1, 2, 3}
Said = tuple[int, str, str]


def in_process(*arguments: str, may_crash: bool = False) -> Said:
    """Run the command line; return its code and what it printed to both outputs."""
    out, complaints = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(complaints):
        code = main(arguments)
    assert may_crash or "Traceback (most" not in complaints.getvalue(), complaints.getvalue()
    return code, out.getvalue(), complaints.getvalue()


def git(folder: Path, *arguments: str) -> str:
    """Run git in a folder, without the settings of this machine; return what it printed."""
    command = ["git", "-c", "user.name=x", "-c", "user.email=x@example.org", *arguments]
    environment = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_SYSTEM": os.devnull}
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=True
    )
    return done.stdout


def assert_refuses(says: str, said: Said) -> None:
    code, printed, complaint = said
    assert (code, printed) == (2, ""), said
    assert complaint.startswith("paxos-des: ")
    assert complaint.endswith("\n")
    assert complaint.count("\n") == 1
    assert complaint[:-1].isprintable()
    assert "Traceback" not in complaint
    assert len(complaint) < 600
    assert says in complaint, complaint


def mutations(content: bytes) -> st.SearchStrategy[bytes]:
    """Return a strategy that damages a file: its bytes, its lines, or single values."""
    lines = content.splitlines(keepends=True)
    places = st.integers(0, len(content))
    tokens = st.sampled_from(
        [b"", b"0", b"-1", b"1e9", b"99999999999999999999", b"null", b"true", b'"x"', b"[", b"]",
         b"{", b"}", b",", b":", b"\n", b"\0", b"\xff", b"[]", b"[0,0]", b"[1,1]", b'"noop"',
         b'"leader-0"', b'"acceptor-9"', b'"all"', b'"1s"', b"nan"]
    )  # fmt: skip

    def spliced(place: int, removed: int, token: bytes) -> bytes:
        return content[:place] + token + content[place + removed :]

    def reordered(order: list[int]) -> bytes:
        return lines[0] + b"".join(lines[index] for index in order)

    def revalued(index: int, place: int, token: bytes) -> bytes:
        """Replace one value by a token."""
        line = lines[index]
        marks = [at for at, byte in enumerate(line) if byte in b':,[]{}="\n']
        start, *rest = marks[place % len(marks) :]
        end = rest[0] if rest else len(line)
        return b"".join((*lines[:index], line[: start + 1], token, line[end:], *lines[index + 1 :]))

    indices = st.integers(0, len(lines) - 1)
    return st.one_of(
        st.builds(spliced, places, st.integers(0, 30), st.binary(max_size=5) | tokens),
        st.builds(reordered, st.lists(indices, max_size=2 * len(lines))),
        st.builds(revalued, indices, st.integers(0, 10**4), tokens),
        st.builds(revalued, st.just(0), st.integers(0, 10**4), tokens),
    )


def assert_judged_or_refused(said: Said) -> None:
    code, printed, complaint = said
    assert code in CODES
    assert complaint.count("\n") == (code == 2)
    assert (printed == "") == (code == 2)


fuzzed_a_little: Callable[..., Callable[..., Callable[..., None]]] = settings(
    max_examples=60, suppress_health_check=list(HealthCheck), derandomize=True
)


HANGS_S = 600
"""A process that has not ended after this time never will."""


def heed_interrupts() -> None:
    """Handle SIGINT again: a shell has its background processes ignore it."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def _terminal(columns: int) -> tuple[int, int]:
    termios = pytest.importorskip("termios")  # Windows has none
    ours, theirs = os.openpty()
    termios.tcsetwinsize(theirs, (24, columns))
    return ours, theirs


def at_a_terminal(columns: int, *arguments: str, **environment: str) -> str:
    """Run a command at a terminal of some width; return what it printed there."""
    return python_at_a_terminal(columns, "-m", "paxos_des", *arguments, **environment)


def python_at_a_terminal(columns: int, *arguments: str, **environment: str) -> str:
    ours, theirs = _terminal(columns)
    kept = {
        name: value for name, value in os.environ.items() if name not in ("COLUMNS", "NO_COLOR")
    }
    process = subprocess.Popen(
        [sys.executable, *arguments],
        stdin=theirs, stdout=theirs, stderr=theirs, env={**kept, "TERM": "xterm", **environment},
    )  # fmt: skip
    os.close(theirs)
    printed = b""
    with suppress(OSError):  # its end
        while chunk := os.read(ours, 4096):
            printed += chunk
    os.close(ours)
    process.wait()
    return printed.decode().replace("\r\n", "\n")


def interrupted_at_a_terminal(is_begun: Callable[[], bool], *arguments: str) -> Said:
    """Run a command with its errors at a terminal, and interrupt it and its workers when it shows
    its progress and has begun.
    """
    ours, theirs = _terminal(80)  # with no columns, nothing would be shown
    process = subprocess.Popen(
        [sys.executable, "-m", "paxos_des", *arguments],
        stdout=subprocess.PIPE, stderr=theirs, start_new_session=True,
        preexec_fn=heed_interrupts,  # noqa: PLW1509 - no threads of ours are there
    )  # fmt: skip
    os.close(theirs)
    said = printed = b""
    try:
        while b" of " not in said or not is_begun():
            said += os.read(ours, 4096)
        os.killpg(process.pid, signal.SIGINT)
        printed, _ = process.communicate(timeout=HANGS_S)
        while chunk := os.read(ours, 4096):
            said += chunk
    except OSError:  # its end
        pass
    finally:
        process.kill()
        os.close(ours)
    return process.returncode, printed.decode(), said.decode()
