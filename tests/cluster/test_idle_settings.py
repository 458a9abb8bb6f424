"""A setting that cannot affect the protocol gets one warning, and one that can gets none."""

import copy
import warnings
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des import Node, Program, Scenario, simulate
from paxos_des.cluster.idle_settings.watch import SettingsWatch
from paxos_des.errors import InputError
from paxos_des.paxos import MUTANTS, Acceptor
from paxos_des.search.exploring import explore
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.testing import UntestedWarning, assert_safe, runs, scenarios

pytestmark = pytest.mark.usefixtures("no_fresh_process")


def said_by(function, *arguments, **options):
    with warnings.catch_warnings(record=True, action="always") as caught:
        function(*arguments, **options)
    return [str(one.message) for one in caught if "no effect" in str(one.message)]


class Ping(NamedTuple):
    pass


class Talks(Node):
    """node-0 pings the others. Nothing is stored, and nobody leads."""

    params = {"period": 0.02, "spare": 1}  # noqa: RUF012

    def on_start(self):
        self.learned(0, "started")
        if self.name == "node-0":
            self.on_timer("ping")

    def on_timer(self, name):
        self.send(self.peers, Ping())
        self.set_timer(name, self.params["period"])

    def on_message(self, *_):
        pass


class UsesAll(Talks):
    def on_message(self, *_):
        self.storage["last"] = self.wall_clock, self.random.random(), {**self.params}["spare"]
        self.believes("node-0")


class ReadsNow(Talks):
    def on_timer(self, name):
        self.last = self.now
        super().on_timer(name)


def own(protocol=Talks, **keys):
    if issubclass(protocol, Program):
        protocol = {"node": protocol}  # it is no role beside Talks
    return Scenario(**{"protocol": protocol, "horizon": "100ms", **keys})


def paxos(**keys):
    return Scenario(**{"acceptors": 3, "requests": 4, **keys})


def faults(*tables):
    return {"faults": [{"at": "30ms", **one} for one in tables]}


def nemesis(**keys):
    return {"nemesis": {"until": "80ms", "every": "10ms", **keys}}


MUTE = {"leave": "node-0", "state": "mute"}
FAILURES = {"node": "node-1", "time_to_failure": "30ms", "time_to_repair": "5ms"}


@pytest.mark.parametrize(
    ("keys", "why"),
    [
        ({"clocks": [{"node": "node-1", "offset": "1s"}]}, "wall_clock"),
        ({"clocks": [{"node": "node-1", "rate": 2}]}, "set a timer or read the time"),
        ({"fsync": "1ms"}, "nothing was written"),
        ({"disks": "on"}, "nothing was written"),
        ({"params": {"spare": 2}}, "no node read self.params['spare']"),
        ({"disk_faults": {"torn": 0.5}, **faults({"crash": "node-1"})}, "nothing was written"),
        (faults({"clock-jump": "node-1", "amount": "1s"}), "wall_clock"),
        (faults({"corrupt": "node-1", "duration": "1ms"}), "nothing was written"),
        (faults({"fsync-fails": "node-1"}), "nothing was written"),
        (faults({"disk-latency": "node-1", "amount": "1ms"}), "nothing was written"),
        (faults({"wipe": "node-1"}), "beyond a crash"),
        (faults({"crash": "node-1", "when": "before-durable"}), "nothing was written"),
        (nemesis(kinds=["disk-latency", "cut"]), "disk-latency in nemesis.kinds"),
        ({"random_failures": [FAILURES | {"fault": "wipe"}]}, "beyond a crash"),
    ],
)
def test_a_setting_needs_a_protocol_that_uses_it(keys, why):
    (sentence,) = said_by(simulate, own(**keys))

    assert why in sentence
    assert said_by(simulate, own(UsesAll, **keys)) == []


def link(source, target, **keys):
    return {"from": source, "to": target, **keys}


CRASH, CUT = {"crash": "node-1", "at": "10ms"}, {"cut": ["node-0", "node-1"], "at": "10ms"}
FILTER = {"filter": ["node-0", "node-1"], "types": ["Ping"]}
OFFSET = {"node": "node-1", "offset": "1s"}


