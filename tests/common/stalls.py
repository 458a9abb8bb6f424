"""Protocols with bugs that stop their progress. The base class of each bug is its correct twin."""

from collections import namedtuple

from experiments.raft.raft import Raft
from experiments.time_to_failure.caspaxos import CasPaxos
from experiments.time_to_failure.chain import Chain, Forward
from paxos_des import Node
from paxos_des.paxos.leader import Leader

Ask, Vote = namedtuple("Ask", "term"), namedtuple("Vote", "term")  # noqa: PYI024


class Election(Node):
    """Needs random timeouts: nodes that begin an election together all lose it."""

    def on_start(self):
        self.enter(self.storage.get("term", 0))

    def enter(self, term):
        self.term = self.storage["term"] = term
        self.leads = False
        self.set_timer("election", 0.150, 0.300)

    def on_timer(self, _):
        self.enter(self.term + 1)
        self.send(self.peers, Ask(self.term))

    def on_message(self, sender, message):
        if isinstance(message, Ask) and message.term > self.term:
            self.enter(message.term)
            self.send(sender, Vote(message.term))
        elif isinstance(message, Vote) and message.term == self.term:
            self.leads = True

    def on_request(self, request):
        if self.leads:
            self.reply(request)


class SilentAfterRestart(Election):
    def on_restart(self):
        self.on_start()
        self.on_request = lambda _: None


class NoTimerAfterRestart(Raft):
    def on_restart(self):
        self.on_start()
        self.cancel_timer("election")


class NoBacktracking(Raft):
    """The leader does not go back in its log for a follower that lacks entries."""

    def on_appended(self, sender, message):
        if message.success:
            super().on_appended(sender, message)


class CandidateNeverRetries(Raft):
    def start_election(self):
        super().start_election()
        self.cancel_timer("election")


class NoAnswerToRetry(Raft):
    """A request that is in the log already is ignored, although its answer may have been lost."""

    def on_request(self, request):
        if all(entry.request != request for entry in self.log):
            super().on_request(request)


class NoRetryTimer(CasPaxos):
    def begin(self):
        super().begin()
        self.cancel_timer("retry")


class NoResend(Chain):
    def on_timer(self, _):
        pass


class NoResendAfterRestart(Chain):
    def on_restart(self):
        self.pass_on = lambda: None
        self.on_start()
        del self.pass_on


class IgnoresResends(Chain):
    """A node does not acknowledge a write again, although its first answer may have been lost."""

    def on_message(self, sender, message):
        if isinstance(message, Forward) and message.start + len(message.writes) <= self.committed:
            return
        super().on_message(sender, message)


class VotesOnlyOnce(Raft):
    """A new term does not clear the vote."""

    def save_vote(self, term, candidate):
        super().save_vote(term, candidate or self.voted_for)


class NeverStepsDown(Raft):
    """A leader ignores the answers that tell it of a later term, and all candidates."""

    def on_message(self, sender, message):
        if self.role != "leader" or message.term <= self.current_term:
            super().on_message(sender, message)


class SilentAboutGaps(Raft):
    """A follower does not tell the leader that it lacks entries."""

    def on_append_entries(self, sender, message):
        if message.prev_log_index < len(self.log):
            super().on_append_entries(sender, message)
        else:
            self.set_timer("election", *self.election_timeout)


class LeavesItsQueue(CasPaxos):
    """After an answer, a proposer does not begin with the next request that waits."""

    def finish(self):
        waiting, self.queue = self.queue[1:], self.queue[:1]
        super().finish()
        self.queue = waiting


class NoElectionAfterRestart(Election):
    def on_restart(self):
        self.on_start()
        self.on_timer = lambda _: None


class NeverTakesOver(Leader):
    def follow(self, primary):
        if primary != self.name or primary == self.initial_primary:
            super().follow(primary)


class MuteSuccessor(Leader):
    """A leader that has taken over ignores clients."""

    def _on_request(self, command):
        if not self.is_primary or self.name == self.initial_primary:
            super()._on_request(command)
