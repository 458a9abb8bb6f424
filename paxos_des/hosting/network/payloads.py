"""Reads bytes as JSON, msgpack or text, for people. It never unpickles, and runs no other code.

A message name must be a Python identifier that the simulator does not use itself, so `vote-req`
becomes `vote_req`, and `Request` becomes `Request_`. The `messages` line that `run` prints shows
the final names.

TCP control packets are named `Connect`, `Close` and so on. If your messages share these names,
rename them in `describe`.
"""

# ruff: noqa: ANN401 - data of any library

import json
from collections.abc import Callable
from contextlib import suppress
from math import isfinite
from typing import Any

import msgspec

from paxos_des.hosting.network.packets import SHOWN_BYTES
from paxos_des.node.values.classes import MAPPINGS

_DEPTH_MAX = 16
_JSON = json.JSONDecoder()
_PREFIXES: list[tuple[int, Any]] = [
    (size, order) for size in (4, 2, 8, 1) for order in ("big", "little")
]
_FIXED_SIZES = {0xCA: 4, 0xCB: 8, 0xD4: 2, 0xD5: 3, 0xD6: 5, 0xD7: 9, 0xD8: 17}
_FIXED_SIZES |= {0xCC + step: 1 << step % 4 for step in range(8)}
"""By the first byte of a value in msgpack: how many follow."""
_LENGTH_SIZES = {0xC4: 1, 0xC5: 2, 0xC6: 4, 0xC7: 1, 0xC8: 2, 0xC9: 4, 0xD9: 1, 0xDA: 2, 0xDB: 4}
_EXTENSIONS = (0xC7, 0xC8, 0xC9)
_CONTAINERS = {0xDC: (2, 1), 0xDD: (4, 1), 0xDE: (2, 2), 0xDF: (4, 2)}
"""The size of the length, and the values for each item."""


def values_in(data: bytes) -> list[Any]:
    """Return the objects or arrays of which some bytes consist, each perhaps after its length.
    The list is empty if they are anything else.
    """
    readers: tuple[Callable[[bytes], list[Any]], ...] = _framed, _json_values, _msgpack_values
    for read in readers:
        with suppress(ValueError, TypeError, RecursionError, OverflowError, msgspec.DecodeError):
            return [_plain(one, _DEPTH_MAX) for one in read(data)]
    return []


def length_in(data: bytes) -> int | None:
    """Return the number in bytes that may be the length of the next send."""
    if len(data) not in (2, 4, 8) or text_in(data) is not None:
        return None
    return min(int.from_bytes(data, "big"), int.from_bytes(data, "little"))


def text_in(data: bytes) -> str | None:
    """Return bytes as a quoted text, if they are one."""
    with suppress(UnicodeDecodeError):
        text = data.decode()
        if "".join(text.split()).isprintable():
            return json.dumps(text, ensure_ascii=False)
    return None


def content_in_words(data: bytes) -> str:
    """Return the start of some bytes in one line."""
    values = None if text_in(data) and data.lstrip()[:1] not in (b"{", b"[") else values_in(data)
    if values:
        text = ", ".join(json.dumps(one, ensure_ascii=False) for one in values)
    else:
        text = text_in(data) or repr(data[: 2 * SHOWN_BYTES])
    return text if len(text) <= 2 * SHOWN_BYTES else f"{text[: 2 * SHOWN_BYTES - 1]}…"


def _framed(data: bytes) -> list[Any]:
    for size, order in _PREFIXES:
        frames, start = [], 0
        while start < len(data) and (length := int.from_bytes(data[start : start + size], order)):
            frames.append(data[start + size : start + size + length])
            start += size + length
        for read in (_json_values, _msgpack_values) if frames and start == len(data) else ():
            with suppress(ValueError, msgspec.DecodeError):
                return [one for frame in frames for one in read(frame)]
    raise ValueError


def _json_values(data: bytes) -> list[Any]:
    text, end = data.decode().rstrip(), 0
    values: list[Any] = []
    while end < len(text) or not values:
        while text[end : end + 1].isspace():
            end += 1
        if not text.startswith(("{", "["), end):
            raise ValueError
        value, end = _JSON.raw_decode(text, end)
        values.append(value)
    return values


def _msgpack_values(data: bytes) -> list[Any]:
    values, start = [], 0
    while start < len(data):
        end = _msgpack_end(data, start)
        values.append(msgspec.msgpack.decode(data[start:end]))
        if not (values[-1] and isinstance(values[-1], dict | list)):  # a pickle begins with {}
            raise ValueError
        start = end
    return values


def _msgpack_end(data: bytes, at: int) -> int:
    """Return where a value ends. Decoding other bytes could allocate a list of any length."""
    missing = 1
    while missing and at < len(data):
        first, at, missing = data[at], at + 1, missing - 1
        if first in range(0x80, 0xA0):
            missing += (first & 0x0F) * (1 if first & 0x10 else 2)
        elif first in range(0xA0, 0xC0):
            at += first & 0x1F
        elif first in _CONTAINERS:
            size, each = _CONTAINERS[first]
            missing += each * int.from_bytes(data[at : at + size])
            at += size
        elif size := _LENGTH_SIZES.get(first, 0):
            at += size + int.from_bytes(data[at : at + size]) + (first in _EXTENSIONS)
        else:
            at += _FIXED_SIZES.get(first, 0)
    if missing or at > len(data):
        raise ValueError
    return at


def _plain(value: Any, depth: int) -> Any:  # noqa: PLR0911 - one for each kind
    """Return a value that JSON and UTF-8 can hold."""
    if isinstance(value, (*MAPPINGS, list, tuple)) and not depth:
        return "…"
    if isinstance(value, MAPPINGS):
        return {str(_plain(key, 1)): _plain(one, depth - 1) for key, one in value.items()}
    if isinstance(value, list | tuple):
        return [_plain(one, depth - 1) for one in value]
    if isinstance(value, bytes):
        return repr(value)
    if isinstance(value, msgspec.msgpack.Ext):
        return f"extension {value.code} {bytes(value.data)!r}"
    if value is None or isinstance(value, int) or (isinstance(value, float) and isfinite(value)):
        return value
    return str(value).encode(errors="backslashreplace").decode()
