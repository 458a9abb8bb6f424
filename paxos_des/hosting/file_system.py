"""The files of a node, as the functions of `os` show them.

Each change is one record on the node's disk, and later output waits for it. So a crash leaves the
files and messages of a process that was killed between two calls. A loss of power also resets the
content of each file to that of its last fsync.
"""

# ruff: noqa: ANN401, ARG002 - the signatures are those of `os`

import errno
import os
import posixpath
import stat
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from paxos_des.hosting.gaps import gap, os_error, outside_node

FileChange = tuple[Any, ...]
_SYNCHRONOUS = getattr(os, "O_SYNC", 0) | getattr(os, "O_DSYNC", 0)
_DIRECTORY = getattr(os, "O_DIRECTORY", 0)
_SYSTEM_FOLDERS = ("/dev/", "/proc/", "/sys/")
TEMPORARY = "/tmp"  # noqa: S108 - it is simulated


@dataclass(eq=False, slots=True)
class Inode:
    """A file or a folder. It outlives its name."""

    number: int
    is_folder: bool
    content: bytearray = field(default_factory=bytearray)
    synced: bytes = b""


@dataclass(slots=True)
class Descriptor:
    """An open file."""

    inode: Inode
    path: str
    flags: int
    position: int = 0

    @property
    def can_read(self) -> bool:
        return not self.flags & os.O_WRONLY

    @property
    def can_write(self) -> bool:
        return bool(self.flags & (os.O_WRONLY | os.O_RDWR))


