"""Whoever follows our advice, word for word, gets what it promises.

Advice about a missed deadline is tried in `checks/test_delaying_settings.py`.
"""

import json
import re
from dataclasses import replace
from functools import cache
from pathlib import Path
from random import Random

import pytest
from advice import Command, options_in, settings_advised, subjects_of
from shell import ROOT
from sizes import in_parts

from paxos_des import Scenario, simulate
from paxos_des.cluster.contact import NO_CONTACT
from paxos_des.cluster.idle_settings import idle_faults
from paxos_des.paxos import MUTANTS
from paxos_des.search.drawing.fitter import Fitter
from paxos_des.search.failures import shell_commands
from paxos_des.search.failures.lookup import as_failure
from paxos_des.search.fixes.deadlocks import StuckRun
from paxos_des.search.fuzzing import untried
from paxos_des.search.fuzzing.report import FuzzReport
from paxos_des.search.fuzzing.strategies.many_scenarios import draw_scenario
from paxos_des.search.fuzzing.variation import SMALL_FIRST, Variation
from paxos_des.search.fuzzing.worker import LateSchedule

pytestmark = pytest.mark.usefixtures("no_fresh_process")

RAFT = f"{ROOT}/experiments/raft/raft.py:Raft"
GOSSIP = f"{ROOT}/tests/common/converging.py:Gossip"
PRESETS = ("duel", "steady", "2009", "crashes", "lossy", "wan", "takeovers", "small-log", "own")
VARIANTS = (*["multi-paxos"] * 4, "cumulative-ack-over-a-gap", "float-majority", "flexible-sum-n")

COMMON = (
    {"interarrival_max": "30ms"}, {"timed_out": "ended"}, {"pump_wait": "3ms"},
    {"request_timeout_max": "20s", "client_retries": "off"}, {"intra_region_delay": "5ms"},
    {"transport_retry": "3ms"}, {"failed_at": "50ms"}, {"failed_order": "farthest"},
    {"failed_order": "farthest", "failed_nodes": 1}, {"failed_nodes": 1},
    {"failed_nodes": 1, "failed_at": "900ms"}, {"arrivals": "poisson"}, {"arrivals": "open"},
    {"arrival_rate": 50}, {"max_in_flight": "all"}, {"think_max": "5ms"}, {"key_count": 3},
    {"request_timeout": "30s"}, {"request_timeout_max": "1us"}, {"pump": "adversarial"},
    {"transport": "ordered"}, {"horizon": "300ms"}, {"liveness_deadline": "500ms"},
    {"liveness_deadline": "40s"}, {"clients": 0}, {"nemesis": "none"},
    {"faults": '[{at="900ms",crash="client-0",duration="5ms"}]'},
    {"faults": '[{at="1ms",reset=["client-0","*"]}]'},
    {"faults": '[{at="2ms",pause="*-1",duration="30s"}]'},
    {"faults": '[{at="0ms",request="client-0",operation=["put","x",1]}]', "max_in_flight": 1},
    {"nemesis": '{until="200ms",every="50ms",bounded="no"}'},
    {"nemesis": '{until="200ms",kinds=["crash"],drift=0.3}'},
)  # fmt: skip
OF_PAXOS = (
    {"nodes": 5}, {"heartbeats": "off"}, {"leaders": 1}, {"check_quorum": "on"}, {"window": 2},
    {"heartbeat_interval": "7ms"}, {"catch_up_interval": "7ms"}, {"batch_wait": "3ms"},
    {"batch_size": 2}, {"peer_timeout": "7ms"}, {"lease_duration": "70ms"}, {"reads": "lease"},
    {"snapshot_interval": 2}, {"phase1": "per-slot"}, {"acceptors": 1},
    {"quorums": "flexible 2 2"}, {"quorums": "flexible 3 3"},
    {"check_quorum": "on", "heartbeats": "off", "leaders": 1},
)  # fmt: skip
OF_CLASSES = (
    {"nemesis": "none", "horizon": "20ms", "liveness_deadline": "10ms"},
    {"nodes": 1}, {"nodes": 2}, {"nodes": 2, "nemesis.leaves": '["crash"]'},
    {"nodes": 1, "nemesis": '{until="200ms",kinds=["wipe"],bounded="yes"}'},
    {"faults": '[{at="1ms",crash="node-1",when="after-send",duration="5ms"}]', "fsync": "0us"},
    {"faults": '[{at="1ms",crash="node-1",when="before-durable",duration="1us"}]'},
    {"faults": '[{at="500ms",corrupt="node-1"}]', "nemesis": "none"},
)  # fmt: skip
FOR_SEARCHES = (
    {"nemesis": "none"}, {"horizon": "30ms", "nemesis": "none"}, {"clients": 2}, {"drop": 0.3},
    {"liveness_deadline": "500ms"}, {"liveness_deadline": "500ms", "nemesis": "none"},
    {"pump": "adversarial"}, {"nemesis": '{until="200ms",every="50ms",bounded="no"}'},
    {"nemesis": '{until="900ms",kinds=["pause"],lasts=["1ms","5ms"],bounded="yes"}'},
    {"nemesis": '{until="200ms",kinds=["crash"],bounded="drawn"}', "liveness_deadline": "500ms"},
    {"faults": '[{at="8s",heal="all"}]'}, {"failed_nodes": 1},
)  # fmt: skip
SHOWN_BY_A_RUN = "the run ended before|no node had called believes|too few slots were chosen"
"""Only a run shows these reasons, and what lies behind them. So a second warning may follow, whose
advice has to work."""

