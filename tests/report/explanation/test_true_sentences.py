"""What a summary says of faults, states, slots and values is true of its run."""

# ruff: noqa: ARG002, S311 - handlers need not use their arguments, and draws are no secrets

import re
from random import Random
from typing import ClassVar, NamedTuple

import pytest

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.search import ClientOperation
from paxos_des.cluster.faults.fault_injector import injection
from paxos_des.report.explanation.explain import explanation_of
from paxos_des.report.timeline import describe_entry
from paxos_des.report.wording import Wording
from paxos_des.sim.fault_kinds import RULES


class Put(NamedTuple):
    term: int
    slot: int


def run_of(protocol, schedule=(), seed=None, **keys):
    usual = {"nodes": 2, "requests": 0, "stop_when": "horizon", "horizon": "100ms", "delay": "1ms"}
    return simulate(Scenario(protocol=protocol, **usual | keys), seed=seed, schedule=schedule)


class Busy(Node):
    def on_start(self):
        self.set_timer("tick", 0.003)

    def on_timer(self, name):
        self.storage["now"] = self.now
        self.send(self.peers, Put(1, 0))
        self.set_timer("tick", 0.003)

    def on_message(self, sender, message): ...


LINK = ["node-0", "node-1"]
OPTIONS = {
    "amount": "2ms", "types": ["Put"], "share": 0.5, "to": 1.25, "count": 1, "interval": "20ms",
    "state": "mute",
}  # fmt: skip


def faults_told(*faults, **keys):
    """Return the lines of a summary. Diagrams and exports have the same sentences."""
    run = run_of(Busy, faults=list(faults), **keys)
    lines = [one.lines()[0].strip() for one in explanation_of(run).moments]
    for entry in run.trace:
        if entry["event"] == "nemesis" and entry["action"] not in (
            "cut",
            "heal",
        ):  # they are joined
            assert describe_entry(entry, Wording()) in "".join(lines)
    return lines


def test_each_kind_of_fault_and_its_end_have_their_sentences(snapshot):
    told = {}
    for kind, rule in RULES.items():
        if rule.ends or kind in ("heal-all", "request"):  # they have no events of their own
            continue
        aim = {"node": "node-0", "link": LINK, "parts": [["node-0"], ["node-1"]]}[rule.aim]
        fault = {"at": "10ms", kind: aim, **{key: OPTIONS[key] for key in rule.required}}
        if rule.has_duration:
            fault["duration"] = "10ms"
        told[kind] = faults_told(fault, **{"transport": "ordered"} if kind == "reset" else {})

    assert told == snapshot


@pytest.mark.parametrize("kind", ["lose", "latency", "bandwidth", "slow", "disk-latency"])
def test_faults_that_overlap_have_the_amount_that_holds_and_one_end(kind):
    first, second = Random(kind).sample(range(1, 10), 2)

    def fault(at, size):
        amount = {"share": size / 10} if kind == "lose" else {"amount": f"{size}ms"}
        aim = LINK if RULES[kind].aim == "link" else "node-0"
        return {"at": at, kind: aim, "duration": "20ms", **amount}

    told = "\n".join(faults_told(fault("10ms", first), fault("20ms", second)))

    right = [f"{size} ms" for size in (first, first + second, second)]
    if kind == "lose":
        right = [f"{it} %" for it in (10 * first, 100 - (10 - first) * (10 - second), 10 * second)]
    assert re.findall(r"now \D*(\d+ \S+)", told) == right
    assert re.findall(r"(\d+) ms .* ends", told) == ["40"]


def is_known(nodes):
    key = nodes[0].params["key"]
    if nodes[0].table[key] < 10**6:
        message = f"{key} has only {nodes[0].table[key]}"
        raise AssertionError(message)


class Gossips(Busy):
    params: ClassVar = {"key": ""}
    eventually = (is_known,)

    def on_start(self):
        first = 1_000 if self.name == "node-0" else 2_000
        self.table = {f"key-{number}": first for number in range(40)}
        super().on_start()

    def on_timer(self, name):
        self.table = {key: count + 1 for key, count in self.table.items()}
        self.send(self.peers, Put(1, self.table))
        super().on_start()


@pytest.mark.parametrize("seed", range(3))
def test_a_state_is_that_of_the_deadline_and_keeps_the_entry_of_the_violation(seed):
    random = Random(seed)
    key, deadline_ms = f"key-{random.randrange(20)}", random.randrange(10, 25)
    run = run_of(Gossips, params={"key": key}, liveness_deadline=f"{deadline_ms}ms")
    text = " ".join(run.explain().split())

    assert run.stats.simulated_us > 2 * run.first_violation.time_us
    state = re.search(rf"At {deadline_ms} ms, node-0: table = (.*?)}}", text)[1]
    assert f"{key!r}: {1_000 + deadline_ms // 3}," in state
    sent = re.findall(r"← \S+  Put.*?}", run.explain(node="node-1"))
    assert {f"{key!r}: " in message for message in sent} == {True}


@pytest.mark.parametrize(("chosen", "lost"), [(1, "Accept"), (3, "Accept"), (2, "Request")])
def test_a_stall_has_the_table_of_its_first_open_slot_and_no_count_of_zero(chosen, lost):
    asked = {"request": "client-0", "asks": "leader-0"}
    faults = [{"at": f"{10 * number}ms", **asked} for number in range(chosen + 1)]
    ends = ("acceptor-0", "acceptor-1") if lost == "Accept" else ("leader-0",)
    faults += [
        {"at": f"{10 * chosen - 1}ms", "filter": ["*", one], "types": [lost]} for one in ends
    ]
    keys = {"acceptors": 3, "leaders": 1, "clients": 1, "requests": 0, "delay": "1ms"}
    scenario = Scenario(**keys, faults=faults, liveness_deadline="4s", horizon="5s")
    text = simulate(scenario, schedule=()).explain()

    assert text.startswith("liveness is violated")
    assert re.findall(r"(?m)^slot (\d+) ", text) == ([str(chosen)] if lost == "Accept" else [])
    assert "messages repeat" in text
    assert "(0 times" not in text


