"""A Program with threads works in pages, workers, Hypothesis, live clusters and notebooks."""

import multiprocessing
import sys
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from functools import cache
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis.stateful import run_state_machine_as_test
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.report.explanation.step_list import listed_steps
from paxos_des.report.failure_text import failure_page
from paxos_des.report.page.page import tell
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.sweep import sweep
from paxos_des.testing import (
    ClusterMachine,
    LiveCluster,
    SafetyViolation,
    assert_safe,
    runs,
    scenarios,
)

GUESTS = Path(__file__).with_name("guests")
ADAPTER = GUESTS / "desk_adapter.py"
QUICK = {"deadline": None, "derandomize": True, "database": None}
RACE = "threaded_desk.py:30"


@pytest.fixture(autouse=True)
def guests(monkeypatch):
    monkeypatch.syspath_prepend(GUESTS)


def desk(adapter="Numbers", careful=0, **keys):
    usual = {"nodes": 1, "clients": 1, "requests": 4, "client_retries": "off", "horizon": "3s"}
    return Scenario(protocol=f"{ADAPTER}:{adapter}", params={"careful": careful}, **usual | keys)


def stalled(careful=0):
    what = {"system": "stall", "of": RACE}
    stall = {"key": {"kind": "system", "place": ["node-0"], "what": what}, "answer": 1000}
    return simulate(desk(careful=careful), schedule=[stall])


def text_of(run):
    failure = Failure.of(run.scenario, run.overrides, run.first_violation.check)
    return " ".join(failure_page(failure).split())


def states_of(story):
    return ["".join(text).splitlines() for _, text in story.states["node-0", None]]


def test_a_page_says_where_each_thread_waits_and_changes_no_run():
    run = simulate(desk())
    story = tell(run)
    assert states_of(story)[-1] == [
        "thread _listen (threaded_desk.py:18) waits in accept",
        "thread _nap (threaded_desk.py:22) sleeps",
        "thread _work (threaded_desk.py:25) waits for a queue",
    ]
    assert story.run.stats == run.stats


def test_a_page_and_the_text_of_a_failure_tell_a_stall():
    run, thread = stalled(), f"thread on_request ({RACE} in issue)"
    assert (run.verdict, stalled(careful=1).verdict) == ("violated", "ok")
    story = tell(run)
    lines = [line for step in listed_steps(story) for line in "".join(step.text).splitlines()]
    start = f"stall the thread on_request before {RACE} for 1 ms: node-0"
    assert lines.index(start) < lines.index(f"{thread} continues")
    assert any(f"{thread} is stalled" in state for state in states_of(story))
    text = text_of(run)
    assert f"from 600 µs to 1.6 ms, node-0's {thread} is stalled" in text


def test_the_text_of_a_deadlock_says_who_holds_each_lock():
    run = simulate(desk("Swaps", requests=2))
    text = text_of(run)
    for one, other in (("on_request", "on_request#2"), ("on_request#2", "on_request")):
        assert f"{one} (threaded_desk.py:37 in swap) waits for a lock that {other} holds" in text
    assert simulate(desk("Swaps", careful=1)).verdict == "ok"


def test_a_node_that_is_down_shows_no_threads():
    crash = {"at": "1s", "crash": "node-0"}
    story = tell(simulate(desk(faults=[crash], disks="on", stop_when="horizon")))
    assert (states_of(story)[-1], story.threads) == (["down"], {})


def test_a_live_cluster_keeps_its_threads_between_steps():
    cluster = LiveCluster(desk("Swaps", careful=1, disks="on", requests=0))
    for step in (cluster.crash, cluster.restart, cluster.is_up):
        cluster.request("client-0")
        cluster.advance(1_000)  # a thread sleeps, and holds a lock
        step("node-0")
        cluster.advance(5_000)
    run = cluster.to_run()
    assert (cluster.violations, run.violations, run.stats.answered) == ((), (), 1)


def digest_of(seed):
    return simulate(desk(), seed=seed).digest


def test_real_threads_give_the_same_runs():
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(digest_of, range(6))) == list(map(digest_of, range(6)))


@cache
def found_by(**options):
    report = fuzz(desk(), range(60), **options)
    return [(one.failure.message, one.failure.schedule) for one in report.bugs]


@pytest.mark.unbudgeted("main use")
@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_workers_find_the_same_failure(method):
    expected = found_by()
    with ProcessPoolExecutor(2, multiprocessing.get_context(method)) as pool:
        assert found_by(executor=pool) == expected != []


@pytest.mark.unbudgeted("main use")
@pytest.mark.extras
def test_a_sweep_on_the_threads_of_a_dask_worker_gives_the_same_table():
    distributed = pytest.importorskip("distributed", reason="only slow tests have it")
    plan = {"vary": {"clients": [1, 3]}, "scenario": desk(careful=1), "replications": 8}
    local = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
    with (
        distributed.LocalCluster(n_workers=1, threads_per_worker=3, **local) as cluster,
        distributed.Client(cluster) as client,
    ):
        assert sweep(**plan, executor=client.get_executor()).equals(sweep(**plan))


@pytest.mark.unbudgeted("main use")
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")  # nodes work alone
def test_hypothesis_finds_a_race_and_passes_the_careful_library():
    def check(strategy, examples):
        settings(max_examples=examples, **QUICK)(given(runs(strategy))(assert_safe))()

    with pytest.raises(SafetyViolation, match="agreement"):
        check(desk(), 200)
    check(desk(careful=1), sized(ci=10, full=100))
    check(scenarios(protocol=f"{ADAPTER}:Swaps", params={"careful": 1}), sized(ci=5, full=20))


@pytest.mark.unbudgeted("main use")
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")  # likewise
def test_the_state_machine_finds_a_deadlock_and_passes_the_careful_library():
    def check(careful, examples):
        class Machine(ClusterMachine):
            scenario = desk("Swaps", careful, disks="on", requests=0)

        run_state_machine_as_test(Machine, settings=settings(max_examples=examples, **QUICK))

    with pytest.raises(SafetyViolation, match="DeadlockError"):
        check(0, 50)
    check(1, sized(ci=15, full=50))


CELL = f"""
import sys; sys.path.insert(0, {str(GUESTS)!r})
from desk_adapter import Swaps
from paxos_des import Scenario, simulate
from threading import Event
stream, is_loud = sys.stdout, False  # a handler of `logging` also keeps its stream
send, wait = stream._flush, Event().wait
stream._flush = lambda: (wait(0.05), send())  # as on a busy machine
class Loud(Swaps):
    def on_request(self, request):
        if is_loud:
            print("a request", flush=True)
            print("a record", file=stream, flush=True)
        super().on_request(request)
quiet = simulate(Scenario(protocol=Loud, nodes=1, requests=2))
is_loud = True
run = simulate(quiet.scenario)
assert run.digest == quiet.digest
print(run.first_violation.message)
run
"""


@pytest.mark.extras
def test_a_notebook_shows_a_run_whose_threads_print():
    nbclient = pytest.importorskip("nbclient", reason="only slow tests have it")
    v4 = sys.modules["nbformat"].v4
    notebook = v4.new_notebook(cells=[v4.new_code_cell(CELL)])
    nbclient.NotebookClient(notebook, kernel_name="python3", timeout=120).execute()
    outputs = notebook.cells[0].outputs
    printed = "".join(one.get("text", "") for one in outputs)
    assert "a request" in printed
    assert "DeadlockError" in printed
    assert "<iframe" in outputs[-1]["data"]["text/html"]
