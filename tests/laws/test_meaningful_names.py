"""No verdict changes if a helper, a function or an attribute gets a name that the API uses too.

The protocol may be refused instead, but only for a `run` of the node itself.
"""

import ast
import builtins
import re
import sys
from itertools import count
from types import ModuleType

import pytest
import simpy
from shell import ROOT
from sizes import sized

from paxos_des import InputError, Node, NotSimulatedError, Request, Scenario, simulate

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

WORDS = ("run", "on_message", "reply", "learned", "receive")
LIBRARIES = (Node, Request, list, dict, set, str, builtins, simpy.Environment, simpy.Process)
NOT_OWN = {"run", "nodes", "peers", "name", *(name for one in LIBRARIES for name in dir(one))}
HELPED = "tests/common/helped_nodes.py"
PROTOCOLS = [
    (HELPED, "Election", {}, "ok"),
    (HELPED, "HastyElection", {}, "violated"),
    (HELPED, "Tickets", {"requests": 6}, "ok"),
    (HELPED, "SplitTickets", {"requests": 6}, "violated"),
    ("experiments/one_screen_paxos.py", "Paxos", {}, "ok"),
    ("experiments/primary_backup.py", "Register", {"requests": 6}, "ok"),
    ("experiments/simpy_paxos.py", "acceptor=Acceptor leader=Leader", {"requests": 3}, "ok"),
    ("tests/common/plain_synod.py", "acceptor=Acceptor proposer=Proposer", {}, "ok"),
]
NUMBERS = count()


def module_of(source, names, monkeypatch):
    """Execute some source, with other names for its functions and attributes."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        for field in ("id", "attr", "name", "arg"):
            if getattr(node, field, None) in names:
                setattr(node, field, names[getattr(node, field)])
    module = ModuleType(f"meaningful_{next(NUMBERS)}")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(compile(tree, module.__name__, "exec"), vars(module))  # noqa: S102
    return module


def members_of(kind):
    bases = [vars(base) for base in kind.__mro__]
    stored = (name for base in bases for name in base.get("__static_attributes__", ()))
    return {*dir(kind), *stored, *getattr(kind, "__dataclass_fields__", ())}


def possible_words(source, module):
    """Return, for each name that the source defines, the words that it can take in plain Python."""
    nodes = list(ast.walk(ast.parse(source)))
    variables = {getattr(one, "id", None) or getattr(one, "arg", None) for one in nodes}
    used = {one.attr for one in nodes if isinstance(one, ast.Attribute)}
    own = [one for one in vars(module).values() if getattr(one, "__module__", 0) == module.__name__]
    taken = {one.__name__: {*variables} for one in own if not isinstance(one, type)}
    for kind in (one for one in own if isinstance(one, type)):
        members = members_of(kind)
        # A node may hide a method that it doesn't use, but its `on_message` is its handler.
        hidden = members - (
            {"reply", "learned", "receive"} - used if issubclass(kind, Node) else set()
        )
        for name in members:
            taken.setdefault(name, set()).update(hidden, variables if name in variables else ())
    written = {one.name for one in nodes if isinstance(one, ast.FunctionDef)} | used
    quoted = " ".join(re.findall(r"namedtuple\(.*\)", source))  # `module_of` changes no string
    written -= set(re.findall(r"\w+", quoted))
    return {
        name: [word for word in WORDS if word not in taken[name]]
        for name in sorted(taken.keys() & written - NOT_OWN)
        if not name.startswith(("__", "on_", "_replace"))
    }


def renamings(words):
    """Yield renamings that together give each name each of its words."""
    left = [(name, word) for name in words for word in words[name]]
    while left:
        names = {}
        for name, word in left:
            if name not in names and word not in names.values():
                names[name] = word
        left = [pair for pair in left if pair not in names.items()]
        yield names


def verdicts_of(module, classes, keys):
    groups = dict(f"node={one}".split("=")[-2:] for one in classes.split())
    protocol = {group: getattr(module, name) for group, name in groups.items()}
    scenario = Scenario(protocol=protocol, horizon="2s", **keys)
    runs = [simulate(scenario, seed=seed) for seed in range(sized(ci=1, full=5))]
    return [(run.verdict, run.stats.answered) for run in runs]


@pytest.mark.parametrize(("file", "classes", "keys", "verdict"), PROTOCOLS)
def test_no_name_changes_a_verdict(file, classes, keys, verdict, monkeypatch):
    source = (ROOT / file).read_text(encoding="utf-8")
    original = module_of(source, {}, monkeypatch)
    expected, words = verdicts_of(original, classes, keys), possible_words(source, original)
    assert expected[0][0] == verdict
    assert any(words.values())

    for names in renamings(words):
        try:
            found = verdicts_of(module_of(source, names, monkeypatch), classes, keys)
        except InputError as error:
            if isinstance(error, NotSimulatedError) or ".run:" not in str(error):
                raise
            rest = {name: word for name, word in names.items() if word != "run"}
            found = verdicts_of(module_of(source, rest, monkeypatch), classes, keys)

        assert found == expected, names
