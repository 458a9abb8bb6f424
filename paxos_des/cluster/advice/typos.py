"""Members of a user's class whose names are typos of a handler or a declaration."""

from paxos_des.names import did_you_mean, is_of_package
from paxos_des.node import Node
from paxos_des.node.runtime.mistakes import DECLARATIONS, TYPO_SIMILARITY
from paxos_des.support.reachable_code import code_of


def misspelt_members(kind: type[Node]) -> dict[str, str]:
    """Return each such member that the class never uses, with a hint at the intended name."""
    own: set[str] = set()
    built_in: set[str] = set()
    for base in kind.__mro__:
        (built_in if is_of_package(base) else own).update(vars(base))
    missing = [name for name in built_in - own if name.startswith("on_") or name in DECLARATIONS]
    hints = {}
    for name in sorted(own - built_in):
        hint = did_you_mean(name, missing, TYPO_SIMILARITY)
        if hint and not (code_of(kind).may_use(name) or _may_be_found_indirectly(kind, name)):
            hints[name] = hint
    return hints


def _may_be_found_indirectly(kind: type[Node], name: str) -> bool:
    """Return whether a member is listed as a check, or may be the handler of a message type."""
    if any(getattr(kind, name, None) is function for function in kind.invariants):
        return True
    suffix = name.partition("on_")[2].replace("_", "").lower()
    return any(other.__name__.lower() == suffix for other in code_of(kind).classes)
