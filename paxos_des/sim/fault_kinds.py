"""The kinds of fault, each with one `Rule`: how it is written, what it needs, and what it does.

`scenario.faults` parses faults by these rules, `describe` puts them in words, and
`cluster.faults.fault_injector` applies them.

To add a fault:

1. Add the kind to `FaultKind` and a `Rule` to `RULES`. The parser, description and reference are
   derived from the rule. Add any new option as a field of `Fault` in `scenario/faults.py`.
2. Apply the fault in `cluster/faults/fault_injector.py`: in `_set` if it has a duration, or `_harm`
   if it is instantaneous. That module's docstring lists the extra steps for a link fault.
3. Users get a warning if a fault changes nothing, such as a cut of an unused link. Count the events
   that your fault affects in `Effects._count` (`cluster/faults/effects.py`), and write its warning
   in `cluster/idle_settings/idle_faults.py`.
4. To let the nemesis inject the fault on request, add it to `ListedKind` in
   `scenario/nemesis_config.py`, and generate its options in `cluster/faults/nemesis.py`. Leave
   `DrawnKind` alone, or existing runs with `kinds = "all"` would change.
5. Rank it for the shrinker in `_FAULT_KINDS` in `search/shrinking/choice_passes.py`.
6. Describe its start and end events in `sim/fault_events.py`, and add an example to `SAID` in
   `tests/scenario/test_fault_language.py`.
7. If it has a duration, give it a timeline band in `report/run_overview.py`.
"""

from typing import Literal, NamedTuple, get_args

FaultKind = Literal[
    "fail", "heal", "crash", "restart", "pause", "resume", "slow", "crash-loop",
    "cut", "heal-link", "latency", "hold", "release", "filter", "bandwidth", "flap", "partition",
    "corrupt", "fsync-fails", "misdirected-write", "disk-latency", "clock-rate", "clock-jump",
    "heal-all", "request", "reset", "wipe", "power-loss", "leave", "timeout", "hold-timers",
    "lose",
]  # fmt: skip


class Rule(NamedTuple):
    """All that is known of a kind of fault, except how it is applied."""

    action: str
    """The key that names the target in a table."""
    aim: Literal["node", "link", "parts", "all"]
    description: str
    required: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()
    """Keys of its options, which are fields of `Fault`."""
    says: str = "{action} {aim}"
    """One such fault in words, without its duration. Options can be named in braces, too."""
    needs: Literal["disk", "clock", "connection", "script"] | None = None
    """Only a scenario's own faults may need a script."""
    hits: Literal["all", "servers", "clients"] = "all"
    lasts: bool = False
    """Its places are in a state until it ends. Otherwise it happens once, or a number of times."""
    stops: Literal["down", "paused", "failed"] | None = None
    """The state in which it leaves a node, at least for a time."""
    at_write: bool = False
    """It takes effect only when the node writes to its disk."""
    corrupts: bool = False
    """It damages a record for good. The node finds that when it restarts."""
    restarts: bool = False
    """The node restarts even if the fault has no duration."""
    ends_like: FaultKind | None = None
    ends: tuple[FaultKind, ...] = ()
    """The kinds that it ends, along with those that end like them."""

    @property
    def has_duration(self) -> bool:
        return "duration" in self.optional

    @property
    def repeats(self) -> bool:
        return "count" in self.required


