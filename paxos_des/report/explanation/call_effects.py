"""Weighs what one call does, and finds the line of code that does the main thing."""

from collections.abc import Iterator
from functools import cached_property
from itertools import dropwhile, filterfalse, takewhile

from paxos_des.report.differences import ABSENT, Update, overlap
from paxos_des.report.explanation.code_lines import CodeLine
from paxos_des.report.explanation.dependencies import has_sender, is_decision
from paxos_des.report.explanation.findings import Findings
from paxos_des.report.explanation.handler_calls import RESTART, HandlerCall
from paxos_des.report.snapshots import parts_of

MAIN = 0.7
"""The least weight of an effect that may get a line of its own."""


class CallEffects:
    """The effects of one of the calls in some findings."""

    def __init__(self, call: HandlerCall, found: Findings) -> None:
        self.call, self.found = call, found
        effects = found.effects.get(call.number, [])
        self._by_line = [one for one in effects if one[1] != "resume"]
        self.resumed = next((line for line, what in effects if what == "resume"), None)

    @cached_property
    def updates(self) -> list[Update]:
        """The changes that are worth showing, the most telling first."""
        call = self.call
        is_leader = call.outputs and call.node not in self.found.story.reader.voters
        odd = [one.update for one in self.found.oddities[call]]
        values = [one.new for one in call.updates if not one.is_stored]

        def is_told(update: Update) -> bool:
            if is_leader and self._is_built_in(update) and not (call.lines and update in odd):
                return True  # the rules of Paxos say it better
            if update.is_stored:
                return any(one in values for one in (update.new, *parts_of(update.new)))
            is_file = update.path[0].startswith("/") and call.kind != RESTART
            return is_file or Update(update.path[1:], update.old, update.new) in call.updates

        return sorted(
            filterfalse(is_told, call.lasting_updates), key=lambda one: -self.weight_of(one)
        )

    def _is_built_in(self, update: Update) -> bool:
        """Whether the correct code of a role of Paxos has made a change."""
        if not self.found.story.reader.voters or self.call.kind == RESTART:
            return False
        line = self._line_of(update)
        return line is None or line.source.startswith("super().")

    def weight_of(self, update: Update) -> float:
        call, found = self.call, self.found
        odd = max((one.weight for one in found.oddities[call] if one.update is update), default=0)
        is_about = found.subject.is_about(update) or found.names.issuperset(update.words)
        is_about |= any(overlap(update.path, one.path) for _, one in self.counted)
        is_cleared = update.new in (ABSENT, None, {}, frozenset()) and (
            call.has_result or bool(self.counted)
        )
        values = update.old, update.new, *parts_of(update.new)
        has_messages = not found.message_types.isdisjoint(map(type, values))
        if not odd and (self._is_built_in(update) or is_cleared or has_messages):
            return 0.2
        return (MAIN if is_about else 0.4) + odd + 0.15 * (id(update) in found.used)

    @cached_property
    def counted(self) -> list[tuple[CodeLine, Update]]:
        """Where a call that decides first notes its answer. It may delete that again."""
        return [
            (line, what)
            for line, what in (self._by_line if is_decision(self.call) else ())
            if isinstance(what, Update) and what.new is not ABSENT and has_sender(self.call, what)
        ]

    @cached_property
    def line(self) -> CodeLine | None:
        return next(filter(None, self._lines()), None)

    def _lines(self) -> Iterator[CodeLine | None]:
        """Yield the lines that raise, make an odd change, decide, and have other effects."""
        call, found = self.call, self.found
        proving = [one for one in call.outputs if one.index in found.evidence]
        for raised in (one.line for one in found.broken if one.check == "no-exceptions"):
            if raised and any(one.event == "error" for one in proving):
                line = CodeLine(raised.file, raised.number, raised.function)
                yield next((one for one in call.lines if str(one) == str(line)), line)
        odd = [one.update for one in found.oddities[call]]
        yield from (self._line_of(one) for one in self.updates if one in odd)
        yield self._deciding_line()
        outputs = {what: line for line, what in reversed(self._by_line) if isinstance(what, str)}
        yield from (outputs.get("reply") for one in proving if one in call.replies)
        yield from (outputs.get("learned") for one in proving if one in call.learned)
        yield from (self._line_of(one) for one in self.updates if self.weight_of(one) >= MAIN)
        yield outputs.get("learned") if call.learned else None
        yield from map(self._line_of, self.updates)
        yield from map(outputs.get, ("reply", "send", "redirect"))
        yield from (one for one in reversed(call.lines) if one.is_test)
        yield from call.lines[-1:]

    def _deciding_line(self) -> CodeLine | None:
        """Return the first line that looks at the answers after the call has added its own. If it
        adds none, return the last condition that holds before it acts.
        """
        lines, adding = self.call.lines, dict(self.counted)
        if adding:
            names = {one.words[-1] for one in adding.values()}
            later = filterfalse(adding.__contains__, dropwhile(lambda it: it not in adding, lines))
            return next((one for one in later if one.is_test or one.words & names), None)
        acting = {line for line, what in self._by_line if what not in ("line", "return")}
        earlier = takewhile(lambda it: it not in acting, lines if is_decision(self.call) else ())
        holding = {one for one in set(lines) if any(one.outcomes_in(lines))}
        tests = [one for one in earlier if one in holding]
        tests = [one for one in tests if one.words.isdisjoint((self.call.kind, "isinstance"))]
        return tests[-1] if tests else None

    def _line_of(self, update: Update) -> CodeLine | None:
        """Return the last line that changes a value; one that only adds to it counts less."""
        found = [
            (not one.is_growth, place, line)
            for place, (line, one) in enumerate(self._by_line)
            if isinstance(one, Update) and overlap(one.path, update.path)
        ]
        return max(found)[2] if found else None
