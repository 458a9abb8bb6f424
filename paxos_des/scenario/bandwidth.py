"""The key `bandwidth`: how much a link carries in a second.

Messages lost to `drop` consume bandwidth; duplicates and messages from a node to itself do not.
"""

import re
from fractions import Fraction

import msgspec

from paxos_des.scenario import parse

_PREFIXES = {
    "": 1, "k": 10**3, "K": 10**3, "M": 10**6, "G": 10**9, "Ki": 2**10, "Mi": 2**20, "Gi": 2**30,
}  # fmt: skip
_BITS = {"B/s": 8, "bit/s": 1, "bps": 1}
_RATE = re.compile(
    rf" *(\d{{1,15}}(?:\.\d{{1,15}})?) *({'|'.join(_PREFIXES)})({'|'.join(_BITS)}) *", re.ASCII
)


class Bandwidth(msgspec.Struct, frozen=True):
    """A rate, and how it was written. `bits_per_s` is None if there is no limit."""

    bits_per_s: int | None
    text: str

    def to_dict(self) -> str:
        return self.text


UNLIMITED = Bandwidth(None, "unlimited")


def parse_bandwidth(found: object, where: str) -> Bandwidth:
    if isinstance(found, str) and found in ("unlimited", "none"):
        return UNLIMITED
    matched = _RATE.fullmatch(found) if isinstance(found, str) else None
    if matched is None:
        parse.reject(where, found, "a rate such as 500kB/s, 10MB/s or 100Mbit/s, or 'unlimited'")
    bits_per_s = round(Fraction(matched[1]) * _PREFIXES[matched[2]] * _BITS[matched[3]])
    if not bits_per_s:
        parse.reject(where, found, "a rate of 1bit/s or more")
    return Bandwidth(bits_per_s, "".join(matched.groups()))


AnyBandwidth = parse.WrittenAs[Bandwidth, "rate", parse_bandwidth]
