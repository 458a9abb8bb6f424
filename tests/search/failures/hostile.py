"""Failure files as slips, bad disks and ill will make them: the same ones for the same number."""

from collections.abc import Callable, Sequence
from copy import deepcopy
from typing import Any

import msgspec

from paxos_des.sim.choices import Random

Table = dict[str, Any]

TOKENS = (
    b"", b"0", b"-1", b"1e9", b"1e999", b"99999999999999999999", b"null", b"true", b'"x"', b"[",
    b"]", b"{", b"}", b",", b":", b"\n", b"\0", b"\xff", b"NaN", b"\\ud800", b"[" * 3000,
)  # fmt: skip

VALUES: tuple[Any, ...] = (
    None, True, False, 0, -1, 1, 2, 7, 10**9, 2**53, 2**63, 10**30, -(10**18), 0.5, 1e300, "", "x",
    "nothing", "multi-paxos", "leader-0", "leader-9", "acceptor-0", "client-0", "nemesis", "1us",
    "0us", "3650d", "86400s", "999999999s", "\x1b[2J", "\x00", "é" * 300, "x" * 100_000, "never",
    "all", "on", "__import__('os').system('true')", "../../etc/passwd", [], {}, [[]], [0] * 1000,
    {"type": "Accept"}, {"kind": "corrupt"}, {"step": 0},
    {"file": "/etc/passwd", "kind": "samples"},
    '{"at":"0ms","crash":"acceptor-0"}', '{"at":"1ms","partition":"quorum-loss","duration":"2s"}',
    '{"at":"0us","crash-loop":"acceptor-*","count":1000,"interval":"2us"}', "get k1", "put k0",
    "ok",
)  # fmt: skip

SIZES: dict[str, Sequence[Any]] = {
    "acceptors": (1, 2, 4, 1000, 10**9), "leaders": (1, 3, 100, 10**9),
    "standby_acceptors": (1, 1000),
    "clients": (0, 1, 1000, 10**9), "requests": (0, 1, 5000, 10**5, 10**7), "key_count": (1, 1000),
    "max_in_flight": (1, "all", 10**7), "horizon": ("1us", "600s", "315360000s"),
    "heartbeats": ("on",), "heartbeat_interval": ("1us", "10us"), "heartbeat_timeout": ("1us",),
    "retransmit_timeout": ("1us",), "request_timeout": ("1us",), "backoff_min": ("0us", "1us"),
    "backoff_max": ("1us",), "interarrival_min": ("1us",), "interarrival_max": ("1us",),
    "arrivals": ("open",),
    "delay": ("0us", "315360000s", "uniform 0us 315360000s"), "intra_region_delay": ("0us",),
    "stop_when": ("horizon",), "grace_period": ("315360000s",), "catch_up_interval": ("1us",),
    "catch_up_batch": (10**6,), "snapshot_interval": (1,), "gap_timeout": ("1us",),
    "window": (1, 10**7),
    "pump": ("adversarial",), "pump_wait": ("1us",), "pump_skip": (0.999999,), "drop": (1, 0.5),
    "duplicate": (1, 0.9), "failed_acceptors": (1, 2, 3), "max_slots": (1, 10**7),
    "phase1": ("stable",),
    "state_machine": ("kv", "list"), "disks": ("on",), "fsync": ("0us", "315360000s"),
    "reads": ("lease",),
    "nemesis": ({"every": "1us", "until": "1s"}, {"every": "1ms", "until": "100000s"},
                {"every": "1ms", "until": "300ms", "bounded": "no"}),
    "liveness_deadline": ("1us", "100s"), "initial_primaries": ("all", "none"),
    "protocol": ("multi-paxos", "accept-below-promise", "os", "x" * 200),
}  # fmt: skip


def fuzzed(content: bytes, number: int) -> bytes:
    """Return what the `number`-th mishap makes of a failure file."""
    dice = Random(number, "hostile")
    if dice.chance(3):
        return _damaged(content, dice)
    document = msgspec.json.decode(content)
    for _ in range(1 + dice.randrange(3)):
        dice.choice(_EDITS)(document, dice)
    return msgspec.json.encode(document)


def _damaged(content: bytes, dice: Random) -> bytes:
    for _ in range(1 + dice.randrange(3)):
        place, length = dice.randrange(len(content) + 1), dice.randrange(30)
        match dice.randrange(5):
            case 0:
                return content[:place]
            case 1:
                content = content[:place] + content[place + length :]
            case 2:
                content = content[:place] + dice.choice(TOKENS) + content[place:]
            case 3:
                byte = bytes([dice.randrange(256)])
                content = content[:place] + byte + content[place + 1 :]
            case _:
                there = dice.randrange(len(content) + 1)
                content = content[:place] + content[there : there + length] + content[place:]
    return content


def _places(document: Table) -> list[tuple[Any, Any]]:
    """Return every place in a document: what holds it, and under which key or number."""
    found: list[tuple[Any, Any]] = []
    todo: list[Any] = [document]
    while todo:
        inner = todo.pop()
        keys = list(inner) if isinstance(inner, dict) else list(range(len(inner)))
        found += ((inner, key) for key in keys)
        todo += (inner[key] for key in keys if isinstance(inner[key], dict | list))
    return found


def _replace(document: Table, dice: Random) -> None:
    holder, key = dice.choice(_places(document))
    holder[key] = deepcopy(dice.choice(VALUES))


def _remove(document: Table, dice: Random) -> None:
    holder, key = dice.choice(_places(document))
    del holder[key]


def _swap(document: Table, dice: Random) -> None:
    places = _places(document)
    (one, key), (other, there) = dice.choice(places), dice.choice(places)
    one[key], other[there] = deepcopy(other[there]), deepcopy(one[key])


def _retype(document: Table, dice: Random) -> None:
    holder, key = dice.choice(_places(document))
    found = holder[key]
    holder[key] = dice.choice((str(found), [found], {"x": found}, bool(found), len(str(found))))


def _scale(document: Table, dice: Random) -> None:
    numbers = [(holder, key) for holder, key in _places(document) if type(holder[key]) is int]
    if numbers:
        holder, key = dice.choice(numbers)
        holder[key] *= dice.choice((-1, 2, 10, 10**6, 10**12))


def _repeat(document: Table, dice: Random) -> None:
    lists = [holder[key] for holder, key in _places(document) if isinstance(holder[key], list)]
    if lists:
        found = dice.choice(lists)
        if found:
            found.insert(dice.randrange(len(found) + 1), deepcopy(dice.choice(found)))


def _rename(document: Table, dice: Random) -> None:
    tables = [(holder, key) for holder, key in _places(document) if isinstance(holder, dict)]
    holder, key = dice.choice(tables)
    names = ("x", "", "kind", "type", "copy", f"{key}_us", *holder)
    holder[dice.choice(names)] = holder.pop(key)


def _resize(document: Table, dice: Random) -> None:
    scenario = document.get("scenario")
    if isinstance(scenario, dict):
        for _ in range(1 + dice.randrange(4)):
            key = dice.choice(tuple(SIZES))
            scenario[key] = deepcopy(dice.choice(SIZES[key]))
            if key == "protocol" and dice.chance(2):
                document["protocol"] = scenario[key]


_EDITS: tuple[Callable[[Table, Random], None], ...] = (
    _replace, _replace, _remove, _swap, _retype, _scale, _repeat, _rename, _resize, _resize,
)  # fmt: skip
