"""Each piece of advice of a sweep has the effect that it promises, and each cause is a true one."""

# ruff: noqa: S311 - seeded test data

import json
import re
import shlex
import warnings
from pathlib import Path
from random import Random
from typing import NamedTuple

import pandas as pd
import pytest
from shell import in_process
from sizes import seeds

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.sweep import summarize, sweep
from paxos_des.sweep.trials import Trial

RAFT = f"{Path(__file__).parents[2].as_posix()}/experiments/raft/raft.py:Raft"
SPARSE = Scenario.named("steady").replace(interarrival_min="40ms", interarrival_max="120ms")
CLOSED = {"arrivals": "closed", "max_in_flight": 1, "think_min": "50ms", "think_max": "90ms"}
TO_ACCEPTORS = [{"from": "leader-*", "to": "acceptor-*", "drop": 0.2}]
OF_CLIENTS = [{"from": "client-*", "to": "*", "drop": 0.2}]
CRASH = [{"at": "500ms", "crash": "primary"}]
SHORT = {"request_timeout": "50ms", "request_timeout_max": "0us", "client_retries": "on"}
SOONER = "clients ask again sooner"
UNITS_US = {"µs": 1, "ms": 1e3, "s": 1e6}


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


class Flushes(Node):
    """Answers at the next tick of a slow timer."""

    params = {"color": 3, "flush": 1.8}  # noqa: RUF012

    def on_start(self):
        self.waiting = []
        self.set_timer("flush", self.params["flush"])

    def on_request(self, request):
        self.waiting.append(request)

    def on_timer(self, _):
        for request in self.waiting:
            self.reply(request)
        self.on_start()


class Ask(NamedTuple):
    is_answer: bool = False


class Resends(Node):
    """Answers once a peer has. It asks the peer at each tick, and at each request."""

    params = {"beat": 0.4}  # noqa: RUF012

    def on_start(self):
        self.waiting = []
        self.set_timer("beat", self.params["beat"])

    def on_request(self, request):
        self.waiting.append(request)
        self.send(self.peers[0], Ask())

    def on_timer(self, _):
        self.send(self.peers[0], Ask())
        self.set_timer("beat", self.params["beat"])

    def on_message(self, sender, message):
        if not message.is_answer:
            self.send(sender, Ask(is_answer=True))
            return
        while self.waiting:
            self.reply(self.waiting.pop())


class FailsOnRetries(Node):
    def on_start(self):
        self.seen = set()

    def on_request(self, request):
        assert request not in self.seen
        self.seen.add(request)
        self.reply(request)


def count(state, _):
    return (state or 0) + 1, (state or 0) + 1


class CountsRetries(Node):
    """Is linearizable only while clients send no request twice."""

    operations = (("add",),)
    model = count
    total = 0

    def on_request(self, request):
        self.total += 1
        self.reply(request, self.total)


class Silent(Node):
    def on_start(self):
        self.set_timer("tick", 1)

    def on_timer(self, _):
        self.on_start()


