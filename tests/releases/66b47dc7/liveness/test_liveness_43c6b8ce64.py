"""The bug of the failure file beside this test stays fixed."""

from pathlib import Path

from paxos_des.testing import assert_fixed


def test_liveness_holds() -> None:
    assert_fixed(Path(__file__).with_name("liveness-43c6b8ce64.json"))
