"""Reads and writes files safely: failure files, whole-file writes, and file locks."""

import errno
import filecmp
import json
import os
import re
import stat
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NoReturn

import msgspec
lazy from filelock import lock_descriptor

from paxos_des.errors import (
    FailureError,
    InputError,
    describe_input,
    mismatch,
    raise_if_from_outside,
)
from paxos_des.support.file_formats import BYTES_MAX, format_of
from paxos_des.support.text import TOO_DEEP, decode_text

FAILURE_FORMAT = "paxos-des-failure"
FAILURE_VERSION = 9
"""docs/reference/old-files.md says what each version adds."""

_PATH_LENGTH_MAX = 80
_KEYS_PER_LINE = 8


@contextmanager
def reject_os_errors(what: str) -> Iterator[None]:
    """Turn an error of the operating system into a `FailureError` that starts with `what`."""
    try:
        yield
    except (OSError, ValueError) as error:  # a ValueError if the path contains a null byte
        raise_if_from_outside(error)
        if isinstance(error, InputError):
            raise
        reject_file(what, str(error.strerror if isinstance(error, OSError) else error))


def lock(descriptor: int) -> bool:
    """Lock an open file until it is closed or this process ends. Return False if another process
    holds the lock; on a file system without locks, return True.

    Child processes that are forked while the lock is held hold it, too. If this process is killed,
    they end a little later; until then, the lock cannot be taken. On Windows, a locked file can be
    read only through this descriptor.
    """
    try:
        return lock_descriptor(descriptor, blocking=False)
    except OSError as error:
        if error.errno not in (errno.ENOLCK, errno.ENOTSUP, errno.EINVAL, errno.ENOSYS):
            raise
    return True


def fsync_directory(folder: Path) -> None:
    """Write a directory to disk. Otherwise, a crash may lose the names of new files."""
    try:
        descriptor = os.open(folder, os.O_RDONLY)
    except PermissionError:
        return  # Windows cannot open a directory
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno not in (errno.ENOTSUP, errno.EINVAL):  # as some shared folders answer
            raise
    finally:
        os.close(descriptor)


def read_document(path: Path) -> dict[str, Any]:
    """Return the JSON object in a failure file, after checking its format and version."""
    where = short_path(path)
    content = decode_text(read_bytes(path, where), where, FailureError)
    expected = f'expected {{"format": "{FAILURE_FORMAT}", "version": {FAILURE_VERSION}, …}}'
    try:
        document = msgspec.json.decode(content)
        json.loads(content, object_pairs_hook=without_repeated_keys)
    except (msgspec.DecodeError, ValueError) as error:
        reason = " ".join(str(error).split())[:100]
        got = f"invalid JSON ({reason})" if content.strip() else "an empty file"
        reject_file(where, f"{expected}, got {got}")
    except RecursionError:
        reject_file(where, f"{expected}, got JSON that is {TOO_DEEP}")
    if not isinstance(document, dict):
        reject_file(where, f"{expected}, got JSON of type {type(document).__name__}")
    if document.get("format") != FAILURE_FORMAT:
        got = describe_input(document.get("format"))
        reject_file(f"{where}, format", f"expected {FAILURE_FORMAT!r}, got {got}")
    version = document.get("version")
    if type(version) is not int or not 1 <= version <= FAILURE_VERSION:
        is_later = type(version) is int and version > FAILURE_VERSION
        hint = " (written by a later version of paxos-des)" if is_later else ""
        reject_file(
            f"{where}, version",
            f"expected 1 to {FAILURE_VERSION}, got {describe_input(version)}{hint}",
        )
    return document


def short_path(path: Path) -> str:
    """Return a path for a message. Long paths are shortened to their end."""
    text = str(path) if str(path).isprintable() else repr(str(path))
    return text if len(text) <= _PATH_LENGTH_MAX else "..." + text[-_PATH_LENGTH_MAX:]


def format_json(document: Mapping[str, Any]) -> str:
    """Return a document as JSON that is easy to read and to compare: one line per key, and one line
    per item of a list or of a large object.
    """
    lines = [f"{_line(key)}: {_block(value)}" for key, value in document.items()]
    return "{\n" + ",\n".join(lines) + "\n}\n"


def as_path(given: object) -> Path:
    if not isinstance(given, str | os.PathLike):
        raise InputError(mismatch("path", "the name of a file", describe_input(given)))
    return Path(given)


def output_path(name: str | Path, form: str) -> Path:
    """Return the path for "svg" or "html", unless its name promises another format."""
    path = as_path(name)
    suffix = path.suffix.lower()[1:]
    if suffix != form and re.fullmatch("svg|png|pdf|jpe?g|gif|webp|tiff?|bmp|e?ps", suffix):
        expected = f"a name that ends in .{form}: only {form.upper()} can be written"
        raise InputError(mismatch("", expected, repr(path.name)))
    return path


def write_text(path: Path, text: str) -> None:
    """Write a text file completely or not at all: see `write_bytes`."""
    with reject_os_errors(f"{short_path(path)}: cannot write text"):  # with a lone surrogate
        write_bytes(path, text.encode())


