"""The linearizability check agrees with brute force, and explains its counterexamples."""

import json
import random
from collections.abc import Collection, Sequence
from typing import Any

import msgspec
from checks.histories import (
    MODELS,
    Machine,
    busy_history,
    did,
    is_linearizable,
    own_model,
    random_history,
    with_timeouts,
)
from sizes import in_parts, sized

from paxos_des.checks.linearizability.checker import Linearizability, check_linearizability
from paxos_des.checks.linearizability.models import Model
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.node.runtime.events import ApplyEvent
from paxos_des.paxos.types import Command
from paxos_des.sim.events import CompleteEvent, InvokeEvent, TraceEvent


def observe(check: Linearizability, entries: Sequence[TraceEvent]) -> Linearizability:
    observers = check.observers()
    for entry in entries:
        if type(entry) in observers:
            observers[type(entry)](entry)
    return check


def entries_of(
    history: list[ClientOperation], chance: random.Random, model: Model, tries: int
) -> list[TraceEvent]:
    """Return the entries of a history in which replicas apply its commands at some moment after
    their invocation, in an order that explains as many results as is found; some not at all.
    """
    commands = [Command(it.client, it.sequence, it.operation) for it in history]
    most, best = -1, list[tuple[float, TraceEvent]]()
    for _ in range(tries):
        right, found, store = 0, list[tuple[float, TraceEvent]](), Machine(model)
        moments = []
        for place, it in enumerate(history):
            end = it.invoked + 5 if it.completed is None else it.completed
            if chance.random() < 0.9:
                moments.append((it.invoked + (end - it.invoked) * chance.random(), place))
        for slot, (moment, place) in enumerate(sorted(moments)):
            it = history[place]
            answer, store = store.do(it.operation)
            result = json.loads(answer)
            right += it.completed is not None and answer == json.dumps(it.result)
            entry = ApplyEvent(0, 0, "leader-0", slot, commands[place], result)
            found.append((moment, entry))
        if right > most:
            most, best = right, found
    for it, command in zip(history, commands, strict=True):
        best.append((it.invoked, InvokeEvent(it.invoked, 0, it.client, command)))
        if it.completed is not None:
            complete = CompleteEvent(it.completed, 0, it.client, command, "ok", None, it.result)
            best.append((it.completed, complete))
        elif it.given_up is not None:
            best.append((it.given_up, CompleteEvent(it.given_up, 0, it.client, command, "info")))
    return [entry for _, entry in sorted(best, key=lambda one: one[0])]


def assert_agrees_with_brute_force(seeds: Collection[int]) -> None:
    """Compare the search, its counterexamples and the witness with brute force."""
    proved = 0
    sizes = {(model, is_right): 0 for model in MODELS for is_right in (True, False)}
    for seed in seeds:
        chance = random.Random(seed)  # noqa: S311 - histories, no secrets
        model = MODELS[seed % len(MODELS)]
        history = random_history(chance, model, chance.randrange(1, 9))
        is_right = is_linearizable(history, model)
        verdict = "ok" if is_right else "violated"
        sizes[model, is_right] += 1

        result = check_linearizability(history, model)
        assert result.verdict == verdict, (seed, history)
        assert check_linearizability(history, own_model(model)).verdict == verdict, (seed, history)
        if not is_right:
            assert_is_counterexample(history, set(result.counterexample), model, seed)

        entries = entries_of(history, chance, model, 6)
        if all(operation.completed is None for operation in history):
            assert observe(Linearizability(model), entries).verdict == "not checked", seed
            continue
        assert observe(Linearizability(model), entries).verdict == verdict, seed
        alone = observe(Linearizability(model, history_max=0), entries).verdict
        assert alone in ("ok" if is_right else "unknown", "unknown"), (seed, history)
        proved += alone == "ok"
    assert min(sizes.values()) > len(seeds) / 100, sizes
    assert proved > len(seeds) / 4


def assert_is_counterexample(
    history: list[ClientOperation], found: set[int], model: Model, seed: int
) -> None:
    """No order explains the outcomes, and without any one of them, an order does."""

    def with_only(known: Collection[int]) -> list[ClientOperation]:
        return [
            it
            if place in known
            else msgspec.structs.replace(it, completed=None, result=None, given_up=None)
            for place, it in enumerate(history)
        ]

    assert not is_linearizable(with_only(found), model), seed
    assert not is_linearizable([history[place] for place in sorted(found)], model), seed
    for place in found:
        assert is_linearizable(with_only(found - {place}), model), (seed, place)


@in_parts(ci=250, quality=900, full=100_900)
def test_search_counterexamples_and_witness_agree_with_brute_force(seeds: range) -> None:
    assert_agrees_with_brute_force(seeds)


