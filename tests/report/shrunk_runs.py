"""Protocols with one planted bug, and shrunk schedules that no longer depend on any search."""

from functools import cache
from inspect import getsourcefile
from pathlib import Path

import msgspec

from experiments.detection.bugs import BUGS, Bug
from experiments.detection.proofs import Proof
from experiments.simpy_paxos import Acceptor

_GUIDE = getsourcefile(Acceptor), "acceptor={}:Acceptor,leader={}:Leader"
_STARTER = "../paxos_des/cli/starter/multi.py.template", _GUIDE[1]
_FAST_PAXOS = "own_protocols/fast_paxos.py", "{}:Member"
_NO_DISK = 'self.storage.map("slots")', "{}"
_SEND, _PROMISE = "self.send(self.acceptors, message)", 'self.storage["promised"] = '
_PLANTED = {
    "no-resend": (*_GUIDE, (_SEND, f"if type(message) is Prepare or not replies:\n{'':16}{_SEND}")),
    "any-ballot": (
        *_GUIDE,
        (
            "(reply.ballot, reply.slot) == (message.ballot, message.slot)",
            "reply.slot == message.slot",
        ),
    ),
    "accept-no-promise": (
        *_GUIDE,
        (_PROMISE, f"{_PROMISE}promised if type(message) is Accept else "),
    ),
    "ballot-not-stored": (*_GUIDE, (' = self.storage["ballot"] = ', " = ")),
    "starter-lowest-vote": (*_STARTER, ("max(candidates,", "min(candidates,")),
    "minority": (*_GUIDE, ("len(replies) > len(", "len(replies) >= len(")),
    "guide": (*_GUIDE, ("vote.slot >= m", "vote.slot > m")),
    "own-votes": (
        "detection/protocols/stable.py",
        "{}:Server",
        ("self.votes_from(self.commit)}", "{}}"),
    ),
    "any-log": ("own_protocols/raft.py", "{}:Server", (" and tail >= mine:", ":")),
    "no-disk": (*_FAST_PAXOS, _NO_DISK),
    "two-bugs": (
        *_FAST_PAXOS,
        _NO_DISK,
        ("(3 * len(self.nodes) + 3) // 4", "len(self.nodes) // 2 + 1"),
    ),
}


def buggy_keys(name):
    """Return the scenario keys of one of these bugs, or of one from the detection benchmark."""
    if name in BUGS:
        return BUGS[name].buggy_keys()
    file, classes, *edits = next(bug for key, bug in _PLANTED.items() if name.startswith(key))
    return Bug(name, file=file, classes=classes, edits=edits).buggy_keys()


@cache
def shrunk_run(name, **options):
    saved = (Path(__file__).with_name("shrunk") / f"{name}.json").read_bytes()
    run = msgspec.json.decode(saved, type=Proof).replay(buggy_keys(name), **options)
    assert run.first_violation is not None, f"{name} no longer fails"
    return run
