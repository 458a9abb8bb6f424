"""What a run page has to show at each moment, found in a naive way: all nodes are asked after every
call of the simulation, and all answers are kept.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence

from simpy.core import EmptySchedule, StopSimulation

from paxos_des import simulate
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run
from paxos_des.names import group_of
from paxos_des.paxos.view.paxos_wording import format_ballot
from paxos_des.report.story.recorder import STATUS, Line
from paxos_des.report.telling import tell
from paxos_des.report.value_text import as_json, format_value
from paxos_des.report.view import view_of
from paxos_des.sim.choices import Choice
from paxos_des.sim.machine import Machine

Answers = dict[tuple[str, int | None], tuple[Line, ...]]
"""What each node knows about each slot; None: what does not belong to a slot."""
Table = dict[str, dict[str, str]]
"""By ballot and acceptor: `promise`, or the value of its vote."""

FAULTS = ("fail", "heal", "crash", "restart", "pause", "resume")


class Moments:
    """All moments of a run, simulated again.

    Parameters
    ----------
    slots
        Which slots the nodes are asked about.
    schedule
        The overrides; by default, those of the run.

    Attributes
    ----------
    rows
        The events that the page shows, in order.
    """

    def __init__(
        self, run: Run, slots: Iterable[int], schedule: Sequence[Choice] | None = None
    ) -> None:
        self._view = view_of(run.scenario)
        self._extend = run.extend
        self._slots = (None, *slots)
        self._answers: dict[int, Answers] = {}  # by the number of trace events up to then
        again = simulate(
            run.scenario,
            seed=run.seed,
            schedule=run.overrides if schedule is None else schedule,
            record="trace",
            checks=run.checks,
            extend=self._watch,
        )
        self._trace = list(again.trace)
        self.rows = tell(run, schedule).rows
        self._asked = list(self._answers)
        self._ends = [*(row.entries[0]["index"] for row in self.rows[1:]), max(self._answers)]
        self._is_own = bool(run.scenario.definition.kinds)
        self._constant = self._constant_lines() if self._is_own else frozenset()
        self._quorums = None if self._is_own else run.scenario.quorum_system

    def _watch(self, cluster: Cluster) -> None:
        if self._extend is not None:
            self._extend(cluster)
        for machine in cluster.machines.values():
            machine.trace_each_delivery()
        env = cluster.env

        def run(until: int) -> None:
            env.call_in_order(until, -(2**64), env._end_run, env._runs)
            env._is_running = True  # so that `stop` is noticed
            try:
                while not env.has_stopped:
                    self._ask(cluster)
                    env.step()
            except EmptySchedule, StopSimulation:
                pass
            env._is_running = False
            self._ask(cluster)

        vars(env)["run"] = run

    def _ask(self, cluster: Cluster) -> None:
        recorder = self._view.recorder()  # a new one knows no earlier moment
        recorder._machines = cluster.machines
        self._answers[cluster.trace.events] = {
            (name, slot): lines
            for name, machine in cluster.machines.items()
            for slot in self._slots
            if (lines := _lines_of(machine, slot, recorder))
        }

    def _constant_lines(self) -> frozenset[str]:
        """Return what all nodes of one's own protocol say all the time: the page leaves it out."""
        said = [
            {words for words, _ in lines}
            for answers in self._answers.values()
            for (node, slot), lines in answers.items()
            if slot is None and group_of(node) != "client"
        ]
        return frozenset(set.intersection(*said))

    def lines(self, row: int, node: str, slot: int | None) -> list[str] | None:
        """Return what a node knows after an event. None: one call of the simulation made several
        events, and changed the node's state at one of them.
        """
        if self._ends[row] < self._asked[0]:
            return None  # the nodes have not all started
        while row + 1 < len(self.rows) and self.rows[row + 1].is_lost:
            row += 1  # a message that is lost while the node sends it
        place = bisect_left(self._asked, self._ends[row])
        last = self._asked[place]
        first = last if last == self._ends[row] else self._asked[max(0, place - 1)]
        changes = {entry["node"] for entry in self._trace[first:last] if entry["event"] in FAULTS}
        lines: list[Line] = []
        for about in dict.fromkeys((None, slot)):
            found = self._answers[last].get((node, about), ())
            if node in changes or self._answers[first].get((node, about), ()) != found:
                return None
            lines += found
        return [
            words if value is None else f"{words} {format_value(as_json(value))}"
            for words, value in lines
            if words not in self._constant
        ]

    def table(self, row: int, slot: int | None) -> Table:
        """Return what acceptors have done in a slot up to an event, by ballot; for one's own
        protocol, what nodes have learned, by index. A vote is lost if the acceptor does not find it
        after a crash. The outcome is `chosen` in the ballots in which a majority has voted.
        """
        table: Table = {}
        last: dict[str, list[int]] = {}  # the ballot of each acceptor's last vote
        voters = set()
        for entry in self._trace[: self._ends[row]]:
            node, what, value = entry["node"], entry["event"], entry.get("value")
            if self._is_own:
                if what == "learn":
                    table.setdefault(str(entry["slot"]), {})[node] = str(format_value(value))
            elif what == "truncate" and slot is not None and slot < entry["below"]:
                last.pop(node, None)
            elif what == "recover" and node in last and not entry.get("refused"):
                if [slot, last[node]] not in [vote[:2] for vote in entry.get("votes", ())]:
                    cells = table[format_ballot(last.pop(node))]
                    cells[node] = f"lost: {cells[node]}"
            elif what == "durable" and _is_promise_or_vote(value, slot):
                ballot = format_ballot(value["ballot"])
                cells = table.setdefault(ballot, {})
                cells[node] = "promise"
                if value["type"] == "Voted":
                    last[node] = value["ballot"]
                    cells[node] = str(format_value(value["value"]))
                    voters.add((ballot, node))
                    if self._quorums.is_phase2({name for one, name in voters if one == ballot}):
                        cells["outcome"] = "chosen"
        return table

    def add_lasting_promises(self, table, row, slot):
        """Add the promises for all slots, which the table has with which a page opens."""
        for entry in self._trace[: self._ends[row]]:
            match entry:
                case {
                    "event": "durable",
                    "value": {"type": "Promised", "from_slot": first} as said,
                }:
                    if first is not None and first <= slot:
                        cells = table.setdefault(format_ballot(said["ballot"]), {})
                        cells.setdefault(entry["node"], "promise")


def _is_promise_or_vote(value: object, slot: int | None) -> bool:
    """A snapshot has a slot too, but no ballot."""
    return isinstance(value, dict) and "ballot" in value and value.get("slot", -1) == slot


def _lines_of(machine: Machine, slot: int | None, recorder) -> tuple[Line, ...]:
    status = STATUS[machine.state]
    lines: tuple[Line, ...] = ((status, None),) if status and slot is None else ()
    return lines + recorder.state_of(machine.node, slot) if machine.is_up else lines
