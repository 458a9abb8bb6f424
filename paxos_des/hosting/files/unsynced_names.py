"""The changes of folders that a loss of power can undo.

Each is kept or lost as a whole, and independently of the others, unless it needs one of them.
Directory entries that predate the node's last restart always survive.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from paxos_des.hosting.files.inodes import Choose, Inode

Entry = tuple[Inode, str]
"""A folder, and a name in it."""


@dataclass(eq=False, slots=True)
class _NameChange:
    words: str
    before: list[tuple[Inode, str, Inode | None]]
    needs: list["_NameChange"]
    is_synced: bool = False
    is_lost: bool = False


class UnsyncedNames:
    """`probability` is that of losing each change."""

    def __init__(self, probability: float) -> None:
        self._probability = probability
        self._changes: list[_NameChange] = []
        self._last: dict[Entry, _NameChange] = {}
        self._by_folder: dict[Inode, list[_NameChange]] = {}

    def add(self, words: str, entries: Sequence[Entry]) -> None:
        """Note that entries are about to change. For a rename, the target comes first."""
        before = [(folder, name, folder.entries.get(name)) for folder, name in entries]
        needed, (target, _, replaced) = list(entries), before[0]
        if target is not entries[-1][0]:  # a file must not move to a folder that is lost
            needed += [(one.parent, one.name) for one in target.ancestry() if one.parent]
        needs = [self._last[entry] for entry in needed if entry in self._last]
        if replaced is not None:  # a folder is removed only when it is empty
            needs += self._by_folder.get(replaced, ())
        self._changes.append(change := _NameChange(words, before, needs))
        for entry in entries:
            self._last[entry] = change
            self._by_folder.setdefault(entry[0], []).append(change)

    def sync(self, folder: Inode) -> None:
        waiting = self._by_folder.pop(folder, [])
        while waiting:
            change = waiting.pop()
            waiting += change.needs
            change.is_synced, change.needs = True, []

    def sync_all(self) -> None:
        self._changes, self._last, self._by_folder = [], {}, {}

    def lose_power(self, choose: Choose) -> None:
        for change in self._changes:
            change.is_lost = not change.is_synced and (
                any(one.is_lost for one in change.needs)
                or choose("lost-name", change.words, 2, self._probability) == 1
            )
        for change in reversed(self._changes):
            for folder, name, inode in change.before if change.is_lost else ():
                folder.put(name, inode)
