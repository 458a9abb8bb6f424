"""Puts switches in the place of functions. In a node, a switch calls the simulated function."""

# ruff: noqa: ANN401 - they stand for any function

import builtins
import re
import sys
import time
from collections.abc import Iterable, Sequence
from importlib import import_module
from importlib.util import find_spec
from typing import Any

from paxos_des.hosting.aliases import Alias, aliases_of
from paxos_des.hosting.class_switches import class_switch
from paxos_des.hosting.gaps import do_nothing, gap_function, is_import_restricted
from paxos_des.hosting.isolation.known_calls import unknown_functions
from paxos_des.hosting.isolation.process_settings import access_to
from paxos_des.hosting.isolation.real_objects import REAL_OBJECTS
from paxos_des.hosting.isolation.refused_methods import guard_methods
from paxos_des.hosting.life import RUNNING
from paxos_des.hosting.patches import undo_patches
from paxos_des.hosting.stand_ins.methods import METHODS

Table = dict[str, dict[str, Any]]
"""Functions, by module and name."""
Entry = tuple[dict[str, Any], str, Any]
"""The names of a module, one of them, and a value for it."""
_OF_CLOCKS_AND_CHANCE = re.compile(
    r"(time|random|uuid|sqlite3)\..+|os\.(getrandom|getpid)|select\.(select|poll)|io\.open"
    r"|ntpath\.(l?exists|is(dir|file|link))"
)
"""These are followed too. `random._urandom` is `os.urandom`."""
_OPENING_CODE = ("tokenize", "_builtin_open"), ("_io", "open")
"""With these, Python itself reads source files. They stay real."""
_OF_TERMINAL = re.compile(r"readline\.(set_\w+|get_completer|parse_and_bind|add_history)")
"""These have no effect, as nobody types. Importing their module would change the terminal."""
_get_zone, _set_zone = access_to(("environ", "TZ"))


class _Switch:
    """Stands for a function. It adds no frame: `forbidden_calls` has to see who calls."""

    is_replacement = True  # so `forbidden_calls` never puts it back in place of the function

    def __init__(self, module: str, name: str, real: Any, simulated: Any, in_imports: Any) -> None:
        self.__module__, self.__name__, self.__qualname__ = module, name, name
        self.__wrapped__, self.simulated, self.in_imports = real, simulated, in_imports

    @property
    def __call__(self) -> Any:
        if RUNNING.system is not None:
            return self.simulated
        return self.in_imports if self.in_imports and is_import_restricted() else self.__wrapped__

    def __reduce__(self) -> str:
        return self.__name__  # `copy` and `pickle` then treat it as a function


class _Followed:
    """A function that is also replaced wherever other code has stored it."""

    def __init__(self, switch: _Switch) -> None:
        self.switch = switch
        self.aliases: list[Alias] = []
        self.others = 0  # references that cannot be replaced

    def count_others(self) -> int:
        """Count them anew. A search of all objects takes long, so it waits until this changes."""
        if self.aliases:
            self.aliases = [one for one in self.aliases if one.read() is self.switch.__wrapped__]
        return sys.getrefcount(self.switch.__wrapped__) - len(self.aliases)


def names_of(module: str, wanted: Iterable[str]) -> dict[str, Any]:
    """Return the global names of a module, to which the wanted built-in ones are added."""
    names = vars(import_module(module)) if find_spec(module.partition(".")[0]) else {}
    for name in vars(builtins).keys() & wanted:
        names.setdefault(name, vars(builtins)[name])
    return names


