"""Failures: their files and tokens, and what a replay says about today's code."""

from paxos_des.failure.failure import Failure, exception_of, is_same_bug, replay
from paxos_des.failure.similar_runs import shift_times
from paxos_des.failure.size_limits import check_size, fault_of, limit_trace
from paxos_des.support.first_release import old_names

__all__ = [
    "Failure", "check_size", "exception_of", "fault_of", "is_same_bug", "limit_trace", "replay",
    "shift_times",
]  # fmt: skip
__getattr__ = old_names(__name__, "FAILURE_FORMAT", "FAILURE_VERSION", "settled", "violated_by")
