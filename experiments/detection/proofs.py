"""The stored schedules that prove each bug to be real."""

import lzma
import tomllib
from pathlib import Path
from typing import Any

import msgspec

from experiments.detection.bugs import Bug
from paxos_des import Run, Scenario, simulate
from paxos_des.cluster.overrides import read_schedule
from paxos_des.paxos import schedule_path
from paxos_des.search import Failure

PROOFS = Path(__file__).with_name("proofs")


class Proof(msgspec.Struct):
    """A failing schedule. Unlike a failure file, it does not say where the protocol is."""

    keys: dict[str, Any]
    schedule: list[dict[str, Any]] = []
    seed: int | None = None  # instead of the schedule

    @classmethod
    def of(cls, failure: Failure) -> "Proof":
        keys = {
            key: value for key, value in failure.scenario.to_dict().items() if key != "protocol"
        }
        return cls(keys, [override.to_dict() for override in failure.schedule])

    def replay(self, protocol_keys: dict[str, Any], **options: Any) -> Run:  # noqa: ANN401 - of `simulate`
        scenario = Scenario.from_dict(self.keys | protocol_keys, where="proof")
        schedule = read_schedule(self.schedule) if self.seed is None else None
        return simulate(scenario, seed=self.seed, schedule=schedule, record="nothing", **options)

    def save(self, bug: Bug) -> None:
        (PROOFS / f"{bug.name}.json.xz").write_bytes(lzma.compress(msgspec.json.encode(self)))


def proof_of(bug: Bug) -> Proof:
    """Load a built-in bug's failure, a fault script, or a schedule that a search has found."""
    if bug.group == "built-in":
        return Proof.of(Failure.load(schedule_path(bug.name)))
    if (script := PROOFS / f"{bug.name}.toml").exists():
        keys = tomllib.loads(script.read_text(encoding="utf-8"))
        return Proof(keys, keys.pop("schedule", []), keys.pop("seed", None))
    saved = (PROOFS / f"{bug.name}.json.xz").read_bytes()
    return msgspec.json.decode(lzma.decompress(saved), type=Proof)
