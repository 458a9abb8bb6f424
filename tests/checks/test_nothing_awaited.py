"""`liveness` is `ok` only if the run had something to wait for."""

import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.testing import assert_safe, runs

SHORT = Scenario(liveness_deadline="50ms", horizon="200ms", stop_when="horizon", clients=1)
CRASH = {"at": "10ms", "crash": "node-0", "duration": "10ms"}


class Decider(Node):
    def on_start(self):
        self.learned(0, "x")


class Server(Decider):
    def on_request(self, request):
        self.reply(request)


class Recoverer(Decider):
    def on_restart(self):
        self.begins_recovery()
        self.ends_recovery()


def holds(_nodes):
    pass


class WithGoal(Decider):
    eventually = (holds,)


@pytest.mark.filterwarnings("ignore:.* no effect")
@pytest.mark.parametrize("faults", [[], [CRASH]])
@pytest.mark.parametrize(
    ("protocol", "requests"),
    [(Decider, 0), (Server, 0), (Server, 1), (Recoverer, 0), (WithGoal, 0)],
)
def test_liveness_needs_a_request_or_a_recovery(protocol, requests, faults):
    run = simulate(SHORT.replace(protocol=protocol, requests=requests, faults=faults))

    has_waited = requests or (protocol is Recoverer and faults)
    assert run.verdicts["liveness"] == ("ok" if has_waited else "not checked")
    assert run.verdict == "ok"


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("command", ["run", "fuzz --seeds 0:2 --jobs 1 --strategy random-delays"])
def test_a_command_says_why_and_points_to_eventually(command):
    options = "--protocol", f"{__name__}:Decider", "--set", "liveness_deadline=1s"

    code, printed, warned = in_process(*command.split(), *options)

    assert code == 0
    assert "no client sent a request" in printed
    assert "`eventually`" in warned


def test_a_goal_is_not_reported_as_unchecked_liveness(recwarn):
    @settings(max_examples=2, database=None, derandomize=True, deadline=None)
    @given(runs(SHORT.replace(protocol=WithGoal)))
    def test(run):
        assert_safe(run)

    test()

    assert not [one for one in recwarn if "liveness" in str(one.message)]
