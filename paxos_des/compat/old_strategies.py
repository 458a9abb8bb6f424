"""The Hypothesis strategies that drew parts of a run."""

from collections.abc import Collection
from typing import Any, NamedTuple

from hypothesis import strategies as st

from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.cluster.run import Run, simulate
from paxos_des.compat import renames
from paxos_des.compat.notices import renamed
from paxos_des.scenario.faults import NEEDS_CLOCK, NEEDS_DISK, Fault
from paxos_des.scenario.nemesis_config import DRAWN
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import Choice
from paxos_des.testing.drawn_scenarios import scenarios
from paxos_des.testing.engine import untimed

Schedule = tuple[Choice, ...]
FaultPlan = tuple[Fault, ...]
Workload = dict[str, Any]

_SEEDS = st.integers(0, 2**32 - 1)
_GROUPS = 64
_WORKLOAD = (
    "values", "clients", "in_flight", "send_to", "replica", "operations", "keys", "arrivals",
    "every_min", "every_max",
)  # fmt: skip


@st.composite
def schedules(
    draw: st.DrawFn, scenario: Scenario, *, max_interventions: int | None = None
) -> Schedule:
    """Draw a part of the schedule of a random run. It may have further losses and faults."""
    faults: Schedule = ()
    if draw(st.booleans()):
        scenario = scenario.replace(drop=scenario.drop or 0.1, duplicate=scenario.duplicate or 0.1)
        kinds = [
            kind
            for kind in DRAWN
            if kind not in NEEDS_CLOCK and (scenario.has_disks or kind not in NEEDS_DISK)
        ]
        plan = draw(fault_plans(scenario, kinds=kinds, max_faults=2))
        faults = tuple(injection(number, one.to_text()) for number, one in enumerate(plan))
    seed, kept = draw(_SEEDS), draw(st.binary(min_size=_GROUPS, max_size=_GROUPS))
    with untimed():
        found = simulate(scenario, seed=seed, schedule=faults, record="nothing", checks=()).schedule
    return tuple(one for at, one in enumerate(found) if kept[at % _GROUPS])[:max_interventions]


@st.composite
def fault_plans(
    draw: st.DrawFn,
    scenario: Scenario,
    *,
    kinds: Collection[str] | None = None,
    max_faults: int = 6,
) -> FaultPlan:
    """Draw some of the faults that a nemesis injects in twice the time of the default run."""
    seed, count = draw(_SEEDS), draw(st.integers(0, max_faults))
    if not count:
        return ()
    with untimed():
        end_us = simulate(scenario, schedule=(), record="nothing").stats.simulated_us
        end_us = min(max(2 * end_us, 10_000), scenario.horizon_us - 1)
        nemesis = {
            "kinds": "all" if kinds is None else [renames.FAULTS.get(one, one) for one in kinds],
            "every": f"{max(1000, end_us // (count + 1))}us",
            "lasts": [f"{end_us // 40 + 1}us", f"{end_us}us"],
            "until": f"{end_us}us",
        }
        stormy = scenario.replace(
            nemesis=nemesis, stop_when="horizon", horizon_us=end_us + 1, liveness_deadline=None
        )
        found = simulate(stormy, seed=seed, record="nothing", checks=()).schedule
    texts = [str(one.answer) for one in found if one.key.kind == "nemesis"]
    return tuple(Fault.from_text(text, "fault") for text in texts if text.startswith("{"))[:count]


def _keys_of(scenario: Scenario, names: Collection[str]) -> dict[str, Any]:
    keys = scenario.to_dict()
    return {name: keys[renames.KEYS.get(name, name)] for name in names}


def workloads(*, values_max: int = 12) -> st.SearchStrategy[Workload]:
    drawn = scenarios(requests=st.integers(1, values_max))
    return drawn.map(lambda scenario: _keys_of(scenario, _WORKLOAD))


def networks() -> st.SearchStrategy[dict[str, Any]]:
    names = ("delay", "drop", "duplicate", "pump", "pump_wait")
    return scenarios().map(lambda scenario: _keys_of(scenario, names))


def without_maximums(fixed: dict[str, Any]) -> dict[str, Any]:
    """Return the arguments of `scenarios`, with strategies in place of the maximums."""
    found = dict(fixed)
    for key in ("acceptors", "leaders"):
        if f"{key}_max" in found:
            renamed(f"{key}_max=N", f"{key}=st.integers(1, N)")
            found[key] = st.integers(1, found.pop(f"{key}_max"))
    return found


class DrawnCase(NamedTuple):
    """The arguments of `simulate`."""

    scenario: Scenario
    seed: int | None
    schedule: Schedule

    def run(self) -> Run:
        return simulate(self.scenario, seed=self.seed, schedule=self.schedule)


def drawn_cases(
    scenario: Scenario | st.SearchStrategy[Scenario] | None, max_interventions: int | None = None
) -> st.SearchStrategy[DrawnCase]:
    def cases(one: Scenario) -> st.SearchStrategy[DrawnCase]:
        drawn = schedules(one, max_interventions=max_interventions)
        seeded = _SEEDS.map(lambda seed: DrawnCase(one, seed, ()))
        return drawn.map(lambda schedule: DrawnCase(one, None, schedule)) | seeded

    renamed("runs()", "runs(scenarios()), which draws finished runs")
    if isinstance(scenario, Scenario):
        return cases(scenario)
    return (scenarios() if scenario is None else scenario).flatmap(cases)
