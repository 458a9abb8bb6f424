"""A task that starts eagerly is treated like any other."""

import asyncio

import pytest
from programs import scenario_of

from paxos_des import Program, simulate


def by_option(coroutine):
    return asyncio.create_task(coroutine, eager_start=True)


def by_factory(coroutine):
    asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
    return asyncio.create_task(coroutine)


def by_class(coroutine):
    return asyncio.Task(coroutine, loop=asyncio.get_running_loop(), eager_start=True)


class OwnTask(asyncio.Task):
    pass


def by_subclass(coroutine):
    return OwnTask(coroutine, loop=asyncio.get_running_loop(), eager_start=True)


async def fail():
    raise KeyError


def run_of(main, **keys):
    return simulate(scenario_of(type("Host", (Program,), {"packages": (), "main": main}), **keys))


@pytest.mark.parametrize("start", [by_option, by_factory, by_class, by_subclass])
@pytest.mark.parametrize("is_kept", [False, True])
def test_an_exception_before_the_first_await_is_a_violation(start, is_kept):
    async def main(node):
        task = start(fail())
        node.task = task if is_kept else None

    assert run_of(main).verdicts["no-exceptions"] == "violated"


@pytest.mark.parametrize("start", [by_option, by_factory, by_class])
def test_an_exception_that_is_awaited_is_no_violation(start):
    async def main(_):
        with pytest.raises(KeyError):
            await start(fail())

    assert run_of(main).verdicts["no-exceptions"] == "ok"


def test_a_task_group_gets_the_exception():
    async def run_group():
        async with asyncio.TaskGroup() as group:
            group.create_task(asyncio.sleep(1), eager_start=True)
            group.create_task(fail(), eager_start=True)

    async def main(_):
        with pytest.raises(ExceptionGroup):
            await run_group()

    assert run_of(main).verdicts["no-exceptions"] == "ok"


@pytest.mark.parametrize("start", [by_option, by_factory, by_class])
def test_it_is_listed_at_once_and_cancelled_at_the_end_of_run(start):
    def events(_=None):
        found = []

        async def wait():
            try:
                await asyncio.sleep(100)
            except asyncio.CancelledError:
                found.append("cancelled")

        async def count():
            found.append(len(asyncio.all_tasks()))

        async def main():
            tasks = [start(wait()), start(count())]
            found.append(tasks[0] in asyncio.all_tasks())

        asyncio.run(main())
        return found

    found = []
    run_of(lambda _: found.append(events()))

    assert found[0] == events() == [3, True, "cancelled"]


@pytest.mark.parametrize("threads", [False, True])
def test_requests_are_handled_on_a_loop_with_the_eager_factory(threads):
    class Eager(Program):
        packages = ()

        async def main(self):
            asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)

        async def on_request(self, request):
            async with asyncio.timeout(1):
                await asyncio.sleep(0.01)
            self.reply(request)

    Eager.threads = threads
    run = simulate(scenario_of(Eager, requests=3))

    assert (run.first_violation, run.stats.answered) == (None, 3)
