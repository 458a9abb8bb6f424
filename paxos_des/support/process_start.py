"""When this process started."""

import os
import sys
import time
from pathlib import Path

_START_FIELD = 19  # after the command's name; see proc_pid_stat(5)


def process_start_s() -> float:
    """Return the start on the clock of `time.time`, or a later time if the system doesn't say."""
    status = Path("/proc/self/stat")
    if sys.platform == "linux" and status.exists():
        ticks = int(status.read_bytes().rpartition(b")")[2].split()[_START_FIELD])
        # Round up: a file that was written just before the start must not count as newer.
        age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - (ticks + 1) / os.sysconf("SC_CLK_TCK")
        return time.time() - max(age_s, 0)
    if psutil := sys.modules.get("psutil"):  # a Jupyter kernel has imported it
        return float(psutil.Process().create_time())
    return time.time()


STARTED_S = process_start_s()
