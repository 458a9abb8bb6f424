"""Parameter sweeps: from a question to a table and a figure in one call.

from paxos_des.sweep import sweep
"""

# ruff: noqa: E402 - the packages are checked before they are imported
from paxos_des.support.extras import require_packages

require_packages("a sweep", "pandas", "pyarrow", "scipy")

from paxos_des.sweep.plan import read_plan
from paxos_des.sweep.runner import sweep

__all__ = ["read_plan", "sweep"]
