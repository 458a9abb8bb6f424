"""What `paxos_des.run` offers."""

from paxos_des.cluster.check_selection import make_check_suite
from paxos_des.cluster.run import Run, simulate
from paxos_des.support.first_release import old_names

__all__ = ["Run", "make_check_suite", "simulate"]
__getattr__ = old_names(
    "paxos_des.run", "RECORDINGS", "check_means", "checks_of", "facts_of", "judges_of",
    "known_checks", "read_schedule",
)  # fmt: skip
