"""The causal core: its size, that no event can be removed from it, and when there is none."""

import json
from collections import Counter
from collections.abc import Sequence
from functools import cache
from itertools import count, islice
from pathlib import Path

import pytest
from sizes import sized

from paxos_des.cluster.run import simulate
from paxos_des.cluster.scheduled_run import schedulable
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.failures import Failure
from paxos_des.search.shrinking.causal_core import CausalCoreSearch, Core, causal_core
from paxos_des.search.shrinking.event_script import EventName, ScriptedScheduler, causal_past
from paxos_des.search.shrinking.executed_events import executed_events
from paxos_des.sim.event_kinds import EnabledEvent
from paxos_des.sim.trace import Trace

BROKEN = Scenario.named("duel").replace(protocol="accept-below-promise")
SIZES = {"chosen-once": 14, "agreement": 18}


@cache
def failures(check: str, size: int) -> tuple[Failure, ...]:
    """Return the first failing runs, each as its own seed has it."""
    runs = (simulate(BROKEN, seed=seed, checks=(check,), record="nothing") for seed in count())
    failing = (run for run in runs if run.first_violation is not None)
    found = (Failure.of(BROKEN, run.schedule, check) for run in islice(failing, size))
    return tuple(failure for failure in found if failure is not None)


def violates(failure: Failure, events: Sequence[EventName]) -> bool:
    """Return whether a script violates a failure's check."""
    search = CausalCoreSearch(schedulable(failure.scenario), failure, 1)
    return search.replay_script(events) is not None


def is_minimal(failure: Failure, core: Core) -> bool:
    """Return whether no single event can be removed from a core."""
    fewer = (core[:place] + core[place + 1 :] for place in range(len(core)))
    return violates(failure, core) and not any(violates(failure, events) for events in fewer)


def test_a_core_has_the_smallest_known_size_and_no_event_can_be_removed() -> None:
    for check, size in SIZES.items():
        for place, failure in enumerate(failures(check, 4)):
            core = causal_core(failure)

            assert len(core) == size, (check, place)
            if place == 0:
                assert core == causal_core(failure)
                assert is_minimal(failure, core), check


def test_each_of_two_ballots_needs_a_request_and_two_of_each_message() -> None:
    core = causal_core(failures("chosen-once", 1)[0])

    assert Counter(event.type for event in core) == {
        "Request": 2, "Prepare": 4, "Promise": 4, "Accept": 4,
    }  # fmt: skip
    assert all(event.kind == "deliver" for event in core)


def test_failure_files_name_events_as_traces_do() -> None:
    dicts = [event.to_dict() for event in causal_core(failures("chosen-once", 1)[0])]

    assert json.loads(json.dumps(dicts)) == dicts
    prepare = next(one for one in dicts if one["message"]["type"] == "Prepare")
    assert prepare | {"node": "", "peer": "", "says": "", "message": {}} == {
        "event": "deliver", "node": "", "peer": "", "message": {}, "copy": 1, "says": "",
    }  # fmt: skip
    ballot = tuple(prepare["message"]["ballot"])
    said = (
        f"{prepare['node']} receives the Prepare of slot 0, ballot {ballot} from {prepare['peer']}"
    )
    assert prepare["says"] == said


def test_events_have_a_description() -> None:
    accept = EventName("deliver", "acceptor-0", "leader-1", "Accept", '{"type":"Accept","slot":4}')
    resend = '{"name":"resend","slot":3}'
    for event, says in (
        (EventName("crash", "acceptor-0"), "acceptor-0 crashes"),
        (EventName("restart", "acceptor-0"), "acceptor-0 restarts"),
        (EventName("timer", "leader-0", type="resend", what=resend),
         "leader-0's timer resend of slot 3 fires"),
        (EventName("timer", "leader-0", type="beat", what='{"name":"beat"}'),
         "leader-0's timer beat fires"),
        (EventName("fsync", "acceptor-0", what='{"append":{"item":"votes","key":1}}'),
         "acceptor-0 completes the fsync of votes[1]"),
        (accept._replace(copy=2),
         "acceptor-0 receives the Accept of slot 4 from leader-1 (equal message number 2)"),
        (accept._replace(again=1),
         "acceptor-0 receives a duplicate of the Accept of slot 4 from leader-1"),
    ):  # fmt: skip
        assert event.description == event.to_dict()["says"] == says


def test_a_core_is_returned_if_the_budget_is_exhausted() -> None:
    failure = failures("agreement", 1)[0]
    core = causal_core(failure, runs_max=5)

    assert violates(failure, core)
    assert len(core) > SIZES["agreement"]


