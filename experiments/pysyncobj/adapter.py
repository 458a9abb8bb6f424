"""A replicated counter on PySyncObj, with the library's own TCP code, journal and snapshots."""

import pickle
import zlib

from paxos_des import Program


def count(state, _operation):
    return (state or 0) + 1, (state or 0) + 1


class Counter(Program):
    packages = ["pysyncobj"]
    params = {"logCompactionMinEntries": 5000, "connectionRetryTime": 0.2}
    operations = [("increment",)]
    model = count

    def main(self):
        from pysyncobj import SyncObj, SyncObjConf, replicated

        learned = self.learned

        class Replica(SyncObj):
            value = 0

            @replicated
            def increment(self, request):
                learned(self.value, request)
                self.value += 1
                return self.value

        files = {"journalFile": "journal", "fullDumpFile": "snapshot"}
        settings = SyncObjConf(autoTick=self.threads, useFork=False, **files, **self.params)
        self.replica = Replica(f"{self.name}:1", [f"{peer}:1" for peer in self.peers], settings)

    def tick(self):
        self.replica.doTick()
        if leader := self.replica._getLeader():
            self.believes(leader.host)

    def on_request(self, request):
        def on_result(result, error):
            if not error:
                self.reply(request, result)

        self.replica.increment(f"{request.client}#{request.number}", callback=on_result)

    def describe(self, data):
        fields = pickle.loads(zlib.decompress(data[4:]))
        if not isinstance(fields, dict):
            return "hello", {}
        fields.pop("command", None)
        if "entries" in fields:
            fields["entries"] = [f"{index}@{term}" for _, index, term in fields["entries"]]
        if fields.get("serialized"):
            fields["serialized"] = "last part" if fields["serialized"][2] else "part"
        return fields.pop("type"), fields


class CounterWithThread(Counter):
    """The library ticks in its own thread, as it does by default."""

    threads = True
    tick = Program.tick
