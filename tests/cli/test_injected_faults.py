"""`run` counts the faults that a search has put in place of those of the nemesis."""

import re

from shell import ROOT, in_process

from paxos_des import Scenario, simulate
from paxos_des.checks import CHECKS
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.scenario.faults import Fault
from paxos_des.search.fuzzing.default_search import as_fuzzed, default_strategy
from paxos_des.search.fuzzing.strategies import DEFAULT
from paxos_des.search.fuzzing.worker import SHORT_ROUND


def test_only_faults_of_the_schedule_that_have_begun_count():
    scenario = Scenario.named("duel").replace(nemesis={"until": "10ms"}, horizon="1s")
    cuts = [Fault(at_us, "cut", ("leader-0", "acceptor-0")) for at_us in (0, 5, 2_000_000)]
    schedule = [injection(number, one.to_text()) for number, one in enumerate(cuts, 1)]

    record = simulate(scenario, schedule=schedule).nemesis

    assert (record.happened, record.from_schedule) == ({}, {"cut": 2})


def test_faults_at_steps_are_listed_as_injected():
    raft = f"{ROOT}/experiments/raft/raft.py:Raft"
    scenario, _ = as_fuzzed(Scenario.named("own").replace(protocol=raft), DEFAULT, is_named=True)
    search = default_strategy(scenario, CHECKS)

    def has_aimed_faults(attempt):
        schedule = attempt.in_full().schedule() if attempt.in_full else ()
        return any(one.key.kind == "fault" for one in schedule)

    seed = next(seed for seed in range(SHORT_ROUND) if has_aimed_faults(search.attempt(seed)))

    _, printed, _ = in_process(
        "run", "own", "--protocol", raft, f"--seed={seed}", "--strategy=coverage-guided"
    )

    assert re.search(r"^injected +\d", printed, re.MULTILINE)
