"""The names and addresses of the nodes, as a name server tells them."""

# ruff: noqa: ANN401, A002 - the signatures are those of `socket`

import socket
from functools import lru_cache
from ipaddress import IPv4Address
from typing import Any

from paxos_des.errors import refuse
from paxos_des.hosting.gaps import gap, gap_unless_caught

Address = tuple[str, int]
ANY_HOST, LOOPBACK = "0.0.0.0", "127.0.0.1"  # noqa: S104 - they are simulated
PORT_MAX = 65_535
LOOKUPS = (
    "getaddrinfo", "getfqdn", "gethostbyaddr", "gethostbyname", "gethostbyname_ex", "gethostname",
    "getnameinfo",
)  # fmt: skip
"""The functions of `socket` for which `HostNames` has a method."""
_KINDS = (socket.SOCK_STREAM, socket.IPPROTO_TCP), (socket.SOCK_DGRAM, socket.IPPROTO_UDP)


@lru_cache(maxsize=64)
def addresses_of(nodes: tuple[str, ...]) -> dict[str, str]:
    return {name: str(IPv4Address("10.0.0.1") + index) for index, name in enumerate(nodes)}


class HostNames:
    """What one node can look up. Ports have no names."""

    def __init__(self, name: str, nodes: tuple[str, ...]) -> None:
        self._name = name
        self.addresses = addresses_of(nodes)
        self.names = {address: node for node, address in self.addresses.items()}
        self.names[LOOPBACK] = "localhost"
        self._hosts = {"": ANY_HOST, ANY_HOST: ANY_HOST}
        for address, host in self.names.items():
            self._hosts[address] = self._hosts[host] = address

    def gethostname(self) -> str:
        return self._name

    def gethostbyname(self, host: Any) -> str:
        host = host.decode() if isinstance(host, bytes | bytearray) else host
        if not isinstance(host, str):
            message = f"str, bytes or bytearray expected, not {type(host).__name__}"
            refuse(TypeError(message))
        return self._hosts.get(host.lower()) or gap(f"the host {host!r}")

    def gethostbyname_ex(self, host: Any) -> tuple[str, list[str], list[str]]:
        address = self.gethostbyname(host)
        return self._canonical(host, address), [], [address]

    def gethostbyaddr(self, host: Any) -> tuple[str, list[str], list[str]]:
        if (address := self.gethostbyname(host)) == ANY_HOST:
            raise socket.herror(1, "Unknown host")
        return self.names[address], [], [address]

    def getfqdn(self, name: str = "") -> str:
        name = name.strip()
        if name in ("", ANY_HOST, "::"):
            return self._name
        return self.names.get(self._hosts.get(name.lower(), ""), name)

    def getnameinfo(self, address: Address, flags: int) -> tuple[str, str]:
        host, port = self._numeric(address[0]), str(address[1])
        if flags & socket.NI_NAMEREQD and (flags & socket.NI_NUMERICHOST or host == ANY_HOST):
            raise _not_known()
        return host if flags & socket.NI_NUMERICHOST else self.names.get(host, host), port

    def getaddrinfo(
        self, host: Any, port: Any, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0
    ) -> list[Any]:
        if family == socket.AF_INET6:
            raise gap_unless_caught(_not_known(), "IPv6")
        if family not in (socket.AF_UNSPEC, socket.AF_INET):
            gap("an address family other than IPv4")
        if host is None and port is None:
            raise _not_known()
        kinds = [kind for kind in _KINDS if type in (0, kind[0]) and proto in (0, kind[1])]
        if not kinds:
            gap("a socket other than TCP or UDP over IPv4")
        number = port.decode() if isinstance(port, bytes) else port or 0
        if not (isinstance(number, int) or str(number).isdecimal()) or int(number) > PORT_MAX:
            gap(f"the port {port!r}")
        host = host or (ANY_HOST if flags & socket.AI_PASSIVE else LOOPBACK)
        found = self._numeric(host) if flags & socket.AI_NUMERICHOST else self.gethostbyname(host)
        names = [self._canonical(host, found) if flags & socket.AI_CANONNAME else "", ""]
        return [
            (socket.AF_INET, *kind, name, (found, int(number)))
            for kind, name in zip(kinds, names, strict=False)
        ]

    def _canonical(self, host: Any, address: str) -> str:
        return address if address == ANY_HOST or _is_same(host, address) else self.names[address]

    def _numeric(self, host: Any) -> str:
        if not _is_same(host, address := self.gethostbyname(host)):
            raise _not_known()
        return address


def _is_same(host: str | bytes, address: str) -> bool:
    return (host if isinstance(host, str) else host.decode()) == address


def _not_known() -> socket.gaierror:
    return socket.gaierror(socket.EAI_NONAME, "Name or service not known")
