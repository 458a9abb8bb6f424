"""The files of a node and their changes in words, for reports."""

from collections.abc import Iterator

from paxos_des.hosting.files.inodes import FileChange, Inode
from paxos_des.hosting.network.payloads import content_in_words

_READ_MAX = 4096
"""The content of a larger file is not shown."""
_TEMPLATES = {
    "fsync": "fsync {path}",
    "failed-fsync": "fsync {path}, which fails",
    "msync": "flush the bytes from {1:,} up to {2:,} of {path}",
    "create": "create {0}",
    "mkdir": "create the folder {0}",
    "remove": "remove {0}",
    "rename": "rename {0} to {1}",
    "sync": "sync all files",
}


def name_and_size(inode: Inode) -> tuple[str, int]:
    return inode.path + " (removed)" * inode.is_removed, len(inode.content)


def change_in_words(change: FileChange, path: str = "", size: int = 0) -> str:
    """Describe a change. One of an open file needs its `name_and_size` before the change."""
    match change:
        case "write", _, start, data:
            what, content = _bytes(len(data)), content_in_words(bytes(data))
            if start == size:
                return f"append {what} to {path}: {content}"
            return f"write {what} to {path} at offset {start:,}: {content}"
        case "commit", _, _, parts, synced, statements:
            what = _bytes(sum(len(data) for _, data in parts)) + ("" if synced else ", not synced")
            if statements:
                return f"commit to {path} ({what}): {statements}"
            return f"write pages of SQLite to {path} ({what})"
        case "truncate", _, length:
            return f"{'extend' if length > size else 'truncate'} {path} to {_bytes(length)}"
    kind, *details = change
    return _TEMPLATES.get(kind, f"{kind} {{path}}").format(*details, path=path)


def files_in_words(folder: Inode) -> Iterator[tuple[str, str]]:
    """Yield the path of each file below a folder, with its size and the start of its content."""
    for _, inode in sorted(folder.entries.items()):
        if inode.is_folder:
            yield from files_in_words(inode)
            continue
        size, synced = len(inode.content), len(inode.synced)
        words = _bytes(size)
        if inode.content != inode.synced:
            is_longer = synced and inode.content.startswith(inode.synced)
            words += f", the last {size - synced:,} not synced" if is_longer else ", not synced"
        content = f": {content_in_words(bytes(inode.content))}" if 0 < size <= _READ_MAX else ""
        yield inode.path, words + content


def _bytes(size: int) -> str:
    return f"{size:,} byte{'s' * (size != 1)}"
