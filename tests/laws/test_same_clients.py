"""A protocol's clients depend neither on how it starts processes, nor on the order of its keys."""

import warnings
from itertools import permutations, product
from typing import NamedTuple

import pytest
from shell import in_process

import paxos_des
from paxos_des import Node, Request, Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.scenario.scenario import as_scenario
from paxos_des.search import explore
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.failures.shell_commands import scenario_words
from paxos_des.testing import UntestedWarning

OWN = Scenario.named("own")
CALM = Scenario(clients=2, requests=6, horizon="1s").with_given_keys(())  # like a preset


class Run(Node):
    def run(self):
        while True:
            yield from self.step()


class EnvProcess(Node):
    def on_start(self):
        self.env.process(self.loop())

    def loop(self):
        while True:
            yield from self.step()


class StartProcess(EnvProcess):
    def on_start(self):
        self.start_process(self.loop())


STYLES = Run, EnvProcess, StartProcess


class Serves:
    def step(self):
        self.reply((yield self.receive(Request))[1])


class ServesAnything:
    def step(self):
        self.reply((yield self.receive())[1])


class WrapsCalls(ServesAnything):
    def receive(self, *kinds):
        return super().receive(*kinds)

    def reply(self, request):
        super().reply(request)


class CallsThroughClass:
    def step(self):
        Node.reply(self, (yield self.receive())[1])


class HasAlias:
    answer = Node.reply

    def step(self):
        self.answer((yield self.receive())[1])


class Replicates:
    def step(self):
        _, request = yield self.receive(Request)
        self.send("back-0", {"request": request})
        self.reply(request)


class Delegates:
    def step(self):
        self.send("back-0", {"request": (yield self.receive(Request))[1]})


class Announces:
    def step(self):
        self.send("front-0", "ready")
        self.reply((yield self.receive(Request))[1])


class ServesWhenReady:
    def step(self):
        if (message := (yield self.receive())[1]) != "ready":
            self.reply(message)


class RelaysWhenReady:
    def step(self):
        if (message := (yield self.receive())[1]) != "ready":
            self.send("back-0", message)


class Stores:
    def step(self):
        self.storage["last"] = (yield self.receive())[1]["request"]


class RepliesLater:
    def step(self):
        self.reply((yield self.receive())[1]["request"])


class Relays:
    def step(self):
        self.send("back-0", (yield self.receive())[1])


class Forwarded(NamedTuple):
    request: object


class Wraps:
    def step(self):
        self.send("back-0", Forwarded((yield self.receive())[1]))


class WrapsInDict:
    def step(self):
        self.send("back-0", {"request": (yield self.receive())[1]})


class Unwraps:
    def step(self):
        self.reply((yield self.receive(Forwarded))[1].request)


class Ticks:
    def step(self):
        self.send("back-0", {"request": None})
        yield self.sleep(0.5)


class Hides:
    def step(self):
        _, request = yield self.receive(vars(paxos_des)["Request"])
        vars(Node)["reply"](self, request)


def node_class(role, style):
    name = role.__name__ + style.__name__
    return globals().setdefault(name, type(name, (role, style), {"__module__": __name__}))


def workload_of(scenario):
    return scenario.clients, scenario.requests, scenario.stop_when


@pytest.mark.parametrize(
    ("front", "back", "asked"),
    [
        (Replicates, Stores, ("front",)),
        (Delegates, RepliesLater, ("front",)),
        (Wraps, Unwraps, ("front",)),
        (Ticks, Stores, ()),
    ],
)
def test_clients_contact_the_same_groups_in_every_style(front, back, asked):
    for first, second in product(STYLES, repeat=2):
        protocol = {"front": node_class(front, first), "back": node_class(back, second)}

        run = simulate(CALM, protocol=protocol, seed=0)

        assert (run.scenario.groups_asked, run.verdict) == (asked, "ok" if asked else "unknown")
        assert run.stats.answered == (6 if asked else 0)
        assert asked or simulate(run.scenario, requests=0).ok


@pytest.mark.parametrize("role", [Serves, ServesAnything, WrapsCalls, CallsThroughClass, HasAlias])
def test_clients_contact_the_only_group_in_every_style(role):
    for style in STYLES:
        assert simulate(CALM, protocol=node_class(role, style), seed=0).stats.answered == 6


class OnlyMentions:
    def step(self):
        _, message = yield self.receive(Forwarded, dict, timeout=self.random.uniform(1, 2))
        self.learned(0, "done")
        if isinstance(message, Request):
            self.reply(message)


@pytest.mark.parametrize("style", STYLES)
def test_a_group_that_receives_only_other_classes_is_not_asked(style):
    quiet = node_class(OnlyMentions, style)

    alone = simulate(CALM, protocol=quiet, horizon="3s", seed=0)
    beside = simulate(CALM, protocol={"front": node_class(Serves, style), "back": quiet}, seed=0)

    assert (alone.verdict, alone.scenario.clients) == ("ok", 0)
    assert (beside.scenario.groups_asked, beside.stats.answered) == (("front",), 6)