def test_there_is_no_core_without_a_violation_under_controlled_scheduling() -> None:
    failure = failures("agreement", 1)[0]
    lease = Scenario.named("everything").replace(protocol="accept-below-promise")
    refused = Failure(
        scenario=lease, check="agreement", message="", time_us=0, schedule=(), digest=""
    )
    harmless = Failure(
        scenario=failure.scenario, check="agreement", message="", time_us=0, schedule=(), digest=""
    )

    assert causal_core(refused) == causal_core(harmless) == ()


def test_executed_events_include_crashes_and_fsyncs() -> None:
    scenario = Scenario.named("crashes").replace(requests=6)
    schedule = simulate(scenario, seed=3, record="nothing").schedule
    failure = Failure(
        scenario=scenario, check="agreement", message="", time_us=0, schedule=schedule, digest=""
    )

    kinds = {event.kind for event in executed_events(failure)}

    assert kinds == {"deliver", "timer", "fsync", "crash", "restart"}


def test_executed_events_include_duplicates() -> None:
    events = [event for failure in failures("agreement", 4) for event in executed_events(failure)]

    doubles = sum(event.action == "double" for event in events)
    assert doubles == sum(event.again for event in events) > 0


def test_the_causal_past_follows_nodes_and_messages() -> None:
    def event(number: int, node: str, parent: int) -> EnabledEvent:
        return EnabledEvent(number, "deliver", node, "", None, parent)

    events = [event(1, "a", -1), event(3, "b", -1), event(5, "c", 1), event(7, "a", -1),
              event(9, "c", 3), event(11, "d", 7)]  # fmt: skip

    assert causal_past(events, [2]) == [0, 2]
    assert causal_past(events, [4]) == [0, 1, 2, 4]
    assert causal_past(events, [5]) == [0, 3, 5]


def test_a_missing_message_is_replaced_by_the_most_similar_one() -> None:
    """Otherwise, the events before a second ballot could not be removed."""
    failure = failures("chosen-once", 1)[0]
    core = causal_core(failure)
    later = [
        event._replace(what=event.what.replace('"ballot":[1,', '"ballot":[7,'))
        if event.type == "Accept"
        else event
        for event in core
    ]

    assert later != list(core)
    assert violates(failure, later)


def test_a_second_ballot_is_replaced_by_the_first_one_of_another_leader() -> None:
    """leader-0's second ballot overwrites what leader-1's has chosen, and no single event can be
    removed. But leader-1's first ballot overwrites what leader-0's has chosen, too, in 18 events.
    """
    scenario = Scenario.named("duel").replace(protocol="ignores-accepted-values")
    run = simulate(scenario, seed=73, checks=("agreement",), record="nothing")
    failure = Failure.of(scenario, run.schedule, "agreement")
    assert failure is not None

    core = causal_core(failure)

    assert len(core) == 18
    assert {event.kind for event in core} == {"deliver"}


def test_attempts_before_a_leaders_last_one_are_removed_at_once() -> None:
    """A duplicate Promise violated agreement in a third ballot, in 24 events of which none could be
    removed. Two first ballots are enough.
    """
    mutant = MUTANTS["counts-promises-not-acceptors"]
    scenario, check = mutant.scenario, mutant.check
    runs = (simulate(scenario, seed=seed, checks=(check,), record="nothing") for seed in count())
    run = next(run for run in runs if run.first_violation is not None)
    failure = Failure.of(scenario, run.schedule, check)
    assert failure is not None

    core = causal_core(failure)

    assert is_minimal(failure, core)
    assert len(core) == 17
    assert {event.kind for event in core} == {"deliver"}


def test_a_script_skips_events_that_cannot_happen() -> None:
    script = ScriptedScheduler(
        [EventName("crash", "acceptor-0"), EventName("timer", "b", "", "x", "{}")], Trace("nothing")
    )

    assert script.next_event([EnabledEvent(1, "timer", "a", "", None, -1)] * 0, frozenset()) is None


@pytest.mark.quality
def test_nearly_all_failing_seeds_have_the_smallest_core() -> None:
    seeds = sized(ci=20, full=200)
    for check, size in SIZES.items():
        sizes = [len(causal_core(failure)) for failure in failures(check, seeds)]

        assert sizes.count(size) >= seeds * 19 // 20, check


def test_an_fsync_that_a_crash_interrupted_may_have_written_its_data() -> None:
    """With controlled scheduling, an fsync either completes or writes nothing."""
    files = Path(__file__).parents[1] / "failures" / "schedules"
    failure = Failure.load(files / "answers-before-fsync-cut-short.json")

    core = causal_core(failure)

    assert is_minimal(failure, core)
    assert any(event.kind == "fsync" for event in core)
