"""The counts of `run` and `fuzz` are those of the traces, in the text as in `--json`."""

import re
from collections import Counter

import pytest
from drawn_commands import STRATEGIES, draw_scenario, draws, text_and_json
from drawn_scenarios import scenarios
from hypothesis import given, settings
from sizes import sized

from paxos_des import Scenario, simulate

pytestmark = pytest.mark.usefixtures("no_fresh_process")

VERDICTS = ("ok", "violated", "unknown")


def number_in(text, pattern):
    """Return the sum of the numbers that stand in the place of N."""
    return sum(map(int, re.findall(r"\b" + pattern.replace("N", r"(\d+)"), text)))


def assert_counts_of_trace(run):
    stats, trace = run.stats, list(run.trace)
    made = {str(one["command"]) for one in trace if one["event"] == "invoke"}
    answered = {str(one["command"]) for one in trace if one.get("outcome") == "ok"}

    assert answered <= made
    crashes = sum(one["event"] == "crash" for one in trace)
    assert run.nemesis is None or run.nemesis.crashes == crashes
    of_clients = {one for one in made if "reconfigure" not in one}
    assert stats.answered == len(of_clients & answered)
    assert stats.unanswered == len(of_clients - answered)
    assert len(stats.choose_us) <= stats.chosen <= len(made)
    assert stats.leased_reads <= stats.answered
    sent = (one for one in trace if one["event"] == "send")
    by_nodes = (one for one in sent if one["message"]["type"] != "ConnectionReset")
    assert sum(stats.messages.values()) == sum(len(one["to"]) for one in by_nodes)


@settings(max_examples=sized(ci=40, full=400))
@given(scenarios())
def test_the_counts_are_those_of_the_trace_with_any_keys(scenario):
    assert_counts_of_trace(simulate(scenario, record="trace"))


@draws(ci=21)
def test_the_counts_of_run(number):
    scenario = draw_scenario(number)
    run = simulate(scenario, seed=number, record="trace")
    options = ("--check", "agreement") * (number % 2 and run.verdict != "violated")

    text, found = text_and_json("run", scenario, "--seed", number, *options)

    assert_counts_of_trace(run)
    assert f"· {found['verdict']} " in text
    for key in ("answered", "unanswered", *(() if scenario.definition.kinds else ("chosen",))):
        assert number_in(text, f"{key} N (?:request|of)") == found[key] == getattr(run.stats, key)
    assert found["chosen"] == (None if "chosen" in run.stats.unknown else run.stats.chosen)
    assert number_in(text, "for N events") == found["events"]
    assert all(f"{count} {kind}" in text for kind, count in found["messages"].items() if count)


def assert_counts_of_search(text, found):
    shown = sum(one["count"] for one in found["failures"])

    assert f"· {found['verdict']} " in text
    assert ", ".join(f"{found[one]} {one}" for one in VERDICTS) in text
    assert number_in(text, "schedules N") == found["schedules"]
    assert min(found[one] for one in VERDICTS) >= 0
    assert number_in(text, "found N time") == (shown if found["violated"] > 1 else 0)
    assert (
        shown + sum(found["not_shrunk"].values()) + len(found["not_replayed"]) == found["violated"]
    )
    assert found["behaviours_once"] <= found["behaviours"] <= found["schedules"]
    shown = found["behaviours"] if 1 < found["behaviours"] < found["schedules"] else 0
    assert number_in(text, "behaviours N") == (0 if found["failures"] else shown)
    assert number_in(text, "requests in N") in (0, found["unanswered"])
    assert found["unknown"] <= sum(found["undecided"].values())
    for check, count in found["undecided"].items():
        assert number_in(text, f"unknown {check} in N") == count <= found["unknown"]


@pytest.mark.sampled(every=2)
@pytest.mark.usefixtures("few_watched_steps")
@draws()
def test_the_counts_of_fuzz(number):
    scenario, strategy = draw_scenario(number), STRATEGIES[number % len(STRATEGIES)]
    options = "--strategy", strategy, "--jobs", 1, "--no-shrink", "--seeds", "2:7"

    text, found = text_and_json("fuzz", scenario, *options, *("--max-failures", 1) * (number % 2))

    assert_counts_of_search(text, found)
    if strategy == "random-delays":
        done = [simulate(scenario, seed=2 + one) for one in range(found["schedules"])]
        assert Counter(one.verdict for one in done) == Counter(
            {key: found[key] for key in VERDICTS}
        )
        assert sum(one.stats.unanswered > 0 for one in done) == found["unanswered"]


def test_the_counts_of_a_search_that_continues(tmp_path):
    scenario = Scenario.named("duel").replace(protocol="accept-below-promise")
    options = "--strategy", "random-delays", "--jobs", 1, "--no-shrink", "--out", tmp_path

    for stop in (10, 40, 5):
        text, found = text_and_json("fuzz", scenario, *options, "--seeds", f"0:{stop}")

        assert_counts_of_search(text, found)
        assert found["schedules"] == stop