SEEDS = 3


@pytest.fixture(autouse=True)
def _in_a_wide_terminal_and_an_empty_folder(monkeypatch, tmp_path):
    monkeypatch.setenv("COLUMNS", "10000")
    monkeypatch.chdir(tmp_path)


def draw_run(seed):
    random = Random(seed)  # noqa: S311 - seeded
    if random.random() < 1 / 3:
        preset, protocol = random.choice(("own", "lasting")), random.choice((RAFT, GOSSIP, GOSSIP))
        settings = COMMON + 2 * OF_CLASSES
    else:
        preset, protocol = random.choice(PRESETS), random.choice(VARIANTS)
        settings = COMMON + 2 * OF_PAXOS
    keys = {"requests": 3}
    for more in random.sample(settings, random.randint(1, 2)):
        keys |= more
    return Command(("run", preset, "--protocol", protocol), keys)


def draw_search(seed):
    random = Random(seed)  # noqa: S311 - seeded
    protocol = random.choice(("multi-paxos", "multi-paxos", "sends-no-nack", GOSSIP))
    presets = ("own", "lasting") if protocol == GOSSIP else ("duel", "crashes", "2009", "own")
    words = ["fuzz", "--protocol", protocol, "--seeds", str(SEEDS), "--no-shrink"]
    if random.random() < 2 / 3:
        strategy = random.choice(("random-delays", "coverage-guided", "pct"))
        words += [random.choice(presets), "--strategy", strategy]
    keys = {"requests": 3}
    for more in random.sample(FOR_SEARCHES, random.randint(1, 2)):
        keys |= more
    return Command(tuple(words), keys)


def refused_key(command):
    found = re.match(r"(?:--set )?(\w+)[:,]", command.refusal or "")
    return found and found[1]


def refusals_of(command, advised, subjects=()):
    """Yield the refusal of advice, unless it names another key that the user has set."""
    others = command.keys.keys() - {"requests", *advised, *subjects}
    refusal = command.with_keys(advised).refusal
    if refusal and others.isdisjoint(re.findall(r"\w+", refusal)):
        yield f"{advised} is refused: {refusal}"


def breaches_of_refusal(command):
    """The value that a refusal expects is taken, and its command is not what the user asked for."""
    key, refusal = refused_key(command), command.refusal
    if re.search("the preset sets (think|arrival|request_timeout)", refusal):
        yield "the preset does not give way"
    if value := re.search(r": expected (\d+\w*|plain|ordered|log|never|majority)\b", refusal):
        followed = command.with_keys({key: value[1]})
        if refused_key(followed) == key and f"expected {value[1]}" in followed.refusal:
            yield f"{value[1]} is refused, too"
    for line in re.findall("`(paxos-des .*?)`", refusal):
        if Command.of_line(line).words[1] in command.words:
            yield f"it recommends what was refused: {line}"
    for left_out in re.findall(r"omit (\w+)", refusal):
        yield from refusals_of(command, {left_out: None})


def breaches_of_warning(command, warning):
    """Then the setting has an effect."""
    subjects = subjects_of(warning)
    for keys in settings_advised(warning) if subjects else ():
        yield from refusals_of(command, keys, subjects)
        followed = command.with_keys(keys)
        for again in (one for one in followed.complaints if subjects & subjects_of(one)):
            is_next = re.search(SHOWN_BY_A_RUN, warning + again) and again != warning
            if is_next and followed != command:
                yield from breaches_of_warning(followed, again)
            else:
                yield f"after {keys}: {again}"


