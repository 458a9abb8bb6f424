"""Protocols that keep a run from ending, some that only look like it, and one that prints."""

import logging
import os
import threading
from contextlib import suppress
from typing import NamedTuple

from paxos_des import Node


class Ping(NamedTuple):
    number: int


class Answers(Node):
    def on_request(self, request):
        self.reply(request)


class Loop(Node):
    def on_request(self, request):
        while request:  # Loop
            for number in range(100):
                self.last = number


class Catches(Answers):
    def on_start(self):
        while True:  # Catches
            with suppress(BaseException):
                while True:
                    try:
                        self.last = sorted(range(100))
                    except:  # noqa: E722, S112
                        continue


class InHelper(Answers):
    def on_start(self):
        for _ in self.peers:
            with suppress(BaseException):
                self.apply()

    def apply(self):
        while True:  # InHelper
            pass


class InProcess(Answers):
    def on_start(self):
        self.start_process(self.tick())

    def tick(self):
        while True:
            yield self.sleep(0.0001)
            while self.peers:  # InProcess
                self.last = self.now


def never_ends(nodes):
    while nodes:  # InInvariant
        pass


class InInvariant(Answers):
    invariants = (never_ends,)


class Storm(Answers):
    def on_start(self):
        self.send(self.peers, Ping(0))

    def on_message(self, _, message):
        self.send(self.peers, message)


class ToItself(Storm):
    def on_message(self, _, message):
        self.send(self.name, message)


class SendsForever(Answers):
    def on_start(self):
        while True:
            with suppress(BaseException):
                self.send(self.peers, Ping(0))


class Ticks(Answers):
    def on_start(self):
        self.on_timer("tick")

    def on_timer(self, timer):
        self.set_timer(timer, 0.000001)


class Waits(Answers):
    def on_start(self):
        if self.name == "node-0":
            threading.Event().wait(0.4)


class Works(Answers):
    params = {"rounds": 10_000}  # noqa: RUF012

    def on_request(self, request):
        for number in range(self.params["rounds"]):
            self.last = number
        self.reply(request)


class Talks(Node):
    def on_request(self, request):
        print("got", request.number)  # noqa: T201
        logging.getLogger("talks").warning("logs %s", request.number)
        self.reply(request)


def cpu_s():
    times = os.times()
    return times.user + times.system  # the limit counts both, and this call is mostly system time


class SlowOrEndless(Answers):
    def on_request(self, request):
        until_s = cpu_s() + 0.2
        while self.now > 0.0075 or cpu_s() < until_s:
            pass
        self.reply(request)
