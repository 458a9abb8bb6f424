"""What is not data is refused where it is stored."""

from paxos_des import Node, Scenario, simulate


class Storing(Node):
    def on_start(self):
        self.storage["slots"] = iter(range(3))


def test_the_error_names_the_item():
    run = simulate(Scenario(protocol=Storing, requests=0))

    assert "TypeError: storage['slots']: expected" in run.first_violation.message
