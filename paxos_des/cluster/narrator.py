"""Says what the overrides of a schedule, and the faults of a scenario, do in a run.

`describe` knows only what an override asks for. The run decides the rest: who the primary is, when
a crash that waits for a write happens, and whether a fault or a timer lasts as long as it should.
"""

import re
from bisect import bisect_left, bisect_right, insort
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from math import inf
from operator import attrgetter
from typing import Any, NamedTuple

import msgspec

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.faults.fault_injector import NEMESIS, FaultInjector
from paxos_des.cluster.faults.script import Occurrence
from paxos_des.cluster.overrides import is_loss_rule
from paxos_des.cluster.sent_words import SentWords
from paxos_des.errors import raise_if_from_outside
from paxos_des.names import NodeId
from paxos_des.node import Write
from paxos_des.program_hooks import ProgramWords, program_hooks
from paxos_des.scenario.faults import Fault
from paxos_des.scenario.scenario import Scenario, pluralize
from paxos_des.sim.choices import Choice, ChoiceKey, canonical_json
from paxos_des.sim.describe import (
    describe,
    describe_fault,
    describe_moment,
    describe_operation,
    describe_rule,
    describe_sent,
    describe_timer,
    format_duration,
    stored_item,
)
from paxos_des.sim.events import (
    CONTINUES,
    STOPS,
    DropEvent,
    EmitEvent,
    InvokeEvent,
    NemesisEvent,
    PrimaryEvent,
    RecoverEvent,
    SendEvent,
    TimerEvent,
    TraceEvent,
)
from paxos_des.sim.fault_kinds import LINK_SWITCHES, RULES
from paxos_des.sim.link_words import describe_partition, join_names
from paxos_des.sim.storage import BRIEF_CRASHES, RESTART_US, LostWrite, StableStorage
from paxos_des.sim.trace import observe_all_data
from paxos_des.support.time_limit import TimeIsUp

_LINKS_MAX = 220
"""Characters in which a sentence lists the links of a partition."""
_CHANGES_MAX = 4
"""Length of a list of written items."""
_STATE_AFTER: dict[str, str] = {
    kind: rule.stops for kind, rule in RULES.items() if rule.stops and not rule.repeats
}
_ENDED_BY = {"restart": "down", "resume": "paused", "heal": "failed"}
_ENDING = {state: event for event, state in _ENDED_BY.items()}
_END_OF_LINK = LINK_SWITCHES | {"partition": "heal"}
_ADDED_BY = {"fsync": "disk-latency", "cost": "slow"}


class Words(NamedTuple):
    """A sentence for each override of a run, and for each fault of its scenario."""

    overrides: tuple[str, ...]
    faults: tuple[str, ...]


Observe = Callable[[Cluster, object], object]


def narrate(
    scenario: Scenario, overrides: tuple[Choice, ...], repeat: Callable[[Observe], object] | None
) -> Words:
    """Return the words for a run. `repeat` simulates it, and returns false or raises an exception
    if it was another run. Then, and without `repeat`, the words follow from the scenario alone.
    """
    has_faults = scenario.faults or scenario.has_timed_failures or scenario.failed_order != "index"
    if repeat is not None and (overrides or has_faults):
        narrator = Narrator(scenario)
        try:
            if repeat(lambda cluster, _: narrator.watch(cluster)):
                return narrator.words(overrides)
        except (Exception, TimeIsUp) as error:  # noqa: BLE001 - words must not keep a failure from being saved
            raise_if_from_outside(error)
    return Narrator(scenario).words(overrides)


class _Applied(NamedTuple):
    """A fault as it began."""

    fault: Fault
    at_us: int
    next_event: int  # its index
    primary: NodeId
    is_leading: bool  # that node takes itself for the primary
    places: list[tuple[NodeId, ...]]

    @property
    def due_us(self) -> int | None:
        """When it is to end."""
        fault, duration_us = self.fault, self.fault.duration_us
        if fault.count:
            duration_us = (fault.count - 1) * fault.interval_us + fault.interval_us // 2
        elif fault.rule.restarts:
            duration_us = duration_us or RESTART_US
        return None if duration_us is None else self.at_us + duration_us


class _Span(NamedTuple):
    """A time in which a node is down, paused or failed."""

    start_us: int
    end_us: int | None = None
    end_index: float = inf  # of the event


