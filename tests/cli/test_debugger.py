"""A replay stops a debugger in the user's own frame, just before a step."""

import os
import pty
import re
import subprocess
import sys
from pathlib import Path

import pytest
from projects import project  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import InputError, simulate
from paxos_des.search import Failure

pytestmark = [
    pytest.mark.unbudgeted("main use"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
MIXED = """
from dataclasses import dataclass
from paxos_des import Node

@dataclass(frozen=True)
class Ping:
    number: int

    def __post_init__(self):
        assert self.number

class Member(Node):
    cluster_sizes = (2,)

    def run(self):
        self.send(self.peers, Ping(1))
        self.set_timer("decide", 1)
        yield from self.listen()

    def listen(self):
        sender, message = yield self.receive(Ping)
        self.heard = sender

    def on_timer(self, timer):
        self.learned(0, self.name)
        for word in {"alpha", "beta", "gamma", "delta", "epsilon", "zeta"}:
            self.send(self.peers, word)

    def on_message(self, sender, message):
        pass
"""


@pytest.fixture
def failure():
    Path("mixed.py").write_text(MIXED)
    simulate("own", protocol="mixed.py", nemesis="none", drop=0, duplicate=0).save("bug.json")
    return Failure.load("bug.json")


def test_the_hook_is_called_once_from_the_first_line_of_the_step(failure, monkeypatch):
    stops = []

    def note_caller():
        frame = sys._getframe(1)
        stops.append((frame.f_code.co_name, frame.f_locals["self"].name, frame.f_lineno))

    monkeypatch.setattr(sys, "breakpointhook", note_caller)
    digests = {failure.replay(break_at=step).digest for step in range(1, 6)}

    assert digests == {failure.digest}
    assert [name for name, _, _ in stops] == ["run", "run", "listen", "listen", "on_timer"]
    for step, (_, node, line) in enumerate(stops, 1):
        opened = failure.explain(step)
        assert re.search(rf"#{step}\b.* {node}\b", opened), opened
        assert MIXED.splitlines()[line - 1].strip() in opened


@pytest.mark.parametrize("step", [0, "3", 10_000])
def test_a_step_that_does_not_exist_is_refused(failure, step):
    with pytest.raises(InputError):
        failure.replay(break_at=step)


def at_terminal(words, typed):
    """Type each line at a prompt of pdb. Return the exit code and the output."""
    ours, theirs = pty.openpty()
    environment = {name: one for name, one in os.environ.items() if name != "PYTHONHASHSEED"}
    environment |= {"TERM": "dumb", "PYTHON_BASIC_REPL": "1", "NO_COLOR": "1"}
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
    with subprocess.Popen([sys.executable, *words], env=environment, **streams) as process:
        os.close(theirs)
        printed, typed = "", list(typed)
        try:
            while part := os.read(ours, 4_096):
                printed += part.decode(errors="replace")
                if printed.endswith("(Pdb) "):
                    os.write(ours, f"{typed.pop(0)}\n".encode())
        except OSError:  # the program has ended
            pass
        finally:
            os.close(ours)
    return process.returncode, printed


def test_pdb_stops_at_the_step_that_the_summary_of_the_starter_offers():
    in_process("init", ".")
    code = Path("multi.py").read_text()
    Path("multi.py").write_text(code.replace("ballot < promised:", "ballot < NO_BALLOT:"))
    in_process("fuzz", "multi.py", "-x", "--no-shrink", "--jobs", "1", "--out", "found")
    (file,) = Path("found").glob("*.json")
    (offered,) = re.findall("paxos-des (replay .*--break-at.*)", in_process("show", str(file))[1])

    code, printed = at_terminal(["-m", "paxos_des", *offered.split()], ["p message.ballot", "c"])

    assert code == 1
    assert re.search(r"multi\.py\(\d+\)acceptor.*\(\d+, 'leader-\d'\)", printed, re.DOTALL)
    assert Failure.load(file).digest in "".join(printed.split())


@pytest.mark.usefixtures("failure")
def test_breakpoints_and_the_digest_survive_under_the_pdb_module():
    words = ["-m", "paxos_des", "run", "mixed.py"]
    (digest,) = re.findall("[0-9a-f]{64}", at_terminal(words, [])[1])
    typed = ["b mixed.py:25, self.name == 'node-1'", "c", "p 6 * 7, self.name", "clear 1", "c", "q"]

    printed = at_terminal(["-m", "pdb", *words], typed)[1]

    assert "(42, 'node-1')" in printed
    assert digest in printed


@pytest.mark.usefixtures("failure")
def test_commands_from_a_pipe_survive_too():
    environment = {name: one for name, one in os.environ.items() if name != "PYTHONHASHSEED"}
    command = [sys.executable, "-m", "pdb", "-m", "paxos_des", "run", "mixed.py"]
    typed = "tbreak mixed.py:25\nc\np 6 * 7\nq\n"

    done = subprocess.run(
        command, input=typed, env=environment, capture_output=True, text=True, check=False
    )

    assert re.search(r"mixed\.py\(25\).*\(Pdb\) 42", done.stdout, re.DOTALL), done.stdout
