"""An event belongs to the step that caused it: in the list, in the code pane and in the URL."""

import re
from dataclasses import dataclass

import pytest
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.report.page import opened_steps
from paxos_des.report.page.page import page_of

pytestmark = [pytest.mark.browser, pytest.mark.unbudgeted("main use")]

WALK = """() => [...run.node.keys()].map((event) => {
  go({ event, show: "all", step: 0 }, "replaceState");
  return [document.querySelector("#now").textContent, view.step];
})"""
STEPS = []
"""The cause of each step, as the nodes have seen it."""
CRASHES = [
    {"at": "9ms", "crash": "node-0", "duration": "2ms"},
    {"at": "12ms", "pause": "node-1", "duration": "4ms"},
    {"at": "20ms", "crash": "node-2", "duration": "3ms", "when": "before-durable"},
    {"at": "28ms", "crash": "node-1", "duration": "1ms", "when": "after-durable"},
]


@dataclass(frozen=True)
class Note:
    step: int


class Counts(Node):
    """Numbers its own steps, and puts that number into all that it writes, emits and sends."""

    def act(self, cause):
        STEPS.append(cause)
        step = len(STEPS)
        if step % 3:
            self.storage["same"] = (1, "unchanged")
            self.storage["by"] = Note(step)
        self.emit(Note(step))
        return step

    def on_start(self):
        self.act("start")
        self.set_timer("tick", 0)

    def on_resume(self):
        self.act("resume")

    def on_timer(self, name):
        self.send(self.peers, Note(self.act("timer")))
        self.set_timer(name, 0.002, 0.005)

    def on_message(self, _, message):
        self.act(f"message {message.step}")


@pytest.mark.parametrize("seed", range(sized(ci=2, full=20)))
def test_each_event_opens_the_step_that_caused_it(seed, open_page, monkeypatch):
    monkeypatch.setattr(opened_steps, "_WORK_MAX", 0)
    scenario = Scenario(
        protocol=Counts, nodes=3, requests=0, horizon="40ms", stop_when="horizon", faults=CRASHES,
        fsync="uniform 1ms 4ms", delay="uniform 1ms 3ms", drop=0.1, duplicate=0.1,
    )  # fmt: skip
    run = simulate(scenario, seed=seed, extend=lambda _: STEPS.clear())
    page = open_page(page_of(run))
    simulate(scenario, seed=seed, extend=lambda _: STEPS.clear())
    events = page.evaluate(WALK)

    checked = 0
    for place, (text, step) in enumerate(events):
        named = [int(number) for number in re.findall(r"step[= ](\d+)", text)]
        if re.search("restarts|resumes|crashes|paused", text):
            continue
        if " from " in text and "not received" not in text:
            assert STEPS[step - 1] == f"message {named.pop(0)}", text
        elif "timer" in text:
            assert STEPS[step - 1] == "timer", text
        elif not named:  # an unchanged value: the node's next write says who has made both
            node = re.search(r"· \S+: stores", text)[0]
            following = next((it for it, _ in events[place + 1 :] if node in it), "")
            named = [int(it) for it in re.findall(rf"{node} by = Note.step=(\d+)", following)]
        assert set(named) <= {step}, (text, step)
        checked += "stores same" in text
    assert checked > 20
