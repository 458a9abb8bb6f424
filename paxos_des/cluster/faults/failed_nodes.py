"""The nodes that `failed_nodes` and the like fail in one run.

With `failed_order = "random"` and a fixed seed, raising the number of failures keeps the same
failed nodes and adds more.
"""

from paxos_des.cluster.faults.fault_injector import FaultInjector
from paxos_des.names import NodeId
from paxos_des.scenario.protocol.topology import Names
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import ChoiceKey, ChoiceSource, probability_threshold, stream_id
from paxos_des.sim.events import HealEvent, PrimaryEvent

_BY_CHANCE = '{"by":"chance"}'


class FailedNodes:
    """Picks them by `failed_order`. `names` may depend on the first primary until they fail."""

    def __init__(self, scenario: Scenario, choices: ChoiceSource) -> None:
        self._scenario = scenario
        self.names = scenario.failed_names
        self.first_primary: NodeId | None = None  # of the run, if `note` observes it
        self.centre = scenario.failed_centre
        if scenario.failed_order == "random":
            drawn = {
                name for group in scenario.failed_groups for name in _draw(*group, choices=choices)
            }
            self.names = tuple(name for name in scenario.roles.servers if name in drawn)
        self._by_chance = _draw_by_chance(scenario, choices) if scenario.failure_probability else ()
        self.names = self._with_chance(self.names)
        self._is_due = bool(scenario.failed_at_us)
        self.revived_us: dict[NodeId, int] = {}  # when each came back early: see `note_heal`

    @property
    def possible(self) -> tuple[Names, ...]:
        """What `names` may be in the end, as far as that is known before the run."""
        scenario = self._scenario
        if scenario.failed_order == "random":
            return (self.names,)
        return tuple(map(self._with_chance, scenario.possible_failed))

    def note(self, entry: PrimaryEvent) -> None:
        if self.first_primary is None and entry.primary in self._scenario.leader_names:
            self.first_primary = entry.primary
            if self._is_due:
                self.centre = entry.primary
                self.names = self._with_chance(self._scenario.failed_around(entry.primary))

    def note_heal(self, event: HealEvent) -> None:
        """Record a node that comes back while the scenario's keys say that it is failed."""
        until_us = self._scenario.failed_until_us
        is_early = until_us is None or event.time_us < until_us
        if is_early and not self._is_due and event.node in self.names:
            self.revived_us.setdefault(event.node, event.time_us)

    def schedule(self, scenario: Scenario, injector: FaultInjector) -> None:
        """Fail them at the final times of a scenario, which a warm start has shifted."""
        self._scenario = scenario
        injector.env.call_at(scenario.failed_at_us, self._fail, injector)

    def _fail(self, injector: FaultInjector) -> None:
        """Fail them after the start. As a fault, that outlasts another `fail` with a duration."""
        self._is_due = False
        for name in self.names:
            injector.apply(self._scenario.failure_of(name), is_of_scenario=True)

    def _with_chance(self, names: Names) -> Names:
        if not self._by_chance:
            return names
        failed = {*names, *self._by_chance}
        return tuple(name for name in self._scenario.roles.servers if name in failed)


def keys_that_fail_nodes(scenario: Scenario) -> list[str]:
    keys = ("failed_nodes", *scenario.definition.failed_keys, "failure_probability")
    return [key for key in keys if getattr(scenario, key) != scenario.fields[key].default]


def _draw_by_chance(scenario: Scenario, choices: ChoiceSource) -> Names:
    """Return the nodes that `failure_probability` fails; by default, without a seed, none."""
    random = choices.random or choices.operations
    threshold = probability_threshold(scenario.failure_probability)

    def fails(name: NodeId) -> bool:
        stream = stream_id("failed", (name,), "chance")
        drawn = random is not None and random.bits(stream, 0) < threshold
        return bool(choices.resolve(ChoiceKey("failed", (name,), _BY_CHANCE, 1), drawn, False))  # noqa: FBT003

    return tuple(filter(fails, scenario.roles.voters))


def _draw(group: Names, count: int, choices: ChoiceSource) -> Names:
    """Choose `count` nodes of a group: first those that the schedule names, then by the seed, or
    else by their index. With the same seed, a larger count adds nodes to those of a smaller one.
    """
    # A scheduled run has no `random`. It draws what no order of events decides.
    random, overrides = choices.random or choices.operations, choices.origin[1]
    wanted = {
        one.key.place[0]: one.answer
        for one in overrides
        if one.key.kind == "failed" and one.key.what != _BY_CHANCE
    }

    def rank(name: NodeId) -> tuple[int, int]:
        bits = 0 if random is None else random.bits(stream_id("failed", (name,)), 0)
        return (0 if name not in wanted else -1 if wanted[name] else 1), bits

    found = tuple(sorted(group, key=rank)[:count])
    for name in group:
        fails = name in found
        default = fails and random is None and name not in wanted
        choices.resolve(ChoiceKey("failed", (name,), "{}", 1), fails, default, among=(fails,))
    return found
