"""Members of a user's class that look like handlers or checks, but are never used."""

from collections.abc import Iterator
from inspect import getattr_static

from paxos_des.cluster.advice.typos import misspelt_members
from paxos_des.names import is_of_package
from paxos_des.node import Node
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.handlers import (
    handlers_beside_run,
    has_main_process,
    has_own_method,
    written_handlers,
)
from paxos_des.scenario.protocol.mentions import calls, own_code
from paxos_des.support.code_caches import code_cache
from paxos_des.support.reachable_code import ReachableCode, code_of, names_used_by


@code_cache(maxsize=256)
def unused_members(kind: type[Node], *, is_role: bool) -> tuple[str, ...]:
    """Return a warning for each such member. `is_role`: the class replaces a role of Paxos."""
    if is_of_package(kind):
        return ()
    missed = _missed_requests(kind) if is_role else ()
    return (*_disabled_by_run(kind, is_role=is_role), *_misspelt(kind), *_misplaced(kind), *missed)


def _disabled_by_run(kind: type[Node], *, is_role: bool) -> Iterator[str]:
    """Yield a warning for each inherited handler that the class's `run` disables."""
    if is_role and not has_own_method(kind, "run", 0):
        return
    harmless = {"on_request"}  # of the built-in handlers; a role's `on_message` takes requests
    if is_role and calls(kind, "receive"):  # `run` is meant to handle the messages
        harmless.add("on_message")
    for name in _replaced_by_run(kind):
        home = next(base for base in kind.__mro__ if name in vars(base))
        if is_of_package(home) and name in harmless:
            continue
        yield (
            f"{home.__name__}.{name} is never called: {kind.__name__} has `run`, which takes its "
            "place (to keep the handlers, rename `run` and start it as a process in on_start)"
        )


def _replaced_by_run(kind: type[Node]) -> list[str]:
    """Return the handlers that a class probably inherits in vain."""
    code = own_code(kind)
    if not has_main_process(kind) or code.may_use("run"):  # the node may start it
        return []
    inherited = [name for name in written_handlers(kind) if name not in handlers_beside_run(kind)]
    others = (one for one in code.functions if one.__name__ not in inherited)
    used = {name for one in others for name in names_used_by(one.__code__)}
    used |= {"on_start"} if "on_restart" in used else set()
    return [name for name in inherited if name not in used]


def _misspelt(kind: type[Node]) -> Iterator[str]:
    for name, hint in misspelt_members(kind).items():
        yield f"{kind.__name__}.{name} is never used{hint}"


def _misplaced(kind: type[Node]) -> Iterator[str]:
    unit = getattr_static(kind, "time_unit", None)
    if isinstance(unit, str | float) and not code_of(kind).may_use("time_unit"):
        example = f'class {kind.__name__}(Node, time_unit="10ms")'
        yield f"{kind.__name__}.time_unit has no effect: use a class keyword, as in `{example}`"


def _missed_requests(kind: type[Node]) -> Iterator[str]:
    name = kind.__name__
    if has_own_method(kind, "on_request", 1):
        dispatch = ReachableCode(kind.on_message, follows_classes=False)
        if id(messages.Request) in dispatch.objects and not dispatch.may_use("on_request"):
            yield f"{name}.on_message never receives a Request, because on_request takes them all"
    elif not (is_of_package(kind.on_request) or code_of(kind).may_use("on_request")):
        yield f"{name}.on_request is never called: a handler takes the parameters (self, request)"
