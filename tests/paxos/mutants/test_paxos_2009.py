"""The 2009 program fails in the same ways as the original, because of its bugs."""

import pytest
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.paxos.mutants.mutant import LOSSY_DUEL
from paxos_des.paxos.mutants.paxos_2009 import BUGS, program_2009, with_bugs
from paxos_des.scenario.protocols import registered
from paxos_des.sim.choices import Choice

PROGRAMS = [mutant for mutant in MUTANTS.values() if mutant.group == "paxos-2009"]
ONE_LEADER = MUTANTS["paxos-2009-one-leader"].scenario
HARMLESS_ALONE = {
    "overwrites-higher-votes", "sends-no-nack", "deletes-accepted-proposals",
    "crashes-on-unknown-proposal", "overwrites-learned-value", "skips-slot-0",
}  # fmt: skip


def test_its_demonstration_takes_19_messages_a_value_and_both_histories_are_equal() -> None:
    run = simulate(MUTANTS["paxos-2009"].scenario, seed=0)

    assert run.verdict == "ok"
    assert run.finished
    messages = [run.stats.messages[kind] for kind in ("Prepare", "Promise", "Accept", "Accepted")]
    assert messages == [5_000, 3_000, 5_000, 6_000]
    one, other = run.leader_histories.values()
    assert one == other
    assert one[0] is None, "instance 0 is decided, and never reported"
    assert len({value for value in one if value is not None}) == 999


def test_under_its_adversarial_pump_it_disagrees_with_itself() -> None:
    """In the original, in 30 of 99 instances."""
    scenario = MUTANTS["paxos-2009-adversarial"].scenario
    for seed in range(3):
        run = simulate(scenario, seed=seed, record="nothing", checks=("something-chosen",))
        pairs = list(zip(*run.leader_histories.values(), strict=False))

        common = [(one, other) for one, other in pairs if None not in (one, other)]
        assert len(common) == 99, seed
        assert 0 < sum(one != other for one, other in common) < 60, seed


def test_one_leader_disagrees_with_itself_if_an_accept_takes_more_than_15_seconds() -> None:
    """That is when its housekeeping fills the gap."""
    for seconds in (14, 20):
        what = {"type": "Accept", "slot": 1, "ballot": [2, 0]}
        key = {"kind": "delay", "place": ["leader-0", "acceptor-4"], "what": what, "copy": 1}
        late = Choice.from_dict({"key": key, "answer": seconds * 1_000_000}, "late")

        run = simulate(ONE_LEADER, schedule=[late], checks=("agreement",))

        assert not run.unused_overrides
        assert (run.verdict == "violated") == (seconds > 15), seconds


def test_without_its_bugs_it_passes_in_the_scenarios_of_its_mutants() -> None:
    with registered(with_bugs()) as correct:
        for mutant in PROGRAMS:
            scenario = mutant.scenario_with(correct.name)
            seeds = range(1 if scenario.requests >= 100 else 3)
            runs = [simulate(scenario, seed=seed, record="nothing") for seed in seeds]

            assert not any(run.violations for run in runs), mutant.name
            assert any(run.stats.chosen for run in runs), mutant.name


def test_without_its_bugs_it_passes_rough_duels() -> None:
    with registered(with_bugs()) as correct:
        scenario = Scenario.named("duel").replace(**LOSSY_DUEL, protocol=correct.name)

        for seed in range(sized(ci=200, full=5_000)):
            assert not simulate(scenario, seed=seed, record="nothing").violations, seed


def test_every_bug_has_a_mutant_or_is_harmless_alone() -> None:
    shown = {mutant.name.removeprefix("paxos-2009-") for mutant in PROGRAMS}

    assert set(BUGS) - shown == HARMLESS_ALONE
    for bug in HARMLESS_ALONE:
        with registered(with_bugs(bug)) as protocol:
            scenario = Scenario.named("duel").replace(protocol=protocol.name)
            for seed in range(10):
                run = simulate(scenario, seed=seed, record="nothing")
                assert not run.violations, (bug, seed)


def test_an_unknown_bug_is_refused_with_the_nearest_name() -> None:
    with pytest.raises(InputError, match=r"'skip-slot-0' \(did you mean 'skips-slot-0'\?\)"):
        program_2009("mine", ["skip-slot-0"])
