"""The speed of a protocol's timers decides neither which bugs a search finds, nor its verdict."""

import math

import pytest
from sizes import sized

from experiments.detection.bugs import BUGS
from paxos_des.search import fuzz
from paxos_des.sim.machine import Machine

pytestmark = pytest.mark.usefixtures("no_fresh_process", "restored_import_path")
NAMES = (
    "chain.CleanAfterRestart", "raft.ForgottenVote", "serial.forgets-promise", "lease.TrustsTimer",
    "caspaxos.ReadSkipsAccept", "stable.leaves-gaps", "in_sync.TruncatesToWatermark",
    "own_mencius.RevokesWithoutVote",
)  # fmt: skip
SEEDS = 800


def cases(factors, in_ci):
    return [
        pytest.param(name, factor, marks=() if (name, factor) == in_ci else pytest.mark.quality)
        for name in NAMES
        for factor in factors
    ]


def stretch_timers(factor, monkeypatch):
    """Multiply the timers of all servers, and slow their clocks down to match."""
    set_timer, now_us, wall_us = Machine.set_timer, Machine.now_us, Machine.wall_us

    def factor_of(machine):
        return 1 if machine.name.startswith("client") else factor

    def set_longer_timer(machine, timer, *range_us, is_steady):
        low_us, high_us = (math.ceil(one * factor_of(machine)) for one in range_us)
        set_timer(machine, timer, low_us, high_us, is_steady=is_steady)

    monkeypatch.setattr(Machine, "set_timer", set_longer_timer)
    monkeypatch.setattr(Machine, "now_us", lambda it: int(now_us(it) / factor_of(it) + 1e-6))
    monkeypatch.setattr(Machine, "wall_us", lambda it: int(wall_us(it) / factor_of(it) + 1e-6))


@pytest.mark.parametrize(("name", "factor"), cases((1, 30, 0.1), in_ci=(NAMES[0], 30)))
def test_a_bug_is_found_at_any_speed(name, factor, monkeypatch):
    stretch_timers(factor, monkeypatch)
    keys = BUGS[name].keys | BUGS[name].buggy_keys()

    report = fuzz(seeds=SEEDS, max_failures=1, shrink=False, **keys)

    assert report.verdict == "violated"
    assert (report.stuck > 0) == (BUGS[name].group == "liveness")


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize(("name", "factor"), cases((1, 30, 0.1), in_ci=(NAMES[0], 0.1)))
def test_a_twin_passes_at_any_speed(name, factor, monkeypatch):
    stretch_timers(factor, monkeypatch)
    keys = BUGS[name].keys | BUGS[name].twin_keys()

    report = fuzz(seeds=sized(ci=64, full=SEEDS), max_failures=1, shrink=False, **keys)

    assert (report.violated, report.errors) == (0, [])
    assert report.checked_for_liveness > 0
    assert 2 * report.unknown < report.schedules
