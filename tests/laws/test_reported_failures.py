"""A reported failure replays from its saved form. If the smallest form does not, the tool reports
the last one that does.
"""

import json
import random
import sys
from pathlib import Path

import pytest
from failures import duel_failure
from fuzzing import FakeStrategy, fuzz_with, shrink_nothing
from saving_tools import FOUND, NAMING_TOOLS, quick_tools, save_run  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.search import Failure, fuzz, shrink
from paxos_des.testing.needed_keys import with_needed_keys

TOOLS = NAMING_TOOLS | {"Run.save": save_run}


def assert_replays(file):
    failure = Failure.load(file).exactly()
    run = failure.replay()
    assert (run.first_violation.check, run.digest) == (failure.check, failure.digest)
    assert not run.unused_overrides


def spoil_saved_forms(monkeypatch, spoil):
    """Plant a bug in saving: `spoil` changes the document of a failure."""
    to_dict = Failure.to_dict

    def spoiled(failure, **options):
        document = to_dict(failure, **options)
        spoil(document)
        return document

    monkeypatch.setattr(Failure, "to_dict", spoiled)


@pytest.mark.usefixtures("quick_tools")
@pytest.mark.parametrize("tool", TOOLS)
def test_each_tool_saves_a_failure_that_replays(tool):
    assert TOOLS[tool]()

    assert list(FOUND.rglob("*.json"))
    for file in FOUND.rglob("*.json"):
        assert_replays(file)


@pytest.mark.usefixtures("quick_tools")
@pytest.mark.parametrize("keys", [{"horizon": "1us", "liveness_deadline": "none"}, {"drop": 7}])
@pytest.mark.parametrize("tool", TOOLS)
def test_no_tool_saves_a_failure_that_passes_or_does_not_load(tool, keys, monkeypatch):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.explain", lambda _: "a planted bug")
    spoil_saved_forms(monkeypatch, lambda document: document["scenario"].update(keys))

    assert TOOLS[tool]()  # the violation itself is not excused
    assert not list(FOUND.rglob("*.json"))


@pytest.mark.parametrize("shortest", [25, 37])
def test_shrinking_ends_with_the_last_form_that_replays(shortest, monkeypatch, tmp_path):
    def lose_short_schedules(document):
        if len(document["schedule"]) < shortest:
            document["scenario"]["horizon"] = "1us"

    given, drafts = duel_failure(), []
    spoil_saved_forms(monkeypatch, lose_short_schedules)

    shrunk = shrink(given, runs_max=40, on_progress=drafts.append)

    assert not shrunk.is_minimal
    assert (len(shrunk.failure.schedule) < len(given.schedule)) == (shortest < 37)
    for failure in (*drafts, shrunk.failure):
        failure.save(tmp_path / "small.json")
        assert_replays(tmp_path / "small.json")


class Impatient(Node):
    """Never answers, and fails if a retry comes later than `params.gap` seconds after a request."""

    params = {"gap": 1.0}  # noqa: RUF012 - copied
    last = None

    def on_request(self, _request):
        assert self.last is None or self.now - self.last <= self.params["gap"]
        self.last = self.now


@pytest.mark.parametrize("seed", range(4))
def test_a_drawn_key_stays_if_a_timer_needs_its_range(seed, tmp_path):
    timeout_ms = random.Random(seed).randrange(100, 500)  # noqa: S311 - seeded
    scenario = Scenario(
        protocol=Impatient, nodes=1, clients=1, requests=1, delay="5ms", horizon="2s",
        request_timeout=f"{timeout_ms}ms", retry_jitter=0.5, duplicate=0.001,
        params={"gap": timeout_ms * 1.2 / 1000},
    )  # fmt: skip
    seeded = (simulate(scenario, seed=one) for one in range(50))
    run = next(one for one in seeded if one.verdict == "violated")
    found = Failure.of(scenario, run.schedule, "no-exceptions")

    failure = with_needed_keys(found, {"protocol", "params", "nodes"})

    assert (failure.scenario.retry_jitter, failure.scenario.duplicate) == (0.5, 0)
    failure.save(tmp_path / "failure.json")
    assert_replays(tmp_path / "failure.json")


def test_a_resumed_search_does_not_report_a_file_that_passes(monkeypatch, tmp_path):
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)

    def file_of_search():
        report = fuzz_with(FakeStrategy({0: "agreement"}), monkeypatch, folder=tmp_path, seeds=1)
        return tmp_path / report.bugs[0].report.file

    first = file_of_search()
    first.write_text(edited := json.dumps(json.loads(first.read_text()) | {"schedule": []}))

    assert_replays(file_of_search())
    assert first.read_text() == edited


SHARED_STATE = """
from paxos_des import Node

SEEN = []

class Member(Node):
    def on_request(self, request):
        SEEN.append(request)
        assert len(SEEN) < 3
        self.reply(request)
"""


@pytest.fixture
def shared_state(tmp_path, monkeypatch):
    """Return a scenario that needs three requests in a new process, and later only one."""
    monkeypatch.chdir(tmp_path)
    Path("shared.py").write_text(SHARED_STATE)
    scenario = Scenario(protocol="shared.py:Member", nodes=1, clients=1, requests=5)
    yield scenario
    # While a module newer than the process is loaded, no search reuses its earlier results.
    del sys.modules[scenario.definition.classes[0].__module__]


@pytest.mark.quality
def test_fuzz_keeps_the_first_run_if_the_shrunk_one_needs_kept_state(shared_state):
    (bug,) = fuzz(shared_state, 1, strategy="random-delays").bugs

    assert bug.failure.scenario.requests >= 3


def test_shrink_keeps_the_given_run_if_its_result_needs_kept_state(shared_state, monkeypatch):
    monkeypatch.setattr("paxos_des.cli.shrink.page_beside", lambda *_: None)
    Failure.of(shared_state, (), "no-exceptions").save("failure.json")
    sys.modules[shared_state.definition.classes[0].__module__].SEEN.clear()  # as in a new process

    code, _, told = in_process("shrink", "failure.json", "--json")

    assert (code, "passes in a new process" in told) == (0, True)
    assert Failure.load("failure.json").scenario.requests >= 3
