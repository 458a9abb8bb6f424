from paxos_des import simulate
from paxos_des.paxos import Leader, StableProposer


class Renames(StableProposer):
    def propose_noops(self, end):
        pass


class WithoutNoops(Leader):
    def __init__(self, *arguments):
        super().__init__(*arguments, stable=Renames)

    def _on_learned(self, learned):
        assert learned.slot < 2  # the request and the reconfiguration
        super()._on_learned(learned)


class WithoutHelper(Leader):
    def _complete_reconfiguration(self):
        pass

    def _on_learned(self, learned):
        assert learned.slot < 2
        super()._on_learned(learned)


if __name__ == "__main__":
    from pathlib import Path

    from paxos_des.search.failures.tokens import Failure, token_of

    for name in ("WithoutNoops", "WithoutHelper"):
        run = simulate(
            "reconfigure",
            protocol=f"overrides.py:{name}",
            schedule=(),
            leaders=1,
            clients=1,
            requests=1,
            reconfiguration_lag=3,
            reconfigurations=[{"at": "30ms", "add": "acceptor-3"}],
            nemesis=None,
            liveness_deadline=None,
            stop_when="horizon",
            horizon="200ms",
        )
        run.trace.save(f"{name}.jsonl")
        run.save(f"{name}.json")
        Path(f"{name}.token").write_text(token_of(Failure.load(f"{name}.json")))
