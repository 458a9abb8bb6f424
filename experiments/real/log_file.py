"""Append-only files, for the servers' disks, their reports and the parent's orders."""

import os
from tempfile import TemporaryFile

from experiments.real.codec import Codec

_LENGTH_BYTES = 4


class LogFile[T]:
    """A temporary file of records, with a single writer. It has no name, so it disappears with the
    last process. After a fork, each process has its own read `position`.
    """

    def __init__(self, codec: Codec) -> None:
        self._codec = codec
        self._file = TemporaryFile(buffering=0)  # noqa: SIM115 - see `close`
        self.position = 0

    @property
    def size(self) -> int:
        return os.fstat(self._file.fileno()).st_size

    def append(self, record: T) -> None:
        data = self._codec.encode(record)
        unwritten = len(data).to_bytes(_LENGTH_BYTES) + data
        while unwritten:
            unwritten = unwritten[self._file.write(unwritten) :]

    def sync(self) -> None:
        os.fsync(self._file)

    def read(self, until: int | None = None) -> list[T]:
        """Return the complete records from `position` up to an offset, or to the end."""
        length = (self.size if until is None else until) - self.position
        data = os.pread(self._file.fileno(), length, self.position)
        records, start = [], 0
        while (body := start + _LENGTH_BYTES) <= len(data):
            end = body + int.from_bytes(data[start:body])
            if end > len(data):
                break
            records.append(self._codec.decode(data[body:end]))
            start = end
        self.position += start
        return records

    def close(self) -> None:
        self._file.close()
