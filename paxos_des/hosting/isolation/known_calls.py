"""What a node may do on the real system. All else is simulated, or refused before it has an effect.

There are two barriers, because each has holes. An audit hook sees a call however its function was
found, but `os.write`, `os.mkfifo`, `dbm` and others raise no audit event. So `switches` also
replaces each compiled function of the standard library that is not listed here.
"""

import os
import re
import sys
import zoneinfo
from functools import cache
from importlib.machinery import BuiltinImporter, ExtensionFileLoader
from types import BuiltinFunctionType
from typing import Any

from paxos_des.hosting.callers import module_of
from paxos_des.hosting.gaps import gap, is_restricted
from paxos_des.hosting.isolation.own_state import OwnState
from paxos_des.hosting.isolation.process_settings import SETTINGS, access_to
from paxos_des.hosting.isolation.real_objects import REAL_OBJECTS, is_c_library
from paxos_des.hosting.life import RUNNING
from paxos_des.names import is_of_package
from paxos_des.support.unwinding import Unwinding

_KNOWN_MODULES = re.compile(
    r"_(abc|ast|asyncio|bisect|blake2|bz2|codecs\w*|collections|contextvars|crypt|csv|datetime"
    r"|decimal|elementtree|functools|hashlib|heapq|hmac|imp|json|locale|lzma|md5|multibytecodec"
    r"|opcode|operator|pickle|queue|random|scproxy|sha\d+|sre|ssl|stat|statistics|string|struct"
    r"|suggestions|symtable|sysconfig|thread|tokenize|tracemalloc|types|typing|warnings|weakref"
    r"|zoneinfo|zstd)|array|audioop|binascii|builtins|cmath|gc|grp|itertools|marshal|math|pwd"
    r"|pyexpat|select|sys|unicodedata|zlib"
    r"|_math_integer|_ctypes|_io|_sqlite3"
)
"""Their functions only compute, change what `process_settings` restores, or raise audit events."""
_KNOWN_FUNCTIONS = {
    os.name: r"W[A-Z]+|get\w*(id|groups?|grouplist|login|pgrp|terminal_size)|fspath|strerror"
    r"|cpu_count|uname|sysconf|confstr|isatty|device_encoding|major|minor|makedev|putenv|unsetenv"
    r"|sched_get\w+|waitstatus_to_exitcode|_path_\w+|urandom|getrandom",
    "_signal": r"getsignal|strsignal|valid_signals|default_int_handler",
    "_socket": r"get\w+|[hn]to\w+|inet_\w+|if_\w+|CMSG_\w+|setdefaulttimeout",
    "_winapi": r"LCMapStringEx",
    "faulthandler": r"is_enabled",
    "resource": r"get\w+",
    "time": r"(clock_get|get|monotonic|perf|process|pthread_get|str|thread|time)\w*"
    r"|(asc|c|gm|local|mk)time|sleep|tzset",
}
FOR_IMPORTS = re.compile(
    r"[fl]?stat(vfs)?|f?pathconf|access|listdir|scandir|read(link)?|pread|lseek|close|dup|pipe2?"
    r"|_?get\w+|set_(inheritable|blocking)|listxattr|times|ttyname|register_at_fork"
    r"|open|mkdir|rmdir|remove|unlink|rename|replace|link|symlink|ch(dir|mod|own)|utime|truncate"
)
"""Further functions of `os` that stay real in an import. They read, or raise audit events."""

_KNOWN_EVENTS = re.compile(
    r"compile|exec|import|builtins\.(id|breakpoint)|(array|code|function)\.__new__"
    r"|pdb\.Pdb|sqlite3\.connect/handle|os\.f?walk|time\.sleep|socket\.get(hostname|servby\w+)"
    r"|sys\.(_\w+|\w*hook|set_asyncgen_\w+)|ctypes\.(?!dl|call_)[\w/]+"
    r"|(ftplib|gc|glob|http|imaplib|marshal|object|pathlib|pickle|poplib|shutil|smtplib|tempfile"
    r"|urllib)\..+"
)
"""Audit events of calls that do nothing real, unless they lead to a further event."""
_IMPORT_EVENTS = re.compile(
    r"ctypes\.\w+|os\.(listdir|scandir|[gl]\w+xattr)|socket\.(__new__|get\w+)"
)
_OWN_EVENTS = {
    "ctypes.call_function": "paxos_des.",
    "sqlite3.connect": "paxos_des.hosting.sqlite.databases",
}
"""Each is allowed in the modules whose names start so."""
_CACHING = ("open", "os.mkdir", "os.rename", "os.remove")
"""The events with which Python and pytest write compiled code."""
SOURCE_READERS = ("tokenize", "importlib._bootstrap_external")
"""They read lines of code for tracebacks and warnings."""
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_NAMES = {
    "open": "a real file",
    "mmap.__new__": "a real file",
    "sqlite3.connect": "SQLite without sqlite3.connect, or in a shared module's import",
    **dict.fromkeys(
        ("sqlite3.enable_load_extension", "sqlite3.load_extension"), "an extension of SQLite"
    ),
    "subprocess.Popen": "a subprocess",
    "_thread.start_new_thread": "a thread",
    "_thread.start_joinable_thread": "a thread",
    **dict.fromkeys(("ctypes.dlopen", "ctypes.dlsym"), "a C library"),
    "builtins.input": "standard input",
    **{f"socket.{name}": "a real socket" for name in ("bind", "connect", "sendto", "sendmsg")},
    "socket.__new__": "a real socket (if its module derives a class, add it to packages)",
    **{
        f"socket.{name}": "a real name server"
        for name in ("getaddrinfo", "gethostbyname", "gethostbyaddr", "getnameinfo")
    },
}
_passed: set[str] = set()
"""The known events that have occurred."""


