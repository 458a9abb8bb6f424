"""The released import path of `support.child_processes`."""

from paxos_des.support.child_processes import ignore_sigint_in_children, process_pool

__all__ = ["ignore_sigint_in_children", "process_pool"]
