"""A failure as one word: it stands for the same failure, and a damaged one is refused."""

from dataclasses import replace

import pytest
from failures import duel_failure
from shell import assert_refuses, in_process

from paxos_des import Scenario, __version__, simulate
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.search.failures import Failure
from paxos_des.search.failures.tokens import failure_of, token_of


def token(name: str) -> str:
    found = token_of(Failure.load(saved_schedule(name)))
    assert found is not None, name
    return found


def test_a_token_stands_for_the_same_failure() -> None:
    for name in list(MUTANTS)[::10]:
        failure = Failure.load(saved_schedule(name))

        found = failure_of(token(name))

        assert found == replace(failure, found={"version": __version__}), name


def test_a_failure_with_many_overrides_has_none() -> None:
    assert token_of(duel_failure()) is None


def test_commands_accept_a_token_in_place_of_a_file() -> None:
    word = token("volatile-vote")

    assert in_process("replay", word)[0] == 1
    assert in_process("show", word)[0] == 0


@pytest.mark.parametrize("damage", [slice(0, 60), slice(0, -1), slice(0, 4)])
def test_a_damaged_token_is_refused(damage: slice) -> None:
    said = in_process("replay", token("volatile-vote")[damage])

    assert_refuses("the token is damaged, or was created by a different version of paxos-des", said)


def test_replay_shows_where_the_nearest_passing_run_parts() -> None:
    code, printed, _ = in_process("replay", "volatile-vote", "--compare")

    assert code == 1
    assert 'Without "lose the Accepted of slot 0, ballot (1, 1) from acceptor-2' in printed
    assert "Both runs are the same until 8.25 ms." in printed
    failing, passing = printed.partition("The passing run continues:")[::2]
    assert "(1, 1) slot 0 lost" in failing
    assert "(1, 1) slot 0 lost" not in passing


def test_a_failure_without_overrides_is_compared_with_a_random_run(tmp_path):
    scenario = Scenario.named("duel").replace(protocol="accept-below-promise", drop=0.5)
    Failure.of(scenario, (), "promises").save(tmp_path / "it.json")

    code, printed, _ = in_process("replay", str(tmp_path / "it.json"), "--compare")

    seed = int(printed.partition("With random choices (seed ")[2].partition(")")[0])
    assert (code, simulate(scenario, seed=seed, checks=("promises",)).verdict) == (1, "ok")
