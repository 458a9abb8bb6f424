"""The module `sqlite3` in a node. Its connections are real ones that use `sqlite_interface`."""

# ruff: noqa: ANN401 - the signatures are those of `sqlite3`

import os
import re
import sqlite3
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any
from urllib.parse import quote, unquote

from paxos_des.errors import refuse
from paxos_des.hosting.gaps import gap, stand_in
from paxos_des.hosting.isolation.own_state import OwnState
from paxos_des.hosting.life import RUNNING, NodeLife, outside_node, running_system
from paxos_des.hosting.sqlite.sqlite_files import DatabaseFiles
from paxos_des.hosting.sqlite.sqlite_interface import (
    BUSY,
    CALLS,
    VFS_NAME,
    register_interface,
    wait_for_lock,
)
from paxos_des.hosting.threads.thread_functions import get_ident
from paxos_des.hosting.threads.threads import Threads

STATEMENT_CHARACTERS = 80
WAIT_S = 0.001
"""A thread that needs a connection which another is using looks again after this time."""
_PARAMETERS = (
    "timeout", "detect_types", "isolation_level", "check_same_thread", "factory",
    "cached_statements", "uri",
)  # fmt: skip
_CHANGE = re.compile(
    r"\s*(INSERT|UPDATE|DELETE|REPLACE|CREATE|DROP|ALTER|VACUUM|WITH)\b", re.IGNORECASE
)
_LEAVES_NODE = re.compile(r"file:.*[?&](vfs=|cache=shared)", re.DOTALL)
_PRAGMAS_OF_PROCESS = re.compile(r"\w+_store_directory|\w+_heap_limit|threads", re.IGNORECASE)
_LOCKED = 6


class Databases:
    """What one life of a node has of SQLite. It is put in place for each event."""

    def __init__(self, system: NodeLife) -> None:
        set_seed = outside_node(register_interface)
        self._set_seed = set_seed or gap("SQLite in a Python that hides its C functions")
        self._seeds = Random(system.entropy.getrandbits(64))  # noqa: S311 - seeded by the run
        self.files = DatabaseFiles(system)

    def show(self) -> None:
        CALLS.files, CALLS.error = self.files, None
        self._set_seed(self._seeds.randrange(1, 2**31))

    def hide(self) -> None:
        CALLS.files = CALLS.error = None
        self._set_seed(0)


def _databases() -> Databases:
    system = running_system()
    if not isinstance(system.databases, Databases):
        system.databases = Databases(system)
        system.databases.show()
    return system.databases