def breaches_of_reason(command, check, reason):
    """Then the check is decided."""
    for keys in settings_advised(reason):
        yield from refusals_of(command, keys)
        followed = command.with_keys(keys)
        again = re.search(rf"(?m)^ +{check}: (.*)", followed.text)
        if again and followed.code != 1:  # another violation may end the run
            yield f"after {keys}: {again[0].strip()}"


def breaches_of_run(command):
    if command.refusal:
        yield from ((command.refusal, one) for one in breaches_of_refusal(command))
        return
    for warning in command.complaints:
        yield from ((warning, one) for one in breaches_of_warning(command, warning))
    for check, reason in re.findall(r"(?m)^ +([\w-]+): (.*)", command.text):
        yield from ((reason, one) for one in breaches_of_reason(command, check, reason))


def searches_advised(command, sentence):
    """Yield each search that a row `not tried` recommends."""
    default = Command(command.words[: command.words.index("--no-shrink") + 1])
    if "Fuzz again without naming a scenario, a setting or a strategy" in sentence:
        yield default
    if preset := re.search(r"fuzz the preset (\w+)", sentence):
        yield default.with_words(preset[1])
    if keys := re.search("[Ff]uzz without setting (.*)", sentence):
        yield command.with_keys(dict.fromkeys(re.split(", | and ", keys[1])))
    if "Add a crash without a duration" in sentence:
        yield command.with_keys({"faults": crash_of(command)})
    if 'Remove the fault heal = "all"' in sentence:
        yield command.with_keys({"faults": None}).with_words(*options_in(sentence))
    elif options_in(sentence):
        yield command.with_words(*options_in(sentence))


def crash_of(command):
    node = "node-0" if GOSSIP in command.words else "acceptor-0"
    return f'[{{at="0ms",crash="{node}"}}]'


def missing_in(sentence):
    listed = sentence.partition(":")[0]
    listed = listed.replace("faults during the deadline", "lasting faults under a deadline")
    return set(re.split(", | and ", listed))


@cache
def still_missing(arguments, seeds):
    """Return the refusal of a search, and what it has not tried. Many draws share a search."""
    search = Command((*arguments, "--seeds", str(seeds)))
    return search.refusal, set().union(*map(missing_in, search.rows("not tried")))


def breaches_of_untried(command, sentence):
    """Some schedule then has what was not tried."""
    for search in searches_advised(command, sentence):
        for seeds in (SEEDS, 20, untried.ENOUGH_SCHEDULES):
            refusal, missing = still_missing(tuple(search.arguments), seeds)
            if not (left := missing & missing_in(sentence)):
                break
        if refusal or left:
            yield f"{search}: {refusal or left}"


def breaches_of_unchecked(command, row):
    """Some schedule is then checked."""
    check = "liveness" if row.startswith("requests") else row.split()[0]
    searches = [command.with_keys(keys) for keys in settings_advised(row)]
    if options := options_in(row):
        searches.append(command.with_words(*options))
    for search in (one.with_words("--json") for one in searches):
        if search.refusal:
            yield f"{search} is refused: {search.refusal}"
        elif json.loads(search.text)["not_checked"].get(check) == SEEDS:
            yield f"{search} does not check it"


def breaches_of_search(command):
    for row in command.rows("not tried"):
        yield from ((row, one) for one in breaches_of_untried(command, row))
    for row in (*command.rows("unanswered"), *command.rows("not checked")):
        yield from ((row, one) for one in breaches_of_unchecked(command, row))


def breaches(draw, judge, seeds):
    found = []
    for command in map(draw, seeds):
        found += [f"{command}\n  says: {said}\n  but {breach}" for said, breach in judge(command)]
    return found


@pytest.mark.usefixtures("few_watched_steps")
@in_parts(ci=26, quality=140, full=3_000)
def test_the_advice_of_a_run_has_its_effect(seeds):
    assert breaches(draw_run, breaches_of_run, seeds) == []


@pytest.mark.usefixtures("few_watched_steps")
@in_parts(ci=2, quality=7, full=300)
def test_the_advice_of_a_search_has_its_effect(seeds):
    assert breaches(draw_search, breaches_of_search, seeds) == []


@pytest.mark.parametrize("keys", [{"liveness_deadline": "500ms"}, {"horizon": "30ms"}])
def test_a_search_with_pct_gets_no_advice_that_needs_a_deadline(keys):
    words = "fuzz", "--protocol", GOSSIP, "--seeds", str(SEEDS), "--no-shrink"
    command = Command((*words, "own", "--strategy", "pct"), {"nemesis": "none", **keys})

    assert command.rows("not tried")
    assert not re.search("Add a crash|to check that", command.text)


