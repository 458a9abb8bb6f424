from paxos_des import Scenario, simulate
from paxos_des.failure import Failure

scenario = Scenario.named("duel").replace(protocol="accept-below-promise")
run = simulate(scenario, seed=0, checks=("agreement",))
failure = Failure.of(scenario, run.schedule, "agreement", found={"seed": 0})
failure.save("failure.json")
again = Failure.load("failure.json").replay()
print("again" if again.digest == run.digest else "not again", again.violations[0].what)
