"""The files of a release keep their verdicts, also after an edit that mends nothing."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from checkouts import checkout
from shell import ROOT

pytestmark = [pytest.mark.compare, pytest.mark.unbudgeted("release")]
RELEASES = ("72a71c61", "8d1b551b")
CODE = """
from paxos_des import Node, Request
from paxos_des.paxos import Acceptor, Ballot

class Cleared(Acceptor):
    def on_start(self):
        pass

    def on_restart(self):
        self.promises.clear()
        super().on_restart()

class Lowers(Acceptor):
    def on_message(self, sender, message):
        self.promised_ballot = Ballot(0, -1)
        super().on_message(sender, message)

class Echo(Node):
    cluster_sizes = (5, 7)

    def on_request(self, request):
        self.reply(request)

class Front(Node):
    def on_start(self):
        self.start_process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            assert request.number < 3
            self.reply(request)

class Back(Node):
    def on_start(self):
        self.start_process(self.serve(Request))

    def serve(self, *wanted):
        while True:
            _, request = yield self.receive(Echo, *wanted)
            self.reply(request)
"""
LABELLED = CODE.replace("pass", "self.storage['format'] = 1")
CRASHES = "run crashes --protocol mine.py:Cleared --set phase1=per-slot --seed 1"


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(CODE)


def command(release, line, code):
    """Run a command of a release, or with None of today's code, and return its output."""
    root = ROOT if release is None else checkout(release)
    done = subprocess.run(
        [sys.executable, "-m", "paxos_des", *line.split()], capture_output=True, text=True,
        env={**os.environ, "PYTHONPATH": str(root)}, check=False,
    )  # fmt: skip
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.parametrize("release", RELEASES)
def test_a_stored_label_is_no_fix(release):
    command(release, f"{CRASHES} --save failure.json", 1)
    Path("mine.py").write_text(LABELLED)

    assert "violated: durability" in command(None, "replay failure.json", 1)


@pytest.mark.parametrize("release", RELEASES)
def test_a_violation_stays_where_the_rules_of_its_release_have_seen_it(release):
    run = "run takeovers --protocol mine.py:Lowers --check promises --seed 1"
    printed = command(release, f"{run} --save failure.json --trace trace.jsonl", 1)
    violation = next(line for line in printed.splitlines() if "is violated at" in line)

    assert ", the same as when" in command(None, "replay failure.json", 1)
    assert violation in command(None, "check trace.jsonl", 1)


def test_a_trace_keeps_a_violation_beside_other_data():
    Path("mine.py").write_text(LABELLED)
    command("72a71c61", f"{CRASHES} --trace trace.jsonl", 1)

    assert "durability is violated" in command(None, "check trace.jsonl", 1)


@pytest.mark.parametrize("release", RELEASES)
def test_a_failure_keeps_its_groups_after_an_edit(release):
    run = "run --protocol back=mine.py:Back,front=mine.py:Front --seed 1"
    printed = command(release, f"{run} --save failure.json", 1)
    when = printed.partition("is violated at ")[2].partition(":")[0]
    Path("mine.py").write_text(f'"""A docstring."""\n{CODE}')

    assert f"is again violated at {when}" in command(None, "replay failure.json", 1)


@pytest.mark.parametrize("release", RELEASES)
def test_a_journal_is_refused_only_for_what_the_user_has_changed(release):
    search = "fuzz --protocol mine.py:Echo --seeds 0:2 --jobs 1 --out found --set failed_nodes="
    command(release, f"{search}1", 0)

    assert "failed_nodes = 1, not 2" in command(None, f"{search}2", 2)
    assert "starting again" in command(None, f"{search}1", 0)
