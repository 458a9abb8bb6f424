"""A run that exhausts its memory is unknown, and no node is blamed for it."""

import json
import subprocess
import sys
from functools import partial

import pytest
from shell import in_process

from paxos_des import Node, NotSimulatedError, simulate
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.strategies.random_delays import RandomDelays

pytestmark = pytest.mark.own_errors


def allocates(_):
    bytes(2**60)


class Greedy(Node):
    on_start = allocates


class Watched(Node):
    invariants = (allocates,)


@pytest.mark.usefixtures("no_fresh_process", "restored_import_path")
@pytest.mark.parametrize("kind", [Greedy, Watched])
def test_a_failed_allocation_is_not_a_violation(kind):
    with pytest.raises(NotSimulatedError, match="out of memory"):
        simulate("own", protocol=kind)
    with pytest.raises(NotSimulatedError, match="out of memory"):
        fuzz(protocol=kind, seeds=2, jobs=1)
    assert in_process("run", "--protocol", f"node={__file__}:{kind.__name__}")[0] == 3


class Modest(Node):
    def on_request(self, request):
        self.learned(0, "value")
        self.reply(request)


@pytest.mark.usefixtures("no_fresh_process")
def test_a_search_that_ran_out_of_memory_reports_its_schedules_and_resumes(tmp_path, monkeypatch):
    attempt, reports = RandomDelays.attempt, []

    def attempt_with_little_memory(strategy, seed):
        return simulate("own", protocol=Greedy) if seed == 1 else attempt(strategy, seed)

    keys = {"protocol": Modest, "nodes": 1, "requests": 1, "strategy": "random-delays"}
    search = partial(fuzz, "own", seeds=4, folder=tmp_path, **keys)
    with monkeypatch.context() as patch:
        patch.setattr(RandomDelays, "attempt", attempt_with_little_memory)
        with pytest.raises(NotSimulatedError, match="out of memory"):
            search(on_interrupt=reports.append)
    resumed = search()

    assert [(one.verdict, one.schedules, one.unknown) for one in reports] == [("unknown", 2, 1)]
    assert (resumed.verdict, resumed.before, resumed.schedules) == ("ok", 1, 4)


LEAKS = """
import json, resource
from paxos_des import Node, NotSimulatedError, simulate

def used():
    with open("/proc/self/statm") as file:
        return int(file.read().split()[0]) * resource.getpagesize()

class Leaks(Node):
    def on_start(self):
        self.set_timer("leak", 0.001)

    def on_timer(self, timer):
        kept.append(bytearray(4096))
        self.set_timer("leak", 0.001)

kept, keys = [], {"protocol": Leaks, "clients": 0, "nemesis": "none", "stop_when": "horizon"}
simulate("own", horizon="10ms", **keys)
limit = used() + 40 * 2**20
resource.setrlimit(resource.RLIMIT_AS, (limit, limit))
try:
    simulate("own", horizon="100s", **keys)
except NotSimulatedError as error:
    print(json.dumps([str(error), limit - used()]))
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells how near the limit is")
def test_a_run_stops_shortly_before_the_limit():
    done = subprocess.run(  # noqa: S603
        [sys.executable, "-c", LEAKS], capture_output=True, check=True, timeout=60
    )

    reason, left_bytes = json.loads(done.stdout)
    assert "out of memory" in reason
    assert 2**20 < left_bytes < 2**24