@pytest.mark.parametrize(
    ("idle", "twin", "why"),
    [
        (faults(CRASH, {"heal": "node-1"}), faults(CRASH, {"restart": "node-1"}), "only fail"),
        (faults({"heal": "node-1"}), faults({"fail": "node-0"}, {"heal": "node-0"}), "only fail"),
        (faults(CUT, {"heal": ["node-1", "node-0"]}), faults(CUT, {"heal": CUT["cut"]}), "ends"),
        (faults(MUTE, {"restart": "node-0"}), faults(MUTE, {"heal": CUT["cut"]}), "only crash"),
        (faults(MUTE, {"heal": ["node-1", "node-0"]}),
         faults(MUTE | {"state": "crash"}, {"restart": "node-0"}), "only cut"),
        (faults({"heal": "all"}), faults(CUT, {"heal": "all"}), "no fault is active"),
        (faults({"cut": ["node-1", "node-0"]}), faults(CUT), "no message was sent there"),
        (faults(FILTER | {"types": ["Quit"]}), faults(FILTER), "no Quit was sent"),
        (faults(FILTER | {"types": ["Ping", "Quit"]}), faults(FILTER), "Quit in the fault"),
        (faults({"slow": "node-1", "amount": "0us"}), faults({"slow": "node-1", "amount": "1ms"}),
         "amount is 0"),
        (faults({"corrupt": "node-1"}, CRASH | {"at": "50ms"}),
         faults({"corrupt": "node-1"}, CRASH | {"at": "50ms", "duration": "1ms"}),
         "only after a crash"),
        (faults({"corrupt": "node-1", "duration": "1ms", "records_back": 9}),
         faults({"corrupt": "node-1", "duration": "1ms"}), "no such record"),
        (faults({"power-loss": "node-1"}), faults(CRASH), "only a Program"),
        (faults({"partition": "primary-alone", "draw": 3}),
         faults({"partition": "isolate", "draw": 3}), "only one form"),
        ({"disk_faults": {"torn": 1}}, {"disk_faults": {"torn": 1}, **faults(CRASH)}, "no node cr"),
        ({"clocks": [OFFSET, OFFSET | {"node": "*"}]}, {"clocks": [OFFSET | {"node": "*"}, OFFSET]},
         "later rules"),
        ({"random_failures": [FAILURES | {"time_to_failure": "1s"}]},
         {"random_failures": [FAILURES]}, "before any failure"),
        (nemesis(kinds=["corrupt"]), nemesis(kinds=["corrupt"], bounded="no"), "too few nodes"),
        (nemesis(kinds=["cut"], drift=0.2), nemesis(kinds=["clock-rate"], drift=0.2), "clock-rate"),
        (nemesis(kinds=["cut"], by=["1ms", "2ms"]), nemesis(by=["1ms", "2ms"]), "nemesis.by"),
        (nemesis(kinds=["cut"], without=["crash"]), nemesis(without=["crash"]), "without"),
        (nemesis(kinds=["filter"]), nemesis(kinds=["cut"]), "messages of clients"),
        ({"drop": 0.1, "links": [link("*", "*", drop=0.2)]},
         {"drop": 0.1, "links": [link("*", "node-1", drop=0.2)]}, "on every link"),
        ({"links": [link("node-1", "*", drop=0.2)]}, {"links": [link("*", "node-1", drop=0.2)]},
         "no message was sent there"),
        ({"nodes": 1, "drop": 0.1}, {"drop": 0.1}, "no message was sent"),
        ({"nodes": 1, "bandwidth": "1MB/s"}, {"bandwidth": "1MB/s"}, "no message was sent"),
        ({"request_timeout": "1s", "retry_jitter": 0.1}, {}, "and retry_jitter have no effect"),
        ({"liveness_deadline": "10ms"}, {}, "no client sends a request"),
    ],
)  # fmt: skip
def test_a_setting_needs_the_right_place_and_time(idle, twin, why):
    (sentence,) = said_by(simulate, own(UsesAll, **idle))

    assert why in sentence
    assert said_by(simulate, own(UsesAll, **twin)) == []


