"""The run page: what it says about a run. `tests/browser` has what a browser makes of it."""

import json
import os
import re
import subprocess
import sys
from base64 import b64decode
from gzip import decompress
from itertools import accumulate, count
from pathlib import Path
from typing import Any

import pytest
from report.odd_nodes import Greeter, Idle, Odd
from report.shrunk_runs import shrunk_run
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.cluster import Cluster
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.page.page import page_of, tell
from paxos_des.report.page.what_if import outcome
from paxos_des.report.story.story import Story
from paxos_des.search.failures import Failure
from paxos_des.sim.describe import format_duration

PAGE_OF_A_MUTANT = """
import sys
from paxos_des.cluster.cluster import Cluster
from paxos_des.search.failures import Failure
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.page.page import page_of

print(page_of(Failure.load(schedule_path(sys.argv[1])).replay()))
"""


def failure_of(mutant: str) -> Failure:
    return Failure.load(schedule_path(mutant))


def steps(story: Story) -> dict[str, str]:
    """Return the last step of each kind."""
    return {step.kind: "".join(step.text) for step in story.steps}


def data_of(page: str) -> Any:  # noqa: ANN401 - any JSON
    (encoded,) = re.findall(r'<script id="data" type="[^"]*">([^<]*)</script>', page)
    return json.loads(decompress(b64decode(encoded)))


def test_the_first_broken_rule_names_the_cause() -> None:
    found = steps(tell(failure_of("reads-last-promise-only").replay()))

    assert found["first-broken"] == (
        "check proposals is violated: slot 0: leader-0 proposed client-0 #0 put x 0 in ballot "
        "(2, 0), but the highest vote that acceptor-1 and acceptor-0 reported is for "
        "client-1 #0 put x 1 in ballot (1, 1)"
    )
    assert found["broken"].startswith("check agreement is violated: slot 0: leader-1 learned")


def test_a_failure_of_liveness_says_who_waits() -> None:
    story = tell(failure_of("float-majority").replay())
    waiting = ["".join(step.text) for step in story.steps if step.kind == "waiting"]

    at = f"At {format_duration(story.run.first_violation.time_us)}"
    assert f"{at}, leader-0: primary; prepares (1, 0): 3 promises" in waiting
    assert f"{at}, client-0: last asked leader-0 for client-0 #0 put x 0" in waiting


def test_a_vote_that_a_crash_destroyed_is_marked() -> None:
    story = tell(failure_of("volatile-vote").replay())

    assert story.focus == 0
    lost = [(ballot, node) for _, ballot, node, what, _ in story.tables[0].cells if what == "lost"]
    assert lost == [("(1, 1)", "acceptor-2")]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("name", sorted({*Scenario.names()} - {"own"}))
def test_nothing_is_said_to_be_wrong_in_a_run_of_the_correct_protocol(name: str) -> None:
    scenario = Scenario.named(name)
    story = tell(simulate(scenario.replace(requests=min(scenario.requests, 30)), seed=1))

    text = "\n".join("".join(step.text) for step in story.steps)
    assert text
    assert not re.findall("violated|second value|reused ballot|no longer has its vote", text)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("mutant", ["accept-below-promise", "nack-as-promise", "volatile-promise"])
def test_without_any_one_of_its_faults_a_failure_does_not_happen(mutant: str) -> None:
    failure = failure_of(mutant)
    failing, *others = data_of(page_of(failure.replay()))["runs"]

    assert failing["violated"]
    assert len(others) == len(failure.schedule) + len(failure.scenario.faults)
    assert not any(other["violated"] for other in others)
    assert {step[4] for step in failing["steps"]} >= set(range(1, len(others) + 1))


def test_a_page_is_the_same_in_every_process() -> None:
    pages = {
        subprocess.run(
            [sys.executable, "-c", PAGE_OF_A_MUTANT, "volatile-vote"],
            env=os.environ | {"PYTHONHASHSEED": seed},
            capture_output=True,
            check=True,
        ).stdout
        for seed in "123"
    }

    assert len(pages) == 1


def test_a_title_cannot_break_the_page() -> None:
    title = "{{data}}</title><script>alert(1)</script>\u202e"
    page = page_of(simulate(Scenario.named("duel"), seed=0), title)

    assert "<script>alert" not in page
    assert data_of(page)["title"] == title


def test_a_trace_of_other_code_has_a_page_of_its_own_events(tmp_path: Path) -> None:
    path, page = tmp_path / "duel.jsonl", tmp_path / "duel.html"
    simulate(Scenario.named("duel"), seed=0, record="trace").trace.save(path)
    assert in_process("show", str(path), "--html", str(page))[0] == 0
    assert page.is_file()

    path.write_text(path.read_text().replace('"put","x",1', '"put","x",2'))
    code, printed, _ = in_process("show", str(path), "--html", str(page))
    values = " ".join(data_of(page.read_text("utf-8"))["values"])
    assert (code, "the code has changed" in printed) == (0, True)
    assert ("put x 2" in values, "put x 1" in values) == (True, False)


