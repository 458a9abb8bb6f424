"""Raft, as in Figure 2 of "In Search of an Understandable Consensus Algorithm (Extended Version)".

Comments name the rules of Figure 2 and the sections of the paper. Membership changes (section 6)
and log compaction (section 7) are left out.
"""

from dataclasses import dataclass
from typing import Any, NamedTuple

from paxos_des import Node, Request


class Entry(NamedTuple):
    """An entry of the log: what a client asks for, and the term of the leader that got it."""

    term: int
    request: Request | None


@dataclass(frozen=True)
class RequestVote:
    """From a candidate to all others."""

    term: int
    last_log_index: int
    last_log_term: int


@dataclass(frozen=True)
class Vote:
    """The answer to a RequestVote."""

    term: int
    granted: bool


@dataclass(frozen=True)
class AppendEntries:
    """From the leader to each other node. It is the heartbeat, too."""

    term: int
    prev_log_index: int
    prev_log_term: int
    entries: tuple[Entry, ...]
    leader_commit: int


@dataclass(frozen=True)
class Appended:
    """The answer to an AppendEntries. The log agrees with the leader's up to `match_index`."""

    term: int
    success: bool
    match_index: int = 0


Message = RequestVote | Vote | AppendEntries | Appended


def counter(state: int | None, operation: tuple[Any, ...]) -> tuple[int, int]:
    """Return the next state and the result. An `add` that is executed twice shows in the result."""
    total = state or 0
    if operation[0] == "add":
        total += operation[1]
    return total, total


def election_safety(nodes: list["Raft"], leaders: dict[int, str]) -> None:
    """Elect at most one leader in a term (5.2)."""
    for node in nodes:
        if node.role == "leader":
            first = leaders.setdefault(node.current_term, node.name)
            assert first == node.name, (
                f"term {node.current_term}: {first} and {node.name} both lead"
            )


def leader_completeness(nodes: list["Raft"], last: dict[str, Any]) -> None:
    """Leaders have every entry that was committed in an earlier term (5.4)."""
    for node in nodes:
        if node.commit_index > last.get("index", 0):
            entry = node.log[node.commit_index]
            last.update(index=node.commit_index, term=node.current_term, entry=entry)
        if node.role == "leader" and node.current_term > last.get("term", node.current_term):
            found = node.log[last["index"] :][:1]
            assert found == [last["entry"]], (
                f"{node.name} leads term {node.current_term} without entry {last['index']}, "
                f"which was committed in term {last['term']}"
            )


