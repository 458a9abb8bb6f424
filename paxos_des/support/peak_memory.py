"""The memory that this process uses, the most that it has used so far, and its limit."""

import mmap
import sys
from pathlib import Path

if sys.platform != "win32":
    import resource

_BYTES_PER_BLOCK = 100
"""The approximate size of an object that Python allocates."""
_RESERVE_BYTES = 8 * 2**20
"""What a run leaves of the limit. With no memory left at all, Python may hang or crash."""
_STATISTICS = Path("/proc/self/statm")


def peak_memory_bytes() -> int:
    """Return 0 if the system does not say."""
    if sys.platform == "win32":
        return 0
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak if sys.platform == "darwin" else peak * 1024


def memory_bytes() -> int:
    """Return the resident memory on Linux. Elsewhere, return the peak or an estimate."""
    if _STATISTICS.exists():
        return int(_STATISTICS.read_bytes().split()[1]) * mmap.PAGESIZE
    return peak_memory_bytes() or sys.getallocatedblocks() * _BYTES_PER_BLOCK


def memory_limit_bytes() -> int | None:
    """Return the limit of `ulimit -v`, if there is one on Linux."""
    if sys.platform != "linux":
        return None
    limit = resource.getrlimit(resource.RLIMIT_AS)[0]
    return limit if limit != resource.RLIM_INFINITY and _STATISTICS.exists() else None


def is_memory_short(limit_bytes: int) -> bool:
    return int(_STATISTICS.read_bytes().split()[0]) * mmap.PAGESIZE > limit_bytes - _RESERVE_BYTES
