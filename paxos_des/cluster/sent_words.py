"""Names the messages of an own protocol by their content.

The key of a choice has only the numbers and texts of a message. So it tells two Accepts with
different ballots apart by counting them, which says nothing to a reader.
"""

from collections import Counter, deque
from collections.abc import Collection, Iterable

from paxos_des.errors import printable
from paxos_des.names import NodeId, is_of_package
from paxos_des.node.values import fields_of
from paxos_des.node.values.classes import MAPPINGS, SINGLETONS, name_of_singleton
from paxos_des.node.values.encoding import message_fields, message_identity, to_json
from paxos_des.scenario.scenario import pluralize
from paxos_des.sim.choices import ChoiceKey, canonical_json
from paxos_des.sim.describe import describe_field, describe_sent
from paxos_des.sim.events import SendEvent

_FIELD_MAX, _ITEMS_MAX = 32, 4
"""Characters and items of a field that is shown as a whole."""
_COLLECTIONS = (tuple, list, deque, *MAPPINGS, set, frozenset)


class SentWords:
    """Watches some links. Only messages that read the same there are counted."""

    def __init__(self, links: Collection[tuple[NodeId, ...]]) -> None:
        self._links = links
        self._counts: Counter[tuple[tuple[NodeId, ...], str]] = Counter()
        self._named: dict[ChoiceKey, ChoiceKey] = {}

    def on_send(self, entry: SendEvent, overridden: Iterable[ChoiceKey]) -> None:
        links: list[tuple[NodeId, ...]]
        links = [(entry.node, one) for one in entry.to if (entry.node, one) in self._links]
        if not links or is_of_package(type(entry.message)):
            return
        what = _content(entry.message)
        self._counts.update((link, what) for link in links)
        for key in overridden:
            if links.count(key.place) == 1:
                copy = self._counts[key.place, what]
                self._named[key] = ChoiceKey(key.kind, key.place, what, copy)

    def reword(self, sentence: str, key: ChoiceKey) -> str:
        named = self._named.get(key)
        return sentence.replace(describe_sent(key), describe_sent(named)) if named else sentence


def _content(message: object) -> str:
    """Return the identity of a message with those of its other fields that are short."""
    what = message_identity(message)
    for name, part in message_fields(message).items():
        if name not in what and (words := _brief(part)):
            what[name] = words
    return canonical_json(what)


def _brief(value: object) -> str:
    """Return a field if it is short, the size of a longer collection, and else nothing."""
    if isinstance(value, SINGLETONS):
        return str(name_of_singleton(value))
    kind: type = type(value)
    is_plain = fields_of(kind)[0] is None
    items = len(value) if is_plain and isinstance(value, _COLLECTIONS) else 0
    if items <= _ITEMS_MAX and len(words := describe_field(to_json(value))) <= _FIELD_MAX:
        return printable(words)
    return f"({pluralize(items, 'item')})" if items else ""
