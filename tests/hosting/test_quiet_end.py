"""A killed process prints nothing. Neither does a node after a crash, or after the run."""

import subprocess
import sys

SCRIPT = """
import asyncio, gc, logging, socket, sys, traceback, warnings, weakref
from importlib.util import find_spec
from paxos_des import Program, Scenario, simulate

logging.basicConfig()

def shout():
    for stream in (sys.stdout, sys.stderr, sys.__stderr__):
        print("printed", file=stream)
    sys.stdout.buffer.write(b"bytes")
    logging.exception("logged")
    traceback.print_stack()
    warnings.warn("warned")

async def numbers():
    try:
        yield 1
    finally:
        shout()
        await asyncio.sleep(1)

async def stubborn():
    while True:
        try:
            await asyncio.sleep(100)
        except BaseException:
            print("caught")

class Cycle:
    def __del__(self):
        shout()

class Loud(Program):
    packages = []

    async def main(self):
        print("alive")
        self.numbers, self.never, self.cycle = numbers(), asyncio.sleep(1), Cycle()
        self.cycle.me, self.file, self.socket = self.cycle, open("x", "w"), socket.socket()
        weakref.finalize(self, shout)
        await anext(self.numbers)
        self.inner = stubborn()
        self.tasks = [*map(asyncio.create_task, (stubborn(), asyncio.wait_for(self.inner, None)))]
        self.accepted = []
        self.server = await asyncio.start_server(lambda *it: self.accepted.append(it), "", 80)
        self.streams = await asyncio.open_connection(self.peers[0], 80)
        if find_spec("aiohttp"):
            import aiohttp
            self.session = aiohttp.ClientSession()
            self.get = asyncio.create_task(self.session.get("http://localhost").__aenter__())
        try:
            async for _ in numbers():
                await asyncio.Event().wait()
        finally:
            asyncio.create_task(asyncio.sleep(1))
            shout()

def test_it():
    faults = [{"at": "1s", "crash": "node-0", "duration": "1s"}]
    keys = dict(nodes=2, requests=0, horizon="3s", transport="ordered", faults=faults)
    for _ in range(2):
        gc.collect()
        run = simulate(Scenario(protocol=Loud, **keys), checks=["no-exceptions"])
        assert (run.verdict, run.logged) == ("ok", {}), run.first_violation

if __name__ == "__main__":
    test_it()
"""


def output_of(folder, *arguments):
    (folder / "loud.py").write_text(SCRIPT)
    command = [sys.executable, *arguments, "loud.py"]
    done = subprocess.run(
        command, cwd=folder, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert [line.split()[-1] for line in done.stderr.splitlines()] == ["alive"] * 6, done.stderr
    return done.stdout


def test_only_living_nodes_print_up_to_the_exit_of_the_process(tmp_path):
    assert output_of(tmp_path, "-W", "always") == ""


def test_pytest_finds_no_warning_and_no_unraisable_exception(tmp_path):
    assert "1 passed in" in output_of(tmp_path, "-m", "pytest", "-sq", "-W", "error")
