"""Notices a debugger, and lets a session of `python -m pdb` continue in a new process."""

import os
import sys
from traceback import walk_stack
lazy import bdb
lazy from select import select
lazy from tempfile import TemporaryFile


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
    """Keep the lines that Python has read ahead from a pipe. If the pipe has ended, they become the
    new standard input, so that pdb still prints where it stops. Otherwise, return them.
    """
    if os.name != "posix" or sys.stdin.isatty():
        return []
    os.set_blocking(0, False)
    text = "".join(sys.stdin)
    os.set_blocking(0, True)
    if not select([0], [], [], 0)[0]:  # only the end of an empty pipe is ready to be read
        return text.splitlines()
    with TemporaryFile() as file:
        file.write((text + sys.stdin.read()).encode(sys.stdin.encoding))
        file.seek(0)
        os.dup2(file.fileno(), 0)
    return []
