"""Every run is watched for a forgotten `yield`, whatever ran before and whoever else listens."""

import sys

import pytest
from hypothesis import given, settings
from hypothesis.stateful import run_state_machine_as_test

from paxos_des import NotSimulatedError, Scenario, simulate
from paxos_des.search import explore, fuzz
from paxos_des.sweep import sweep
from paxos_des.testing import ClusterMachine, runs

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]

SOURCE = """
from types import SimpleNamespace
from paxos_des import Node

class Quick:
    def flush(self):
        pass

class Slow:
    def flush(self):
        yield

def step():
    pass

def steps():
    yield

class Server(Node):
    cluster_sizes = (1,)
    params = dict(late=False)

    def on_start(self):
        self.log = self.storage.log("log")

    def on_request(self, request):
        if request not in self.log:
            self.log.append(request)
            self.learned(len(self.log) - 1, request)
        late = {late}
        {statement}
        self.reply(request)

    def tidy(self):
        pass

    @property
    def chosen(self):
        return steps if self.params["late"] else step
"""
POLYMORPHIC = (
    "(Slow() if late else Quick()).flush()",
    "(step, steps)[late]()",
    "step = steps if late else globals()['step']; step()",
    "self.tidy = steps if late else self.tidy; self.tidy()",
    "late and setattr(self, 'tidy', steps); self.tidy()",
    "late and vars(self).update(tidy=self.receive); self.tidy()",
    "late and setattr(self, 'ydit'[::-1], steps); self.tidy()",
    "self.__dict__ |= {'tidy': steps} if late else {}; self.tidy()",
    "self.chosen()",
    "SimpleNamespace(step=steps if late else step).step()",
)
RARELY = "self.chance('tidy', 0.01)"


def server(folder, statement=POLYMORPHIC[0], late="self.params['late']", rest=""):
    (path := folder / "server.py").write_text(SOURCE.format(statement=statement, late=late) + rest)
    return Scenario(protocol=f"{path}:Server", requests=3)


def dropped(result):
    return [one.subject for one in result.diagnostics if one.kind == "dropped-call"]


def assert_only_the_late_run_drops(scenario):
    for late in (False, True, False, True):
        run = simulate(scenario.replace(params={"late": late}), seed=0)
        assert run.verdict == ("unknown" if late else "ok")


@pytest.mark.parametrize("statement", POLYMORPHIC)
def test_a_place_that_was_harmless_in_an_earlier_run_is_still_watched(statement, tmp_path):
    assert_only_the_late_run_drops(server(tmp_path, statement))


def test_a_place_is_watched_again_for_a_subclass_that_makes_it_drop(tmp_path):
    scenario = server(tmp_path, "self.sweep_up()", rest="    def sweep_up(self):\n        pass\n")
    (base,) = scenario.definition.classes
    assert simulate(scenario, seed=0).ok

    class Later(base):
        def sweep_up(self):
            yield

    assert simulate(scenario.replace(protocol=Later), seed=0).verdict == "unknown"


def test_a_module_that_a_handler_imports_is_watched_from_its_first_run(tmp_path, monkeypatch):
    (tmp_path / "late_chores.py").write_text("def nap(node):\n    node.sleep(1)\n")
    monkeypatch.syspath_prepend(tmp_path)

    run = simulate(server(tmp_path, "import late_chores; late_chores.nap(self)"), seed=0)

    assert run.verdict == "unknown"
    assert "late_chores.py, line 2" in run.reason


@pytest.fixture
def take_all_tools():
    """Return a function that gives our id and all free ones to another tool."""
    monitoring, taken = sys.monitoring, []

    def take():
        for tool in range(1, 6):
            if monitoring.get_tool(tool) in (None, "paxos_des"):
                monitoring.free_tool_id(tool)
                monitoring.use_tool_id(tool, "other")
                taken.append(tool)

    yield take
    for tool in taken:
        monitoring.free_tool_id(tool)


def test_other_users_of_monitoring_change_no_result(tmp_path, take_all_tools):
    scenario = server(tmp_path)
    never_ran = fuzz(scenario, seeds=2, jobs=1).never_ran

    for disturb in (sys.monitoring.restart_events, take_all_tools):
        disturb()
        assert_only_the_late_run_drops(scenario)
        assert (
            fuzz(scenario, seeds=2, jobs=1).never_ran
            == never_ran
            == ("Server.chosen", "Server.tidy", "step", "steps")
        )


def test_fuzz_finds_a_rare_drop_with_any_number_of_jobs(tmp_path):
    scenario = server(tmp_path, late=RARELY).replace(requests=10)

    first, alone, shared = (
        fuzz(scenario, seeds=seeds, jobs=jobs) for seeds, jobs in ((1, 1), (30, 1), (30, 2))
    )

    assert (first.verdict, alone.verdict, shared.verdict) == ("ok", "unknown", "unknown")
    assert alone.reason == shared.reason


def test_a_sweep_finds_a_drop_at_its_last_point(tmp_path):
    table = sweep({"params.late": [False, True]}, server(tmp_path), replications=2, jobs=1)

    assert table.attrs["verdict"] == "unknown"


def test_explore_finds_a_drop_that_only_a_crash_leads_to(tmp_path):
    restarts = "\n    def __init__(self):\n        self.is_fresh = True\n"
    late = "self.is_fresh and len(self.log) > 1; self.is_fresh = False"
    scenario = server(tmp_path, late=late, rest=restarts).replace(nodes=1)

    assert dropped(explore(scenario, requests=2, crashes=0)) == []
    assert dropped(explore(scenario, requests=2, crashes=1)) == ["the call at server.py, line 31"]


def test_hypothesis_finds_a_drop_in_a_later_example(tmp_path):
    @settings(max_examples=12, database=None, deadline=None, derandomize=True)
    @given(runs(server(tmp_path, late=RARELY).replace(requests=10)))
    def test(run):
        assert run.first_violation is None

    with pytest.raises(NotSimulatedError, match="dropped-call"):
        test()


def test_a_state_machine_finds_a_drop_in_a_later_example(tmp_path):
    class Machine(ClusterMachine):
        scenario = server(tmp_path, late="len(self.log) > 2")

    options = settings(max_examples=20, database=None, deadline=None, derandomize=True)
    with pytest.raises(NotSimulatedError, match="dropped-call"):
        run_state_machine_as_test(Machine, settings=options)
