"""Tells users what has replaced the things that they use."""

import sys
import warnings

from paxos_des.names import is_of_package
from paxos_des.support.text import InputWarning


class NameDeprecationWarning(InputWarning, DeprecationWarning):
    """Something of version 0.1.0 is used. The command line prints it as one line."""


def notify(message: str) -> None:
    """Warn at the nearest line of the user's code."""
    frame, level = sys._getframe(), 1
    while frame.f_back is not None:
        if "importlib._bootstrap" not in frame.f_code.co_filename:  # `warn` skips these frames
            if not is_of_package(frame.f_globals.get("__name__")):
                break
            level += 1
        frame = frame.f_back
    warnings.warn(message, NameDeprecationWarning, stacklevel=level)


def renamed(old: str, new: str) -> None:
    notify(f"{old} of version 0.1.0 is now {new}")


def notify_of_digest(where: str) -> None:
    notify(f"{where} is of version 0.1.0, whose seeds and digests cannot be compared with today's")
