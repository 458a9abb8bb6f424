"""A file or folder: what a program reads, and what the disk has."""

import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

FileChange = tuple[Any, ...]
Choose = Callable[[str, str, int, float], int]
"""See `NodeLife.choose`."""

SECTOR_BYTES, PAGE_BYTES = 512, 4096
"""A disk replaces a sector at one stroke. Linux writes the pages of a file in any order.

An overwrite can therefore be torn only at a sector boundary. An append can be torn at any byte.
"""
HOME = "/node"
FILE_MODE, FOLDER_MODE = 0o644, 0o755


@dataclass(eq=False, slots=True)
class Inode:
    """It outlives its name. The number is negative for a real file, which is only read."""

    number: int
    is_folder: bool
    mode: int
    accessed_ns: int
    modified_ns: int
    changed_ns: int
    parent: "Inode | None" = None
    name: str = ""
    is_removed: bool = False
    entries: dict[str, "Inode"] = field(default_factory=dict)
    content: bytearray = field(default_factory=bytearray)
    synced: bytearray = field(default_factory=bytearray)
    unsynced: list[FileChange] = field(default_factory=list)
    failed_fsyncs: int = 0  # in this life of the node

    @classmethod
    def new(cls, number: int, now_ns: int, *, is_folder: bool) -> "Inode":
        mode = FOLDER_MODE if is_folder else FILE_MODE
        return cls(number, is_folder, mode, now_ns, now_ns, now_ns)

    @property
    def path(self) -> str:
        return "/" if self.parent is None else self.parent.path_of(self.name)

    def path_of(self, name: str) -> str:
        return f"/{name}" if self.parent is None else f"{self.parent.path_of(self.name)}/{name}"

    def ancestry(self) -> list["Inode"]:
        """Return it and all folders above it."""
        return [self] if self.parent is None else [self, *self.parent.ancestry()]

    def put(self, name: str, inode: "Inode | None") -> None:
        """Change an entry of a folder."""
        old = self.entries.get(name)
        if old is not None and old.parent is self and old.name == name:
            old.is_removed = True
        if inode is None:
            del self.entries[name]
        else:
            self.entries[name] = inode
            inode.parent, inode.name, inode.is_removed = self, name, False

    def sync(self) -> None:
        for change in self.unsynced:
            edit(self.synced, change)
        self.unsynced.clear()

    def is_synced_outside(self, start: int, end: int) -> bool:
        writes = (change[2:] for change in self.unsynced if change[0] == "write")
        return all(start <= place and place + len(data) <= end for place, data in writes)

    def sync_part(self, start: int, end: int) -> None:
        """Make the size durable, and the writes to a range of bytes."""
        rest: list[FileChange] = []
        for change in self.unsynced:
            if change[0] == "truncate":
                edit(self.synced, change)
                rest = [part for one in rest for part in _within(one, 0, change[2])]
                continue
            for part in _within(change, start, end):
                edit(self.synced, part)
            rest += _within(change, 0, start) + _within(change, end, sys.maxsize)
        self.unsynced = rest

    def fail_sync(self) -> None:
        """Linux marks the pages as clean: they can be read, but no later fsync writes them."""
        self.unsynced = [change for change in self.unsynced if change[0] != "write"]
        self.failed_fsyncs += 1

    def reload(self) -> None:
        """Drop from the cache what will never reach the disk."""
        self.content[:], self.failed_fsyncs = self.synced, 0
        for change in self.unsynced:
            edit(self.content, change)

    def lose_power(self, choose: Choose, torn: float) -> None:
        """Lose the unsynced changes. With the probability `torn`, keep some of them."""
        changes, self.unsynced = self.unsynced, []
        if torn and changes and not any(one.is_removed for one in self.ancestry()):
            self._keep_some(changes, choose, torn)
        self.reload()

    def _keep_some(self, changes: list[FileChange], choose: Choose, torn: float) -> None:
        before, name = bytes(self.synced), from_home(self.path)
        kept = changes[: choose("kept-changes", name, len(changes) + 1, torn / 2)]
        for change in kept:
            edit(self.synced, change)
        if len(kept) < len(changes) and changes[len(kept)][0] == "write":
            kind, number, start, data = changes[len(kept)]
            if start >= len(self.synced):
                size = choose("torn-append", name, len(data), torn)
            else:
                sizes = [0, *range(SECTOR_BYTES - start % SECTOR_BYTES, len(data), SECTOR_BYTES)]
                size = sizes[choose("torn-overwrite", name, len(sizes), torn)]
            if size:
                kept.append((kind, number, start, data[:size]))
                edit(self.synced, kept[-1])
        pages = _overwritten_pages(kept, len(before), len(self.synced))
        if skipped := choose("skipped-page", name, len(pages) + 1, torn / 2):
            page = slice(pages[skipped - 1] * PAGE_BYTES, (pages[skipped - 1] + 1) * PAGE_BYTES)
            self.synced[page] = before[page]


def _within(write: FileChange, start: int, end: int) -> list[FileChange]:
    """Return the part of a write that lies in a range, if it has one."""
    kind, number, place, data = write
    part = data[max(0, start - place) : max(0, end - place)]
    return [(kind, number, max(start, place), part)] if part else []


def _overwritten_pages(changes: list[FileChange], old_size: int, new_size: int) -> list[int]:
    """Return the pages that may keep their old content although others have reached the disk."""
    if any(change[0] != "write" for change in changes):
        return []
    pages = {
        page
        for _, _, start, data in changes
        for page in range(start // PAGE_BYTES, (start + len(data) - 1) // PAGE_BYTES + 1)
    }
    old = (page for page in pages if min((page + 1) * PAGE_BYTES, new_size) <= old_size)
    return sorted(old) if len(pages) > 1 else []


def edit(content: bytearray, change: FileChange) -> tuple[int, int]:
    """Apply a write or a truncation. Return where the new bytes start and end."""
    size, place = len(content), change[2]
    if place > size:
        content += bytes(place - size)
    if change[0] == "truncate":
        del content[place:]
        return size, place
    end = place + len(change[3])
    content[place:end] = change[3]
    return min(size, place), end


def from_home(path: str) -> str:
    """Return a path as a node writes it that stays in its first folder."""
    return path.removeprefix(f"{HOME}/")
