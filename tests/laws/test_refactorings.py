"""Refactoring a Paxos keeps its verdict, or else a warning names the cause."""

import json
import sys
import warnings

import pytest
from refactorings import BUG, REFACTORINGS, write_synod

from paxos_des import Scenario, simulate
from paxos_des.search import explore, fuzz, replay_failure

pytestmark = pytest.mark.usefixtures("restored_import_path")
DISABLED_HANDLERS = {"run-and-base-on-start": ["_State.on_start"]}
EQUIVALENT = [name for name in REFACTORINGS if name not in DISABLED_HANDLERS]
MAY_WANT_CLIENTS = "alone-run-both-any"  # its `receive()` would take a request, too
CALM = Scenario(clients=3, requests=6, delay="uniform 1ms 5ms", horizon="3s").with_given_keys(())
"""Each proposer gets a value chosen, so the bug shows with any seed."""


@pytest.fixture(autouse=True)
def _without_helper_module():
    yield
    sys.modules.pop("synod_front", None)


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("name", EQUIVALENT)
def test_a_refactoring_keeps_the_clients_and_the_verdict(name, tmp_path):
    edits = REFACTORINGS[name]

    correct = simulate(CALM, protocol=write_synod(tmp_path, edits), seed=0)
    if name == MAY_WANT_CLIENTS:
        assert "clients=0" in correct.reason
        correct = simulate(correct.scenario, clients=0, requests=0, seed=0)
    buggy = simulate(CALM, protocol=write_synod(tmp_path, [BUG, *edits]), seed=0)

    assert (correct.verdict, buggy.first_violation.check) == ("ok", "agreement")
    workload = correct.scenario.groups_asked, correct.scenario.clients, correct.stats.answered
    assert workload == (((), 0, 0) if name.startswith("alone") else (("proposer",), 3, 6))


@pytest.mark.parametrize("bug", [[], [BUG]])
@pytest.mark.parametrize("name", DISABLED_HANDLERS)
def test_a_refactoring_that_disables_a_handler_gets_a_warning(name, bug, tmp_path):
    with warnings.catch_warnings(record=True, action="always") as caught:
        simulate(CALM, protocol=write_synod(tmp_path, bug + REFACTORINGS[name]), seed=0)

    about_run = [str(one.message) for one in caught if "has `run`" in str(one.message)]
    assert [sentence.split()[0] for sentence in about_run] == DISABLED_HANDLERS[name]


@pytest.mark.quality
@pytest.mark.parametrize("name", EQUIVALENT)
def test_a_refactoring_keeps_the_verdict_of_a_search(name, tmp_path):
    for bug, checks in (([], []), ([BUG], ["agreement"])):
        protocol = write_synod(tmp_path, bug + REFACTORINGS[name])
        for first in (0, 1_000):
            seeds = range(first, first + 6)
            keys = {"clients": 0} if name == MAY_WANT_CLIENTS and not bug else {}
            report = fuzz(
                protocol=protocol, seeds=seeds, max_failures=1, shrink=False, jobs=1, **keys
            )

            assert report.verdict == ("violated" if bug else "ok")
            assert [found.failure.check for found in report.bugs] == checks


@pytest.mark.usefixtures("few_similar_runs")
@pytest.mark.parametrize("keys", [{}, {"clients": 1, "requests": 1}])
def test_a_failure_from_explore_passes_after_its_fix(keys, tmp_path):
    at_once = ("        yield self.sleep(0.01, 0.5)\n", "")
    protocol = write_synod(tmp_path, [BUG, *REFACTORINGS["alone-run-proposer"], at_once])
    scenario = CALM.replace(protocol=protocol, nodes={"acceptor": 1, "proposer": 2}, **keys)
    explore(scenario).failure.save(saved := tmp_path / "failure.json")
    assert replay_failure(saved).verdict == "violated"

    source = tmp_path / "buggy.py"
    source.write_text(source.read_text().replace("proposal = value", f"proposal = {BUG[0]}"))
    Scenario(protocol=protocol)  # naming the file imports it again
    if keys:  # these proposers never answer their client
        assert replay_failure(saved).verdict == "unknown"
        document = json.loads(saved.read_text())
        document.setdefault("found", {})["progress"] = "not needed"
        saved.write_text(json.dumps(document))

    assert replay_failure(saved).verdict == "ok"
