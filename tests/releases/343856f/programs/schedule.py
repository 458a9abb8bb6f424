from paxos_des import Scenario, simulate
from paxos_des.engine.words import says

scenario = Scenario.named("duel").replace(drop=0.3)
run = simulate(scenario, seed=7)

print(run.verdict, run.stats.chosen, run.digest[:16])
print(run.leader_histories["leader-0"] == run.leader_histories["leader-1"])
for decision in run.schedule[:3]:  # where the run departed from the dull one
    print(says(decision))
assert simulate(scenario, schedule=run.schedule).digest == run.digest