KV = {"state_machine": "kv", "operations": {"put": 1, "get": 1}}


@pytest.mark.parametrize(
    ("key", "without", "needed"),
    [
        ({"interarrival_max": "20ms"}, {}, {"arrivals": "open"}),
        ({"request_timeout_max": "9s"}, {"client_retries": "off"}, {}),
        ({"pump_wait": "1ms"}, {}, {"pump": "adversarial"}),
        ({"grace_period": "1s"}, {"stop_when": "horizon", "horizon": "2s"}, {}),
        ({"duplicate": 0.5}, {"transport": "ordered"}, {}),
        ({"transport_retry": "1ms"}, {"drop": 0.1}, {"drop": 0.1, "transport": "ordered"}),
        ({"first_contact": "spread"}, {"leaders": 1}, {}),
        ({"event_limit": 10}, {}, None),
        ({"intra_region_delay": "5ms"}, {}, None),
        ({"heartbeat_interval": "1ms"}, {"heartbeats": "off"}, {}),
        ({"heartbeat_timeout": "3ms"}, {"leaders": 1}, {}),
        ({"catch_up_interval": "1ms"}, {"leaders": 1, "drop": 0.2}, {}),
        ({"window": 1}, {"phase1": "per-slot"}, {}),
        ({"batch_wait": "5ms"}, {}, {"batch_size": 2}),
        ({"batch_size": 2}, {"batch_wait": "0us", "phase1": "per-slot"}, {}),
        ({"peer_timeout": "1ms"}, KV, KV | {"snapshot_interval": 2}),
        ({"lease_duration": "1s"}, KV, KV | {"reads": "lease"}),
        ({"clocks": [{"node": "*", "offset": "1s"}]}, {}, None),
    ],
)
def test_a_key_of_paxos_that_gets_a_warning_changes_no_run(key, without, needed):
    assert len(said_by(simulate, paxos(**key, **without))) == 1
    with warnings.catch_warnings(action="ignore"):
        one, other = (simulate(paxos(**keys, **without)) for keys in (key, {}))
    assert (one.stats.messages, one.stats.reply_us) == (other.stats.messages, other.stats.reply_us)
    assert needed is None or said_by(simulate, paxos(**key, **needed)) == []


@pytest.mark.parametrize(
    ("keys", "why"),
    [
        ({"state_machine": "kv", "reads": "lease"}, "no reads"),
        (KV | {"snapshot_interval": 99}, "too few slots"),
        ({"standby_acceptors": 1}, "no reconfiguration adds"),
    ],
)
def test_a_feature_of_paxos_that_never_comes_into_play_is_named(keys, why):
    assert [why in one for one in said_by(simulate, paxos(**keys))] == [True]


def test_a_jump_that_moves_timers_gets_a_warning_only_if_the_node_reads_now():
    keys = faults({"clock-jump": "node-0", "amount": "-5ms"})

    assert said_by(simulate, own(**keys)) == []
    assert "beyond moving timers" in said_by(simulate, own(ReadsNow, **keys))[0]


def test_what_a_preset_sets_is_not_reported():
    preset = Scenario.named("own").replace(protocol=Talks, horizon="7s")
    saved = Scenario.from_dict(preset.to_dict(), where="saved")

    assert said_by(simulate, preset) == said_by(simulate, saved) == []
    assert said_by(simulate, Scenario.named("crashes").replace(heartbeats="off", requests=2)) == []
    assert len(said_by(simulate, preset.replace(fsync="7ms"))) == 1


def test_a_schedule_and_a_violated_run_get_no_warning():
    class Fails(Talks):
        def on_message(self, *_):
            raise ValueError

    assert said_by(simulate, own(fsync="1ms"), seed=1, schedule=[]) == []
    assert said_by(simulate, own(Fails, fsync="1ms")) == []


