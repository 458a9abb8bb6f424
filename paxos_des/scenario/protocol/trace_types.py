"""The types that the JSON of a saved trace is converted to, for the checks of a protocol."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, NamedTuple


class TraceTypes(NamedTuple):
    """What does not fit its type is damaged. What has no type here stays JSON."""

    messages: Mapping[str, type] = MappingProxyType({})
    """Types of message, by name."""
    stored: Mapping[str, type] = MappingProxyType({})
    """Types of stored value, by name."""
    fields: Mapping[str, Any] = MappingProxyType({})
    """Types of other fields that trace events declare as `Any`, by the name of the field."""
