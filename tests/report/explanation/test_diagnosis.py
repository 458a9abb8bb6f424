"""The sentences under a violation appear only if they are true, and name its cause."""

from contextlib import suppress
from inspect import getsourcelines

import pytest
import simpy
from failures import assert_explained

from paxos_des import Node, Scenario, simulate
from paxos_des.paxos import Leader

pytestmark = pytest.mark.smoke


def run_of(protocol, **keys):
    usual = {"nodes": 1, "requests": 1, "delay": "1ms", "horizon": "1s", "request_timeout": "10ms"}
    return simulate(Scenario(protocol=protocol, **usual | keys))


def interrupted(env, store):
    yield store.get()
    yield env.event()


def interrupted_in_a_race(env, store):
    yield store.get() | env.timeout(0.9)


def timed_out(env, store):
    yield store.get() | env.timeout(0.001)


def polled(env, store):
    yield store.get() | env.timeout(0)


def cancelled(env, store):
    with store.get() as get:
        yield get | env.timeout(0.001)


def with_a_callback(env, store):
    store.get().callbacks.append(id)
    yield env.timeout(0)


def won_the_race(env, store):
    with suppress(simpy.Interrupt):
        yield env.event()
    yield store.get() | env.timeout(0.9)


def kept_for_later(env, store):
    gets = {"jobs": [store.get()]}
    with suppress(simpy.Interrupt):
        yield gets["jobs"][0]
    yield env.timeout(0.1)
    yield gets["jobs"][0]


def stall_after(first_wait):
    class NeverReplies(Node):
        def on_start(self):
            self.jobs = simpy.Store(self.env)
            self.env.process(self.serve(self.env.process(self.first())))

        def first(self):
            with suppress(simpy.Interrupt):
                yield from first_wait(self.env, self.jobs)

        def serve(self, first):
            yield self.env.timeout(0.002)
            if first.is_alive:
                first.interrupt()
            yield self.env.timeout(0.002)
            while True:
                yield self.jobs.get()

        def on_request(self, request):
            self.jobs.put(request)

    return run_of(NeverReplies, delay="20ms", request_timeout="2s", liveness_deadline="500ms")


@pytest.mark.parametrize("wait", [interrupted, interrupted_in_a_race, timed_out, polled])
def test_an_item_that_an_abandoned_get_takes_is_traced_to_it(wait):
    run = stall_after(wait)
    told = assert_explained(run)
    (step,) = [one for one in told.moments if one.call.kind == "Request"]
    where = "from #1" if wait is polled else f"at test_diagnosis.py:{getsourcelines(wait)[1] + 1}"
    opened = run.explain(step.call.number)

    assert all(f"jobs.get() {where}" in text for text in (step.texts[1], opened))
    awaits = "jobs.get() (empty); an abandoned get() has taken an item"
    assert told.waits[1][1::4] == ("serve", awaits)
    assert "jobs.items = [] (changed and restored in this step)" in opened


@pytest.mark.parametrize("wait", [cancelled, with_a_callback, won_the_race, kept_for_later])
def test_a_get_that_delivers_or_is_cancelled_is_not_blamed(wait):
    text = str(assert_explained(stall_after(wait)))

    assert ("no process is waiting" in text) == (wait is kept_for_later)


def one_primary(nodes):
    assert sum(node.is_primary for node in nodes if isinstance(node, Leader)) == 1


class Watched(Leader):
    invariants = (one_primary,)


@pytest.mark.parametrize("primaries", ["all", "none"])
def test_an_invalid_initial_state_shows_the_nodes_that_the_invariant_reads(primaries):
    scenario = Scenario.named("steady").replace(protocol=Watched, initial_primaries=primaries)
    told = assert_explained(simulate(scenario.replace(horizon="1ms"), seed=0))

    assert [one.call.node for one in told.moments] == ["leader-0", "leader-1"]
    assert f'initial_primaries = "{primaries}"' in told.head[-1]
