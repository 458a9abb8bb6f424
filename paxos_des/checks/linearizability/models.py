"""Sequential models of the replicated objects: a register, a key-value store, and a list.

The models share no code with the state machines of the replicas, because a check that did would
share their bugs.

A key-value store is modelled as one register per key. A history is linearizable if and only if its
part on each object is (Herlihy and Wing 1990, *locality*).
"""

from collections.abc import Callable
from typing import Any, Literal, NamedTuple

from paxos_des.node.values import same_value

Model = Literal["kv", "register", "list"] | Callable[..., Any]
"""The state machine of the replicas; or a function, whose first state is None: see `own_model`."""

Action = Any
"""What an operation does to one object: see `parse_operation`."""


class ObjectModel(NamedTuple):
    """One object, and its first state. An `appendable` one is a register that holds a text or a
    list, to which `append` adds another one.
    """

    kind: Model | Literal["appendable"]
    initial: Any = None


def parse_operation(model: Model, operation: Any) -> tuple[str, Action]:  # noqa: ANN401 - of any trace
    """Return the key of the object that an operation is for, "" if there is only one, and what it
    does there: `write`, `read`, `cas` (compare and swap) or `append`. None stands for an operation
    that the model does not know: it returns None and changes nothing.
    """
    key, action = "", operation if callable(model) else None
    match model, operation:
        case "kv", ("put", str(key), value):
            action = ("write", value)
        case "kv", ("get", str(key)):
            action = ("read",)
        case "kv", ("cas", str(key), old, new):
            action = ("cas", old, new)
        case "kv", ("delete", str(key)):
            action = ("write", None)
        case ("register", ("write", _) | ("read",) | ("cas", _, _)) | (
            "list", ("append", _) | ("read",)
        ):  # fmt: skip
            action = tuple(operation)
    return key, action


def apply(state: Any, action: Action) -> tuple[Any, Any]:  # noqa: ANN401 - any value
    """Return the state of an object after an operation, and the result. The first state of a list
    is (), and that of a register is None.
    """
    match action:
        case ("read",):
            return state, state
        case ("write", value):
            return value, None
        case ("cas", old, new):
            return (new, True) if same_value(state, old) else (state, False)
        case ("append", value):
            return (*state, value), len(state) + 1
    return state, None


def changes_nothing(action: Action) -> bool:
    return action is None or action == ("read",)
