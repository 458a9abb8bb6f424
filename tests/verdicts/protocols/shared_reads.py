"""A primary that logs requests on a majority. Waiting reads share a log entry. It is correct."""

from paxos_des import Node


def put_or_get(random, client, number):
    key = random.choice("xy")
    return random.choice([("put", key, f"{client}/{number}"), ("get", key)])


class Store(Node):
    nodes_needed = ("node-0", None)
    operations = put_or_get

    def on_start(self):
        self.log = self.storage.log("log")
        self.have = dict.fromkeys(self.peers, 0)
        self.done, self.data, self.results, self.riders = 0, {}, {}, {}
        if self.name == "node-0":
            self.on_timer("resend")

    def on_timer(self, timer):
        for peer, length in self.have.items():
            if length < len(self.log):
                self.send(peer, ("copy", length, tuple(self.log[length : length + 20])))
        self.set_timer("resend", 0.1)

    def on_request(self, request):
        if self.name != "node-0":
            self.redirect(request, "node-0")
        elif request in self.results:
            self.reply(request, self.results[request])
        elif request.operation[0] == "get" and self.done < len(self.log):
            self.riders.setdefault(len(self.log), []).append(request)
        elif request not in self.log:
            self.log.append(request)
            self.on_timer("resend")

    def on_message(self, sender, message):
        if message[0] == "copy":
            _, start, entries = message
            if start <= len(self.log):
                self.log.extend(entries[len(self.log) - start :])
            self.send(sender, ("have", len(self.log)))
            return
        self.have[sender] = max(self.have[sender], message[1])
        agreed = sorted(self.have.values(), reverse=True)[len(self.nodes) // 2 - 1]
        while self.done < agreed:
            request = self.log[self.done]
            self.learned(self.done, request)
            self.done += 1
            for one in (request, *self.riders.pop(self.done, ())):
                self.execute(one)

    def execute(self, request):
        name, key, *value = request.operation
        if name == "put":
            self.data[key] = value[0]
        self.results[request] = "ok" if name == "put" else self.data.get(key)
        self.reply(request, self.results[request])


class StoreModel(Store):
    """Correct. It has the model that the warning offers, unchanged."""

    def model(state, operation):
        if operation[0] == "get":
            return state, (state or {}).get(operation[1])
        return {**(state or {}), operation[1]: operation[2]}, "ok"
