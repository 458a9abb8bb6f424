"""agreement was violated in duel, protocol accept-below-promise: it must not be again."""

from pathlib import Path

from paxos_des.testing.failures import assert_mended

FAILURE = Path(__file__).with_name("agreement-6815261ca4.json")


def test_agreement_holds_in_agreement_6815261ca4() -> None:
    assert_mended(FAILURE)
