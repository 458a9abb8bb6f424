"""Two-phase commit in which only a commit takes a slot in the log. It is correct."""

from paxos_des import UNKNOWN, Node


def order(random, client, number):
    return ("order", f"{client}/{number}")


class Coordinator(Node):
    nodes_needed = "all"
    cluster_sizes = (1,)
    operations = order

    def on_start(self):
        self.workers = [name for name in self.nodes if name.startswith("worker")]
        self.commits = self.storage.log("commits")
        self.aborts = self.storage.map("aborts")  # so that a retry gets the same result
        self.votes = {}

    def on_request(self, request):
        if request in self.commits:
            self.reply(request, "committed")
        elif request.operation[1] in self.aborts:
            self.reply(request, "aborted")
        elif request not in self.votes:
            self.votes[request] = set()
            self.send(self.workers, ("prepare", request))
            self.set_timer(request, 0.2)

    def on_timer(self, request):
        del self.votes[request]
        self.aborts[request.operation[1]] = True
        self.reply(request, "aborted")

    def on_message(self, sender, message):
        _, request = message
        if request in self.votes:
            self.votes[request].add(sender)
            if len(self.votes[request]) == len(self.workers):
                del self.votes[request]
                self.cancel_timer(request)
                self.commits.append(request)
                self.learned(len(self.commits) - 1, request)
                self.reply(request, "committed")


class Worker(Node):
    nodes_needed = "all"

    def on_message(self, sender, message):
        self.send(sender, ("yes", message[1]))


class Trusting(Coordinator):
    """Correct. Its model accepts any result."""

    def model(state, operation, result):
        yield state


class Counting(Coordinator):
    """Correct. Its model says that a commit is a write, and an abort is not."""

    def model(state, operation, result):
        if result is UNKNOWN or result == "committed":
            yield (state or 0) + 1
        if result is UNKNOWN or result == "aborted":
            yield state or 0


class CommitsEarly(Counting):
    """Broken: it reports a commit before the workers have voted."""

    def on_request(self, request):
        super().on_request(request)
        self.reply(request, "committed")


PLAIN = {"coordinator": Coordinator, "worker": Worker}
TRUSTING = {"coordinator": Trusting, "worker": Worker}
COUNTING = {"coordinator": Counting, "worker": Worker}
COMMITS_EARLY = {"coordinator": CommitsEarly, "worker": Worker}
