"""The client: asks until it is answered, wherever it is sent."""

from typing import Any

import pytest
from host import CancelTimer, RecordingHost, Send, SetTimer, Traced, Write, calls_of
from roles import LEADERS, command, restart

from paxos_des.names import NodeId
from paxos_des.node.runtime.client import ARRIVAL_TIMER, RETRY_TIMER, Client, ClientConfig
from paxos_des.paxos.config import Workload
from paxos_des.paxos.messages import Redirect, Reply, Request
from paxos_des.paxos.records import Timer
from paxos_des.paxos.types import Command

pytestmark = pytest.mark.smoke
X, Y, Z = (command(sequence) for sequence in range(3))
ARRIVING = SetTimer(ARRIVAL_TIMER, 10, 50)
LATER = SetTimer(RETRY_TIMER, 2_000_000, 2_000_000)


def test_asks_for_one_more_than_there_was_to_be() -> None:
    client = a_client(values=0)
    client.on_start()

    assert calls_of(client.submit) == [invoked(X), asked("leader-2", X), LATER]
    assert calls_of(client.submit) == [invoked(Y), asked("leader-2", Y)]


def test_keeps_a_number_in_flight_until_there_is_no_more_to_ask() -> None:
    client = a_client(values=3, in_flight=2)

    assert calls_of(client.on_start) == [
        invoked(X), asked("leader-2", X), invoked(Y), asked("leader-2", Y), LATER,
    ]  # fmt: skip
    assert calls_of(client.on_message, "leader-0", Reply(1, 7, "result")) == [
        completed(Y, 7, "result"), invoked(Z), asked("leader-0", Z),
    ]  # fmt: skip
    assert calls_of(client.on_message, "leader-0", Reply(0, None, 5)) == [completed(X, None, 5)]
    assert calls_of(client.on_message, "leader-0", Reply(2, 8)) == [
        completed(Z, 8), CancelTimer(RETRY_TIMER),
    ]  # fmt: skip


def test_ignores_answers_and_redirects_of_what_is_not_open() -> None:
    client = a_client(values=3, in_flight=1)
    client.on_start()
    client.on_message("leader-2", Reply(0, 5))

    for message in (Reply(0, 9), Reply(2, 5), Redirect(0, "leader-0"), Redirect(1, "leader-2")):
        assert calls_of(client.on_message, "leader-1", message) == [], message
    assert client.primary == "leader-2"


def test_follows_a_redirect_and_asks_there_from_then_on() -> None:
    client = a_client(values=2, in_flight=1)
    client.on_start()

    redirected = calls_of(client.on_message, "leader-2", Redirect(0, "leader-1"))

    assert redirected == [asked("leader-1", X)]
    client.on_message("leader-1", Reply(0, 5))
    assert client.asking[1].leader == "leader-1"


def test_follows_one_redirect_between_two_retries() -> None:
    """Two leaders that each take the other for the primary would send it to and fro for ever."""
    client = a_client(values=1)
    client.on_start()
    client.on_message("leader-2", Redirect(0, "leader-1"))

    assert calls_of(client.on_message, "leader-1", Redirect(0, "leader-2")) == []
    assert waited(client, periods=2) == [asked("leader-2", X), LATER]
    assert calls_of(client.on_message, "leader-2", Redirect(0, "leader-1")) == [
        asked("leader-1", X)
    ]


def test_waits_a_whole_period_before_it_asks_the_next_leader() -> None:
    client = a_client(values=1)
    client.on_start()

    assert calls_of(client.on_timer, RETRY_TIMER) == [LATER]
    tried = [calls_of(client.on_timer, RETRY_TIMER) for _ in range(4)]
    assert tried == [
        [asked(name, X), LATER] for name in ("leader-0", "leader-1", "leader-2", "leader-0")
    ]
    client.on_message("leader-0", Redirect(0, "leader-1"))
    assert client.primary == "leader-1"
    assert calls_of(client.on_timer, RETRY_TIMER) == [LATER]
    assert calls_of(client.on_timer, RETRY_TIMER) == [asked("leader-1", X), LATER]
    assert client.primary == "leader-1"  # the first contact has been silent, too
    client.on_message("leader-2", Redirect(0, "leader-1"))
    client.on_timer(RETRY_TIMER)
    assert client.primary is None


def test_asks_again_for_what_is_unanswered_only() -> None:
    client = a_client(values=3)
    client.on_start()
    client.on_message("leader-2", Reply(1, 5))

    assert waited(client, periods=2) == [asked("leader-0", X), asked("leader-0", Z), LATER]