# Commands that we print.

SHOWS_A_FAILURE = "replay|unshrunk|save|To (save|shrink|repeat|replay|share|see (how|what|all))"
WAITS = """
from collections import namedtuple
from paxos_des import Node

See, Seen = namedtuple("See", "request"), namedtuple("Seen", "request")

class Waits(Node):
    def on_start(self):
        self.seen_by = {}

    def on_request(self, request):
        self.seen_by.setdefault(request, set())
        self.send(self.peers, See(request))

    def on_message(self, sender, message):
        if isinstance(message, See):
            self.send(sender, Seen(message.request))
        elif message.request in self.seen_by:
            self.seen_by[message.request].add(sender)
            if len(self.seen_by[message.request]) == len(self.peers):
                self.reply(message.request)
"""
"""Answers when all peers have seen a request. It stores nothing, so `fsync` is varied in vain."""


def draw_failing(seed):
    """Return a command that finds or replays a bug."""
    random = Random(seed)  # noqa: S311 - seeded
    bug = random.choice(sorted(name for name, one in MUTANTS.items() if one.check == "agreement"))
    keys = random.choice(({}, {}, {"duplicate": 0.3}, {"acceptors": 5}, {"horizon": "2s"}))
    search = "--seeds", f"{seed}:{seed + 40}", "--max-failures", "1", "--no-shrink"
    words = random.choice((
        ("fuzz", "--protocol", bug, *search),
        ("fuzz", bug, "--strategy", random.choice(("random-delays", "pct")), *search),
        ("run", "duel", "--protocol", "ignores-accepted-values", "--seed", str(seed)),
        ("replay", bug),
        ("replay", bug, "--exact", "--set", "horizon=1ms"),
        ("shrink", bug, "--max-seconds", "0.01"),
        ("replay", bug, "--without", "1"),
        ("replay", bug, "--protocol", "multi-paxos"),
    ))  # fmt: skip
    return Command(words, keys)


def breaches_of_commands(command):
    """A printed command is taken, warns of nothing new, and shows the failure that it promises."""
    known = set().union(*map(subjects_of, command.complaints), command.keys)
    for title, printed in command.printed_commands():
        followed = printed
        if "--max-seconds" in printed.words:  # a search, which promises no failure
            followed = printed.with_words("--seeds", "2")
        if printed.words[0] == "fuzz":
            followed = followed.with_words("--no-shrink")
        if followed.refusal:
            yield title, f"{printed} is refused: {followed.refusal}"
        for warning in followed.complaints:
            if subjects_of(warning) - known:
                yield title, f"{printed} warns: {warning}"
        is_violated = re.search("is (again )?violated", followed.text)
        if re.match(SHOWS_A_FAILURE, title) and not is_violated:
            yield title, f"{printed} shows no violation"


@in_parts(ci=4, quality=24, full=300)
@pytest.mark.usefixtures("few_watched_steps", "few_similar_runs")
def test_a_printed_command_does_what_its_title_says(seeds):
    assert breaches(draw_failing, breaches_of_commands, seeds) == []


def stuck_commands(seeds):
    """Yield the commands for stalls in scenarios that `fuzz` has varied, and that it has drawn."""
    Path("waits.py").write_text(WAITS, encoding="utf-8")
    lasting = Scenario.named("lasting").replace(protocol="waits.py:Waits", requests=12)
    lasting = lasting.replace(liveness_deadline="1s", **{"nemesis.until": "200ms"})
    variation = Variation(lasting.with_given_keys(["requests"]), seeds_each=1)
    report = FuzzReport(scenario=lasting, strategy="", checks=(), seeds=seeds, jobs=1, before=0)
    fitter = Fitter(
        {"name": "drawn", "protocol": "float-majority", "acceptors": 3, "pump": "plain"}
    )
    down = {"failed_acceptors": 1, "liveness_deadline": "1s", "horizon": "2s", "nemesis": "none"}
    for seed in seeds:
        varied = variation.scenario_of(seed, earlier_runs=SMALL_FIRST + seed)
        if simulate(varied, seed=seed, schedule=()).verdict == "violated":
            report.first_late = LateSchedule(seed, "", varied.to_dict())
            yield Command.of_line(report.late_command("--no-shrink"))
        drawn = draw_scenario(fitter, seed).replace(**down)
        if simulate(drawn, seed=seed, schedule=()).verdict == "violated":
            yield Command.of_line(StuckRun(drawn, seed, "").command)


