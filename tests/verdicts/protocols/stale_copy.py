"""node-0 keeps a register and ignores retries. Broken: other nodes serve stale reads."""

from paxos_des import Node


def workload(random, client, number):
    return ("get",) if random.random() < 0.5 else ("put", f"{client}:{number}")


def register(state, operation):
    return (state, state) if operation[0] == "get" else (operation[1], None)


class Member(Node):
    operations, model, nodes_needed = workload, register, "all"

    def on_request(self, request):
        puts = self.storage.log("puts")
        if request.operation[0] == "get":
            self.reply(request, puts[-1].operation[1] if puts else None)
        elif self.name == "node-0":  # elsewhere, the client times out and tries the next node
            if request not in puts:
                puts.append(request)
            self.reply(request)
