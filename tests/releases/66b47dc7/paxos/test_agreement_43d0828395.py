"""The bug of the failure file beside this test stays fixed."""

from pathlib import Path

from paxos_des.testing import assert_fixed


def test_agreement_holds() -> None:
    assert_fixed(Path(__file__).with_name("agreement-43d0828395.json"))
