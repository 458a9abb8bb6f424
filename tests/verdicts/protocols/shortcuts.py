"""Servers that answer some requests without the log."""

from paxos_des import Node


class Server(Node):
    """Logs each request after 10 ms, unless `shortcut` has an answer. If it `is_hasty`, it replies
    at once, so a crash loses the write.
    """

    params = {"is_hasty": False}
    cluster_sizes = (1,)

    def on_start(self):
        self.log, self.waiting = self.storage.log("log"), []

    def on_request(self, request):
        if request in list(self.log):
            self.reply(request, ("done", len(self.log)))
        elif answer := self.shortcut(request):
            self.reply(request, answer)
        else:
            self.waiting.append(request)
            self.set_timer(request, 0.01)
            if self.params["is_hasty"]:
                self.reply(request, ("queued", len(self.log)))

    def on_timer(self, request):
        self.waiting.remove(request)
        self.log.append(request)
        self.learned(len(self.log) - 1, self.entry(request))
        self.on_request(request)

    def shortcut(self, request):
        return None

    def entry(self, request):
        return request


class ShortLease(Server):
    operations = ("take a", "take b")
    holder, until = None, 0

    def shortcut(self, request):
        if self.now < self.until and self.holder != request.client:
            return "busy"
        self.holder, self.until = request.client, self.now + 0.03
        return None


class Conflicts(Server):
    def operations(random, client, number):
        return "update", random.choice("abcd"), f"{client}/{number}"

    def shortcut(self, request):
        return any(one.operation[1] == request.operation[1] for one in self.waiting) and "abort"


class ShedsLoad(Server):
    """Correct if its clients understand the reply with which it declines a put."""

    def shortcut(self, request):
        return bool(self.waiting) and "aborted"


class NamesAborts(ShedsLoad):
    """Correct. It has the model that the warning about `ShedsLoad` offers."""

    def model(state, operation, result):
        yield state if result == "aborted" else (state or 0) + 1


class NamesAbortsInRegister(ShedsLoad):
    """Correct. In its model, each put replaces the state, and so hides a lost first write."""

    def model(state, operation, result):
        yield state if result == "aborted" else operation


class SaysOk(Server):
    def reply(self, request, result):
        super().reply(request, "aborted" if result == "aborted" else "ok")


class Aborts(SaysOk, ShedsLoad):
    """Correct. Only the reply that all its logged requests get acknowledges a write."""


class Merges(SaysOk):
    """Correct. It logs only the last of the waiting writes to its key, and then answers all."""

    def operations(random, client, number):
        return "put", "x", f"{client}/{number}"

    def model(state, operation):
        return operation[2], "ok"

    def on_timer(self, request):
        if self.waiting:
            batch, self.waiting = self.waiting, []
            self.log.append(batch[-1])
            self.learned(len(self.log) - 1, batch[-1])
            for one in batch:
                self.reply(one, "ok")


class LeavesGaps(Node):
    """Correct. It stores each write, but reports a slot only if no crash comes in between."""

    cluster_sizes = (1,)

    def on_request(self, request):
        log = self.storage.log("log")
        if request not in log:
            log.append(request)
            self.set_timer((len(log) - 1, request), 0.01)
        self.reply(request, "ok")

    def on_timer(self, entry):
        self.learned(*entry)


class Elects(Node):
    """Correct. It learns the leader of each term, and tells clients the term."""

    cluster_sizes = (1,)

    def on_start(self):
        self.set_timer(1, 0.01)
        self.set_timer(2, 0.02)

    def on_timer(self, term):
        self.learned(term, self.name)

    def on_request(self, request):
        self.reply(request, 2)


class ElectsWithModel(Elects):
    def model(state, operation, result):
        yield state


class MostlyUndecided(Node):
    """Correct, but it answers nothing in most runs."""

    cluster_sizes = (1,)

    def on_start(self):
        self.works = self.storage.setdefault("works", self.random.random() < 0.25)

    def on_request(self, request):
        if self.works:
            self.learned(0, "first")
            self.reply(request)


class LogsOperations(Server):
    operations = (("deposit", 5), ("deposit", 10), ("balance",))

    def shortcut(self, request):
        return request.operation == ("balance",) and f"{len(self.log)} deposits"

    def entry(self, request):
        return {"term": 1, "operation": request.operation}


class LogsPairs(Server):
    def operations(random, client, number):
        return "set", f"{client}/{number}", number  # no key is written twice

    def entry(self, request):
        return request.operation[1:]


class HasNamedLog(Server):
    def learned(self, slot, value):
        super().learned(("only", slot), value)

    def reply(self, request, result):
        super().reply(request, "ok")


class RarelyRewrites(Server):
    """Correct, but a few of its entries cannot be matched to their requests."""

    def entry(self, request):
        return b"opaque" if self.random.random() < 0.04 else request


class DropsEveryThird(Server):
    """Broken: it loses writes even without faults."""

    def operations(random, client, number):
        return "put", random.choice("xy"), random.randrange(10)

    def shortcut(self, request):
        return request.number % 3 == 1 and "ok"

    def reply(self, request, result):
        super().reply(request, "ok")


class SkipsKnownMembers(DropsEveryThird):
    """Correct."""

    def operations(random, client, number):
        return "add", number // 2

    def shortcut(self, request):
        return any(one.operation == request.operation for one in self.log) and "ok"


STOCK = 20


class Shop(Server):
    """Correct. A request that changes nothing in its model skips the log."""

    operations = (("buy",),)

    def model(sold, operation):
        return (sold, "sold out") if sold == STOCK else ((sold or 0) + 1, "ok")

    def on_request(self, request):
        if request not in self.log and len(self.log) < STOCK:
            self.log.append(request)
            self.learned(len(self.log) - 1, request)
        self.reply(request, "ok" if request in self.log else "sold out")


class Coordinator(Node):
    """Has a slot for each transaction, and aborts the one that a crash has interrupted."""

    params = {"is_hasty": False, "says": "commit"}
    cluster_sizes = (1,)

    def on_start(self):
        if slot := self.storage.pop("open", None):
            self.learned(slot, "abort")
            self.storage[slot] = "abort"

    def on_request(self, request):
        slot = f"{request.client}/{request.number}"
        if slot in self.storage:
            self.reply(request, self.storage[slot])
            return
        self.storage["open"] = slot
        self.set_timer(request, 0.01)
        if self.params["is_hasty"]:
            self.reply(request, self.params["says"])

    def on_timer(self, request):
        self.learned(self.storage.pop("open"), "commit")
        self.reply(request, "commit")


class DecidesOnce(Node):
    """Correct. A single decision that is learned again is not a log."""

    def on_request(self, request):
        self.learned(0, "first")
        self.reply(request)
