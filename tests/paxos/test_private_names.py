"""Variants keep working when the built-in proposers gain members."""

import inspect
import re
from functools import cache

import pytest
from shell import ROOT, in_process

from paxos_des import simulate
from paxos_des.cluster.untested import unused_classes
from paxos_des.compat.old_private_names import METHODS, mangled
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


def warnings_of(proposer):
    return "\n".join(unused_classes(run_with(proposer).scenario))


@pytest.mark.parametrize("base", [StableProposer, BasicProposer])
@pytest.mark.parametrize("method", [lambda _, end: end / 0, lambda *_: 1 / 0])
def test_propose_noops_is_overridden_whatever_its_parameter_is_called(base, method):
    proposer = type("Own", (base,), {"propose_noops": method})

    assert run_with(proposer).first_violation.exception == "ZeroDivisionError"
    assert not warnings_of(proposer)


@pytest.mark.parametrize("owner", METHODS)
def test_the_roles_call_an_override_of_each_private_helper(owner):
    for name in METHODS[owner]:
        variant = type("Own", (owner,), {name: lambda *_: "overridden"})

        assert getattr(object.__new__(variant), mangled(owner, name))() == "overridden"
        assert f"self._{name}(" in inspect.getsource(owner)


def test_a_failure_that_depends_on_a_private_helper_reproduces(monkeypatch):
    monkeypatch.chdir(ROOT / "tests/releases/ac199003")

    assert in_process("replay", "private_override.json", "--exact")[0] == 1


class OwnHelpers(StableProposer):
    def start(self):
        super().start()
        self.is_own_call = True
        self.propose_noops(0)
        self._end_lease_wait()
        self._ask_unpromised()
        self.is_own_call = False

    def propose_noops(self, count):
        assert count == 0

    def _end_lease_wait(self):
        assert self.is_own_call

    def _ask_unpromised(self):
        pass


class ExtendsOwnHelpers(OwnHelpers):
    def propose_noops(self, count):
        super().propose_noops(count)


@pytest.mark.parametrize("proposer", [OwnHelpers, ExtendsOwnHelpers])
def test_a_helper_that_could_be_an_override_is_left_alone_with_a_warning(proposer):
    named = re.findall(r"\.(\w+) does not override", warnings_of(proposer))

    assert run_with(proposer).digest == run_with(StableProposer).digest
    assert named == ["propose_noops", "_end_lease_wait"]


def test_a_helper_that_calls_super_is_an_override():
    ends = []

    class Extends(StableProposer):
        def start(self):
            super().start()
            self.propose_noops(0)

        def propose_noops(self, end):
            ends.append(end)
            super().propose_noops(end)

    assert not warnings_of(Extends)
    assert any(ends)


def test_an_override_with_the_wrong_parameters_is_reported():
    class Wrong(BasicProposer):
        def _discover_again(self):
            pass

    assert "(self, discovery)" in warnings_of(Wrong)
