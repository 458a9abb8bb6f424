"""Old behaviour is connected to today's classes by name, and loaded only when it is needed."""

import inspect
import subprocess
import sys
from importlib import import_module
from pkgutil import iter_modules

import pytest

from paxos_des import Scenario, compat, simulate

pytestmark = pytest.mark.interpreter
RULES = {
    "old_choices",
    "old_mutants",
    "old_role_checks",
    "old_rules",
    "old_suites",
    "old_timers",
    "old_values",
}
OTHERS = {module.name for module in iter_modules(compat.__path__)} - RULES
ADDED = {
    "old_choices.FirstComeNetwork": {"_rank"},
    "old_choices.UnreliableDisk": {"install", "_choose_record"},
    "old_role_checks.OldRolesSuite": {"_on_record", "_on_recover"},
    "old_role_checks._Promises": {"_on_told"},
    "old_roles.RoleNode": {"_do", "history"},
    "old_roles._OfRoles": {"has_answers", "judged_by"},
}
"""By class, the members that are not meant to override anything."""


def is_current(kind):
    module = kind.__module__
    return module.startswith("paxos_des.") and not module.startswith(compat.__name__)


def subclasses_in(name):
    module = import_module(f"{compat.__name__}.{name}")
    for _, kind in inspect.getmembers(module, inspect.isclass):
        is_data = hasattr(kind, "__struct_fields__")
        if (
            kind.__module__ == module.__name__
            and not is_data
            and any(map(is_current, kind.__mro__))
        ):
            yield kind


@pytest.mark.parametrize("module", [*sorted(RULES), *sorted(OTHERS)])
def test_each_override_has_a_member_to_override(module):
    for kind in subclasses_in(module):
        inherited = {name for base in kind.__bases__ for name in dir(base)}
        added = {name for name in vars(kind).keys() - inherited if not name.startswith("__")}

        assert added == ADDED.get(f"{module}.{kind.__name__}", set()), kind


def instance_attributes(scenario):
    found = set()

    def collect(cluster):
        leader, client = (cluster.machines[name].node for name in ("leader-0", "client-0"))
        for part in filter(None, (client, leader, leader.proposer, leader.lease)):
            found.update((type(part), name) for name in vars(part))

    simulate(scenario, schedule=(), extend=collect)
    return found


@pytest.mark.parametrize("keys", [{}, {"phase1": "stable", "reads": "lease"}])
def test_the_old_progress_rules_replace_existing_methods(keys):
    scenario = Scenario(requests=1, state_machine="kv", **keys)
    old = instance_attributes(scenario.replace(progress_rules="v1"))
    replaced = old - instance_attributes(scenario)

    assert replaced
    assert [(kind, name) for kind, name in replaced if not hasattr(kind, name)] == []


SIMPY_NODE = """
from paxos_des import Node

class Selfish(Node):
    def run(self):
        yield self.env.timeout(0.001)
        self.learned(0, self.name)
"""
ROLE = """
from paxos_des.paxos import Acceptor

class Mine(Acceptor):
    pass
"""
USES = """
import sys

from paxos_des import Scenario, simulate
from paxos_des.cli.main import main
from paxos_des.paxos import Leader
from paxos_des.search import Failure
from role import Mine
from selfish import Selfish

for protocol in ("multi-paxos", "ignores-accepted-values", Mine):
    simulate("duel", protocol=protocol, seed=1)
simulate("duel", schedule=[])
Failure.of(Scenario(protocol=Selfish), (), "agreement").save("failure.json")
for command, code in {
    "run duel": 0,
    "run role.py --set requests=2": 0,
    "run own --protocol selfish.py:Selfish": 1,
    "run selfish.py --trace trace.jsonl": 1,
    "check trace.jsonl": 1,
    "show trace.jsonl --step 1": 0,
    "replay failure.json": 1,
    "fuzz selfish.py --seeds 0:2 --jobs 1": 1,
}.items():
    assert main(command.split()) == code, command
    assert "paxos_des.compat" not in sys.modules, command

class MyLeader(Leader):  # it may use the private names of an earlier release
    pass

simulate("duel", protocol=MyLeader, seed=1)
loaded = {name.split(".")[2] for name in sys.modules if name.startswith("paxos_des.compat.")}
assert loaded <= {"old_private_names", "old_overrides"}, loaded
"""


def test_current_protocols_and_files_import_nothing_from_compat(tmp_path):
    (tmp_path / "selfish.py").write_text(SIMPY_NODE, encoding="utf-8")
    (tmp_path / "role.py").write_text(ROLE, encoding="utf-8")

    subprocess.run([sys.executable, "-c", USES], cwd=tmp_path, check=True)
