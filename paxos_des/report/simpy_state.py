"""The parts of SimPy's objects that are protocol state, such as the items in a store."""

from typing import Any

from simpy import Container, Environment, Event, Process, Resource, Store
from simpy.events import ConditionValue
from simpy.resources.base import BaseResource

SIMPY_MACHINERY = (Environment, Event)
"""A report shows how these change, but prints only their type."""
SIMPY_TYPES = (*SIMPY_MACHINERY, BaseResource, ConditionValue)
_INTERNALS = ("put", "get", "request", "release", "put_queue", "get_queue", "queue", "users")


def visible_fields(value: Any) -> dict[str, Any]:  # noqa: ANN401 - any of `SIMPY_TYPES`
    """Return the fields that reports show for an object."""
    kind = type(value)
    if issubclass(kind, ConditionValue):
        return {"values": list(value.values())}
    if issubclass(kind, Process):
        return {"name": value.name, "is_alive": value.is_alive}
    if issubclass(kind, Event):
        # Reading `callbacks` as an attribute would start an unused `receive` or `sleep`.
        is_processed = vars(value).get("callbacks", ()) is None
        has_value = is_processed and value._value is not None
        return {"processed": is_processed} | ({"value": value._value} if has_value else {})
    return _resource_fields(value) if issubclass(kind, BaseResource) else {}


def _resource_fields(resource: Store | Container | Resource) -> dict[str, Any]:
    fields = {  # `items`, and what a subclass adds
        name: value
        for name, value in vars(resource).items()
        if not name.startswith("_") and name not in _INTERNALS
    }
    if isinstance(resource, Container):
        fields["level"] = resource._level
    elif isinstance(resource, Resource):
        fields.update(count=len(resource.users), waiting=len(resource.put_queue))
    return fields
