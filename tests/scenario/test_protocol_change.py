"""When a scenario gets another protocol, each of its keys applies, is named or is refused."""

import re
import tomllib
import warnings
from dataclasses import replace
from itertools import permutations
from pathlib import Path

import pytest
from shell import in_process

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.paxos import Leader
from paxos_des.scenario.scenario import SHIPPED, as_scenario
from paxos_des.search.failures.shell_commands import scenario_words

pytestmark = pytest.mark.filterwarnings("ignore:scenario ")
WORKLOAD = ("state_machine", "operations", "key_count")


class Tally(Node):
    """Has no model, so a state machine of a preset would be taken for one."""

    operations = (("add", 1),)

    def on_request(self, request):
        assert request.operation == ("add", 1)
        self.reply(request, "added")


class Voter(Node):
    def on_start(self): ...

    def on_message(self, sender, message): ...


GROUPS = {"acceptor": Voter, "leader": Tally}


def warned(make, *arguments, **keywords):
    with warnings.catch_warnings(record=True, action="always") as caught:
        scenario = make(*arguments, **keywords)
    assert len(caught) <= 1
    return scenario, "".join(str(one.message) for one in caught)


def sizes(scenario):
    return scenario.acceptors, scenario.failed_acceptors, scenario.leaders


@pytest.mark.parametrize("name", Scenario.names())
def test_each_key_of_a_file_applies_or_is_named_but_those_of_a_preset_are_not(name, tmp_path):
    (copy := tmp_path / "copy.toml").write_text((SHIPPED / f"{name}.toml").read_text())
    scenario, warning = warned(as_scenario, copy, protocol=GROUPS)
    old, new = Scenario.named(name).to_full_dict(), scenario.to_full_dict()
    new |= dict(zip(("acceptors", "failed_acceptors", "leaders"), sizes(scenario), strict=True))
    listed = tomllib.loads(copy.read_text()).keys() - {"from"}
    named = set(re.findall(r"\w+", warning.partition(":")[2].replace("own operations", "")))

    assert named & listed == {key for key in listed if new.get(key) != old[key]}
    assert warned(as_scenario, name, protocol=GROUPS)[1] == ""


@pytest.mark.parametrize("name", ["2009", "duel", "crashes", "takeovers"])
def test_a_preset_that_fits_keeps_the_default_sizes(name):
    assert sizes(as_scenario(name, protocol=GROUPS)) == (3, 0, 3)


@pytest.mark.parametrize("name", ["wan", "lossy", "skewed-clocks"])
def test_a_scenario_that_needs_its_counts_gets_them(name, tmp_path):
    copy = tmp_path / "copy.toml"
    copy.write_text((SHIPPED / f"{name}.toml").read_text())

    for given in (name, copy):
        assert sizes(as_scenario(given, protocol=GROUPS)) == sizes(Scenario.named(name))


def test_the_users_counts_win_over_those_that_a_preset_needs():
    with pytest.warns(UserWarning, match="regions for acceptor-4 are omitted"):
        assert sizes(as_scenario("wan", protocol=GROUPS, settings=["acceptors=4"])) == (4, 0, 2)


def test_keys_of_paxos_are_named_if_the_protocol_comes_later_and_refused_beside_it(tmp_path):
    keys = {"heartbeat_interval": "50ms", "quorums": "flexible 4 2"}
    file = tmp_path / "mine.toml"
    file.write_text("".join(f'{key} = "{value}"\n' for key, value in keys.items()))

    warning = warned(as_scenario, file, protocol=Tally)[1]

    assert all(key in warning for key in keys)
    with pytest.raises(InputError, match="only the built-in Paxos has this key"):
        Scenario(**keys, protocol=Tally)


@pytest.mark.parametrize(
    ("keys", "protocol"),
    [
        ({"heartbeat_interval": "20ms", "requests": 3}, Tally),
        ({"acceptors": 5, "leaders": 2}, Tally),
        ({"nodes": 5}, GROUPS),
    ],
)
def test_a_scenario_changes_its_protocol_as_a_file_does(keys, protocol, tmp_path):
    file = tmp_path / "mine.toml"
    file.write_text("".join(f"{key} = {value!r}\n" for key, value in keys.items()))

    changed = warned(Scenario(name="mine", **keys).replace, protocol=protocol)

    assert changed == warned(Scenario.load(file).replace, protocol=protocol)
    assert changed[1]