class SplitCrash(NamedTuple):
    """The writes that survive a crash, and those that it loses."""

    kept: list[Write]
    lost: list[Write]


_RECENT_WRITES = 1_000
"""The writes that the narrator remembers for each node. Far fewer wait for a disk."""


class Narrator:
    """Watches a run, and then describes its overrides and faults. If it has watched none, it says
    what follows from the scenario.
    """

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._cluster: Cluster | None = None
        self._applied: dict[tuple[Fault, int], _Applied] = {}
        self._occurrences: Mapping[Fault, list[Occurrence]] = {}
        self._events = defaultdict[tuple[str, tuple[NodeId, ...]], list[TraceEvent]](list)
        self._spans = defaultdict[tuple[NodeId, str], list[_Span]](list)  # by node and state
        # When the faults that crash a node begin, and when they are to end; both in order.
        self._crashes = defaultdict[NodeId, tuple[list[float], list[float]]](lambda: ([], []))
        self._healed_us: set[int] = set()
        self._leading: set[NodeId] = set()
        self._amounts: dict[tuple[NodeId, str], Any] = {}  # of the last fault of a kind at a node
        self._added_us: dict[ChoiceKey, int] = {}  # by such a fault
        self._sending: list[ChoiceKey] = []  # overrides of the message that is being sent
        self._sent: dict[ChoiceKey, SendEvent] = {}
        self._ended: set[tuple[int, NodeId]] = set()  # messages that were lost with a connection
        self._chosen: set[ChoiceKey] = set()  # overrides of operations
        self._operations: dict[tuple[NodeId, str], object] = {}  # by client and `ChoiceKey.what`
        self._set_us: dict[ChoiceKey, int] = {}
        self._lost = defaultdict[tuple[NodeId, int], list[EmitEvent]](list)  # by node and time
        self.split_crashes: dict[tuple[NodeId, int], SplitCrash] = {}  # likewise
        self._writes = defaultdict[NodeId, deque[tuple[object, Write]]](
            lambda: deque(maxlen=_RECENT_WRITES)
        )  # each with the cause of its handler
        self._torn_us: dict[ChoiceKey, int] = {}
        self._timed: set[NodeId] = set()
        self._fired: set[tuple[NodeId, str, int]] = set()
        self._sent_words = SentWords(())
        self._readable: ProgramWords | None = None
        self._file_changes: dict[ChoiceKey, str | None] = {}  # with which an fsync begins

    def watch(self, cluster: Cluster) -> None:
        self._cluster = cluster
        trace, injector, earlier = cluster.trace, cluster.fault_injector, cluster.choices.on_used

        def on_used(key: ChoiceKey) -> None:
            earlier(key)
            self._on_used(key, cluster.env.now)

        cluster.choices.on_used = on_used
        if cluster.script is not None:
            self._occurrences = cluster.script.occurrences
        if injector is not None:
            injector.on_apply = lambda fault: self._on_apply(fault, injector, trace.events)
        self._readable = program_hooks().wording(cluster)
        if self._readable is None:
            for name, machine in cluster.machines.items():
                if (storage := machine.stable_storage) is not None:
                    storage.on_crash = partial(self._on_crash, name)
                    storage.write_observers += (partial(self._on_write, name, storage),)
            _, overrides = cluster.choices.origin
            self._sent_words = SentWords({one.key.place for one in overrides})
        for kind in (*STOPS, *CONTINUES):
            trace.observe(kind, self._on_fault)
        trace.observe(RecoverEvent, self._on_recover)
        trace.observe(NemesisEvent, self._on_nemesis)
        trace.observe(PrimaryEvent, self._on_primary)
        trace.observe(TimerEvent, self._on_timer)
        trace.observe(InvokeEvent, self._on_invoke)
        trace.observe(DropEvent, self._on_drop)
        trace.observe(LostWrite, lambda entry: self._lost[entry.node, entry.time_us].append(entry))
        observe_all_data(trace.observers, self._on_send)

    def words(self, overrides: tuple[Choice, ...]) -> Words:
        faults = map(self._of_scenario, self._scenario.faults)
        return Words(tuple(map(self.describe, overrides)), (*faults, *self._failed_nodes()))

    def begun_faults(self) -> Iterator[tuple[int, int, set[NodeId]]]:
        """Yield each fault of the scenario that has begun: its number, the index of the next event,
        and the nodes at which the trace may record it.
        """
        if self._cluster is None:
            return
        for number, fault in enumerate(self._cluster.scenario.faults):
            key = next(((it.fault, it.at_us) for it in self._occurrences.get(fault, ())), None)
            if applied := self._applied.get(key or (fault, fault.at_us)):
                nodes = {node for place in applied.places for node in place}
                yield number, applied.next_event, nodes or set(self._cluster.machines) | {"nemesis"}

    def _of_scenario(self, fault: Fault) -> str:
        table, cluster = fault.to_dict(), self._cluster
        if cluster is None or cluster.script is None or not fault.is_scripted:
            return "{}, {}{}".format(describe_moment(table), *self._fault(fault, fault.at_us))
        found = self._occurrences.get(fault, [])
        if len(found) != 1:
            result = "this step does not happen" if fault.trigger else "the run ends before that"
            if found:
                first = f"first at {format_duration(found[0].at_us)} by {found[0].node}"
                result = f"this happens {len(found):,} times, {first}"
            begun = filter(None, (self._applied.get((one.fault, one.at_us)) for one in found))
            lost = (clause for one in begun for clause in self._lost_writes(one, cluster.env.now))
            return f"{describe_moment(table)}, {fault}; {result}{''.join(dict.fromkeys(lost))}"
        (it,) = found
        moment, now = describe_moment(table, it.node), it.fault
        moment += f" (at {format_duration(it.at_us)})" if fault.trigger else ""
        if not it.has_effect:
            why = "no such timer is set" if fault.kind == "timeout" else "this has no effect"
            return f"{moment}, {now}; {why}"
        if it.ended_us is not None:
            applied = self._applied[now, it.at_us]
            result = self._stops(applied, it.ended_us) if now.when != "now" else ""
            result += "".join(self._lost_writes(applied, it.ended_us))
            return f"{moment}, {now} (at {format_duration(it.ended_us)}){result}"
        if fault.kind in ("timeout", "request"):
            return f"{moment}, {now}"
        action, result = self._fault(now, it.at_us)
        is_open = fault.until is not None and fault.duration_us is None and not result
        return f"{moment}, {action}{'; this step does not happen' if is_open else result}"

    def _failed_nodes(self) -> Iterator[str]:
        """Yield what `failed_at`, `failed_for` and `failed_order` do."""
        scenario, cluster = self._scenario, self._cluster
        at_us, names = scenario.failed_at_us, scenario.failed_names
        if scenario.failure_probability:
            names = () if cluster is None else cluster.failed.names
        if not names or not (scenario.has_timed_failures or scenario.failed_order != "index"):
            return
        if cluster is not None or len(scenario.possible_failed) == 1:
            who = join_names(list(names if cluster is None else cluster.failed.names))
        elif scenario.failed_order == "random":
            who = pluralize(len(names), "random node")
        else:
            who = f"the {pluralize(len(names), 'node')} {scenario.failed_order} from the primary"
        is_late = cluster is not None and cluster.env.now < at_us
        result = "; the run ends before that" if is_late else ""
        how_long = f" for {format_duration(for_us)}" if (for_us := scenario.failed_for_us) else ""
        yield f"at {format_duration(at_us)}, fail {who}{how_long}{result}"

    def describe(self, override: Choice) -> str:
        key, sentence = override.key, self._describe(override)
        if change := self._file_changes.get(key):
            sentence = re.sub(r"(fsync of )?files\[\d+\]", lambda _: f"change ({change})", sentence)
        if self._readable is None:
            return self._sent_words.reword(sentence, key)
        return self._readable.reword(sentence, key, self._sent.get(key))

    def _describe(self, override: Choice) -> str:
        key, answer = override.key, override.answer
        if key.kind in ("nemesis", "fault"):
            return self._injection(override)
        if len(key.place) > 1:
            return self._message(override)
        if key in self._chosen and (key.place[0], key.what) in self._operations:
            return describe_operation(key, self._operations[key.place[0], key.what])
        if key in self._set_us and isinstance(answer, int) and not self._scenario.has_clocks:
            due = key.place[0], _name_of(msgspec.json.decode(key.what)), self._set_us[key] + answer
            if due not in self._fired:
                return f"set {describe_timer(key)} to {format_duration(answer)}"
        if key in self._torn_us:
            return describe(override) + self.survivors(key.place[0], self._torn_us[key])
        added_us = self._added_us.get(key)
        added = f"; a fault adds {format_duration(added_us)}" if added_us else ""
        return describe(override) + added

    def time_of(self, override: Choice, fault: Fault) -> int:
        """Return when the fault of an override begins: never before its step of the nemesis."""
        model, step = self._scenario.nemesis, msgspec.json.decode(override.key.what).get("step")
        if model is not None and self._is_left(override.key):
            return model.until_us
        if override.key.kind != "nemesis" or model is None or not isinstance(step, int):
            return fault.at_us
        return max(fault.at_us, model.from_us + step * model.every_us)

    def awaited_crash(self, fault: Fault, at_us: int) -> tuple[int, NodeId] | None:
        """Return when and where a fault that waits for a write first crashes a node, if later."""
        applied = self._applied.get((fault, at_us))
        if self._cluster is None or applied is None:
            return None
        if not fault.waits_for_write or fault.kind not in _STATE_AFTER:
            return None
        end_us = self._cluster.env.now
        spans = ((self._span(node, applied, end_us), node) for (node,) in applied.places)
        later = ((span[0], node) for span, node in spans if span and span[0] > at_us)
        return min(later, default=None)

    def _is_left(self, key: ChoiceKey) -> bool:
        """Return whether a choice is about a fault that the nemesis leaves."""
        model = self._scenario.nemesis
        return model is not None and bool(model.leaves) and key.what.startswith('{"leave"')

    # What the run does.

    def _on_used(self, key: ChoiceKey, now_us: int) -> None:
        if self._readable is not None and key.what.startswith('{"append"'):
            place = msgspec.json.decode(key.what)["append"].get("key")
            self._file_changes[key] = self._readable.change_at(key.place[0], place)
        if len(key.place) > 1:
            self._sending.append(key)
        elif key.kind == "operation":
            self._chosen.add(key)
        elif key.kind == "torn-write":
            self._torn_us[key] = now_us
        elif key.kind == "timer":
            self._set_us[key] = now_us
            self._timed.add(key.place[0])
        elif key.kind in _ADDED_BY and '"send"' not in key.what:
            self._added_us[key] = self._amounts.get((key.place[0], _ADDED_BY[key.kind]), 0)

    def _on_write(self, node: NodeId, storage: StableStorage, write: Write) -> None:
        self._writes[node].append((storage.outbox.cause, write))

    def _on_crash(self, node: NodeId, kept: list[Write], lost: list[Write]) -> None:
        """Note a crash that keeps some writes. The handler of the first lost write may have made
        others that were already durable.
        """
        assert self._cluster is not None, node
        recent = self._writes.pop(node, ())
        if not lost:
            return
        cause = next((cause for cause, write in recent if write is lost[0]), None)
        unsaved = set(map(id, (*kept, *lost)))
        durable = [write for one, write in recent if one is cause and id(write) not in unsaved]
        if durable or kept:
            self.split_crashes[node, self._cluster.env.now] = SplitCrash(durable + kept, lost)

    def survivors(self, node: NodeId, at_us: int) -> str:
        """Return a clause on the writes that a crash keeps, if it loses others."""
        if (crash := self.split_crashes.get((node, at_us))) is None:
            return ""
        kept, lost = map(describe_writes, crash)
        return f"; {node} keeps {kept}, but loses {lost}"

    def _on_send(self, entry: object) -> None:
        if type(entry) is SendEvent:
            self._sent_words.on_send(entry, self._sending)
            self._sent |= dict.fromkeys(self._sending, entry)
            self._sending.clear()

    def _on_invoke(self, entry: InvokeEvent) -> None:
        what = canonical_json({"sequence": entry.command.sequence})
        self._operations[entry.node, what] = entry.command.operation

    def _on_drop(self, entry: DropEvent) -> None:
        if entry.reason in ("reset", "down") and self._scenario.transport == "ordered":
            self._ended.add((entry.message_id, entry.node))

    def _on_timer(self, entry: TimerEvent) -> None:
        if entry.node in self._timed:
            self._fired.add((entry.node, _name_of(entry.timer), entry.time_us))

    def _on_primary(self, entry: PrimaryEvent) -> None:
        (self._leading.add if entry.primary == entry.node else self._leading.discard)(entry.node)

    def _on_fault(self, entry: TraceEvent) -> None:
        node, event = entry.node, entry.event
        self._events[event, (node,)].append(entry)
        if event == "crash":
            self._leading.discard(node)
        if event in _STATE_AFTER:
            self._spans[node, _STATE_AFTER[event]].append(_Span(entry.time_us))
        spans = self._spans[node, "paused" if event == "crash" else _ENDED_BY.get(event, "")]
        if spans and spans[-1].end_us is None:
            spans[-1] = _Span(spans[-1].start_us, entry.time_us, entry.index)

    def _on_recover(self, entry: RecoverEvent) -> None:
        if entry.refused:  # the node stays down
            spans = self._spans[entry.node, "down"]
            spans[-1] = _Span(spans[-1].start_us)

    def _on_nemesis(self, entry: NemesisEvent) -> None:
        place = (entry.node, entry.peer) if entry.peer else (entry.node,)
        self._amounts[entry.node, entry.action] = entry.detail
        action = f"no {entry.action}" if entry.detail in (0, ()) else entry.action
        self._events[action, place].append(entry)
        if action == "healed":
            self._healed_us.add(entry.time_us)

    def _on_apply(self, fault: Fault, injector: FaultInjector, index: int) -> None:
        now_us, primary = injector.env.now, injector.primary
        places = injector.places(fault)
        applied = _Applied(fault, now_us, index, primary, primary in self._leading, places)
        is_new = self._applied.setdefault((fault, now_us), applied) is applied
        for (node,) in places if is_new and _STATE_AFTER.get(fault.kind) == "down" else ():
            starts_us, dues_us = self._crashes[node]
            starts_us.append(now_us)
            insort(dues_us, applied.due_us or inf)

    # Messages.

    def _message(self, override: Choice) -> str:
        key, answer = override.key, override.answer
        sent, is_ordered = self._sent.get(key), self._scenario.transport == "ordered"
        is_ended = sent is not None and (sent.index, key.place[1]) in self._ended
        ended = "; it is lost with its connection" if is_ended else ""
        if is_ordered and key.kind == "drop" and answer:
            retry = format_duration(self._scenario.transport_retry_us)
            resent = "due to be resent" if is_ended else "resent"
            return f"let {describe_sent(key)} be lost once, and {resent} {retry} later{ended}"
        if is_ordered and key.kind in ("duplicate", "duplicate-delay"):
            return f"leave {describe_sent(key)} as it is: ordered links duplicate nothing"
        if key.kind != "delay" or sent is None or is_ended:
            return describe(override) + ended
        took_us = sent.delays_us[sent.to.index(key.place[1])]
        if took_us is None:
            return f"{describe(override)}, after a fault has held it up"
        later = "" if took_us == answer else f"; it arrives only after {format_duration(took_us)}"
        return describe(override) + later

    # Faults.

    def _injection(self, override: Choice) -> str:
        if not str(override.answer).startswith("{"):
            return describe(override)
        fault = Fault.from_text(str(override.answer), "schedule")
        at_us, model = self.time_of(override, fault), self._scenario.nemesis
        action, result = self._fault(fault, at_us)
        if is_loss_rule(override) and self._scenario.transport == "datagram":
            action = describe_rule(fault.to_dict(), fault.duration_us and at_us + fault.duration_us)
        is_at_work = model is not None and (at_us < model.until_us or self._is_left(override.key))
        if override.key.kind == "nemesis" and not is_at_work:
            result = "; this does not happen, because no nemesis is at work then"
        return f"at {format_duration(at_us)}, {action}{result}"

    def _fault(self, fault: Fault, at_us: int) -> tuple[str, str]:
        """Return what a fault is to do, and a further clause if the result is another one."""
        table, applied = fault.to_dict(), self._applied.get((fault, at_us))
        if self._cluster is None:
            return describe_fault(table), ""
        if applied is None:
            injector = self._cluster.fault_injector
            primary = "the primary" if self._leading or injector is None else injector.primary
            return describe_action(table, primary), "; the run ends before that"
        end_us = self._cluster.env.now
        is_stop = fault.kind in _STATE_AFTER
        result = self._stops(applied, end_us) if is_stop else self._other_result(applied)
        if result and fault.when not in BRIEF_CRASHES:
            table.pop("duration", None)
        primary = f"the primary {applied.primary}" if applied.is_leading else applied.primary
        result += "".join(self._lost_writes(applied, end_us))
        if alone := self._isolated(applied):
            is_aimed = alone == applied.primary and "primary" in str(table["partition"])
            cut = f"isolate {primary if is_aimed else alone} from the other nodes"
            return describe_fault(table, cut=cut), result
        return describe_action(table, primary, tuple(applied.places)), result

    def _isolated(self, applied: _Applied) -> NodeId | None:
        """Return the node that a partition cuts off from all other servers, if it does no more."""
        roles, links = self._scenario.roles, set(applied.places)
        if applied.fault.kind != "partition" or not links:
            return None
        found = [node for node in applied.places[0] if all(node in link for link in links)]
        if len(found) != 1:
            return None
        own = {(found[0], other) for other in roles.servers if roles.has_link(found[0], other)}
        return found[0] if links == own | {link[::-1] for link in own} else None

    def _lost_writes(self, applied: _Applied, end_us: int) -> Iterator[str]:
        """Yield which writes the crashes of a fault separate, or lose after a message has left."""
        fault = applied.fault
        for (node,) in applied.places if fault.ends_like in ("crash", "leave") else ():
            times_us = [applied.at_us + one * fault.interval_us for one in range(fault.count or 1)]
            if fault.rule.corrupts:
                times_us = [applied.due_us] if applied.due_us else []
            elif fault.waits_for_write:
                span = self._span(node, applied, end_us)
                times_us = [span[0]] if span else []
            if fault.state == "crash":
                yield from dict.fromkeys(self.survivors(node, at_us) for at_us in times_us)
            for entry in (one for at_us in times_us for one in self._lost[node, at_us]):
                if entry.index >= applied.next_event and fault.state == "crash":
                    lost = entry.what
                    time = f"at {format_duration(entry.time_us)}, " if fault.count else ""
                    yield (
                        f"; {time}{node} loses its write of {join_names(lost.items)}, which its "
                        f"{lost.sent} to {join_names(lost.to)} did not wait for"
                    )

    def _stops(self, applied: _Applied, end_us: int) -> str:
        """Return when nodes were down, paused or failed; empty if it was as the fault says."""
        fault, due_us = applied.fault, applied.due_us
        state, waits = _STATE_AFTER[fault.kind], fault.waits_for_write
        spans: dict[tuple[int, int | None] | None, list[NodeId]] = {}
        for (node,) in applied.places:
            spans.setdefault(self._span(node, applied, end_us), []).append(node)
        expected_us = {due_us, None} if due_us is None or due_us >= end_us else {due_us}
        if not waits and all(span and span[1] in expected_us for span in spans):
            return ""
        clauses = []
        for span, nodes in spans.items():
            who = "it" if len(applied.places) == 1 else join_names(nodes)
            if span is None and waits:
                until = format_duration(min(due_us or end_us, end_us))
                clauses.append(f"; there is no such crash of {join_names(nodes)} up to {until}")
            elif span is None:
                clauses.append(f"; this has no effect on {join_names(nodes)}")
            elif span[0] == span[1]:
                ending, time = _ENDING[state], self._end_in_words(span[0])
                ending += "s" if len(nodes) == 1 else ""
                if waits:
                    crash = "crashes" if len(nodes) == 1 else "crash"
                    clauses.append(f"; {who} {crash} and at once {ending} at {time}")
                else:
                    clauses.append(f"; {who} {ending} at once{self._why_it_ends(span[0])}")
            else:
                is_long = (end_us if span[1] is None else span[1]) - span[0] > RESTART_US
                is_joined = all(self._is_crashed_by_other(one, *span) for one in nodes)
                if is_long and fault.when in BRIEF_CRASHES:  # said to restart it at once
                    who = f"but {'together with another fault, ' if is_joined else ''}{who}"
                elif is_joined and fault.kind == "fsync-fails":  # a `Program` may have gone on
                    who = f"together with another fault, {who}"
                end = "on" if span[1] is None else f"to {self._end_in_words(span[1])}"
                verb = "is" if len(nodes) == 1 else "are"
                clauses.append(f"; {who} {verb} {state} from {format_duration(span[0])} {end}")
        return "".join(clauses)

    def _is_crashed_by_other(self, node: NodeId, start_us: int, end_us: int | None) -> bool:
        starts_us, dues_us = self._crashes[node]
        begun = bisect_right(starts_us, inf if end_us is None else end_us)
        return begun - bisect_left(dues_us, start_us) > 1

    def _span(self, node: NodeId, applied: _Applied, end_us: int) -> tuple[int, int | None] | None:
        """Return from when to when a node is in the state of a fault; None if it is not."""
        spans = self._spans[node, _STATE_AFTER[applied.fault.kind]]
        first = bisect_left(spans, applied.next_event, key=attrgetter("end_index"))
        latest_us = (applied.due_us or end_us) if applied.fault.waits_for_write else applied.at_us
        found = None
        for start_us, until_us, _ in map(spans.__getitem__, range(first, len(spans))):
            if start_us > latest_us:
                break
            found = start_us, until_us
            # A fault that waits goes on after the brief crash of another one.
            is_other = start_us < applied.at_us or (applied.fault.rule.at_write and applied.due_us)
            if not (is_other and until_us in (start_us, start_us + RESTART_US)):
                break
        return found

    def _next_us(self, action: str, place: tuple[NodeId, ...], applied: _Applied) -> float:
        """Return when something first happens at a place after a fault has begun."""
        events = self._events[action, place]
        first = bisect_left(events, applied.next_event, key=attrgetter("index"))
        return events[first].time_us if first < len(events) else inf

    def _other_result(self, applied: _Applied) -> str:
        """Return that a fault which stops no node has no effect, or ends early; or nothing."""
        kind, rule, due_us = applied.fault.kind, applied.fault.rule, applied.due_us
        if kind in ("corrupt", *_ENDED_BY) and not any(
            self._next_us(kind, place, applied) == applied.at_us for place in applied.places
        ):
            return "; this has no effect"
        if due_us is None and not (rule.lasts or kind == "leave"):
            return ""
        ending = _END_OF_LINK.get(kind, f"no {kind}")
        last_us = max((self._next_us(ending, one, applied) for one in applied.places), default=inf)
        end_us = min(last_us, self._next_us("healed", (NEMESIS,), applied))
        if end_us >= (inf if due_us is None else due_us):
            return ""
        what = "the restart is cancelled" if rule.corrupts else "this ends"
        return f"; {what} at {self._end_in_words(int(end_us))}"

    def _end_in_words(self, time_us: int) -> str:
        return format_duration(time_us) + self._why_it_ends(time_us)

    def _why_it_ends(self, time_us: int) -> str:
        return ", when all faults end" if time_us in self._healed_us else ""


