"""What each scenario key is about.

A key states its role in its declaration. Code that treats several keys alike asks `keys_with` for
the keys of a role, and so covers a new key without being changed.
"""

from dataclasses import Field
from enum import Flag, auto
from typing import Any


class Role(Flag):
    """Each key has exactly one of the narrow roles. The broad ones at the end are their unions."""

    DESIGN = auto()
    """The protocol's code and options, and the transport that it assumes."""
    SIZE = auto()
    """How many nodes there are."""
    OPERATIONS = auto()
    """What clients ask for."""
    CONTACT = auto()
    """Which nodes clients may ask, and whether they may ask twice."""
    GUARD = auto()
    """When the protocol's code counts as running away."""

    VOLUME = auto()
    """How many clients and requests there are."""
    PACE = auto()
    """When clients send their requests."""
    CLIENT = auto()
    """How clients begin, choose a node and wait for a response."""
    MEMBERSHIP = auto()
    """The changes of membership that operators request."""

    LINK = auto()
    """A property of every link, which an entry of `links` can override."""
    LAYOUT = auto()
    """How links differ from each other."""
    RESENDING = auto()
    """How an ordered link makes up for a loss."""
    PUMP = auto()
    """How a node takes messages from its inbox."""

    PROCESSOR = auto()
    """How long a node is busy."""
    DISK = auto()
    """How disks behave."""

    INJECTED = auto()
    """A list or table of faults."""
    FAILED_COUNT = auto()
    """How many nodes fail at `failed_at`."""
    FAILED_MANNER = auto()
    """Which nodes these are, when they fail and for how long."""
    JITTER = auto()
    """How much later the faults may come."""

    LIMIT = auto()
    """When a run ends, and by when it must have made progress."""
    RECORD = auto()
    """What names a run, or is saved so that it can be repeated."""
    SEARCH = auto()
    """An instruction to a search, which a single run ignores."""

    PROTOCOL = DESIGN | SIZE | OPERATIONS | CONTACT | GUARD
    """The protocol may not work without these keys, so a calm scenario keeps them."""
    LOAD = VOLUME | PACE | CLIENT | MEMBERSHIP
    NETWORK = LINK | LAYOUT | RESENDING | PUMP
    MACHINE = PROCESSOR | DISK
    FAILED = FAILED_COUNT | FAILED_MANNER
    FAULT = INJECTED | FAILED | JITTER


def stated_roles(field: Field[Any]) -> list[Role]:
    """Return the roles in the annotation of a key."""
    return [one for one in getattr(field.type, "__metadata__", ()) if isinstance(one, Role)]


def role_of(field: Field[Any]) -> Role:
    """Return the role of a key. A protocol's setting that states none is one of its options."""
    return next(iter(stated_roles(field)), Role.DESIGN)
