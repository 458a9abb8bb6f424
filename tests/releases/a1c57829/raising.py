from paxos_des.paxos import Accept, Leader


class InOwnCode(Leader):
    def send(self, to, message, waits=True):
        assert not isinstance(message, Accept)
        super().send(to, message, waits)


class InLeader(Leader):
    def on_start(self):
        super().on_start()
        self.awaiting_reply = None


class InHeartbeat(Leader):
    def send_heartbeat(self):
        raise ValueError
