"""Notices edits to a protocol file that this process has already imported, as in a notebook."""

import sys
import threading
from collections.abc import Iterator, Mapping
from traceback import walk_stack
from types import FrameType

from paxos_des.names import is_of_package
from paxos_des.scenario.loaded_code import (
    NAMED_FILES,
    RETIRED,
    SOURCES,
    ModuleSource,
    hidden_file,
    sources_used_by,
    unload,
)
from paxos_des.scenario.own_protocol import class_names, is_bare_file, is_given, loaded_module
from paxos_des.scenario.protocol_files import LOADING
from paxos_des.support.text import warn_about_input

_SIMULATING = (
    "paxos_des.cluster.run", "paxos_des.cluster.simulation", "paxos_des.search", "paxos_des.sweep",
    "hypothesis.core",
)  # fmt: skip


def follow_edits(protocol: object, caller: FrameType | None, *, may_reload: bool = True) -> None:
    """Import an edited protocol file again, or warn that the old code is still in use.

    Only a call from the user counts, so a search keeps one copy of the code. Only the files that
    protocols name are imported again, together with the modules that import them.
    """
    if caller is None or _is_ours(caller):
        return
    _warn_of_stale_imports(protocol)
    for name, is_alone in _names_in(protocol):
        module = loaded_module(name)
        sources = [] if module is None else sources_used_by(module)
        if not (edited := [source for source in sources if source.is_outdated()]):
            continue
        is_path = is_bare_file(name) or ".py:" in name
        may_copy = is_path and is_alone and not is_given(name) and edited == sources[:1]
        if not (may_copy or all(map(_is_replaceable, edited))):
            advice = "restart Python"
        elif _is_simulating(caller):
            advice = "pass its name again after the running search or test has ended"
        elif not may_reload:
            advice = "create the scenario again"
        else:
            with LOADING:
                for source in edited:
                    unload(source.module)
            continue
        names = ", ".join(source.file.name for source in edited)
        warn_about_input(f"{names} changed after the import, so old code may still run: {advice}")


def _warn_of_stale_imports(protocol: object) -> None:
    """Warn if the user's `import` may have returned a module that we had loaded earlier."""
    if isinstance(protocol, Mapping | list | tuple):
        for part in protocol.values() if isinstance(protocol, Mapping) else protocol:
            _warn_of_stale_imports(part)
    elif isinstance(protocol, type) and (module := sys.modules.get(protocol.__module__)):
        source, start = SOURCES.get(module), f"{protocol.__name__} comes from"
        if module in RETIRED:
            warn_about_input(f"{start} an old version of {RETIRED[module]}: import it again")
        elif source is None or not source.is_ours:
            return
        elif other := hidden_file(module.__name__):
            warn_about_input(f"{start} {source.file}, which hides {other}: rename one")
        elif source.is_outdated():
            doubt = f"{protocol.__name__} may come from an old version of {source.file.name}"
            warn_about_input(f"{doubt}: use importlib.reload")


def _is_replaceable(source: ModuleSource) -> bool:
    return source.is_ours and source.file in NAMED_FILES


def _names_in(protocol: object) -> Iterator[tuple[str, bool]]:
    """Yield a name for each file or module, and whether it is the only one of its protocol."""
    if isinstance(protocol, list | tuple):  # the values of a sweep
        for value in protocol:
            yield from _names_in(value)
    elif isinstance(protocol, str) and is_bare_file(protocol):
        yield protocol, True
    elif isinstance(protocol, str):
        yield from _names_in(class_names(protocol))
    elif isinstance(protocol, Mapping):
        names = [name for name in protocol.values() if isinstance(name, str)]
        by_place = {name.rpartition(":")[0]: name for name in names}
        for name in by_place.values():
            yield name, len(by_place) == 1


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
