"""A sweep's failure stays the same run, although each release starts its clients differently.

In the projects `*-sweep-*`, the bug needs a crash within milliseconds of a request or a timer.
"""

import re
import shlex
import subprocess
import sys
from dataclasses import replace
from itertools import product
from pathlib import Path

import pytest
from shell import in_process
from stored_projects import in_projects, saved_failures

from paxos_des.search import Failure, replay_failure, shrink
from paxos_des.search.failures.lookup import as_failure
from paxos_des.search.fixes import verdict

pytestmark = [
    pytest.mark.unbudgeted("release"),
    pytest.mark.usefixtures("project", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::UserWarning"),
]
RELEASES = ("a7d64a43", "a2e2134c", "f52e58ec")


def sweep_projects(*protocols):
    return in_projects(*map("-sweep-".join, product(RELEASES, protocols)))


@pytest.fixture(autouse=True)
def _short_searches(monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", verdict.SIMILAR_EVENTS // 40)


def fix_the_bug():
    (file,) = Path().glob("*.py")
    code = re.sub(".*# the bug\n", "", file.read_text(encoding="utf-8"))
    file.write_text(code.replace("vote.slot > message", "vote.slot >= message"), encoding="utf-8")


@sweep_projects("snap", "ledger", "relay", "starter", "shrunk")
def test_a_failure_and_its_copy_keep_their_digest():
    Failure.load("failure.json").save("copy.json")
    failures = [as_failure(saved) for _, saved in saved_failures()]
    failures += [one.original for one in failures if one.original]

    assert [one.replay().digest for one in failures] == [one.digest for one in failures]
    assert not any(one.is_edited for one in failures)


@sweep_projects("snap", "starter")
def test_a_failure_passes_after_its_fix():
    fix_the_bug()

    assert replay_failure("failure.json").verdict == "ok"


@sweep_projects("ledger")
def test_a_failure_can_be_shrunk():
    failure = Failure.load("failure.json")

    shrink(failure, runs_max=150).failure.save("shrunk.json")

    assert replay_failure("shrunk.json").verdict == "violated"
    assert len(Failure.load("shrunk.json").schedule) < len(failure.schedule)


@in_projects("a7d64a43-sweep-ledger")
def test_the_printed_search_starts_the_clients_as_the_failure_does():
    code = Path("ledger.py").read_bytes()
    fix_the_bug()
    (command,) = re.findall("paxos-des (fuzz .*)", in_process("replay", "failure.json")[1])
    Path("ledger.py").write_bytes(code)

    words = [*shlex.split(command), "--seeds", "0:5", "--no-shrink", "--jobs", "1"]

    done = subprocess.run(
        [sys.executable, "-m", "paxos_des", *words], capture_output=True, text=True, check=False
    )

    assert (done.returncode, "the checkpoint is lost" in done.stdout) == (1, True), done.stderr


@in_projects("a2e2134c-sweep-snap")
def test_a_new_failure_keeps_todays_warm_start():
    scenario = Failure.load("failure.json").scenario.replace(saved_start=[])
    replace(Failure.load("failure.json"), scenario=scenario).save("new.json")

    assert Failure.load("new.json").scenario.saved_start == ()
