"""A protocol gets the same verdict in any ordinary Python style."""

import sys
import warnings
from functools import partial
from itertools import count, product
from random import Random
from types import ModuleType

import pytest
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.cli.main import main
from paxos_des.errors import InputError
from paxos_des.search import explore, fuzz, replay_failure

PRELUDE = """
from dataclasses import dataclass, field
from functools import partial, singledispatchmethod, wraps
from paxos_des import Node, Request
from paxos_des.paxos import Leader, Reply, messages

def bare(function):
    def wrapper(*arguments, **options):
        return function(*arguments, **options)
    return wrapper

class Decorator:
    def __init__(self, function): self.function = function
    def __call__(self, *arguments): return self.function(*arguments)
    def __get__(self, node, kind): return self if node is None else partial(self.function, node)

def wrapped(function):
    return wraps(function)(bare(function))

def intact(nodes):
    assert not any(node.is_broken for node in nodes)

def with_default(nodes, keys=("x",), *, limit=0):
    for key in keys:
        assert sum(node.is_broken for node in nodes) <= limit

def with_table(nodes, limits={"x": 0}):
    assert limits.setdefault("run", nodes[0].host.roster) is nodes[0].host.roster
    assert sum(node.is_broken for node in nodes) <= limits["x"]

def with_memory(nodes, memory=None):
    memory["calls"] = memory.get("calls", 0) + 1
    intact(nodes)

def constant(state, operation):
    return state, 7

class OWN:
    env = 1

class Logic(Node):
    is_broken = False

    def serve(self, request):
        self.is_broken = BUG
        self.reply(request, 7 + BUG)
"""
HANDLERS = [
    "def on_request(self, request): self.serve(request)",
    "@bare\n def on_request(self, request): self.serve(request)",
    "@wrapped\n def on_request(self, request): self.serve(request)",
    """def on_start(self): self.start_process(self.loop())
 def loop(self):
  while True: self.handle((yield self.receive())[1])
 @singledispatchmethod
 def handle(self, message): pass
 @handle.register
 def _(self, message: Request): self.serve(message)
 @handle.register
 def _(self, message: int): pass""",
]
PLACES = [
    "class Member(Base): {name} = {value}",
    "class Checks: {name} = {value}\nclass Member(Checks, Base): pass",
    "class Checks: {name} = {value}\nclass Member(Base, Checks): pass",
    "class Member(Base):\n def __init__(self): self.{name} = {value}",
    "class Member(Base):\n def on_start(self): super().on_start(); self.{name} = {value}",
    "@dataclass\nclass Member(Base): {name}: object = field(default_factory=lambda: {value})",
    "@dataclass\nclass Member(Base):\n def __post_init__(self): self.{name} = {value}",
]
FUNCTIONS = {
    "invariants": ["intact", "with_default", "with_table", "with_memory"],
    "eventually": ["intact", "with_default", "with_memory"],
    "model": ["constant"],
}
DECORATORS = ["{}", "bare({})", "wrapped({})"]
SMALL = {"nodes": 2, "clients": 1, "requests": 1, "liveness_deadline": "1s"}
_NUMBERS = count()


@pytest.fixture
def define(monkeypatch):
    """A function that returns the class `Member` of some source."""

    def member(source, *, has_bug=True, handler=HANDLERS[0]):
        module = ModuleType(f"styles_{next(_NUMBERS)}")
        monkeypatch.setitem(sys.modules, module.__name__, module)
        code = f"BUG = {has_bug}\n{PRELUDE}\nclass Base(Logic):\n {handler}\n{source}"
        exec(code, vars(module))  # noqa: S102 - our own code
        return module.Member

    return member


def run_of(kind, **keys):
    return simulate(Scenario(protocol=kind, **SMALL), **keys)


def in_init(*lines):
    return "class Member(Base):\n def __init__(self):\n  " + "\n  ".join(lines)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(("place", "name"), [*product(range(len(PLACES))[::-1], FUNCTIONS)])
def test_a_check_finds_the_bug_and_passes_the_fix_in_any_style(define, name, place):
    styles = [*product(HANDLERS, FUNCTIONS[name], DECORATORS)]
    Random(f"{name}{place}").shuffle(styles)  # noqa: S311 - it is seeded
    for handler, function, decorator in styles[: sized(ci=3, full=len(styles))]:
        value = decorator.format(function)
        source = PLACES[place].format(name=name, value=value if name == "model" else f"[{value}]")
        for has_bug, verdict in ((True, "violated"), (False, "ok")):
            run = run_of(define(source, has_bug=has_bug, handler=handler))
            assert run.verdict == verdict, (handler, source, str(run))


