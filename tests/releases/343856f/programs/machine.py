from hypothesis.stateful import invariant

from paxos_des.testing import ClusterMachine


class Mine(ClusterMachine):
    scenario = ClusterMachine.scenario.replace(acceptors=4)

    @invariant()
    def first_values_agree(self):
        histories = self.cluster.leader_histories.values()
        assert len({history[0] for history in histories if history}) <= 1


TestMine = Mine.TestCase  # pytest finds it
