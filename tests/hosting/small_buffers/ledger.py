"""Two files of records with one bug each. Version 0.16 saved the failures in this folder."""

import asyncio
from pathlib import Path

BODY_BYTES = 8_000


class Torn:
    """A crash between the body and the newline leaves a record that recovery cannot read."""

    def __init__(self):
        self.file = Path("records").open("ab")  # noqa: SIM115
        self.count, rest = divmod(self.file.tell(), BODY_BYTES + 1)
        assert rest == 0

    async def append(self):
        self.file.write(bytes(BODY_BYTES))
        await asyncio.sleep(0.2)
        self.file.write(b"\n")
        self.file.flush()
        self.count += 1
        return self.count


class Unflushed:
    """Its records are too short to fill a buffer of either size."""

    def __init__(self):
        self.file = Path("records").open("ab")  # noqa: SIM115
        self.count = self.file.tell()

    async def append(self):
        self.file.write(b"\n")  # needs a flush
        self.count += 1
        return self.count
