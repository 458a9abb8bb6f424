"""Several commands in one slot: how batches are made, and that the checks look inside them."""

import pytest

from paxos_des import Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cluster.check_selection import make_saved_suite
from paxos_des.cluster.trace_reader import check_lines, read_trace
from paxos_des.node.runtime.commands import Batch, Command, commands_in
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.messages import Reply
from paxos_des.paxos.replica import Replica
from paxos_des.sweep import sweep

pytestmark = pytest.mark.smoke
BATCHED = Scenario(
    batch_size=4, batch_wait="5ms", requests=10, delay="1ms", state_machine="list",
    operations={"append": 1, "read": 1},
)  # fmt: skip


def sizes(**keys):
    run = simulate(BATCHED.replace(**keys), seed=1)
    assert run.verdict == "ok"
    return [len(commands_in(value)) for value in run.leader_histories["leader-1"]]


@pytest.mark.parametrize("phase1", ["stable", "per-slot"])
def test_a_slot_takes_up_to_batch_size_commands(phase1):
    assert sizes(phase1=phase1) == [4, 4, 2]


def test_only_a_batch_that_is_not_full_waits():
    (row,) = sweep({"phase1": ["per-slot"]}, BATCHED, replications=1).itertuples()
    assert list(row.latency_us) == [6000] * 8 + [11_000] * 2
    assert list(row.queueing_us) == [0] * 8 + [5000] * 2
    assert row.chosen == 10


def test_commands_that_wait_for_the_window_share_a_slot_without_batch_wait():
    assert sizes(batch_wait="0us", window=1) == [4, 4, 2]


def test_a_change_of_acceptors_has_a_slot_of_its_own():
    change = {"at": "0s", "remove": "acceptor-0"}
    assert sorted(sizes(reconfigurations=[change], reconfiguration_lag=5)) == [1, 2, 4, 4]


class Correct(Leader):
    pass


class Adds(Leader):
    def on_start(self):
        super().on_start()
        self.batcher.fill = lambda value, _: Batch((*value.commands, self.addition(value)))

    def addition(self, batch):
        return batch.commands[-1]


class Invents(Adds):
    def addition(self, _):
        return Command("client-0", 99, ("read",))


class WithoutSessions(Replica):
    def apply(self, slot, value):
        self._sessions.clear()
        return super().apply(slot, value)


class AppliesTwice(Adds):
    def on_start(self):
        super().on_start()
        self.executor.replica = WithoutSessions("list", None)


class AnswersWithAnotherResult(Leader):
    def _reply(self, name):
        slot, result = self.executor.replica.result_of(name[0], name[1] // 4 * 4)
        self.send(name[0], Reply(name[1], slot, result))


class AnswersWithAnotherSlot(Leader):
    def _reply(self, name):
        self.send(name[0], Reply(name[1], 0, self.executor.replica.result_of(*name)[1]))


@pytest.mark.parametrize(
    ("leader", "check"),
    [
        (Correct, None),
        (Adds, None),
        (Invents, "validity"),
        (AppliesTwice, "exactly-once"),
        (AnswersWithAnotherResult, "exactly-once"),
        (AnswersWithAnotherResult, "linearizability"),
        (AnswersWithAnotherSlot, "durability"),
    ],
)
def test_checks_judge_each_command_of_a_batch_in_a_run_and_in_its_trace(leader, check, tmp_path):
    scenario, checks = BATCHED.replace(protocol=leader), (check,) if check else CHECKS
    run = simulate(scenario, seed=1, checks=checks)
    run.trace.save(tmp_path / "trace")
    saved = make_saved_suite(scenario, checks)
    check_lines(saved, read_trace(tmp_path / "trace")[1])

    assert run.verdict == saved.verdict == ("violated" if check else "ok")
