"""The bug of the failure file beside this test stays fixed."""

from pathlib import Path

from paxos_des.testing.failures import assert_fixed


def test_agreement_holds() -> None:
    assert_fixed(Path(__file__).with_name("agreement-6815261ca4.json"))
