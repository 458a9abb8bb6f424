"""No failure that a release has saved passes while its code does the same."""

from fnmatch import fnmatch
from pathlib import Path

import pytest
from stored_projects import in_every_project, saved_failures

from paxos_des.search import replay_failure
from paxos_des.search.failures.lookup import as_failure
from paxos_des.search.fixes import verdict

pytestmark = [pytest.mark.unbudgeted("release"), pytest.mark.filterwarnings("ignore::UserWarning")]

GONE = (
    # Accidental second bugs of mutants.
    "*-second-bugs/*",
    "9c2dc33c/mutants/*",
    # False alarms of the simulator.
    "92f9d0a2/no-exceptions-*",
    "a1c57829/UsesNumpy.json",
    "a1c57829/UsesRandom.json",
    "a1c57829/WithoutNoops.*",
    "72a71c61/Outbox.json",
    "72a71c61/RaisesPromise.json",
    "72a71c61/ReadsInInit.json",
    # A bug in the override of a private method that is no longer called.
    "ac199003/private_override.json",
)
"""The failures that need not recur. All others are real bugs."""
NEEDS_MODEL = "*-lost-deposits/*"
"""A lost write that only a model could prove."""


@in_every_project
@pytest.mark.usefixtures("no_fresh_process")
def test_no_failure_passes_and_each_real_bug_recurs(project, monkeypatch):
    failures = [(f"{project}/{file}", saved) for file, saved in saved_failures()]
    usual_events = verdict.SIMILAR_EVENTS

    assert failures
    for name, saved in failures:
        is_real = not any(fnmatch(name, one) for one in GONE)
        # A short search is the more likely to miss a bug, and to mistake that for a fix.
        monkeypatch.setattr(verdict, "SIMILAR_EVENTS", usual_events // (1 if is_real else 40))

        replayed = replay_failure(as_failure(saved, trust=True))

        if is_real and not fnmatch(name, NEEDS_MODEL):
            assert replayed.verdict == "violated", f"{name}: {replayed}"
        else:
            assert replayed.verdict != "ok", f"{name}: {replayed}"


@in_every_project
@pytest.mark.usefixtures("project", "no_fresh_process")
def test_no_failure_passes_after_a_comment(monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", verdict.SIMILAR_EVENTS // 40)
    for file in Path().rglob("*.py"):
        file.write_bytes(b"# A comment\n" + file.read_bytes())

    for name, saved in saved_failures():
        failure = as_failure(saved, trust=True)
        if failure.scenario.has_user_code:
            replayed = replay_failure(failure)

            assert replayed.verdict != "ok", f"{name}: {replayed}"
