"""Logs on files, each with one mistake or without, and the nodes that keep them."""

# These calls of files are the subject.
# ruff: noqa: PTH105, PTH123

import os
from pathlib import Path

from paxos_des import Program


def sync(path):
    os.fsync(number := os.open(path, os.O_RDONLY))
    os.close(number)


class Appends(Program):
    """It removes a torn end when it starts, and ends if an fsync fails."""

    packages = ()

    def main(self):
        self.entries = self.recover()
        for index, entry in enumerate(self.entries):
            self.learned(index, entry)

    def on_request(self, request):
        self.store(entry := f"{request.client}#{request.number}")
        self.learned(len(self.entries), entry)
        self.entries.append(entry)
        self.reply(request)

    def recover(self):
        Path("log").touch()
        self.cut_end()
        sync("log")
        sync(".")
        return Path("log").read_text().split()

    def cut_end(self):
        os.truncate("log", Path("log").read_text().rfind("\n") + 1)

    def store(self, entry):
        with open("log", "r+b", buffering=0) as file:
            start, line = file.seek(0, os.SEEK_END), f"{entry}\n".encode()
            file.write(line)
            try:
                os.fsync(file)
            except OSError:
                self.on_error(file.fileno(), line, start)

    def on_error(self, *_):
        raise  # noqa: PLE0704 - it is called in the handler


class KeepsTornEnd(Appends):
    def cut_end(self):
        pass


class Retries(Appends):
    def on_error(self, number, *_):
        os.fsync(number)


class WritesAgain(Appends):
    def on_error(self, number, line, start):
        os.pwrite(number, line, start)
        os.fsync(number)


class Segments(Appends):
    """Each entry has its own file."""

    order = staticmethod(sorted)

    def recover(self):
        return [one.read_text() for one in self.order(Path().glob("*.entry"))]

    def store(self, entry):
        Path("new").write_text(entry)
        sync("new")
        os.replace("new", f"{len(self.entries):04}.entry")
        self.sync_folder()

    def sync_folder(self):
        sync(".")


class TrustsOrder(Segments):
    order = staticmethod(list)


class SyncsNoFolder(Segments):
    def sync_folder(self):
        pass
