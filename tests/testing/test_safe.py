"""`assert_safe` and `assert_histories_agree`: what they reject, and how they describe it."""

import re
from pathlib import Path
from typing import Any

import pytest

import paxos_des.testing.assertions
from paxos_des import Node, Request, Scenario, simulate
from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError
from paxos_des.search.failures import Failure
from paxos_des.testing import SafetyViolation, assert_histories_agree, assert_safe

DUEL = Scenario.named("duel")
BROKEN = DUEL.replace(protocol="accept-below-promise")


class Raising(Node):
    def on_request(self, _: Request) -> None:
        raise ValueError


class Unordered(Node):
    """What it says depends on the order of a set, which depends on the hash seed."""

    def on_request(self, request: Request) -> None:
        assert request.number < 2, {str(number) for number in range(9)}
        self.reply(request)


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PAXOS_DES_FAILURES", str(tmp_path))
    return tmp_path


def test_a_run_that_is_ok_passes() -> None:
    assert_safe(simulate(DUEL, seed=0))


def test_a_run_in_which_nothing_is_chosen_is_safe() -> None:
    run = simulate(DUEL.replace(drop=1.0), seed=0)

    assert run.verdict == "unknown"
    assert_safe(run)


def test_a_run_that_is_not_live_is_safe() -> None:
    scenario = DUEL.replace(max_slots="unbounded", drop=1.0, liveness_deadline="100ms")
    run = simulate(scenario, seed=0)

    assert run.verdicts["liveness"] == "violated"
    assert_safe(run)


def test_a_failure_says_its_explanation_and_the_command(folder: Path) -> None:
    text = str(unsafe(simulate(BROKEN, seed=0, checks=("agreement",))))

    assert text.startswith("agreement is violated at ")
    (saved,) = folder.glob("*.json")
    assert Failure.load(saved).explain().partition("\ninspect ")[0] in text
    show = rf"inspect    paxos-des show {re.escape(str(saved))}"
    assert re.search(
        rf"\n\n{show} --step \d+\n{show} --slot 0\nmore .* --causes \d+\nreplay ", text
    )
    assert f"paxos-des replay {saved}" in text
    assert f"open {saved.with_suffix('.html')} in a browser" in text
    assert saved.with_suffix(".html").is_file()
    assert Failure.load(saved).replay().verdict == "violated"


def test_nothing_is_shrunk_or_saved_until_the_message_is_read(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(paxos_des.testing.assertions, "shrink")

    error = unsafe(simulate(BROKEN, seed=0))

    assert error.violation.check == "promises"
    assert not [*folder.iterdir()]


def test_a_schedule_that_was_given_is_shown_as_it_is() -> None:
    schedule = simulate(BROKEN, seed=0, checks=("agreement",)).schedule

    error = unsafe(simulate(BROKEN, schedule=schedule, checks=("agreement",)))

    assert error.failure is not None
    assert error.failure.schedule == schedule


def test_histories_agree_if_a_leader_has_learned_less() -> None:
    found = (simulate("lossy", horizon="300ms", seed=seed) for seed in range(50))
    run = next(run for run in found if any(None in one for one in run.leader_histories.values()))

    assert_histories_agree(run)


def test_histories_are_compared_although_another_check_ended_the_run() -> None:
    run = simulate(BROKEN, seed=0)
    assert set(run.verdicts.values()) >= {"violated"}
    assert run.verdicts["agreement"] != "violated"

    with pytest.raises(SafetyViolation, match="agreement is violated"):
        assert_histories_agree(run)


def test_histories_agree_if_only_another_check_is_violated() -> None:
    scenario = DUEL.replace(protocol="promises-lower-ballots")
    runs = [simulate(scenario, seed=seed) for seed in range(50)]
    agreeing = [simulate(scenario, seed=seed, checks=("agreement",)) for seed in range(50)]

    for run, other in zip(runs, agreeing, strict=True):
        if run.verdict == "violated" and other.verdict == "ok":
            assert_histories_agree(run)
            return
    pytest.fail("no seed shows it")


def test_a_comparison_of_histories_shows_an_exception_in_a_node() -> None:
    run = simulate(Scenario(protocol=Raising), seed=0)

    with pytest.raises(SafetyViolation) as found:
        assert_histories_agree(run)
    assert "on_request: ValueError" in found.value.violation.message


def test_failures_of_one_bug_have_files_of_their_own(folder: Path) -> None:
    broken = DUEL.replace(protocol="ignores-accepted-values")
    runs = (simulate(broken, seed=seed, checks=("agreement",)) for seed in range(200))
    found = [run for run in runs if run.verdict == "violated"][:2]
    schedules = [run.schedule for run in found]

    for schedule in schedules:
        str(unsafe(simulate(broken, schedule=schedule, checks=("agreement",))))

    assert {Failure.load(path).schedule for path in folder.glob("*.json")} == {*schedules}


def test_a_run_that_is_not_reproducible_says_so() -> None:
    error = unsafe(simulate(Scenario(protocol=Unordered, requests=20), seed=0))

    assert "not reproducible: " in str(error)


def test_what_is_no_run_is_refused() -> None:
    with pytest.raises(InputError, match="run: expected a Run"):
        assert_safe(DUEL)  # type: ignore[arg-type] # the very mistake


def test_what_no_schedule_repeats_says_so(folder: Path) -> None:
    def forget(cluster: Cluster) -> None:
        for name in cluster.scenario.acceptor_names:
            machine: Any = cluster.machines[name]
            machine.write = lambda _: None

    run = simulate(DUEL, seed=0, extend=forget)

    assert "its schedule alone does not" in str(unsafe(run))
    assert not [*folder.iterdir()]


def unsafe(run: Run) -> SafetyViolation:
    with pytest.raises(SafetyViolation) as found:
        assert_safe(run)
    return found.value


def is_early(nodes):
    assert all(node.now < 0.05 or not node.rounds for node in nodes)


class Ticking(Node):
    params = {"rounds": 0}  # noqa: RUF012 - copied
    invariants = (is_early,)
    rounds = 0

    def on_start(self):
        self.set_timer("tick", 0.01, 0.02)

    def on_timer(self, _):
        self.rounds += self.params["rounds"]
        self.set_timer("tick", 0.01, 0.02)


def test_a_given_schedule_is_shown_as_it_is_with_the_params():
    scenario = Scenario(protocol=Ticking, params={"rounds": 1}, requests=0, horizon="1s")
    with pytest.raises(SafetyViolation) as raised:
        assert_safe(simulate(scenario, schedule=[]))
    assert raised.value.failure.schedule == ()
    assert "params = {'rounds': 1}" in " ".join(raised.value.details.split())
