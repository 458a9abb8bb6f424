"""The checks of Paxos with `role_rules`, `record_rules` or `mutant_rules` set to "v1"."""

from paxos_des.checks.check import Check, CheckContext, Observers
from paxos_des.compat.old_role_checks import OldRolesSuite
from paxos_des.compat.old_rules import with_rule
from paxos_des.names import NodeId
from paxos_des.paxos.checks.acceptor_disk import AcceptorDisk
from paxos_des.paxos.checks.ballot_history import BallotHistory
from paxos_des.paxos.checks.counting import Senders
from paxos_des.paxos.checks.own_durability import PlainDurability
from paxos_des.paxos.checks.own_roles import KeptPromises, OwnRolesSuite
from paxos_des.paxos.checks.suite import CheckSuite
from paxos_des.paxos.multi_paxos import Paxos
from paxos_des.paxos.records import Voted
from paxos_des.paxos.types import Slot
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.events import DurableEvent, RecoverEvent


def with_old_checks(
    kind: type[CheckSuite], protocol: Paxos, scenario: Scenario, context: CheckContext
) -> type[CheckSuite]:
    """Return the suite to use in place of today's."""
    if scenario.role_rules == "v1" and context.has_own_roles:
        kind = OldRolesSuite
    if scenario.record_rules == "v1":
        kind = with_rule(_OldRoleRecords if kind is OwnRolesSuite else kind, _OldRecords)
    if scenario.mutant_rules == "v1" and protocol.has_corrected_bug(scenario):
        kind = with_rule(kind, _NumberedSenders)
    return kind


class _Disk(AcceptorDisk):
    """Any other data makes the records unreadable."""

    def _add_other(self, _: DurableEvent) -> None:
        self.is_readable = False


class _Promises(KeptPromises):
    """A stored promise may be lowered."""

    def observers(self) -> Observers:
        return {Voted: self._on_record}


class _Durability(PlainDurability):
    """Only a `Forget` frees slots, and it does so whether or not the acceptor has stored it."""

    def _on_record(self, entry: DurableEvent) -> None: ...

    def _judge_deletions(self, entry: RecoverEvent) -> None: ...

    def _first_needed(self, _: NodeId) -> Slot:
        return self._obsolete_below

    def _highest_snapshot(self) -> Slot:
        return 0


class _OldRecords(CheckSuite):
    """`record_rules = "v1"`, for the history that the safety checks of any suite read."""

    def _make_history(self, context: CheckContext) -> BallotHistory:
        history = super()._make_history(context)
        history.disks.default_factory = _Disk
        return history


class _OldRoleRecords(OwnRolesSuite):
    """`record_rules = "v1"`, for custom roles. Responses are checked against applied slots."""

    promises_type = _Promises
    durability_type = _Durability

    def _make_exactly_once(self, context: CheckContext) -> Check | None:
        return CheckSuite._make_exactly_once(self, context)


class _NumberedSenders(CheckSuite):
    """`mutant_rules = "v1"`: a numbered answer does not count for the acceptor that sent it."""

    def _senders(self) -> Senders:
        return lambda names, _: tuple(names)
