"""A small model checker for TLA+. It follows a specification in which each state has at most one
next state, such as that of a trace.

It translates the part of TLA+ that our modules use to Python. The variables are in `now` and, after
the step, in `then`. As in TLC, `x' = e` sets a variable, or compares it if it has a value.
"""

import re
from collections.abc import Callable, Collection
from functools import cache
from pathlib import Path
from typing import Any

TOKEN = re.compile(
    r"(?P<skipped>\s+|\\\*.*|\(\*(?:.|\n)*?\*\)|----+(?: MODULE \w+ -+)?|====+)"
    r'|"(?:[ !#-\[\]-~]|\\["\\])*"|\w+|\|->|<<|>>|=>|==|>=|/\\|\\/|\\\w+|\.\.|\[\]|\]_|.'
)
PREFIX = {"-": (12, "(-{})"), "DOMAIN": (9, "frozenset({})"), "SUBSET": (8, "{}"), "[]": (4, "{}")}
INFIX = {
    "=>": (1, "(not {} or {})"), "/\\": (3, "({} and {})"), "\\/": (3, "({} or {})"),
    "=": (5, "equal({}, {})"), "#": (5, "(not equal({}, {}))"), ">=": (5, "({} >= {})"),
    "\\in": (5, "({} in {})"), "\\subseteq": (5, "({} <= {})"), "\\cup": (8, "({} | {})"),
    "\\cap": (8, "({} & {})"), "..": (9, "frozenset(range({}, 1 + {}))"), "+": (10, "({} + {})"),
}  # fmt: skip
"""Operators, with their precedence and their translation."""


class Function(dict[Any, Any]):
    """A function, a record or a tuple."""

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


def equal(one: object, other: object) -> bool:
    assert type(one) is type(other), f"TLC does not compare {one!r} with {other!r}"
    return one == other


def sets(state: dict[str, object], variable: str, value: object) -> bool:
    return equal(state.setdefault(variable, value), value)


def replaced(function: Function, path: list[Any], new: Callable[[Any], Any]) -> Function:
    place, *rest = path
    old = function[place]
    return Function({**function, place: replaced(old, rest, new) if rest else new(old)})


