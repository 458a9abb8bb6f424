"""A variant's malformed message is a finding or harmless. It never crashes a run or a report."""

from itertools import product

import pytest
from msgspec.structs import replace
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.paxos import Accept, Accepted, Acceptor, Leader, Nack, Prepare, Promise, Reply

KNOWN = [
    (Promise, "votes", None),
    (Accept, "slot", (1,)),
    (Prepare, "slot", [[1, 2, 3]]),
    (Accepted, "value", {"a": 1}),
    (Reply, "slot", {"a": 1}),
    (Reply, "sequence", [1]),
]
EVERY = [
    (kind, field, value)
    for kind in (Prepare, Promise, Accept, Accepted, Nack, Reply)
    for field, value in product(kind.__struct_fields__, (None, "x", (1,), [[1, 2, 3]], {"a": 1}))
]
CASES = KNOWN + EVERY[:: sized(ci=21, full=1)]


class Garbles:
    change = (None, "", None)

    def send(self, to, message, waits=True):  # noqa: FBT002 - as in `Node.send`
        kind, field, value = self.change
        super().send(
            to, replace(message, **{field: value}) if type(message) is kind else message, waits
        )


class GarblingAcceptor(Garbles, Acceptor):
    pass


class GarblingLeader(Garbles, Leader):
    pass


def scenario():
    roles = {"acceptor": GarblingAcceptor, "leader": GarblingLeader}
    keys = {"acceptors": 3, "requests": 1, "horizon": "30ms", "disks": "on", "fsync": "1ms"}
    return Scenario.named("duel").replace(protocol=roles, state_machine="kv", **keys)


def test_a_malformed_message_that_waits_for_the_disk_is_a_violation(monkeypatch):
    monkeypatch.setattr(Garbles, "change", KNOWN[0])

    assert simulate(scenario()).first_violation.exception == "TypeError"


def test_an_observers_exception_is_not_blamed_on_the_variant():
    with pytest.raises(ZeroDivisionError):
        simulate(scenario(), extend=lambda cluster: cluster.trace.observe(Promise, lambda _: 1 / 0))


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize("change", CASES, ids=range(len(CASES)))
def test_the_run_can_be_reported(change, monkeypatch, tmp_path):
    monkeypatch.setattr(Garbles, "change", change)

    run = simulate(scenario())

    assert run.gap is None
    assert run.explain()
    run.timeline(tmp_path / "run.html")
