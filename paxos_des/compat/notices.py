"""Tells users what has replaced the things that they use."""

from paxos_des.support.text import InputWarning, warn_about_input


class NameDeprecationWarning(InputWarning, DeprecationWarning):
    """Something of version 0.1.0 is used. The command line prints it as one line."""


def notify(message: str) -> None:
    warn_about_input(message, "usage", NameDeprecationWarning)


def renamed(old: str, new: str) -> None:
    notify(f"{old} of version 0.1.0 is now {new}")


def notify_of_digest(where: str) -> None:
    notify(f"{where} is of version 0.1.0, whose seeds and digests cannot be compared with today's")
