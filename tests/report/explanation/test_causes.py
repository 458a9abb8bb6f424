"""A summary shows the nearest causes of a violation, and as many more as the reader asks for."""

import json
import re
import shlex
from collections import Counter
from typing import ClassVar, NamedTuple

import pytest
from report.shrunk_runs import shrunk_run
from shell import assert_refuses, in_process

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos import schedule_path
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.search import Failure


class Note(NamedTuple):
    word: str
    value: object = None


def found_in(protocol, **keys):
    keys = {"requests": 0, "horizon": "1s", "stop_when": "horizon"} | keys
    run = simulate(Scenario(protocol=protocol, **keys), schedule=())
    assert run.verdict == "violated"
    return explanation_of(run)


def test_a_line_is_quoted_in_the_step_in_which_it_runs_for_the_violated_slot():
    told = explanation_of(shrunk_run("starter-lowest-vote-in-second-slot"))

    (step,) = [it for it in told.moments if any("min(" in line.text for line in it.quoted)]
    assert [sent.message.slot for sent in step.call.sent] == [told.story.violated_slot] == [1]


TWO_REQUESTS = {
    "nodes": 2,
    "clients": 1,
    "requests": 2,
    "max_in_flight": 1,
    "think_min": "10ms",
    "think_max": "10ms",
}


def register(state, operation):
    return (state, state) if operation[0] == "get" else (operation[1], None)


def put_then_get(_random, _client, number):
    return ("get",) if number else ("put", "new")


class Cached(Node):
    """A read is answered from a cache that nothing updates. Gossip has no effect on it."""

    operations, model, rounds = put_then_get, register, 0

    def on_start(self):
        for number in range(self.rounds):
            self.send(self.peers, Note("gossip", number))

    def on_message(self, _sender, message):
        self.latest = message.value

    def on_request(self, request):
        self.reply(request, None)


class Gossiping(Cached):
    rounds = 3


def test_a_stale_read_says_that_its_node_received_nothing():
    silent, gossiping = (found_in(it, **TWO_REQUESTS) for it in (Cached, Gossiping))

    assert (len(silent.diagnosis), len(gossiping.diagnosis)) == (1, 0)


def test_a_summary_that_explains_an_earlier_broken_rule_ends_with_the_violation():
    run = Failure.load(schedule_path("ignores-accepted-values")).replay()
    found = explanation_of(run).found

    assert found.story.first_broken.time_us < run.first_violation.time_us
    assert max(call.at_us for call in found.calls) == run.first_violation.time_us


def numbers_in(summary):
    return {int(number) for number in re.findall(r"(?m)^#(\d+) ", summary)}


class Snapshot(NamedTuple):
    applied: int
    results: dict


FORMS = {
    "record": Snapshot,
    "tuple": lambda *parts: parts,
    "dict": lambda applied, results: {"applied": applied, "results": results},
    "string": lambda applied, results: json.dumps({"applied": applied, "results": results}),
}


class Relays(Node):
    """node-0 builds a snapshot and stores it later. It then travels through all other nodes."""

    params: ClassVar = {"form": ""}

    def on_start(self):
        if self.name == "node-0":
            self.env.process(self.take_snapshot())

    def take_snapshot(self):
        yield self.sleep(0.01)
        snapshot = FORMS[self.params["form"]](7, {"lost": None})
        yield self.sleep(0.01)
        self.storage["snapshot"] = snapshot
        self.set_timer("pass on", 0.01)

    def on_message(self, _, message):
        self.storage["snapshot"] = message.value
        self.set_timer("pass on", 0.01)

    def on_timer(self, _):
        following = self.nodes[self.nodes.index(self.name) + 1 :]
        message = Note("install", self.storage["snapshot"])
        self.send(following[0], message)  # the last node raises an error


