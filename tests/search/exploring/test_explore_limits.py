"""What `explore` does about a model that it cannot check, its memory limit and a debugger."""

import io
import pdb  # noqa: T100 - it is tested
import sys
from dataclasses import dataclass

import pytest

from paxos_des import Node, Scenario
from paxos_des.search import explore, fuzz

pytestmark = [
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
DUEL = Scenario.named("duel").replace(failed_acceptors=1)


def counter(state, _):
    return (state or 0) + 1, state


def is_up(nodes):
    print("noise")  # noqa: T201
    assert nodes


class Forgetful(Node):
    def on_request(self, request):
        self.reply(request, None)


class Modelled(Forgetful):
    model = counter


class ModelledLater(Forgetful):
    def on_start(self):
        self.model = counter


class WithInvariant(Modelled):
    invariants = (is_up,)


class Learning(Modelled):
    def on_start(self):
        self.learned(0, "x")


@pytest.mark.parametrize(
    "keys",
    [
        {"protocol": Modelled},
        {"protocol": ModelledLater},
        {"protocol": Forgetful, "state_machine": "register", "operations": {"read": 1, "write": 1}},
    ],
)
def test_a_model_makes_the_verdict_unknown_if_only_exceptions_were_checked(keys):
    scenario = Scenario(nodes=1, clients=1, max_in_flight=1, requests=20, **keys)
    found = explore(scenario)

    assert (found.verdict, found.complete) == ("unknown", True)
    assert "use fuzz" in found.reason
    assert fuzz(scenario, 5, jobs=1, shrink=False).verdict == "violated"
    assert explore(scenario, checks=["safety"]).verdict == "unknown"
    assert explore(scenario, checks=["no-exceptions"]).verdict == "ok"


@pytest.mark.parametrize("protocol", [Forgetful, WithInvariant, Learning])
def test_the_verdict_is_ok_without_a_model_or_with_another_check(protocol):
    assert explore(Scenario(protocol=protocol, nodes=2, requests=2)).verdict == "ok"


def test_differing_attributes_that_are_not_fields_are_listed_as_not_covered():
    @dataclass
    class Batch:
        slot: int

    class Member(Node):
        def on_start(self):
            batch = Batch(0)
            batch._owner = self.name
            self.learned(0, batch)

    assert "Batch._owner" in str(explore(Scenario(protocol=Member, requests=0)).scope.not_covered)


@pytest.mark.skipif(sys.platform != "linux", reason="other systems give only an estimate")
def test_only_memory_that_the_search_takes_counts_towards_its_limit():
    held = []

    def allocate(_=0):
        held[:] = held or [b"x" * (64 << 20)]

    def verdict(**options):
        return explore(DUEL, max_memory_mib=32, **options).verdict

    allocate()
    assert verdict() == "ok"
    held.clear()
    assert verdict() == "ok"
    assert verdict(on_progress=allocate) == "unknown"


def stops(nodes):
    answer = 40 + len(nodes)
    breakpoint()  # noqa: T100
    assert answer


class StopsInInvariant(Learning):
    invariants = (is_up, stops)


class StopsInProcess(Node):
    invariants = (is_up,)

    def run(self):
        print("noise")  # noqa: T201
        self.learned(0, answer := 41)
        breakpoint()  # noqa: T100
        yield self.receive()
        assert answer


@pytest.mark.parametrize("commands", ["extra = object()\n", "step\n" * 3])
@pytest.mark.parametrize("protocol", [StopsInProcess, StopsInInvariant])
def test_a_debugger_has_a_prompt_and_nodes_stay_silent(protocol, commands, monkeypatch, capsys):
    def debug():
        sys.stdin = io.StringIO(f"p answer + 1\n{commands}continue\n")
        pdb.Pdb(nosigint=True, readrc=False).set_trace(sys._getframe(1))

    monkeypatch.setattr(sys, "stdin", sys.stdin)
    monkeypatch.setattr(sys, "breakpointhook", debug)

    assert explore(Scenario(protocol=protocol, nodes=1, requests=0)).verdict == "ok"
    printed = capsys.readouterr().out
    assert "(Pdb) 42" in printed
    assert "noise" not in printed


def holds(nodes, seen):
    pass


class Relays(Node):
    """Learns a value only with the help of a peer."""

    invariants = (holds,)

    def on_request(self, _):
        self.send(self.peers, "value")

    def on_message(self, _, value):
        self.learned(0, value)


class Ignores(Node):
    invariants = (holds,)

    def run(self):
        self.send(self.peers, "hello")
        while True:
            self.sender, _ = yield self.receive()


def test_the_advice_for_a_search_without_progress_fits_the_protocol():
    alone = explore(Scenario(protocol=Relays, nodes=1))
    assert (alone.verdict, "requests=0" in alone.reason) == ("unknown", False)
    assert "add nodes" in alone.reason
    assert explore(Scenario(protocol=Relays, nodes=2)).verdict == "ok"

    asked = Scenario(protocol=Ignores, nodes=2, requests=1)
    reason = explore(asked).reason
    assert ("add nodes" in reason, "requests=0" in reason) == (False, True)
    assert explore(asked, requests=0).verdict == "ok"


def test_crashes_are_not_advised_to_give_a_single_node_a_second_learner():
    class Decides(Node):
        def on_start(self):
            self.learned(0, "value")

    with pytest.warns(UserWarning, match="no two nodes .* add nodes with --set$"):
        explore(Scenario(protocol=Decides, nodes=1))


class NeverYields(Node):
    def on_start(self):
        self.env.process(self.tick())

    def tick(self):
        yield self.env.timeout(0.2 * self.random.uniform(1, 2))
        while True:
            self.env.timeout(0.04)


@pytest.mark.unbudgeted("fixed bug")
def test_an_endless_loop_after_a_random_delay_is_not_blamed_on_the_delay():
    scenario = Scenario(protocol=NeverYields, nodes=1, event_limit=1_000)
    found = explore(scenario, timeouts=1)

    assert (found.verdict, found.failure.check) == ("violated", "no-exceptions")
