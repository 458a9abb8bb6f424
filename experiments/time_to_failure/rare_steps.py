"""A synthetic bug that needs several rare steps in one run. Each step has a `reached` mark."""

from paxos_des import Node, Request

STEPS, PROBABILITY = 3, 0.03


class RareSteps(Node):
    """Fails when one node has taken all steps since it last started."""

    def on_start(self) -> None:
        self.steps = 0

    def on_request(self, request: Request) -> None:
        if self.chance("step", PROBABILITY):
            self.steps += 1
            self.reached(f"step {self.steps}")
            assert self.steps < STEPS, "all steps were taken"
        self.reply(request)
