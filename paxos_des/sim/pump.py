"""The adversarial message pump: a node gets its messages late, in any order, but each of them."""

from typing import TYPE_CHECKING, Any

from paxos_des.node.values.encoding import message_identity
from paxos_des.sim.choices import canonical_json, probability_threshold, stream_id
from paxos_des.sim.events import SendEvent

if TYPE_CHECKING:
    from paxos_des.sim.machine import Machine


class AdversarialPump:
    """Delays messages without bound and delivers them in any order; loses none.

    It waits up to `wait_us` for a new message. Then it delivers any of the `waiting` messages, by
    default the oldest, or, with the probability `skip`, none. If the node has a method
    `on_nothing`, it is called when no message is delivered.
    """

    def __init__(self, machine: "Machine", *, wait_us: int, skip: float) -> None:
        self._env = machine.env
        self._choices = machine.choices
        self._machine = machine
        self._wait_us = wait_us
        self._skip_below = probability_threshold(skip)
        self._tells_nothing = machine.node.on_nothing is not None
        self.waiting: list[SendEvent] = []
        # The names of waiting messages, as far as they were needed: JSON takes long to make.
        self._names: list[str] = []
        self._idle_at_us = 0
        self._is_armed = False
        self._is_closed = False
        if self._tells_nothing:
            self._wait()

    def put(self, envelope: SendEvent) -> None:
        """Take a new message, and deliver any of those that wait."""
        self.waiting.append(envelope)
        self._deliver_one(envelope)

    def close(self) -> None:
        """Drop all messages, because the node has crashed."""
        self._is_closed = True
        self.waiting.clear()

    def _deliver_one(self, new: SendEvent | None) -> None:
        machine = self._machine
        picked = None if machine.is_idle else self._pick(new)
        if picked is not None:
            machine.handle_late(picked)
        elif self._tells_nothing and not machine.is_idle:
            machine.handle(None)
        if self.waiting or self._tells_nothing:
            self._wait()

    def _pick(self, new: SendEvent | None) -> SendEvent | None:
        if not self.waiting:
            return None
        choices, place = self._choices, (self._machine.name,)
        index: int | None = 0
        if choices.random is not None:
            stream = stream_id("delivery", place)
            count = choices.count(stream)
            index = choices.random.bits(stream, 2 * count + 1) * len(self.waiting) >> 64
            if choices.random.bits(stream, 2 * count) < self._skip_below:
                index = None
        if choices.has_keys(place):
            name = choices.name_next(place, {"after": "idle" if new is None else _identity(new)})
            names = self._unique_names()
            drawn = "nothing" if index is None else names[index]
            possible = (*names, "nothing")
            answer = choices.answer("delivery", place, name, drawn, names[0], possible)
            index = None if answer == "nothing" else names.index(answer)
        if index is None:
            return None
        del self._names[index : index + 1]
        return self.waiting.pop(index)

    def _unique_names(self) -> list[str]:
        """Return a unique name for each waiting message, so that a replay delivers the same one."""
        for envelope in self.waiting[len(self._names) :]:
            self._names.append(canonical_json(_identity(envelope)))
        unique = []
        seen: dict[str, int] = {}
        for name in self._names:
            copy = seen[name] = seen.get(name, 0) + 1
            unique.append(name if copy == 1 else f'{name[:-1]},"copy":{copy}}}')
        return unique

    def _wait(self) -> None:
        """Call `_deliver_one` after `wait_us`, unless a new message comes before."""
        self._idle_at_us = self._env.now + self._wait_us
        if not self._is_armed:
            self._is_armed = True
            self._env.call_at(self._idle_at_us, self._wake, None)

    def _wake(self, _: None) -> None:
        if self._is_closed:
            return
        if self._env.now < self._idle_at_us:
            self._env.call_at(self._idle_at_us, self._wake, None)
            return
        self._is_armed = False
        self._deliver_one(None)


def _identity(envelope: SendEvent) -> dict[str, Any]:
    return {"from": envelope.node, "message": message_identity(envelope.message)}
