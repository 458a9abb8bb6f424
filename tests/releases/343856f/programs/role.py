from paxos_des import Scenario, simulate
from paxos_des.cluster.registry import MULTI_PAXOS, register
from paxos_des.protocol.acceptor import Acceptor
from paxos_des.protocol.ballot import NULL_BALLOT


class Forgetful(Acceptor):
    """Nothing binds it: it promises anything, and votes for anything."""

    def _binding(self, slot):
        return NULL_BALLOT


register(MULTI_PAXOS.but("forgetful", acceptor=lambda name, settings: Forgetful(settings.leaders)))

duel = Scenario.named("duel").replace(protocol="forgetful")
for seed in range(100):
    run = simulate(duel, seed=seed, checks=["agreement"])
    if run.verdict == "violated":
        print(f"seed {seed}: {run.violations[0].what}")
        break