def test_they_agree_with_brute_force_if_operations_end_at_their_timeout() -> None:
    seeds = range(sized(ci=300, full=20_000))
    decisive = 0
    for seed in seeds:
        chance = random.Random(seed)  # noqa: S311 - histories, no secrets
        model = MODELS[seed % len(MODELS)]
        history = with_timeouts(random_history(chance, model, chance.randrange(4, 9)), chance)
        verdict = "ok" if is_linearizable(history, model) else "violated"

        result = check_linearizability(history, model)
        assert result.verdict == verdict, (seed, history)
        assert check_linearizability(history, own_model(model)).verdict == verdict, (seed, history)
        if verdict == "violated":
            assert_is_counterexample(history, set(result.counterexample), model, seed)
        entries = entries_of(history, chance, model, 3)
        if all(operation.completed is None for operation in history):
            verdict = "not checked"
        assert observe(Linearizability(model, timed_out="ended"), entries).verdict == verdict, seed
        decisive += observe(Linearizability(model), entries).verdict != verdict
    assert decisive > len(seeds) / 100


def test_each_operation_of_a_counterexample_has_its_result() -> None:
    history = [did(0, ("cas", None, 1), 0, 2, False), did(1, ("cas", None, 2), 1, 3, False)]  # noqa: FBT003
    reads = [
        did(0, ("write", 1), 0, None, None),
        did(1, ("read",), 1, 2, 1),
        did(2, ("write", None), 0, None, None),
        did(1, ("read",), 3, 4, None),
        did(1, ("read",), 5, 6, 1),
    ]

    assert check_linearizability(history, "register").message.endswith("None 1 returned False")
    assert "#3 read had returned None" in check_linearizability(reads, "register").message


# Long histories.


def test_the_wrong_result_is_named_even_without_steps_to_make_the_proof_small(monkeypatch):
    monkeypatch.setattr("paxos_des.checks.linearizability.counterexample.STEPS_MAX", 0)
    history = busy_history(seed=2, size=200, clients=4, keys=1)
    place = plant_stale_read(history)
    read = history[place]

    result = check_linearizability(history, "kv")

    assert result.message.startswith(f"{read.client} #{read.sequence} ")
    assert place in result.counterexample
    assert all(history[one].invoked <= read.completed for one in result.counterexample)


def test_a_long_history_takes_few_steps_and_a_stale_read_in_it_is_named() -> None:
    history = busy_history(seed=2, size=2_000, clients=10, keys=5)
    right = check_linearizability(history, "kv")
    assert right.verdict == "ok"
    assert right.steps < 10 * len(history)

    place = plant_stale_read(history)
    read = history[place]
    result = check_linearizability(history, "kv")

    assert result.verdict == "violated"
    assert place in result.counterexample
    assert len(result.counterexample) <= 4
    command = f"{read.client} #{read.sequence} get {read.operation[1]}"  # type: ignore[index]
    assert result.message.startswith(f"{command} returned {read.result}, but the model gives")
    assert "#1318 put k3 1318 had completed before it began" in result.message


