"""Roles of Paxos that send what the package does not expect."""

from dataclasses import dataclass, replace
from functools import partial

import pytest

from paxos_des import Scenario, simulate
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.adapter.assembly import make_acceptor
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.scenario.protocols import registered

pytestmark = pytest.mark.smoke


@dataclass(frozen=True)
class Gossip:
    content: object


def gossip(content):
    class Talking(Acceptor):
        def on_start(self):
            self.send("leader-0", Gossip(content))
            self.storage["said"] = content

    variant = replace(
        MULTI_PAXOS, name="talking", acceptor=lambda _, config: Talking(config.leaders)
    )
    with registered(variant):
        scenario = Scenario(protocol="talking", requests=1, failed_leaders=1, disks="on")
        run = simulate(scenario, seed=1)
    assert run.verdict == "ok"
    return run.digest


def test_the_digest_of_a_registered_variant_does_not_depend_on_the_order_of_a_set():
    one, other = frozenset([0, 8]), frozenset([8, 0])
    assert list(one) != list(other)

    assert gossip(one) == gossip(other) != gossip(frozenset([0]))


def test_a_registered_variant_without_sets_keeps_its_digest():
    assert gossip({"b": (1, 2), "a": None}).startswith("8576d52f41f4dc38")


def test_built_in_variants_need_no_conversion():
    ours = [one for one in MUTANTS.values() if one.replacement.__module__.startswith("paxos_des.")]

    assert {one.protocol.conversion for one in ours} == {MULTI_PAXOS.conversion} == {"none"}
    assert not any(one.scenario.has_user_code for one in ours)


@pytest.mark.parametrize(
    "part",
    [
        {"leader": lambda name, config, _: MULTI_PAXOS.leader(name, config, None)},
        {"acceptor": partial(make_acceptor, kind=type("Mine", (Acceptor,), {}))},
        {"checks": (lambda _: None,)},
    ],
    ids=lambda part: next(iter(part)),
)
def test_any_part_of_a_variant_may_be_the_code_of_a_user(part):
    with registered(MULTI_PAXOS.replace("mine", **part)):
        assert Scenario(protocol="mine").has_user_code


class Forwarding(Acceptor):
    def _on_prepare(self, sender, prepare):
        super()._on_prepare(sender, prepare)
        self.send("acceptor-0", prepare)


@pytest.mark.parametrize("fsync", ["0us", "1ms"])
def test_a_message_without_a_link_is_an_error_of_its_sender(fsync):
    scenario = Scenario(protocol=Forwarding, phase1="per-slot", fsync=fsync, requests=1)

    violation = simulate(scenario).first_violation

    assert violation.check == "no-exceptions"
    assert "has a link, got 'acceptor-0' (test_changed_roles.py" in violation.message