def write_bytes(path: Path, content: bytes) -> None:
    """Write a file completely or not at all. Until then, an existing file keeps its content."""
    with reject_os_errors(f"{short_path(path)}: cannot write file"), replacing(path) as part:
        part.write_bytes(content)


@contextmanager
def replacing(path: Path) -> Iterator[Path]:
    """Provide a new file, which replaces `path` if the block ends without an error.

    Every writer goes through here, so none replaces a file of another format than its own.
    """
    if is_device(path):
        yield path
        return
    real = Path(os.path.realpath(path))
    part = partial_file(real)
    try:
        part.touch()
        yield part
        if real.exists() and not filecmp.cmp(part, real, shallow=False):
            require_format(real, format_of(part, real.suffix), f"cannot write {short_path(path)}")
        with part.open("ab") as file:
            os.fsync(file.fileno())
        part.replace(real)
    finally:
        part.unlink(missing_ok=True)
    fsync_directory(real.parent)


def require_format(path: Path, form: str | None, what: str) -> None:
    """Refuse to replace a file, unless it is empty or has this format."""
    if not (path.exists() and path.stat().st_size):
        return
    if form in (None, "JSON"):
        reject_file(what, "a different file has this name; move it, or choose another name")
    if format_of(path) != form:
        reject_file(what, f"the {form} would replace a file of another format; choose another name")


def is_device(path: Path) -> bool:
    """Return whether a path is a pipe, a device or a stream, which is written and not replaced."""
    with suppress(FileNotFoundError):
        mode = path.stat().st_mode  # a name that is too long fails now, not after the work
        return not stat.S_ISREG(mode) or str(path).startswith(("/dev/std", "/dev/fd/", "/proc/"))
    return False


def partial_file(path: Path) -> Path:
    """Return the file that this process writes before it replaces `path`."""
    return path.with_name(f".{path.name[-100:]}.{os.getpid()}.part")


def remove_partial_files(folder: Path) -> None:
    """Delete what `replacing` has left in a folder when its process was killed."""
    for part in folder.glob(".*.part"):
        found = re.fullmatch(r".*\.(\d{1,9})\.part", part.name)
        if found and not _may_be_running(int(found[1])):
            with suppress(OSError):
                part.unlink()


def _may_be_running(process_id: int) -> bool:
    if sys.platform == "win32":  # which has no signal 0, but refuses to delete an open file
        return False
    try:
        os.kill(process_id, 0)
    except OSError as error:
        return not isinstance(error, ProcessLookupError)
    return True


def read_bytes(path: Path, where: str, bytes_max: int = BYTES_MAX) -> bytes:
    """Return the content of a regular file of limited size."""
    with reject_os_errors(f"{where}: cannot read file"):
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):  # opening a pipe would wait for a writer
            reason = os.strerror(errno.EISDIR) if path.is_dir() else "not a regular file"
            reject_file(where, f"cannot read file: {reason}")
        content = path.read_bytes() if status.st_size <= bytes_max else b""
    size = max(status.st_size, len(content))
    if size > bytes_max:
        in_mib = "" if bytes_max % 2**20 else f" ({bytes_max // 2**20} MiB)"
        reject_file(where, f"expected at most {bytes_max:,} bytes{in_mib}, got {size:,}")
    return content


def without_repeated_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return a JSON object. A repeated key is a ValueError: it is not clear which one is meant."""
    table = dict(pairs)
    if len(table) < len(pairs):
        key = next(key for key, count in Counter(key for key, _ in pairs).items() if count > 1)
        message = f"the key {describe_input(key)} occurs twice in an object"
        raise ValueError(message)
    return table


def _block(value: object) -> str:
    """Return a value as JSON, on several lines if it is a list or a large object."""
    if isinstance(value, Sequence) and not isinstance(value, str) and value:
        return _joined("[", map(_line, value), "]")
    if isinstance(value, Mapping) and len(value) > _KEYS_PER_LINE:
        return _joined("{", (f"{_line(key)}: {_line(part)}" for key, part in value.items()), "}")
    return _line(value)


def _joined(start: str, lines: Iterable[str], end: str) -> str:
    return f"{start}\n  " + ",\n  ".join(lines) + f"\n{end}"


def _line(value: object) -> str:
    return msgspec.json.format(msgspec.json.encode(value), indent=0).decode()


def reject_file(where: str, problem: str) -> NoReturn:
    """Raise a `FailureError` that says where the problem is."""
    message = f"{where}: {problem}"
    raise FailureError(message) from None


def convert_json(found: Any, kind: Any, where: str, error: type[InputError]) -> Any:  # noqa: ANN401
    """Return parsed JSON as a msgspec type, or raise an error that says where its form is wrong."""
    try:
        return msgspec.convert(found, kind)
    except msgspec.ValidationError as problem:
        text, _, path = str(problem).partition(" - at `$")
        for key, index in re.findall(r"\.(\w+)|\[(\d+)\]", path):
            found = found[key or int(index)]
            where += f", {key or f'item {index}'}"
        expected = text.partition(", got ")[0].replace("`", "").removeprefix("Object ")
        got = "" if "missing" in expected else f", got {describe_input(found)}"
        message = f"{where}: {expected[0].lower()}{expected[1:]}{got}"
        raise error(message) from None
