"""Repeats the steps of a counterexample in the simulator, which makes it an ordinary failure."""

from collections.abc import Iterator, Sequence

from paxos_des.cluster.scheduled_run import run_scheduled
from paxos_des.search.exploring.local_states import Input, key_of_data
from paxos_des.search.exploring.moves import NodeStep
from paxos_des.search.exploring.scope import Scope
from paxos_des.search.failures import Failure
from paxos_des.sim.event_kinds import EnabledEvent
from paxos_des.sim.scheduler import Action

EVENTS_PER_STEP = 8
"""At most a handler, a crash, a restart, and their fsyncs."""


def failure_of_steps(
    scope: Scope, steps: Sequence[NodeStep], inputs: Sequence[Input]
) -> Failure | None:
    """Return the failure; None if the simulator cannot take these steps."""
    steps_max = EVENTS_PER_STEP * (
        len(steps) + scope.budget.crashes + len(scope.scenario.node_names)
    )
    script = _Playback(steps, inputs)
    run = run_scheduled(
        scope.scenario, script, scope.checks, steps_max=steps_max, seed=scope.seed, is_scripted=True
    )
    if run.violation is None:
        return None
    return Failure.of(run.scenario, run.schedule(), run.violation.check, {"strategy": "explore"})


def describe_node_step(step: NodeStep, inputs: Sequence[Input]) -> str:
    torn = (f"{_describe_crash(durable)} of its start" for durable in step.torn)
    return "; ".join((_describe_event(step, inputs), *torn))


def _describe_event(step: NodeStep, inputs: Sequence[Input]) -> str:
    if step.is_first_start:
        return f"{step.node} starts"
    if step.input is None:
        return f"{step.node} crashes and restarts"
    node, sender, content = inputs[max(step.input, ~step.input)]
    text = (
        f"{node} gets {content} from {sender}" if sender else f"{node}'s timer {content.name} fires"
    )
    return f"{text}; {_describe_crash(step.durable)} of this step" if step.cost.crashes else text


def _describe_crash(durable: int) -> str:
    few = {0: "no write", 1: "only the first write"}
    return f"it crashes, and keeps {few.get(durable, f'only the first {durable} writes')}"


class _Playback:
    """A scheduler that takes given steps. It ends the run if one is not enabled."""

    def __init__(self, steps: Sequence[NodeStep], inputs: Sequence[Input]) -> None:
        self._events: list[EnabledEvent] = []
        self._copies: set[int] = set()  # the numbers of events that are second copies
        self._choices = self._choose(steps, inputs)

    def next_event(
        self,
        events: list[EnabledEvent],
        may: frozenset[Action],  # noqa: ARG002 - the scope has allowed them
    ) -> tuple[Action, int] | None:
        self._events = events
        action, places = next(self._choices, ("happen", []))
        return (action, places[0]) if places else None

    def _choose(
        self, steps: Sequence[NodeStep], inputs: Sequence[Input]
    ) -> Iterator[tuple[Action, list[int]]]:
        for step in steps:
            if not step.is_first_start:
                yield from self._fsyncs()
            if step.input is not None:
                yield from self._handle(step, inputs[max(step.input, ~step.input)])
            first = (step.durable,) if step.cost.crashes > len(step.torn) else ()
            for durable in first + step.torn:
                for kind in ("fsync", "crash", "restart") if durable else ("crash", "restart"):
                    yield "happen", self._find(kind, step.node)
        yield from self._fsyncs()

    def _handle(self, step: NodeStep, given: Input) -> Iterator[tuple[Action, list[int]]]:
        wanted = given.sender, key_of_data(given.content)

        def matches() -> list[int]:
            places = self._find("deliver" if given.sender else "timer", given.node)
            events = self._events
            return [
                at for at in places if (events[at].peer, key_of_data(events[at].content)) == wanted
            ]

        places = sorted(matches(), key=lambda at: self._events[at].number in self._copies)
        if not step.cost.duplicates:
            yield "happen", places[::-1]  # a copy first: only an original can be duplicated
            return
        known = {event.number for event in self._events}
        yield "double", places
        self._copies.add(min({self._events[at].number for at in matches()} - known, default=-1))

    def _fsyncs(self) -> Iterator[tuple[Action, list[int]]]:
        while places := self._find("fsync"):
            yield "happen", places

    def _find(self, kind: str, node: str | None = None) -> list[int]:
        events = enumerate(self._events)
        return [at for at, event in events if event.kind == kind and node in (None, event.node)]
