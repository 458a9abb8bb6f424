"""Follows an order in several ways, and says where the current code departs from it."""

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass
from itertools import islice, pairwise
from typing import NamedTuple

from msgspec.structs import replace

from paxos_des.checks.check import Violation
from paxos_des.scenario.scenario import Scenario
from paxos_des.search.step_order.following import Followed, Way, follow
from paxos_des.search.step_order.saved_steps import Output, SavedStep, StepOrder
from paxos_des.search.step_order.setting import Setting
from paxos_des.sim.choices import Choice

PACES = (0, 1, 0.5, 2)
"""First, each step comes as soon as it can. Then it takes these multiples of its saved time."""
LAX_PACES = (1, 3)
"""A step may have to wait for a node's clock, for example until a longer lease has expired."""
SHIFTED_PACE = 1.05
"""It changes every timestamp, but hardly any decision that depends on a clock."""
SLOWEST_MAX = 8
"""This many messages are tried with their longest delay, each in a run of its own."""
GAP_MAX_US = 1_000_000
"""A longer time without a step, such as a pause of all nodes, does not make the ending longer."""

IsBug = Callable[[Violation | None], bool]


@dataclass(frozen=True, slots=True)
class OrderEvidence:
    """What the current code does with the saved steps, if they may take any time."""

    steps: int
    followed: int  # before the first one that it handles differently
    difference: str | None  # that step, and how it differs
    needs_other_timing: bool  # the bug is still there

    def describe(self) -> str:
        if self.needs_other_timing:
            return (
                "Only timing prevents the bug in these runs: the saved steps still lead to it if "
                "timers or messages are later than the scenario allows"
            )
        if self.difference is None:
            return f"All {self.steps:,} saved steps send and learn the same as before"
        return (
            f"Of {self.steps:,} saved steps, the code handles the first {self.followed:,} as "
            f"before; then, {self.difference}"
        )


def schedules_of(
    setting: Setting, order: StepOrder, spare: Collection[SavedStep] = ()
) -> Iterator[tuple[Scenario, tuple[Choice, ...]]]:
    """Yield different runs that take the steps of an order as far as they can. Each continues for a
    while, because the damage may be done but not yet seen.
    """
    times_us = [0, *(step.at_us for step in order.steps)]
    gaps_us = (min(later - earlier, GAP_MAX_US) for earlier, later in pairwise(times_us))
    ending_us = sum(gaps_us) // 2 + 1
    seen = set()
    for followed in _follow_each_way(setting, order, spare):
        if followed.schedule not in seen:
            seen.add(followed.schedule)
            horizon_us = followed.end_us + (1 if followed.violation else ending_us)
            yield setting.followed.derive(horizon_us=horizon_us), followed.schedule


def _follow_each_way(
    setting: Setting, order: StepOrder, spare: Collection[SavedStep]
) -> Iterator[Followed]:
    way, has_added_types = Way(is_lax=setting.has_any_timing, spare=spare), False
    for pace in PACES:
        followed = follow(setting, order, way._replace(pace=pace))
        has_added_types |= followed.has_added_types
        yield followed
    if has_added_types:  # they may have crossed a partition of the saved run
        yield follow(setting, order, way._replace(loses_added=True))
    if spare:  # few steps are left, and one late message may be enough, as with a lease
        messages = (step for step in order.steps if step.kind == "message" and step not in spare)
        for step in islice(messages, SLOWEST_MAX):
            yield follow(setting, order, way._replace(pace=1, slowest=step))


class LaxRun(NamedTuple):
    """A run in which anything may be late, and what it shows."""

    pace: float
    followed: Followed
    evidence: OrderEvidence


def follow_laxly(setting: Setting, order: StepOrder, is_bug: IsBug) -> LaxRun:
    """Return a lax run that has the bug, or else the one that follows the order furthest."""
    runs = []
    for pace in LAX_PACES:
        followed = follow(setting, order, Way(is_lax=True, pace=pace))
        runs.append(LaxRun(pace, followed, _evidence_of(order, followed, is_bug)))
        if runs[-1].evidence.needs_other_timing:
            return runs[-1]
    return max(runs, key=lambda run: run.evidence.followed)


def without_timed_outputs(setting: Setting, order: StepOrder) -> StepOrder:
    """Return an order without what depends on the times of its steps, such as the timestamp in a
    message. With the code that has just recorded it, nothing else can differ.
    """
    for pace in (1, SHIFTED_PACE):
        made = follow(setting, order, Way(is_lax=True, pace=pace)).outputs
        steps = [_with_outputs_among(step, made.get(step, [])) for step in order.steps]
        order = replace(order, steps=steps)
    return order


def _with_outputs_among(step: SavedStep, made: list[Output]) -> SavedStep:
    outputs = []
    for output in step.outputs:
        if output in made:
            outputs.append(output)
        elif any(_is_alike(output, other) for other in made):
            outputs.append(replace(output, content=None))
    return replace(step, outputs=list(dict.fromkeys(outputs)))


def _evidence_of(order: StepOrder, lax: Followed, is_bug: IsBug) -> OrderEvidence:
    size, has_bug = len(order.steps), is_bug(lax.violation)
    for number, step in enumerate(order.steps):
        if step in lax.missed:
            return OrderEvidence(size, number, f"this step no longer happens: {step}", has_bug)
        if step not in lax.outputs:  # a violation has ended the run
            return OrderEvidence(size, number, None, has_bug)
        if change := _change_of(step, lax.outputs[step]):
            return OrderEvidence(size, number, f"{step}, and {change}", has_bug)
    return OrderEvidence(size, size, None, has_bug)


def _change_of(step: SavedStep, made: list[Output]) -> str | None:
    """Describe the first saved output of a step that it no longer makes."""
    for output in step.outputs:
        alike = [other for other in made if _is_alike(output, other)]
        if not alike:
            return f"no longer {output.verb} {output.name}"
        if output.content is not None and output not in alike:
            what = "another value for" if output.verb == "learns" else "a different"
            return f"{output.verb} {what} {output.name}"
    return None


def _is_alike(output: Output, other: Output) -> bool:
    return (output.verb, output.name) == (other.verb, other.name)


def spare_steps(
    setting: Setting,
    order: StepOrder,
    lax: LaxRun,
    is_bug: IsBug,
    may_spend: Callable[[int], bool],
) -> set[SavedStep]:
    """Return steps without which a lax run gets the same messages, and still has the bug.
    `may_spend` is told the events of each run, and says whether to make another.
    """
    spare = {step for step in lax.followed.missed if not step.is_of_fault}
    tolerated = set(lax.followed.changed)
    causes: set[tuple[str, int]] = set()  # the node and time at which a needed message is sent
    for step in reversed(order.steps):
        if not (step.is_of_fault or step in spare or (step.node, step.at_us) in causes):
            way = Way(is_lax=True, pace=lax.pace, spare=spare | {step}, tolerated=tolerated)
            without = follow(setting, order, way)
            if is_bug(without.violation):
                spare.add(step)
            if not may_spend(without.events):
                break
        if step.kind == "message" and step not in spare:
            causes.add((step.peer, step.sent_us))
    return spare
