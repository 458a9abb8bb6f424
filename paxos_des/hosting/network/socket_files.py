"""The files of `socket.makefile`, which one thread may close while another waits in them."""

# ruff: noqa: ANN401 - the signatures are those of `io`

import io
import socket
import threading
from typing import Any

_READING = ("read", "read1", "readinto", "readinto1", "readline", "peek", "close")
_MAKEFILE = vars(socket.socket)["makefile"]


def _taking_turns(base: Any) -> Any:
    """Return a subclass in which threads wait for each other. The lock of the base class takes all
    simulated threads for one, and raises a `RuntimeError`.
    """

    def locked(real: Any) -> Any:
        def method(file: Any, *arguments: Any) -> Any:
            with file._turn:
                return real(file, *arguments)

        return method

    def start(file: Any, *arguments: Any) -> None:
        file._turn = threading.RLock()
        base.__init__(file, *arguments)

    methods = {name: locked(getattr(base, name)) for name in _READING}
    return type(base.__name__, (base,), {**methods, "__init__": start, "__module__": __name__})


_Reader, _Pair = _taking_turns(io.BufferedReader), _taking_turns(io.BufferedRWPair)


def make_file(one: Any, mode: str = "r", buffering: int | None = None, **options: Any) -> Any:
    """Stand for `socket.makefile`."""
    if buffering == 0 or ("w" in mode and "r" not in mode):  # no send waits
        return _MAKEFILE(one, mode, buffering, **options)
    raw = _MAKEFILE(one, f"{mode}b", 0)
    size = io.DEFAULT_BUFFER_SIZE if buffering is None or buffering < 0 else buffering
    buffer = _Pair(raw, raw, size) if "w" in mode else _Reader(raw, size)
    if "b" in mode:
        return buffer
    text: Any = io.TextIOWrapper(buffer, **options)
    text.mode = mode
    return text
