"""An independent record of a run: a copy of a protocol in which each statement reports itself.

It uses no tracer and no snapshots, and shares no code with the explanations.
"""

import ast
from collections import Counter
from dataclasses import dataclass, field
from functools import partial

from paxos_des import Scenario, simulate

SIMPLE = (ast.Assign, ast.AugAssign, ast.Expr, ast.Return, ast.Delete, ast.Assert, ast.Raise)


@dataclass
class Executed:
    line: int
    before: dict
    outcome: bool | None = None
    reads: set = field(default_factory=set)  # of texts such as "self.a = 1"
    after: dict | None = None


@dataclass
class DiaryStep:
    node: str
    at_us: int
    message: object
    is_restart: bool
    before: dict
    lines: list = field(default_factory=list)
    after: dict | None = None


def spelled(value):
    if hasattr(value, "_fields"):
        fields = (f"{name}={spelled(getattr(value, name))}" for name in value._fields)
        return f"{type(value).__name__}({', '.join(fields)})"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{spelled(k)}: {spelled(v)}" for k, v in value.items()) + "}"
    if isinstance(value, set):
        return "{" + ", ".join(sorted(map(spelled, value))) + "}" if value else "set()"
    if isinstance(value, list):
        return f"[{', '.join(map(spelled, value))}]"
    if isinstance(value, tuple):
        return f"({', '.join(map(spelled, value))}{',' * (len(value) == 1)})"
    return repr(value)


class Diary:
    """Runs the class `name` of some source. `watched` names the attributes that it notes."""

    def __init__(self, source, name, watched=()):
        self.steps, self._watched, self._last, self._machine = [], watched, {}, None
        tree = ast.fix_missing_locations(_Reporting().visit(ast.parse(source)))
        names = {"__name__": __name__, "DIARY": self}
        exec(compile(tree, "<diary>", "exec"), names)  # noqa: S102 - the test's own source
        self._kind = names[name]

    def run(self, seed, **keys):
        def watch(cluster):
            for machine in cluster.machines.values():
                machine.watch_inputs(partial(self._on_input, machine))

        run = simulate(Scenario(protocol=self._kind, **keys), seed=seed, checks=(), extend=watch)
        self._end_step()
        return run

    def _state(self):
        values = vars(self._node)
        return {name: spelled(values[name]) for name in self._watched if name in values}

    def _end_step(self):
        if self.steps and self.steps[-1].after is None:
            self.steps[-1].after = self._state()

    def _on_input(self, machine, item):
        self._end_step()
        if "check_invariants" not in repr(getattr(item, "func", "")):
            self._node = machine.node
            is_restart = getattr(item, "keywords", {}).get("is_restart", False)
            message = getattr(item, "message", None)
            step = DiaryStep(machine.name, machine.env.now, message, is_restart, self._state())
            self.steps.append(step)

    def begin(self, line):
        self._last[line] = Executed(line, self._state())
        self.steps[-1].lines.append(self._last[line])
        return self._last[line]

    def end(self, line):
        self._last[line].after = self._state()

    def decide(self, executed, value):
        executed.outcome = bool(value)
        return executed.outcome

    def read(self, line, text, value):
        if self._watched and line in self._last:
            self._last[line].reads.add(f"{text} = {spelled(value)}")
        return value


def _call(method, *arguments):
    given = [one if isinstance(one, ast.AST) else ast.Constant(one) for one in arguments]
    return ast.Call(ast.Attribute(ast.Name("DIARY", ast.Load()), method, ast.Load()), given, [])


class _Reporting(ast.NodeTransformer):
    """Rewrites all functions."""

    def __init__(self):
        self._inside, self._line = Counter(), 0

    def visit(self, node):
        is_active = self._inside[ast.FunctionDef]
        if isinstance(node, ast.FunctionDef) and ast.unparse(node.args).startswith("nodes"):
            return node  # an invariant
        if isinstance(node, ast.pattern):
            self._line = node.lineno  # its guard follows
            return node
        if isinstance(node, ast.stmt):
            self._line = node.lineno
        line, text = self._line, ast.unparse(node) if isinstance(node, ast.expr) else ""
        self._inside[type(node)] += 1
        self.generic_visit(node)
        self._inside[type(node)] -= 1
        if not is_active or _is_docstring(node):
            return node
        if isinstance(node, ast.If | ast.While) and not isinstance(node.test, ast.Constant):
            node.test = _call("decide", _call("begin", line), node.test)
        elif isinstance(node, SIMPLE):
            return [ast.Expr(_call("begin", line)), node, ast.Expr(_call("end", line))]
        elif _is_read(node):
            return _call("read", line, text, node)
        return node


def _is_docstring(node):
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def _is_read(node):
    if isinstance(node, ast.Name | ast.Attribute | ast.Subscript):
        return isinstance(node.ctx, ast.Load) and getattr(node, "id", "") != "super"
    return isinstance(node, ast.Call)
