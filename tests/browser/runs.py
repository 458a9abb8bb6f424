"""Runs whose pages are tested."""

from functools import cache
from typing import Any

from pages import ROOT
from report.shrunk_runs import buggy_keys
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.cluster.run import Run
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.page import opened_steps
from paxos_des.report.page.page import page_of
from paxos_des.search.failures import Failure

LONG = {"2009": 100, "2009-adversarial": 40}
"""Requests in the presets that otherwise have hundreds of them."""

WORK_MAX = opened_steps._WORK_MAX // sized(ci=20, full=1)
"""For tests that do not read the code of the steps, which takes most of the time of a page."""

cached_page_of = cache(page_of)
"""A page takes seconds to make, and several tests open the same one."""


def of_preset(name: str, seed: int = 1, **keys: Any) -> Run:  # noqa: ANN401 - of `Scenario`
    """Simulate a preset, with changes."""
    if name in LONG:
        keys = {"requests": LONG[name], **keys}
    return simulate(Scenario.named(name).replace(**keys), seed=seed)


@cache
def of_mutant(name: str) -> Run:
    """Replay the saved failure of a mutant."""
    return Failure.load(schedule_path(name)).replay()


@cache
def of_starter(acceptors: int, requests: int = 1) -> Run:
    """Simulate the starter with one leader and no faults, where its planted bug is harmless."""
    keys = buggy_keys("starter-lowest-vote") | {"nemesis": "none", "requests": requests}
    scenario = Scenario(**keys).replace(nodes={"acceptor": acceptors, "leader": 1})
    return simulate(scenario, schedule=())


@cache
def of_raft(**keys: Any) -> Run:  # noqa: ANN401 - of `Scenario`
    """Simulate a protocol that the package does not know."""
    return of_preset("own", requests=10, protocol=f"{ROOT}/experiments/raft/raft.py:Raft", **keys)
