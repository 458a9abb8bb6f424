"""Runs as diagrams: ASCII space-time diagrams, Mermaid, and logs for ShiViz."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from failures import duel_failure
from shell import assert_refuses, in_process

from paxos_des import Scenario, simulate
from paxos_des.cluster.run import Run
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.paxos.view.paxos_wording import PaxosWording
from paxos_des.report.ascii_diagram import diagram_of
from paxos_des.report.mermaid import mermaid_of
from paxos_des.report.run_overview import Overview
from paxos_des.report.shiviz import shiviz_of
from paxos_des.report.timeline import with_deliveries
from paxos_des.search.failures import Failure

PARSER = r"(?P<host>\S*) (?P<clock>{.*})\n(?P<event>.*)"


@pytest.fixture(scope="module")
def run() -> Run:
    return duel_failure().replay("trace")


@pytest.fixture(scope="module")
def everything() -> Run:
    return simulate(Scenario.named("everything").replace(requests=5), seed=1, record="trace")


LINES = """
  1.712 ms  |          |          |          o-Prepare->P          |          |          (1, 1)
      0 µs  |          |          |          o-Prepare-----------x |          |          (1, 1)
  4.809 ms  |          |          | x----------------------Promise-o          |          (1, 0)
 10.188 ms  |          |          A<----------------------------------Promise-o          (1, 0)
 11.748 ms  |          |          o-Accept------------------------>V          |          (1, 0)
