"""A scenario depends on its preset, its protocol and the user's keys, but not on their order."""

import pickle
from contextlib import suppress
from random import Random

import pytest

from paxos_des import InputError, Node, Scenario
from paxos_des.search.failures.shell_commands import setting_text

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.support.diagnostic_kinds.InputWarning")


class Server(Node):
    def on_request(self, request):
        self.reply(request)


class Tally(Server):
    operations = (("add", 1),)
    cluster_sizes = (5, 7)


class Voter(Node):
    def on_message(self, sender, message): ...


class Loop(Node):
    def run(self):
        yield self.receive()


PROTOCOLS = "paxos-2009", Server, Tally, Voter, Loop, {"acceptor": Voter, "leader": Tally}
PRESETS = "own", "steady", "2009", "crashes", "lossy", "wan"
VALUES = {
    "acceptors": (3, 7),
    "leaders": (1, 4),
    "failed_acceptors": (0, 1),
    "requests": (0, 5),
    "clients": (1, 4),
    "stop_when": ("learned", "horizon"),
    "clients_ask": ("node",),
    "first_contact": ("own", "leader-1"),
    "operations": ("puts", {"get": 1}),
    "key_count": (1, 2),
    "horizon": ("1s", "100s"),
    "faults": ([],),
    "nemesis.bounded": ("no",),
    "heartbeat_interval": ("50ms",),
    "intra_region_delay": ("1ms",),
}


def cases(preset):
    """Yield keys that include a protocol, in four orders each."""
    for seed in range(25):
        random = Random(f"{preset} {seed}")  # noqa: S311
        keys = [(key, random.choice(VALUES[key])) for key in random.sample([*VALUES], 3)]
        keys.append(("protocol", Scenario(protocol=random.choice(PROTOCOLS)).protocol))
        yield [keys, keys[::-1], *(random.sample(keys, len(keys)) for _ in range(2))]


def outcome(make, *arguments, **keys):
    with suppress(InputError):
        scenario = make(*arguments, **keys)
        return scenario, scenario.given_keys
    return None


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("preset", PRESETS)
def test_the_order_of_keywords_and_of_options_does_not_matter(preset):
    start = Scenario.named(preset)
    for orders in cases(preset):
        replaced = {outcome(start.replace, **dict(keys)) for keys in orders}
        options = ([setting_text(*one) for one in keys] for keys in orders)
        changed = {outcome(start.with_settings, settings) for settings in options}

        assert len(replaced) == len(changed) == 1, orders[0]
        assert replaced in (changed, {None}), orders[0]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("preset", PRESETS)
def test_a_chain_of_calls_equals_one_call_with_the_same_keys(preset):
    start, completed = Scenario.named(preset), 0
    for orders in cases(preset):
        for keys in orders:
            scenario = start
            for count, (key, value) in enumerate(keys, 1):
                found = outcome(scenario.replace, **{key: value})
                at_once = outcome(start.replace, **dict(keys[:count]))
                if at_once is None and key == "protocol":
                    break  # a later protocol drops the keys that it would refuse
                assert found == at_once, keys[:count]
                if found is None:
                    break
                scenario = found[0]
            completed += found is not None

    assert completed


@pytest.mark.parametrize(
    ("table", "inner"),
    [('nemesis={until="1s"}', "nemesis.bounded=no"), ("operations={get=1}", "operations.put=3")],
)
def test_a_nested_key_changes_a_table_that_is_set_after_it(table, inner):
    start = Scenario.named("crashes")

    assert start.with_settings([inner, table]) == start.with_settings([table]).with_settings(
        [inner]
    )


def test_a_nested_key_of_a_table_that_is_switched_off_is_refused():
    with pytest.raises(InputError, match="together with nemesis=none"):
        Scenario.named("own").with_settings(["nemesis.until=1s", "nemesis=none"])


def test_a_preset_gives_way_only_to_the_last_value_of_a_key():
    own = Scenario.named("own")

    assert own.with_settings(["horizon=1s"]).with_settings(["horizon=20s"]) == own


def test_a_pickled_scenario_keeps_the_users_keys():
    copy = pickle.loads(pickle.dumps(Scenario(acceptors=7)))  # noqa: S301 - our own

    assert copy.replace(protocol=Server) == Scenario(protocol=Server, nodes=7)


def test_a_derived_value_is_not_given_and_restores_nothing():
    scenario = Scenario.named("own").replace(protocol=Loop)
    derived = scenario.derive(requests=0, nodes=4)

    assert (derived.clients, derived.given_keys) == (0, {"protocol"})
    assert derived.replace(drop=0.5) == scenario.replace(drop=0.5, nodes=4)
