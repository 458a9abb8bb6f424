"""Runs unchanged libraries on a simulated operating system.

`program` is the node. It hands each event to a `system`, which is one `life` of that node with all
its parts. `process` prepares the real process for a run. `gaps` and `blame` end a run without a
verdict if the library needs something that is not simulated, and `callers` finds that line.
The framework reaches all this only through `adapter.hooks`. `overtime` waits to see whether the
library deals with a failed task or a cycle of locks. `pyproject.toml` lists who may import whom.

What a library gets:

- `imports`: its own modules, with the sets of `stable_set`
- `program_clock` and `time_functions`: clocks
- `files` and `sqlite`
- `network`: sockets and pipes; `polling` waits for them
- `threads`, and the `loops` of asyncio
- `linux_names`, `linux_views`: the constants, paths and modules of Linux, also on Windows

How it gets them, and nothing else:

- `stand_ins` replaces functions and methods of the standard library.
- `isolation` refuses other real calls, and restores the settings of the process.
- For both, `aliases` finds what other code has stored, and `patches` changes it until the run ends.

The framework never imports this package, so a run without a library does not load it. Importing
`Program` installs the `ProgramHooks` object that the framework calls.
"""
