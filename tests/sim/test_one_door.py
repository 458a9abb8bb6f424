"""All randomness has one source: a change of one choice leaves all others as they were."""

from collections.abc import Iterable

import pytest

from paxos_des import Scenario, simulate
from paxos_des.errors import ScheduleError
from paxos_des.sim.choices import Answer, Choice, ChoiceKey
from paxos_des.sim.describe import describe

SCENARIO = Scenario.named("duel").replace(horizon="200ms")
LINK = ("leader-1", "acceptor-2")
ACCEPT = '{"type":"Accept","slot":4,"ballot":[2,1]}'


def by_stream(decisions: Iterable[Choice]) -> dict[tuple[str, tuple[str, ...]], list[Answer]]:
    """Return answers by kind and place, in the order in which they were asked."""
    streams: dict[tuple[str, tuple[str, ...]], list[Answer]] = {}
    for decision in decisions:
        streams.setdefault((decision.key.kind, decision.key.place), []).append(decision.answer)
    return streams


def test_one_drop_changes_no_other_choice() -> None:
    """Compared by kind and link: the k-th choice is the same, whatever message asks for it."""
    for seed in range(4):
        run = simulate(SCENARIO, seed=seed)
        lost = next(one for one in run.decisions if one.key.kind == "drop" and not one.answer)
        after = simulate(SCENARIO, seed=seed, schedule=[Choice(lost.key, True)])
        streams = by_stream(after.decisions)

        compared = 0
        for (kind, place), answers in by_stream(run.decisions).items():
            if place == lost.key.place:
                continue
            for old, new in zip(answers, streams.get((kind, place), []), strict=False):
                assert old == new, (seed, kind, place)
                compared += 1
        assert compared > 20


def test_more_acceptors_change_no_delay_on_the_links_of_the_others() -> None:
    """Common random numbers: two variants of a scenario can be compared seed by seed."""
    small = by_stream(simulate(SCENARIO.replace(drop=0), seed=2).decisions)
    large = by_stream(simulate(SCENARIO.replace(drop=0, acceptors=4), seed=2).decisions)

    for (kind, place), answers in small.items():
        if kind == "delay":
            for old, new in zip(answers, large[kind, place], strict=False):
                assert old == new, place


def test_an_override_whose_choice_never_comes_is_skipped_and_reported() -> None:
    what = '{"type":"Accept","slot":99,"ballot":[1,1]}'
    never = Choice(ChoiceKey("drop", ("leader-1", "acceptor-0"), what, 1), True)
    adversarial = Scenario.named("2009-adversarial").replace(requests=10)
    picks = (one for one in simulate(adversarial, seed=1).decisions if one.key.kind == "delivery")
    absent = Choice(next(picks).key, '{"from":"leader-9","message":{}}')

    for scenario, override in ((SCENARIO, never), (adversarial, absent)):
        run = simulate(scenario, seed=1, schedule=[override])

        assert run.unused_overrides == (override,)
        assert run.digest == simulate(scenario, seed=1).digest
        assert simulate(scenario, schedule=run.schedule).digest == run.digest


def test_a_drop_drops() -> None:
    what = '{"type":"Prepare","ballot":[1,1],"slot":0}'
    lose = [
        Choice(ChoiceKey("drop", ("leader-1", f"acceptor-{n}"), what, 1), True) for n in range(3)
    ]

    run = simulate(SCENARIO, schedule=lose)

    dropped = [entry for entry in run.trace if entry.get("reason") == "loss"]
    assert [entry["node"] for entry in dropped] == ["acceptor-0", "acceptor-1", "acceptor-2"]
    assert run.verdict == "ok"


def test_every_kind_of_choice_has_a_sentence() -> None:
    back_off = ChoiceKey("timer", ("leader-0",), '{"name":"back-off","slot":3}', 1)
    for decision, sentence in (
        (
            Choice(ChoiceKey("drop", LINK, ACCEPT, 1), True),
            "lose the Accept of slot 4, ballot (2, 1) from leader-1 to acceptor-2",
        ),
        (
            Choice(ChoiceKey("delay", LINK, ACCEPT, 2), 30_000),
            (
                "let the Accept of slot 4, ballot (2, 1) from leader-1 to acceptor-2 "
                "(the 2nd time) take 30 ms"
            ),
        ),
        (Choice(back_off, 7), "let leader-0's timer 'back-off' of slot 3 fire after 7 µs"),
    ):
        assert describe(decision) == sentence

    scenario = Scenario.named("2009-adversarial").replace(
        requests=10, drop=0.1, duplicate=0.1, state_machine="list",
        operations={"append": 1, "read": 1},
    )  # fmt: skip
    decisions = simulate(scenario, seed=1).decisions
    assert {one.key.kind for one in decisions} == {
        "drop", "duplicate", "delay", "duplicate-delay",
        "timer", "delivery", "operation",
    }  # fmt: skip
    assert all(describe(one) and "{" not in describe(one) for one in decisions)


def test_refuses_a_schedule_that_cannot_be() -> None:
    def on(kind: str, *place: str, **answer: object) -> list[dict[str, object]]:
        return [{"key": {"kind": kind, "place": [*place], "what": {}}, **answer}]

    refused: tuple[tuple[object, str], ...] = (
        ("drop", "expected a list of overrides, got str"),
        ([7], "item 0: expected"),
        (on("drip"), "did you mean 'drop'"),
        (on("drop", "leader-1"), "2 node names"),
        (on("drop", "leader-1", "acceptor-9", answer=True), "unknown node 'acceptor-9'"),
        (
            on("drop", "acceptor-1", "acceptor-0", answer=True),
            "no link from acceptor-1",
        ),
        (on("drop", "leader-1", "acceptor-0", answer=3), "expected true or false"),
        (on("delay", "leader-1", "acceptor-0", answer=-1), "expected an integer from 0"),
    )
    for schedule, sentence in refused:
        with pytest.raises(ScheduleError, match=sentence):
            simulate(SCENARIO, schedule=schedule)  # type: ignore[arg-type] # that is the point
