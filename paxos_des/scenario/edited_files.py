"""Notices edits to a protocol file that this process has already imported, as in a notebook."""

import sys
import threading
from collections.abc import Iterator, Mapping
from traceback import walk_stack
from types import FrameType

from paxos_des.names import is_of_package
from paxos_des.scenario.loaded_code import LoadedCode
from paxos_des.scenario.own_protocol import (
    class_names,
    is_bare_file,
    loaded_code,
    unload,
)
from paxos_des.support.text import warn_about_input

_SIMULATING = (
    "paxos_des.cluster.run", "paxos_des.cluster.simulation", "paxos_des.search", "paxos_des.sweep",
    "hypothesis.core",
)  # fmt: skip


def follow_edits(protocol: object, caller: FrameType | None, *, may_reload: bool = True) -> None:
    """Import an edited protocol file again, or warn that the old code is still in use.

    Only a call from the user counts, so a search keeps one copy of the code. A module that
    `import` can find is never replaced, because other modules may hold its classes.
    """
    if caller is None or _is_ours(caller):
        return
    for code in _loaded_for(protocol):
        if not (edited := code.edited_files()):
            continue
        if edited != [code.private_file]:
            advice = "restart Python"
        elif _is_simulating(caller):
            advice = "pass its name again after the running search or test has ended"
        elif not may_reload:
            advice = "create the scenario again"
        else:
            unload(code)
            continue
        names = ", ".join(file.name for file in edited)
        warn_about_input(f"{names} changed after the import, but the old code runs: {advice}")


def _loaded_for(protocol: object) -> Iterator[LoadedCode]:
    if isinstance(protocol, Mapping | list | tuple):  # several groups, or the values of a sweep
        for name in protocol.values() if isinstance(protocol, Mapping) else protocol:
            yield from _loaded_for(name)
    elif isinstance(protocol, str):
        places = [name.rpartition(":")[0] for name in class_names(protocol).values()]
        for place in [protocol] if is_bare_file(protocol) else dict.fromkeys(places):
            yield from loaded_code(place)


def _is_ours(frame: FrameType) -> bool:
    return is_of_package(frame.f_globals.get("__name__"))


def _is_simulating(caller: FrameType) -> bool:
    """Return whether a search, a run or a Hypothesis test is under way in any thread."""
    frames = sys._current_frames() | {threading.get_ident(): caller}
    for innermost in frames.values():
        for frame, _ in walk_stack(innermost):
            if str(frame.f_globals.get("__name__")).startswith(_SIMULATING):
                return True
    return False