def unknown_functions(module: str) -> list[str]:
    """Return the functions to refuse, if this is a loaded, compiled module of Python."""
    if module not in sys.stdlib_module_names or _KNOWN_MODULES.fullmatch(module):
        return []
    loader = getattr(found := sys.modules.get(module), "__loader__", None)
    if loader is not BuiltinImporter and not isinstance(loader, ExtensionFileLoader):
        return []
    known = re.compile(_KNOWN_FUNCTIONS.get(module, ""))
    return [
        name
        for name, one in vars(found).items()
        if isinstance(one, BuiltinFunctionType) and not known.fullmatch(name)
    ]


@cache
def watch_real_calls() -> None:
    """Add the audit hook. Python cannot remove it; it refuses nothing while no library runs."""
    sys.addaudithook(_audit)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _passed:
        return
    if _is_known(event):
        _passed.add(event)
    elif is_restricted():
        caller = module_of(sys._getframe(1))
        if not _is_allowed(event, arguments, caller):
            what = _NAMES.get(event, f"the real {event}")
            gap(f"{what}, {arguments[0]}" if event == "open" else what)
    elif event == "sqlite3.connect" or (event == "open" and arguments[2] & _WRITING):
        REAL_OBJECTS.will_open(arguments[0])


@cache
def _is_known(event: str) -> bool:
    module = event.partition(".")[0]
    is_users = module not in (*sys.stdlib_module_names, "cpython") and event != "open"
    return is_users or _KNOWN_EVENTS.fullmatch(event) is not None


def _is_allowed(event: str, arguments: tuple[Any, ...], caller: str) -> bool:
    if RUNNING.system is None and _is_allowed_in_import(event, arguments, caller):
        return True
    match event, arguments:
        case "os.putenv" | "os.unsetenv", (name, *_):
            SETTINGS.will_change(key := ("environ", os.fsdecode(name)))
            if RUNNING.system is not None:
                RUNNING.system.owned[OwnState].add(key, *access_to(key))
        case "sys.settrace" | "sys.setprofile", _:
            # Python removes the tracer of `Unwinding` in the name of the code that it ends.
            is_unwinding = getattr(sys.gettrace(), "__module__", "") == Unwinding.__module__
            if caller != "bdb" and not (is_of_package(caller) or is_unwinding):
                SETTINGS.will_change(event)
        case "open", (path, _, flags):  # with these names, Python looks for a SyntaxError's line
            is_source = caller in SOURCE_READERS or path in ("<unknown>", "<string>")
            is_zone = os.path.normpath(str(path)).startswith(
                zoneinfo.TZPATH
            )  # compiled code reads it
            return (is_source or is_zone) and not flags & _WRITING
        case "mmap.__new__", (number, *_):
            return bool(number == -1)
        case "builtins.input", _ if RUNNING.system:
            pass  # see `StandardInput`
        case "ctypes.dlsym", (library, _):
            return not is_c_library(library)
        case _:
            return event in _OWN_EVENTS and caller.startswith(_OWN_EVENTS[event])
    return True


def _is_allowed_in_import(event: str, arguments: tuple[Any, ...], caller: str) -> bool:
    if event == "open" and (not arguments[2] & _WRITING or arguments[0] == os.devnull):
        return True
    if event in _CACHING:
        if isinstance(arguments[0], int):
            return caller in SOURCE_READERS
        path = os.fsdecode(arguments[0])
        return "__pycache__" in path or path.startswith(sys.pycache_prefix or ())
    if event == "socket.bind":  # urllib3 tries whether there is IPv6. A path would make a file.
        return isinstance(arguments[1], tuple)
    return _IMPORT_EVENTS.fullmatch(event) is not None
