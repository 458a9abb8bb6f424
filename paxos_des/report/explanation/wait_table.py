"""The beginning of a stall's report: who waits for what, and the fate of their last messages."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import inf

from paxos_des.names import NodeId, group_of, index_of
from paxos_des.report.explanation.stall import REPEATS_MIN, Stall
from paxos_des.report.explanation.step_words import StepWords
from paxos_des.report.steps.waits import INBOX, ProcessWait
from paxos_des.report.value_text import describe_name
from paxos_des.sim.describe import format_duration
from paxos_des.sim.events import SendEvent

_ROWS_MAX, _MESSAGE_SIZE = 20, 140
_SEPARATE_MAX = 3
"""So many clients, or nodes that reached the same wait at different times, get their own rows."""


def wait_rows(stall: Stall) -> list[Sequence[str]]:
    """Return the headings, the rows of the servers' waits, and those of the waiting clients."""
    groups = defaultdict[tuple[object, ...], list[ProcessWait]](list)
    queuing = {call.node for call in stall.since if call.kept}
    for wait in (it for it in stall.waits if it.process != INBOX or it.node in queuing):
        is_soon = wait.timer_us - stall.end_us < stall.end_us - stall.middle_us
        kind = wait.timer_us == inf, is_soon, _is_looping(wait, stall), stall.harmed.get(wait.node)
        groups[group_of(wait.node), wait.process, wait.line, wait.awaits, kind].append(wait)
    ranked = sorted(groups.values(), key=lambda waits: _rank(waits, stall))
    parts = [part for waits in ranked for part in _split_by_time(waits, stall)]
    ranked = parts if len(parts) <= _ROWS_MAX else ranked
    rows = [_row(waits, stall) for waits in ranked[:_ROWS_MAX]]
    if ranked[_ROWS_MAX:]:
        rows.append((f"… {len(ranked) - _ROWS_MAX:,} more", "", "", "", "", ""))
    title = f"At {format_duration(stall.end_us)}"
    headings = title, "process", "line", "since", "timer", "waits for"
    return rows and [headings, *rows, *_client_rows(stall)]


def _client_rows(stall: Stall) -> Iterator[Sequence[str]]:
    entries = [request.entry for request in stall.pending.values()]
    own = entries if len(entries) <= _SEPARATE_MAX else entries[:1]
    for entry in own:
        since, request = format_duration(entry["time_us"]), describe_name(entry["command"])
        yield entry["node"], "", "", since, "", f"a reply to {request}"
    if others := entries[len(own) :]:
        since = _span([entry["time_us"] for entry in others])
        yield _names([entry["node"] for entry in others]), "", "", since, "", "replies"


def _split_by_time(waits: list[ProcessWait], stall: Stall) -> list[list[ProcessWait]]:
    """Split a few nodes that wait alike by the time since which they do."""
    is_few = len(waits) == len({wait.node for wait in waits}) <= _SEPARATE_MAX
    if not is_few or _is_looping(waits[0], stall):
        return [waits]
    parts = defaultdict[int | None, list[ProcessWait]](list)
    for wait in waits:
        parts[wait.arrivals[-1].at_us if wait.arrivals else None].append(wait)
    return list(parts.values())


def _span(times_us: Sequence[int]) -> str:
    """Return the earliest and the latest of some times, or the time that all of them are."""
    return " to ".join(map(format_duration, sorted({min(times_us), max(times_us)})))


def _rank(waits: list[ProcessWait], stall: Stall) -> tuple[int, ...]:
    """Put unusual waits first, and idle loops last. Among equals, prefer what few nodes do."""
    first = waits[0]
    is_idle = _is_looping(first, stall) and not first.is_starved
    is_at_home = not first.is_task and first.arrivals == first.steps  # it never waits elsewhere
    is_usual = is_at_home or (first.has_ended and first.is_task)
    return is_idle, not first.line, is_usual, len({wait.node for wait in waits})


