"""The public import path of `replay_failure`."""

from paxos_des.failure.verdict import Replayed, replay_failure

__all__ = ["Replayed", "replay_failure"]
