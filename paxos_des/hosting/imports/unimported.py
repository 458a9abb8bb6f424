"""What an invariant can know about a module that its node has not imported yet.

A module that only computes gives the same values whenever it runs, so a throwaway copy shows them.
Any other module could change the node or touch real files, so the invariant has to wait.
"""

# ruff: noqa: ANN401 - arguments are passed on

import builtins
from types import CodeType, ModuleType
from typing import Any, NoReturn

from paxos_des.errors import raise_if_from_outside
from paxos_des.hosting.imports.rewriting import HELPERS
from paxos_des.node.runtime.roster import NotImportedError

_PURE_MODULES = {"__future__", "collections", "collections.abc", "enum", "math", "typing"}
_PURE_BUILTINS = {
    "__build_class__", "Exception", "bool", "bytearray", "bytes", "classmethod", "dict", "float",
    "frozendict", "frozenset", "int", "len", "list", "max", "min", "property", "range", "set",
    "staticmethod", "str", "tuple", *HELPERS,
}  # fmt: skip


def refuse_unimported(node: str, name: str) -> NoReturn:
    message = f"a check reads {name}, which {node} has not imported yet: import it in main"
    raise NotImportedError(message)


class _PureBuiltins(dict[str, Any]):
    has_refused = False  # the module may have caught the error

    def __missing__(self, name: str) -> Any:
        if name == "__import__":
            return self._import
        if name in _PURE_BUILTINS:
            return getattr(builtins, name)
        self.has_refused = True
        raise KeyError(name)

    def _import(self, name: str, _globals: Any, _locals: Any, fromlist: Any, level: int) -> Any:
        if level or name not in _PURE_MODULES:
            self.has_refused = True
            raise ImportError(name)
        return __import__(name, fromlist=fromlist)


def preview(node: str, name: str, code: CodeType | None) -> ModuleType:
    """Return a throwaway copy of a module. Reading a name that it lacks ends the check's call."""
    module = ModuleType(name)
    if code is None or not _runs_purely(code, vars(module)):
        module = ModuleType(name)
    vars(module)["__getattr__"] = lambda _: refuse_unimported(node, name)
    return module


def _runs_purely(code: CodeType, names: dict[str, Any]) -> bool:
    pure = names["__builtins__"] = _PureBuiltins()
    try:
        exec(code, names)  # noqa: S102 - this is an import
    except Exception as error:  # noqa: BLE001 - the node reports it, if it gets there
        raise_if_from_outside(error)
        return False
    pure.update(vars(builtins))  # for its functions
    return not pure.has_refused
