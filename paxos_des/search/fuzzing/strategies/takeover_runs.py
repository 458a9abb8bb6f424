"""The runs of the kind `takeovers`. Most of them also aim at `background_work`.

A mistake in such work often leaves a node's memory right and its disk wrong, until the next write
repairs the disk. So it takes three things to show: an overlap, a restart soon afterwards, and a
quorum that depends on that node.

1. A node that begins a task may pause. It resumes when a chore is due, when messages have piled
   up, or when the others have changed their leader, so that this happens in the middle of the task.
2. A node that writes, sends or learns something during a task may crash. So does a node whose
   leader has changed during one, after the next decision.
3. That node is the witness of the next takeover. After a write, it also has to lead for several
   decisions, because only a client's read shows a wrong checkpoint.
"""

from functools import partial

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.director import BEGINS_AFTER_US, StepPlan, type_of_step
from paxos_des.cluster.faults.steps import SendStep
from paxos_des.names import NodeId, group_of
from paxos_des.scenario.faults import Fault
from paxos_des.search.fuzzing.strategies.background_work import BackgroundWork, NodeWrite
from paxos_des.search.fuzzing.strategies.comebacks import COMEBACK, MESSAGES_FIRST_ODDS
from paxos_des.search.fuzzing.strategies.held_messages import may_lose_and_reorder
from paxos_des.search.fuzzing.strategies.split_writes import may_split_writes
from paxos_des.search.fuzzing.strategies.step_faults import ShortRun, StepFaults
from paxos_des.search.fuzzing.strategies.takeovers import Mishap, TakeoverPlan, Takeovers
from paxos_des.sim.choices import Random
from paxos_des.sim.events import LearnEvent

MENUS: tuple[tuple[Mishap, ...], ...] = (
    ("crash", "split"),
    ("hide", "hide", "witness"),
    ("lose", "lose", "witness", "crash"),
    ("crash", "crash", "hide", "witness", "lose", "split"),
)
"""Each run takes its mishaps from one of these, because one ingredient can mask another."""
PLAIN_ONE_IN = 4
"""How rarely a run ignores background work."""
TASKS_PER_FAULT = 10
"""The longest fault, which is enough for a failover, lasts at least as long as this many tasks."""
AIMS = ("write", "output", "failover")
"""Each run aims at one of the things that may happen during a task."""
OTHER_ITEM_ONE_IN = 3
"""How rarely a run aims at an item that no chore writes. Crashes at the frequent writes of a log
would leave no time for the others."""
LED_DECISIONS = (2, 3, 4)
"""For how many decisions a node leads after it has crashed at a write."""


