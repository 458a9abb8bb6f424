"""Adapters for `threaded_desk`."""

from importlib import import_module

from paxos_des import Program


class Numbers(Program):
    packages = ("threaded_desk",)
    params = {"careful": 0}  # noqa: RUF012 - as users write it
    threads = True

    def main(self):
        self._desk = import_module("threaded_desk").Desk(self.params["careful"])

    def on_request(self, request):
        self.learned(self._desk.issue(), f"{request.client}#{request.number}", log=self.name)
        self.reply(request)


class Swaps(Numbers):
    def on_request(self, request):
        self._desk.swap(request.number % 2)
        self.reply(request)
