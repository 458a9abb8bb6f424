"""Notices a debugger, and lets a session of `python -m pdb` continue in a new process."""

import os
import sys
from contextlib import suppress
from traceback import walk_stack
lazy import bdb


def is_debugged() -> bool:
    if sys.monitoring.get_tool(sys.monitoring.DEBUGGER_ID):
        return True
    # Jupyter imports pydevd, the debugger of PyCharm and VS Code, even if nobody uses it.
    attached = getattr(sys.modules.get("pydevd"), "get_global_debugger", None)
    return attached is not None and attached() is not None


def arguments_to_restart() -> list[str]:
    """Return the arguments for a new Python process. Under pdb, they set its breakpoints again, and
    repeat the commands that it has read but not yet run.
    """
    start, program = sys.orig_argv[1 : -len(sys.argv)], sys.orig_argv[-len(sys.argv) :]
    callers = (frame.f_locals.get("self") for frame, _ in walk_stack(None))
    debugger = next((one for one in callers if hasattr(one, "cmdqueue")), None)
    if debugger is None or "pdb" not in start:
        return [*start, *program]
    commands = []
    for point in bdb.Breakpoint.bpbynumber:
        if point is not None and point.enabled:
            condition = f", {point.cond}" if point.cond else ""
            commands.append(f"{'t' * point.temporary}break {point.file}:{point.line}{condition}")
    commands += ["continue", *debugger.cmdqueue, *_piped_lines()]
    options = [word for command in commands for word in ("-c", command)]
    as_module = ["-m"] if start[-1] == "-m" else []
    sys.stdout.flush()
    return [*start[: start.index("pdb") + 1], *options, *as_module, *program]


def _piped_lines() -> list[str]:
    """Return the lines that have arrived in a pipe. Python has buffered them, and they would end
    with this process.
    """
    lines: list[str] = []
    if not sys.stdin.isatty():
        with suppress(OSError):
            os.set_blocking(sys.stdin.fileno(), False)
            lines += map(str.rstrip, sys.stdin)
        os.set_blocking(sys.stdin.fileno(), True)
    return lines