def swept(scenario, vary=None, **settings):
    """Return a table, and the warnings of its sweep."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        table = sweep(vary or {}, scenario, **{"replications": 2} | settings)
    return table, [str(one.message) for one in caught]


def causes(text):
    """Return the timers that some warnings name, and `SOONER` for advice on the clients."""
    return re.findall(rf"{SOONER}|(?<=waited for )\S+", text)


def followed(sentence, scenario, settings):
    """Return the scenario and the settings with the advice of a sentence."""
    advice = re.search(r"[(;] ?set (.*?)(, and do not vary .*|, if .*| to .*|\).*)?$", sentence)[1]
    keys, settings = [], dict(settings)
    for part in advice.split(" and "):
        if found := re.fullmatch(r"a (warm-up|deadline) of (\S+)", part):
            settings[found[1].replace("-", "_")] = found[2]
        else:
            keys.append(part)
    return scenario.with_settings(keys), settings


def with_late_requests(seed):
    pick = Random(seed).choice
    troubles = [
        {"drop": 0.1},
        {"links": TO_ACCEPTORS, "failed_acceptors": 2},
        {"links": OF_CLIENTS},
        {"faults": CRASH},
        {"failure_probability": 0.4, "drop": 0.05},
        {"protocol": Echo, "failure_probability": 0.6},
        {"protocol": Flushes},
        {"protocol": RAFT, "faults": CRASH, "params.election_timeout": pick([0.15, 0.4])},
        {"faults": [{"at": "300ms", "partition": "quorum-loss", "duration": "1500ms"}]},
        {"transport": "ordered", "transport_retry": "1200ms", "drop": 0.02},
    ]
    clients = [
        {},
        {"request_timeout": pick(["20ms", "50ms", "400ms"])},
        {"request_timeout": "300ms", "request_timeout_max": "2s"},
        {"client_retries": "off"},
        CLOSED | {"horizon": "6s"},
    ]
    return SPARSE.replace(**troubles[seed % len(troubles)], **pick(clients))


@pytest.mark.sampled(every=4)
@seeds(30, ci=10)  # one for each trouble
def test_late_by_timeout_is_what_each_seed_gains_and_advice_keeps_its_promise(seed):
    scenario, settings = with_late_requests(seed), {"seed": seed, "replications": 3}

    table, said = swept(scenario, **settings)

    short = table
    if scenario.request_timeout_us > 50_000:
        short, _ = swept(scenario.replace(**SHORT), **settings)
    gains = (short["availability"] - table["availability"]).clip(lower=0)
    assert list(table["late_by_timeout"]) == pytest.approx(list(gains))
    for sentence in (one for one in said if causes(one)):
        better, _ = followed(sentence, scenario, settings)
        assert_promise_is_kept(sentence, table, swept(better, **settings)[0])


def seeds_in(words):
    found = []
    for first, last in re.findall(r"(\d+)(?: to (\d+))?", words):
        found += range(int(first), int(last or first) + 1)
    return found


def assert_promise_is_kept(sentence, before, after):
    named, old, new, lost = re.search(
        r"seeds? ([\d, to]+) from (.+?) to (.+?)(?:, but the verdict of (.*) is then unknown)?\)",
        sentence,
    ).groups()
    is_lost = (after["verdict"] == "unknown") & (before["verdict"] != "unknown")
    assert set(after["seed"][is_lost]) & set(seeds_in(named)) == set(seeds_in(lost or ""))
    for table, promise in ((before, old), (after, new)):
        runs = table[table["seed"].isin(seeds_in(named))]
        assert "violated" not in set(runs["verdict"])
        if promise.endswith("%"):
            assert 100 * runs["availability"].mean() == pytest.approx(float(promise[:-1]), abs=0.1)
        else:
            number, unit = promise.split()
            promised_us = float(number) * UNITS_US[unit]
            assert runs["no_answer_us"].max() == pytest.approx(promised_us, rel=0.01)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize(
    ("keys", "cause"),
    [
        ({"links": OF_CLIENTS}, SOONER),
        ({"links": TO_ACCEPTORS, "failed_acceptors": 2}, "retransmit_timeout"),
        ({"links": TO_ACCEPTORS, "failed_acceptors": 2} | SHORT, "retransmit_timeout"),
        ({"faults": CRASH} | SHORT, "heartbeat_timeout"),
        ({"faults": CRASH, "heartbeat_timeout": "5s"}, "heartbeat_timeout"),
        ({"batch_size": 50, "batch_wait": "1500ms"}, "batch_wait"),
        (
            {"transport": "ordered", "transport_retry": "3s", "links": TO_ACCEPTORS},
            "transport_retry",
        ),
        ({"protocol": Flushes}, "params.flush"),
        ({"failed_acceptors": 3}, None),
        ({"delay": "400ms"}, None),
        ({"protocol": FailsOnRetries, "drop": 0.2, "nodes": 1, "horizon": "2s"}, None),
    ],
)
def test_a_sweep_names_the_timer_that_late_requests_waited_for(keys, cause):
    scenario = SPARSE.replace(**keys)

    table, said = swept(scenario)

    assert table["availability"].mean() < 1
    assert causes(" ".join(said)) == [cause] * bool(cause)
    for sentence in (one for one in said if causes(one)):
        assert_promise_is_kept(sentence, table, swept(followed(sentence, scenario, {})[0])[0])


@pytest.mark.sampled(every=3)
@seeds(6)
def test_a_timer_is_named_although_repeated_requests_would_do_its_work(seed):
    pick = Random(seed).choice
    scenario = SPARSE.replace(
        protocol=Resends, links=[{"from": "node-*", "to": "node-*", "drop": pick([0.2, 0.3])}],
        interarrival_min="200ms", interarrival_max="200ms", request_timeout=pick(["2s", "1h"]),
        params={"beat": pick([0.15, 0.25])},
    )  # fmt: skip
    settings = {"seed": 10 * seed, "replications": 4, "deadline": "100ms"}

    table, said = swept(scenario, **settings)

    assert causes(" ".join(said)) == [SOONER, "params.beat"]
    for sentence in said:
        better, _ = followed(sentence, scenario, settings)
        assert_promise_is_kept(sentence, table, swept(better, **settings)[0])


def test_no_timer_is_tried_if_late_requests_wait_for_their_clients(monkeypatch):
    monkeypatch.delattr("paxos_des.sweep.late_requests._short_timers")

    _, said = swept(SPARSE.replace(links=OF_CLIENTS, horizon="8s"))

    assert causes(" ".join(said)) == [SOONER]


def test_advice_on_a_varied_key_says_so():
    _, (sentence,) = swept(SPARSE.replace(links=OF_CLIENTS), {"request_timeout": ["2s", "40ms"]})

    assert "(set request_timeout=50ms, and do not vary request_timeout, to raise" in sentence


def test_only_late_runs_are_repeated_and_of_those_without_a_quorum_only_one(monkeypatch):
    repeated, repeat = [], Trial.repeat

    def counted(trial, row, *others, **keywords):
        repeated.append((trial.scenario.failed_acceptors, row["seed"]))
        return repeat(trial, row, *others, **keywords)

    monkeypatch.setattr(Trial, "repeat", counted)
    swept(SPARSE, {"failed_acceptors": [2, 3]}, replications=4)

    assert repeated == [(3, 0)]


def test_a_point_has_no_mean_if_a_repetition_is_given_up(monkeypatch):
    monkeypatch.setattr("paxos_des.sweep.trials.SENDS_MIN", 40)
    monkeypatch.setattr("paxos_des.sweep.trials.SENDS_PER_MESSAGE", 0)

    table, said = swept(SPARSE.replace(protocol=Echo, drop=0.02), replications=6)

    assert table["late_by_timeout"].isna().any()
    assert table["late_by_timeout"].notna().any()
    assert summarize(table)["late_by_timeout"].isna().all()
    (sentence,) = said
    assert re.fullmatch(r"late by timeout is not known: .* is abandoned because .*", sentence)


@pytest.mark.sampled(every=2)
@seeds(6)
def test_a_second_run_that_violates_a_check_gives_no_gain_but_a_warning(seed):
    protocol, check = [(CountsRetries, "linearizability"), (FailsOnRetries, "no-exceptions")][
        seed % 2
    ]
    scenario = SPARSE.replace(
        protocol=protocol, nodes=1, client_retries="off", drop=Random(seed).choice([0.1, 0.2])
    )

    table, (sentence,) = swept(scenario, seed=seed)

    short, _ = swept(scenario.replace(**SHORT), seed=seed)
    is_violated = short["verdict"] == "violated"
    assert set(table["verdict"]) == {"ok"}
    assert table["late_by_timeout"][is_violated].isna().all()
    assert summarize(table)["late_by_timeout"].isna().all()
    assert sentence.endswith(f"seed {short['seed'][is_violated].min()} violates {check}")


@pytest.mark.sampled(every=2)
@seeds(6)
def test_dead_runs_hide_no_warning_about_the_others(seed):
    keys, cause = [
        ({"links": OF_CLIENTS}, SOONER),
        ({"links": OF_CLIENTS, "failed_at": "300ms"}, SOONER),
        ({"protocol": Flushes, "nodes": 1}, "params.flush"),
    ][seed % 3]
    scenario = SPARSE.replace(**keys, failure_probability=0.55)
    settings = {"seed": 10 * seed, "replications": 10, "warm_up": "0s"}

    table, said = swept(scenario, **settings)

    assert 0 < (table["quorum_up"] < 1).sum() < 10
    (sentence,) = (one for one in said if cause in causes(one))
    better, _ = followed(sentence, scenario, settings)
    assert_promise_is_kept(sentence, table, swept(better, **settings)[0])


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize(
    ("keys", "vary", "end"),
    [
        ({"protocol": Echo}, {"drop": [0, 0.2, 0.21, 0.22]}, "in 2 other combinations"),
        ({"faults": CRASH} | SHORT, {"drop": [0, 0.01]}, "in 1 other combination"),
        ({"protocol": Flushes}, {"params.flush": [0.1, 1.7, 1.8]}, "in 1 other combination"),
        ({"protocol": Flushes}, {"delay": ["1ms", "600ms"]}, None),  # no timer helps the second
        ({"protocol": Flushes}, {"params.color": range(6)}, "in at least 3 other combinations"),
    ],
)
def test_a_warning_counts_the_other_rows_that_its_advice_helps(keys, vary, end):
    _, said = swept(SPARSE.replace(**keys), vary)

    (sentence,) = (one for one in said if causes(one))
    assert sentence.partition("; likewise ")[2] == (end or "")


def test_advice_says_which_verdicts_it_makes_unknown(monkeypatch):
    repeat = Trial.repeat

    def too_hard_to_judge(trial, row, keys):
        again = repeat(trial, row, keys)
        return again._replace(verdict="unknown") if row["seed"] in (0, 2) else again

    monkeypatch.setattr(Trial, "repeat", too_hard_to_judge)
    _, (sentence,) = swept(SPARSE.replace(protocol=Echo, drop=0.2), replications=3)

    assert sentence.endswith("%, but the verdict of seeds 0, 2 is then unknown)")


@pytest.mark.sampled(every=2)
@seeds(24)
def test_advice_brings_a_late_fault_into_the_measured_time(seed):
    pick = Random(seed).choice
    load = [{}, CLOSED, {"arrivals": "poisson", "arrival_rate": 10}, {"clients": 3}]
    load.append({"arrivals": "closed", "max_in_flight": "all"})
    outage = {"at": "200ms", "fail": "node-*"}
    at_s = pick([2.5, 4, 7])
    scenario = SPARSE.replace(
        protocol=Echo, **pick(load), requests=pick([5, 30, 3_000]), horizon=pick(["3s", "9s"]),
        stop_when=pick(["horizon", "answered"]),
        faults=[*pick([[], [], [outage]]), {"at": f"{at_s}s", "crash": "node-0"}],
    )  # fmt: skip
    settings = {"seed": seed, "deadline": pick(["1s", "100ms"])}

    def complaints(scenario):
        return [
            one
            for one in swept(scenario, **settings)[1]
            if "after the last measured request" in one
        ]

    for sentence in complaints(scenario):
        assert complaints(followed(sentence, scenario, settings)[0]) == [], sentence


@seeds(24)
def test_advice_gives_a_sweep_something_to_measure(seed):
    pick = Random(seed).choice
    load = [{}, CLOSED, {"arrivals": "poisson", "arrival_rate": 0.3}]
    scenario = SPARSE.replace(
        protocol=Echo, **pick(load), requests=pick([2, 3_000]), horizon=pick(["500ms", "1s", "3s"]),
        stop_when=pick(["horizon", "answered"]),
    )  # fmt: skip
    scenario = pick([scenario, scenario, Scenario.named("duel")])
    settings = {"seed": seed, "deadline": pick(["1s", "4s"]), "warm_up": pick(["0s", "2s", "5s"])}

    try:
        table, _ = swept(scenario, **settings)
    except InputError as error:
        scenario, settings = followed(str(error), scenario, settings)
        table, _ = swept(scenario, **settings)

    assert table["availability"].notna().any()


@seeds(8)
def test_the_wait_for_the_first_response_does_not_lower_the_throughput(seed):
    pick = Random(seed).choice
    delay, horizon = pick([("200ms", "3s"), ("400ms", "2s"), ("450ms", "2200ms"), ("90ms", "2s")])
    scenario = Scenario.named("steady").replace(protocol=Echo, delay=delay, horizon=horizon)

    table, said = swept(scenario, seed=seed)

    assert (table["throughput"].mean(), said) == (pytest.approx(50, rel=0.08), [])


@seeds(8)
def test_a_stall_after_the_first_answer_is_not_called_start_up(seed):
    pick = Random(seed).choice
    pause = {"at": pick(["200ms", "300ms"]), "pause": "acceptor-*", "duration": "2500ms"}
    scenario = Scenario.named("steady").replace(faults=[pause], max_in_flight=1, horizon="4s")
    scenario = scenario.replace(delay=pick(["2ms", "5ms"]), receive_cost="4ms")
    warm_up_us = pick([0, 500_000])

    table, _ = swept(scenario, seed=seed, warm_up=f"{warm_up_us}us", replications=1)

    trace = simulate(scenario, seed=seed).trace
    first_us = next(one["time_us"] for one in trace if one["event"] == "complete")
    share = max(first_us - warm_up_us, 0) / (table["simulated_us"][0] - warm_up_us)
    assert abs(table["start_up_bias"][0]) <= share


@seeds(8)
def test_a_backlog_is_not_called_start_up_after_the_first_answer(seed):
    pick = Random(seed).choice
    trouble = pick([{"links": TO_ACCEPTORS}, {"drop": 0.2}, {"faults": CRASH}])
    scenario = SPARSE.replace(**trouble, horizon="4s", failed_acceptors=pick([1, 2]))
    warm_up_us = pick([1_000_000, 1_500_000])

    table, _ = swept(scenario, seed=seed, warm_up=f"{warm_up_us}us", replications=3)

    for biased in table["seed"][table["start_up_bias"].abs() > 0]:
        trace = simulate(scenario, seed=biased).trace
        assert next(one["time_us"] for one in trace if one["event"] == "complete") >= warm_up_us


@pytest.mark.sampled(every=2)
@seeds(3)
def test_a_stationary_start_has_the_share_of_time_down_of_a_long_run(seed):
    random = Random(seed)
    up_s, down_s = random.choice([(60, 60), (30, 90), (90, 45)])
    kind = random.choice(["", "exponential "])
    rule = {"node": "node-0", "time_to_failure": f"{kind}{up_s}s", "time_to_repair": f"{down_s}s"}
    others = [{"node": "client-0", "time_to_failure": "5h", "time_to_repair": "1ms"}][: seed % 2]
    scenario = SPARSE.replace(
        protocol=Echo, nodes=1, random_failures=[*others, rule], horizon="200ms"
    )

    (sentence,) = (one for one in swept(scenario, deadline="10ms")[1] if "start up" in one)
    table, _ = swept(followed(sentence, scenario, {})[0], deadline="10ms", replications=150)

    assert table["quorum_up"].mean() == pytest.approx(up_s / (up_s + down_s), abs=0.12)


def printed(options, out):
    code, text, complaint = in_process(
        "sweep", *shlex.split(options), "--replications=1", "--jobs=1", "--json", f"--out={out}"
    )
    assert code != 2, complaint
    document = json.loads(text)
    return pd.read_parquet(document["table"]), " ".join(document["warnings"])


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    "source", ["", "steady", "--scenario steady --plot", "{folder}/plan.toml", "{folder}/keys.toml"]
)
def test_a_sweep_without_its_only_varied_key_has_one_row(source, tmp_path):
    (tmp_path / "plan.toml").write_text('scenario = "steady"\n[vary]\n')
    (tmp_path / "keys.toml").write_text('arrivals = "open"\nrequests = 100\n')
    options = f"{source.format(folder=tmp_path.as_posix())} --set horizon=1500ms"

    varied, _ = printed(f"{options} --vary drop=0.1", tmp_path / "varied")
    table, _ = printed(f"{options} --set drop=0.1", tmp_path / "set")

    assert list(table["latency_us"].map(list)) == list(varied["latency_us"].map(list))


@pytest.mark.parametrize(
    ("vary", "setting", "is_idle"),
    [
        ("acceptors=3", "acceptors=7", True),
        ("drop=0,0.01", "drop=0", True),
        ("faults=[[]]", "faults=[{at='1ms',fail='acceptor-0'}]", True),
        ("faults.at=2ms", "faults=[{at='1ms',fail='acceptor-0'}]", False),
        ("request_timeout=1s", "request_timeout_max=3s", False),
    ],
)
def test_a_key_that_is_set_and_varied_gets_a_warning(vary, setting, is_idle, tmp_path):
    options = f'--vary "{vary}" --set "{setting}" --set horizon=200ms --deadline 50ms'

    _, said = printed(options, tmp_path)

    assert (f"setting {setting.split('=')[0]} has no effect: the sweep varies" in said) == is_idle


@pytest.mark.parametrize(("other", "is_idle"), [({"delay": "2ms"}, True), ({"drop": 0}, False)])
def test_a_keyword_has_an_effect_unless_each_table_of_keys_replaces_it(other, is_idle):
    vary = {"net": {"one": {"delay": "1ms"}, "other": other}}

    _, said = swept(SPARSE, vary, delay="5ms", horizon="300ms", deadline="50ms")

    assert said == ["setting delay has no effect: the sweep varies net"] * is_idle


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (
            f"--protocol '{Path(__file__).as_posix()}:Silent' --vary drop=0",
            "or latency: clients send no requests, because no node has on_request",
        ),
        ("--vary requests=0,3", "with requests=0: requests is 0."),
    ],
)
def test_a_row_without_requests_says_why(options, reason, tmp_path):
    table, said = printed(options, tmp_path)

    assert table["availability"].isna().sum() == said.count(reason) == 1


def test_a_reason_that_holds_in_every_row_names_no_row(tmp_path):
    _, said = printed("--set requests=0 --vary acceptors=1,3", tmp_path)

    assert "There is no availability, throughput or latency: requests is 0." in said


@pytest.mark.sampled(every=2)
@seeds(8)
def test_the_advised_fault_fails_the_primary_in_the_measured_time(seed, tmp_path):
    pick = Random(seed).choice
    time = pick(["--set horizon=800ms --deadline 100ms", "--warm-up 1500ms", "--set failed_at=2s"])
    own = pick([[], ['{at="1ms",fail="acceptor-0"}']])
    options = (
        f"--vary failed_leaders=1 --set leaders=3 --set interarrival_max=200ms {time} "
        f"--set 'faults=[{','.join(own)}]' --seed {seed}"
    )

    _, said = printed(options, tmp_path)
    (fault,) = re.findall(r"To fail it.*?(\{.*\})", said)
    table, _ = printed(f"{options} --set 'faults=[{','.join([*own, fault])}]'", tmp_path)

    assert ("add this" in said) == bool(own)
    assert (table["primary_failed"][0], table["availability"][0] < 1) == (1, True)


@pytest.mark.sampled(every=2)
@seeds(4)
def test_open_arrivals_keep_requests_coming_in_an_outage(seed, tmp_path):
    think = ["", "--set think_max=20ms", "--set think_min=20ms --set think_max=20ms"][seed % 3]
    options = (
        f"--vary failed_acceptors=3 --set failed_at=100ms --warm-up 0s --set arrivals=closed "
        f"--set max_in_flight={Random(seed).choice([1, 4])} {think} --seed {seed}"
    )

    closed, said = printed(options, tmp_path)
    (advice,) = re.findall(r"understate an outage \(set (.*?) to keep", said)
    table, said = printed(f"{options} --set {advice.replace(' and ', ' --set ')}", tmp_path)

    assert table["availability"][0] < 0.1 < closed["availability"][0]
    assert "understate" not in said
    assert not table["client_wait_us"][0].any()


def test_a_run_with_too_few_nodes_stands_only_for_those_with_the_same_ones_down():
    scenario = SPARSE.replace(protocol=Echo, nodes=3, failure_probability=0.7, **CLOSED)
    scenario = scenario.replace(request_timeout="3s", warm_start="off")  # it must find a node

    table, _ = swept(scenario, replications=20)
    short, _ = swept(scenario.replace(**SHORT), replications=20)

    assert set(table["late_by_timeout"][table["quorum_up"] == 0]) == {0, 1}
    assert list(table["availability"] + table["late_by_timeout"]) == list(short["availability"])