def test_watched_params_are_an_ordinary_dict_and_change_no_digest():
    class Stores(Talks):
        def on_start(self):
            self.storage["params"] = copy.deepcopy(self.params), self.params
            assert self.params == {"period": 0.02, "spare": 2}

    scenario = own(Stores, params={"spare": 2})

    assert said_by(simulate, scenario) == []
    assert simulate(scenario).digest == simulate(scenario, seed=0, schedule=[]).digest
    assert simulate(scenario).verdicts["no-exceptions"] == "ok"


IDLE = {"fsync": "1ms", "pump_wait": "1ms"}


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("jobs", [1, 2])
def test_fuzz_and_sweep_warn_once(jobs):
    from paxos_des.sweep import sweep  # noqa: PLC0415 - it is slow to import

    scenario = paxos(**faults({"heal": "leader-0"}), pump_wait="1ms")
    options = {"replications": 2, "jobs": jobs}

    assert len(said_by(fuzz, scenario, range(4), jobs=jobs, strategy="random-delays")) == 2
    assert len(said_by(sweep, {"leaders": [1, 2]}, scenario, **options)) == 2
    assert len(said_by(sweep, {"pump": ["plain", "adversarial"]}, scenario, **options)) == 1


def test_fuzz_is_silent_if_some_run_uses_a_setting(tmp_path):
    class Seldom(Talks):
        def on_start(self):
            if self.random.random() < 0.1:
                self.storage["rare"] = 1

    assert any(said_by(simulate, own(Seldom, fsync="1ms"), seed=seed) for seed in range(20))
    assert said_by(fuzz, own(Seldom, fsync="1ms"), range(20)) == []
    for _ in ("first", "from the journal"):
        assert len(said_by(fuzz, own(**IDLE), range(3), folder=tmp_path)) == 2


def test_pct_names_the_faults_that_it_leaves_out():
    scenario = paxos(**faults({"pause": "primary", "at": "1ms"}))

    assert said_by(fuzz, scenario, range(2), strategy="pct") == [
        "faults has no effect: the strategy picks the order of events and crashes"
    ]


def test_run_prints_one_line_and_keeps_its_exit_code():
    code, _, errors = in_process("run", "duel", "--set", "batch_wait=5ms")

    assert (code, errors) == (
        0,
        "paxos-des: batch_wait has no effect: it needs a batch_size above 1 [idle-setting]\n",
    )


def test_hypothesis_warns_once_and_only_of_fixed_keys():
    @settings(max_examples=5, derandomize=True, database=None, deadline=None)
    @given(runs(scenarios(requests=2, clocks=[{"node": "*", "offset": "1s"}])))
    def check(run):
        assert_safe(run)

    with pytest.warns(UntestedWarning) as caught:
        check()

    assert [str(one.message)[:24] for one in caught] == ["the offset of the clock "]


# The wall clock.

SKEW = {"clocks": [OFFSET], **faults({"clock-jump": "node-1", "amount": "-3s"})}


def test_the_wall_clock_has_offset_and_jumps_and_now_has_none():
    ahead = []

    class Looks(Talks):
        def on_message(self, *_):
            if self.name == "node-1":
                ahead.append(round(self.wall_clock - self.now, 6))

    simulate(own(Looks, **SKEW))
    simulate(own(Looks, horizon="10ms"))

    assert ahead == [1, 1, -2, -2, -2, 0]


def test_a_node_may_put_the_wall_clock_into_another_object():
    class Stamps(Talks):
        def on_message(self, *_):
            self.entry = Mixin()
            self.entry.wall_clock = self.wall_clock

    assert simulate(own(Stamps)).verdict == "ok"


class Mixin:
    wall_clock = "mine"


def test_explore_refuses_the_wall_clock():
    with pytest.raises(InputError, match="it reads the time"):
        explore(own(UsesAll))


class Hosts(Program):
    packages = ()
    tick_interval = 0.02


def test_a_program_sees_the_same_wall_clock_in_time():
    differences = set()

    class Reads(Hosts):
        def tick(self):
            import time  # noqa: PLC0415 - that of the node

            differences.add(round(time.time() - self.wall_clock, 3))

    class ReadsOnlyTime(Hosts):
        def main(self):
            import time  # noqa: PLC0415 - likewise

            time.time()

    assert said_by(simulate, own(Reads, **SKEW)) == []
    assert len(differences) == 1
    assert said_by(simulate, own(ReadsOnlyTime, **SKEW)) == []
    assert len(said_by(simulate, own(Hosts, **SKEW))) == 1


