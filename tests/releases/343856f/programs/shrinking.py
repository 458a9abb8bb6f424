from paxos_des import Scenario, simulate
from paxos_des.engine.words import says
from paxos_des.explore.shrink import shrink
from paxos_des.failure import Failure

duel = Scenario.named("duel").replace(protocol="accept-below-promise")
run = simulate(duel, seed=0, checks=["agreement"])
shrunk = shrink(Failure.of(duel, run.schedule, "agreement"))

print(f"from {shrunk.before} interventions, and a core of {len(shrunk.failure.core)} events")
for decision in shrunk.failure.schedule:
    print(says(decision))