@pytest.mark.usefixtures("few_watched_steps")
@in_parts(ci=2, quality=6, full=100)
def test_the_command_for_a_stuck_seed_shows_it_and_warns_of_no_key(seeds):
    commands = list(stuck_commands(seeds))

    assert {one.words[0] for one in commands} == {"fuzz", "run"}
    assert [(str(one), one.complaints) for one in commands if one.complaints or one.code != 1] == []


TAKES_NO_REQUESTS = """\
from typing import NamedTuple

from paxos_des import Node

class Hello(NamedTuple):
    pass

class Greets(Node):
    def run(self):
        self.learned(0, "hello")
        while True:
            yield self.receive(Hello)

class Listens(Node):
    def on_message(self, sender, message):
        pass
"""


@pytest.mark.parametrize(
    "name", ["node=greets.py:Greets", "a=greets.py:Greets,b=greets.py:Listens"]
)
def test_a_protocol_that_receives_no_request_is_not_stuck_after_the_advice(name):
    Path("greets.py").write_text(TAKES_NO_REQUESTS, encoding="utf-8")
    found = Command(("fuzz", name, "--seeds", "9", "--no-shrink", "--set", "requests=30"))

    assert "liveness is violated" in found.text
    assert "add --set requests=0." in " ".join(found.text.split())
    assert "nodes_needed" not in found.text
    assert "is violated" not in found.with_words("--set", "requests=0").text


@pytest.mark.sampled(every=2)
@pytest.mark.usefixtures("few_watched_steps", "few_similar_runs")
@pytest.mark.parametrize("search", [(), ("lasting",)], ids=["scripted crash", "drawn faults"])
def test_after_the_advice_to_declare_nodes_needed_a_saved_stall_is_called_obsolete(search):
    Path("waits.py").write_text(WAITS, encoding="utf-8")
    Path("meant.py").write_text(f'{WAITS}    nodes_needed = "all"\n', encoding="utf-8")
    found = Command(("fuzz", *search, "--protocol", "waits.py:Waits", "--no-shrink"))
    assert found.with_words("--seeds", "1" if search else "9", "--out", "found").code == 1
    [file] = map(str, Path("found").glob("*.json"))
    assert Command(("replay", file)).code == 1

    replayed = Command(("replay", file, "--protocol", "meant.py:Waits"))

    assert "the failure is obsolete" in (replayed.refusal or replayed.text)
    assert list(replayed.printed_commands()) == []
    edited = Command(("replay", file), {"nemesis": "none", "failed_nodes": 2})
    assert "obsolete" not in edited.text + str(edited.refusal)


LONELY = """
from paxos_des import Node

class Lonely(Node):
    def on_request(self, request):
        self.reply(request)
"""


@pytest.mark.parametrize("protocol", ["lonely.py:Lonely", "a=lonely.py:Lonely,b=lonely.py:Lonely"])
def test_one_node_is_advised_only_if_the_protocol_can_have_one(protocol):
    Path("lonely.py").write_text(LONELY, encoding="utf-8")
    command = Command(("run", "--protocol", protocol), {"requests": 1, "nemesis": "none"})

    assert NO_CONTACT in command.text
    for keys in settings_advised(re.search(f"{NO_CONTACT}.*", command.text)[0]):
        assert command.with_keys(keys).code == 0
        assert NO_CONTACT not in command.with_keys(keys).text


def test_a_seed_ends_the_lockstep_of_the_default_schedule():
    words = "run", "--protocol", f"{ROOT}/tests/common/stalls.py:Election"
    keys = {"requests": 1, "horizon": "3s", "nemesis": "none"}
    command = Command((*words, "--default-schedule"), keys)

    assert (command.code, "(give a seed, or set default_seed)" in command.text) == (3, True)
    assert command.with_keys({"default_seed": 1}).code == 0
    assert Command((*words, "--seed", "1"), keys).code == 0


def test_a_failure_that_explore_saves_as_advised_is_replayed_by_its_command():
    command = Command(("explore", "duel", "--protocol", "ignores-accepted-values"))
    option, _ = options_in(command.text.splitlines()[-1])

    [(_, replay)] = command.with_words(option, "saved").printed_commands()

    assert (replay.code, replay.complaints) == (1, [])


# Refusals of arguments.

