"""How the messages of checks show values."""

from paxos_des.checks.values import describe_value
from paxos_des.node.values.equality import recorded

EMPTY = sentinel("EMPTY")


def test_a_sentinel_is_shown_by_its_name():
    assert describe_value(recorded({"x": [EMPTY]})) == "{'x': [EMPTY]}"
