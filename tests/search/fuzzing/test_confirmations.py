"""A stall counts as a violation only after its confirmation has finished."""

from itertools import count
from typing import ClassVar

import pytest

from paxos_des import Node, NotSimulatedError, Scenario
from paxos_des.search import fuzz
from paxos_des.search.fuzzing import confirmations
from paxos_des.search.fuzzing.patience import Recovery, recovery_of
from paxos_des.support import time_limit

pytestmark = pytest.mark.usefixtures("stalls_confirmed", "no_fresh_process")
LATE_S, NEVER_S = 100, 1e9
"""A liveness run of this node ends after about 40 s, and its confirmation after 640 s."""
TICK_S = 0.025


class Sleeper(Node):
    """Ignores requests until it wakes up. What it does then is a setting."""

    params: ClassVar = {"sleep": LATE_S, "then": "serve"}

    def on_start(self):
        self.learned(0, "value")
        self.on_timer("tick")

    def on_request(self, request):
        if self.now >= self.params["sleep"]:
            self.reply(request)

    def on_timer(self, _):
        self.set_timer("tick", TICK_S)
        if self.now >= self.params["sleep"]:
            if self.params["then"] == "allocate":
                bytes(2**60)
            assert self.params["then"] == "serve"


KEYS = {"protocol": Sleeper, "nodes": 1, "clients": 1, "requests": 1, "nemesis": "none"}


def search(sleep_s, then="serve", **options):
    return fuzz(
        seeds=1, checks=["liveness"], shrink=False, params={"sleep": sleep_s, "then": then},
        time_scale=1, **KEYS, **options,
    )  # fmt: skip


def counts(report):
    return report.verdict, report.violated, report.stuck, report.late, report.unknown


@pytest.mark.parametrize(
    ("sleep_s", "expected"), [(LATE_S, ("ok", 0, 0, 1, 0)), (NEVER_S, ("violated", 1, 1, 0, 0))]
)
def test_a_finished_confirmation_is_not_repeated(sleep_s, expected, tmp_path, monkeypatch):
    first = search(sleep_s, folder=tmp_path)
    monkeypatch.setattr(confirmations, "recovery_of", lambda *_: pytest.fail("confirmed again"))

    assert counts(first) == counts(search(sleep_s, folder=tmp_path)) == expected


def test_a_stall_is_announced_before_it_is_confirmed(monkeypatch):
    told, told_before = [], []

    def confirm(*_):
        told_before.extend(told)
        return Recovery(is_stuck=True)

    monkeypatch.setattr(confirmations, "recovery_of", confirm)

    search(NEVER_S, tell=told.append)

    assert told_before == ["seed 0 may be stuck; confirming"]


def let_hours_pass(monkeypatch):
    """Let an hour pass at each look at the clock, as if the process had been suspended."""
    clock = count(time_limit.monotonic(), 3_600)
    monkeypatch.setattr(time_limit, "monotonic", lambda: next(clock))


def test_the_wall_clock_does_not_end_a_confirmation(monkeypatch):
    let_hours_pass(monkeypatch)

    assert counts(search(LATE_S)) == ("ok", 0, 0, 1, 0)


def test_a_confirmation_that_max_seconds_ends_is_unknown_and_resumes(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        cut = search(LATE_S, folder=tmp_path, max_seconds=600, tell=lambda _: let_hours_pass(patch))

    assert (*counts(cut), cut.ended) == ("unknown", 0, 0, 0, 1, "max-seconds")
    assert cut.unconfirmed_stalls == (0,)
    assert counts(search(LATE_S, folder=tmp_path)) == ("ok", 0, 0, 1, 0)


def test_an_interrupted_confirmation_is_unknown():
    reports = []

    def interrupt(_):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        search(NEVER_S, tell=interrupt, on_interrupt=reports.append)

    assert counts(*reports) == ("unknown", 0, 0, 0, 1)


@pytest.mark.own_errors
def test_a_confirmation_that_runs_out_of_memory_is_unknown():
    scenario = Scenario(
        params={"sleep": 8, "then": "allocate"}, liveness_deadline="4s", horizon="5s", **KEYS
    )

    assert counts(search(LATE_S, "allocate")) == ("unknown", 0, 0, 0, 1)
    with pytest.raises(NotSimulatedError):  # for Hypothesis and `replay`
        recovery_of(scenario, "liveness", seed=0)


def test_a_node_that_fails_during_the_confirmation_has_not_recovered():
    assert counts(search(LATE_S, "fail")) == ("violated", 1, 1, 0, 0)
