"""Which handlers a node class has, and whether it has `run`.

The answers come from the class and its bases alone. What its code mentions plays no part, because
the name of a helper must not decide what runs.
"""

from inspect import ismethoddescriptor

from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.support.code_caches import code_cache
from paxos_des.support.deferred_code import accepts

REPLACEABLE = ("on_start", "on_restart", "on_message", "on_request")
"""The handlers whose work `run` can do."""


def has_main_process(kind: type) -> bool:
    """Return whether a class has `run(self)`. The simulator starts it, unless `on_start` does."""
    return has_own_method(kind, "run", 0)


def written_handlers(kind: type[Node]) -> list[str]:
    """Return the handlers that a class overrides, of those that `run` can replace."""
    return [name for name in REPLACEABLE if getattr(kind, name) is not getattr(Node, name)]


@code_cache(maxsize=256)
def handlers_beside_run(kind: type[Node]) -> frozenset[str]:
    """Return the handlers that the simulator calls although it starts `run`: all that the user has
    written, except those inherited from a base class without `run`.
    """
    bases = kind.__mro__
    home = max((index for index, base in enumerate(bases) if "run" in vars(base)), default=0)
    own = [vars(base) for base in bases[: home + 1] if not is_of_package(base)]
    return frozenset(name for name in written_handlers(kind) if any(name in one for one in own))


@code_cache(maxsize=512)
def has_own_method(kind: type, name: str, arguments: int) -> bool:
    """Return whether the user's part of a class has a method that takes so many arguments."""
    if not any(name in vars(base) for base in kind.__mro__ if not is_of_package(base)):
        return False
    method = getattr(kind, name)
    # `inspect` finds no signature for a decorator that is written as a class.
    is_decorator = ismethoddescriptor(method) and not hasattr(method, "__wrapped__")
    return (is_decorator and callable(method)) or accepts(method, 1 + arguments)


def handlers_of(kind: type[Node]) -> set[str]:
    """Return `run` and the methods named `on_…`, as far as a class adds or overrides them."""
    names = (name for name in dir(kind) if name == "run" or name.startswith("on_"))
    return {name for name in names if getattr(kind, name) is not getattr(Node, name, None)}


def is_passive(kind: type[Node]) -> bool:
    """Return whether a class has no handler that is called before another node sends to it."""
    return not has_main_process(kind) and handlers_of(kind).isdisjoint(("on_start", "on_request"))


def has_checks(kind: type[Node]) -> bool:
    return bool(kind.invariants or kind.eventually or kind.model)
