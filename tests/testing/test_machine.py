"""The state machine: it breaks what is broken, and the right protocol survives it."""

import re
from pathlib import Path
from typing import Any

import pytest
from hypothesis import Phase, settings
from hypothesis.stateful import invariant, run_state_machine_as_test

from paxos_des.paxos.types import Value
from paxos_des.testing import ClusterMachine, SafetyViolation
from paxos_des.testing.profiles import PROFILES

QUICK = settings(
    PROFILES["ci"], max_examples=20, stateful_step_count=15, phases=[Phase.generate, Phase.shrink]
)


class Natural(ClusterMachine):
    """Properties as users write them."""

    before: dict[str, tuple[Value, ...]] | None = None

    @invariant()
    def histories_agree(self) -> None:
        one, other = self.cluster.leader_histories.values()
        assert all(a == b for a, b in zip(one, other, strict=False))

    @invariant()
    def no_request_is_learned_twice(self) -> None:
        for history in self.cluster.leader_histories.values():
            assert len(set(history)) == len(history)

    @invariant()
    def histories_only_grow(self) -> None:
        now = self.cluster.leader_histories
        for name, history in (self.before or {}).items():
            assert now[name][: len(history)] == history
        self.before = now

    def teardown(self) -> None:
        """In the end, every client gets its answers, and all leaders learn the same."""
        self.cluster.inject(heal="all")
        self.cluster.advance(10_000_000)
        assert self.cluster.to_run().stats.unanswered == 0
        assert len(set(self.cluster.leader_histories.values())) == 1
        super().teardown()


class Broken(ClusterMachine):
    scenario = ClusterMachine.scenario.replace(protocol="accept-below-promise")


class NothingIsEverLearned(ClusterMachine):
    """A property that does not hold."""

    @invariant()
    def nothing_is_learned(self) -> None:
        assert not any(self.cluster.leader_histories.values()), "something is learned"


def test_natural_properties_hold_on_the_right_protocol() -> None:
    run_state_machine_as_test(Natural, settings=QUICK)


@pytest.mark.unbudgeted("main use")
def test_a_violation_is_reported_like_that_of_a_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path))

    error, steps = broken_by(Broken, "promises", settings(QUICK, max_examples=100))

    assert isinstance(error, SafetyViolation)
    assert len(steps) <= 4
    assert {step.partition("(")[0] for step in steps} == {"request", "advance"}
    assert len(error.run.overrides) == sum(step.startswith("request") for step in steps)
    assert re.search(r"let client-\d send one more request", str(error))
    assert "paxos-des replay" in str(error)


def test_a_property_of_ones_own_is_broken_by_a_request_and_time() -> None:
    _, steps = broken_by(NothingIsEverLearned, "something is learned", QUICK)

    assert [step.partition("(")[0] for step in steps] == ["request", "advance"]


def broken_by(
    machine: type[ClusterMachine], why: str, how: settings
) -> tuple[AssertionError, list[str]]:
    """Return the error and the steps of the shrunk example, as they are printed."""
    with pytest.raises(AssertionError) as found:
        run_state_machine_as_test(machine, settings=how)
    assert why in str(found.value)
    notes: Any = getattr(found.value, "__notes__", [])
    steps = re.findall(r"^state\.(?!start)(\w+\(.+\))$", "\n".join(notes), re.MULTILINE)
    return found.value, steps


def test_another_leader_takes_over_from_a_paused_primary():
    machine = ClusterMachine()
    machine.start(ClusterMachine.variations[-1])
    machine.advance(100)
    before = machine.cluster.to_run().stats.elections

    machine.replace_primary(200)

    assert machine.cluster.to_run().stats.elections > before


@pytest.mark.quality
def test_a_bug_of_a_new_stable_leader_is_found():
    class Deaf(ClusterMachine):
        scenario = ClusterMachine.scenario.replace(
            protocol="ignores-reported-votes", initial_primaries="highest"
        )

    with pytest.raises(SafetyViolation):
        run_state_machine_as_test(Deaf, settings=settings(phases=[Phase.generate]))


def test_a_key_that_the_user_has_changed_does_not_vary():
    class Slow(ClusterMachine):
        scenario = ClusterMachine.scenario.replace(heartbeat_timeout="3s")

    assert not any("heartbeat_timeout" in one for one in Slow()._variations)
