"""A Raft key-value store with group commit, background checkpoints and snapshot transfers.

`params.bug` selects a mistake. `Server` does its background work in timer handlers, and
`ProcessServer` in SimPy processes.
"""
# ruff: noqa: PYI024, RUF012 - written as a user would

from collections import namedtuple

from paxos_des import Node

Entry = namedtuple("Entry", "term request")
Image = namedtuple("Image", "index term state results")
AskVote = namedtuple("AskVote", "term last")
Vote = namedtuple("Vote", "term")
Append = namedtuple("Append", "term prev prev_term entries commit")
Install = namedtuple("Install", "term image")
Ack = namedtuple("Ack", "term match")
Nack = namedtuple("Nack", "term hint")

HEARTBEAT, CHECKPOINT_EVERY = 0.05, 0.12
GROUP_COMMIT, LEADER_GROUP_COMMIT, WORK = 0.004, 0.02, 0.002


def append_or_get(random, client, number):
    keys = random.choice(["x", "y", "xy"])
    return random.choice([("append", keys, f"{client[-1]}.{number} "), ("get", keys[-1])])


def store(state, operation):
    state, (name, keys, *values) = state or {}, operation
    if name == "get":
        return state, state.get(keys, "")
    return state | {key: state.get(key, "") + values[0] for key in keys}, None


