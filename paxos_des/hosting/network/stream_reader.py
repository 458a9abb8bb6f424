"""Says what each send on a connection contains: HTTP, JSON, msgpack or text."""

import re
from math import inf
from typing import Any

from paxos_des.hosting.network.payloads import content_in_words, length_in, text_in, values_in

Shown = dict[str, Any]
"""A message as a trace has it: its `type`, and its fields."""

_REQUEST = re.compile(rb"([A-Z]+ [!-~]+) HTTP/1\.[01]\r?\n")
_RESPONSE = re.compile(rb"HTTP/1\.[01] (\d{3}(?: [ -~]*)?)\r?\n")
_END_OF_HEAD = re.compile(rb"\r?\n\r?\n")
_LENGTH = re.compile(rb"^content-length: *(\d{1,18})", re.IGNORECASE | re.MULTILINE)
_CHUNKED = re.compile(rb"^transfer-encoding:.*chunked", re.IGNORECASE | re.MULTILINE)
_WITHOUT_BODY = re.compile(r"\D|1|204|304")
"""Requests and statuses that have no body unless a header says so."""
_CHUNK_SIZE = re.compile(rb"[0-9a-fA-F]{1,15}")
_TYPES_SHOWN = 2


class StreamReader:
    """Reads one direction of a connection."""

    def __init__(self) -> None:
        self._http: _HttpMessage | None = None

    def read(self, data: bytes) -> Shown | None:
        """Return what the next send shows; None if it has no known form."""
        found: list[Shown] = []
        while data:
            if start := _REQUEST.match(data) or _RESPONSE.match(data):
                label = start[1].decode().strip()
                self._http = _HttpMessage(f"status {label}" if label.isdecimal() else label, label)
            if self._http is None:
                rest = _of_payload(data)
                return _joined([*found, rest or {"type": "Data"}]) if found else rest
            shown, data = self._http.read(data)
            found.append(shown)
            if self._http.is_complete:
                self._http = None
        return _joined(found)


class _HttpMessage:
    """A request or response. Any of its parts may be a send of its own."""

    def __init__(self, label: str, start: str) -> None:
        self._label, self._may_be_open = label, not _WITHOUT_BODY.match(start)
        self.is_complete = False
        self._head: bytes | None = b""  # so far; None after its end
        self._body = bytearray()
        self._left: float = 0  # bytes of the body, or of a chunk
        self._is_chunked = self._has_last_chunk = False
        self._line = b""  # between two chunks, so far

    def read(self, data: bytes) -> tuple[Shown, bytes]:
        """Return what some bytes show, and those that belong to the next message."""
        label, before = self._label, len(self._body)
        if self._head != b"":
            label = f"{'body' if self._head is None else 'headers'} of {label}"
        data = self._read_body(data if self._head is None else self._read_head(data))
        new = bytes(self._body[before:])
        if not new and self.is_complete:
            label = label.replace("body of", "end of", 1)
        values = values_in(new)
        if new and before and self.is_complete and not values:
            values = values_in(bytes(self._body))
        if len(values) == 1 and isinstance(values[0], dict) and values[0]:
            return {"type": label, **_fields(values[0])}, data
        return {"type": label, **({"body": content_in_words(new)} if new else {})}, data

    def _read_head(self, data: bytes) -> bytes:
        head = self._head = (self._head or b"") + data
        if not (end := _END_OF_HEAD.search(head)):
            return b""
        self._head, self._is_chunked = None, bool(_CHUNKED.search(head, 0, end.start()))
        if not self._is_chunked:
            length = _LENGTH.search(head, 0, end.start())
            self._left = int(length[1]) if length else inf if self._may_be_open else 0
            self.is_complete = not self._left
        return head[end.end() :]

    def _read_body(self, data: bytes) -> bytes:
        while data and not self.is_complete:
            if self._left:
                size = int(min(self._left, len(data)))
                self._body += data[:size]
                data, self._left = data[size:], self._left - size
                self.is_complete = not (self._left or self._is_chunked)
                continue
            line, is_whole, data = (self._line + data).partition(b"\n")
            self._line = b"" if is_whole else line
            if is_whole and self._has_last_chunk:
                self.is_complete = not line.strip()
            elif is_whole and (digits := _CHUNK_SIZE.match(line)):
                self._left = int(digits[0], 16)
                self._has_last_chunk = not self._left
        return data


def _fields(value: dict[str, Any]) -> dict[str, Any]:
    return {"type_" if name == "type" else name: one for name, one in value.items()}


def _of_payload(data: bytes) -> Shown | None:
    if values := values_in(data):
        return _joined([_of_value(one) for one in values])
    if (length := length_in(data)) is not None:
        return {"type": "Data", "size": len(data), "number": length}
    text = text_in(data)
    return None if text is None else {"type": "Text", "": text}


def _of_value(value: object) -> Shown:
    if not isinstance(value, dict):
        return {"type": "Data", "": value}
    return value if isinstance(value.get("type"), str) else {"type": "Data", **_fields(value)}


def _joined(messages: list[Shown]) -> Shown:
    """Return several messages of one send as one."""
    if len(messages) == 1:
        return messages[0]
    types = [one["type"] for one in messages]
    is_short = len(types) <= _TYPES_SHOWN and "Data" not in types
    shown: Shown = {"type": " + ".join(types) if is_short else f"{len(types)} messages"}
    for number, one in enumerate(messages, 1):
        kind, fields = one["type"], {name: one[name] for name in one if name != "type"}
        name = f"{number}." if kind == "Data" else f"{number}. {kind}"
        shown[name] = fields.get("", fields)
    return shown