class Raft(Node):
    """A server. `log[0]` is not an entry, so that the first index is 1, as in the paper."""

    invariants = (election_safety, leader_completeness)
    model = counter
    operations = (("add", 1), ("read",))
    heartbeat = 0.050
    params = {"election_timeout": 0.150, "election_timeout_max": None}  # noqa: RUF012 - copied

    @property
    def election_timeout(self) -> tuple[float, float]:
        """The range of the timeout, in seconds: by default, up to twice the shortest."""
        shortest = self.params["election_timeout"]
        return shortest, self.params["election_timeout_max"] or 2 * shortest

    def on_start(self) -> None:
        self.current_term: int = self.storage.get("current_term", 0)
        self.voted_for: str | None = self.storage.get("voted_for")
        self.log = self.storage.log("log")
        if not self.log:
            self.log.append(Entry(0, None))
        self.role = "follower"
        self.leader: str | None = None
        self.votes: set[str] = set()
        self.commit_index = 0  # also lastApplied: what is committed is applied at once
        self.next_index: dict[str, int] = {}
        self.match_index: dict[str, int] = {}
        self.state: int | None = None
        self.results: dict[tuple[str, int], int] = {}
        self.set_timer("election", *self.election_timeout)

    def save_vote(self, term: int, candidate: str | None) -> None:
        self.current_term, self.voted_for = term, candidate
        self.storage.update(current_term=term, voted_for=candidate)

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.start_election()
        elif self.role == "leader":
            self.send_heartbeats()

    def on_message(self, sender: str, message: Message) -> None:
        if message.term > self.current_term:  # All Servers: convert to follower
            if self.role == "leader" and not isinstance(message, AppendEntries):
                self.believes(None)  # only an AppendEntries names the successor
            self.save_vote(message.term, None)
            self.role, self.leader = "follower", None
        is_current = message.term == self.current_term
        match message:
            case RequestVote():
                self.on_request_vote(sender, message)
            case AppendEntries():
                self.on_append_entries(sender, message)
            case Vote() if is_current and self.role == "candidate":
                self.on_vote(sender, message)
            case Appended() if is_current and self.role == "leader":
                self.on_appended(sender, message)

    # Leader election: section 5.2

    def start_election(self) -> None:
        if self.role == "leader":
            self.believes(None)
        self.role, self.leader = "candidate", None
        self.save_vote(self.current_term + 1, self.name)
        self.votes = {self.name}
        self.set_timer("election", *self.election_timeout)
        last = len(self.log) - 1
        self.send(self.peers, RequestVote(self.current_term, last, self.log[last].term))

    def on_request_vote(self, sender: str, message: RequestVote) -> None:
        own = self.log[-1].term, len(self.log) - 1
        granted = (
            message.term == self.current_term
            and self.voted_for in (None, sender)
            and (message.last_log_term, message.last_log_index) >= own  # as up-to-date (5.4.1)
        )
        if granted:
            self.save_vote(self.current_term, sender)
            self.set_timer("election", *self.election_timeout)
        self.send(sender, Vote(self.current_term, granted))

    def on_vote(self, sender: str, message: Vote) -> None:
        if message.granted:
            self.votes.add(sender)
        if len(self.votes) > len(self.nodes) // 2:
            self.role, self.leader = "leader", self.name
            self.believes(self.name)
            self.next_index = dict.fromkeys(self.peers, len(self.log))
            self.match_index = dict.fromkeys(self.peers, 0)
            self.send_heartbeats()

    # Log replication: section 5.3

    def on_request(self, request: Request) -> None:
        if self.role == "leader":
            self.log.append(Entry(self.current_term, request))
            self.send_heartbeats()
        elif self.leader is not None:
            self.redirect(request, self.leader)

    def send_heartbeats(self) -> None:
        for peer in self.peers:
            self.send_entries(peer)
        self.set_timer("heartbeat", self.heartbeat)
        self.set_timer(
            "election", *self.election_timeout
        )  # so it runs when this node leads no more

    def send_entries(self, peer: str) -> None:
        start = self.next_index[peer]
        before, entries = self.log[start - 1], tuple(self.log[start:])
        message = AppendEntries(
            self.current_term, start - 1, before.term, entries, self.commit_index
        )
        self.send(peer, message)

    def on_append_entries(self, sender: str, message: AppendEntries) -> None:
        previous = message.prev_log_index
        if message.term < self.current_term:  # rule 1
            self.send(sender, Appended(self.current_term, success=False))
            return
        self.role, self.leader = "follower", sender
        self.believes(sender)
        self.set_timer("election", *self.election_timeout)
        if previous >= len(self.log) or self.log[previous].term != message.prev_log_term:  # rule 2
            self.send(sender, Appended(self.current_term, success=False))
            return
        self.store(previous + 1, message.entries)
        last = previous + len(message.entries)
        self.commit(min(message.leader_commit, last))  # rule 5
        self.send(sender, Appended(self.current_term, success=True, match_index=last))

    def store(self, start: int, entries: tuple[Entry, ...]) -> None:
        for index, entry in enumerate(entries, start):
            if index < len(self.log) and self.log[index].term != entry.term:
                del self.log[index:]  # rule 3: it conflicts with a new one
            if index == len(self.log):
                self.log.append(entry)  # rule 4

    def on_appended(self, sender: str, message: Appended) -> None:
        if not message.success:
            self.next_index[sender] = max(1, self.next_index[sender] - 1)
            self.send_entries(sender)
            return
        self.match_index[sender] = max(self.match_index[sender], message.match_index)
        self.next_index[sender] = self.match_index[sender] + 1
        matched = sorted([len(self.log) - 1, *self.match_index.values()])
        on_majority = matched[(len(matched) - 1) // 2]
        if self.may_commit(on_majority):
            self.commit(on_majority)

    def may_commit(self, index: int) -> bool:
        """Say whether counting replicas is enough to commit an entry (5.4.2)."""
        return bool(self.log[index].term == self.current_term)

    def commit(self, index: int) -> None:
        while self.commit_index < index:
            self.commit_index += 1
            request = self.log[self.commit_index].request
            self.learned(self.commit_index - 1, request)  # paxos_des counts from 0
            result = self.execute(request)
            if self.role == "leader":
                self.reply(request, result)

    def execute(self, request: Request) -> int:
        """Execute a request, but not again if its client has sent it twice (8)."""
        key = request.client, request.number
        if key not in self.results:
            self.state, self.results[key] = counter(self.state, request.operation)
        return self.results[key]
