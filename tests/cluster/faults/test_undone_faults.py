"""Failed nodes that come back early, and messages that leave before a fault at time 0."""

import json
import random
import re
import tomllib
import warnings
from typing import NamedTuple

import pytest
from shell import in_process
from sizes import sized

from paxos_des import Node, Scenario, simulate
from paxos_des.search import explore
from paxos_des.sweep import summarize, sweep


class Hello(NamedTuple):
    pass


class Greeter(Node):
    def on_start(self):
        if self.name == "node-0":
            self.send("node-1", Hello())

    def on_message(self, *_):
        self.reached(self.name)


class Server(Node):
    def on_request(self, request):
        self.reply(request)


SHORT = Scenario(requests=0, horizon="10ms", stop_when="horizon")
FAILURES = ("failed_nodes", "failed_acceptors", "failed_leaders", "failure_probability")


def warnings_with(words, recwarn):
    found = [str(warning.message) for warning in recwarn if words in str(warning.message)]
    recwarn.clear()
    return found


@pytest.mark.parametrize("key", FAILURES)
def test_a_heal_is_reported_exactly_if_it_shortens_a_failure(key, recwarn):
    generator = random.Random(key)  # noqa: S311
    warnings.simplefilter("always")
    for _ in range(sized(ci=8, full=300)):
        start, heal, length = (generator.choice(ms) for ms in ((0, 2), (1, 3, 7, 9), (4, None)))
        keys = {key: 1, "failed_at": f"{start}ms", "failed_for": length and f"{length}ms"}
        keys["faults"] = [{"at": f"{heal}ms", "heal": "all"}]

        simulate(SHORT.replace(**keys))

        is_early = start < heal < (start + length if length else 10)
        assert [text.split()[0] for text in warnings_with("revived", recwarn)] == [key] * is_early


def test_a_sweep_reports_the_one_point_with_revived_nodes_even_from_saved_runs(tmp_path, recwarn):
    heals = {name: {"faults": [{"at": "1ms", "heal": name}]} for name in ("all", "leader-0")}
    warnings.simplefilter("always")
    for _ in range(2):
        table = sweep({"heal": heals}, SHORT, failed_acceptors=3, replications=1, out=tmp_path)

        assert list(summarize(table)["revived_nodes"]) == [3, 0]
        assert len(warnings_with("failed_acceptors", recwarn)) == 1


@pytest.mark.parametrize("strategy", [(), ("--strategy", "random-delays")])
@pytest.mark.parametrize(
    ("setting", "ends"),
    [
        ("failed_nodes=2", "own"),
        ("failure_probability=0.9", "own"),
        ('faults=[{at="1s",crash="node-0"}]', "own"),
        ('faults=[{at="1s",fail="node-0",duration="9s"}]', "own"),
        ('faults=[{at="1s",crash="node-0",duration="1s"}]', None),
        ('faults=[{at="1s",crash="node-0"},{at="2s",restart="node-0"}]', None),
    ],
)
def test_the_implicit_nemesis_changes_only_if_it_would_revive_a_node(setting, ends, strategy):
    options = "--protocol", f"node={__name__}:Greeter", "--set", setting, *strategy, "--json"
    explicit = ("--set", f"nemesis.ends={ends}") if ends else ()

    implicit = json.loads(in_process("run", *options)[1])

    assert (
        implicit["digest"] == json.loads(in_process("run", "own", *options, *explicit)[1])["digest"]
    )


@pytest.mark.parametrize("transport", ["datagram", "ordered"])
@pytest.mark.parametrize("kind", ["cut", "hold"])
@pytest.mark.parametrize("target", ["node-1", "node-2"])
def test_a_fault_at_time_0_warns_exactly_if_a_message_escapes_it(transport, kind, target, recwarn):
    faults = [{"at": "0s", kind: ["node-0", target]}]

    run = simulate(SHORT.replace(protocol=Greeter, faults=faults, transport=transport))

    assert len(warnings_with("start-up", recwarn)) == run.reached.get(target, 0)


@pytest.mark.parametrize("transport", ["datagram", "ordered"])
@pytest.mark.parametrize("kind", ["cut", "hold", "partition"])
@pytest.mark.parametrize(
    ("keys", "link"),
    [
        ({"protocol": Greeter}, ["node-0", "node-1"]),
        ({"protocol": Server, "requests": 1, "clients": 1, "nodes": 1}, ["client-0", "node-0"]),
        ({"leaders": 1}, ["leader-0", "acceptor-0"]),
    ],
)
def test_the_advised_trigger_lets_no_message_escape(keys, link, kind, transport, recwarn):
    scenario = SHORT.replace(**keys, transport=transport, delay="1ms")
    fault = {kind: [[name] for name in link] if kind == "partition" else link}

    def has_escaped(start):
        run = simulate(scenario.replace(faults=[start | fault]), record="trace")
        return link[1] in run.reached or any(
            one["node"] == link[1] and one["event"] not in ("nemesis", "drop")
            for one in run.trace
            if one["time_us"] == 1_000
        )

    assert has_escaped({"at": "0s"})
    (warning,) = warnings_with("start-up", recwarn)
    assert not has_escaped(tomllib.loads(re.search("on={.*}", warning)[0]))


@pytest.mark.parametrize("target", ["node-1", "node-2"])
def test_explore_warns_exactly_if_it_drops_a_message_that_a_run_delivers(target, recwarn):
    explore(SHORT.replace(protocol=Greeter, faults=[{"at": "0s", "cut": ["node-0", target]}]))

    assert len(warnings_with("start-up", recwarn)) == (target == "node-1")