def test_spreads_its_first_requests_as_it_is_told() -> None:
    client = a_client(values=3)
    client.first_leader = lambda sequence: LEADERS[sequence]

    assert calls_of(client.on_start)[1::2] == [
        asked(*pair) for pair in zip(LEADERS, (X, Y, Z), strict=True)
    ]


def test_a_leader_that_points_to_a_silent_one_does_not_keep_it_from_the_others() -> None:
    """leader-1 is silent, leader-2 takes it for the primary, and leader-0 is it."""
    client = a_client(values=1)
    client.on_start()
    tried = set()
    for _ in range(12):
        tried.add(client.asking[0].leader)
        if client.asking[0].leader == "leader-2":
            client.on_message("leader-2", Redirect(0, "leader-1"))
        client.on_timer(RETRY_TIMER)

    assert tried == set(LEADERS)


# Retries: longer each time, and not all at once.


def test_waits_twice_as_long_after_each_retry_in_vain_up_to_the_longest() -> None:
    client = a_client(values=1, request_timeout_max_us=7_000_000)
    client.on_start()

    waits = [calls_of(client.on_timer, RETRY_TIMER)[-1] for _ in range(5)]

    assert waits == [waiting(us) for us in (2_000_000, 4_000_000, 7_000_000, 7_000_000, 7_000_000)]


def test_an_answer_ends_the_long_waits() -> None:
    client = a_client(values=3, in_flight=2, request_timeout_max_us=8_000_000)
    client.on_start()
    waited(client, periods=3)

    calls = calls_of(client.on_message, "leader-0", Reply(0, 5))

    assert calls == [completed(X, 5), invoked(Z), asked("leader-0", Z), LATER]


def test_a_wait_is_longer_by_a_random_share() -> None:
    client = a_client(values=1, retry_jitter=0.25)

    assert calls_of(client.on_start)[-1] == waiting(2_000_000, 2_500_000)


# The window of sequence numbers.


def test_asks_for_no_number_that_is_a_window_above_one_that_is_open() -> None:
    client = a_client(values=4, in_flight=2, is_windowed=True)
    client.on_start()

    blocked = calls_of(client.on_message, "leader-2", Reply(1, 5))
    freed = calls_of(client.on_message, "leader-2", Reply(0, 6))

    assert blocked == [completed(Y, 5)]
    assert freed == [
        completed(X, 6),
        *(call for one in (2, 3) for call in (invoked(command(one)),
                                              asked("leader-2", command(one)))),
    ]  # fmt: skip


# Thinking between an answer and the next request.


def test_whoever_is_answered_thinks_alone_if_there_is_more_to_ask() -> None:
    client = a_client(values=4, in_flight=3, think_min_us=10, think_max_us=50)
    client.on_start()

    assert calls_of(client.on_message, "leader-2", Reply(1, 5)) == [
        completed(Y, 5),
        thinking(0),
    ]
    assert calls_of(client.on_message, "leader-2", Reply(0, 6)) == [
        completed(X, 6),
        thinking(1),
    ]
    assert calls_of(client.on_timer, Timer("think 0")) == [
        invoked(command(3)), asked("leader-2", command(3)),
    ]  # fmt: skip
    assert calls_of(client.on_message, "leader-2", Reply(3, 7)) == [completed(command(3), 7)]


# Requests that arrive on their own.


def test_requests_arrive_one_after_another() -> None:
    client = a_client(values=2, arrivals="open", interarrival_min_us=10, interarrival_max_us=50)

    assert calls_of(client.on_start) == [ARRIVING]
    assert calls_of(client.on_timer, ARRIVAL_TIMER) == [
        ARRIVING,
        invoked(X),
        asked("leader-2", X),
        LATER,
    ]
    assert calls_of(client.on_timer, ARRIVAL_TIMER) == [invoked(Y), asked("leader-2", Y)]


def test_what_arrives_while_all_may_be_open_are_waits_for_its_turn() -> None:
    client = a_client(
        values=3, in_flight=1, arrivals="open", interarrival_min_us=10, interarrival_max_us=50
    )
    client.on_start()
    client.on_timer(ARRIVAL_TIMER)

    queued = calls_of(client.on_timer, ARRIVAL_TIMER)
    answered = calls_of(client.on_message, "leader-2", Reply(0, 5))
    idle = calls_of(client.on_message, "leader-2", Reply(1, 6))

    assert queued == [ARRIVING]
    assert answered == [completed(X, 5), invoked(Y), asked("leader-2", Y)]
    assert idle == [completed(Y, 6), CancelTimer(RETRY_TIMER)]


