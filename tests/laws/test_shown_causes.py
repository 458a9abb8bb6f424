"""A report names a cause only if the run shows it."""

from itertools import permutations, product
from types import SimpleNamespace
from typing import ClassVar

import pytest
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.search import Failure, replay_failure
from paxos_des.sweep.advice import set_keys


def first_of(items):
    return next(iter(items))


EMPTY_LINE = first_of.__code__.co_firstlineno + 1


class Starts(Node):
    """It starts a process that leaks a StopIteration, in each way that there is."""

    params: ClassVar = {"start": "env", "body": "leaks"}

    def on_start(self):
        start = self.env.process if self.params["start"] == "env" else self.start_process
        start(getattr(self, self.params["body"])())

    def leaks(self):
        yield self.sleep(0.01)
        first_of([])

    def leaks_at_once(self):
        first_of([])
        yield self.sleep(0.01)

    def leaks_after_an_event(self):
        yield self.env.timeout(0.01)
        first_of([])

    def delegates(self):
        yield from self.leaks()

    def waits_for_a_child(self):
        yield self.env.process(self.leaks())

    def races_a_child(self):
        yield self.env.process(self.delegates()) | self.env.timeout(1)

    def iterates(self):
        yield self.sleep(0.01)
        list(first_of(items) for items in [[]])  # noqa: C400 - the generator matters

    async def awaits(self):
        await self.sleep(0.01)
        first_of([])


class Runs(Starts):
    on_start = Node.on_start

    def run(self):
        yield self.sleep(0.01)
        first_of([])


class Awaits(Runs):
    async def run(self):
        await self.sleep(0.01)
        first_of([])


BODIES = [name for name in vars(Starts) if name[0] != "_" and name not in ("params", "on_start")]


def alone(protocol, **params):
    return Scenario(protocol=protocol, nodes=1, requests=0, horizon="1s", params=params)


def test_an_exception_from_a_generator_has_the_line_that_raised_it():
    ways = [way for way in product(("env", "node"), BODIES) if way != ("env", "awaits")]
    scenarios = [alone(Starts, start=start, body=body) for start, body in ways]
    for scenario in (*scenarios, alone(Runs), alone(Awaits)):
        violation = simulate(scenario).first_violation

        assert violation, scenario
        assert (violation.check, violation.line.number) == ("no-exceptions", EMPTY_LINE), scenario
        assert f"line {EMPTY_LINE}, in first_of" in violation.message


def test_a_leak_that_an_earlier_release_saved_with_the_line_of_its_caller_reproduces(monkeypatch):
    scenario = alone(Starts, body="delegates")
    with monkeypatch.context() as patch:
        patch.setattr("paxos_des.errors.leaked_stop", lambda _: None)
        failure = Failure.of(scenario, (), "no-exceptions")
        assert failure.violation.line.function == "delegates"
    document = failure.to_dict()
    document["scenario"]["rules"] = 3

    replayed = replay_failure(Failure.from_dict(document, "old.json"))

    assert (replayed.verdict, replayed.has_same_digest) == ("violated", True)


class Quiet(Node):
    params: ClassVar = {"learns_at": [0]}

    def run(self):
        for seconds in self.params["learns_at"]:
            yield self.sleep(seconds)
            self.learned(0, "value")


@pytest.mark.parametrize("times", [[], [0.1], [0.1, 0.1], [150], [0.1, 150], [0.6, 0.6]])
def test_one_node_is_suggested_only_if_the_nodes_have_finished_their_work_alone(times):
    run = simulate(alone(Quiet, learns_at=times), nodes=3)

    assert ("nodes=1" in run.no_contact) == (0 < sum(times) < 1)


def register(state, operation):
    return (operation[2], None) if operation[0] == "put" else (state, state)


def swap(state, operation):
    return (operation[2] if operation[0] == "put" else state), state


def tally(state, operation):
    state = (state or 0) + (operation[2] if operation[0] == "put" else 0)
    return state, state if operation[0] == "get" else None


MODELS = register, swap, tally


class Store(Node):
    """It serves two puts and a get. The first put arrives twice, before and after the second."""

    params: ClassVar = {"bug": "", "logs": False}

    def on_start(self):
        self.value, self.previous, self.results, self.arrivals, self.slots = None, None, {}, 0, 0

    def on_request(self, request):
        bug, is_retry = self.params["bug"], request in self.results
        self.arrivals += 1
        if self.params["logs"]:
            self.learned(self.slots, request)
            self.slots += 1
        if request.operation[0] == "get":
            self.reply(request, self.previous if bug == "stale read" else self.value)
            return
        if not is_retry or bug == "repeats":
            value, self.results[request] = type(self).model(self.value, request.operation)
            if bug != "lost write" or self.arrivals == 1:
                self.previous, self.value = self.value, value
        if self.arrivals > 1:
            self.reply(request, self.results[request])