@pytest.mark.parametrize(
    "lines",
    [
        ["self.invariants = []", "self.invariants.append(intact)"],
        ["self.invariants = [*self.invariants, intact]"],
        ["self.eventually = [*self.eventually, intact]"],
        ["self.invariants += (intact,)"],
        ["self.invariants = [lambda nodes: intact([self])]"],
    ],
)
def test_a_node_can_build_its_list_of_checks(define, lines):
    assert run_of(define(in_init(*lines))).verdict == "violated"
    assert run_of(define(in_init(*lines), has_bug=False)).ok


BOUND = """class Member(Base):
 def on_start(self):
  self.storage["life"] = self.life = self.storage.get("life", 5) + (-1 if BUG else 1)
  self.invariants = [self.check]
 def check(self, nodes, seen):
  assert any(node is self for node in nodes)
  assert self.life >= seen.setdefault("first", self.life), "went back"
"""


def test_a_bound_invariant_follows_its_node_through_a_crash(define):
    faults = [{"at": "100ms", "crash": "node-0"}, {"at": "500ms", "restart": "node-0"}]
    keys = {"faults": faults, "stop_when": "horizon", "horizon": "3s"}

    assert run_of(define(BOUND, has_bug=False), **keys).ok
    violation = run_of(define(BOUND), **keys).first_violation
    assert "went back" in violation.message
    assert violation.time_us == 500_000


TWO_MIXINS = "class A: invariants = [with_memory]\nclass B: invariants = [intact]\n"
LATE = "class Member(Base):\n def serve(self, r): super().serve(r); self.{} = {}"
OVERRIDES = "class A: {0} = {1}\nclass B(Base): {0} = {2}\nclass Member(A, B): pass"
REFUSED = [
    (LATE.format("invariants", "[intact]"), "set it in __init__ or on_start"),
    (TWO_MIXINS + "class Member(Base, A, B): pass", "A.invariants hides B.invariants"),
    (in_init("self.invariants = intact"), "a list of functions"),
    (in_init("self.invariants = [partial(intact)]"), "a list of functions"),
    (in_init("self.invariants = iter([intact])"), "a list of functions"),
    (OVERRIDES.format("invariants", "[lambda nodes: None]", "[intact]"), "set invariants in"),
    ("class A: invariants = property(lambda _: [intact])\nclass Member(Base, A): pass", "a list"),
    ("class A:\n def invariants(self): pass\nclass Member(Base, A): pass", "a list"),
    ("class Member(Base): eventually = property(lambda self: [intact])", "a list"),
    (LATE.format("model", "constant"), "too late"),
    (LATE.format("eventually", "[intact]"), "too late"),
    (in_init("self.eventually = [lambda nodes: intact([self])]"), "closures"),
    (in_init("self.model = lambda size: size"), "rename"),
    (in_init("self.must_reach = ['x']"), "a list in the class"),
    (in_init("self.model = constant", "self.operations = ['x']"), "self.operations"),
    (OVERRIDES.format("eventually", "[lambda nodes: None]", "[intact]"), "A.eventually hides B"),
    (OVERRIDES.format("model", "lambda state, _: (state, 8)", "constant"), "A.model hides B"),
]


@pytest.mark.parametrize(("source", "reason"), REFUSED, ids=range(len(REFUSED)))
def test_a_check_that_cannot_be_evaluated_is_refused(define, source, reason):
    with pytest.raises(InputError, match=reason):
        run_of(define(source, has_bug=False))


@pytest.mark.parametrize(("source", "reason"), REFUSED[:3], ids=range(3))
def test_searches_refuse_it_too_but_another_check_still_runs(define, source, reason):
    scenario = Scenario(protocol=define(source, has_bug=False), **SMALL)

    for search in (explore, partial(fuzz, seeds=range(2), jobs=1)):
        with pytest.raises(InputError, match=reason):
            search(scenario)
    assert simulate(scenario, checks=["no-exceptions"]).ok