@pytest.mark.parametrize("form", FORMS)
def test_a_value_is_followed_through_disks_and_messages_to_the_line_that_built_it(form):
    keys = {"nodes": 10, "requests": 0, "horizon": "1s", "stop_when": "horizon"}
    run = simulate(Scenario(protocol=Relays, params={"form": form}, **keys), schedule=())
    line = Relays.take_snapshot.__code__.co_firstlineno + 2

    assert re.search(rf"take_snapshot's snapshot = .*\.py:{line}\)", run.explain(causes=3))


def test_the_filter_that_omits_a_vote_from_a_promise_is_quoted():
    told = explanation_of(shrunk_run("guide-slot-0"))

    assert any("vote.slot > message.slot" in it.text for one in told.moments for it in one.quoted)


def test_a_restart_that_erases_a_promise_is_shown():
    assert "del promised (was (1, 'leader-2'))" in shrunk_run("serial.forgets-promise").explain()


def test_a_broken_promise_shows_only_its_acceptor_and_the_sender_unless_more_is_asked_for():
    run = shrunk_run("accept-no-promise", checks=("promises",))
    *earlier, last = (one.call for one in explanation_of(run).moments if one.call)
    more = explanation_of(run, causes=10).found.calls

    assert [call for call in earlier if call.node != last.node] == [last.source]
    assert len(run.explain().splitlines()) < 40
    assert len({call.node for call in more}) > 2


def test_each_larger_number_adds_steps_until_all_before_the_violation_are_shown():
    run = shrunk_run("guide-slot-0")
    few, usual, many, every = (run.explain(causes=count) for count in (1, None, 40, 1_000))
    calls = explanation_of(run).story.recorder.calls
    before = [it for it in calls if it.at_us <= run.first_violation.time_us]

    assert [len(numbers_in(text)) for text in (few, usual, many)] == [1, 15, 40]
    assert numbers_in(few) < numbers_in(usual) < numbers_in(many) < numbers_in(every)
    assert numbers_in(every) == {call.number for call in before if not call.is_of_client}
    assert ["causes=" in text for text in (few, usual, every)] == [True, True, False]


def test_a_stall_can_be_widened_too():
    run = shrunk_run("no-resend", checks=("liveness",))
    usual, wider = numbers_in(run.explain()), numbers_in(run.explain(causes=30))

    assert usual < wider
    assert len(wider) == 30


def test_the_suggested_command_shows_the_same_steps_as_python():
    failure = Failure.load(schedule_path("proposes-first-reported-vote"))
    _, usual, _ = in_process("show", "proposes-first-reported-vote")
    (command,) = re.findall(r"(?m)^more +paxos-des (.*)", usual)
    code, printed, _ = in_process(*shlex.split(command), "--json")
    steps = {step["step"] for step in json.loads(printed)["why"]}

    assert code == 0
    assert numbers_in(usual) < steps == numbers_in(failure.explain(causes=int(command.split()[-1])))


@pytest.mark.parametrize(
    "options",
    [["0"], ["-1"], ["many"], ["5", "--step=1"], ["5", "--html=x.html"], ["5", "--mermaid"]],
)
def test_a_bad_number_of_causes_is_rejected_on_the_command_line(options):
    assert_refuses("--causes", in_process("show", "volatile-vote", "--causes", *options))


@pytest.mark.parametrize("keys", [{"causes": 0}, {"causes": True}, {"causes": 5, "step": 1}])
def test_a_bad_number_of_causes_is_rejected_in_python(keys):
    with pytest.raises(InputError, match="causes"):
        shrunk_run("guide-slot-0").explain(**keys)


def test_the_step_in_which_a_variant_runs_its_rarest_line_is_shown():
    run = Failure.load(schedule_path("paxos-2009-counts-votes-not-acceptors")).replay()
    found = explanation_of(run).found
    earlier = [it for it in found.story.recorder.calls if it.at_us <= run.first_violation.time_us]
    runs = Counter(line for call in earlier if call.previous for line in call.statements)
    shown = {line for call in found.calls for line in call.statements}

    assert any(runs[line] == 1 and line.file not in found.roles for line in shown)