class Functions:
    """The replaced functions. They may stay between events, where they call the real ones."""

    def __init__(self, simulated: Table, in_imports: Table, classes: Sequence[Entry]) -> None:
        self._entries: list[Entry] = []
        self._followed: dict[int, _Followed] = {}  # by the id of the real function
        self._stored: list[_Followed] = []  # those of them that have aliases
        self._clock: object = None  # the switch for `time.time`, while all are in place
        self._is_replaced = False
        self._variants: dict[tuple[int, int], _Switch] = {}  # kept, so that counts do not change
        self._classes = classes
        self.real_classes: list[Entry] = []
        self._own_zone: list[str | None] = []  # that of the process, while UTC replaces it
        self._unseen = set(sys.stdlib_module_names)
        self._modules = 0  # the size of `sys.modules` when it was looked at
        self._simulated = {module: set(functions) for module, functions in simulated.items()}
        for module, functions in simulated.items():
            names = names_of(module, functions)
            for name in filter(names.__contains__, functions):
                self._add(module, name, functions[name], in_imports.get(module, {}).get(name))
        for module in self._unseen & sys.modules.keys():
            self._refuse_unknown(module)
        for _, name, switch in self._entries:
            if _OF_CLOCKS_AND_CHANCE.fullmatch(f"{switch.__module__}.{name}"):
                self._followed[id(switch.__wrapped__)] = _Followed(switch)

    def _add(self, module: str, name: str, simulated: Any, in_imports: Any) -> None:
        names = vars(sys.modules[module])
        if isinstance(names[name], type):
            switch = class_switch(names[name], simulated)
        else:
            switch = _Switch(module, name, names[name], simulated, in_imports)
        self._variants[len(self._entries), id(switch.__wrapped__)] = switch
        self._entries.append((names, name, switch))

    def _refuse_unknown(self, module: str) -> None:
        self._unseen.remove(module)
        for name in (unknown := unknown_functions(module)):
            if name not in self._simulated.get(module, ()):
                is_ignored = _OF_TERMINAL.fullmatch(what := f"{module}.{name}")
                self._add(module, name, *[do_nothing if is_ignored else gap_function(what)] * 2)
        # A function is often in two modules, as in `os` and `posix`.
        wanted = {id(vars(sys.modules[module])[name]) for name in unknown}
        for _, _, switch in self._entries if wanted else ():
            if (key := id(switch.__wrapped__)) in wanted:
                followed = self._followed.setdefault(key, _Followed(switch))
                followed.others = (followed.others or 1) + 2  # the argument; the entry, its module

    def add_module(self, module: str) -> None:
        """Replace the unknown functions of a module that an import has just loaded."""
        guard_methods(module)
        if module in self._unseen:
            before = len(self._entries)
            self._refuse_unknown(module)
            for names, name, switch in self._entries[before:]:
                names[name] = switch

    def replace(self, *, is_for_end: bool = False) -> None:
        """Put the switches in place. For the end of a node, the searches of its run still hold."""
        # Else `forbidden_calls` may have replaced some since, or a new module have stored some.
        if time.time is self._clock and len(sys.modules) == self._modules:
            return
        if not (is_for_end and self._clock is not None and len(sys.modules) == self._modules):
            self._begin_anew()
        for followed in self._stored:
            for alias in followed.aliases:
                alias.swap(followed.switch.__wrapped__, followed.switch)
        for index, (names, name, switch) in enumerate(self._entries):
            if (found := names[name]) is switch:
                continue
            if found is switch.__wrapped__:
                names[name] = switch
            else:  # somebody's replacement
                if (key := (index, id(found))) not in self._variants:
                    parts = switch.__module__, name, found, switch.simulated, switch.in_imports
                    self._variants[key] = _Switch(*parts)
                names[name] = self._variants[key]
                self._entries[index] = names, name, names[name]
        self._clock = time.time
        self.real_classes = [(names, name, names[name]) for names, name, _ in self._classes]

    def _begin_anew(self) -> None:
        self.restore()
        self._modules = len(sys.modules)
        for module in self._unseen & sys.modules.keys():
            self._refuse_unknown(module)
        self._find_aliases()
        REAL_OBJECTS.protect()
        METHODS.replace()
        # `datetime` and `mktime` get the time zone from the C library.
        if (time.timezone or time.daylight) and hasattr(time, "tzset"):
            self._own_zone = [_get_zone()]
            _set_zone("UTC")
        self._is_replaced = True

    def _find_aliases(self) -> None:
        changed = [one for one in self._followed.values() if one.count_others() != one.others]
        if len(changed) > 1:  # a list of all objects may have gone, which hides one new reference
            changed = [*self._followed.values()]
        if changed:
            own = {(id(names), name) for names, name, _ in self._entries}
            own |= {(id(vars(import_module(module))), name) for module, name in _OPENING_CODE}
            found = aliases_of([one.switch.__wrapped__ for one in changed], own)
            for one in changed:
                one.aliases = [alias for alias in found if alias.read() is one.switch.__wrapped__]
                one.others = one.count_others()
            self._stored = [one for one in self._followed.values() if one.aliases]

    def restore(self, *, is_for_import: bool = False) -> None:
        """Put the real functions back; for an import, only those that it may call."""
        if not self._is_replaced:
            return
        self._clock, self._is_replaced = None, is_for_import
        if self._own_zone:
            _set_zone(self._own_zone.pop())
        for names, name, switch in self._entries:
            if names[name] is switch and not (is_for_import and switch.in_imports):
                names[name] = switch.__wrapped__
        for followed in self._stored:
            if not (is_for_import and followed.switch.in_imports):
                for alias in followed.aliases:
                    alias.swap(followed.switch, followed.switch.__wrapped__)
        if not is_for_import:
            undo_patches()
            REAL_OBJECTS.release()
            METHODS.release()