_END = ("duration",)
_LINK = ("ways", "duration")
_LOOP = ("count", "interval")
_DAMAGE = ("records_back", "duration")
RULES: dict[FaultKind, Rule] = {
    "fail": Rule(
        "fail", "node", "The node loses others' messages, and its timers wait. It keeps its state.",
        (), _END,
        hits="servers", lasts=True, stops="failed"),
    "heal": Rule(
        "heal", "node", "A failed node handles messages again.", hits="servers", ends=("fail",)),
    "crash": Rule(
        "crash", "node", "The node stops, and loses what is not on disk.",
        (), ("when", "writes", "duration"), needs="disk", lasts=True, stops="down"),
    "restart": Rule(
        "restart", "node", "The node starts again with what is on its disk.", ends=("crash",)),
    "pause": Rule(
        "pause", "node", "The node does nothing; its messages wait.", (), _END,
        lasts=True, stops="paused"),
    "resume": Rule("resume", "node", "The node continues after a pause.", ends=("pause",)),
    "slow": Rule(
        "slow", "node", "The node needs more time for each message.",
        ("amount",), _END,
        says="slow {aim} down by {amount} per message", lasts=True),
    "crash-loop": Rule(
        "crash-loop", "node", "The node crashes and restarts repeatedly.", _LOOP,
        says="crash and restart {aim} {count} times, every {interval}",
        needs="disk", stops="down", ends_like="crash"),
    "cut": Rule(
        "cut", "link", "Messages sent on the link are lost; those in flight arrive.", (), _LINK,
        says="cut the link {aim}", lasts=True),
    "heal-link": Rule(
        "heal", "link", "Ends all faults on the link except a `flap`.", (), ("ways",),
        says="heal the link {aim}", ends=("cut", "latency", "hold", "filter", "lose", "bandwidth")),
    "latency": Rule(
        "latency", "link", "Messages on the link take longer.", ("amount",), _LINK,
        says="add {amount} to each delay {aim}", lasts=True),
    "hold": Rule(
        "hold", "link", "Messages on the link wait until they are released.", (), _LINK,
        says="hold the messages {aim}", lasts=True),
    "release": Rule(
        "release", "link", "Waiting messages leave, each with its own delay.", (), ("ways",),
        says="release the messages {aim}", ends=("hold",)),
    "filter": Rule(
        "filter", "link", "Messages of some types are lost on the link.", ("types",), _LINK,
        says="lose every {types} {aim}", lasts=True),
    "lose": Rule(
        "lose", "link", "Each message on the link is lost with probability `share`, on top of the "
        "scenario's `drop` rate. To affect all links, write just `lose = 0.2`.",
        ("share",), _LINK, says="lose {share} of the messages {aim}", lasts=True),
    "bandwidth": Rule(
        "bandwidth", "link", "The link carries one message at a time.", ("amount",), _LINK,
        says="send one message at a time {aim}, each for {amount}", lasts=True),
    "flap": Rule(
        "flap", "link", "The link fails and recovers repeatedly.", _LOOP, ("ways",),
        says="cut and heal the link {aim} {count} times, every {interval}", ends_like="cut"),
    "reset": Rule(
        "reset", "link", "The connection ends, and loses its messages. Needs ordered links.",
        says="reset the connection {aim}", needs="connection"),
    "partition": Rule(
        "partition", "parts", "Nodes in different groups cannot exchange messages.",
        (), ("draw", "duration"), says="separate {aim}", lasts=True, ends_like="cut"),
    "power-loss": Rule(
        "power-loss", "node",
        "The node crashes and restarts. Files of a `Program` lose unsynced data.", (), _END,
        says="cut the power of {aim}",
        needs="disk", hits="servers", stops="down", restarts=True, ends_like="crash"),
    "wipe": Rule(
        "wipe", "node", "The node crashes, and restarts with an empty disk.",
        (), _END, says="wipe the disk of {aim}",
        needs="disk", hits="servers", stops="down", restarts=True, ends_like="crash"),
    "corrupt": Rule(
        "corrupt", "node", "A record on the node's disk is damaged.", (), _DAMAGE,
        says="corrupt {record} on {aim}'s disk",
        needs="disk", hits="servers", corrupts=True, ends_like="crash"),
    "fsync-fails": Rule(
        "fsync-fails", "node",
        "The node's next fsync fails, and the node crashes. A `Program` gets an `OSError` instead.",
        (), _END, says="fail {aim}'s next fsync",
        needs="disk", hits="servers", stops="down", at_write=True, ends_like="crash"),
    "misdirected-write": Rule(
        "misdirected-write", "node", "The node's next write overwrites an older record.",
        (), _DAMAGE, says="misdirect {aim}'s next write",
        needs="disk", hits="servers", at_write=True, corrupts=True, ends_like="crash"),
    "disk-latency": Rule(
        "disk-latency", "node", "The node's fsyncs take longer.", ("amount",), _END,
        says="add {amount} to each fsync of {aim}",
        needs="disk", hits="servers", lasts=True, at_write=True),
    "clock-rate": Rule(
        "clock-rate", "node", "The node's clock runs faster or slower.", ("to",), _END,
        says="let {aim}'s clock run {to} times as fast", needs="clock", lasts=True),
    "clock-jump": Rule(
        "clock-jump", "node", "The node's clock jumps forward or back.", ("amount",),
        says="move {aim}'s clock by {amount}", needs="clock"),
    "heal-all": Rule(
        "heal", "all", "Ends all faults and restarts all stopped nodes.", says="heal everything"),
    "request": Rule(
        "request", "node",
        "The client sends an extra request. If you set either option, the run waits for the reply.",
        (), ("asks", "operation"), says="let {aim} send one more request", hits="clients"),
    "leave": Rule(
        "leave", "node",
        "The node stays crashed or disconnected (see `state`). Each active client then sends "
        "requests until it gets a response, to test that the other nodes still work.",
        ("state",), ("peer",),
        says="leave {aim} behind", needs="disk", hits="servers"),
    "timeout": Rule(
        "timeout", "node", "The node's next timer fires now, even if it is held.", (), ("timer",),
        says="fire {aim}'s {timer}", needs="script"),
    "hold-timers": Rule(
        "hold-timers", "node", "The node's timers do not fire by themselves until the fault ends.",
        (), ("timer", "duration"), says="hold {aim}'s {timers}", needs="script", lasts=True),
}  # fmt: skip
assert set(RULES) == set(get_args(FaultKind)), "a kind without a rule"

LINK_SWITCHES = {"cut": "heal", "hold": "release"}
"""The faults of a link that have no amount, each with a word of its own for its end in a trace."""
ACTIONS: dict[str, FaultKind] = {kind: kind for kind, rule in RULES.items() if rule.action == kind}


def kind_written(action: str, target: object) -> FaultKind:
    """Return the kind of a fault whose table has `action = target`."""
    if action == "heal" and not isinstance(target, str):
        return "heal-link"
    return "heal-all" if (action, target) == ("heal", "all") else ACTIONS[action]
