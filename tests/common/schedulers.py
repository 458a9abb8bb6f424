"""Schedulers for tests of controlled scheduling."""

from paxos_des.sim.choices import Random
from paxos_des.sim.event_kinds import EnabledEvent, EventKind
from paxos_des.sim.scheduler import Action

Step = tuple[Action, EventKind, int]
"""What to do, the kind of event, and its place among the enabled events of this kind."""


class RandomScheduler:
    """Chooses any event; crashes, losses and duplicates are rare."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed, "at random")

    def next_event(self, events: list[EnabledEvent], may: frozenset[Action]) -> tuple[Action, int]:
        place = self.random.randrange(len(events))
        while events[place].kind == "crash" and not self.random.chance(20):
            if all(event.kind == "crash" for event in events):
                break
            place = self.random.randrange(len(events))
        if events[place].kind == "deliver":
            for action in ("lose", "double"):
                if action in may and self.random.chance(10):
                    return action, place
        return "happen", place


class InOrderScheduler:
    """Delivers the oldest message; lets other events happen only if no message is left."""

    def next_event(self, events: list[EnabledEvent], _: frozenset[Action]) -> tuple[Action, int]:
        places = [place for place, event in enumerate(events) if event.kind == "deliver"]
        return "happen", places[0] if places else 0


class StepsScheduler:
    """Makes the given steps, then ends the run; records the enabled events before each step."""

    def __init__(self, *steps: Step) -> None:
        self.steps = list(steps)
        self.enabled: list[list[EnabledEvent]] = []
        self.may: frozenset[Action] = frozenset()

    def next_event(
        self, events: list[EnabledEvent], may: frozenset[Action]
    ) -> tuple[Action, int] | None:
        self.enabled.append(list(events))
        self.may = may
        if not self.steps:
            return None
        action, kind, which = self.steps.pop(0)
        return action, [place for place, event in enumerate(events) if event.kind == kind][which]