class Server(Node):
    operations = append_or_get
    model = store
    params = {"bug": ""}

    def later(self, work, delay):
        if work not in self.planned:
            self.planned.add(work)
            self.start_timer(work, delay)

    def start_timer(self, work, delay):
        self.set_timer(work, delay)

    def on_timer(self, work):
        self.planned.discard(work)
        getattr(self, work)()

    def on_start(self):
        self.bug, self.planned = self.params["bug"], set()
        self.term, self.voted = self.storage.get("term", (0, None))
        self.load(self.storage.get("image", Image(0, 0, {}, {})))
        stored = self.storage.get("log", {})
        while self.last() + 1 in stored:
            self.log[self.last() + 1] = stored[self.last() + 1]
        self.synced, self.is_image_unsaved = self.last(), False
        self.role, self.leader, self.match = "follower", None, 0
        self.set_timer("campaign", 0.15, 0.3)
        self.later("begin_checkpoint", CHECKPOINT_EVERY)

    def load(self, image):
        self.image, self.log, self.keys_done = image, {}, 0
        self.commit = self.applied = image.index
        self.state, self.results = dict(image.state), dict(image.results)

    def last(self):
        return max(self.log, default=self.image.index)

    def term_at(self, index):
        return self.log[index].term if index in self.log else self.image.term

    def position(self):
        return self.term_at(self.last()), self.last()

    # Elections.

    def enter(self, term, voted=None):
        self.term, self.voted = self.storage["term"] = term, voted
        self.role, self.leader, self.match = "follower", None, 0
        if self.bug == "new-term-skips-flush" and not self.is_image_unsaved:
            self.synced = self.last()
        if self.bug == "new-term-skips-image" and self.is_image_unsaved:
            self.is_image_unsaved, self.synced = False, self.image.index

    def campaign(self):
        self.set_timer("campaign", 0.15, 0.3)
        if self.role != "leader":
            self.enter(self.term + 1, self.name)
            self.role, self.votes = "candidate", {self.name}
            self.send(self.peers, AskVote(self.term, self.position()))

    def on_message(self, sender, message):
        if message.term > self.term:
            self.enter(message.term)
        if message.term < self.term:
            if isinstance(message, Append | Install):
                self.send(sender, Nack(self.term, self.last() + 1))
            return
        if isinstance(message, Append | Install):
            self.role, self.leader = "follower", sender
            self.believes(sender)
            self.set_timer("campaign", 0.15, 0.3)
        getattr(self, f"got_{type(message).__name__.lower()}")(sender, message)

    def got_askvote(self, sender, message):
        if self.voted in (None, sender) and message.last >= self.position():
            self.term, self.voted = self.storage["term"] = self.term, sender
            self.set_timer("campaign", 0.15, 0.3)
            self.send(sender, Vote(self.term))

    def got_vote(self, sender, _):
        if self.role == "candidate":
            self.votes.add(sender)
            if len(self.votes) > len(self.nodes) // 2:
                self.role, self.leader = "leader", self.name
                self.believes(self.name)
                self.next = dict.fromkeys(self.peers, self.last() + 1)
                self.matches = dict.fromkeys(self.peers, 0)
                self.propose(None)

    # The leader.

    def on_request(self, request):
        if self.role == "leader":
            self.propose(request)
        elif self.leader:
            self.redirect(request, self.leader)

    def propose(self, request):
        self.log[self.last() + 1] = Entry(self.term, request)
        self.later("flush", LEADER_GROUP_COMMIT)
        self.replicate()

    def replicate(self):
        if self.role != "leader":
            return
        self.later("replicate", HEARTBEAT)
        for peer, index in self.next.items():
            if index <= self.image.index:
                self.send(peer, Install(self.term, self.image))
            else:
                entries = tuple(self.log[one] for one in range(index, self.last() + 1))
                prev = index - 1
                self.send(peer, Append(self.term, prev, self.term_at(prev), entries, self.commit))

    def got_nack(self, sender, message):
        if self.role == "leader":
            self.next[sender] = min(self.next[sender], message.hint)

    def got_ack(self, sender, message):
        if self.role == "leader":
            self.matches[sender] = max(self.matches[sender], message.match)
            self.next[sender] = self.matches[sender] + 1
            self.advance()

    def advance(self):
        own = self.last() if self.bug == "counts-own-buffer" else self.synced
        index = sorted([own, *self.matches.values()])[(len(self.nodes) - 1) // 2]
        if index > self.commit and self.term_at(index) == self.term:
            self.decide(index)

    def decide(self, index):
        while self.commit < index:
            self.commit += 1
            self.learned(self.commit - 1, self.log[self.commit].request or "noop")
        self.plan_apply()

    # The follower.

    def got_append(self, sender, message):
        prev, has_news = message.prev, False
        if prev >= self.image.index and (
            prev > self.last() or self.term_at(prev) != message.prev_term
        ):
            self.send(sender, Nack(self.term, min(prev, self.commit + 1)))
            return
        for index, entry in enumerate(message.entries, prev + 1):
            if index > self.image.index and self.log.get(index) != entry:
                self.log = {one: old for one, old in self.log.items() if one < index}
                self.log[index], has_news = entry, True
                if self.bug != "truncation-keeps-synced":
                    self.synced = min(self.synced, index - 1)
        self.match = max(self.match, prev + len(message.entries))
        self.decide(min(message.commit, self.match))
        self.acknowledge(is_hasty=self.bug == "acks-buffered-repeat" and not has_news)

    def got_install(self, _, message):
        image = message.image
        if image.index > self.last() or (
            image.index > self.commit and self.term_at(image.index) != image.term
        ):
            self.load(image)
            self.synced, self.is_image_unsaved = 0, True
        self.match = max(self.match, image.index)
        self.acknowledge()

    def acknowledge(self, *, is_hasty=False):
        if self.match > self.synced:
            self.later("flush", GROUP_COMMIT)
        if self.match <= self.synced or is_hasty:
            self.send(self.leader, Ack(self.term, self.match))

    # The background work.

    def flush(self):
        if self.synced < self.last() or self.is_image_unsaved:
            stored = self.storage.get("log", {})
            kept = {one: old for one, old in stored.items() if one <= self.synced}
            log = kept | {one: new for one, new in self.log.items() if one > self.synced}
            self.storage.update(log=log, **({"image": self.image} if self.is_image_unsaved else {}))
        self.synced, self.is_image_unsaved = self.last(), False
        self.plan_apply()
        if self.role == "leader":
            self.advance()
        elif self.leader:
            self.acknowledge()

    def plan_apply(self):
        if self.applied < min(self.commit, self.synced):
            self.later("apply", WORK)

    def apply(self):
        """Apply one key of the next entry."""
        if self.applied >= min(self.commit, self.synced):
            return
        request = self.log[self.applied + 1].request
        if request is not None and request not in self.results:
            name, keys, *values = request.operation
            self.state, result = store(self.state, (name, keys[self.keys_done], *values))
            self.keys_done = (self.keys_done + 1) % len(keys)
            if not self.keys_done:
                self.results[request] = result
        if not self.keys_done:
            self.applied += 1
            if request is not None and self.role == "leader":
                self.reply(request, self.results[request])
        self.plan_apply()

    def begin_checkpoint(self):
        self.later("begin_checkpoint", CHECKPOINT_EVERY)
        is_busy = self.keys_done and self.bug != "checkpoint-during-apply"
        if self.applied > self.image.index and not is_busy:
            results = self.results if self.bug == "checkpoint-shares-results" else {**self.results}
            self.draft = Image(self.applied, self.term_at(self.applied), self.state, results)
            self.later("write_checkpoint", 2 * WORK)
            if self.bug == "trims-before-checkpoint":
                self.trim_stored(self.applied)

    def write_checkpoint(self):
        draft = self.draft._replace(results=dict(self.draft.results))
        if self.bug == "checkpoint-takes-later-index":
            draft = draft._replace(index=self.applied, term=self.term_at(self.applied))
        if draft.index > self.image.index:
            self.image = self.storage["image"] = draft
            self.log = {one: entry for one, entry in self.log.items() if one > draft.index}
            self.trim_stored(draft.index)

    def trim_stored(self, index):
        stored = self.storage.get("log", {})
        self.storage["log"] = {one: old for one, old in stored.items() if one > index}


class ProcessServer(Server):
    def start_timer(self, work, delay):
        def steps():
            yield self.env.timeout(delay)
            self.on_timer(work)

        process = steps()
        process.__name__ = work
        self.env.process(process)
