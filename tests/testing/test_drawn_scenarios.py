"""`scenarios`: what it reaches, that it keeps fixed keys, and which bugs its runs find."""

from pathlib import Path
from random import Random

import pytest
from hypothesis import Phase, find, given, seed, settings
from hypothesis import strategies as st
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.paxos import Leader
from paxos_des.paxos.lease import Lease
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.search.fuzzing.strategies.kinds import allowed_kinds
from paxos_des.testing import SafetyViolation, assert_histories_agree, assert_safe, runs, scenarios
from paxos_des.testing.deadlines import has_drawn_deadline

RAFT = f"{Path(__file__).parents[2]}/experiments/raft/raft.py:Raft"
GENERATE = settings(phases=[Phase.generate])


def examples(strategy, count):
    found = []

    @seed(0)
    @settings(GENERATE, max_examples=count)
    @given(strategy)
    def collect(one):
        found.append(one)

    collect()
    return found


class Volatile(Node):
    """It decides the first request that it gets, but does not store it."""

    cluster_sizes = (1,)
    decided = None

    def on_request(self, request):
        self.decided = self.decided or request.operation
        self.learned(0, self.decided)
        self.reply(request)


class Silent(Node):
    pass


class Odd(Volatile):
    cluster_sizes = (3, 5)


def test_scenarios_differ_in_every_aspect():
    found = examples(scenarios(), 90)

    assert len(set(found)) >= 85
    assert {one.acceptors for one in found} == {3, 4, 5}
    assert {one.leaders for one in found} == {1, 2, 3}
    for key in ("phase1", "heartbeats", "pump", "drop", "duplicate", "has_disks"):
        assert len({getattr(one, key) for one in found}) > 1, key


def test_some_scenarios_have_leases():
    thorough = settings(GENERATE, max_examples=1_000)

    assert find(scenarios(), lambda one: one.reads != "log", settings=thorough).reads == "lease"


def test_a_scenario_shrinks_to_a_small_one_without_faults():
    small = find(scenarios(), lambda one: one.leaders > 1)

    assert (small.acceptors, small.leaders, small.clients, small.requests) == (3, 2, 1, 2)
    assert (small.nemesis, small.drop, small.duplicate, small.pump) == (None, 0, 0, "plain")


def is_duel(scenario):
    return scenario.leaders == scenario.clients == scenario.requests == 3


def test_duels_are_drawn_with_and_without_crashes():
    duels = filter(is_duel, examples(scenarios(), 25))

    assert {"crash" in one.fault_kinds for one in duels} == {False, True}


def test_no_duel_ends_before_a_fixed_fault():
    found = examples(scenarios(faults=[{"at": "1s", "crash": "acceptor-0"}]), 10)

    assert not any(map(is_duel, found))


@pytest.mark.parametrize(("fixed", "sizes"), [({}, {3}), ({"nemesis": "none"}, set())])
def test_clients_ask_different_nodes_of_a_small_cluster_if_there_are_faults(fixed, sizes):
    found = examples(scenarios(protocol=Odd, **fixed), 15)

    assert {len(one.roles.servers) for one in found if one.first_contact == "own"} == sizes


def test_many_scenarios_of_a_custom_protocol_allow_all_aimed_runs_of_fuzz():
    wanted = allowed_kinds(Scenario.named("own").replace(protocol=RAFT), "aimed")
    found = examples(scenarios(protocol=RAFT), 36)

    assert sum(allowed_kinds(one, "aimed") == wanted for one in found) >= 8


@pytest.mark.parametrize("number", range(4))
def test_a_duel_shrinks_to_a_quiet_cluster(number):
    small = find(scenarios(), lambda one: one.leaders == 3, random=Random(number))  # noqa: S311

    assert (small.clients, small.requests, small.drop) == (1, 2, 0)


def test_a_keyword_may_be_a_strategy():
    found = examples(scenarios(acceptors=st.sampled_from((1, 7))), 10)

    assert {one.acceptors for one in found} == {1, 7}


FIXED = [
    {"reads": "lease"},
    {"key_count": 3},
    {"operations": {"append": 1}},
    {"snapshot_interval": 3},
    {"quorums": "grid 2 3"},
    {"quorums": "flexible 6 2"},
    {"failed_acceptors": 4, "failed_leaders": 2},
    {"first_contact": "leader-4", "faults": [{"at": "5s", "crash": "acceptor-8"}]},
    {"reconfigurations": [{"at": "1s", "add": "acceptor-5"}]},
    {"horizon_us": 50_000},
    {"delay": "300ms"},
    {"backoff_min": "1s", "think_min": "1s", "request_timeout_max": "50ms"},
    {"heartbeats": "off"},
    {"heartbeat_interval": "1s"},
    {"liveness_deadline": "10s"},
    {"nemesis": {"kinds": ["pause"]}},
    {"nemesis.bounded": "no"},
    {"arrivals": "open", "pump": "adversarial"},
    {"acceptors": 1, "leaders": 1},
]


@pytest.mark.sampled(every=7)
@pytest.mark.parametrize("fixed", FIXED, ids=",".join)
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_fixed_keys_are_kept_and_the_other_ones_fit_them(fixed):
    found = examples(scenarios(**fixed), 8)
    done = [simulate(one, seed=0) for one in found]

    # A liveness example extends the horizon, and ends long delays and unbounded faults.
    safety = [one for one in found if not has_drawn_deadline(one)]
    assert len(safety) >= 4
    assert all(one.replace(**fixed) == one for one in safety)
    assert len(set(found)) >= 6
    assert sum(run.stats.answered > 0 for run in done) >= 6
    assert all(run.verdict != "violated" for run in done)


