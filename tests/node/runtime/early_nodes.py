"""Variants of Raft that send before their writes are durable: correct ones, and their bugs."""

from dataclasses import dataclass

from experiments.raft.raft import Appended, AppendEntries, Raft, Vote


@dataclass(frozen=True)
class Saved:
    """From a leader to itself. It waits for the disk, so it says that the log is durable."""

    term: int
    index: int


class ParallelLeader(Raft):
    """Sends entries while it writes them, and counts itself once they are durable."""

    saved_index = 0

    def send(self, to, message):
        super().send(to, message, waits=not isinstance(message, AppendEntries))

    def on_request(self, request):
        super().on_request(request)
        if self.role == "leader":
            self.send(self.name, Saved(self.current_term, len(self.log) - 1))

    def on_vote(self, sender, message):
        self.saved_index = 0
        super().on_vote(sender, message)

    def on_message(self, sender, message):
        if not isinstance(message, Saved):
            super().on_message(sender, message)
        elif self.role == "leader" and message.term == self.current_term:
            self.saved_index = max(self.saved_index, message.index)

    def may_commit(self, index):
        copies = sum(one >= index for one in (self.own_index(), *self.match_index.values()))
        return copies > len(self.nodes) // 2 and super().may_commit(index)

    def own_index(self):
        return self.saved_index


class CountsItselfAtOnce(ParallelLeader):
    def own_index(self):
        return len(self.log) - 1


class EarlyReply(ParallelLeader):
    """Answers without waiting for the writes of later entries."""

    def reply(self, request, result):
        super().reply(request, result, waits=False)


class RepliesBeforeMajority(EarlyReply, CountsItselfAtOnce):
    invariants = ()


class EarlyRefusal(Raft):
    """Refuses at once: that promises nothing."""

    def send(self, to, message):
        super().send(to, message, waits=not self.is_early(message))

    def is_early(self, message):
        return isinstance(message, Vote) and not message.granted


class EarlyVote(EarlyRefusal):
    def is_early(self, message):
        return isinstance(message, Vote)


class EarlyAcknowledgement(EarlyRefusal):
    def is_early(self, message):
        return isinstance(message, Appended)
