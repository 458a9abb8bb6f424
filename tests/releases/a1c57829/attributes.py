import random
from dataclasses import dataclass

import numpy as np

from paxos_des import Node, Scenario, simulate


@dataclass(unsafe_hash=True)
class Entry:
    number: int

    def __post_init__(self):
        self.seen_by = None


@dataclass(frozen=True)
class Ballot:
    number: int

    def __post_init__(self):
        object.__setattr__(self, "rank", self.number)

    def __hash__(self):
        return self.rank


class Log(list):
    pass


def constant(state, operation):
    return state, Entry(0)


class Shares(Node):
    model = constant

    def on_request(self, request):
        log = Log([Entry(1), {Ballot(1): {Ballot(2)}}])
        log.owner = self.name
        self.storage["log"] = log
        self.storage.map("votes")[Ballot(1)] = Entry(2)
        self.set_timer(Ballot(3), 0.001)
        self.emit(Entry(4))
        self.send(self.nodes, Entry(log))
        self.reply(request, Entry(0))

    def on_timer(self, ballot):
        self.storage["log"][0].seen_by = ballot.rank

    def on_message(self, sender, entry):
        entry.seen_by = self.name, entry.number.owner
        self.learned(0, entry)


class Disagrees(Shares):
    def on_message(self, sender, entry):
        super().on_message(sender, entry)
        self.learned(1, Entry(self.name))


class UsesNumpy(Shares):
    def on_start(self):
        if self.name == "node-0":
            np.random.seed(1)
        else:
            assert np.random.randint(100_000) != 98_539


class UsesRandom(Shares):
    def on_start(self):
        random.random()


if __name__ == "__main__":
    for name in ("Shares", "Disagrees", "UsesNumpy", "UsesRandom"):
        keys = {"nodes": 2, "requests": 2, "fsync": "uniform 1ms 2ms"}
        run = simulate(Scenario(protocol=f"attributes.py:{name}", **keys))
        print(run)
        if run.ok:
            run.trace.save(f"{name}.jsonl")
        else:
            run.save(f"{name}.json")
