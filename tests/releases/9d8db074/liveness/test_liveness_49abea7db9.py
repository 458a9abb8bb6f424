"""The bug of the failure file beside this test stays fixed."""

from pathlib import Path

from paxos_des.testing.failures import assert_fixed


def test_liveness_holds() -> None:
    assert_fixed(Path(__file__).with_name("liveness-49abea7db9.json"))