def _is_looping(wait: ProcessWait, stall: Stall) -> bool:
    return len(wait.arrivals) >= REPEATS_MIN and not stall.is_blocked(wait)


def _row(waits: list[ProcessWait], stall: Stall) -> Sequence[str]:
    first, nodes = waits[0], [wait.node for wait in waits]
    times_us = [wait.arrivals[-1].at_us for wait in waits if wait.arrivals]
    since = _span(times_us) if times_us else ""
    since = "(keeps running)" if _is_looping(first, stall) else since
    timer = "none" if first.steps else ""
    if first.timer_us < inf:
        timer = f"in {_span([int(wait.timer_us) - stall.end_us for wait in waits])}"
    count = f" ({len(nodes):,} in all)" if len(nodes) > len(set(nodes)) else ""
    state = stall.harmed.get(first.node, "crash")
    names = _names(nodes) if state == "crash" else f"{_names(nodes)} ({state})"
    theft = "; an abandoned get() has taken an item" if first.is_starved else ""
    return names, first.process + count, first.line, since, timer, first.awaits + theft


def _names(nodes: Sequence[NodeId]) -> str:
    """Name several nodes, as in `acceptor-0, 2 to 14`."""
    parts: list[str] = []
    known, last_group = set(nodes), None
    for node in sorted(known, key=lambda name: (group_of(name), index_of(name))):
        group, index = group_of(node), index_of(node)
        if {f"{group}-{index - 1}", f"{group}-{index - 2}"} <= known:
            parts[-1] = f" to {index}"
        else:
            parts.append(f", {index if group == last_group else node}")
        last_group = group
    return "".join(parts).removeprefix(", ")


def used_columns(rows: Sequence[Sequence[str]]) -> list[Sequence[str]]:
    """Return the rows without the columns that have only a heading."""
    columns = [column for column in zip(*rows, strict=True) if any(column[1:])]
    return list(zip(*columns, strict=True))


def table_lines(rows: Sequence[Sequence[str]]) -> list[str]:
    rows = used_columns(rows)
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return ["  ".join(map(str.ljust, row, widths)).rstrip() for row in rows]


def exchange_lines(stall: Stall, words: StepWords) -> Iterator[str]:
    """Yield the last or lost message of each blocked process, and what became of each copy."""
    for wait, call, asked in stall.questions:
        last = next(filter(stall.is_lost, asked), asked[-1])
        kind, message = words.kind(last), words.message(last, _MESSAGE_SIZE)
        sender = f"{wait.node}'s {wait.process}" if wait.line else wait.node
        yield f"{sender} last sent {message} in #{call.number}, at {format_duration(call.at_us)}:"
        fates = defaultdict[str, list[NodeId]](list)
        for sent in (one for one in asked if words.kind(one) == kind):
            for node in sent.to:
                fates[_fate(sent, node, words, has_response=True)].append(node)
        yield from (f"  to {_names(nodes)}: {fate}" for fate, nodes in fates.items())


def _fate(sent: SendEvent, node: NodeId, words: StepWords, *, has_response: bool = False) -> str:
    receivers = words.story.origins.receivers(sent.index, node)
    if not receivers:
        return next(iter(words.losses(sent, node)), "still in flight")
    if receivers[0].kept:
        takers = [it for it in words.story.origins.of_node[node] if receivers[0] in it.taken]
        if not takers:
            return "arrives, and stays in the inbox"
        receivers = takers
    if not has_response:
        return "arrives"
    for response in (one for call in receivers for one in call.sent if sent.node in one.to):
        return f"arrives; the response {words.kind(response)}: {_fate(response, sent.node, words)}"
    # A process may respond after a wait. Responses to the sender's other messages do not count.
    for call in words.story.origins.of_node[node]:
        if call.number > receivers[0].number and call.sender != sent.node:
            for later in (one for one in call.sent if sent.node in one.to):
                kind, fate = words.kind(later), _fate(later, sent.node, words)
                return f"arrives; no immediate response; later {kind}: {fate}"
    return "arrives, and gets no response"