class FileSystem:
    """The result of earlier changes. It passes new ones to `record`."""

    def __init__(
        self,
        changes: Iterable[FileChange],
        record: Callable[[FileChange], None],
        numbers: Iterator[int],
    ) -> None:
        self._record, self._numbers = record, numbers
        self._inodes: list[Inode] = []
        self._paths: dict[str, Inode] = {}
        self._open: dict[int, Descriptor] = {}
        self._folder = "/node"
        self.maps: list[Any] = []  # see `MappedFile`
        for change in (("mkdir", "/"), ("mkdir", TEMPORARY), ("mkdir", self._folder), *changes):
            self._apply(change)

    def change(self, *change: Any) -> None:
        self._apply(change)
        self._record(change)

    def _apply(self, change: FileChange) -> None:  # noqa: C901 - one case for each change
        paths, inodes = self._paths, self._inodes
        match change:
            case "write", number, start, data:
                content = inodes[number].content
                content += bytes(max(0, start - len(content)))
                content[start : start + len(data)] = data
                for mapped in self.maps:
                    mapped.refresh(inodes[number], start, start + len(data))
            case "truncate", number, size:
                content = inodes[number].content
                before = len(content)
                content[size:] = bytes(max(0, size - before))
                for mapped in self.maps:
                    mapped.refresh(inodes[number], before, size)
            case "fsync", number:
                inodes[number].synced = bytes(inodes[number].content)
            case ("create" | "mkdir") as kind, path:
                paths[path] = Inode(len(inodes), is_folder=kind == "mkdir")
                inodes.append(paths[path])
            case "remove", path:
                del paths[path]
            case "rename", old, new:
                for path in [one for one in paths if f"{one}/".startswith(f"{old}/")]:
                    paths[new + path.removeprefix(old)] = paths.pop(path)
            case ("power-loss",):
                for inode in inodes:
                    inode.content[:] = inode.synced

    def _resolve(self, path: Any, folder: int | None = None) -> str:
        """Return the absolute form of a path whose folder exists."""
        if isinstance(path, int):
            return self.descriptor(path).path
        start = self._folder if folder is None else self.descriptor(folder).path
        text = os.fsdecode(path)
        if (full := f"{start}/{text}") in self._paths and text:
            return full
        full = "/" + posixpath.normpath(posixpath.join(start, text)).lstrip("/")
        if full in self._paths and text:
            return full
        if full.startswith(_SYSTEM_FOLDERS):
            gap(f"the real file {full}")
        known = parent = posixpath.dirname(full)
        while known not in self._paths:
            known = posixpath.dirname(known)
        if not self._paths[known].is_folder:
            raise os_error(errno.ENOTDIR, text)
        if known != parent or not text:
            raise os_error(errno.ENOENT, text)
        return full

    def _find(self, path: Any, folder: int | None = None, *, is_folder: bool | None = None) -> str:
        full = self._resolve(path, folder)
        if full not in self._paths:
            raise os_error(errno.ENOENT, os.fspath(path))
        if is_folder not in (None, self._paths[full].is_folder):
            raise os_error(errno.ENOTDIR if is_folder else errno.EISDIR, path)
        return full

    def descriptor(self, number: Any) -> Descriptor:
        number = number if isinstance(number, int) else number.fileno()
        if number not in self._open:
            if number in (0, 1, 2) or outside_node(os.path.exists, number):
                gap(f"the file descriptor {number}")
            raise os_error(errno.EBADF)
        return self._open[number]

    # Names.

    def stat(self, path: Any, *, dir_fd: int | None = None, **_: Any) -> os.stat_result:
        is_open = isinstance(path, int)
        inode = self.descriptor(path).inode if is_open else self._paths[self._find(path, dir_fd)]
        mode = stat.S_IFDIR | 0o755 if inode.is_folder else stat.S_IFREG | 0o644
        further = {"st_atime_ns": 0, "st_mtime_ns": 0, "st_ctime_ns": 0, "st_blksize": 4096}
        fields = mode, inode.number + 1, 1, 1, 0, 0, len(inode.content), 0, 0, 0
        return os.stat_result(fields, further)

    def access(self, path: Any, mode: int, **options: Any) -> bool:
        try:
            return self.stat(path, **options).st_mode >> 6 & mode == mode
        except OSError:
            return False

    def chmod(self, path: Any, *_: Any, **options: Any) -> None:
        """Only require that the file exists: it has neither permissions nor times."""
        self.stat(path, **options)

    def getcwd(self) -> str:
        return self._folder

    def chdir(self, path: Any) -> None:
        self._folder = self._find(path, is_folder=True)

    def listdir(self, path: Any = ".") -> list[str]:
        full = self._find(path, is_folder=True)
        parts = map(posixpath.split, self._paths)
        return [name for folder, name in parts if folder == full and name]

    def mkdir(self, path: Any, mode: int = 0, *, dir_fd: int | None = None) -> None:
        full = self._resolve(path, dir_fd)
        if full in self._paths:
            raise os_error(errno.EEXIST, path)
        self.change("mkdir", full)

    def rmdir(self, path: Any, *, dir_fd: int | None = None) -> None:
        full = self._find(path, dir_fd, is_folder=True)
        if full == "/" or self.listdir(full):
            raise os_error(errno.ENOTEMPTY, path)
        self.change("remove", full)

    def remove(self, path: Any, *, dir_fd: int | None = None) -> None:
        self.change("remove", self._find(path, dir_fd, is_folder=False))

    def rename(self, src: Any, dst: Any, *, src_dir_fd: Any = None, dst_dir_fd: Any = None) -> None:
        self._resolve(src, src_dir_fd)  # Linux looks for both folders first
        new, old = self._resolve(dst, dst_dir_fd), self._find(src, src_dir_fd)
        if new.startswith(f"{old}/"):
            raise os_error(errno.EINVAL, src)
        if old.startswith(f"{new}/"):
            raise os_error(errno.ENOTEMPTY, src)
        if new != old and new in self._paths:
            is_folder = self._paths[old].is_folder
            self._find(new, is_folder=is_folder)
            if is_folder and self.listdir(new):
                raise os_error(errno.ENOTEMPTY, src)
        self.change("rename", old, new)

    # Descriptors.

    def open(self, path: Any, flags: int, mode: int = 0, *, dir_fd: int | None = None) -> int:
        try:
            full = (self._resolve if flags & os.O_CREAT else self._find)(path, dir_fd)
        except FileNotFoundError:
            _refuse_real_file(os.fsdecode(path))
            raise
        if full not in self._paths:
            self.change("create", full)
        elif flags & os.O_CREAT and flags & os.O_EXCL:
            raise os_error(errno.EEXIST, path)
        opened = Descriptor(self._paths[full], full, flags)
        if opened.can_write or flags & _DIRECTORY:
            self._find(full, is_folder=not opened.can_write)
        if flags & os.O_TRUNC and opened.inode.content:
            self.change("truncate", opened.inode.number, 0)
        self._open[number := next(self._numbers)] = opened
        return number

    def close(self, fd: int) -> None:
        self.descriptor(fd)
        del self._open[fd]

    def pread(self, fd: int, size: int, start: int) -> bytes:
        opened = self.descriptor(fd)
        if opened.inode.is_folder or not opened.can_read:
            raise os_error(errno.EISDIR if opened.can_read else errno.EBADF)
        return bytes(opened.inode.content[start : start + size])

    def read(self, fd: int, size: int) -> bytes:
        opened = self.descriptor(fd)
        data = self.pread(fd, size, opened.position)
        opened.position += len(data)
        return data

    def pwrite(self, fd: int, data: Any, start: int) -> int:
        opened, data = self.descriptor(fd), bytes(memoryview(data))
        if not opened.can_write:
            raise os_error(errno.EBADF)
        if data:
            self.change("write", opened.inode.number, start, data)
        if opened.flags & _SYNCHRONOUS:
            self.fsync(fd)
        return len(data)

    def write(self, fd: int, data: Any) -> int:
        opened = self.descriptor(fd)
        if opened.flags & os.O_APPEND and len(data):
            opened.position = len(opened.inode.content)
        size = self.pwrite(fd, data, opened.position)
        opened.position += size
        return size

    def lseek(self, fd: int, offset: int, whence: int) -> int:
        opened = self.descriptor(fd)
        position = offset + (0, opened.position, len(opened.inode.content))[whence]
        if position < 0:
            raise os_error(errno.EINVAL)
        opened.position = position
        return position

    def truncate(self, path: Any, length: int) -> None:
        if length < 0 or (isinstance(path, int) and not self.descriptor(path).can_write):
            raise os_error(errno.EINVAL)
        if not isinstance(path, int):
            self._find(path, is_folder=False)
        self.change("truncate", self.stat(path).st_ino - 1, length)

    def fsync(self, fd: Any) -> None:
        self.change("fsync", self.descriptor(fd).inode.number)

    def sendfile(self, *_: Any) -> int:
        """Fail as some file systems do. `shutil` then reads and writes."""
        raise os_error(errno.EINVAL)

    lstat = fstat = stat
    utime = fchmod = chmod
    unlink, replace, ftruncate, fdatasync = remove, rename, truncate, fsync


def _refuse_real_file(path: str) -> None:
    """Refuse a file that the library would find outside the simulator, such as its settings."""
    if posixpath.isabs(path) and outside_node(os.path.isfile, path):
        gap(f"the real file {path}")
