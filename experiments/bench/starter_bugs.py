"""Bugs to plant in the starter. Each can make leaders disagree, so the baseline can see it too."""

from importlib.resources import files

BUGS = {
    "a promise omits the first slot": ("vote.slot >= message.slot", "vote.slot > message.slot"),
    "a promise covers only the first slot": (
        "vote.slot >= message.slot",
        "vote.slot == message.slot",
    ),
    "votes are not stored": ('self.storage.map("votes")', "{}"),
    "a restart erases the promise": (
        'votes = self.storage.map("votes")',
        'votes, self.storage["promised"] = self.storage.map("votes"), NO_BALLOT',
    ),
    "only a vote raises the promise": (
        'self.storage["promised"] = message.ballot',
        'self.storage["promised"] = message.ballot if isinstance(message, Accept) else promised',
    ),
    "an old ballot may still vote": (
        "if message.ballot < promised:",
        "if message.ballot < promised and isinstance(message, Prepare):",
    ),
    "the first vote is never replaced": (
        "votes[message.slot] = message",
        "votes.setdefault(message.slot, message)",
    ),
    "the lowest vote wins": ("max(candidates,", "min(candidates,"),
    "only one promise is read": ("for promise in promises for", "for promise in promises[:1] for"),
    "a duplicate reply counts twice": ("replies[sender] = reply", "replies[len(replies)] = reply"),
    "a reply for another slot counts": (
        "(reply.ballot, reply.slot) == (message.ballot, message.slot)",
        "reply.ballot == message.ballot",
    ),
    "a reply for another ballot counts": (
        "(reply.ballot, reply.slot) == (message.ballot, message.slot)",
        "reply.slot == message.slot",
    ),
}
"""For each bug, a text of the starter and its replacement."""


def starter(bug: str | None = None) -> str:
    """Return the source of the protocol that `paxos-des init` writes, perhaps with a bug."""
    source = files("paxos_des").joinpath("cli/starter/multi.py.template").read_text("utf-8")
    if bug is None:
        return source
    correct, wrong = BUGS[bug]
    assert source.count(correct) == 1, f"{bug}: the starter has changed"
    return source.replace(correct, wrong)