def test_a_notebook_shows_a_short_run_in_a_frame_and_describes_a_long_one() -> None:
    assert simulate(Scenario.named("duel"), seed=0)._repr_html_().startswith("<iframe ")
    long = simulate(Scenario.named("2009"), seed=0)
    assert "run.timeline(" in long._repr_html_()


def test_any_attribute_of_a_node_can_be_shown() -> None:
    run = simulate(Scenario(protocol=Odd, nodes=1))
    ((_, state),) = tell(run).states["node-0", None][-1:]

    assert run.verdict == "violated"
    assert page_of(run)
    assert "count = 500" in state
    assert f"chain = {'Link(before=' * 8}…{')' * 8}" in state
    assert "stubborn = <Stubborn: ValueError>" not in state  # it never changes
    assert any("seen = {500 items}" in part for part in state)


class Greeted(Node):
    def on_start(self):
        self.send(self.peers, "hello")

    def on_message(self, _, message):
        self.storage["greeting"] = message


def test_a_value_that_all_nodes_store_once_is_shown():
    states = tell(simulate(Scenario(protocol=Greeted, nodes=2))).states

    assert states["node-0", None][-1][1] == ("storage['greeting'] = 'hello'",)


def test_the_diagram_of_a_slot_has_the_responses_that_the_steps_of_the_summary_send():
    data = data_of(page_of(shrunk_run("starter-lowest-vote")))
    run = data["runs"][0]
    last = run["ofViolatedSlot"][-8:]

    senders = [run["peer"][row] for row in last if data["texts"][run["label"][row]] == ["Promise"]]
    assert [data["nodes"][one][0] for one in senders] == ["acceptor-0", "acceptor-1"]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("name", ["no-resend", "starter-lowest-vote"])
def test_a_what_if_opens_at_its_first_event_that_the_original_run_lacks(name: str) -> None:
    def events_of(run: dict[str, Any]) -> list[tuple[object, ...]]:
        lost = [row in run["lost"] for row in range(len(run["node"]))]
        columns = accumulate(run["time"]), run["node"], run["peer"], run["label"], run["mark"], lost
        return list(zip(*columns, strict=True))

    data = data_of(page_of(shrunk_run(name)))
    original, *others = data["runs"]
    known = set(events_of(original))

    assert others
    for other in others:
        new = [event[0] for event in events_of(other) if event not in known]
        opened = events_of(other)[other["start"]]
        assert (opened not in known, opened[0]) == (True, new[0]), other["without"]
    # Without its crash, no-resend first lacks the request that follows a permanent fault.
    lacking = [text for text in data["texts"] if "lacks an event of client-0" in str(text)]
    assert bool(lacking) == (name == "no-resend")


def test_a_what_if_says_so_if_nothing_is_chosen():
    failing = tell(failure_of("volatile-vote").replay())
    stuck = simulate("duel", failed_acceptors=2, horizon="10ms")

    assert outcome(tell(stuck), failing) == (", but nothing is chosen in slot 0 by 10 ms",)


def test_the_message_that_caused_an_exception_is_shown() -> None:
    story = tell(simulate(Scenario(protocol=Greeter, nodes=3, delay="1ms")))

    assert [story.rows[row].peer for row in story.led] == ["node-2", None]


def test_a_run_without_events_has_a_page() -> None:
    assert data_of(page_of(simulate(Scenario(protocol=Idle, nodes=2))))["runs"][0]["node"] == []


def test_a_page_says_so_if_the_run_cannot_be_repeated() -> None:
    lives = count()

    def fail_at_first(cluster: Cluster) -> None:
        if next(lives) == 0:
            cluster.env.call_at(1, lambda _: cluster.env.stop(), None)

    run = simulate(Scenario.named("duel"), seed=0, extend=fail_at_first)
    data = data_of(page_of(run))

    assert "This run is not reproducible" in data["texts"][data["runs"][0]["head"]][0]


def test_the_state_of_a_node_includes_what_is_wrong_with_it() -> None:
    faults = [
        {"at": "1ms", "fail": "acceptor-0"},
        {"at": "2ms", "pause": "acceptor-0"},
        {"at": "3ms", "resume": "acceptor-0"},
    ]
    scenario = Scenario.named("2009").replace(requests=5, disks="on", faults=faults)
    states = tell(simulate(scenario, seed=0)).states["acceptor-0", None]

    assert [text for _, text in states] == [
        ("ignores messages",),
        ("paused",),
        ("ignores messages",),
    ]


def test_a_page_says_if_its_command_repeats_the_run_before_shrinking():
    run = simulate(Scenario.named("duel"))

    assert "To replay it: <code>" in page_of(run, command="paxos-des replay x.json")
    assert "before shrinking: <code>" in page_of(run, command="paxos-des replay x.json --as-found")
