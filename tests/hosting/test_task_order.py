"""`shuffles_tasks` varies the order of tasks, and keeps the orders that asyncio promises."""

import asyncio
import socket
import warnings

import pytest
from programs import scenario_of

from paxos_des import Program, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.describe import describe
from paxos_des.testing import UntestedWarning


class Committer(Program):
    """Two tasks wait for a commit. One applies it, and the other reads what was applied."""

    packages = ()
    shuffles_tasks = True

    async def main(self):
        self.committed, self.applied = asyncio.Event(), asyncio.Event()
        asyncio.get_running_loop().call_later(0.1, self.committed.set)
        await asyncio.gather(self.apply(), self.read())

    async def apply(self):
        await self.committed.wait()
        self.applied.set()

    async def read(self):
        await self.committed.wait()
        assert self.applied.is_set()


class PatientCommitter(Committer):
    async def read(self):
        await self.committed.wait()
        await self.applied.wait()


def failing(kind):
    runs = (simulate(scenario_of(kind), seed=seed) for seed in range(12))
    return next((run for run in runs if run.verdict != "ok"), None)


def test_a_bug_shrinks_to_one_task_that_overtakes_and_its_twin_passes():
    run = failing(Committer)
    small = shrink(Failure.of(scenario_of(Committer), run.schedule, "no-exceptions")).failure
    assert [describe(one) for one in small.schedule] == [
        "let node-0's task read overtake 1 of the tasks that are ready"
    ]
    assert simulate(scenario_of(Committer), schedule=run.schedule).digest == run.digest
    twin = simulate(scenario_of(PatientCommitter), schedule=small.schedule)
    assert (twin.verdict, list(twin.unused_overrides)) == ("ok", [])
    assert failing(PatientCommitter) is None


def test_tasks_keep_their_order_by_default():
    assert failing(type("InOrder", (Committer,), {"shuffles_tasks": False})) is None


def orders_of(function):
    found = set()

    class Shuffled(Committer):
        async def main(self):
            await function(order := [])
            found.add("".join(order))

    assert failing(Shuffled) is None
    return found


def test_callbacks_timers_and_starts_keep_their_order():
    async def program(order):
        loop, future = asyncio.get_running_loop(), asyncio.Future()

        async def add(start, end):
            order.append(start)
            await future
            order.append(end)

        tasks = [asyncio.create_task(add(*letters)) for letters in ("ax", "by")]
        await asyncio.sleep(0)
        for letter in "cd":
            loop.call_soon(order.append, letter)
        future.set_result(None)
        await asyncio.sleep(0)
        order.append("e")
        for letter in "fg":
            loop.call_later(0.1, order.append, letter)
        await asyncio.gather(asyncio.sleep(0.2), *tasks)

    assert orders_of(program) == {"abcdxyefg", "abcdyxefg"}


def test_tasks_that_yield_together_vary():
    async def program(order):
        async def add(letter):
            order.append(await asyncio.sleep(0, letter))

        await asyncio.gather(add("a"), add("b"))

    assert orders_of(program) == {"ab", "ba"}


def test_sockets_that_are_ready_together_vary():
    async def program(order):
        def read(one):
            with one:
                asyncio.get_running_loop().remove_reader(one)
                order.append(one.recv(1).decode())

        for port, letter in enumerate((b"a", b"b"), 7000):
            one = socket.socket(type=socket.SOCK_DGRAM)
            one.bind(("localhost", port))
            one.sendto(letter, ("localhost", port))
            asyncio.get_running_loop().add_reader(one, read, one)
        await asyncio.sleep(0.1)

    assert orders_of(program) == {"ab", "ba"}


@pytest.mark.parametrize("is_idle", [False, True])
def test_a_search_says_if_there_was_nothing_to_shuffle(is_idle):
    kind = type("Alone", (PatientCommitter,), {"main": Program.main} if is_idle else {})
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UntestedWarning)
        fuzz(scenario_of(kind), seeds=range(2), jobs=1)
    assert any("shuffles_tasks has no effect" in str(one.message) for one in caught) == is_idle


def test_another_value_has_no_effect():
    with pytest.warns(UntestedWarning, match="shuffles_tasks has no effect: it needs True or"):
        simulate(scenario_of(type("Odd", (Committer,), {"shuffles_tasks": 1})))
