"""A summary quotes the line that is at fault, also if that is no condition of the last step."""

import re

import pytest
from report.shrunk_runs import shrunk_run

from experiments.planted import quoted
from experiments.planted.guilty import guilty_steps
from paxos_des import Node, Scenario, simulate


def test_the_assignment_that_chooses_the_second_value_is_quoted_with_its_input():
    text = shrunk_run("starter-lowest-vote").explain()

    assert re.search(r"`highest = min\(candidates, .*` gives Accept\(.*: candidates = \[", text)


@pytest.mark.parametrize(
    "name",
    [
        "starter.a-promise-covers-only-the-first-slot",  # a filter in a response
        "pipelined.stale-promise",  # a test that admits a duplicate
        "pipelined.commits-own-vote",  # an argument of the call that learns
        "epaxos.on_start.2",  # a restart that loses a value
    ],
)
def test_the_faulty_line_is_cited(name):
    case = quoted.case_of(name, quoted.proofs_by_name()[name])

    assert quoted.cites(case.run.explain(), case.faulty_places())


COUNTS = """
from paxos_des import Node

class Counter(Node):
    def run(self):
        for number in range(4):
            yield self.sleep(0.01)
            self.learned(0, {})
"""


def test_a_step_is_guilty_if_the_run_passes_with_the_fix_in_it(tmp_path):
    file = tmp_path / "counts.py"
    file.write_text(COUNTS.format("number // 3"), encoding="utf-8")
    keys = {"nodes": 1, "requests": 0, "horizon": "1s", "stop_when": "horizon"}
    run = simulate(Scenario(protocol=str(file), **keys), schedule=())

    (guilty,) = guilty_steps(run, file, COUNTS.format("0"))

    assert run.explain(step=guilty).split()[:3] == [f"#{guilty}", "40", "ms"]
    assert simulate(run.scenario, schedule=()).verdict == "violated"  # the bug is back


def test_the_benchmark_counts_changed_lines_and_those_near_an_omission():
    correct = [f"x = {number}" for number in range(1, 11)]
    changed, omitted = [*correct[:4], "x = 0", *correct[5:]], correct[:4] + correct[5:]

    assert quoted.faulty_lines("\n".join(correct), "\n".join(changed)) == {5}
    assert quoted.faulty_lines("\n".join(correct), "\n".join(omitted)) == {3, 4, 5, 6}
    assert not quoted.cites("(a.py:50 from line 5)", {"a.py:5"})


class GrantsBlindly(Node):
    """node-1 grants node-0's request, and node-0 then reads many values from unrelated steps."""

    def on_start(self):
        self.inputs = {}
        for number in range(12 if self.name == "node-0" else 0):
            self.set_timer(number, 0.001)
        if self.name == "node-0":
            self.send("node-1", "ask")
            self.set_timer("decide", 0.1)

    def on_message(self, sender, message):
        if message == "ask":
            self.send(sender, len(message) > len(self.inputs))
        else:
            self.inputs["vote"] = message

    def on_timer(self, timer):
        self.inputs[timer] = timer
        if timer == "decide" and self.inputs["vote"]:
            for number in range(12):
                self.learned(0, self.inputs[number] // 11)


def test_the_step_that_grants_a_vote_ranks_as_high_as_the_step_that_receives_it():
    keys = {"nodes": 2, "requests": 0, "delay": "1ms", "horizon": "1s", "stop_when": "horizon"}
    text = simulate(Scenario(protocol=GrantsBlindly, **keys), schedule=()).explain()

    assert "`self.send(sender, len(message) > len(self.inputs))`" in text
