"""Files with `early_retries`, `connections` or `horizon_jitter`, as version 0.13 wrote them."""

import json
import shutil
from pathlib import Path

import pytest
from projects import separate_project
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.search import Failure, replay_failure
from paxos_des.search.fixes import verdict
from paxos_des.sweep import load_table, read_plan, rerun, summarize, sweep

pytestmark = [pytest.mark.unbudgeted("release"), pytest.mark.usefixtures("no_fresh_process")]


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.setattr(verdict, "SIMILAR_EVENTS", verdict.SIMILAR_EVENTS // 40)
    folder = shutil.copytree(Path(__file__).parent / "written_by_0_13", tmp_path / "project")
    with separate_project(folder, monkeypatch):
        yield


def edit(old, new, name="counter.py"):
    file = Path(name)
    file.write_text(file.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")


def test_a_table_opens_whole_and_a_rerun_says_that_it_differs():
    table = load_table("table.parquet")

    assert list(summarize(table)["violated"]) == [0, 1]
    assert json.loads(table["found_connections"][0])[0]["node"] == "node-0"
    with pytest.warns(UserWarning, match="the run differs from its row in verdict"):
        rerun(table, 1)


def test_a_plan_runs_and_names_the_keys_to_remove():
    with pytest.warns(UserWarning, match="remove .*(horizon_jitter|early_retries)"):
        table = sweep(**read_plan("plan.toml"))

    assert list(table["availability"]) == [1, 1]


def test_a_client_waits_for_its_connection():
    run = simulate(Scenario.load("scenario.toml"), seed=1)

    first_send = next(one for one in run.trace if one["event"] == "send")
    assert (first_send["node"], first_send["time_us"]) == ("client-0", 400_000)


def test_clients_that_connected_at_once_to_different_nodes_do_not_wait():
    edit("nodes = 1", "nodes = 3\nclients = 2", "scenario.toml")
    both = '"node-2", at = "0us" }, { client = "client-1", node = "node-1", at = "0us"'
    edit('"node-0", at = "400ms"', both, "scenario.toml")

    run = simulate(Scenario.load("scenario.toml"), seed=1)

    sends = [one for one in run.trace if one["event"] == "send" and "client" in one["node"]]
    first_contacts = {one["node"]: one["to"][0] for one in reversed(sends)}
    assert first_contacts == {"client-0": "node-2", "client-1": "node-1"}
    assert run.load_started_us == 0


def test_a_trace_is_shown_and_checked():
    assert "client-0 #2 increment" in in_process("show", "connections.jsonl")[1]
    assert in_process("check", "connections.jsonl", "--trust")[0] == 0


@pytest.mark.parametrize("name", ["connects-at-once", "connects-later", "early-crash"])
def test_a_failure_with_connections_is_the_same_run(name):
    failure = Failure.load(f"{name}.json")

    assert failure.replay().digest == failure.digest


def test_a_failure_that_needs_early_retries_keeps_its_bug_and_needs_a_confirmed_fix():
    Failure.load("early-retry.json").save("copy.json")
    files = ("early-retry.json", "copy.json")

    edit("def count(", "# A comment\ndef count(")
    assert [replay_failure(file).verdict for file in files] == ["violated"] * 2

    edit("start_s = 0.35", "start_s = 0")
    assert [replay_failure(file).verdict for file in files] == ["unknown"] * 2

    edit('"found": {', '"found": {"fixed": true, ', "early-retry.json")
    assert replay_failure("early-retry.json").verdict == "ok"


def test_a_crash_keeps_its_time():
    edit("def count(", "# A comment\ndef count(", "forgetful.py")
    assert replay_failure("early-crash.json").verdict == "violated"

    edit("forgets_until_s = 0.7", "forgets_until_s = 0", "forgetful.py")
    assert replay_failure("early-crash.json").verdict == "ok"
