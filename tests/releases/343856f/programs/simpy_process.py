from paxos_des import Scenario, simulate


def weekend(cluster):
    def process(world):
        yield world.timeout(2_000)  # microseconds
        cluster.fail("acceptor-4")
        yield world.timeout(50_000)
        cluster.heal("acceptor-4")

    cluster.world.process(process(cluster.world))


run = simulate(Scenario(values=500, in_flight=10), seed=1, extend=weekend)
print(run.verdict, run.stats.chosen)
