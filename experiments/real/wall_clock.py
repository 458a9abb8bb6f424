"""The clock that all processes of a run share, and how far the parent lags behind it."""

from mmap import mmap
from select import select
from time import CLOCK_MONOTONIC, clock_gettime_ns

LAG_MAX_US = 50_000
"""The parent sends requests and injects faults, so they are late by its lag. This is 5% of the
default deadline, and a third of the shortest election timeout in the example protocols. It leaves
room for killing and forking a few servers at once."""
MEAN_LAG_SHARE = 0.01
"""How late the parent may wake up on average, as a fraction of the median latency. On a busy
machine, the servers are just as late, at each of the five to ten steps that a request takes."""
MEAN_LAG_FREE_US = 1_000
"""This much is always allowed, because even an idle machine takes time to wake a process."""
_NOTICE_US = 100_000
"""The time that the first servers get to prepare."""
_NEVER_US = 2**62


class WallClock:
    """Microseconds since the start of a run. The time is negative until then."""

    def __init__(self) -> None:
        # In shared memory, so that the parent can start the clock after it has forked the servers.
        self._origin_us = memoryview(mmap(-1, 8)).cast("q")
        self._origin_us[0] = _NEVER_US

    def now_us(self) -> int:
        return clock_gettime_ns(CLOCK_MONOTONIC) // 1_000 - self._origin_us[0]

    def start(self) -> None:
        """Start the clock after a short notice, and wait for that."""
        self._origin_us[0] += self.now_us() + _NOTICE_US
        self.await_start()

    def await_start(self) -> None:
        while (now_us := self.now_us()) < 0:
            wait_us = min(-now_us, _NOTICE_US // 2)
            select([], [], [], wait_us / 1e6)  # `time.sleep` is forbidden during a run


class Lag:
    """How far the parent is behind the wall clock."""

    def __init__(self) -> None:
        self.max_us = self._wake_up_total_us = self._wake_ups = 0

    def note_work(self, late_us: int) -> None:
        """Note how long after it was due the parent has finished some work."""
        self.max_us = max(self.max_us, late_us)

    def note_wake_up(self, late_us: int) -> None:
        self.note_work(late_us)
        self._wake_up_total_us += late_us
        self._wake_ups += 1

    def why_too_large(self, median_latency_us: float | None) -> str | None:
        """Return why the times of a run cannot be trusted, or None if they can."""
        if self.max_us > LAG_MAX_US:
            limit_ms = LAG_MAX_US // 1_000
            return f"the parent process lagged by {self.max_us / 1e3:.1f} ms (limit: {limit_ms} ms)"
        if median_latency_us is None:
            return None
        mean_us = self._wake_up_total_us / max(self._wake_ups, 1)
        if mean_us > max(MEAN_LAG_FREE_US, MEAN_LAG_SHARE * median_latency_us):
            return (
                f"the parent process lagged by {mean_us / 1e3:.1f} ms on average, "
                f"more than {MEAN_LAG_SHARE:.0%} of the median latency"
            )
        return None