@pytest.mark.parametrize("name", ["invariants", "eventually", "must_reach", "model"])
@pytest.mark.parametrize("data", ["5", "{1: 2}", "[1]"])
def test_data_in_the_attribute_of_a_check_is_left_alone(define, name, data):
    assert run_of(define(in_init(f"self.{name} = {data}"), has_bug=False)).ok


def test_a_mixin_after_node_gives_its_operations(define):
    source = "class A: model, operations = constant, ['mine']\nclass Member(Base, A): pass"

    run = run_of(define(source, has_bug=False))

    assert "mine" in str(run.client_history)


MENTIONS = [
    "len(self.NAME)",
    "f'{self.NAME!r}' if self.NAME else intact in self.NAME",
    "[f.__name__ for f in self.NAME]",
    "', '.join(f.__name__ for f in self.NAME)",
    "[f([]) for f in self.NAME]",
]


@pytest.mark.parametrize("mention", MENTIONS, ids=range(len(MENTIONS)))
def test_a_check_that_the_node_uses_itself_is_evaluated(define, mention):
    on_instance = in_init("self.NAME = [intact]", mention)
    in_class = in_init(mention) + "\n NAME = [intact]"

    for source, name in product((on_instance, in_class), ("invariants", "eventually")):
        for has_bug, verdict in ((True, "violated"), (False, "ok")):
            assert run_of(define(source.replace("NAME", name), has_bug=has_bug)).verdict == verdict


def test_each_run_gets_its_own_copy_of_a_default_dict(define):
    kind = define("class Member(Base): invariants = [with_table]", has_bug=False)

    assert [run_of(kind).verdict for _ in range(2)] == ["ok", "ok"]


def test_checks_from_one_factory_are_not_taken_for_the_same_check(define):
    factory = "def holds(check): return lambda nodes: check(nodes)\n"
    conditions = in_init("self.eventually = [holds(lambda nodes: None), holds(intact)]")
    assert run_of(define(factory + conditions)).verdict == "violated"
    assert run_of(define(factory + conditions, has_bug=False)).ok

    def expecting(result):
        base = define("Member = Base", has_bug=False)
        return type(f"Expects{result}", (base,), {"model": lambda state, _: (state, result)})

    assert simulate(Scenario(protocol={"a": expecting(7), "b": expecting(7)}, requests=1)).ok
    with pytest.raises(InputError, match=r"only one model .* remove Expects8.model"):
        simulate(Scenario(protocol={"a": expecting(7), "b": expecting(8)}, requests=1))


@pytest.mark.parametrize(
    "source",
    [
        "class A(Base): invariants = [intact]\nclass Member(A): invariants = [lambda nodes: None]",
        TWO_MIXINS + "class Off: invariants = []\nclass Member(Off, A, Base): pass",
        in_init("self.model = {}"),
    ],
    ids=range(3),
)
def test_replaced_checks_and_a_nodes_own_data_are_not_evaluated(define, source):
    assert run_of(define(source)).ok


def test_a_run_of_one_other_check_keeps_its_digest(define):
    """A failure that was saved before instance checks were evaluated depends on that."""
    plain, checked = define("class Member(Base): pass"), define(in_init("self.invariants=[intact]"))

    assert len({run_of(kind, checks=["no-exceptions"]).digest for kind in (plain, checked)}) == 1


def test_explore_evaluates_a_plain_invariant_and_refuses_a_bound_one(define):
    for has_bug, verdict in ((True, "violated"), (False, "ok")):
        kind = define(in_init("self.invariants = [intact]"), has_bug=has_bug)
        assert explore(Scenario(protocol=kind, **SMALL)).verdict == verdict
    with pytest.raises(InputError, match="use fuzz"):
        explore(Scenario(protocol=define(BOUND), **SMALL))


ON_INSTANCE = {
    "invariants": "self.invariants = [intact]",
    "liveness": "self.eventually = [intact]",
    "linearizability": "self.model = constant",
}


@pytest.mark.sampled(every=2)
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize("check", ON_INSTANCE)
def test_the_failure_of_an_instance_check_is_shrunk_and_replayed(define, check):
    scenario = Scenario(protocol=define(in_init(ON_INSTANCE[check])), **SMALL)

    (bug,) = fuzz(scenario, seeds=range(2), jobs=1).bugs

    assert bug.failure.check == check
    assert "no-exceptions" not in bug.failure.explain()
    assert replay_failure(bug.failure).verdict == "violated"