def test_a_loss_of_power_needs_a_program_with_files():
    class Writes(Hosts):
        def main(self):
            with open("state", "w", encoding="utf-8") as file:  # noqa: PTH123
                file.write("text")

    keys = faults({"power-loss": "node-1"})

    assert "no file was written" in said_by(simulate, own(Hosts, **keys))[0]
    assert said_by(simulate, own(Writes, **keys)) == []


def test_a_number_of_nodes_does_not_count_for_paxos():
    scenario = Scenario(nodes=5, requests=1)

    assert Scenario.from_dict(scenario.to_dict(), where="saved") == scenario
    with pytest.warns(UntestedWarning, match="nodes has no effect: .*set acceptors"):
        simulate(scenario)


def test_a_restart_does_not_end_a_slow_disk():
    slow = {"disk-latency": "node-1", "amount": "1ms"}
    (said,) = said_by(simulate, own(UsesAll, **faults(slow, {"restart": "node-1"})), seed=0)
    assert "(restart node-1) has no effect: it ends only crash" in said


def test_a_crash_after_a_send_needs_a_message_that_waits_for_the_disk():
    crash = {"at": "0ms", "crash": "acceptor-0", "when": "after-send"}
    scenario = Scenario(requests=3, faults=[crash])

    (said,) = said_by(simulate, scenario, seed=0)

    assert "needs an fsync above 0" in said
    assert said_by(simulate, scenario.replace(fsync="1ms"), seed=0) == []


def test_a_region_that_a_later_pattern_replaces():
    wan = Scenario.named("wan")
    one, other = sorted({region for _, region in wan.regions})[:2]

    (said,) = said_by(simulate, wan.replace(regions={"acceptor-*": one, "*": other}, requests=3))

    assert said.startswith("the region of acceptor-* has no effect: later rules replace it")
    in_order = wan.replace(regions={"*": other, "acceptor-*": one}, requests=3)
    assert said_by(simulate, in_order) == []


def test_regions_need_a_matrix_or_a_fault_that_names_one():
    racks = Scenario(regions={"acceptor-0": "rack-1"}, requests=3)

    assert len(said_by(simulate, racks)) == 1
    assert said_by(simulate, racks.replace(faults=[{"at": "1ms", "fail": "rack-1"}])) == []


def test_a_node_that_is_down_cannot_be_paused():
    crash = {"at": "10ms", "crash": "node-1", "duration": "10ms"}
    early, late = ({"at": at, "pause": "node-1", "duration": "30ms"} for at in ("15ms", "25ms"))

    (sentence,) = said_by(simulate, own(UsesAll, faults=[crash, early]))

    assert "the node is down at that time" in sentence
    assert said_by(simulate, own(UsesAll, faults=[crash, late])) == []
    assert said_by(simulate, own(UsesAll, faults=[crash, early | {"pause": "node-*"}])) == []


@pytest.mark.parametrize("key", [{"batch_size": 4}, {"retransmit_timeout": "100us"}])
def test_the_program_of_2009_names_the_keys_that_it_ignores(key):
    keys = {"requests": 8, "horizon": "20ms"}
    scenario = Scenario(protocol="paxos-2009-one-leader", **keys)

    (sentence,) = said_by(simulate, scenario.replace(**key))

    assert "lack this feature" in sentence
    assert said_by(simulate, Scenario(**keys, **key)) == []


def test_a_cost_applies_to_clients_only_by_their_name():
    (sentence,) = said_by(simulate, Scenario(requests=1, send_cost={"c*": "1ms"}))

    assert sentence.startswith("c* in send_cost has no effect")
    assert said_by(simulate, Scenario(requests=1, send_cost={"client*": "1ms"})) == []


