"""The command that a report gives for a step without code opens that step."""

import shlex
from itertools import accumulate
from pathlib import Path
from shutil import copy

import pytest
from report.test_page import data_of
from shell import in_process

from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.report.page.page import save_page
from paxos_des.search.failures import Failure
from paxos_des.sim.describe import format_duration

PROTOCOL = """
from paxos_des import Node

class Greeter(Node):
    def on_start(self):
        self.send(self.peers, "hello")

    def on_message(self, sender, message):
        self.learned(0, message)
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")


def assert_opens_last_step(page):
    data = data_of(Path(page).read_text("utf-8"))
    run, rows = data["runs"][0], list(accumulate(data["steps"]["rows"]))
    time_us, node = sum(run["time"][: rows[-1] + 1]), data["nodes"][run["node"][rows[-1]]][0]

    for line in f"{data['inspect']} --step {len(rows)}".splitlines():
        program, *arguments = shlex.split(line)
        code, printed, said = in_process(*arguments)

    assert (program, code) == ("paxos-des", 0), said
    assert printed.startswith(f"#{len(rows)}  {format_duration(time_us)}  {node} ")
    assert str(Path.cwd()) not in data["inspect"]


@pytest.mark.parametrize(
    "command",
    ["run duel --seed 3 --set requests=2", "run duel --default-schedule", "show duel --seed 3"],
)
def test_the_report_of_a_scenario(command):
    in_process(*command.split(), "--html", "run.html")

    assert_opens_last_step("run.html")


@pytest.mark.parametrize("options", ["--check agreement", "--strategy random-delays"])
def test_the_report_of_a_run_with_an_option_that_show_lacks(options):
    in_process("run", "duel", "--seed", "3", *options.split(), "--html", "run.html")

    assert_opens_last_step("run.html")


@pytest.mark.parametrize("options", ["", "--without 1"])
def test_the_report_of_a_failure(options):
    in_process("show", "accept-below-promise", *options.split(), "--html", "run.html")

    assert_opens_last_step("run.html")


def test_the_report_that_a_search_saves():
    file = Path(copy(schedule_path("learns-from-one-vote"), "it's here.json")).resolve()

    assert save_page(Failure.load(file), file)
    assert_opens_last_step("it's here.html")


def test_the_report_of_a_trace_of_a_custom_protocol():
    Path("greeter.py").write_text(PROTOCOL)
    in_process("run", str(Path("greeter.py").resolve()), "--trace", "a.jsonl", "--html", "a.html")
    in_process("show", "a.jsonl", "--html", "b.html")

    assert_opens_last_step("a.html")
    assert_opens_last_step("b.html")


def test_a_report_does_not_reveal_a_folder_outside_the_current_one(tmp_path):
    (tmp_path / "far_greeter.py").write_text(PROTOCOL)
    in_process("run", str(tmp_path / "far_greeter.py"), "--html", "run.html")

    assert str(tmp_path) not in data_of(Path("run.html").read_text("utf-8"))["inspect"]