def store_with(model):
    name = f"Store_{model.__name__}"
    members = {"model": staticmethod(model), "__module__": __name__}
    return globals().setdefault(name, type(name, (Store,), members))


@pytest.mark.parametrize("bug", ["repeats", "stale read", "lost write"])
def test_a_retry_is_blamed_only_if_its_request_took_effect_twice(bug):
    # With 3 and 4, a counter of the node has the same value as the wrong result.
    for model, (value, logs) in product(MODELS, [(3, True), (4, False)]):
        operations = ("put", "x", value), ("put", "x", 10), ("get", "x")
        faults = [
            {"at": at, "request": f"client-{number}", "operation": list(operation)}
            for number, (at, operation) in enumerate(
                zip(("1ms", "20ms", "200ms"), operations, strict=True)
            )
        ]
        run = simulate(
            Scenario(
                protocol=store_with(model), nodes=1, clients=3, requests=0, faults=faults,
                delay="1ms", request_timeout="50ms", horizon="300ms", stop_when="horizon",
                params={"bug": bug, "logs": logs},
            )
        )  # fmt: skip
        if run.ok:  # a put without a result may have taken effect at its retry
            assert model is register
            continue

        text = run.explain()

        assert ("executed twice" in text) == (bug == "repeats"), text
        assert "client_retries" not in text or bug == "repeats"


class Relay(Node):
    """It loses the first copy of one client's request, and the first response to another."""

    params: ClassVar = {"unsent": "", "unanswered": ""}

    @staticmethod
    def model(state, _):
        return (state or 0) + 1, (state or 0) + 1

    def on_start(self):
        self.losses = dict(self.params)

    def loses(self, what, request):
        return self.losses.get(what) == request.client and self.losses.pop(what)

    def on_request(self, request):
        if not self.loses("unsent", request):
            self.send("counter-0", {"request": request})

    def on_message(self, _, message):
        if not self.loses("unanswered", message["request"]):
            self.reply(message["request"], message["count"])


class Counts(Node):
    count = 0

    def on_message(self, sender, message):
        self.count += 1
        self.send(sender, message | {"count": self.count})


@pytest.mark.parametrize(("unsent", "unanswered"), list(permutations(range(3), 2)))
def test_of_two_retries_only_the_one_that_took_effect_twice_is_blamed(unsent, unanswered):
    faults = [
        {"at": f"{1 + number}ms", "request": f"client-{number}", "operation": ["add"]}
        for number in range(3)
    ]
    scenario = Scenario(
        protocol={"relay": Relay, "counter": Counts}, nodes={"relay": 1, "counter": 1}, clients=3,
        requests=0, faults=faults, delay="1ms", request_timeout="50ms", horizon="300ms",
        params={"unsent": f"client-{unsent}", "unanswered": f"client-{unanswered}"},
    )  # fmt: skip

    (line,) = (one for one in simulate(scenario).explain().splitlines() if " reached " in one)

    assert line.startswith(f"client-{unanswered} "), line


class Skips(Node):
    params: ClassVar = {"slots": []}

    def on_start(self):
        for slot in self.params["slots"][int(self.name[-1])]:
            self.learned(slot, "value")


@pytest.mark.parametrize("slots", list(product([[0], [0, 2], [0, 3], [0, 2, 3]], repeat=2)))
def test_histories_are_called_the_same_only_if_they_also_agree_after_a_gap(slots):
    options = "--set", "nodes=2", "--set", f"params.slots={list(slots)}", "--set", "horizon=1s"

    _, printed, _ = in_process("run", "--protocol", f"{__name__}:Skips", *options)

    assert ("the same as all others" in printed) == (slots[0] == slots[1])


@pytest.mark.parametrize(("slots", "end"), [([1, 2, 3], "3"), ([1, 2, 4], "4 with gaps")])
def test_a_log_that_starts_at_one_has_its_values_counted(slots, end):
    options = "--set", "nodes=1", "--set", f"params.slots={[slots]}", "--set", "horizon=1s"

    _, printed, _ = in_process("run", "--protocol", f"{__name__}:Skips", *options)

    assert f"learned 3 values, in slots 1 to {end}\n" in printed


@pytest.mark.parametrize("cells", [{}, {"request_timeout": "1s"}])
def test_advice_to_retry_says_that_it_needs_deduplication(cells):
    point, keys = SimpleNamespace(cells=cells), {"request_timeout": "50ms"}

    assert "deduplicates" in set_keys(keys | {"client_retries": "on"}, point)
    assert "deduplicates" not in set_keys(keys, point)
