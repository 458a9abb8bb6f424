"""`exactly-once` for variants of Paxos, which may answer before any replica has applied a slot.

A Paxos variant may respond before any replica has applied the command, so `exactly-once` compares
each response with the *chosen log* at the moment the client receives it. A value enters that log
once a quorum has voted for it or a leader has learned it.

- A state-changing command must be chosen before it is acknowledged, even if the response names no
  slot or the write is immediately overwritten.
- Its result must match executing the chosen log, treating undecided slots as no-ops. Replicas must
  later compute the same result.
- An acknowledged write must not be overwritten by one that completed before it began. This can
  happen if the newer write fills a log gap, even with a stable phase 1, because a former primary
  may still win a vote there.
- A read that names a slot must match the chosen log at some point during the request.
- Reads, failed `cas` operations and writes of the current value need not be chosen;
  `linearizability` covers them.

With a custom state machine, a response's result is compared only with what the replicas computed.

`exactly-once` is `not checked` if it cannot evaluate a response. This happens in two cases:

- The command seems to lack a quorum of votes, but your custom message types might carry votes.
- The response names no slot and has a custom operation or result, such as "busy".

Without a state machine, client responses are still checked: by `durability` if every `Reply` gives
its command's slot, and otherwise by `exactly-once`.
"""

from typing import NamedTuple

from paxos_des.checks.check import CheckContext, Observers, Verdict
from paxos_des.checks.evidence import Evidence
from paxos_des.checks.linearizability.models import Action, apply
from paxos_des.checks.replicas import CommandId, ExactlyOnce
from paxos_des.checks.values import describe_value
from paxos_des.checks.watermark import LowWatermark
from paxos_des.node.runtime.commands import Command, Slot, commands_in
from paxos_des.node.runtime.events import ApplyEvent
from paxos_des.node.values import same_value, value_key
from paxos_des.paxos.checks.chosen_log import ChosenLog
from paxos_des.paxos.checks.log_model import KeyState, LogModel, is_change_of_acceptors
from paxos_des.sim.events import CompleteEvent, InvokeEvent

UNAPPLIED_MAX = 1_000
"""Limits the slots that are executed for one answer, and the answers that wait for a replica."""


class _Answer(NamedTuple):
    """An answer, and the index of its request."""

    entry: CompleteEvent
    invoked_at: int


def _has_own_meaning(answer: CompleteEvent, action: Action) -> bool:
    """Return whether no built-in state machine has this operation, or gives it such a result. The
    answer may then be that of a read, or a refusal such as "busy".
    """
    if action is None:
        return not is_change_of_acceptors(answer.command)
    usual_type = {"cas": bool, "append": int}.get(action[0])
    return answer.result is not None and type(answer.result) is not usual_type


