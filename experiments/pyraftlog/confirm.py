"""Loses a committed entry in pyraftlog, without the simulator.

Threads, clocks, files and TCP sockets on loopback are real. All replicas share one process. The
script delays the answers to one heartbeat, and cuts the leader off. Usage: python confirm.py
"""

import logging
import socket
import threading
import time
from contextlib import ExitStack
from tempfile import TemporaryDirectory

import pyraftlog

PATIENCE_S = 30


class LoopbackSocket(socket.socket):
    def bind(self, address):
        super().bind(("127.0.0.1", address[1]))  # the library would listen on all interfaces


class Transport(pyraftlog.SocketTransport):
    """The library's transport, on a network that can be late or cut."""

    is_late = False
    cut_off = None
    is_answer_on_its_way, may_arrive = threading.Event(), threading.Event()

    def _socket(self, _host=None):
        return LoopbackSocket()

    def publish(self, node, message):
        if self.cut_off in (message.sender, message.recipient):
            raise ConnectionError(message.recipient)
        answer = super().publish(node, message)
        if self.is_late and message.data.get("entries") == []:
            self.is_answer_on_its_way.set()
            self.may_arrive.wait()
        return answer


class Replica(pyraftlog.Node):
    applied = ()

    def apply_entry(self, state):
        self.applied += (state.log.get(state.last_applied + 1).value,)
        super().apply_entry(state)

    def __del__(self):
        """Write nothing at exit: the folder is gone."""


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, "the replicas make no progress"
        time.sleep(0.01)
    return result


def start(folder):
    with ExitStack() as stack:
        free = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        ports = [one.getsockname()[1] for one in free]
    names, replicas = [f"127.0.0.1:{port}" for port in ports], []
    for name, port in zip(names, ports, strict=True):
        storage = pyraftlog.PickleStorage(f"{folder}/{port}")
        replicas.append(Replica(pyraftlog.NODE_MODE_ACTIVE, name, names, storage))
        replicas[-1].activate(Transport(port))
    return replicas


def leader_of(replicas):
    time.sleep(3)  # for an election
    return wait_until(lambda: [one for one in replicas if one.is_leader()])[0]


def main():
    logging.disable()
    with TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        replicas = start(folder)
        old = leader_of(replicas)
        old.transport.is_late = True
        wait_until(Transport.is_answer_on_its_way.is_set)
        Transport.cut_off = old.name
        old.append_entry("lost")  # no follower gets it
        Transport.may_arrive.set()
        new = leader_of([one for one in replicas if one is not old])
        new.append_entry("other")
        wait_until(lambda: new.applied)
        missing = [value for value in old.applied if value not in new.applied]
        print(f"the old leader applied {list(old.applied)}, the new one {list(new.applied)}")
        print(f"missing {missing}")


if __name__ == "__main__":
    main()
