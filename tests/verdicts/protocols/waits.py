"""Single nodes that answer the first requests at once, and keep later ones waiting."""

from paxos_des import Node


class Slow(Node):
    """Answers each client's later requests after a minute."""

    cluster_sizes = (1,)
    nodes_needed = "all"
    wait_s = 60

    def on_start(self):
        self.is_open = self.is_waiting = False

    def on_request(self, request):
        if request.number < 2 or self.is_open:
            self.learned(f"{request.client}/{request.number}", request)
            self.reply(request)
        elif not self.is_waiting:
            self.is_waiting = True
            self.wait()

    def wait(self):
        self.set_timer("open", self.wait_s)

    def on_timer(self, _):
        self.is_open = True


class Hourly(Slow):
    """Waits for an hour, and is too busy meanwhile to be simulated for that long."""

    wait_s = 3_600

    def on_start(self):
        super().on_start()
        self.set_timer("compact", 86_400)
        self.on_timer("tick")

    def on_timer(self, timer):
        if timer == "tick":
            self.set_timer("tick", 0.5)
        elif timer == "open":
            super().on_timer(timer)


class Forgets(Slow):
    def wait(self):
        pass


class Blocks(Forgets):
    """The same code, for a service whose requests are meant to wait."""
