"""Code, scenario and seed determine a run. Observing it does not, and neither does its process."""

import ast
import json
import os
import subprocess
import sys

import pytest
from drawn_programs import drawn_program
from shell import ROOT
from sizes import in_parts, sized

from paxos_des import Scenario, simulate
from paxos_des.sweep import sweep

pytestmark = [pytest.mark.filterwarnings("ignore"), pytest.mark.usefixtures("restored_import_path")]

OBSERVATIONS = {
    "print": "print(self.name, self.now)",
    "logging": "__import__('logging').getLogger('node').warning('at %s', self.now)",
    "time": "print(self.env.now, self.env.peek())",
}
INVARIANT = """
def passes(nodes):
    import random
    import numpy
    for node in random.sample(nodes, len(nodes)):
        assert node.env.now + numpy.random.rand() >= 0

for kind in [{classes}]:
    kind.invariants = (*kind.invariants, passes)
"""
FAULTS = [
    {"at": "350ms", "pause": "node-0", "duration": "250ms"},
    {"at": "900ms", "crash": "node-1", "duration": "100ms"},
]
GENERATED = [
    {"nodes": 2, "requests": 0, "stop_when": "horizon", "horizon": "20s", "delay": "100ms"} | more
    for more in (
        {},
        {"faults": FAULTS, "fsync": "1ms", "clocks": [{"node": "node-0", "rate": 1.1}]},
        {"nemesis": {"kinds": "all", "every": "300ms", "until": "3s"}, "delay": "exponential 50ms"},
    )
]
EXAMPLES = {
    "simpy_paxos.py": {"acceptor": "Acceptor", "leader": "Leader"},
    "raft/raft.py": {"node": "Raft"},
    "primary_backup.py": {"node": "Register"},
}


def with_statement(source, statement, classes):
    """Put a statement at the start of each method of the classes, and after each of their waits."""

    class Inserter(ast.NodeTransformer):
        def visit_Expr(self, node):
            is_wait = isinstance(node.value, ast.Yield)
            return [node, *ast.parse(statement).body] if is_wait else node

    tree = ast.parse(source)
    for kind in tree.body:
        for method in kind.body if getattr(kind, "name", None) in classes else ():
            if isinstance(method, ast.FunctionDef) and method.args.args[0].arg == "self":
                Inserter().visit(method).body[:0] = ast.parse(statement).body
    return ast.unparse(tree)


def variants(source, classes):
    """Yield a protocol's source with each way of observing it."""
    for name, statement in OBSERVATIONS.items():
        yield name, with_statement(source, statement, classes)
    yield "invariant", source + INVARIANT.format(classes=", ".join(classes))


def protocol_of(file, source, groups):
    file.write_text(source, encoding="utf-8")
    return ",".join(f"{group}={file}:{kind}" for group, kind in groups.items())


def outcome(scenario, seed, **options):
    run = simulate(scenario, seed=seed, stop_at=(), **options)
    return [run.verdict, run.digest]


def cases(folder, programs):
    """Yield the source, groups, scenario and seed of each run."""
    for seed in programs:
        groups, source = {"node": "Member"}, drawn_program(seed)
        protocol = protocol_of(folder / f"drawn_{seed}.py", source, groups)
        yield source, groups, Scenario(protocol=protocol, **GENERATED[seed // 3 % 3]), seed
    for number, (file, groups) in enumerate(EXAMPLES.items() if 0 in programs else ()):
        source = (ROOT / "experiments" / file).read_text(encoding="utf-8")
        protocol = protocol_of(folder / f"example_{number}.py", source, groups)
        yield source, groups, Scenario.named("own").replace(protocol=protocol, requests=8), number


@in_parts(ci=1, quality=36, full=1_800)
def test_observing_a_run_does_not_change_it(seeds, tmp_path):
    for source, groups, scenario, seed in cases(tmp_path, seeds):
        expected = outcome(scenario, seed)

        assert simulate(scenario, seed=seed, checks=()).first_violation is None
        assert outcome(scenario, seed, record="trace") == expected
        assert outcome(scenario, seed, record="nothing")[0] == expected[0]
        for name, observed in variants(source, groups.values()):
            file = tmp_path / f"{name}_{len(source)}_{seed}.py"
            variant = scenario.replace(protocol=protocol_of(file, observed, groups))
            assert outcome(variant, seed) == expected, file


WITH_RUN = """
from paxos_des import Node

class Member(Node):
    def process(self, value):
        self.learned(0, value)
{}
"""
USES_OF_RUN = {
    "started": """
    def on_start(self):
        self.begin()
    def begin(self):
        self.start_process(self.run())
    def run(self):
        yield self.sleep(1)
        self.process(1)
    """,
    "dispatched": """
    def on_start(self):
        getattr(self, "be" + "gin")()
    def begin(self):
        self.value = 1
        self.start_process(self.run())
    def run(self):
        yield self.sleep(1)
        self.process(self.value)
    """,
    "constructed": """
    def __init__(self):
        self.start_process(self.run())
    def run(self):
        yield self.sleep(1)
        self.process(1)
    """,
    "helper": """
    def on_start(self):
        self.run(1)
    def run(self, value):
        self.process(value)
    """,
    "reentered": """
    def run(self):
        yield self.sleep(1)
        self.process(1)
        yield from self.again()
    def again(self):
        yield from self.run()
    """,
}


@pytest.mark.parametrize("use", USES_OF_RUN)
def test_observing_does_not_decide_whether_run_is_the_main_process(use, tmp_path):
    source, outcomes = WITH_RUN.format(USES_OF_RUN[use]), []
    for name, text in (("plain", source), *variants(source, ["Member"])):
        scenario = Scenario(protocol=protocol_of(tmp_path / f"{name}.py", text, {"node": "Member"}))
        outcomes.append(outcome(scenario, 0))

    assert outcomes == outcomes[:1] * len(outcomes)
    assert outcomes[0][0] == "ok"


FRESH = """
import json, sys
from paxos_des import Scenario, simulate
for keys, seed in json.load(sys.stdin):
    run = simulate(Scenario(**keys), seed=seed, stop_at=())
    print(json.dumps([run.verdict, run.digest]))
"""


def test_a_run_is_the_same_after_other_runs_and_in_other_processes(tmp_path):
    runs = [(scenario, seed) for *_, scenario, seed in cases(tmp_path, range(sized(ci=9, full=90)))]
    expected = [outcome(*run) for run in runs]

    fresh = subprocess.check_output(
        [sys.executable, "-W", "ignore", "-c", FRESH],
        input=json.dumps([(scenario.to_dict(), seed) for scenario, seed in reversed(runs)]),
        env=os.environ | {"PYTHONHASHSEED": "4711"},
        text=True,
    )

    assert [outcome(*run) for run in reversed(runs)] == expected[::-1]
    assert list(map(json.loads, fresh.splitlines())) == expected[::-1]
    assert {verdict for verdict, _ in expected} >= {"ok", "violated"}


@pytest.mark.unbudgeted("main use")
def test_a_run_is_the_same_in_a_worker(tmp_path):
    def digest(run):
        return int(simulate(run.scenario, seed=run.seed, stop_at=()).digest[:12], 16)

    for *_, scenario, _ in cases(tmp_path, [0]):
        if not scenario.requests:
            continue  # a violated run gets no metrics
        alone, shared = (
            sweep({}, scenario, replications=4, metrics={"digest": digest}, jobs=jobs)
            for jobs in (1, 2)
        )
        assert alone["digest"].nunique() > 1
        assert shared[["verdict", "digest"]].equals(alone[["verdict", "digest"]])
