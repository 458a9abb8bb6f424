"""The `liveness` check, and the reasons that it gives for a violation."""

from collections.abc import Callable

import pytest
from checks.story import ACCEPTORS, LEADERS, Story, command

from paxos_des.paxos.messages import Prepare, Request
from paxos_des.paxos.types import Ballot
from paxos_des.sim.events import CrashEvent, HealEvent, RestartEvent

pytestmark = pytest.mark.smoke
L0, L1 = LEADERS
X = command(0)
WITHIN_US = 1_000


def asked(*, bounds: str | None = None) -> Story:
    """Return a story with a liveness deadline, in which X was requested and not answered."""
    story = Story(liveness_deadline_us=WITHIN_US)
    if bounds is not None:
        story.nemesis(bounds, L0)
    story.invoke(X)
    return story


def verdict_at(story: Story, end_us: int) -> str:
    story.suite.finish(end_us)
    return story.suite.verdicts["liveness"]


def answer(story: Story, *, at_us: int) -> Story:
    story.now_us = at_us
    story.choose(0, X)
    for leader in LEADERS:
        story.learn(leader, 0, X)
    story.complete(X, 0)
    return story


def test_the_deadline_starts_at_the_request_or_at_the_last_fault() -> None:
    for at_us, verdict in ((1_000, "ok"), (1_001, "violated")):
        assert verdict_at(answer(asked(), at_us=at_us), 5_000) == verdict, at_us

        story = asked()
        story.fault(CrashEvent, ACCEPTORS[0])
        story.now_us = 500
        story.fault(RestartEvent, ACCEPTORS[0])
        assert verdict_at(answer(story, at_us=at_us + 500), 5_000) == verdict, at_us


def test_a_run_that_ends_before_the_deadline_is_unknown_unless_all_is_answered() -> None:
    assert verdict_at(asked(), 999) == "unknown"
    assert verdict_at(asked(), 1_000) == "violated"
    assert verdict_at(answer(asked(), at_us=10), 10) == "ok"


def test_nothing_is_checked_without_a_deadline_or_under_an_unbounded_nemesis() -> None:
    story = Story()
    story.invoke(X)

    assert verdict_at(story, 10**9) == "not checked"
    assert verdict_at(asked(bounds="unbounded"), 10**6) == "not checked"


def test_the_deadline_starts_when_the_nemesis_has_healed() -> None:
    assert verdict_at(asked(bounds="bounded"), 10**6) == "unknown", "it never healed"
    for end_us, verdict in ((7_999, "unknown"), (8_000, "violated")):
        story = asked(bounds="bounded")
        story.now_us = 7_000
        story.nemesis("healed", L0)
        assert verdict_at(story, end_us) == verdict, end_us


def test_a_leader_must_catch_up_unless_it_is_down() -> None:
    changes: dict[str, Callable[[Story], object]] = {
        "learns": lambda story: story.learn(L0, 0, X),
        "installs": lambda story: story.install(L0, 1),
        "is down": lambda story: story.fault(CrashEvent, L0),
        "stays behind": lambda _: None,
    }
    for name, change in changes.items():
        story = asked()
        story.choose(0, X)
        story.learn(L1, 0, X)
        story.complete(X, 0)
        story.fault(HealEvent, L0)
        story.now_us = 900
        change(story)

        assert verdict_at(story, 5_000) == ("violated" if name == "stays behind" else "ok"), name
    assert f"{L0} had not learned slot 0" in story.message("liveness")


def no_quorum(story: Story) -> None:
    story.fault(CrashEvent, ACCEPTORS[0])
    story.recover(ACCEPTORS[2], refused="corrupt")


def no_primary(story: Story) -> None:
    story.primary(L0, L1)


def duel(story: Story) -> None:
    for leader in LEADERS:
        story.primary(leader, leader)
    for number in range(100):
        story.now_us = 50 * number + 1
        story.send(LEADERS[number % 2], ACCEPTORS[0], Prepare(Ballot(number, number % 2), slot=0))


def stalled_slot(story: Story) -> None:
    story.primary(L1, L1)
    story.learn(L1, 3, X)


def client_asks_another(story: Story) -> None:
    story.primary(L1, L1)
    story.primary(L0, L1)
    story.send("client-0", L0, Request(X))


def test_the_message_says_what_the_nodes_wait_for() -> None:
    for tell, *sentences in (
        (no_quorum, "wait for a quorum of acceptors: acceptor-0 crashed, acceptor-2 refused to"),
        (no_primary, f"There is no primary: {L0} waits for {L1}, {L1} waits for a heartbeat"),
        (duel, "primary: leader-0 in ballot (98, 0), leader-1 in ballot (99, 1)",
         "The state repeats every 100 µs on average"),
        (stalled_slot, f"A slot is stalled: {L1} waits for slot 0, and has learned slot 3"),
        (client_asks_another, f"The primary is {L1}, and client-0 asks {L0}, which takes {L1}"),
    ):  # fmt: skip
        story = asked()
        tell(story)

        assert verdict_at(story, 5_000) == "violated", tell.__name__
        for said in sentences:
            assert said in story.message("liveness"), tell.__name__


def test_a_leader_forgets_the_primary_when_it_crashes() -> None:
    story = asked()
    for leader in LEADERS:
        story.primary(leader, leader)
    story.fault(CrashEvent, L1)
    story.fault(RestartEvent, L1)
    story.send("client-0", L1, Request(X))

    assert verdict_at(story, 5_000) == "violated"
    said = f"The primary is {L0}, and client-0 asks {L1}, which takes nobody for the primary."
    assert said in story.message("liveness")


def test_a_duel_names_also_a_leader_without_a_ballot() -> None:
    story = asked()
    for leader in LEADERS:
        story.primary(leader, leader)
    story.send(L0, ACCEPTORS[0], Prepare(Ballot(1, 0), slot=0))

    assert verdict_at(story, 5_000) == "violated"
    assert f"primary: {L0} in ballot (1, 0), {L1}." in story.message("liveness")


def test_only_a_client_with_an_open_request_is_said_to_ask() -> None:
    story = asked()
    client_asks_another(story)
    story.send("client-1", L0, Request(command(1)))

    assert verdict_at(story, 5_000) == "violated"
    assert "client-0 asks" in story.message("liveness")
    assert "client-1" not in story.message("liveness")
