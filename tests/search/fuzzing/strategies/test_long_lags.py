"""A few runs are long: some nodes miss hundreds of requests, and one of them must then lead."""

import pytest
from search.fuzzing.strategies import small_bugs
from search.fuzzing.strategies.starter_features import starter_and

from experiments.raft.raft import Raft
from paxos_des import Node, Scenario, simulate
from paxos_des.cluster.faults.steps import watch_steps
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.default_search import Unnamed, planned_kinds
from paxos_des.search.fuzzing.strategies.lasting_share import lasting_scenario
from paxos_des.search.fuzzing.strategies.long_lags import with_long_lag
from paxos_des.search.fuzzing.strategies.mix import Mix

pytestmark = [
    pytest.mark.usefixtures("restored_import_path", "no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.filterwarnings("ignore:the preset is changed"),
]
LONG_SEED = range(255, 256)


class Echo(Node):
    """Each node that hears of a request replies to it."""

    def on_request(self, request):
        self.send(self.peers, request)
        self.reply(request)

    def on_message(self, _sender, request):
        self.reply(request)


class Forming(Node):
    """Serves once it has heard from all its peers."""

    def on_start(self):
        self.heard = self.storage.map("heard")
        self.on_timer("hello")

    def on_timer(self, timer):
        self.send(self.peers, "hello")
        self.set_timer(timer, 0.1)

    def on_message(self, sender, _message):
        self.heard[sender] = True

    def on_request(self, request):
        if len(self.heard) == len(self.peers):
            self.reply(request)


class Unanimous(Forming):
    """Needs all its peers for every request."""

    def on_request(self, request):
        if len(self.heard) == len(self.peers):
            self.heard.clear()
            self.reply(request)


class ReplaysOnePage(Node):
    """Logs each request, but reads only 64 entries after a restart."""

    cluster_sizes = (1,)
    page = 64

    def on_start(self):
        self.log = self.storage.log("log")
        self.count = len(self.log[: self.page])

    def on_request(self, request):
        self.log.append(request.number)
        self.count += 1
        assert self.count == len(self.log)
        self.reply(request)


class ReplaysAll(ReplaysOnePage):
    page = None


class Recovers(Echo):
    def on_restart(self):
        self.begins_recovery()
        self.ends_recovery()


class FromTable(Echo):
    @staticmethod
    def operations(_random, _client, number):
        return "abcdefghijklmnopqrstuvwxyz"[number]


@pytest.mark.parametrize(
    ("protocol", "keys"),
    [(Forming, {}), (Unanimous, {"nemesis.leaves": []}), (FromTable, {})],
    ids=["start", "transient faults", "table"],
)
def test_a_long_run_keeps_the_assumptions_of_a_correct_protocol(protocol, keys):
    assert not fuzz(protocol=protocol, seeds=LONG_SEED, shrink=False, **keys).violated


def run_and_repliers(scenario):
    steps = []

    def watch(cluster):
        watch_steps(map(cluster.machines.get, scenario.roles.servers), steps.append)

    run = simulate(scenario, seed=0, extend=watch)
    return run, [step.node for step in steps if type(step.message).__name__ == "Reply"]


def test_several_replies_to_one_request_do_not_shorten_the_lag():
    scenario = with_long_lag(lasting_scenario(Unnamed(Echo, {}).scenario()), seed=0)
    (laggard,) = scenario.faults[0].groups[0]

    _, repliers = run_and_repliers(scenario)

    assert laggard not in repliers[100 : 2 * 256]
    assert laggard in repliers[-20:]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("retries", ["off", "on"])
def test_a_node_that_has_lagged_sends_the_last_reply(retries):
    lasting = lasting_scenario(Unnamed(Raft, {"client_retries": retries}).scenario())
    scenario = with_long_lag(lasting, seed=0)
    (laggard,) = scenario.faults[0].groups[0]

    run, repliers = run_and_repliers(scenario)

    assert run.verdicts["liveness"] == "ok"
    assert laggard not in repliers[10:256]
    assert repliers[-1] == laggard


@pytest.mark.parametrize(
    ("protocol", "keys", "is_found"),
    [
        (ReplaysOnePage, {}, True),
        (ReplaysOnePage, {"nemesis.kinds": ["pause"]}, False),
        (ReplaysAll, {}, False),
    ],
    ids=["bug", "no crashes", "twin"],
)
def test_a_long_log_is_replayed(protocol, keys, is_found):
    report = fuzz(protocol=protocol, seeds=LONG_SEED, shrink=False, **keys)

    assert (report.kinds, bool(report.violated)) == ({"long lags": 1}, is_found)


@pytest.mark.parametrize(("protocol", "restarts"), [(Echo, True), (Recovers, False)])
def test_the_laggards_restart_unless_they_recover_from_their_peers(protocol, restarts):
    lasting = lasting_scenario(Unnamed(protocol, {"nodes": 5}).scenario())

    faults = with_long_lag(lasting, seed=0).faults

    crashed = sorted(one.nodes[0] for one in faults if one.kind == "crash")
    assert crashed == (list(faults[0].groups[0]) if restarts else [])


def test_a_limit_on_faults_counts_even_at_its_default_value():
    class ReadsClock(Echo):
        def on_start(self):
            self.started = self.now

    limit = {"nemesis.lasts": ["1ms", "500ms"]}

    free, limited = (planned_kinds(Unnamed(ReadsClock, keys).scenario()) for keys in ({}, limit))

    whole = {"nemesis": Scenario.named("own").nemesis}  # it does not say which keys are meant
    assert planned_kinds(Unnamed(ReadsClock, whole).scenario()) == free
    assert set(free) - set(limited) == {"long lags", "long pauses", "liveness after pauses"}


def test_a_limit_of_a_hundred_slots_misses_the_deadline(tmp_path):
    buggy, _ = starter_and("last_hundred", tmp_path)
    scenario = with_long_lag(lasting_scenario(Unnamed(buggy["protocol"], {}).scenario()), seed=0)

    run = simulate(scenario, seed=0, record="nothing")

    assert run.verdicts["liveness"] == "violated"
    assert run.stats.answered > 256


@pytest.mark.unbudgeted("main use")
def test_the_starter_passes_a_long_run_and_is_not_late(tmp_path):
    report = fuzz(seeds=LONG_SEED, **starter_and("last_hundred", tmp_path)[1])

    assert (report.verdict, report.late, report.kinds) == ("ok", 0, {"long lags": 1})
    assert report.answered_max > 300


@pytest.mark.quality
def test_long_runs_get_at_most_a_tenth_of_the_events(monkeypatch):
    events, charge = {True: 0, False: 0}, Mix.charge

    def counted(mix, part, attempt):
        if part in ("", "long lags", "liveness"):
            events[part == "long lags"] += attempt.steps
        return charge(mix, part, attempt)

    monkeypatch.setattr(Mix, "charge", counted)

    fuzz(protocol=small_bugs.Counter, seeds=256)

    assert 0 < events[True] < events[False] / 9


@pytest.mark.parametrize(
    "keys",
    [
        {},
        {"requests": 30},
        {"nemesis.from": "1s"},
        {"nemesis.until": "6s"},
        {"nemesis.lasts": ["1ms", "600ms"]},
        {"nemesis.lasts": ["1ms", "500ms"]},
    ],
    ids=str,
)
def test_a_length_that_the_user_has_set_is_kept(keys):
    assert ("long lags" in planned_kinds(Unnamed(Echo, keys).scenario())) == (not keys)
