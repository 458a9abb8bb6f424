"""One run under its checks: its machines, faults and clients. Start with `simulation`."""

from paxos_des.support.lazy_imports import lazy_getattr

# `paxos_des.simulation` is this folder, too.
__getattr__ = lazy_getattr(__name__, {"Simulation": "paxos_des.cluster.simulation"})
