"""Runs a module of a hosted package as `python -m` does: see `Program.run_script`.

If a script rejects its arguments, as `argparse` can, the command prints the reason and exits with
2. Any other error exit violates `no-exceptions`.
"""

import asyncio
import os
from functools import partial
from traceback import walk_tb
from types import MethodType, ModuleType
from typing import NoReturn

from paxos_des.errors import ScenarioError, mismatch, short_repr
from paxos_des.hosting.callers import causes_of, module_of
from paxos_des.hosting.gaps import abandon
from paxos_des.hosting.imports.module_copies import ModuleCopies
from paxos_des.hosting.life import NodeLife
from paxos_des.hosting.network.sockets import SocketTable
from paxos_des.hosting.threads.threads import Strand, Threads

_USAGE_STATUS = 2


def run_script(
    system: NodeLife, where: str, name: str, arguments: tuple[object, ...]
) -> ModuleType:
    """Return the script's module when it has ended. `where` names the call in errors."""
    modules, threads = system.owned[ModuleCopies], system.owned[Threads]
    _require_valid_call(system, where, name)
    texts = [_as_text(one, where) for one in arguments]
    if (spec := modules.find_script(name)) is None:
        _refuse(where, "a module, or a package with a __main__.py", short_repr(name))
    module, first_event = modules.begin_script(spec, texts), system.event
    try:
        modules.lazy_names.execute(modules.code_of(str(spec.origin)), vars(module))
    except SystemExit as error:
        if system.has_failed_fsync:
            raise
        if error.code not in (None, 0):
            is_start = system.event == first_event and not system.machine.now_us()
            if complaint := _usage_error(error, is_start=is_start):
                message = f"{where}: {name} refuses the arguments {texts}: {complaint}"
                abandon(ScenarioError(message))
            raise
    if threads.is_enabled:
        threads.spawn(partial(_exit_when_idle, system), "exit")
    return module


def _refuse(where: str, expected: str, got: str) -> NoReturn:
    abandon(ScenarioError(mismatch(where, expected, got)))


def _require_valid_call(system: NodeLife, where: str, name: object) -> None:
    if not isinstance(name, str) or name.endswith(".py") or not all(name.split(".")) or " " in name:
        _refuse(where, "the name of a module, as after `python -m`", short_repr(name))
    if not system.hosts(name):
        _refuse(where, "a module that is in `packages`", short_repr(name))
    if system.owned[ModuleCopies].script is not None:
        _refuse(where, "one call, in main", "a second one")
    if (loop := asyncio._get_running_loop()) and asyncio.current_task(loop):
        _refuse(where, "a call in `def main`", "one in `async def`")


def _as_text(argument: object, where: str) -> str:
    if isinstance(argument, os.PathLike):
        return os.fsdecode(argument)
    if isinstance(argument, bool) or not isinstance(argument, str | int | float):
        _refuse(where, "a text, number or path for each argument", short_repr(argument))
    return str(argument)


def _usage_error(error: SystemExit, *, is_start: bool) -> str | None:
    """Return what a script has said of its arguments, if they have made it exit."""
    causes: list[object] = [*causes_of(error)]
    for frame, _ in walk_tb(error.__traceback__):
        module = module_of(frame)
        if module in ("argparse", "optparse") and frame.f_code.co_name == "error":
            return str(frame.f_locals[frame.f_code.co_varnames[1]])
        if module == "click.core":  # it exits after its handler, and keeps a method of the error
            causes += (one.__self__ for one in frame.f_locals.values() if type(one) is MethodType)
    for cause in causes:
        is_usage = any(kind.__name__ == "UsageError" for kind in type(cause).__mro__)
        if is_usage and hasattr(cause, "format_message"):  # of click
            return " ".join(cause.format_message().split())
    if isinstance(error.code, str) and error.code.lower().startswith("usage"):
        return " ".join(error.code.split())
    return "it exits with status 2 at once" if is_start and error.code == _USAGE_STATUS else None


def _exit_when_idle(system: NodeLife) -> None:
    """Do what Python does when the last thread that is no daemon has ended: stop the others where
    they are, and close all sockets. `tick` and later requests still run.
    """
    threads = system.owned[Threads]

    def of_process() -> list[Strand]:
        own = ("tick", "asyncio")
        return [one for one in threads.alive if one is not threads.current and one.name not in own]

    while awaited := next((one for one in of_process() if not one.thread.daemon), None):
        awaited.joiners.append(threads.running(""))
        threads.wait("the end of the script's threads")
    for strand in of_process():
        threads.freeze(strand)
    for number, endpoint in list(system.owned[SocketTable].by_number.items()):
        if system.owned[SocketTable].by_number.pop(number, None):
            endpoint.close()  # even if a stopped thread waits for it