def test_no_mutant_has_a_setting_that_is_known_to_be_idle():
    watches = (SettingsWatch(mutant.scenario) for mutant in MUTANTS.values())

    assert [str(one) for watch in watches for one in watch.open if one.is_wrong is False] == []


def test_explore_warns_of_nodes_that_may_crash_without_a_crash():
    (sentence,) = said_by(explore, "duel", requests=1, crashing="acceptor-*")

    assert sentence.startswith("crashing has no effect")


@pytest.mark.parametrize("when", ["before-durable", "after-durable", "after-send"])
def test_a_crash_at_a_write_needs_a_write_while_it_lasts(when):
    keys = {"arrivals": "open", "interarrival_min": "100ms", "interarrival_max": "100ms"}
    crash = {"at": "150ms", "crash": "acceptor-0", "when": when}
    short, long = (
        Scenario(requests=2, fsync="1ms", faults=[crash | {"duration": duration}], **keys)
        for duration in ("10ms", "60ms")
    )

    (said,) = said_by(simulate, short)

    assert ("a longer duration" if when == "after-send" else "raise its duration") in said
    assert said_by(simulate, long) == []
    assert len(said_by(simulate, short.replace(requests=1, stop_when="horizon", horizon="1s"))) == 1


@pytest.mark.parametrize("kind", ["wipe", "power-loss"])
def test_an_open_connection_feels_more_than_a_crash(kind):
    class Connects(Hosts):
        async def main(self):
            import asyncio  # noqa: PLC0415 - that of the node

            await asyncio.start_server(lambda *_: asyncio.sleep(1), "0.0.0.0", 7000)  # noqa: S104
            if self.name == "node-0":
                await asyncio.sleep(0.001)
                self.connection = await asyncio.open_connection("node-1", 7000)

    keys = {"transport": "ordered", "faults": [{"at": "50ms", kind: "node-1"}]}

    assert any("beyond a crash" in one for one in said_by(simulate, own(Hosts, **keys)))
    assert said_by(simulate, own(Connects, **keys)) == []


ASKS = {"request": "client-0", "operation": ["put", "x", 1]}
STALLED = {"failed_acceptors": 2, "horizon": "1s"}
CITIES = {"leader-0": "a", "acceptor-0": "b", "client-0": "c"}
ROUND_TRIPS = {one: {other: "2ms" for other in "abc" if other != one} for one in "abc"}


@pytest.mark.parametrize(
    ("make", "keys", "why"),
    [
        (own, {"clients": 2}, "clients has no effect: no client sends"),
        (own, nemesis(kinds=["clock-jump"], lasts=["1ms", "2ms"]), "nemesis.lasts has no"),
        (own, nemesis(kinds=["clock-rate"], drift=0), "nemesis.drift is 0"),
        (own, nemesis(kinds=["cut"]) | {"nodes": 1}, "no such link"),
        (paxos, {"client_retries": "off", "timed_out": "ended"}, "it needs a state_machine"),
        (paxos, faults(ASKS) | STALLED | {"max_in_flight": 1}, "awaited earlier responses"),
        (paxos, nemesis(leaves=["crash"]) | faults({"at": "90ms", "heal": "all"})
         | {"liveness_deadline": "9s"}, "on the deadline"),
        (paxos, faults({"misdirected-write": "acceptor-0", "duration": "1ms"})
         | {"grace_period": "1s"}, "beyond a crash: nothing was written to storage after it"),
        (paxos, {"leaders": 1, "acceptors": 1, "regions": CITIES, "latency_matrix": ROUND_TRIPS,
                 "intra_region_delay": "5ms"}, "no link is within a region"),
    ],
)  # fmt: skip
def test_a_setting_that_other_keys_leave_without_work_is_named(make, keys, why):
    assert why in " ".join(said_by(simulate, make(**keys)))


@pytest.mark.parametrize(
    ("base", "name", "value"),
    [(Talks, "drop", 0.5), (Acceptor, "nodes_needed", 2)],
)
def test_an_attribute_that_nothing_reads_is_named(base, name, value):
    (sentence,) = said_by(simulate, own(type("Mine", (base,), {name: value})))

    assert sentence.startswith(f"Mine.{name} has no effect")