def describe_action(table: dict[str, Any], primary: str, links: tuple[Any, ...] = ()) -> str:
    """Return what a fault does. A partition with a name is described by the links that it cuts."""
    shape = table.get("partition")
    if not isinstance(shape, str):
        return describe_fault(table, primary)
    if shape == "primary-alone":
        return describe_fault(table, primary, f"cut {primary} off from all others")
    cut = describe_partition(links)
    if not links or len(cut) > _LINKS_MAX:
        cut = "cut some links"
    return describe_fault(table, primary, f"{cut} ({shape})")


def describe_writes(writes: list[Write]) -> str:
    """Return what some writes change: "its writes of term and log[3] (deleted)"."""
    names = []
    for write in writes:
        for item, key, _, is_deleted in write:
            name = stored_item({"item": item, "key": key})
            names.append(f"{name} (deleted)" if is_deleted else name)
    if len(names) > _CHANGES_MAX:
        names[_CHANGES_MAX - 2 : -1] = [f"{len(names) - _CHANGES_MAX + 1} others"]
    return f"its {'writes' if len(writes) > 1 else 'write'} of {join_names(names)}"


def _name_of(timer: object) -> str:
    """Return a timer as a text that is the same for the trace and for the key of a choice."""
    return canonical_json(sorted(msgspec.to_builtins(timer).items()))
