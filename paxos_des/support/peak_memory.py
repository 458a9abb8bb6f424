"""The most memory that this process has used so far."""

import sys


def peak_memory_bytes() -> int:
    """Return 0 if the system does not say."""
    try:
        import resource  # noqa: PLC0415 - Windows does not have it
    except ImportError:
        return 0
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak if sys.platform == "darwin" else peak * 1024
