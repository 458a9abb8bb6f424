"""Drawn calls give the same results and errors on simulated files and in a real folder."""

# These calls of files are the subject.
# ruff: noqa: PTH101, PTH103, PTH104, PTH109, PTH110, PTH112, PTH116, PTH121, PTH123, PTH208, S311
# ruff: noqa: SIM115

import mmap
import os
import shutil
import stat
import sys
import tempfile
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random

import pytest
from programs import results_of
from sizes import sized

fcntl = pytest.importorskip("fcntl", reason="it is Unix's")
pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the errors are those of Linux")

NAMES = "a a a b b d d d/a d/d d/d/a e e/a a/b d/../b x/../a a/../b ./a d//a a/ d/ x/ . d/. d/.."
PATHS = [*NAMES.split(), "", "n" * 256]
MODES = ["rb", "wb", "ab", "xb", "r+b", "w+b", "a+b", "rw", "r", "w", "a+"]
FLAGS = ["O_CREAT", "O_CREAT", "O_EXCL", "O_TRUNC", "O_APPEND", "O_SYNC", "O_NOFOLLOW"]


def outcome(call):
    try:
        return call()
    except OSError as error:
        named = [one for one in (error.filename, error.filename2) if not isinstance(one, int)]
        return type(error).__name__, error.errno, [*filter(None, named)]
    except (ValueError, TypeError) as error:
        return type(error).__name__


def status(found):
    """Return what all file systems agree on. Only times that `utime` has set are below 100."""
    is_file, times = stat.S_ISREG(found.st_mode), (found.st_mtime_ns, found.st_mtime, found[8])
    return found.st_mode, is_file and (found.st_size, found.st_nlink), times[1] < 100 and times


class Caller:
    """It draws arguments, and keeps what is open."""

    def __init__(self, seed):
        self.random, self.top = Random(seed), os.open(".", os.O_RDONLY)
        self.files = [open("a", "w+b")]
        self.numbers = [os.open("a", os.O_RDWR, 0o600)]
        self.folders = [self.top]

    def path(self):
        return self.random.choice([str, str, os.fsencode])(self.random.choice(PATHS))

    def file(self):
        return self.random.choice(self.files[-3:])

    def number(self):
        return self.random.choice(self.numbers[-3:])

    def folder(self):
        return self.random.choice([None, None, *self.folders[-2:]])

    def size(self):
        return self.random.randrange(-2, 30)

    def data(self):
        return self.random.choice([b"", b"x", b"some\nlines\n", b"0123456789" * 2])

    def open_number(self):
        flags = self.random.choice([os.O_RDONLY, os.O_WRONLY, os.O_RDWR])
        for name in self.random.sample(FLAGS, self.random.randrange(3)):
            flags |= getattr(os, name)
        mode = self.random.choice([0o600, 0o666, 0o777])
        number = os.open(self.path(), flags, mode, dir_fd=self.folder())
        (self.folders if os.path.isdir(number) else self.numbers).append(number)

    def close_number(self):
        if len(self.numbers) > 1:
            os.close(self.numbers.pop(self.random.randrange(-2, 0)))

    def open_file(self):
        mode = self.random.choice(MODES)
        self.files.append(file := open(self.path(), mode, self.random.choice([0, 16])))
        return file.mode, file.name, file.tell()

    def scan(self):
        with os.scandir(self.path()) as entries:
            return sorted((one.name, one.path, one.is_dir(), status(one.stat())) for one in entries)

    def set_times(self):
        try:
            os.utime(self.path(), self.random.choice([None, (1, 2), (1.5, 2.1), (1,)]))
        except OSError as error:
            return error.errno  # only newer versions of Python name the file

    def rename(self):
        old, new = self.path(), self.path()
        call = partial(os.rename, old, new, src_dir_fd=self.folder(), dst_dir_fd=self.folder())
        has_slash = any(os.fsdecode(one).endswith("/") for one in (old, new))
        # If there are two reasons to fail, versions of Linux differ in which they find first.
        return outcome(call) is None if has_slash else call()

    def map(self):
        with mmap.mmap(self.number(), 0) as mapped:
            mapped[-1] = 33
            mapped.flush()
            return mapped[:]

    def calls(self):
        path, file, number, size, data = self.path, self.file, self.number, self.size, self.data
        choice, folder = self.random.choice, self.folder
        locks = [fcntl.LOCK_SH | fcntl.LOCK_NB, fcntl.LOCK_EX | fcntl.LOCK_NB, fcntl.LOCK_UN, 0]
        return [
            *[self.open_number, self.open_file] * 3,
            self.close_number,
            self.scan,
            self.map,
            lambda: file().write(choice([data(), data(), "text"])),
            lambda: file().read(size()),
            lambda: file().readline(),
            lambda: file().seek(size(), choice(range(3))),
            lambda: file().truncate(size()),
            lambda: file().flush(),
            lambda: file().close(),
            lambda: os.fsync(file()),
            lambda: os.fdatasync(choice([number(), self.folders[-1]])),
            lambda: self.numbers.append(os.dup(number())),
            lambda: os.write(number(), data()),
            lambda: os.writev(number(), [data(), data()]),
            lambda: os.pwrite(number(), data(), size()),
            lambda: os.read(choice([number(), number(), self.folders[-1]]), 1 + abs(size())),
            lambda: os.pread(number(), abs(size()), size()),
            lambda: os.lseek(number(), size(), choice(range(3))),
            lambda: os.ftruncate(number(), size()),
            lambda: os.posix_fallocate(number(), size(), size()),
            lambda: status(os.fstat(number()))[:2],
            *[lambda: fcntl.flock(number(), choice(locks))] * 3,
            lambda: fcntl.lockf(number(), choice(locks), size(), size(), choice(range(3))),
            lambda: os.truncate(path(), size()),
            *[self.rename] * 4,
            lambda: os.remove(path(), dir_fd=folder()),
            *[lambda: os.mkdir(path(), choice([0o700, 0o777]), dir_fd=folder())] * 3,
            lambda: os.makedirs(path(), exist_ok=choice([False, True])),
            *[lambda: os.rmdir(path(), dir_fd=folder())] * 2,
            lambda: sorted(os.listdir(path())),
            lambda: sorted(os.listdir(self.folders[-1])),
            lambda: status(os.stat(path(), dir_fd=folder()))[:2],
            lambda: os.access(path(), choice([os.F_OK, os.R_OK | os.W_OK, os.X_OK])),
            lambda: os.chmod(path(), choice([0o700, 0o751])),
            lambda: os.umask(choice([0o022, 0o077])),
            self.set_times,
            lambda: os.utime(number(), ns=(5, 1_999_999_999)),
            lambda: os.path.samefile(path(), path()),
            lambda: shutil.copy2(path(), path()),
            lambda: Path(os.fsdecode(path())).read_bytes(),
            lambda: sorted((top, sorted(names)) for top, _, names in os.walk(".")),
        ]

    def close(self):
        for file in self.files:
            with suppress(OSError):
                file.close()
        for number in self.numbers + self.folders:
            os.close(number)


