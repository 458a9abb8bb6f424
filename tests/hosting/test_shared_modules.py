"""Modules that all nodes share get the clocks and random numbers of the node that calls them."""

import asyncio
import datetime as dt
import os
import random
import subprocess
import sys
import time
import uuid
from importlib import import_module, invalidate_caches
from pathlib import Path

import pytest
from programs import results_of, scenario_of

from paxos_des import Node, Program, simulate
from paxos_des.hosting.stand_ins import switches

GUESTS = Path(__file__).with_name("guests")
SOURCE = """
import dataclasses, datetime, functools, os, random, secrets, time, uuid
from os import urandom
from random import randint
from secrets import token_hex
from time import monotonic
from uuid import getnode, uuid1, uuid4

OWN, SYSTEM = random.Random(), random.SystemRandom()

@dataclasses.dataclass
class Entry:
    at: datetime.datetime = dataclasses.field(default_factory=datetime.datetime.now)
    clock = time.time

def clocks(first=time.perf_counter, *, second=functools.partial(time.monotonic_ns)):
    return monotonic(), first(), second() / 1e9, Entry.clock(), Entry().at, datetime.date.today()

def draws(generator=random.Random()):
    return (uuid4(), uuid.uuid4(), uuid1(), uuid.uuid1(), token_hex(), secrets.randbits(64),
            urandom(9), os.urandom(9), randint(0, 2**64), SYSTEM.random(), OWN.random(),
            generator.randrange(2**64))
"""


@pytest.fixture
def write(tmp_path, monkeypatch):
    """Writes the module `dependency`."""
    monkeypatch.syspath_prepend(tmp_path)

    def save(source):
        (tmp_path / "dependency.py").write_text(source)
        invalidate_caches()

    yield save
    sys.modules.pop("dependency", None)


@pytest.mark.parametrize("is_imported", [False, True])
def test_stored_functions_are_simulated(write, is_imported):
    def read(_):
        module = import_module("dependency")
        return module.clocks(), module.getnode(), module.draws()

    write(SOURCE)
    if is_imported:
        import_module("dependency")
    first = results_of(read, nodes=2)
    start = dt.datetime(2023, 11, 14, 22, 13, 20, 1)  # noqa: DTZ001
    assert first[0][0] == (1000, 1000.000000001, 1000.000000002, 1_700_000_000, start, start.date())
    assert first[0][1] != first[1][1]
    assert results_of(read, nodes=2) == first
    draws = [one[2] for one in first + results_of(read, seed=1)]
    assert all(len(set(three)) == 3 for three in zip(*draws, strict=True))
    assert sys.modules["dependency"].clocks()[3] == pytest.approx(time.time(), abs=60)


def test_a_shared_generator_with_a_fixed_seed_starts_anew_in_each_node(write):
    write("import random\nGENERATOR = random.Random(7)")
    found = results_of(lambda _: import_module("dependency").GENERATOR.random(), nodes=2)
    assert found == [random.Random(7).random()] * 2  # noqa: S311


def test_compiled_code_gets_simulated_clocks_if_a_node_imports_their_module(write):
    write(
        "import datetime, pydantic, time\n"
        "class Entry(pydantic.BaseModel):\n"
        "    seconds: float = pydantic.Field(default_factory=time.time)\n"
        "    at: datetime.datetime = pydantic.Field(default_factory=datetime.datetime.now)"
    )
    [entry] = results_of(lambda _: import_module("dependency").Entry())
    assert (entry.seconds, entry.at.year) == (1_700_000_000, 2023)


def test_a_run_leaves_classes_and_stored_functions_as_they_were(write):
    def state():
        classes = map(vars, (dt.datetime, dt.date, random.Random, module.Entry, module.OWN))
        return [*map(dict, classes), dict(vars(module)), dict(vars(time)), dict(vars(uuid))]

    write(SOURCE)
    module = import_module("dependency")
    before = state()
    results_of(lambda _: module.clocks())
    assert state() == before


def test_only_a_program_may_call_uuid4():
    class Plain(Node):
        def on_start(self):
            uuid.uuid4()

    assert "uuid.uuid4 gives another" in simulate(scenario_of(Plain)).first_violation.message
    assert results_of(lambda _: uuid.uuid4()) == results_of(lambda _: uuid.uuid4())


def test_further_runs_do_not_search_for_stored_functions(monkeypatch):
    class Idle(Program):
        packages = ()

    def run_some():
        for seconds in (1, 2, 3):
            simulate(scenario_of(Idle, horizon=f"{seconds}s"))

    run_some()
    searches, search = [], switches.aliases_of
    monkeypatch.setattr(switches, "aliases_of", lambda *it: searches.append(1) or search(*it))
    run_some()
    assert not searches


@pytest.mark.parametrize("kind", ["Shared", "Listed"])
def test_aiohttp_has_the_simulated_clock(monkeypatch, kind):
    monkeypatch.syspath_prepend(GUESTS)
    found = []

    class Client(getattr(import_module("web_service"), kind)):
        async def main(self):
            await super().main()
            if self.name == "node-1":
                await asyncio.sleep(0.1)
                first, second = await self.port_at("node-0"), await self.port_at("node-0")
                await asyncio.sleep(1.5)
                found.extend([first == second, first != await self.port_at("node-0")])
                found.append(await self.echo_at("node-0"))
                _, *ports = await asyncio.gather(*[self.port_at("node-2") for _ in range(12)])
                found.append(ports == sorted(ports))  # they have waited for the lookup of the first
                start = self.now
                with pytest.raises(TimeoutError):
                    await self.port_at("node-0", wait=9)
                found.append(round(self.now - start))

    run = simulate(scenario_of(Client, nodes=3, horizon="8s"), ignore="hidden-state")
    assert run.first_violation is None
    assert found == [True, True, True, True, 2]


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("kind", ["Shared", "Listed"])
def test_runs_of_aiohttp_with_a_crash_repeat_in_a_new_process(kind):
    def digests(hash_seed):
        command = [sys.executable, GUESTS / "web_service.py", kind]
        variables = os.environ | {"PYTHONHASHSEED": hash_seed}
        return subprocess.check_output(command, env=variables, text=True).split()  # noqa: S603

    first, other, again = found = digests("1")
    assert first == again != other
    assert all(one.startswith("ok:") for one in found)
    assert digests("2") == found


def test_a_fixed_seed_does_not_count_for_another_generator_of_the_module(write):
    def draw(_):
        module = import_module("dependency")
        return module.table.random(), module.jitter.random(), module.Kind.own.random(), module.f()

    write(
        "import random\njitter = random.Random()\ntable = random.Random(7)\n"
        "class Kind: own = random.Random()\n"
        "def f(low=0, by=random.Random(), high=1): return by.uniform(low, high)"
    )
    first, second = found = results_of(draw, nodes=2)
    del sys.modules["dependency"]

    assert first[0] == second[0] == random.Random(7).random()  # noqa: S311
    assert not set(first[1:]) & set(second)
    assert results_of(draw, nodes=2) == found
