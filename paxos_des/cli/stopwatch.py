"""Measures how long the user has been waiting for the current command."""

import time


class Stopwatch:
    """Wall-clock time since the start of a command."""

    def __init__(self) -> None:
        self.start()

    def start(self, elapsed_s: float = 0) -> None:
        self._began_s = time.monotonic() - elapsed_s

    @property
    def seconds(self) -> float:
        return time.monotonic() - self._began_s


WAITED = Stopwatch()
