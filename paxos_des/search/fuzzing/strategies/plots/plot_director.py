"""Plays the plots of one run, and offers their acts what they have in common.

A plot that begins at a cue ends by waiting for a decision, so that its damage can show. Only then,
or a few times during that wait, can a cue begin the next one. *Scripts* are plots that send the
requests themselves. They need no cue, and play in turn.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator
from typing import NamedTuple

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.director import BEGINS_AFTER_US, MessageDirector, StepPlan
from paxos_des.cluster.faults.steps import SendStep
from paxos_des.names import NodeId
from paxos_des.node import Write
from paxos_des.node.runtime.messages import Reply
from paxos_des.scenario.faults import Fault
from paxos_des.search.fuzzing.strategies.plots.bare_quorum import BareQuorum, Link
from paxos_des.search.fuzzing.strategies.plots.clients import ScriptedClients
from paxos_des.search.fuzzing.strategies.plots.cues import Cue, CueKind, Cues
from paxos_des.search.fuzzing.strategies.plots.old_messages import Occasions, OldMessages
from paxos_des.sim.delays import median_us
from paxos_des.sim.events import LearnEvent, RecoveredEvent, SendEvent
from paxos_des.sim.fault_kinds import FaultKind

PLOTS_MAX = 16
"""Enough for about five failovers. Afterwards, the nodes can learn undisturbed."""
SCRIPT_REQUESTS_MIN = 5
"""No script begins with fewer requests left."""
ROUND_TRIP_DELAYS = 3
"""The median delays to allow for a round trip, including a write."""
WHILES_PER_FAULT = 4
"""A *while* is this fraction of the longest fault, and long enough for a heartbeat or two."""
MESSAGES_FIRST_ODDS = 0.75
"""After a pause. Most short waits begin with a message, and most background work with a timer."""

type Wait = Iterator[None]
"""Continues at each `resume`."""
type Act = Callable[["PlotDirector"], Wait | None]
type Plot = tuple[Act, ...]


class CueRow(NamedTuple):
    """What happens at one kind of cue."""

    odds: tuple[int, ...]  # in how many of ten cases a type gets plots; each run draws one value
    plots: tuple[Plot, ...]
    one_in: int = 2  # how rarely such a type begins its first plot. Later ones become rarer
    is_urgent: bool = False  # its cues are rare, so they may cut short any plot that is not urgent
    favours_rare: bool = False  # each cue makes its type less likely, even if it begins no plot


class Repertoire(NamedTuple):
    """The part of a table that one run plays, as far as its scenario allows."""

    rows: dict[CueKind, CueRow]  # each with one value for its odds
    scripts: list[Plot]
    opening: Plot
    interruptions: tuple[int, ...]  # how many plots may be cut short before a decision
    occasions: Occasions
    watched: set[CueKind]  # the cues that its rows and acts need
    least_kept: int  # of a handler's writes, in a crash between them
    may_hide: bool
    lossy: Collection[Link]  # if there are none, partitions hide the nodes
    copied: Collection[Link]


class PlotDirector(MessageDirector):
    """Replaces the rules of a plan with plots."""

    needs_rates = ("drop", "duplicate")

    # As in `Director`.
    __slots__ = (
        "_has_sent_early", "_last_sent_us", "_repertoire", "_servers", "_stops_messages", "cues",
        "env", "old", "quorum", "while_us",
    )  # fmt: skip

    def __init__(self, cluster: Cluster, plan: StepPlan, repertoire: Repertoire) -> None:
        super().__init__(cluster, plan._replace(rules={}, faults=PLOTS_MAX))
        self.env, self.scenario, self.random = cluster.env, cluster.scenario, self._random
        self.injector, self.longest_us, self.lasts_us = (
            self._injector, plan.longest_us, plan.nemesis.lasts_us,
        )  # fmt: skip
        self.trip_us = ROUND_TRIP_DELAYS * median_us(self.scenario.delay)
        self.while_us = self.lasts_us[1] // WHILES_PER_FAULT
        self.quorum = BareQuorum(cluster, self.random, self.broadcasts)
        self.old = OldMessages(self._gate, self.random, repertoire.occasions, repertoire.copied)
        self.cues = Cues(cluster, self.lasts_us[1], repertoire.watched, self._on_cue)
        self.cue = self.last_decision = Cue("decision", "")
        """Acts apply to the node of `cue`, which is their *subject*."""
        self.leader = (self.scenario.names_asked or ("",))[-1]  # the member that has replied last
        self.candidate = ""  # the last node to broadcast a type that it has not sent for a while
        self.suspect = ""  # it stays in the next quorum
        self.secret: object = None  # a slot that only hidden nodes have learned
        self.decisions_due, self.decided_us = 1, -1
        self._repertoire, self._servers = repertoire, frozenset(self._roles.servers)
        self._stops_messages, self._has_sent_early = bool(repertoire.lossy), False
        self._awaited: Callable[[Cue], bool] | None = None
        self._openings = self.random.choice(repertoire.interruptions)  # this many plots may begin
        self._is_acting = True
        self._offered: set[object] = set()  # since the last decision or plot
        self._chosen: dict[object, list[Plot]] = {}  # by type
        self._uses = Counter[object]()
        self._slots: set[object] = set()
        self._last_sent_us: dict[tuple[NodeId, type], int] = {}
        self._script = self._play(repertoire.opening)
        if repertoire.scripts:
            self.clients = ScriptedClients(cluster, self.random, self.quorum, self.resume)
            self.requests, self._script = self.clients.requests, self._play_scripts()
        cluster.choices.messages_first_odds = 1 if repertoire.scripts else MESSAGES_FIRST_ODDS
        cluster.trace.observe(LearnEvent, self._on_learn)
        cluster.trace.observe(RecoveredEvent, self.resume)
        if repertoire.lossy or repertoire.copied or "unsaved" in repertoire.watched:
            self._gate.intercept(self._admits)
        self.env.call_at(plan.from_us, self.resume, None)

    def break_cycles(self) -> None:
        super().break_cycles()
        self.cues.break_cycles()
        del self.env, self.injector, self.quorum, self.old, self.cues, self._script, self._awaited
        if self._repertoire.scripts:
            del self.clients

    # From cues to plots.

    def _play(self, plot: Plot) -> Wait:
        yield from self._act_out(plot)
        self._offered.clear()
        self._is_acting = False
        self._update_wanted()
        yield from self.wait(self.longest_us, self.has_decided)
        if not self.has_decided():  # the protocol may need more nodes than it has declared
            self.hide_only(set())
        self.secret, self._openings = None, 1 + self.random.choice(self._repertoire.interruptions)
        self._update_wanted()
        if not self._left:
            self._stop_at(self.env.now + 2 * self.trip_us)

    def _play_scripts(self) -> Wait:
        for plot in self._repertoire.scripts:
            if self._has_fault_left() and self.clients.requests_left >= SCRIPT_REQUESTS_MIN:
                yield from self._act_out(plot)
        self._stop_at(self.env.now + 2 * self.trip_us)

    def _act_out(self, plot: Plot) -> Wait:
        self._is_acting, self.decisions_due, self._awaited = True, 1, None
        self.quorum.lost_until_us.clear()
        self.old.withhold(None, 0)
        self._update_wanted()
        for act in plot:
            yield from act(self) or ()

    def _update_wanted(self) -> None:
        rows = self._repertoire.rows
        if self._awaited:
            self.cues.wanted = ("proposal", "reminder", "question", "campaign")
        elif self._openings > 0 and not self._is_acting:
            self.cues.wanted = rows
        elif self._is_acting and self.cue.kind in rows and rows[self.cue.kind].is_urgent:
            self.cues.wanted = ()
        else:
            self.cues.wanted = [kind for kind in rows if rows[kind].is_urgent]

    def _on_cue(self, cue: Cue) -> None:
        if self._awaited:
            if self._awaited(cue):
                self.cue, self._awaited = cue, None
                self.resume()
            return
        key, row = (cue.kind, cue.types, cue.node), self._repertoire.rows[cue.kind]
        is_hidden = cue.node in self.quorum.hidden and cue.kind != "campaign"
        is_premature = cue.kind == "novelty" and self.decided_us < 0  # everything is new at first
        if key in self._offered or is_hidden or is_premature or not self._has_fault_left():
            return
        if row.is_urgent and self._is_any_stopped():
            return
        self._offered.add(key)  # each type gets one chance, however frequent it is
        if plot := self._plot_at(cue, row):
            self._count_fault(self.env.now, 0)
            if row.is_urgent:
                self._left += 1
            else:
                self._openings -= 1
            self.cue, self._script = cue, self._play(plot)
            self.resume()

    def _plot_at(self, cue: Cue, row: CueRow) -> Plot:
        """Return the plot that begins at a cue, which may be empty. Deep bugs need the same trick
        several times, so a type keeps two of the plots for the whole run.
        """
        random, key = self.random, (cue.kind, cue.types)
        if cue.kind == "decision":
            return random.choice(row.plots) if random.happens(row.odds[0]) else ()
        if key not in self._chosen:
            is_chosen = random.happens(row.odds[0])
            self._chosen[key] = [random.choice(row.plots) for _ in range(2 if is_chosen else 0)]
        begins = bool(self._chosen[key]) and random.chance(row.one_in + self._uses[key] // 2)
        self._uses[key] += 2 if row.favours_rare else begins
        return random.choice(self._chosen[key]) if begins else ()

    # For the acts.

    def resume(self, _: object = None) -> None:
        if self.env.now >= self._plan.from_us:
            next(self._script, None)

    def wait(self, longest_us: int, until: Callable[[], object] = bool) -> Wait:
        end_us = self.env.now + max(0, longest_us)
        self.env.call_at(end_us, self.resume, None)
        while self.env.now < end_us and not until():
            yield

    def wait_for_step(self, longest_us: int, fits: Callable[[Cue], bool]) -> Wait:
        """Wait until a server sends anything but an answer, and make that step the `cue`."""
        self._awaited = fits
        self._update_wanted()
        yield from self.wait(longest_us, lambda: self._awaited is None)
        self._awaited = None
        self._update_wanted()

    def has_decided(self) -> bool:
        return self.decisions_due <= 0 and self.secret is None

    def take_over(self, hiding: NodeId = "", keeping: NodeId = "") -> None:
        """Change to another bare quorum."""
        self.decisions_due, self.secret = 1, None
        suspect, self.suspect = self.suspect, ""
        if self._repertoire.may_hide:
            self.quorum.change(hiding, keeping or (suspect if suspect != hiding else ""))
            self._separate()

    def hide_only(self, nodes: set[NodeId]) -> None:
        self.decisions_due, self.secret = 1, None
        self.quorum.hide(nodes if self._repertoire.may_hide else set())
        self._separate()

    def _separate(self) -> None:
        self.end_faults("partition", "pause")
        self.old.age()
        hidden, members = tuple(sorted(self.quorum.hidden)), tuple(self.quorum.members)
        if hidden and members and not self._repertoire.lossy:
            apart = Fault(0, "partition", groups=(hidden, members))
            after_us = 0 if self._can_begin_now(apart) else BEGINS_AFTER_US
            self._add(apart, self.env.now + after_us, self.longest_us)

    def stop(self, fault: Fault, duration_us: int) -> bool:
        """Crash or pause a node, if the bound allows that and no other is stopped."""
        if self._is_any_stopped() or not self._may_stop(fault.nodes[0], fault.kind):
            return False
        after_us = 0 if fault.waits_for_write else BEGINS_AFTER_US
        self._add(fault, self.env.now + after_us, duration_us)
        return True

    def _is_any_stopped(self) -> bool:
        for fault in self._faults:
            if fault.at_us + (fault.duration_us or 0) >= self.env.now and fault.rule.stops:
                return True
        return bool(self.injector.recovering)

    def end_faults(self, *kinds: FaultKind) -> None:
        for number, fault in enumerate(self._faults):
            if fault.kind in kinds and fault.at_us + fault.length_us > self.env.now:
                earliest_us = fault.at_us + self.lasts_us[0]
                self.env.call_at(max(self.env.now + 1, earliest_us), self._end, number)

    # What the nodes do.

    def _on_learn(self, event: LearnEvent) -> None:
        is_found = event.slot == self.secret and event.node not in self.quorum.hidden
        if is_found:
            self.secret, self.decisions_due = None, self.decisions_due + 1
        if is_found or event.slot not in self._slots:
            self._slots.add(event.slot)
            self._on_decision(Cue("decision", event.node, slot=event.slot))

    def _on_decision(self, cue: Cue) -> None:
        if cue.node in self.quorum.hidden or cue.node not in self._servers:
            return
        self.decisions_due, self.decided_us = self.decisions_due - 1, self.env.now
        self.last_decision = cue
        self._offered.clear()
        self.resume()
        if self.has_decided() and "decision" in self.cues.wanted:
            self._on_cue(cue)

    def _on_later_write(self, node: NodeId, writes: list[Write]) -> None:
        super()._on_later_write(node, writes)
        if len(writes) > self._repertoire.least_kept:
            self.cues.on_later_write(node, writes)

    def _on_step(self, step: SendStep) -> None:
        super()._on_step(step)
        node, targets, sends = step.node, step.targets, type(step.message)
        if step.is_early:
            self._has_sent_early = True
            self.cues.on_unsaved(node, step.message)
        if sends is Reply:
            self._on_reply(node)
        if not targets or targets[0] not in self._servers or targets == (node,):
            return
        now_us = self.env._now
        quiet_us = now_us - self._last_sent_us.get((node, sends), 0)
        self._last_sent_us[node, sends] = now_us
        kind: CueKind = "answer" if targets == (step.sender,) else "question"
        if sends.__name__ in self.broadcasts:
            kind = "proposal" if step.sender else "reminder"
            if quiet_us > self.while_us:
                kind = self._on_campaign(node) or kind
        self.old.on_step(step, is_answer=kind == "answer")
        if self.cues.sees_all_steps or kind in self.cues.wanted:
            self.cues.on_step(step, kind, quiet_us, is_late=id(step.cause) in self.old.late)

    def _on_reply(self, node: NodeId) -> None:
        if node not in self.quorum.hidden:
            self.leader = node
        if not self._slots:
            self._on_decision(Cue("decision", node))

    def _on_campaign(self, node: NodeId) -> CueKind | None:
        if node in self.quorum.hidden:
            return "campaign"
        self.candidate = node
        if self._repertoire.scripts:
            self.env.call_at(self.env.now, self.resume, None)
        return None

    def _admits(self, envelope: SendEvent, receiver: NodeId) -> bool:
        sender = envelope.node
        if sender == receiver or receiver not in self._servers:
            return True
        if sender not in self._servers:
            return not self._repertoire.scripts or self._admits_request(envelope, receiver)
        is_stopped = self._stops_messages and self.quorum.stops(envelope, receiver)
        if self._has_sent_early and not is_stopped:
            storage = self._cluster.machines[receiver].stable_storage
            if storage is not None and storage.is_overtaken:
                self.cues.on_unsaved(receiver, envelope.message)
        return self.old.admits(envelope, receiver, is_stopped)

    def _admits_request(self, envelope: SendEvent, receiver: NodeId) -> bool:
        link = envelope.node, receiver
        if link in self._repertoire.lossy and self.clients.strays(*link):
            self._gate.keep(envelope, receiver, "lost")
            return False
        return True
