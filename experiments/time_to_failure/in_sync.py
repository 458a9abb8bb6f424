"""One partition with in-sync replicas, as in Kafka, and five published bugs.

The search is not tuned on them. A controller names the leader and keeps the set of in-sync replicas
(ISR). Followers fetch records from the leader. A record is committed when the whole ISR has it,
which has to be two brokers or more. The high watermark is the number of committed records.

Unlike in Kafka, the controller is a single node, and a broker syncs each write to its disk.
"""

from collections.abc import Iterator
from typing import Any, NamedTuple

from paxos_des import UNKNOWN, Node, Request

TICK, FETCH_TIMEOUT, SESSION_TIMEOUT, MAX_LAG = 0.05, 0.1, 0.2, 0.3
MIN_ISR = 2


class Record(NamedTuple):
    epoch: int
    request: Request


class Heartbeat(NamedTuple):
    incarnation: int  # how often the broker has started


class Assignment(NamedTuple):
    """The controller's state. Each change has a new version, and each new leader a new epoch."""

    version: int
    epoch: int
    leader: str | None
    incarnation: int  # of the leader, which does not lead this epoch again after a restart
    isr: tuple[str, ...]


class AlterIsr(NamedTuple):
    version: int
    isr: tuple[str, ...]


class AskEpochEnd(NamedTuple):
    tag: tuple[int, int]  # the answer repeats it
    epoch: int
    last_epoch: int


class EpochEnd(NamedTuple):
    """The leader's last epoch that is not after the follower's, and where its records end."""

    tag: tuple[int, int]
    last_epoch: int
    end: int


class Fetch(NamedTuple):
    tag: tuple[int, int]
    epoch: int
    offset: int


class Records(NamedTuple):
    tag: tuple[int, int]
    records: tuple[Record, ...]
    high_watermark: int


def offsets(state: int | None, operation: tuple[str], result: Any) -> Iterator[int]:  # noqa: ANN401
    """Give each append the next offset. The latest offset may be old, from a deposed leader."""
    length = state or 0
    if operation[0] == "append":
        if result is UNKNOWN or result == length:
            yield length + 1
    elif result is UNKNOWN or result <= length:
        yield length


def leaders_have_committed_records(nodes: list[Node], committed: dict[int, list[Record]]) -> None:
    for node in nodes:
        if isinstance(node, Broker) and node.leads:
            epoch = node.assignment.epoch
            if node.high_watermark > len(committed.get(epoch, ())):
                committed[epoch] = node.log[: node.high_watermark]
            for earlier, records in committed.items():
                assert earlier >= epoch or node.log[: len(records)] == records, (
                    f"{node.name} leads epoch {epoch} without a record "
                    f"that was committed in epoch {earlier}"
                )


def latest_offset_never_goes_back(nodes: list[Node], told: dict[int, int]) -> None:
    for node in nodes:
        if isinstance(node, Broker) and node.last_told:
            epoch, offset = node.last_told
            told[epoch] = offset
            before = max((one for earlier, one in told.items() if earlier < epoch), default=0)
            assert offset >= before, (
                f"{node.name} gave {offset} as the latest offset in epoch {epoch}, "
                f"and an earlier leader gave {before}"
            )


class Controller(Node):
    def on_start(self) -> None:
        first = Assignment(0, 0, self.peers[0], 1, tuple(self.peers))
        self.assignment: Assignment = self.storage.get("assignment", first)
        self.incarnations = self.storage.map("incarnations")
        self.alive = set(self.peers)
        for broker in self.peers:
            self.set_timer(broker, SESSION_TIMEOUT)

    def on_timer(self, broker: str) -> None:
        self.fence(broker)

    def on_message(self, sender: str, message: Heartbeat | AlterIsr) -> None:
        if isinstance(message, Heartbeat):
            self.on_heartbeat(sender, message.incarnation)
        elif message.version == self.assignment.version:
            self.publish(self.assignment._replace(isr=message.isr))

    def on_heartbeat(self, broker: str, incarnation: int) -> None:
        if incarnation > self.incarnations.get(broker, 1):
            self.fence(broker)
            self.incarnations[broker] = incarnation
        self.alive.add(broker)
        self.set_timer(broker, SESSION_TIMEOUT)
        if self.assignment.leader is None and broker in self.assignment.isr:
            self.elect(self.assignment.isr)
        else:
            self.send(broker, self.assignment)

    def fence(self, broker: str) -> None:
        """Take a broker out of the ISR, unless it is the last one, and replace it if it leads."""
        self.alive.discard(broker)
        isr = tuple(one for one in self.assignment.isr if one != broker) or self.assignment.isr
        if broker == self.assignment.leader:
            self.elect(isr)
        elif isr != self.assignment.isr:
            self.publish(self.assignment._replace(isr=isr))

    def elect(self, isr: tuple[str, ...]) -> None:
        leader = next((broker for broker in isr if broker in self.alive), None)
        version, epoch = self.assignment.version, self.assignment.epoch + 1
        self.publish(Assignment(version, epoch, leader, self.incarnations.get(leader, 1), isr))

    def publish(self, changed: Assignment) -> None:
        self.assignment = self.storage["assignment"] = changed._replace(version=changed.version + 1)
        self.send(self.peers, self.assignment)


