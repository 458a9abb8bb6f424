"""One run under its checks: its machines, faults and clients. Start with `simulation`."""

from paxos_des.support.lazy_imports import lazy_getattr
from paxos_des.support.moved_modules import with_moved_modules

# `paxos_des.simulation` is this folder, too.
__all__ = ["Simulation"]
_find = lazy_getattr(__name__, {"Simulation": "paxos_des.cluster.simulation"})
__getattr__ = with_moved_modules(__name__, _find)
