"""Counts what a custom protocol has chosen, from the votes and learned values that it reports."""

from collections.abc import Hashable, Iterator

from paxos_des.checks.check import Observers
from paxos_des.checks.chosen import ChosenValues
from paxos_des.checks.voting import Voting
from paxos_des.node.runtime.commands import Command
from paxos_des.node.values import same_value
from paxos_des.sim.events import InvokeEvent, LearnEvent


class ReportedChoices(ChosenValues):
    """A value is chosen when a quorum has reported its votes. Without votes, only the learned
    values are known to be chosen, so the counts are lower bounds.

    A request is chosen if a chosen value contains its `Request` at any depth, or else its client,
    number and operation in a row.
    """

    def __init__(self) -> None:
        super().__init__()
        self._voting: Voting | None = None
        self._requests: dict[tuple[object, object], Command] = {}
        self._lacks_votes_for_slots = self._lacks_votes_for_requests = False

    def follow(self, voting: Voting) -> Observers:
        """Return the observers to add after those of `voting`."""
        self._voting, voting.on_chosen = voting, self._on_quorum
        return {InvokeEvent: self._on_invoke, LearnEvent: self._on_learn}

    @property
    def unknown(self) -> tuple[str, ...]:
        if self._voting is None or not self._voting.acceptors:
            return ("chosen", "choose_us", "chosen_slots")
        # The values may be bare operations, which look like no-ops.
        may_hide_requests = self.slots and self._requests and not self.commands.count
        of_requests = may_hide_requests or self._lacks_votes_for_requests
        unknown = ("chosen", "choose_us") if of_requests else ()
        return (*unknown, "chosen_slots") if self._lacks_votes_for_slots else unknown

    def break_cycles(self) -> None:
        super().break_cycles()
        if self._voting is not None:
            self._voting.on_chosen = None

    def _on_invoke(self, entry: InvokeEvent) -> None:
        self._requests[entry.known_as] = entry.command

    def _on_quorum(self, slot: Hashable, value: object, time_us: int) -> None:
        for command in self._add(slot, value):
            for observer in self.on_chosen:
                observer(command, time_us)

    def _on_learn(self, entry: LearnEvent) -> None:
        assert self._voting is not None
        if entry.slot not in self.chosen and not self._voting.has_all_votes(entry.slot):
            self._lacks_votes_for_slots = True
            self._lacks_votes_for_requests |= bool(self._add(entry.slot, entry.value))

    def _add(self, slot: Hashable, value: object) -> list[Command]:
        """Record a chosen value, and return its requests that were not chosen before."""
        self.chosen.setdefault(slot, value)  # type: ignore[call-overload] # logs have other slots too
        self.slots = len(self.chosen)
        commands = self._commands_in(value)
        return [one for one in commands if self.commands.add(one.client, one.sequence)]

    def _commands_in(self, value: object) -> Iterator[Command]:
        """Yield the requests in a value, as a trace records it."""
        parts, seen = [value], set()
        for part in parts:  # the list grows
            if id(part) in seen:  # as a tree, a value with shared parts can be exponentially large
                continue
            seen.add(id(part))
            if isinstance(part, dict):
                if command := self._request(part.get("client"), part.get("number")):
                    yield command
                else:
                    parts.append(list(part.values()))
            elif isinstance(part, list):
                parts += part
                for client, number, operation in zip(part, part[1:], part[2:], strict=False):
                    command = self._request(client, number)
                    if command and same_value(command.operation, operation):
                        yield command

    def _request(self, client: object, number: object) -> Command | None:
        is_name = isinstance(client, str) and isinstance(number, int)
        return self._requests.get((client, number)) if is_name else None