> 22.54 ms  |          |          L<---------------------------------Accepted-o          (1, 1)
"""
WORDS = (
    "slot 0 after 1.712 ms; promises", "slot 0 lost", "slot 0 (with no vote) lost",
    "slot 0 (with no vote) after 2.04 ms; completes phase 1 of (1, 0)",
    "slot 0 after 1.56 ms; votes for client-0 #0 put x 0",
    "slot 0 after 1.349 ms; learns client-1 #0 put x 1 in slot 0  <== violates agreement",
)  # fmt: skip


def test_a_diagram_shows_messages_losses_votes_and_the_proof_of_the_violation(run: Run) -> None:
    lines = diagram_of(run.trace, run.first_violation, PaxosWording()).splitlines()

    assert len(lines) < 50
    assert lines[0].split() == [
        "client-0", "client-1", "leader-0", "leader-1", "acceptor-0", "acceptor-1", "acceptor-2",
    ]  # fmt: skip
    for line, words in zip(LINES.strip("\n").split("\n"), WORDS, strict=True):
        assert f"{line} {words}" in lines
    marked = [line for line in lines if line.startswith(">")]
    assert [line.endswith("<== violates agreement") for line in marked] == [True, True]


def test_a_long_diagram_shows_the_proof_of_the_violation_only(run: Run) -> None:
    lines = diagram_of(run.trace, run.first_violation, PaxosWording(), lines_max=2).splitlines()

    assert [line[0] for line in lines[1:6]] == [" ", ">", " ", " ", ">"]
    assert [line.strip() for line in lines if "omitted" in line] == [
        "… 30 omitted", "… 1 omitted",
    ]  # fmt: skip


def test_a_wrong_message_is_marked_where_it_is_sent() -> None:
    run = Failure.load(saved_schedule("duplicate-leader-id")).replay("trace")

    lines = diagram_of(run.trace, run.first_violation, PaxosWording()).splitlines()
    (marked,) = (line for line in lines if line.startswith(">"))
    assert "considers leader-0 the primary  <== violates ballots" in marked


def test_a_diagram_without_a_violation_shows_the_first_events_and_all_faults(
    everything: Run,
) -> None:
    short, whole = (
        diagram_of(everything.trace, None, PaxosWording(), lines_max=lines) for lines in (30, 10**6)
    )

    start, rest = short.split("omitted", 1)
    assert len(re.findall(r"^ *[\d.]+ [µm]?s ", start, re.MULTILINE)) == 30
    assert all("!" in line for line in re.findall(r"^ *[\d.]+ [µm]?s .*", rest, re.MULTILINE))
    assert short.count("!") == whole.count("!")
    assert re.search(r"… [\d,]+ omitted", short)
    assert "nemesis" in whole.splitlines()[0]
    assert re.search(r"^ *[\d.]+ m?s .*!.*(crashes|is paused)", whole, re.MULTILINE)


def test_mermaid_names_each_node_and_draws_each_message(run: Run) -> None:
    lines = mermaid_of(run.trace, run.first_violation, PaxosWording()).splitlines()

    assert lines[0] == "sequenceDiagram"
    assert "    participant n2 as leader-0" in lines
    assert "    n3--xn5: Prepare (1, 1) slot 0 lost (0 µs)" in lines
    assert "    n2->>n5: Accept (1, 0) slot 0 after 1.64 ms (11.828 ms)" in lines
    assert lines[-1] == "    Note over n2: agreement is violated"
    grammar = r"    (participant n\d+ as \S+|n\d+(->>|--x)n\d+: .+|Note over n\d+(,n\d+)?: .+)"
    assert all(re.fullmatch(grammar, line) for line in lines[1:])


def test_the_clocks_of_shiviz_are_vector_clocks(run: Run, everything: Run) -> None:
    """A node counts its own events, and takes over the counts of the senders."""
    for trace in (run.trace, everything.trace):
        found = list(re.finditer(PARSER, "".join(shiviz_of(trace, PaxosWording()))))
        clocks: dict[str, dict[str, int]] = {}
        sent: dict[int, dict[str, int]] = {}
        arrived = [event for event in with_deliveries(trace)
                   if event.get("reason") not in ("loss", "partition", "end")
                   and event["event"] != "end"]  # fmt: skip
        for event, line in zip(arrived, found, strict=True):
            host, clock = line["host"], json.loads(line["clock"])
            before = clocks.get(host, {})
            assert clock[host] == before.get(host, 0) + 1
            known = [before, *([sent[event["message_id"]]] if event["event"] == "deliver" else [])]
            assert all(clock[name] >= count for one in known for name, count in one.items())
            clocks[host] = clock
            if event["event"] in ("send", "duplicate"):
                sent[event["index"]] = clock


def test_show_prints_a_failure_and_a_saved_trace_in_every_form(tmp_path: Path, run: Run) -> None:
    run.trace.save(tmp_path / "run.jsonl")
    duel_failure().save(tmp_path / "it.json")

    code, printed, _ = in_process("show", str(tmp_path / "it.json"), "--all")
    assert code == 0
    assert "agreement is violated at 22.54 ms: " in printed
    assert "<== violates agreement\n" in printed
    for form, option in (("text", ()), ("mermaid", ("--mermaid",)), ("shiviz", ("--shiviz",))):
        shown: list[dict[str, Any]] = []
        for name in ("run.jsonl", "it.json"):
            code, printed, _ = in_process("show", str(tmp_path / name), *option, "--json")
            assert code == 0
            shown.append(json.loads(printed))
        assert [one["violation"]["check"] for one in shown] == ["agreement", "agreement"]
        assert all(len(one[form]) > 700 for one in shown), form


def test_show_refuses_other_files(tmp_path: Path, run: Run) -> None:
    (tmp_path / "it.json").write_text('{"format": "x"}', encoding="utf-8")
    run.trace.save(tmp_path / "run.jsonl")
    content = (tmp_path / "run.jsonl").read_bytes()
    (tmp_path / "run.jsonl").write_bytes(content[:-40])

    for path, says in (
        (tmp_path / "it.json", "format: expected"), (tmp_path / "none", "No such file"),
        (tmp_path, "contains no failure"), ("/dev/null", "not a regular file"),
        (tmp_path / "run.jsonl", "invalid trace entry: the line is cut off"),
    ):  # fmt: skip
        assert_refuses(says, in_process("show", str(path)))


def test_a_summary_names_a_cut_that_ends_in_the_instant_in_which_it_begins() -> None:
    cut = {"on": {"sends": "Accept"}, "until": {"sends": "Accept"}, "cut": ["it", "acceptor-0"]}
    run = simulate(Scenario(acceptors=3, leaders=1, requests=2, delay="1ms", faults=[cut]))

    assert re.search(r"Faults: links leader-0 → acceptor-0 cut at \d", run.explain())


def test_a_summary_names_nodes_that_are_down_from_the_start() -> None:
    run = simulate(Scenario(failed_acceptors=2, requests=1), seed=0)

    assert "2 nodes down from the start" in run.explain()


def test_the_caption_begins_with_leaders_and_omits_long_lists_of_links():
    links = [[f"acceptor-{number}", f"leader-{number}"] for number in range(3)]
    cuts = [
        {"event": "nemesis", "action": "cut", "time_us": 5, "node": node, "peer": peer}
        for node, peer in links
    ]
    leads = {"event": "primary", "time_us": 0, "node": "leader-0", "primary": "leader-0"}

    assert list(Overview([], [leads, *cuts], 10).sentences()) == [
        "Leaders: leader-0 all the time.",
        "Faults: several links cut from 5 µs on.",
    ]