def plant_stale_read(history: list[ClientOperation]) -> int:
    """Let a late read return what was overwritten before it began; return its place."""
    for place in range(len(history) * 2 // 3, len(history)):
        read = history[place]
        if read.operation[0] != "get" or read.completed is None:  # type: ignore[index]
            continue
        puts = sorted(
            (it.completed, it.invoked, it.operation[2])  # type: ignore[index]
            for it in history
            if it.completed is not None
            and it.completed < read.invoked
            and it.operation[:2] == ("put", read.operation[1])  # type: ignore[index]
        )
        stale = puts[-12]
        if any(invoked > stale[0] for _, invoked, _ in puts):
            history[place] = msgspec.structs.replace(read, result=stale[2])
            return place
    message = "no read can be made stale"
    raise AssertionError(message)


def test_the_verdict_is_unknown_when_the_steps_run_out() -> None:
    history = busy_history(seed=3, size=200, clients=10, keys=1)

    verdict, counterexample, reason, steps = check_linearizability(history, "kv", steps_max=20)
    assert (verdict, counterexample, steps) == ("unknown", (), 21)
    assert "more than 20 tries" in reason
    assert check_linearizability(history, "kv").verdict == "ok"

    # All keys share the steps.
    history = busy_history(seed=3, size=200, clients=10, keys=5)
    steps = check_linearizability(history, "kv").steps
    assert check_linearizability(history, "kv", steps_max=steps).verdict == "ok"
    assert check_linearizability(history, "kv", steps_max=steps - 1).verdict == "unknown"


def test_many_requests_for_one_lock_at_once_take_few_steps() -> None:
    def lock(holder: Any, operation: Any) -> tuple[Any, bool]:
        verb, who = operation
        if verb == "acquire":
            return (who, True) if holder is None else (holder, False)
        return (None, True) if holder == who else (holder, False)

    chance = random.Random(4)  # noqa: S311 - histories, no secrets
    holder, history, ends = None, list[ClientOperation](), chance.sample(range(1, 101), 100)
    for number in range(100):
        operation = (chance.choice(["acquire", "release"]), chance.choice(["ann", "bob", "cid"]))
        holder, result = lock(holder, operation)
        history.append(ClientOperation("client-0", number, operation, 0, ends[number], result))

    found = check_linearizability(history, lock)

    assert found.verdict == "ok"
    assert found.steps < len(history)


def test_a_long_list_is_decided() -> None:
    history = []
    for length, moment in enumerate(range(0, 1_800, 6)):
        append = did(0, ("append", moment), moment, moment + 4, length + 1)
        shown = tuple(range(0, 6 * length, 6))
        history += [append, did(1, ("read",), moment + 1, moment + 5, shown)]

    assert check_linearizability(history, "list").verdict == "ok"
    history[-1] = msgspec.structs.replace(history[-1], result=(1, *history[-1].result[1:]))
    assert check_linearizability(history, "list").verdict == "violated"


# Rules of their own.


def test_a_write_whose_outcome_is_unknown_may_take_effect_late_or_never() -> None:
    write = did(0, ("write", 1), 0, None, None)
    late, early = did(1, ("read",), 5, 6, 1), did(1, ("read",), 1, 2, None)
    back = did(1, ("read",), 7, 8, None)

    assert check_linearizability([write, early, late], "register").verdict == "ok"
    assert check_linearizability([write, early], "register").verdict == "ok"
    assert check_linearizability([write, late, back], "register").verdict == "violated"


def test_true_is_not_1_and_an_operation_of_another_model_returns_null() -> None:
    write, put = did(0, ("write", 1), 0, 1, None), did(0, ("put", "x", 1), 0, 1, None)

    assert (
        check_linearizability([write, did(0, ("read",), 2, 3, True)], "register").verdict
        == "violated"
    )
    assert check_linearizability([put, did(0, ("read",), 2, 3, None)], "register").verdict == "ok"
    assert (
        check_linearizability([did(0, ("put", "x", 1), 0, 1, True)], "list").verdict == "violated"
    )


def test_a_list_that_nobody_read_is_not_null() -> None:
    history = [did(0, ("append", 7), 0, 1, 1), did(1, ("read",), 2, 3, None)]

    assert check_linearizability(history, "list").verdict == "violated"


def test_an_append_returns_the_length_after_it() -> None:
    for length, verdict in ((-1, "violated"), (0, "violated"), (1, "ok"), (2, "violated")):
        history = [did(0, ("append", 7), 0, 1, length)]
        assert check_linearizability(history, "list").verdict == verdict, length


PUT, READ = Command("client-0", 0, ("put", "x", 1)), Command("client-1", 0, ("get", "x"))


def read_after_put(
    result: Any,
    outcome: Any = "ok",
) -> Linearizability:
    """Return the check of a read under a lease, which begins after a put is complete."""
    return observe(
        Linearizability("kv"),
        [
            InvokeEvent(0, 10, "client-0", PUT),
            ApplyEvent(1, 20, "leader-0", 0, PUT),
            CompleteEvent(2, 30, "client-0", PUT, outcome, 0),
            InvokeEvent(3, 40, "client-1", READ),
            CompleteEvent(4, 50, "client-1", READ, "ok", None, result),
        ],
    )


def test_a_stale_read_under_a_lease_is_proved_by_its_entries() -> None:
    check = read_after_put(None)
    check.conclude()

    assert check.violation is not None
    assert (check.violation.evidence, check.violation.time_us) == ((0, 2, 3, 4), 50)
    assert check.violation.message == (
        "client-1 #0 get x returned None, but the model gives 1: "
        "client-0 #0 put x 1 had completed before it began"
    )


def test_a_failed_write_never_took_effect_and_an_unknown_one_may_have() -> None:
    for result, outcome, verdict in (
        (1, "ok", "ok"), (1, "fail", "violated"), (None, "fail", "ok"), (1, "info", "ok"),
        (None, "info", "ok"),
    ):  # fmt: skip
        assert read_after_put(result, outcome).verdict == verdict, (result, outcome)


def test_the_witness_needs_every_slot_and_counts_a_repeated_command_once() -> None:
    append, read = Command("client-0", 0, ("append", 1)), Command("client-0", 1, ("read",))
    for first_slot, verdict in ((0, "ok"), (1, "unknown")):
        check = observe(
            Linearizability("list", history_max=0),
            [
                InvokeEvent(0, 10, "client-0", append),
                ApplyEvent(1, 20, "leader-0", first_slot, append, 1),
                ApplyEvent(2, 20, "leader-1", first_slot, append, 1),
                ApplyEvent(3, 20, "leader-0", first_slot + 1, append, 1, repeated=True),
                CompleteEvent(4, 30, "client-0", append, "ok", 0, 1),
                InvokeEvent(5, 40, "client-0", read),
                CompleteEvent(6, 50, "client-0", read, "ok", None, [1]),
            ],
        )

        assert check.verdict == verdict, first_slot
