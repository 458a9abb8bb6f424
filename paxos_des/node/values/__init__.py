"""What messages, results and storage may hold: one rule for copies, and one for equal values."""

from paxos_des.node.values.classes import fields_of
from paxos_des.node.values.copies import copy_of
from paxos_des.node.values.encoding import to_json
from paxos_des.node.values.equality import recorded, same_value, state_key, value_key

__all__ = ["copy_of", "fields_of", "recorded", "same_value", "state_key", "to_json", "value_key"]