class Translator:
    """Defines the operators of some modules in `python`. Each name must be new, and known before it
    is used.
    """

    def __init__(self, folder: Path, root: str) -> None:
        self.folder = folder
        self.tokens: list[tuple[str, int]] = []  # with their columns, the next one last
        self.margin = 0  # an item of a list ends at the next token that is not further right
        self.variables: set[str] = set()
        self.operators = {"Nat": 0, "STRING": 0}  # with the number of their parameters
        self.bound: set[str] = set()  # names that have a meaning only here
        self.sources: dict[str, str] = {}
        self.python: dict[str, Any] = {
            one.__name__: one for one in (Function, equal, sets, replaced, cache)
        }
        self.read_module(root)

    def read_module(self, name: str) -> None:
        text = (self.folder / f"{name}.tla").read_text(encoding="ascii")
        found = [one for one in TOKEN.finditer(text) if not one["skipped"]]
        self.tokens = [(one[0], one.start() - text.rfind("\n", 0, one.start())) for one in found]
        self.tokens.reverse()
        while self.tokens:
            match self.take():
                case "EXTENDS":
                    names, rest = self.names(), self.tokens
                    for one in names:
                        if one != "Integers":
                            self.read_module(one)
                    self.tokens = rest
                case "CONSTANTS":
                    self.operators |= dict.fromkeys(map(self.new, self.names()), 0)
                case "VARIABLE" | "VARIABLES":
                    self.variables |= set(map(self.new, self.names()))
                case "ASSUME" | "THEOREM" as word:
                    self.define(word, [], self.expression())
                case operator:
                    self.define(operator, *self.definition(operator))

    def define(self, name: str, parameters: list[str], source: str) -> None:
        self.operators[name], self.sources[name] = len(parameters), source
        is_constant = not parameters and not self.variables and name != "ASSUME"
        function = f"(lambda {', '.join(parameters)}: {source})"
        exec(f"{name}_ = {'cache' * is_constant}{function}", self.python)  # noqa: S102

    def peek(self) -> str:
        return self.tokens[-1][0] if self.tokens and self.tokens[-1][1] > self.margin else ""

    def take(self, *expected: str) -> str:
        token, _ = self.tokens.pop()
        assert not expected or token in expected, (token, self.tokens[:-9:-1])
        return token

    def names(self) -> list[str]:
        found = [self.take()]
        while self.peek() == ",":
            self.take()
            found.append(self.take())
        return found

    def new(self, name: str) -> str:
        assert name not in self.bound | self.variables | self.operators.keys(), name
        return name

    def definition(self, name: str) -> tuple[list[str], str]:
        """Read the rest of a definition; return its parameters and its body."""
        self.new(name)
        parameters = []
        if self.take("(", "==") == "(":
            parameters = self.names()
            self.take(")")
            self.take("==")
        return [f"{one}_" for one in parameters], self.within(parameters, self.expression)

    def within(self, names: Collection[str], read: Callable[[], str]) -> str:
        """Read something in which more names have a meaning."""
        outer = self.bound
        self.bound = outer | set(map(self.new, names))
        source = read()
        self.bound = outer
        return source

    def expression(self, least: int = 0) -> str:
        left = self.junction() if self.peek() in ("/\\", "\\/") else self.operand()
        while self.peek() in INFIX and INFIX[self.peek()][0] >= least:
            operator = self.take()
            precedence, form = INFIX[operator]
            right = self.expression(precedence + 1)
            variable = re.fullmatch(r'(now|then)\["(\w+)"\]', left)
            if variable and operator == "=":
                left = f'sets({variable[1]}, "{variable[2]}", {right})'
            else:
                left = form.format(left, right)
        return left

    def junction(self) -> str:
        """Read a list of items, whose bullets are below each other."""
        (bullet, column), outer = self.tokens[-1], self.margin
        items = []
        while self.peek() == bullet and self.tokens[-1][1] == column:
            self.take()
            self.margin = column
            items.append(self.expression())
            self.margin = outer
        word = " and " if bullet == "/\\" else " or "
        return f"({word.join(items)})"

    def operand(self) -> str:
        match self.take():
            case operator if operator in PREFIX:
                precedence, form = PREFIX[operator]
                return form.format(self.expression(precedence))
            case "\\A" | "\\E" as quantifier:
                names, loops = self.bounds(":")
                word = {"\\A": "all", "\\E": "any"}[quantifier]
                return f"{word}({self.within(names, self.expression)} {loops})"
            case "IF":
                condition, _ = self.expression(), self.take("THEN")
                chosen, _ = self.expression(), self.take("ELSE")
                return f"({chosen} if {condition} else {self.expression()})"
            case "LET":
                return self.local()
            case "UNCHANGED":
                kept = re.sub(r"(\w+)_\(\)", lambda one: self.sources[one[1]], self.expression(4))
                names = re.findall(r'now\["(\w+)"\]', kept)
                return f"all(sets(then, name, now[name]) for name in {names})"
            case "{" if self.tokens[-2][0] == "\\in":
                (name,), loops = self.bounds(":")
                source = f"frozenset({name}_ {loops} if {self.within([name], self.expression)})"
                self.take("}")
            case "{":
                source = f"frozenset([{self.items('}')}])"
            case "<<":
                source = f"Function(enumerate([{self.items('>>')}], start=1))"
            case "[":
                source = self.function()
            case word:
                source = self.name(word)
        return self.applied(source)

    def bounds(self, end: str) -> tuple[list[str], str]:
        r"""Read `x, y \in S, z \in T`; return the names, and the loops over their values."""
        names: list[str] = []
        loops, separator = "", ","
        while separator == ",":
            some, _ = self.names(), self.take("\\in")
            domain, names = self.expression(), names + some
            loops += "".join(f" for {one}_ in {domain}" for one in some)
            separator = self.take(",", end)
        return names, loops

    def items(self, end: str) -> str:
        found = []
        while self.peek() != end:
            found.append(self.expression())
            if self.peek() != end:
                self.take(",")
        self.take(end)
        return ", ".join(found)

    def local(self) -> str:
        """Read the rest of LET."""
        name = self.take()
        if name == "IN":
            return self.expression()
        parameters, source = self.definition(name)
        value = f"lambda {', '.join(parameters)}: {source}" if parameters else source
        return f"(lambda {name}_: {self.within([name], self.local)})({value})"

    def function(self) -> str:
        """Read what begins with a bracket."""
        if self.tokens[-2][0] == "\\in":
            (name,), loops = self.bounds("|->")
            source = f"Function({{{name}_: {self.within([name], self.expression)}{loops}}})"
            self.take("]")
            return source
        if self.tokens[-2][0] == "|->":
            fields, separator = [], ","
            while separator == ",":
                name, _ = self.take(), self.take("|->")
                fields.append(f'"{name}": {self.expression()}')
                separator = self.take(",", "]")
            return f"Function({{{', '.join(fields)}}})"
        source = self.expression()
        if self.take("EXCEPT", "]_") == "]_":  # a temporal formula, which is only read
            return self.operand()
        self.take("!")
        path = []
        while self.take("[", "=") == "[":
            path.append(self.expression())
            self.take("]")
        new = self.expression()
        self.take("]")
        return f"replaced({source}, [{', '.join(path)}], lambda old: {new})"

    def name(self, word: str) -> str:
        if word == "@":
            return "old"
        if word[0] == '"' or word.isdecimal():
            return word
        if word in self.variables:
            return f'now["{word}"]'
        arguments = ""
        if self.peek() == "(":
            self.take()
            arguments = self.items(")")
        elif word in self.bound:
            return f"{word}_"
        assert word in self.bound or word in self.operators, word
        return f"{word}_({arguments})"

    def applied(self, source: str) -> str:
        while self.peek() in ("[", ".", "'"):
            match self.take():
                case "[":
                    source += f"[{self.expression()}]"
                    self.take("]")
                case ".":
                    source += f'["{self.take()}"]'
                case _:
                    source = source.replace("now", "then")
        return source


def refused_event(folder: Path) -> dict[str, Any] | None:
    """Return the event at which TLC stops, or None if it accepts the trace."""
    settings = (folder / "Trace.cfg").read_text(encoding="ascii")
    translator = Translator(folder, "Trace")
    python = translator.python
    for constant, operator in re.findall(r"(\w+) <- (\w+)", settings):
        python[f"{constant}_"] = python[f"{operator}_"]
    now: dict[str, Any] = {}
    python["now"] = now
    assert python["ASSUME_"]()
    assert python["TraceInit_"]()
    while True:
        then = python["then"] = {}
        if not python["Agreement_"]() or not python["TraceNext_"]():
            return dict(now["next"])
        assert then.keys() == translator.variables
        if then == now:
            return None
        now = python["now"] = then
