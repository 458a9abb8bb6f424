"""What the code of a protocol seems meant to report: learned values, leaders and recoveries.

Ask only about what the run has not shown. No run can tell a protocol that has no log from one whose
bug is that it never learns. The answer may cast doubt on a pass or aim a search, but it is never
evidence of a violation.
"""

from paxos_des.node.runtime.events import PrimaryEvent
from paxos_des.scenario.protocol.definition import ProtocolDefinition
from paxos_des.scenario.protocol.mentions import (
    calls,
    clearly_calls,
    likely_calls,
    may_call_from_outside,
    refers_to,
)


def may_learn(protocol: ProtocolDefinition) -> bool:
    tests = clearly_calls, may_call_from_outside
    return any(test(kind, "learned") for kind in protocol.classes for test in tests)


def mentions_learned(protocol: ProtocolDefinition) -> bool:
    """Like `may_learn`, but a namesake counts too."""
    return any(calls(kind, "learned") for kind in protocol.classes)


def groups_that_may_learn(protocol: ProtocolDefinition) -> set[str]:
    return {group for group, kind in protocol.kinds.items() if likely_calls(kind, "learned")}


def may_name_leaders(protocol: ProtocolDefinition) -> bool:
    return protocol.names_leaders or any(
        likely_calls(kind, "believes") or refers_to(kind, PrimaryEvent) for kind in protocol.classes
    )


def may_recover(protocol: ProtocolDefinition) -> bool:
    return any(likely_calls(kind, "begins_recovery") for kind in protocol.classes)