class Broker(Node):
    invariants = (leaders_have_committed_records, latest_offset_never_goes_back)
    model = offsets
    operations = (("append",), ("latest",))
    nodes_needed = "all"  # any broker may be the only one that is in sync

    def on_start(self) -> None:
        self.controller = self.nodes[0]
        self.incarnation = self.storage["incarnation"] = self.storage.get("incarnation", 0) + 1
        self.assignment: Assignment = self.storage.get(
            "assignment", Assignment(-1, -1, None, 0, ())
        )
        self.log = self.storage.log("records")
        self.high_watermark: int = min(self.storage.get("checkpoint", 0), len(self.log))
        self.last_told: tuple[int, int] | None = None
        self.questions = 0
        self.enter_epoch()
        self.tick()

    def enter_epoch(self) -> None:
        leader = self.assignment.leader
        self.leads = leader == self.name and self.assignment.incarnation == self.incarnation
        self.believes(leader)
        self.epoch_start, self.epoch_began = len(self.log), self.now
        self.fetched: dict[str, int] = {}
        self.caught_up_at: dict[str, float] = {}
        self.waiting: dict[str, Fetch] = {}
        self.proposed: tuple[str, ...] = ()
        self.asked: AskEpochEnd | Fetch | None = None
        if leader not in (None, self.name):
            self.follow()

    def on_timer(self, name: str) -> None:
        if name == "tick":
            self.tick()
        elif self.asked:
            self.ask(self.asked)

    def tick(self) -> None:
        self.set_timer("tick", TICK)
        self.send(self.controller, Heartbeat(self.incarnation))
        if self.high_watermark != self.storage.get("checkpoint", 0):
            self.storage["checkpoint"] = self.high_watermark
        if self.leads:
            self.answer_fetches()
            self.propose(tuple(one for one in self.assignment.isr if not self.lags(one)))

    def on_message(
        self, sender: str, message: Assignment | AskEpochEnd | EpochEnd | Fetch | Records
    ) -> None:
        match message:
            case Assignment() if message.version > self.assignment.version:
                self.on_assignment(message)
            case AskEpochEnd() if self.leads and self.is_current(message):
                self.send(sender, EpochEnd(message.tag, *self.end_of(message.last_epoch)))
            case Fetch() if self.leads and self.is_current(message):
                self.on_fetch(sender, message)
            case EpochEnd() if self.asked and message.tag == self.asked.tag:
                self.on_epoch_end(message)
            case Records() if self.asked and message.tag == self.asked.tag:
                self.log.extend(message.records)
                self.commit(min(message.high_watermark, len(self.log)))
                self.fetch()

    def on_assignment(self, assignment: Assignment) -> None:
        is_new_epoch = assignment.epoch > self.assignment.epoch
        self.assignment = self.storage["assignment"] = assignment
        self.proposed = ()  # the controller has accepted it, or never will
        if is_new_epoch:
            self.enter_epoch()
        if self.leads:
            self.advance()

    def end_of(self, epoch: int) -> tuple[int, int]:
        """Return the last epoch in the log that is not after this one, and where it ends."""
        epochs = [record.epoch for record in self.log if record.epoch <= epoch]
        return max(epochs, default=-1), len(epochs)

    def commit(self, high_watermark: int) -> None:
        for offset in range(self.high_watermark, high_watermark):
            request = self.log[offset].request
            self.learned(offset, request)
            if self.leads:
                self.reply(request, offset)
        self.high_watermark = max(self.high_watermark, high_watermark)

    # The leader

    def on_request(self, request: Request) -> None:
        if not self.leads:
            if self.assignment.leader not in (None, self.name):
                self.redirect(request, self.assignment.leader)
        elif request.operation[0] == "append":
            self.append(request)
        elif self.knows_latest_offset():
            self.last_told = self.assignment.epoch, self.high_watermark
            self.reply(request, self.high_watermark)

    def knows_latest_offset(self) -> bool:
        return self.high_watermark >= self.epoch_start

    def append(self, request: Request) -> None:
        requests = [record.request for record in self.log]
        if request in requests[: self.high_watermark]:
            self.reply(request, requests.index(request))
        elif request not in requests and len(self.assignment.isr) >= MIN_ISR:
            self.log.append(Record(self.assignment.epoch, request))
            self.answer_fetches()

    def is_current(self, question: AskEpochEnd | Fetch) -> bool:
        return question.epoch == self.assignment.epoch

    def on_fetch(self, follower: str, fetch: Fetch) -> None:
        if fetch.offset > len(self.log):
            return
        self.fetched[follower] = fetch.offset
        if follower not in self.assignment.isr and self.may_join(fetch.offset):
            self.propose(tuple(sorted((*self.assignment.isr, follower))))
        self.advance()
        self.waiting[follower] = fetch
        if fetch.offset == len(self.log):
            self.caught_up_at[follower] = self.now  # it waits for a record, or for the next tick
        else:
            self.answer_fetch(follower)

    def answer_fetches(self) -> None:
        for follower in list(self.waiting):
            self.answer_fetch(follower)

    def answer_fetch(self, follower: str) -> None:
        fetch = self.waiting.pop(follower)
        records = tuple(self.log[fetch.offset :])
        self.send(follower, Records(fetch.tag, records, self.high_watermark))

    def may_join(self, offset: int) -> bool:
        return offset >= max(self.high_watermark, self.epoch_start)

    def lags(self, broker: str) -> bool:
        since = self.caught_up_at.get(broker, self.epoch_began)
        return broker != self.name and self.now - since > MAX_LAG

    def propose(self, isr: tuple[str, ...]) -> None:
        """Ask the controller for another ISR, or repeat the proposal that it has not answered."""
        if not self.proposed and isr != self.assignment.isr:
            self.proposed = isr
        if self.proposed:
            self.send(self.controller, AlterIsr(self.assignment.version, self.proposed))

    def advance(self) -> None:
        """Commit what each broker has that the controller may take for in sync."""
        if len(self.assignment.isr) >= MIN_ISR:
            followers = {*self.assignment.isr, *self.proposed} - {self.name}
            self.commit(min(self.fetched.get(follower, 0) for follower in followers))

    # A follower

    def follow(self) -> None:
        """Find out where the log differs from that of the leader, before the first fetch."""
        if self.log:
            self.ask(AskEpochEnd(self.new_tag(), self.assignment.epoch, self.log[-1].epoch))
        else:
            self.fetch()

    def on_epoch_end(self, answer: EpochEnd) -> None:
        own_epoch, own_end = self.end_of(answer.last_epoch)
        self.truncate(min(answer.end, own_end))
        if own_epoch == answer.last_epoch:
            self.fetch()
        else:
            self.follow()

    def truncate(self, end: int) -> None:
        del self.log[end:]
        self.high_watermark = min(self.high_watermark, end)

    def fetch(self) -> None:
        self.ask(Fetch(self.new_tag(), self.assignment.epoch, len(self.log)))

    def new_tag(self) -> tuple[int, int]:
        self.questions += 1
        return self.incarnation, self.questions

    def ask(self, question: AskEpochEnd | Fetch) -> None:
        assert self.assignment.leader is not None
        self.asked = question
        self.send(self.assignment.leader, question)
        self.set_timer("ask again", FETCH_TIMEOUT)


class TruncatesToWatermark(Broker):
    """A new follower cuts its log at its own high watermark, which lags (KIP-101)."""

    def follow(self) -> None:
        self.truncate(self.high_watermark)
        self.fetch()


class TrustsEpochEnd(Broker):
    """A follower cuts its log where the leader says, even if that lacks the epoch (KIP-279)."""

    def on_epoch_end(self, answer: EpochEnd) -> None:
        self.truncate(answer.end)
        self.fetch()


class JoinsAtWatermark(Broker):
    """A follower joins the ISR at the high watermark of a new leader, which lags (KAFKA-7128)."""

    def may_join(self, offset: int) -> bool:
        return offset >= self.high_watermark


class UnfencedFetch(Broker):
    """A leader serves and counts a follower that is in another epoch (KIP-320)."""

    def is_current(self, question: AskEpochEnd | Fetch) -> bool:  # noqa: ARG002 - any will do
        return True


class EarlyLatestOffset(Broker):
    """A new leader gives its high watermark as the latest offset while it lags (KIP-207)."""

    def knows_latest_offset(self) -> bool:
        return True