class ChosenAnswers(ExactlyOnce):
    """Judges answers by the chosen log.

    - A command that changes the state is answered only if it is chosen.
    - Its result is the one that the chosen slots give. An open slot counts as a no-op, as it can
      still get one. Replicas compute the same result when they apply the command.
    - An answered write is not overwritten by one that was answered before it was requested.
    - A read that names a slot returns a state of the chosen log. Other reads are left to
      `linearizability`.

    The verdict is "not checked" after an answer that only unreadable votes, or an unknown state
    machine, can justify. Without replicas, it also is while `durability` judges all answers, as for
    the built-in roles.
    """

    def __init__(
        self,
        log: ChosenLog,
        context: CheckContext,
        watermark: LowWatermark,
        evidence: Evidence,
        *,
        has_durability: bool,
    ) -> None:
        super().__init__(watermark, evidence)
        self._log, self._model = log, LogModel(context.replica)
        self._has_state = context.replica != "none"
        self._has_doubt = False
        self._is_redundant = has_durability and not context.may_apply
        self._first_unapplied: Slot = 0  # only up to date after `_skip_applied`
        self._invoked_at: dict[CommandId, int] = {}  # of the open requests
        self._early: dict[CommandId, _Answer] = {}  # no replica has applied their commands yet
        # For an open write that has taken effect: the early answer of one that will overwrite it.
        self._overwritten_by: dict[CommandId, CompleteEvent] = {}

    @property
    def verdict(self) -> Verdict:
        is_unchecked = (self._has_doubt or self._is_redundant) and self.violation is None
        return "not checked" if is_unchecked else super().verdict

    def observers(self) -> Observers:
        observers = super().observers()
        return {**observers, InvokeEvent: self._on_invoke} if self._has_state else observers

    def _on_invoke(self, entry: InvokeEvent) -> None:
        self._invoked_at.setdefault((entry.command.client, entry.command.sequence), entry.index)

    # When a client gets an answer.

    def _on_complete(self, entry: CompleteEvent) -> None:
        command_id = (entry.command.client, entry.command.sequence)
        invoked_at = self._invoked_at.pop(command_id, -1)
        older = self._overwritten_by.pop(command_id, None)
        applied = self._model.recent.get(command_id)
        if entry.slot is None and entry.outcome == "ok":
            self._is_redundant = False
        if entry.outcome != "ok":
            self._leased_reads.add(*command_id)
        elif older is not None:
            self._reject_order(older, entry, entry)
        elif applied is not None and same_value(applied.entry.result, entry.result):
            applied.answered_at = entry.index
        elif self._has_state or self._applied or not self._log.has(entry.command, entry.slot):
            effect = self._effects.get(command_id) if applied is None else applied.entry
            self._judge(command_id, _Answer(entry, invoked_at), effect)

    def _judge(self, command_id: CommandId, answer: _Answer, effect: ApplyEvent | None) -> None:
        entry, command = answer.entry, answer.entry.command
        _, action = self._model.parse(command)
        if action == ("read",):
            self._leased_reads.add(*command_id)
            if entry.slot is not None:
                self._judge_read(answer, effect)
        elif entry.slot is None and _has_own_meaning(entry, action):
            self._leased_reads.add(*command_id)
            self._has_doubt = True
        elif effect is not None:
            self._compare_result(entry, effect)
        elif self._truncated.has(*command_id):
            return
        elif self._log.has(command, entry.slot):
            self._await_effect(command_id, answer)
            self._judge_early_result(entry)
        else:
            self._judge_unchosen(command_id, answer)

    def _judge_read(self, answer: _Answer, effect: ApplyEvent | None) -> None:
        entry, is_possible = answer.entry, self._changes_nothing(answer)
        if not is_possible and effect is not None and effect.slot == entry.slot:
            self._compare_result(entry, effect)
        elif is_possible is False:
            self._reject_answer(entry, "the chosen slots did not give it during the request")

    def _judge_early_result(self, entry: CompleteEvent) -> None:
        key, action = self._model.parse(entry.command)
        if action is None or (action[0] == "write" and entry.result is None):
            return  # no state is needed for this result
        states = self._states_of(key, before=entry.command)
        if states is None:
            return  # the result is compared when a replica applies the command
        _, result = apply(states[-1].value, action)
        if not same_value(result, entry.result):
            self._reject_answer(entry, f"the chosen slots give {value_key(result).decode()}")

    def _judge_unchosen(self, command_id: CommandId, answer: _Answer) -> None:
        entry = answer.entry
        _, action = self._model.parse(entry.command)
        is_harmless: bool | None = False
        if action is not None and action[0] == "cas" and entry.result is False:
            is_harmless = True
        elif action is not None and action[0] != "append" and self._has_state:
            is_harmless = self._changes_nothing(answer)
        if is_harmless:
            self._leased_reads.add(*command_id)
        elif self._log.may_have(entry.command) or self._skip_applied() < self._watermark.slot:
            self._await_effect(command_id, answer)
            self._has_doubt = True
        elif is_harmless is None and entry.slot is None:
            self._leased_reads.add(*command_id)
            self._has_doubt = True
        else:
            command = describe_value(entry.command)
            message = f"{entry.node} got an answer to {command}, which is not chosen in any slot"
            self.violate(entry.time_us, message, entry.index)

    def _changes_nothing(self, answer: _Answer) -> bool | None:
        """Return whether a state during the request gives its result, and is the same afterwards.
        That holds for a read, and for a write of the present value. None: it is not known.
        """
        key, action = self._model.parse(answer.entry.command)
        for state in reversed(self._states_of(key) or ()):
            after, result = apply(state.value, action)
            if same_value(after, state.value) and same_value(result, answer.entry.result):
                return True
            if state.answered_at < answer.invoked_at:
                return False  # earlier states were gone when the request began
        return None

    def _states_of(self, key: str, before: Command | None = None) -> list[KeyState] | None:
        """Return the last states of a key in the chosen log, up to a command or to the end. Return
        None if they are not known.
        """
        first = self._skip_applied()
        last = max(self._log.last_slot(), first)
        if first < self._watermark.slot or last - first > UNAPPLIED_MAX:
            return None
        unapplied: dict[CommandId, Command] = {}
        for slot in range(first, last + 2):  # unreadable messages may have used a further slot
            value = self._log.value_in(slot)
            if value is None and self._log.may_be_chosen(slot):
                return None
            for command in commands_in(value):
                command_id = (command.client, command.sequence)
                if command == before:
                    return self._model.states_of(key, list(unapplied.values()))
                if self._may_be_skipped(command):
                    return None
                if command_id not in self._effects and not self._truncated.has(*command_id):
                    unapplied.setdefault(command_id, command)
        return self._model.states_of(key, list(unapplied.values())) if before is None else None

    def _may_be_skipped(self, command: Command) -> bool:
        """Return whether replicas may leave a write out, as its client no longer waits for it."""
        is_closed = self._leased_reads.has(command.client, command.sequence)
        return is_closed and self._model.parse(command)[1] != ("read",)

    def _await_effect(self, command_id: CommandId, answer: _Answer) -> None:
        if len(self._early) < UNAPPLIED_MAX:
            self._early[command_id] = answer
        else:
            self._has_doubt = True

    # When a replica applies a command.

    def _check_effect(self, entry: ApplyEvent, command: Command) -> None:
        super()._check_effect(entry, command)
        if entry.repeated:
            return
        command_id = (command.client, command.sequence)
        self._model.add(command_id, entry)
        if not self._early:
            return
        answer = self._early.pop(command_id, None)
        if answer is not None:
            self._model.recent[command_id].answered_at = answer.entry.index
            self._compare_result(answer.entry, entry)
            if older := self._older_write(command, answer.invoked_at):
                self._reject_order(older, answer.entry, entry)
        elif older := self._older_write(command, self._invoked_at.get(command_id, -1)):
            self._overwritten_by[command_id] = older

    def _older_write(self, command: Command, invoked_at: int) -> CompleteEvent | None:
        """Return an answer from before a write's request, to a write that will overwrite it."""
        key, action = self._model.parse(command)
        if action is None or action[0] != "write":
            return None
        for older, _ in self._early.values():
            if older.index > invoked_at:
                break
            its_key, its_action = self._model.parse(older.command)
            is_write = its_action is not None and its_action[0] == "write" and its_key == key
            is_other = is_write and not same_value(its_action, action)
            if is_other and self._states_of(key, before=older.command) is not None:
                return older
        return None

    def _reject_order(
        self, older: CompleteEvent, newer: CompleteEvent, now: CompleteEvent | ApplyEvent
    ) -> None:
        message = (
            f"{describe_value(older.command)} was answered before {describe_value(newer.command)} "
            "was requested, but comes later in the log and overwrites it"
        )
        self.violate(now.time_us, message, older.index, newer.index, now.index)

    def _compare_result(self, answer: CompleteEvent, effect: ApplyEvent) -> None:
        if not same_value(effect.result, answer.result):
            self._reject_result(answer, effect)

    def _skip_applied(self) -> Slot:
        """Return the first slot that no replica has applied."""
        while self._first_unapplied in self._applied:
            self._first_unapplied += 1
        return self._first_unapplied

    def _drop(self, old: Slot, new: Slot) -> None:
        self._skip_applied()
        self._log.drop_below(new)
        super()._drop(old, new)
