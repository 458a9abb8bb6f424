"""A hosted run searches all objects of the process, which must not disturb another thread."""

import subprocess
import sys
from pathlib import Path

import pytest

GUESTS = Path(__file__).with_name("guests")
# The searches happen in the first run of a process.
PROGRAM = """
import itertools, sys, threading, time
from paxos_des import Scenario, simulate

def numbers():
    for number in range(3):
        time.sleep(0)  # the run continues while the tuple is unfinished
        yield number

def build_tuples():
    while not done.is_set():
        list(itertools.batched(numbers(), 4))

scenario = Scenario(protocol="desk_adapter.py:Numbers", nodes=1, requests=1)
done = threading.Event()
sys.setswitchinterval(1e-4)
threading.Thread(target=build_tuples).start()
try:
    print(simulate(scenario).verdict)
finally:
    done.set()
"""


@pytest.mark.unbudgeted("fixed bug")
def test_another_thread_can_build_tuples_during_a_run():
    command = [sys.executable, "-c", PROGRAM]
    done = subprocess.run(command, cwd=GUESTS, capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("ok\n", "")
