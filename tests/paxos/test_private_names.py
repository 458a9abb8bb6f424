"""Variants keep working when the built-in proposers gain members."""

from functools import cache

import pytest

from paxos_des import simulate
from paxos_des.paxos import BasicProposer, Leader, StableProposer
from paxos_des.paxos.proposer import Phase1, Preempted
from paxos_des.paxos.stable_proposer import BACKOFF

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
NEWER_NAMES = """
propose_noops _noops_below _refused_for_lease _is_due_to_lease _end_lease_wait _lacks_only_replaced
_ask_unpromised _missed_slots _gaps_below _count_if_missed _fill_further _discover_again
_answers_discovery
"""


@cache
def run_with(proposer, scenario="reconfigure", requests=6):
    phase1 = "stable" if issubclass(proposer, StableProposer) else "per-slot"

    class Variant(Leader):
        def __init__(self, *arguments):
            super().__init__(*arguments, stable=proposer, per_slot=proposer)

    return simulate(
        scenario,
        protocol=Variant,
        requests=requests,
        phase1=phase1,
        reads="log" if phase1 == "per-slot" else "lease",
    )


@pytest.mark.parametrize("base", [StableProposer, BasicProposer])
@pytest.mark.parametrize("style", ["method", "set", "counter"])
def test_a_member_with_a_newer_name_belongs_to_the_variant(base, style):
    value = {"method": staticmethod(lambda: None), "set": {1}, "counter": 7}[style]
    members, made = dict.fromkeys(NEWER_NAMES.split(), value), []

    def initialize(self, leader):
        base.__init__(self, leader)
        made.append(self)
        for name in members:
            setattr(self, name, value)

    run = run_with(type("Own", (base,), members if style == "method" else {"__init__": initialize}))

    assert run.digest == run_with(base).digest
    assert all(getattr(one, name) == value for one in made for name in members)


def test_a_later_mixin_keeps_its_method():
    class Helpers:
        def propose_noops(self):
            return "own"

    class Own(StableProposer, Helpers):
        pass

    assert Own(None).propose_noops() == "own"
    assert run_with(Own).digest == run_with(StableProposer).digest


def test_a_copy_of_a_built_in_method_still_overrides_it():
    calls = []

    class Copied(StableProposer):
        def propose_noops(self, below):
            calls.append(below)
            if self.current_ballot():
                self._noops_below = below
                self._use_window()

    assert run_with(Copied).digest == run_with(StableProposer).digest
    assert calls


def test_stepping_down_ends_the_wait_for_a_lease_whatever_stop_does():
    stopped_in = set()

    class OwnStop(StableProposer):
        def stop(self):
            stopped_in.add(type(self.phase))
            if isinstance(self.phase, Preempted):
                self.leader.cancel_timer(BACKOFF)
            self.phase = None
            self.waiting.clear()

    assert run_with(OwnStop, "takeovers", 90).ok
    assert Phase1 in stopped_in