def test_sizes_of_other_groups_are_named_if_the_protocol_comes_later_and_refused_beside_it(
    tmp_path,
):
    file = tmp_path / "mine.toml"
    file.write_text("nodes = 5")

    assert "nodes has no effect" in warned(Scenario.load(file).replace, protocol=GROUPS)[1]
    with pytest.raises(InputError, match="a number for each of acceptor, leader"):
        Scenario(protocol=GROUPS, nodes=5)


@pytest.mark.parametrize("name", ["crashes", "small-log", "takeovers"])
def test_the_operations_of_a_class_replace_those_of_a_preset(name):
    run = simulate(name, protocol=GROUPS, seed=0, requests=6, stop_when="answered")

    assert (run.violations, run.stats.answered) == ((), 6)


def workload(scenario):
    return tuple(scenario.to_dict()[key] for key in WORKLOAD)


def test_the_users_operations_keep_the_workload_in_any_order():
    operations = {"get": 1}
    for first, second in permutations([{"protocol": GROUPS}, {"operations": operations}]):
        scenario = Scenario.named("crashes").replace(**first).replace(**second)

        assert workload(scenario) == ("kv", operations, 3)
        assert Scenario.from_dict(scenario.to_dict(), where="saved") == scenario


def test_plain_writes_are_refused_if_the_class_has_operations():
    for first, second in permutations([{"protocol": Tally}, {"operations": "puts"}]):
        with pytest.raises(InputError, match="'puts' cannot replace the operations of a class"):
            Scenario().replace(**first).replace(**second)
    scenario = Scenario(protocol=Tally)

    assert Scenario(**scenario.to_dict()).replace(drop=0) == scenario == replace(scenario)
    assert "operations" not in Scenario(**scenario.to_dict()).given_values()


def test_a_variant_of_paxos_keeps_the_state_machine_that_it_runs():
    class Reader(Leader):
        operations = (("get", "x"),)

    assert workload(Scenario.named("everything").replace(protocol=Reader)) == ("kv", "puts", 1)


@pytest.mark.parametrize(
    ("name", "keys"),
    [
        ("wan", {}),
        ("lossy", {"faults": [], "acceptors": 5}),
        ("crashes", {}),
        ("crashes", {"operations": {"get": 1}, "key_count": 1}),
    ],
)
def test_printed_code_and_commands_make_the_same_scenario(name, keys):
    scenario = Scenario.named(name).replace(protocol=GROUPS, **keys)
    preset, _, protocol, *options = scenario_words(scenario)

    assert eval(repr(scenario)) == scenario  # noqa: S307
    assert as_scenario(preset, protocol=protocol, settings=options[1::2]) == scenario


def test_a_command_warns_once(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(
        "from paxos_des import Node\nclass One(Node):\n"
        "    def on_request(self, request): self.reply(request)"
    )

    Path("mine.toml").write_text("max_slots = 1")

    assert in_process("run", "mine.toml", "--protocol", "mine.py")[2].count("max_slots") == 1


def test_nodes_may_list_only_some_groups():
    scenario = Scenario(protocol=GROUPS, nodes={"leader": 2})

    assert sizes(scenario) == (3, 0, 2)
    assert sizes(scenario.with_settings(["nodes={acceptor=5}"])) == (5, 0, 2)
    with pytest.raises(InputError, match="acceptor, leader"):
        scenario.replace(nodes={"acceptor": 5, "learner": 1})


def test_the_counts_of_paxos_describe_the_groups_of_any_protocol():
    scenario = Scenario(protocol=GROUPS, acceptors=7, failed_nodes={"acceptor": 2, "leader": 1})
    unclear = Scenario(protocol={"front": Tally, "back": Voter})

    assert (*sizes(scenario), scenario.failed_leaders) == (7, 2, 3, 1)
    assert sizes(Scenario(protocol=Tally, nodes=4, failed_nodes=1)) == (4, 1, 4)
    with pytest.raises(AttributeError, match="front, back"):
        sizes(unclear)
