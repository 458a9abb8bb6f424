"""A replicated log on pyraftlog, with the library's own threads, locks and blocking TCP."""

import logging

import msgpack

from paxos_des import Program


class Log(Program):
    packages = ["pyraftlog"]
    threads = True

    def main(self):
        import pyraftlog

        logging.disable()  # the library logs each election as critical
        adapter, self._waiting = self, {}

        class Replica(pyraftlog.Node):
            def apply_entry(self, state):
                value = state.log.get(state.last_applied + 1).value
                adapter.learned(state.last_applied, value)
                super().apply_entry(state)
                if value in adapter._waiting:
                    adapter.reply(adapter._waiting.pop(value))

        names = [f"{node}:7500" for node in self.nodes]
        storage = pyraftlog.PickleStorage("./state")
        self._raft = Replica(pyraftlog.NODE_MODE_ACTIVE, f"{self.name}:7500", names, storage)
        self._raft.activate(pyraftlog.SocketTransport(7500))

    def on_request(self, request):
        self._waiting[value := f"{request.client}#{request.number}"] = request
        if not self._raft.append_entry(value) and (leader := self._raft.get_leader()):
            self.redirect(request, leader.partition(":")[0])

    def describe(self, data):
        from pyraftlog.message import Message

        message = Message(**msgpack.loads(data))
        shown = ("entries", "prev_log_index", "leader_commit", "response", "last_appended")
        fields = {name: message.data[name] for name in shown if name in message.data}
        return message.name().lower(), {"term": message.term, **fields}