@pytest.mark.parametrize("options", [[], ["--trust"]])
@pytest.mark.parametrize("line", ON_INSTANCE.values())
def test_the_saved_trace_of_such_a_run_does_not_pass(define, tmp_path, capsys, line, options):
    run_of(define(in_init(line))).trace.save(file := tmp_path / "trace.jsonl")

    assert main(["check", str(file), *options]) in (1, 3)
    assert "no-exceptions is violated" not in capsys.readouterr().out


ANSWERS_EARLY = "self.send(request.client, Reply(request.number)) if BUG else"
LEADERS = [
    f"@bare\n def on_request(self, request): {ANSWERS_EARLY} super().on_request(request)",
    f"""def on_request(self, request): {ANSWERS_EARLY} self.admit(request)
 def admit(self, request): Leader.on_request(self, request)""",
    f"@Decorator\n def on_request(self, request): {ANSWERS_EARLY} super().on_request(request)",
    f"""def on_request(self, request): {ANSWERS_EARLY} super().on_request(request)
 def retry(self, request): self.on_request(request)""",
    f"""def on_request(self, request): {ANSWERS_EARLY} self.admit(request)
 def admit(self, request): super().on_request(request)
 def retry(self, request): self.on_request(request)""",
]


@pytest.mark.parametrize("body", LEADERS, ids=range(len(LEADERS)))
def test_a_leaders_request_handler_runs_in_any_style(define, body):
    for has_bug, verdict in ((True, "violated"), (False, "ok")):
        kind = define(f"class Member(Leader):\n {body}", has_bug=has_bug)
        assert simulate(Scenario(protocol=kind, requests=1)).verdict == verdict


BOTH_HANDLERS = """def on_request(self, request): super().on_request(request)
 def on_message(self, sender, message):
  if type(message) is not messages.Request: super().on_message(sender, message)"""


@pytest.mark.parametrize(
    ("base", "body", "warning"),
    [
        ("Base", "invariant = (intact,)", "did you mean 'invariants'"),
        ("Base", "def on_strat(self): pass", "did you mean 'on_start'"),
        ("Leader", "def on_request(self, sender, request): pass", "on_request is never called"),
        ("Leader", BOTH_HANDLERS, "never receives a Request"),
        ("Base", "def on_status(self): pass", None),
        ("Base", "class Restarted: pass\n def on_restarted(self): pass", None),
    ],
    ids=range(6),
)
def test_a_member_that_only_looks_like_a_handler_gets_a_warning(define, base, body, warning):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        simulate(Scenario(protocol=define(f"class Member({base}):\n {body}"), requests=1))

    assert [warning in str(one.message) for one in caught] == ([True] if warning else [])


@pytest.mark.parametrize(
    ("statement", "check", "verdict"),
    [
        ("self.learned(0, 1, log=self.name)", "agreement", "not checked"),
        ("self.learned(self.name, 1)", "agreement", "not checked"),
        ("self.learned(0, 1, log='shared')", "agreement", "ok"),
        ("self.serve = lambda request: None", "linearizability", "not checked"),
        ("pass", "linearizability", "ok"),
    ],
)
def test_a_check_with_nothing_to_compare_is_not_checked(define, statement, check, verdict):
    source = f"class Member(Base):\n model = constant\n def on_start(self): {statement}"

    assert run_of(define(source, has_bug=False), horizon="2s").verdicts[check] == verdict


@pytest.mark.parametrize(
    ("statement", "verdict"),
    [
        ("if BUG: self.learned(0, 1)", "ok"),
        ("if not BUG: self.learned(0, 1)", "unknown"),
        ("", "not checked"),
    ],
)
def test_a_protocol_without_clients_must_decide_only_if_it_can(define, statement, verdict):
    source = f"class Member(Logic):\n invariants = [intact]\n def on_start(self):\n  {statement}"

    run = simulate(Scenario(protocol=define(source + "\n  pass")))

    assert run.verdicts["something-chosen"] == verdict
    assert run.verdict == ("unknown" if verdict == "unknown" else "ok")


def test_a_name_that_our_module_lacks_is_the_users_mistake(define):
    run = run_of(define("from paxos_des import paxos\n" + in_init("paxos.Missing")))

    assert run.first_violation.line.function == "__init__"