class BackgroundTakeovers(Takeovers):
    """Adds the cues of background work. In a protocol without tasks, they never occur."""

    def __init__(self, cluster: Cluster, plan: StepPlan, allowed: TakeoverPlan) -> None:
        super().__init__(cluster, plan, allowed)
        longest_task_us = plan.nemesis.lasts_us[1] // TASKS_PER_FAULT
        self._work = BackgroundWork(cluster, longest_task_us, self._on_task, self._on_write)
        self._aim = self._random.choice(AIMS)
        self._is_chosen: dict[str, bool] = {}  # by item
        self._suspect = ""  # it restarts after the next decision
        self._next_leader = ""  # from its crash until it is the witness

    def break_cycles(self) -> None:
        super().break_cycles()
        del self._work

    def _end_takeover(self) -> None:
        super()._end_takeover()
        self._is_protected = False  # no task disturbs this takeover

    # The overlap.

    def _on_task(self, node: NodeId, cue: tuple[str, str]) -> None:
        if self._aim == "failover":
            is_due = self._is_due(cue) and self._may_pause(node) and self._random.chance(2)
            if is_due:
                self._pause(node, self._plan.nemesis.lasts_us[1])
                self._call_witness(node, is_sure=True)
                self._suspect, self._is_protected, self._muted = node, True, []
        # A short pause costs little, so only those cues count at which one is possible.
        elif self._may_pause(node) and self._is_due(cue):
            chores_us = [due_us - self._env.now for due_us in self._work.chores_due_us(node)]
            soon_us = [one for one in chores_us if one <= self._plan.nemesis.lasts_us[1]]
            self._pause(node, self._random.choice(soon_us or [2 * self._trip_us]))

    def _may_pause(self, node: NodeId) -> bool:
        is_allowed = self._allowed.may_pause and not (self._is_protected or node in self._hidden)
        return is_allowed and self._may_crash(node) and self._may_stop(node, "pause")

    def _pause(self, node: NodeId, pause_us: int) -> None:
        shortest_us, longest_us = self._plan.nemesis.lasts_us
        duration_us = min(max(shortest_us, pause_us), longest_us)
        self._add(Fault(0, "pause", (node,)), self._env.now + BEGINS_AFTER_US, duration_us)
        self._cluster.choices.messages_first_odds = MESSAGES_FIRST_ODDS

    # The restart. A process sets its timer at the end of a step, so the cues wait until then.

    def _on_write(self, write: NodeWrite) -> None:
        if self._aim != "write":
            return
        if write.item not in self._is_chosen:
            self._is_chosen[write.item] = self._random.chance(OTHER_ITEM_ONE_IN)
        if write.is_of_chore or self._is_chosen[write.item]:
            self._env.call_at(self._env.now, self._after_write, write)

    def _after_write(self, write: NodeWrite) -> None:
        node = write.node
        outbox, tasks = self._cluster.machines[node].outbox, write.overlaps | self._work.tasks(node)
        if not (outbox and tasks and self._is_due((write.item, tasks))) or self._is_protected:
            return
        # A decision often hides a node just after it has paused for a chore.
        if node in self._hidden and not write.is_of_chore:
            return
        if outbox.is_pending:
            outbox.notify(partial(self._restart_to_lead, node))
        else:
            self._restart_to_lead(node)

    def _on_step(self, step: SendStep) -> None:
        self._work.note_step(step)
        self._on_output(step.node, type_of_step(step))
        super()._on_step(step)

    def _on_learn(self, event: LearnEvent) -> None:
        if event.slot not in self._slots and event.node in self._roles.servers:
            self._on_output(event.node, LearnEvent)
        super()._on_learn(event)

    def _on_output(self, node: NodeId, cue: object) -> None:
        if self._aim == "output" and node not in self._hidden:
            self._env.call_at(self._env.now, self._after_output, (node, cue))

    def _after_output(self, output: tuple[NodeId, object]) -> None:
        node, cue = output
        tasks = self._work.tasks(node)
        if tasks and self._is_due((cue, tasks)) and not self._is_protected:
            self._is_protected = self._restart(node, is_sure=True)

    def _after_last_decision(self, node: NodeId, slot: object) -> None:
        suspect, self._suspect, self._is_protected = self._suspect, "", False
        if not (suspect and self._restart_to_lead(suspect)):
            super()._after_last_decision(node, slot)

    # The takeover.

    def _restart_to_lead(self, node: NodeId) -> bool:
        has_crashed = self._restart(node, is_sure=True)
        if has_crashed:
            self._next_leader, self._is_protected = node, True
        return has_crashed

    def _after_restart(self, node: NodeId, *, is_sure: bool = False) -> None:
        is_protected = self._is_protected
        super()._after_restart(node, is_sure=is_sure)
        self._is_protected = is_protected  # the crash and its takeover belong together
        if node == self._next_leader:
            group = self._cluster.scenario.groups[group_of(node)]
            self._muted = [rival for rival in group if rival != node]
            self._decisions_left = self._random.choice(LED_DECISIONS)
            self._next_leader = ""


def run_takeovers(search: StepFaults, seed: int) -> ShortRun:
    random = Random(seed, "takeovers")
    keys = search.keys(random, COMEBACK, search.stretched_us) | search.variants.even_times
    plan = search.plan(random, COMEBACK, search.stretched_us)
    may_crash, stops_messages = "crash" in search.kinds, may_lose_and_reorder(search.scenario)
    is_allowed = {
        "crash": may_crash,
        "split": may_split_writes(search.scenario),
        "lose": stops_messages,
    }
    mishaps = tuple(mishap for mishap in random.choice(MENUS) if is_allowed.get(mishap, True))
    may_pause = "pause" in search.kinds
    allowed = TakeoverPlan(search.copied, mishaps, may_crash, may_pause, stops_messages)
    director = Takeovers if random.chance(PLAIN_ONE_IN) else BackgroundTakeovers
    direct = partial(director, plan=plan, allowed=allowed)
    return search.run(search.variants.scenario_with(keys), direct, seed)
