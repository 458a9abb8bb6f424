"""An explanation has the wrong step, and is the same wherever a failure is shown."""

import json
import re
from html import escape
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
from failures import DUEL, assert_explained
from report.test_page import data_of
from shell import ROOT, assert_refuses, in_process
from stalls import NoResend

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.page.page import page_of
from paxos_des.search import Failure
from paxos_des.testing import assert_fixed, assert_safe

FAILURES = Path(__file__).with_name("failures")


@pytest.fixture(autouse=True)
def _in_repository(monkeypatch):
    monkeypatch.chdir(ROOT)


def saved(name):
    if name == "StaleTruncation":
        return Failure.load("experiments/raft/stale-truncation.json")
    return Failure.load(FAILURES / f"{name}.json" if name[0].isupper() else schedule_path(name))


@pytest.mark.parametrize(
    ("name", "time_us", "node", "shown"),
    [
        ("ForgottenVote", 154_150, "node-1", "voted_for: "),
        ("OldTermCommitted", 1_289_310, "node-0", "learns <client-"),
        ("StaleTruncation", 627_012, "node-1", "del self.log[start:]"),
        ("LocalRead", 1_848_517, "node-1", "self.reply(request, self.state)"),
    ],
)
def test_the_step_is_shown_in_which_the_correct_code_avoids_the_violation(
    name, time_us, node, shown
):
    run = saved(name).replay()
    steps = assert_explained(run).to_json()["why"]
    numbers = [one["step"] for one in steps if (one["time_us"], one["node"]) == (time_us, node)]

    assert shown in "".join(map(run.explain, numbers))


def test_more_causes_include_a_faulty_step_that_runs_the_same_lines_as_the_last_one():
    run = saved("LastRequestOnly").replay()

    assert "\n#159 " in run.explain(causes=25)
    assert "del self.results[client, number]" in run.explain(159)


@pytest.mark.parametrize("name", ["StaleTruncation", "AckCommitsAll", "retries-in-a-new-slot"])
def test_the_words(name, snapshot):
    assert saved(name).explain() == snapshot


def test_a_summary_names_quorums_that_are_no_majorities():
    flexible = simulate(Scenario(acceptors=4, quorums="flexible 3 2", requests=1))

    assert "quorums = 'flexible 3 2'" in flexible.explain()
    assert "quorums" not in simulate(Scenario(acceptors=4, requests=1)).explain()


def test_the_table_of_a_slot_has_the_promises_for_all_slots():
    cut = {"on": {"sends": "Accept"}, "cut": ["it", "acceptor-2"]}
    run = simulate(Scenario(acceptors=3, leaders=1, requests=1, delay="1ms", faults=[cut]))

    assert re.search(r"\n\(1, 0\) +client-0 .* client-0 .* promise +chosen", run.explain())


def test_paxos_says_who_was_counted_in_which_slot():
    assert "promises from acceptor-1 twice" in saved("counts-promises-not-acceptors").explain()
    text = saved("old-quorum-dropped-early").explain()
    assert "\nslot 2  " in text
    assert "from slot 2 on" in text


def test_a_decision_names_the_answers_that_it_rests_on():
    run = Failure.load("experiments/epaxos/small-fast-quorum.json").replay()
    calls = [one.call for one in assert_explained(run).moments if one.call]
    text = run.explain(next(one.number for one in calls if one.learned and one.sent))

    assert re.search(r"answers = .*PreAcceptOk.*PreAcceptOk", text)
    assert "len(answers)" in text


def test_missing_progress_has_the_last_step_that_helped_and_what_repeats():
    faults = [{"at": "10ms", "cut": ["node-1", "node-2"], "duration": "50ms"}]
    scenario = Scenario(
        protocol=NoResend, nodes=3, requests=9, max_in_flight=1, delay="1ms", faults=faults,
        request_timeout="50ms", liveness_deadline="1s", horizon="2s",
    )  # fmt: skip
    run = simulate(scenario)
    steps = assert_explained(run).to_json()["why"]
    answered_us = max(one.at_us for one in run.client_history if one.type == "ok")

    assert [it["time_us"] for it in steps if "last progress" in it["text"]] == [answered_us - 1000]
    assert "without progress" in steps[-1]["text"]
    assert any("to node-2 (lost)" in one["text"] for one in steps)


