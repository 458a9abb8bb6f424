"""Lists the mechanical mistakes that can be planted in a correct protocol, and plants them.

A mistake replaces one expression or statement in a method of the protocol's class. The rules know
nothing about consensus, so some mistakes are harmless.
"""

import ast
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import NamedTuple

EXPERIMENTS = Path(__file__).parent.parent


class Protocol(NamedTuple):
    """A correct protocol: a class in a file that imports no other file of the experiments."""

    file: Path
    class_name: str


PROTOCOLS = {
    "raft": Protocol(EXPERIMENTS / "raft/raft.py", "Raft"),
    "viewstamped": Protocol(EXPERIMENTS / "viewstamped/vr.py", "Replica"),
    "epaxos": Protocol(EXPERIMENTS / "epaxos/epaxos.py", "EPaxos"),
    "processes": Protocol(EXPERIMENTS / "planted/processes.py", "ProcessPaxos"),
}
CONSTRUCTORS = ("__init__", "on_start")
"""These keep their assignments: without one, a node only raises an AttributeError."""
OTHER_COMPARISON: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
    ast.Eq: ast.GtE,
}

Edit = tuple[ast.expr | ast.stmt, str]
"""A part of the source, and the text that replaces it."""


@dataclass(frozen=True)
class Mistake:
    """One edit of a protocol. Its name changes only if its method does."""

    protocol: str
    name: str
    line: int
    old: str
    new: str
    source: str  # of the whole file, with the mistake

    @property
    def method(self) -> str:
        return self.name.split(".")[1]

    def __str__(self) -> str:
        return f"{self.name}, line {self.line}: `{self.old}` becomes `{self.new}`"

    def write(self, folder: Path) -> str:
        """Save the protocol with this mistake, and return its name for `--protocol`."""
        file = folder / f"{self.name.replace('.', '_')}.py"
        file.write_text(self.source, encoding="utf-8")
        return f"{file}:{PROTOCOLS[self.protocol].class_name}"


def mistakes_of(protocol: str) -> list[Mistake]:
    """Return all mistakes of a protocol, method by method."""
    file, class_name = PROTOCOLS[protocol]
    source = file.read_text(encoding="utf-8")
    mistakes = []
    for method in _methods(source, class_name):
        for number, (node, new) in enumerate(edits_of(method), 1):
            name = f"{protocol}.{method.name}.{number}"
            planted = replaced(source, node, new)
            mistakes.append(Mistake(protocol, name, node.lineno, ast.unparse(node), new, planted))
    return mistakes


def sample_of(protocol: str, seed: int, size: int) -> list[Mistake]:
    """Draw some mistakes of a protocol. A larger sample of the same seed begins with them."""
    mistakes = mistakes_of(protocol)
    Random(f"{protocol}/{seed}").shuffle(mistakes)  # noqa: S311 - a sample, and no secret
    return mistakes[:size]


def replaced(source: str, node: ast.expr | ast.stmt, new: str) -> str:
    """Return the source with another text for a node. All other lines keep their numbers."""
    assert node.end_lineno is not None, ast.dump(node)
    lines = source.encode().split(b"\n")  # the columns of a node count bytes
    first, last = node.lineno - 1, node.end_lineno - 1
    padding = "\n" * (last - first)
    text = f"({new}{padding})" if isinstance(node, ast.expr) else new + padding
    before, after = lines[first][: node.col_offset], lines[last][node.end_col_offset :]
    lines[first : last + 1] = [before + text.encode() + after]
    return b"\n".join(lines).decode()


def edits_of(method: ast.FunctionDef) -> list[Edit]:
    """Return the edits of a method in the order of its text."""
    edits: list[Edit] = []
    unreached: set[ast.AST] = set()
    for node in ast.walk(method):
        if isinstance(node, ast.If) and ast.unparse(node.test) == "not self.peers":
            unreached.update(ast.walk(node))  # no search has a cluster of one node
        if node in unreached:
            continue
        edits += _wrong_conditions(node)
        edits += _wrong_calls(node, is_constructor=method.name in CONSTRUCTORS)
        if isinstance(node, ast.stmt) and _may_be_left_out(node, method):
            edits.append((node, "pass"))
    return sorted(edits, key=lambda edit: (edit[0].lineno, edit[0].col_offset))


def _methods(source: str, class_name: str) -> list[ast.FunctionDef]:
    classes = {node.name: node for node in ast.parse(source).body if isinstance(node, ast.ClassDef)}
    return [node for node in classes[class_name].body if isinstance(node, ast.FunctionDef)]


def _wrong_conditions(node: ast.AST) -> Iterator[Edit]:
    """Yield a comparison that is off by one, and conditions without a part or without effect."""
    match node:
        case ast.Compare(comparators=[ast.Constant(str())]):
            pass  # nobody compares the name of a role by order
        case ast.Compare(left, [operator], right) if type(operator) in OTHER_COMPARISON:
            yield node, ast.unparse(ast.Compare(left, [OTHER_COMPARISON[type(operator)]()], right))
        case ast.BoolOp(connective, parts):
            for left_out in parts:
                rest = [part for part in parts if part is not left_out]
                yield node, ast.unparse(ast.BoolOp(connective, rest) if rest[1:] else rest[0])
        case ast.If(test=condition) | ast.match_case(guard=ast.expr() as condition):
            yield condition, "True"
            yield condition, "False"


def _wrong_calls(node: ast.AST, *, is_constructor: bool) -> Iterator[Edit]:
    """Yield one argument for `max` or `min`, and an empty start for state that is on disk."""
    if not isinstance(node, ast.Call):
        return
    match ast.unparse(node.func), node.args:
        case "max" | "min", [first, second]:
            yield node, ast.unparse(first)
            yield node, ast.unparse(second)
        case "self.storage.get", [_, *default] if is_constructor:
            yield node, ast.unparse(default[0]) if default else "None"
        case "self.storage.map", _:
            yield node, "{}"
        case "self.storage.log", _:
            yield node, "[]"


def _may_be_left_out(statement: ast.stmt, method: ast.FunctionDef) -> bool:
    """Return whether a statement calls something, waits, or changes the state of the node."""
    match statement:
        case ast.Expr(ast.Call() | ast.Yield() | ast.YieldFrom()):
            return True
        case ast.Assign(targets) | ast.Delete(targets):
            changed = [ast.unparse(target) for target in targets]
        case ast.AugAssign(target):
            changed = [ast.unparse(target)]
        case _:
            return False
    return method.name not in CONSTRUCTORS and any("self." in text for text in changed)
