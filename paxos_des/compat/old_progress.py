"""How the leaders and clients of Paxos act with `progress_rules = "v1"`.

Failures that were saved with these rules need them for their digests. Each correction is in a
method of its own. That method is replaced in the object, whose class may be a user's subclass.
"""

from types import MethodType

from paxos_des.compat.old_private_names import mangled
from paxos_des.node import Node
from paxos_des.node.runtime.client import Client
from paxos_des.paxos.basic_proposer import BasicProposer
from paxos_des.paxos.leader import Leader
from paxos_des.paxos.lease import Lease
from paxos_des.paxos.messages import Promise
from paxos_des.paxos.proposer import Phase1
from paxos_des.paxos.stable_proposer import StableProposer


def use_old_progress(node: Node) -> None:
    if isinstance(node, Client):
        vars(node).update(_keeps_primary=_nothing, _knows_better=_nothing)
    elif isinstance(node, Leader):
        _replace(node, Leader, _lower_primary=_nothing, _complete_reconfiguration=_nothing)
        if node.lease is not None:
            _replace(node.lease, Lease, _repeat_prepare=_nothing)
        proposer = getattr(node.proposer.on_backoff, "__self__", node.proposer)  # behind a wrapper
        if isinstance(proposer, BasicProposer):
            _replace(
                proposer,
                BasicProposer,
                _discover_again=MethodType(_discover_anew, proposer),
                _answers_discovery=_has_same_ballot,
                _count_if_missed=_nothing,
                _fill_further=_nothing,
            )
        else:
            _replace(
                proposer, StableProposer, _is_due_to_lease=_nothing, _lacks_only_replaced=_nothing
            )


def _replace(part: object, owner: type, **methods: object) -> None:
    """Replace methods of `owner`, but not a variant's own members: see `old_private_names`."""
    for name, method in methods.items():
        vars(part)[mangled(owner, name)] = method
        if getattr(type(part), name, None) is getattr(owner, mangled(owner, name)):
            vars(part).setdefault(name, method)


def _nothing(*_: object) -> None:
    """Replace a step that was left out, or a condition that never held."""


def _discover_anew(proposer: BasicProposer, _: Phase1) -> None:
    proposer.discovery = proposer.prepare_all()
    proposer.discovery.was_idle = True


def _has_same_ballot(promise: Promise, discovery: Phase1) -> bool:
    return promise.ballot == discovery.ballot