# Clients with a disk.


def test_numbers_and_answers_are_durable_before_anybody_hears_of_them() -> None:
    client = a_client(values=2, in_flight=1, is_durable=True)

    start = restart(client)
    calls = calls_of(client.on_message, "leader-2", Reply(0, 5))

    assert start == [stored(X), invoked(X), asked("leader-2", X), LATER]
    assert calls == [
        completed(X, 5), Write("requests", 0, None),
        stored(Y), invoked(Y), asked("leader-2", Y),
    ]  # fmt: skip


def test_one_that_comes_back_asks_again_and_goes_on_with_the_next_number() -> None:
    client = a_client(values=4, in_flight=2, is_durable=True)

    calls = restart(client, requests={0: None, 1: Y})

    assert calls == [
        invoked(Y), asked("leader-2", Y),
        stored(Z), invoked(Z), asked("leader-2", Z), LATER,
    ]  # fmt: skip


def test_one_that_comes_back_keeps_its_window() -> None:
    client = a_client(values=9, in_flight=3, is_windowed=True, is_durable=True)

    calls = restart(client, requests={0: X, 1: None, 2: None})

    assert calls == [invoked(X), asked("leader-2", X), LATER]


def test_one_that_comes_back_awaits_new_arrivals_only() -> None:
    client = a_client(
        values=9, arrivals="open", interarrival_min_us=10, interarrival_max_us=50, is_durable=True
    )

    calls = restart(client, requests={0: None, 1: Y})

    assert calls == [invoked(Y), asked("leader-2", Y), ARRIVING, LATER]


def test_what_it_stores_stays_bounded() -> None:
    client, again = (a_client(values=5_000, in_flight=3, is_durable=True) for _ in range(2))
    calls = calls_of(client.on_start)
    longest = 0
    for sequence in range(4_000):
        calls += calls_of(client.on_message, "leader-2", Reply(sequence, sequence))
        longest = max(longest, len(client.requests))

    again.storage.restore([(call,) for call in calls if isinstance(call, Write)])
    again.on_restart()

    assert longest < 1_010
    assert (again.asked, list(again.asking)) == (client.asked, list(client.asking))


def test_the_number_of_what_is_answered_is_kept_too() -> None:
    client, again = (a_client(values=2_000, in_flight=1, is_durable=True) for _ in range(2))
    restart(client, requests=dict.fromkeys(range(1_999)))

    calls = calls_of(client.on_message, "leader-2", Reply(1_999, 1_999))

    assert Write("requests", None, {1_999: None}) in calls
    assert restart(again, requests={1_999: None}) == []


def test_a_timer_of_another_is_a_bug() -> None:
    with pytest.raises(AssertionError, match="retry"):
        a_client(values=1).on_timer(Timer("resend"))


def a_client(*, values: int, in_flight: int | None = None, **config: Any) -> Client:  # noqa: ANN401
    """Return a client that asks leader-2 at first."""
    client = Client(
        "client-0",
        LEADERS,
        Workload(values, lambda sequence: ("put", "x", sequence), lambda _: "leader-2"),
        ClientConfig(max_in_flight=in_flight, request_timeout_us=2_000_000, **config),
    )
    client.host = RecordingHost()
    return client


def waiting(low_us: int, high_us: int | None = None) -> SetTimer:
    return SetTimer(RETRY_TIMER, low_us, high_us or low_us)


def thinking(number: int) -> SetTimer:
    return SetTimer(Timer(f"think {number}"), 10, 50)


def asked(leader: NodeId, what: Command) -> Send:
    return Send(leader, Request(what))


def stored(what: Command) -> Write:
    return Write("requests", what.sequence, what)


def invoked(what: Command) -> Traced:
    return Traced("invoke", (what,))


def completed(what: Command, slot: int | None, result: object = None) -> Traced:
    return Traced("complete", (what, "ok", slot, result))


def waited(client: Client, *, periods: int) -> list[Any]:
    """Let periods pass without an answer; return what the last one's end brought."""
    for _ in range(periods - 1):
        client.on_timer(RETRY_TIMER)
    return calls_of(client.on_timer, RETRY_TIMER)
