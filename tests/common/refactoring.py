"""Rewrites the source of a protocol or a model, without changing what it does."""

import ast
import sys
from importlib import import_module
from itertools import count

WORDS = (
    "eventually", "must_reach", "nodes_needed", "reached", "chance", "wall_clock", "now", "run",
    "on_request", "receive", "sleep", "wake_loop", "UNKNOWN",
)  # fmt: skip
"""Names that unrelated code may use. Those that make a process serve clients are reserved."""
IMPORTS = (
    "import paxos_des",
    "from paxos_des import UNKNOWN as NOT_USED",
    "from paxos_des import Request as NotUsed",
    "from paxos_des.node import wake_loop",
)
_HEAD = """
import enum, types, {other}
Word = enum.Enum("Word", {words})
FIELDS = types.SimpleNamespace(**dict.fromkeys({words}))
"""
_UNRELATED = (
    "class Plain:" + "".join(f"\n def {word}(self): pass" for word in WORDS),
    "class Lazy:" + "".join(f"\n def {word}(self): yield" for word in WORDS),
)
_USES = ("Word.{}", "FIELDS.{}", "[Plain()][0].{}()", "list([Lazy()][0].{}())")
_NUMBERS = count()


def refactored(path, random, folder):
    """Return the module of a file, after a drawn refactoring. Without `random`, it is unchanged."""
    name = f"spelled_{next(_NUMBERS)}"
    tree, other = ast.parse(path.read_text(encoding="utf-8")), ast.parse(f"import {name} as home")
    if random is not None:
        _Refactoring(tree, other, f"{name}_other", random).apply()
    for file, module in ((name, tree), (f"{name}_other", other)):
        (folder / f"{file}.py").write_text(ast.unparse(ast.fix_missing_locations(module)))
    sys.path.insert(0, str(folder))
    sys.path_importer_cache.pop(str(folder), None)
    try:
        return import_module(name)
    finally:
        sys.path.remove(str(folder))


class _Refactoring:
    """A function that has moved keeps its name, which a process has in the trace."""

    def __init__(self, tree, other, other_name, random):
        self.tree, self.other, self.other_name, self.random = tree, other, other_name, random
        self.globals = {"Word", "FIELDS", "Plain", "Lazy"}
        for statement in tree.body:
            is_definition = isinstance(statement, ast.FunctionDef | ast.ClassDef)
            self.globals |= {statement.name} if is_definition else _bound_in(statement)

    def apply(self):
        functions = []
        for statement in self.tree.body:
            members = statement.body if isinstance(statement, ast.ClassDef) else [statement]
            functions += filter(_can_move, members)
        share = self.random.choice((0.5, 1))
        for function in functions:
            if self.random.random() < share:
                words = self.random.sample(WORDS, self.random.choice((1, len(WORDS))))
                use = self.random.choice(_USES)
                function.body[:0] = [_parsed(use.format(word)) for word in words]
            if self.random.random() < share:
                self.random.choice((self._to_function, self._to_object, self._to_module))(function)
        head = _HEAD.format(other=self.other_name, words=WORDS) + "\n".join((*_UNRELATED, ""))
        head += "\n".join(self.random.sample(IMPORTS, self.random.randint(0, len(IMPORTS))))
        self.tree.body[:0] = ast.parse(head).body

    def _to_function(self, function):
        name = f"moved_{next(_NUMBERS)}"
        self.tree.body += _renamed(_take_body(function, name + "({})"), name)

    def _to_module(self, function):
        name = f"moved_{next(_NUMBERS)}"
        moved = _take_body(function, f"{self.other_name}.{name}({{}})")
        moved = _Qualifier(self.globals - _bound_in(moved)).visit(moved)
        self.other.body += _renamed(moved, name)

    def _to_object(self, function):
        name, first = f"Helper{next(_NUMBERS)}", function.args.args[0].arg
        helper = _parsed(f"class {name}:\n def __init__(self, owner): self.owner = owner")
        method = function.name.strip("_")
        moved = _take_body(function, f"{name}({first}).{method}({{}})", skipped=1)
        moved.name = method
        moved.args.args[0].arg = "helper"
        moved.body.insert(0, _parsed(f"{first} = helper.owner"))
        helper.body.append(moved)
        self.tree.body.append(helper)


class _Qualifier(ast.NodeTransformer):
    def __init__(self, names):
        self.names = names

    def visit_Name(self, node):
        return _parsed(f"home.{node.id}").value if node.id in self.names else node


def _can_move(node):
    if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        return False
    is_plain = node.args.args and not (node.args.vararg or node.args.kwarg or node.args.kwonlyargs)
    return is_plain and "super()" not in ast.unparse(node)


def _take_body(function, call, skipped=0):
    """Return a new function with the body of this one, which makes a call instead."""
    names = [one.arg for one in function.args.args]
    prefix = "async " if isinstance(function, ast.AsyncFunctionDef) else ""
    moved = _parsed(f"{prefix}def {function.name}({', '.join(names)}): pass")
    call = call.format(", ".join(names[skipped:]))
    moved.body, function.body = function.body, [_parsed(f"return {prefix and 'await '}{call}")]
    return moved


def _renamed(function, name):
    """Return statements that define a function under another name, but keep its `__name__`."""
    function.name, old = name, function.name
    return [function, _parsed(f"{name}.__name__ = {old!r}")]


def _bound_in(tree):
    names = set()
    for node in ast.walk(tree):
        match node:
            case ast.Name(name, ast.Store()) | ast.arg(name) | ast.MatchAs(name=str(name)):
                names.add(name)
            case ast.alias(name, alias):
                names.add(alias or name)
    return names


def _parsed(source):
    return ast.parse(source).body[0]
