"""Keeps `breakpoint()` and `pdb.set_trace()` from stopping again in each automatic rerun.

The functions are replaced, not wrapped, because a debugger stops in the frame that calls it.
"""

import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager

_HOOKS = (("sys", "breakpointhook"), ("pdb", "set_trace"))
_LOCK = threading.RLock()
_originals: dict[tuple[str, str], object] = {}
_open_blocks: list[None] = []  # of all threads


def _skip(*_arguments: object, **_options: object) -> None:
    pass


@contextmanager
def skipping_breakpoints() -> Iterator[None]:
    with _LOCK:
        _open_blocks.append(None)
        for module, name in _HOOKS:
            if module in sys.modules and (module, name) not in _originals:
                _originals[module, name] = getattr(sys.modules[module], name)
                setattr(sys.modules[module], name, _skip)
    try:
        yield
    finally:
        with _LOCK:
            _open_blocks.pop()
            while _originals and not _open_blocks:
                (module, name), original = _originals.popitem()
                setattr(sys.modules[module], name, original)