def test_the_text_is_the_same_everywhere(tmp_path):
    options = "--check=agreement", "--seeds=0:1", "--jobs=1", "--no-shrink", f"--out={tmp_path}"
    _, found, _ = in_process("fuzz", "duel", "--protocol=accept-below-promise", *options)
    (file,) = tmp_path.glob("*.json")
    failure = Failure.load(file)
    run, explained = failure.replay(), failure.explain()
    text, _, last_lines = explained.partition("\ninspect ")  # these have calls or commands
    shown = json.loads(in_process("show", str(file), "--json")[1])

    assert explained == run.explain()
    assert in_process("show", str(file))[1] == shown["text"]
    assert shown["text"].startswith(text)
    assert shown["text"].partition("\nreplay ")[0] in found
    assert re.search(
        r"\n\n(inspect .*\n){2}more .*\nreplay .*\nreport .*\ndebug .*\n$", shown["text"]
    )
    assert escape(explained) in failure._repr_html_()
    assert {*shown["why"][0]} == {"time_us", "node", "text", "line", "step"}
    assert re.findall(r"explain\((.*?)\)", last_lines) == [
        f"step={shown['why'][-1]['step']}",
        "slot=0",
        f"causes={assert_explained(run).more_causes}",
    ]
    listed = [item for item in data_of(page_of(run))["runs"][0]["summary"] if item[2] is None]
    assert len(listed) == len(shown["why"] + shown["faults"])
    for check, given in ((assert_safe, run), (assert_fixed, file)):
        with pytest.raises(AssertionError) as error:
            check(given)
        assert text in str(error.value)


def test_a_request_that_is_ignored_has_a_step():
    class Ignores(Node):
        def on_request(self, request):
            pass

    run = simulate(Scenario(protocol=Ignores, requests=1, liveness_deadline="1s", horizon="2s"))

    assert "← client-0  <client-0 #0" in assert_explained(run).moments[0].texts[0]


def test_print_is_one_line_with_the_verdict():
    for one, verdict in (
        (simulate("duel"), "ok"),
        (simulate(DUEL), "violated"),
        (saved("LocalRead"), "violated"),
    ):
        assert f"is {verdict}" in str(one)
        assert len(str(one)) < 300


def test_the_picture_has_the_messages_of_the_steps():
    run = saved("StaleTruncation").replay()
    steps = [one for one in assert_explained(run).moments if one.call]
    labels = [one.text for one in ET.fromstring(run.picture()) if one.get("transform")]  # noqa: S314

    assert len(labels) == sum(bool(one.call.sender) for one in steps)
    assert {"Vote(term=1, granted=True)", "client-0 #0 add 1"} <= {*labels}
    assert "log[1:]" in run.picture()


@pytest.mark.parametrize("name", ["figure.png", "figure.PDF"])
def test_svg_is_not_saved_under_the_name_of_another_format(name, tmp_path):
    for command in ("show", "run", "check"):
        assert_refuses(".svg", in_process(command, "volatile-vote", f"--svg={tmp_path / name}"))
    with pytest.raises(InputError):
        simulate("duel").picture(tmp_path / name)
    assert not list(tmp_path.iterdir())


def test_a_livelock_says_whose_accept_is_refused_for_whose_prepare_and_how_often():
    faults = [
        {"at": "0ms", "request": "client-0", "asks": "leader-0"},
        {"at": "4ms", "request": "client-1", "asks": "leader-1"},
        {
            "on": {"sends": "Accept", "nth": "every"}, "latency": ["it", "acceptor-*"],
            "amount": "5ms", "duration": "1us",
        },
    ]  # fmt: skip
    scenario = Scenario(
        acceptors=3, leaders=2, clients=2, requests=0, initial_primaries="all", heartbeats="off",
        phase1="per-slot", max_slots=1, delay="1ms", backoff_min="1us", backoff_max="1us",
        horizon="60ms", faults=faults,
    )  # fmt: skip
    run = simulate(scenario, seed=0)
    text = run.explain()
    nacks = [one for one in run.trace if one.get("message", {}).get("type") == "Nack"]
    count = sum(one["to"] == ["leader-0"] for one in nacks)

    assert f"reject {count} Accepts from leader-0, because leader-1's Prepare" in text
    assert re.search(r"  Accept\(.*\n +sends Nack", text)
