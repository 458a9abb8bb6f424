"""Constants and paths of the simulated Linux, for a host that has other ones."""

import os
import re
import socket

from paxos_des.support.shell_words import is_windows

NULL_DEVICE = "/dev/null"
OPEN_FLAGS = {
    name: getattr(os, name, number)
    for name, number in {
        "O_NONBLOCK": 0x800,
        "O_DSYNC": 0x1000,
        "O_DIRECTORY": 0x1_0000,
        "O_NOFOLLOW": 0x2_0000,
        "O_CLOEXEC": 0x8_0000,
        "O_SYNC": 0x10_1000,
    }.items()
}
"""The host's number if it has one: shared modules use that."""
SOCKET_CONSTANTS = {
    name: int(getattr(socket, name, number))
    for name, number in {
        "AF_UNIX": 1,
        "MSG_PEEK": 2,
        "MSG_DONTWAIT": 0x40,
        "MSG_WAITALL": 0x100,
        "MSG_NOSIGNAL": 0x4000,
        "MSG_MORE": 0x8000,
        "SOCK_NONBLOCK": 0x800,
        "SOCK_CLOEXEC": 0x8_0000,
        "SO_REUSEPORT": 15,
        "TCP_CORK": 3,
        "TCP_KEEPIDLE": 4,
        "TCP_KEEPINTVL": 5,
        "TCP_KEEPCNT": 6,
        "TCP_QUICKACK": 12,
        "TCP_USER_TIMEOUT": 18,
    }.items()
}
"""Likewise."""
CLOCKS = {
    "CLOCK_REALTIME": 0,
    "CLOCK_MONOTONIC": 1,
    "CLOCK_PROCESS_CPUTIME_ID": 2,
    "CLOCK_THREAD_CPUTIME_ID": 3,
    "CLOCK_MONOTONIC_RAW": 4,
    "CLOCK_BOOTTIME": 7,
}
"""Windows has none of them."""
_DRIVE = re.compile(r"[A-Za-z]:(/|\Z)")


def simulated_path(path: str) -> str:
    r"""Return a path as a node's file system names it: on Windows, `C:\a` is `/C:/a`."""
    if not is_windows():
        return path
    path = path.replace("\\", "/")
    return f"/{path}" if _DRIVE.match(path) else path


def real_path(path: str) -> str:
    """Return the host's name for a result of `simulated_path`."""
    return f"{path[1:3]}/{path[4:]}" if is_windows() and _DRIVE.match(path, 1) else path


def text_newline(newline: str | None, *, can_write: bool) -> str | None:
    """Return the `newline` with which a text file writes the line ends of Linux."""
    return "\n" if newline is None and can_write and is_windows() else newline