class _Session:
    """The state of a connection. SQLite refers to it, so it must not refer to the connection."""

    def __init__(self, *, checks_thread: bool) -> None:
        self.files = _databases().files
        self.creator = get_ident() if checks_thread else None
        self.user: int | None = None  # the thread that is inside SQLite
        self.statements: list[str] = []
        self.authorizer: Any = None  # of the library
        self.tracer: Any = None  # likewise

    def authorize(self, action: int, first: Any, second: Any, *further: Any) -> Any:
        try:
            if action == sqlite3.SQLITE_ATTACH:
                if first is None:
                    gap("ATTACH with a name that is no literal")
                _require_in_node(first)
            elif (
                action == sqlite3.SQLITE_PRAGMA and second and _PRAGMAS_OF_PROCESS.fullmatch(first)
            ):
                gap(f"PRAGMA {first}")
        except BaseException as error:  # noqa: BLE001 - `sqlite3` would drop it
            CALLS.error = error
            return sqlite3.SQLITE_DENY
        return self.authorizer(action, first, second, *further) if self.authorizer else 0

    def trace(self, statement: str) -> None:
        self.files.statements = self.statements
        if _CHANGE.match(statement):
            words = " ".join(statement[: 10 * STATEMENT_CHARACTERS].split()).removesuffix(";")
            if len(words) > STATEMENT_CHARACTERS:
                words = f"{words[: STATEMENT_CHARACTERS - 3]}..."
            if self.statements[-1:] != [words]:  # a trigger repeats its statement
                self.statements.append(words)
        if self.tracer:
            self.tracer(statement)

    def call(self, method: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        """Enter SQLite. It takes all simulated threads for one, so this keeps them apart."""
        outer_files, outer_user = CALLS.files, self.user
        if (system := RUNNING.system) is not None:
            thread, strand = get_ident(), system.owned[Threads].current
            is_tick = strand is not None and strand.name == "tick"  # only the adapter has that one
            if self.creator not in (None, thread) and not is_tick:
                message = (
                    "SQLite objects created in a thread can only be used in that same thread. "
                    f"The object was created in thread id {self.creator} and this is thread id "
                    f"{thread}."
                )
                refuse(sqlite3.ProgrammingError(message))
            if self.files is not outer_files:
                gap("a connection to SQLite that another node, or an earlier life, has made")
            while self.user not in (None, thread):
                wait_for_lock(WAIT_S)
            outer_user, self.user = self.user, thread
        CALLS.files = self.files
        try:
            return method(*arguments, **options)
        finally:
            CALLS.files, self.user = outer_files, outer_user
            if CALLS.error is not None:
                _raise_kept_error()


def _raise_kept_error() -> None:
    errors, CALLS.error = [CALLS.error], None
    raise errors.pop() from None  # type: ignore[misc] # a variable would make a cycle


def _require_in_node(name: str) -> None:
    if _LEAVES_NODE.match(unquote(name)):
        gap("a URI of SQLite with vfs or cache=shared")


@stand_in
class _Cursor(sqlite3.Cursor):
    """See `_checked`."""


@stand_in
class _Connection(sqlite3.Connection):
    _simulated: _Session

    def __init__(self, database: Any, *arguments: Any, **options: Any) -> None:
        options = dict(zip(_PARAMETERS, arguments, strict=False)) | options
        name = os.fsdecode(database)
        if "\0" in name:
            message = "embedded null byte"
            refuse(ValueError(message))
        if name.startswith("file:"):  # most builds of SQLite take it for a URI even without `uri`
            _require_in_node(name := name.partition("#")[0])
        else:
            name = f"file:{'//' * name.startswith('/')}{quote(os.fsencode(name))}"
        name += f"{'&' if '?' in name else '?'}vfs={VFS_NAME}&cache=private"
        session = self._simulated = _Session(checks_thread=options.get("check_same_thread", True))
        options |= {"uri": True, "check_same_thread": False}
        session.call(super().__init__, name, **options)
        super().set_authorizer(session.authorize)
        super().set_trace_callback(session.trace)

    def set_authorizer(self, authorizer_callback: Any) -> None:
        self._simulated.authorizer = authorizer_callback
        super().set_authorizer(self._simulated.authorize)  # statements are then prepared again

    def set_trace_callback(self, trace_callback: Any) -> None:
        self._simulated.tracer = trace_callback

    def cursor(self, factory: Any = sqlite3.Cursor) -> Any:
        return self._simulated.call(super().cursor, _with_base(factory, _Cursor))

    def execute(self, *arguments: Any) -> Any:
        return _Connection.cursor(self).execute(*arguments)

    def executemany(self, *arguments: Any) -> Any:
        return _Connection.cursor(self).executemany(*arguments)

    def executescript(self, *arguments: Any) -> Any:
        return _Connection.cursor(self).executescript(*arguments)

    def backup(
        self, target: Any, *, progress: Any = None, sleep: float = 0.25, **rest: Any
    ) -> None:
        if isinstance(target, sqlite3.Connection) and not isinstance(target, _Connection):
            gap("a backup to a database that was open before the run")

        def on_step(status: int, *pages: int) -> None:
            if progress is not None:
                progress(status, *pages)
            if status in (BUSY, _LOCKED):
                wait_for_lock(sleep)

        self._simulated.files.statements = []
        self._simulated.call(super().backup, target, progress=on_step, sleep=0, **rest)

    def __del__(self) -> None:
        session, close = vars(self).get("_simulated"), partial(sqlite3.Connection.close, self)
        if session and not (session.files.system.is_current or session.files.system.has_ended):
            session.files.dropped.append(close)  # the time of a collection must not change the run
        else:
            with suppress(sqlite3.Error):
                close()  # Python would warn


def _checked(method: Any) -> Any:
    """Return a method of a cursor or connection that passes through `_Session.call`."""

    def call(self: Any, /, *arguments: Any, **options: Any) -> Any:
        connection: Any = self.connection if isinstance(self, _Cursor) else self
        if not hasattr(connection, "_simulated"):
            return method(self, *arguments, **options)
        session = connection._simulated
        try:
            return session.call(method, self, *arguments, **options)
        finally:
            with suppress(sqlite3.ProgrammingError):  # it is closed
                if session.statements and not connection.in_transaction:
                    session.statements.clear()

    return call


for _kind, _names in (
    (_Cursor, "execute executemany executescript fetchone fetchmany fetchall close __next__"),
    (_Connection, "commit rollback close __exit__ blobopen serialize deserialize create_function"),
):
    for _name in filter(partial(hasattr, _kind), _names.split()):
        setattr(_kind, _name, _checked(getattr(_kind, _name)))
    _kind.__name__ = _kind.__qualname__ = _kind.__name__.removeprefix("_")


def _with_base(factory: Any, own: type) -> Any:
    """Return a class in which the simulated one comes between a library's and the real one."""
    if factory is own.__base__:
        return own
    if not (isinstance(factory, type) and issubclass(factory, own.__bases__)):
        return factory
    known = {} if RUNNING.system is None else RUNNING.system.own_copies
    if factory not in known and not issubclass(factory, own):
        known[factory] = type(factory)(factory.__name__, (factory, own), {})  # type: ignore[misc]
    return known.get(factory, factory)


def _connect(database: Any, *arguments: Any, **options: Any) -> Any:
    given = dict(zip(_PARAMETERS, arguments, strict=False)) | options
    factory = _with_base(given.get("factory", sqlite3.Connection), _Connection)
    return factory(database, *arguments, **options)


def _register(real: Callable[..., None], table: str, *arguments: Any) -> None:
    """Register an adapter or a converter for this life: it may be code of a hosted package."""
    _databases().files.system.owned[OwnState].add_attribute(sqlite3, table)
    real(*arguments)


def sqlite_functions() -> dict[str, Any]:
    return {
        "connect": _connect,
        "register_adapter": partial(_register, sqlite3.register_adapter, "adapters"),
        "register_converter": partial(_register, sqlite3.register_converter, "converters"),
    }
