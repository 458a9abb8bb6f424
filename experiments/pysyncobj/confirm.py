"""Loses an acknowledged write in PySyncObj in two ways, without the simulator.

Files, clocks and TCP sockets on loopback are real. All replicas share one process, and only those
that get ticks make progress. Usage: python confirm.py
"""

import os
import socket
import time
from contextlib import ExitStack, chdir
from tempfile import TemporaryDirectory

from pysyncobj import SyncObj, SyncObjConf, replicated

PATIENCE_S = 30


class Replica(SyncObj):
    items = ()

    @replicated
    def append(self, item):
        self.items += (item,)


class Group:
    def __init__(self):
        with ExitStack() as stack:
            free = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
            self.names = [f"127.0.0.1:{one.getsockname()[1]}" for one in free]
        self.replicas, self.acknowledged = {}, []
        # The highest address leads first. It opens all its connections itself, so no messages
        # queue up for it while it is paused.
        patient = {"raftMinTimeout": 3.0, "raftMaxTimeout": 3.4}
        for name in self.names:
            self.start(name, **({} if name == max(self.names) else patient))
        self.write("first")
        self.run_until(lambda: all(one.items for one in self.replicas.values()))

    def start(self, name, **timeouts):
        settings = SyncObjConf(
            autoTick=False,
            journalFile=f"{name}.journal",
            fullDumpFile=f"{name}.snapshot",
            connectionRetryTime=0.2,
            **timeouts,
        )
        self.replicas[name] = Replica(name, set(self.names) - {name}, settings)

    def stop(self, name):
        """Close its sockets and files. It writes nothing more."""
        self.replicas.pop(name).destroy()

    def run_until(self, condition):
        deadline = time.monotonic() + PATIENCE_S
        while not (result := condition()):
            assert time.monotonic() < deadline, "the replicas make no progress"
            for replica in self.replicas.values():
                replica.doTick(0.001)
        return result

    def run_for(self, seconds):
        end = time.monotonic() + seconds
        self.run_until(lambda: time.monotonic() > end)

    def leader(self):
        return self.run_until(lambda: [n for n, one in self.replicas.items() if one._isLeader()])[0]

    def submit(self, name, item):
        def on_result(_, error):
            if not error:
                self.acknowledged.append(item)

        self.replicas[name].append(item, callback=on_result)

    def write(self, item):
        self.submit(self.leader(), item)
        self.run_until(lambda: item in self.acknowledged)

    def take_snapshot(self, name):
        self.replicas[name].forceLogCompaction()
        self.replicas[name].doTick()
        os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)  # a child process writes it


def partial_snapshot(group):
    old = group.leader()
    others = [name for name in group.names if name != old]
    for name in others:
        group.stop(name)
    group.submit(old, "lost")
    group.run_for(0.3)
    paused = group.replicas.pop(old)
    for name in others:
        group.start(name)
    for item in "abc":
        group.write(item)
    group.run_until(lambda: all("c" in one.items for one in group.replicas.values()))
    for name in others:
        group.replicas[name].ballast = os.urandom(500_000)  # more than the sockets' buffers hold
        group.take_snapshot(name)
        group.run_for(0.3)
    group.replicas[old] = paused


def interrupted_compaction(group):
    leader = group.leader()
    follower, behind = (name for name in group.names if name != leader)
    group.stop(behind)
    group.write("lost")
    group.take_snapshot(follower)
    group.stop(follower)  # before the next tick shortens its journal
    group.stop(leader)
    group.start(follower)
    group.start(behind)
    group.write("a")
    group.start(leader)


def main():
    for story in (partial_snapshot, interrupted_compaction):
        with TemporaryDirectory() as folder, chdir(folder):
            group = Group()
            story(group)
            group.run_for(5)
            kept = group.replicas[group.leader()].items
            missing = [item for item in group.acknowledged if item not in kept]
            print(f"{story.__name__}: acknowledged {group.acknowledged}, missing {missing}")
            for name in group.names:
                group.stop(name)


if __name__ == "__main__":
    main()