@pytest.mark.parametrize(
    "wait",
    [
        "self.receive(Forwarded | Request)",
        "self.receive(type(Request('', 0, None)), timeout=9)",
        "self.receive(Request if self.name else Forwarded)",
        "self.receive(Forwarded if not self.name else Request, timeout=9)",
        "self.receive(Forwarded, paxos_des.Request, timeout=max(9, 1))",
        "self.receive(*[Request])",
        "self.receive(tuple)",
        "self.receive(timeout=9)",
        "(self.receive, Forwarded)[0](Request)",
    ],
)
def test_a_receive_that_may_take_a_request_gets_clients(wait):
    names = dict(globals())
    exec(f"class Member(Run):\n def step(self): self.reply((yield {wait})[1])", names)  # noqa: S102

    assert simulate(CALM, protocol=names["Member"], seed=0).stats.answered == 6


@pytest.mark.parametrize(
    ("front", "back"),
    [
        (Relays, Serves),
        (Relays, ServesAnything),
        (ServesAnything, Serves),
        (ServesAnything, Stores),
        (ServesWhenReady, Announces),
        (WrapsInDict, RepliesLater),
        (Serves, Serves),
    ],
)
def test_clients_ask_is_required_if_several_groups_could_be_asked(front, back):
    for style in STYLES:
        protocol = {"front": node_class(front, style), "back": node_class(back, Run)}
        scenario = CALM.replace(protocol=protocol)

        for tool in (simulate, explore):
            with pytest.raises(ScenarioError, match=r"front or back; set it .* clients_ask=front"):
                tool(scenario)
        assert simulate(scenario, clients_ask="front", seed=0).stats.answered == 6


@pytest.mark.parametrize("style", STYLES)
def test_a_process_that_waits_in_a_silent_cluster_gets_advice(style):
    with pytest.warns(UntestedWarning) as warned:
        simulate("own", protocol=node_class(Stores, style), seed=0)

    assert any("clients_ask=node" in str(one.message) for one in warned)


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize(("front", "back"), [(Relays, Replicates), (RelaysWhenReady, Announces)])
def test_a_relay_that_is_not_recognised_is_named(front, back, style):
    protocol = {"front": node_class(front, style), "back": node_class(back, style)}

    with pytest.warns(UntestedWarning, match=r"receive\(\) in front .*clients_ask=back,front"):
        simulate(CALM, protocol=protocol, seed=0)


@pytest.mark.parametrize("style", STYLES)
def test_searches_give_no_clients_to_a_protocol_without_requests(style):
    protocol = {"front": node_class(Ticks, style), "back": node_class(Stores, style)}

    found = explore(CALM, protocol=protocol, nodes={"front": 1, "back": 1})

    assert found.verdict != "violated"
    assert workload_of(Fitter({"protocol": protocol}).simplest) == (0, 0, "horizon")


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("more", [{"drop": 0}, {"clients": 2}, {"stop_when": "learned"}])
def test_clients_ask_works_wherever_it_is_set(style, more, tmp_path):
    protocol = Scenario(protocol=node_class(Hides, style)).protocol
    keys = {"protocol": protocol, "clients_ask": "node", **more}
    path, found = tmp_path / "scenario.toml", []
    for order in permutations(keys.items()):
        for count in range(len(order) + 1):
            lines = [f"{key}={value!r}" for key, value in order]
            path.write_text("\n".join(["from='own'", *lines[:count]]))
            settings = [f"{key}={value}" for key, value in order[count:]]
            found.append(Scenario.load(path, settings=settings))
    found.append(OWN.replace(protocol=protocol).replace(**more).replace(clients_ask="node"))

    assert set(map(workload_of, found)) == {workload_of(OWN.replace(**more))}


@pytest.mark.parametrize("style", STYLES)
def test_the_advice_about_missing_clients_works(style):
    protocol = Scenario(protocol=node_class(Hides, style)).protocol

    code, output, errors = in_process("run", "own", "--protocol", protocol)
    advised = as_scenario("own", protocol=protocol, settings=["clients_ask=node"])

    assert (code, "clients_ask=node" in output + errors) == (3, True)
    assert simulate(CALM, protocol=protocol, clients=1).verdict == "unknown"
    with warnings.catch_warnings(action="error"):
        assert simulate(advised, seed=0).stats.answered == OWN.requests


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize("keys", [{}, {"clients_ask": "node"}])
def test_printed_code_and_commands_give_the_same_workload(style, keys):
    base = OWN.replace(protocol=node_class(Hides, style), **keys)
    for (clients, requests), end in product([(0, 0), (3, 0), (3, 5)], ["horizon", "answered"]):
        scenario = base.replace(clients=clients, requests=requests, stop_when=end)

        assert eval(repr(scenario)) == scenario  # noqa: S307
        for kept in ([], ["requests"]):
            name, _, protocol, *options = scenario_words(scenario, kept)
            assert as_scenario(name, protocol=protocol, settings=options[1::2]) == scenario


@pytest.mark.parametrize("requests", [0, 2])
def test_a_class_with_run_keeps_its_digest_if_the_user_sets_requests(requests):
    protocol = node_class(Hides, Run)
    scenarios = (
        OWN.replace(protocol=protocol, requests=requests),
        OWN.replace(protocol=protocol).replace(requests=requests),
        as_scenario("own", protocol=protocol, settings=[f"requests={requests}"]),
    )

    assert len({simulate(scenario, seed=0).digest for scenario in scenarios}) == 1