def drawn_calls(seed, _=None):
    os.makedirs(f"{seed}/above/here")
    os.chdir(f"{seed}/above/here")
    umask, caller = os.umask(0o022), Caller(seed)
    calls = caller.random.choices(caller.calls(), k=250)
    found = [(call.__code__.co_firstlineno, outcome(call)) for call in calls]
    caller.close()
    os.umask(umask)
    return found


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_drawn_calls(tmp_path, monkeypatch):
    for seed in range(sized(ci=40, full=100)):
        monkeypatch.chdir(tmp_path)
        [simulated] = results_of(partial(drawn_calls, seed), seed=seed)
        assert not os.path.exists(str(seed))
        for step, (one, real) in enumerate(zip(simulated, drawn_calls(seed), strict=True)):
            assert one == real, (seed, step)


def temporary_files(_=None):
    with tempfile.TemporaryDirectory() as folder:
        with tempfile.NamedTemporaryFile("w+", dir=folder) as named:
            print("text", file=named, flush=True)
            found = [Path(named.name).read_text(), status(os.stat(named.name)), os.stat(folder)[0]]
        with tempfile.TemporaryFile(dir=folder) as one, tempfile.SpooledTemporaryFile(2) as other:
            found += [(file.write(b"abc"), file.seek(1), file.read()) for file in (one, other)]
        dropped = tempfile.NamedTemporaryFile(dir=folder)
        dropped.close()
        found.append(os.listdir(folder))
        Path(tempfile.mkdtemp(dir=folder), "left").touch()
    return [*found, os.path.exists(folder)]


def bad_arguments(_=None):
    calls = [partial(call, path) for call in (open, os.stat, os.mkdir) for path in ("a\0", 1.5)]
    calls += [partial(open, "a", "wb", newline=""), partial(open, "a", "w", closefd=False)]
    return [*map(outcome, calls), os.listdir()]


def moved_folder(_=None):
    top = os.getcwd()
    os.makedirs("a/b")
    os.chdir("a/b")
    os.rename(f"{top}/a", f"{top}/c")
    Path("file").touch()
    found = [os.path.relpath(os.getcwd(), top), os.listdir(".."), os.listdir(f"{top}/c/b")]
    shutil.rmtree(f"{top}/c")
    found += [outcome(os.getcwd), outcome(Path("file").touch), os.listdir()]
    os.chdir(top)
    return found


@pytest.mark.parametrize("program", [temporary_files, bad_arguments, moved_folder])
def test_programs(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert results_of(program) == [program()]