@pytest.mark.parametrize(
    ("fixed", "message"),
    [
        ({"aceptors": 3}, "did you mean 'acceptors'"),
        ({"protocol": Silent, "phase1": "stable"}, "only the built-in Paxos"),
        ({"protocol": Silent, "leaders": 2}, "one group, so remove leaders"),
        ({"reads": "lease", "phase1": "per-slot"}, "reads: expected log"),
        ({"horizon": "1s", "faults": [{"at": "2s", "fail": "acceptor-0"}]}, "horizon: expected"),
    ],
)
def test_keys_that_no_scenario_can_have_are_refused(fixed, message):
    with pytest.raises(ScenarioError, match=message):
        examples(scenarios(**fixed), 1)


@pytest.mark.parametrize(
    ("protocol", "key", "values"),
    [
        ("ignores-accepted-values", "phase1", {"per-slot"}),
        ("leased-read-of-old-state", "reads", {"lease"}),
        ("retry-applied-twice", "state_machine", {"kv", "register", "list"}),
    ],
)
def test_every_scenario_uses_the_replaced_class(protocol, key, values):
    assert {getattr(one, key) for one in examples(scenarios(protocol=protocol), 10)} <= values


def test_a_group_has_only_the_sizes_that_its_class_allows():
    found = examples(scenarios(protocol={"odd": Odd, "plain": Silent}), 40)

    assert {tuple(map(len, one.groups.values())) for one in found} == {
        (3, 3), (5, 3), (3, 4), (3, 5),
    }  # fmt: skip


def test_a_drawn_scenario_is_repeated_by_its_code():
    for one in examples(scenarios(), 10):
        assert eval(repr(one), {"Scenario": Scenario}) == one  # noqa: S307 - our own code


def is_found(protocol, check=assert_safe, number=0, examples_max=100, **fixed):
    found = []

    @seed(number)
    @settings(GENERATE, max_examples=examples_max)
    @given(runs(scenarios(protocol=protocol, **fixed), may_violate="all"))
    def is_safe(run):
        try:
            if run.verdict == "violated":
                check(run)
        except SafetyViolation:
            found.append(run)
            raise KeyboardInterrupt from None  # an error would be shrunk and described

    try:
        is_safe()
    except KeyboardInterrupt:
        assert found
    return bool(found)


@pytest.mark.parametrize("protocol", [Volatile, "volatile-vote", "ignores-reported-votes"])
def test_bugs_that_need_a_crash_or_a_takeover_are_found(protocol):
    assert is_found(protocol)


class SameLease(Lease):
    pass


class WithSameLease(Leader):
    def __init__(self, *arguments):
        super().__init__(*arguments, lease=SameLease)


@pytest.mark.parametrize("number", range(sized(ci=1, full=3)))
def test_a_bug_of_a_lease_is_found(number):
    assert is_found("leased-read-of-old-state", number=number)


@pytest.mark.unbudgeted("main use")
def test_a_correct_lease_survives_takeovers():
    drawn = examples(scenarios(protocol=WithSameLease), 20)

    assert {one.reads for one in drawn} == {"lease"}
    assert not is_found(WithSameLease, examples_max=sized(ci=10, full=100))


@pytest.mark.sampled(every=2)
@pytest.mark.filterwarnings("error::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize("protocol", ["multi-paxos", RAFT], ids=["paxos", "raft"])
def test_a_correct_protocol_is_safe(protocol):
    how = settings(GENERATE, max_examples=sized(ci=20, full=5_000))
    how(given(runs(scenarios(protocol=protocol)))(assert_safe))()


def test_a_run_with_a_deadline_can_be_the_example_of_an_adversarial_scenario():
    drawn = []

    @seed(1)
    @settings(GENERATE, max_examples=8)
    @given(runs(scenarios(protocol="crashes-on-duplicate-accept"), may_violate="all"))
    def collect(run):
        drawn.append(run)

    collect()

    assert any(run.verdict == "violated" for run in drawn)


COMMON = ["ignores-accepted-values", "ignores-reported-votes"]
"""The mutants that CI tries. None of them may be missed."""


def test_most_mutants_are_found():
    """With `-s`, print those that 100 examples miss."""
    names = sized(ci=COMMON, full=MUTANTS)
    missed = [name for name in names if not is_found(name, number=1)]
    print(f"{len(missed)} of {len(names)} are missed:", *missed)  # noqa: T201 - see above

    assert len(missed) <= len(names) // 6


@pytest.mark.parametrize("number", sized(ci=[1], full=[1, 2, 3]))
def test_the_readme_finds_most_mutants_of_agreement(number):
    """With `-s`, print those that 100 examples miss."""
    names = [name for name, one in MUTANTS.items() if one.check == "agreement"]
    names = sized(ci=COMMON, full=names)
    missed = [
        name
        for name in names
        if not is_found(name, assert_histories_agree, number, pump="adversarial")
    ]
    print(f"{len(missed)} of {len(names)} are missed:", *missed)  # noqa: T201 - see above

    assert len(missed) <= len(names) // 5