class SendsFour(Busy):
    def on_timer(self, name):
        for slot in range(4):
            self.send(self.peers, Put(1, slot))


def test_a_step_calls_exactly_the_messages_lost_that_do_not_arrive():
    for seed in range(15):
        run = run_of(SendsFour, seed=seed, nodes=3, drop=0.3)
        sent = {one["index"]: one for one in run.trace if one["node"] == "node-0"}
        drops = [one for one in run.trace if one["event"] == "drop" and one["message_id"] in sent]
        lost = {(str(sent[one["message_id"]]["message"]["slot"]), one["node"]) for one in drops}
        said = re.search(r"\(8 messages\)(.*)", run.explain(node="node-0"))[1]

        if "of them" in said:
            assert f"({len(lost)} of them lost)" in said
        else:
            nodes = re.findall(r"node-\d", said)
            assert {(slot, node) for slot in "0123" for node in nodes} == lost


class Forgets(Node):
    params: ClassVar = {"is_set": False, "at": 0}

    def on_start(self):
        self.kept = {"old"} if self.params["is_set"] else {"old": 0}
        for number in range(1, 30):
            self.set_timer(number, number / 1_000)

    def on_timer(self, name):
        if name == self.params["at"]:
            (self.kept.remove if self.params["is_set"] else self.kept.pop)("old")
        elif name < 29:
            self.kept.update({name: 0})
        elif "old" not in self.kept:
            raise LookupError


@pytest.mark.parametrize("is_set", [False, True])
@pytest.mark.parametrize("at", [2, 9])
def test_a_deletion_is_the_cause_of_a_later_miss(is_set, at):
    run = run_of(Forgets, nodes=1, params={"is_set": is_set, "at": at})

    assert f"timer {at} fires" in run.explain()


class Counts(Busy):
    def on_start(self):
        self.count = 0
        for slot in range(4):
            self.send(self.peers, Put(1, slot))
        super().on_start()

    def on_timer(self, name):
        self.count += 1
        assert self.count < 15
        super().on_start()


def test_delayed_messages_that_change_nothing_push_out_no_cause():
    seeded = run_of(Counts, seed=0, delay="uniform 1ms 20ms")
    runs = [simulate(seeded.scenario, schedule=one) for one in ((), seeded.schedule)]
    plain, delayed = ([it["text"] for it in explanation_of(one).to_json()["why"]] for one in runs)

    assert len(seeded.schedule) == 8
    assert delayed == plain


class SlowCounter(Node):
    """A repeated request waits in the inbox, and is counted again."""

    params: ClassVar = {"result": 0}

    @staticmethod
    def operations(*_):
        return ("add",)

    @staticmethod
    def model(state, _):
        return (state or 0) + 1, (state or 0) + 1

    def run(self):
        yield self.sleep(0.015)
        for _ in range(2):
            _, request = yield self.receive(Request)
        self.reply(request, self.params["result"])


@pytest.mark.parametrize("result", [2, 7])
def test_a_failure_with_a_repeated_request_says_so(result):
    keys = {"nodes": 1, "requests": 1, "request_timeout": "10ms", "params": {"result": result}}
    head = " ".join(explanation_of(run_of(SlowCounter, **keys)).head)

    assert ("executed twice" in head) == (result == 2)


class Answers(Node):
    def on_request(self, request):
        self.reply(request)


def test_a_reply_that_no_client_gets_is_named():
    cut = {"at": "0ms", "cut": ["node-0", "client-0"]}
    run = run_of(Answers, nodes=1, requests=1, faults=[cut])
    run = simulate(run.scenario, checks=("something-chosen",))

    assert "send one reply, but no client gets one in time" in run.reasons["something-chosen"]


def test_a_headline_names_all_operations_that_contradict_a_result_or_none():
    sizes = set()
    for seed in range(300):
        random, history = Random(seed), []
        times = random.sample(range(100), 14)
        for number in range(7):
            ends = sorted(times[2 * number : 2 * number + 2])
            asked, result = (
                (("write", number), None) if number < 3 else (("read",), random.randrange(3))
            )
            history.append(ClientOperation(f"client-{number}", 0, asked, *ends, result))
        found = check_linearizability(history, "register")
        named = set(map(int, re.findall(r"client-(\d)", found.message)))
        sizes.add(len(named))

        assert len(named) == 1 or named == set(found.counterexample), found.message
    assert max(sizes) > 2


class WritesLate(Node):
    def on_start(self):
        assert "written" not in self.storage
        self.set_timer("write", 0.05)

    def on_timer(self, name):
        self.storage["written"] = True


def test_a_crash_that_waits_for_a_write_is_listed_when_it_happens():
    crash = '{"at":"0us","crash":"node-1","when":"after-durable","duration":"70ms"}'
    run = run_of(WritesLate, schedule=[injection(1, crash)], disks="on")

    (crash_us,) = (entry["time_us"] for entry in run.trace if entry["event"] == "crash")
    moments = explanation_of(run).moments
    assert [one.time_us for one in moments if one.is_fault] == [crash_us]