ARGUMENTS = {
    "run": ("duel",),
    "fuzz": ("duel", "--seeds", "1"),
    "explore": ("duel", "--set", "leaders=1"),
    "replay": ("ignores-accepted-values",),
    "shrink": ("ignores-accepted-values",),
}


@pytest.mark.parametrize("name", ARGUMENTS)
def test_in_place_of_plot_an_option_is_named_that_draws_the_run(name):
    refusal = Command((name, *ARGUMENTS[name], "--plot", "x.png")).refusal
    other = re.search(r"`(\w+) --", refusal)
    words = (other[1], *ARGUMENTS["replay"]) if other else (name, *ARGUMENTS[name])

    assert Command((*words, options_in(refusal)[0], "x.svg")).refusal is None
    assert Path("x.svg").read_text(encoding="utf-8").count("<svg") >= 1


@pytest.mark.usefixtures("few_watched_steps")
@pytest.mark.sampled(every=4)
@pytest.mark.parametrize("pattern", ["my.toml", "my.jsonl", "my/bug.json", "my/*.jsonl"])
def test_a_file_of_the_wrong_kind_is_taken_by_each_command_that_the_refusal_names(pattern):
    Path("my.toml").write_text('from = "duel"', encoding="utf-8")
    assert Command(("run", "duel", "--trace", "my.jsonl")).code == 0
    assert Command(("fuzz", "duel", "--seeds", "1", "--out", "my")).code == 0
    as_failure("ignores-accepted-values").save("my/bug.json")
    file = str(next(Path().glob(pattern)))
    refusals = {Command((name, file)).refusal for name in ("run", "check", "shrink")} - {None}
    assert refusals, file
    for refusal in refusals:
        for name in re.findall(r"`(\w+)`", refusal.partition("got ")[2].partition(": ")[2]):
            words = [name, "my" if "its directory" in refusal else file]
            if name == "fuzz":
                words += ["--seeds", "1"]
            elif "--seed N" in refusal:
                words += ["--seed", "1"]
            assert Command(tuple(words)).refusal is None, (refusal, words)


@pytest.mark.parametrize(
    ("line", "said", "more"),
    [
        ("fuzz duel --seeds 1..3", "write 1:4", "--seeds 1:4"),
        ("explore takeovers", "set reads = 'log'", "--set reads=log --max-memory 1"),
    ],
)
def test_a_refused_command_is_taken_with_what_the_refusal_names(line, said, more):
    command = Command(tuple(line.split()))

    assert said in command.refusal
    assert command.with_words(*more.split()).refusal is None


def test_the_key_that_is_recommended_for_disjoint_quorums_leads_to_a_disagreement():
    words = "fuzz", "duel", "--seeds", "100"
    refused = Command(words, {"acceptors": 5, "quorums": "flexible 2 2"})
    (keys,) = settings_advised(refused.refusal)
    search = refused.with_keys(keys).with_words("--no-shrink", "--check", "agreement")

    assert search.with_words("--max-failures", "1").code == 1


@pytest.mark.parametrize("preset", ["duel", "2009"])
def test_a_run_is_unknown_for_a_reason_that_no_ok_run_has(preset):
    verdicts = set()
    for horizon_ms in range(1, 30):
        run = simulate(preset, seed=0, requests=2, horizon=f"{horizon_ms}ms", grace_period="0us")
        has_learned = any(run.leader_histories.values())
        verdicts.add(run.verdict)

        assert ("nothing is learned" in run.reasons.get("something-chosen", "")) != has_learned
    assert verdicts == {"ok", "unknown"}


# The laws notice wrong advice.


def test_a_wrong_key_in_a_warning_is_noticed(monkeypatch):
    monkeypatch.setattr(idle_faults, "_failed_key", lambda _: 'horizon = "9s"')
    command = Command(("run", "duel"), {"failed_at": "900ms"})

    assert list(breaches_of_run(command))


@pytest.mark.quality
def test_a_wrong_key_in_the_advice_of_a_search_is_noticed(monkeypatch):
    command = Command(("fuzz", "--seeds", "3", "--no-shrink"), {"nemesis": "none", "clients": 2})
    assert "fuzz without setting clients and nemesis " in " ".join(command.text.split())

    monkeypatch.setattr(untried, "_keys_in_the_way", lambda *_: ["clients"])

    assert list(breaches_of_search(replace(command)))


def test_a_command_with_an_idle_key_is_noticed(monkeypatch):
    monkeypatch.setattr(shell_commands, "without_subjects", lambda scenario, _: scenario)

    assert any(one.complaints for one in stuck_commands([0]))
