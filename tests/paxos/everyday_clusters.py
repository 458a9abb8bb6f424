"""Draws clusters as users set them up, and says which of their requests take too long.

All timeouts have their defaults. Faults end at `CALM_S`, or leave a quorum and a leader.

At worst, a pending request waits for an election, for the new primary to run phase 1 and catch up,
and for its client to try each leader twice. Each lost message can add a timeout. After this
recovery, requests wait only for the network and disks.
"""

from math import ceil, log
from random import Random
from typing import NamedTuple

from paxos_des import Scenario, simulate
from paxos_des.sim.events import CompleteEvent, InvokeEvent

CALM_S = 12
LATER_S = 10
"""Requests go on for so long after the bound."""
BAD_LUCK = 1e-6
"""The bound allows for so many losses in a row that more have this probability."""


class Drawn(NamedTuple):
    """A scenario, and the times that its requests may take."""

    scenario: Scenario
    bound_s: float  # from the end of the faults
    usual_s: float  # for the hops and writes of a request
    has_lease: bool  # that is long enough for a round trip


def draw(seed):
    random = Random(seed)  # noqa: S311
    pick = random.choice
    delay_ms, fsync_ms = pick([1, 5, 20, 80, 150, 240, 300]), pick([0, 0, 1, 10])
    gap_ms = pick([200, 500, 1300, 3000])
    keys = {
        "acceptors": pick([3, 3, 4, 5, 5, 7, 9]), "leaders": pick([1, 2, 2, 3, 3, 4]),
        "delay": pick([f"{delay_ms}ms", f"uniform {delay_ms * 100}us {delay_ms}ms"]),
        "fsync": f"{fsync_ms}ms", "drop": pick([0, 0, 0, 0.01, 0.05, 0.2]),
        "duplicate": pick([0, 0, 0.1]), "transport": pick(["datagram", "datagram", "ordered"]),
        "phase1": pick(["stable", "stable", "per-slot"]), "batch_size": pick([1, 1, 4]),
        "elections": pick(["highest-index", "highest-ballot"]), "check_quorum": pick(["off", "on"]),
        "initial_primaries": pick(["highest", "highest", "all", "none"]),
        "first_contact": pick(["highest", "highest", "own", "spread"]), "clients": pick([1, 1, 2]),
    }  # fmt: skip
    gap, in_flight = f"{gap_ms}ms", 1
    if random.random() < 0.6:
        keys |= {"arrivals": "open", "interarrival_min": gap, "interarrival_max": gap}
        in_flight = ceil(6 * (delay_ms + 2 * fsync_ms) / gap_ms)
    else:
        keys |= {"max_in_flight": 1, "think_min": gap, "think_max": gap}
    if random.random() < 0.6:
        keys |= {"state_machine": "kv", "operations": {"put": 1, "get": 2}, "key_count": 50}
        keys["snapshot_interval"] = pick(["never", 5, 30])
        keys["reads"] = pick(["log", "lease"]) if keys["phase1"] == "stable" else "log"
    spare = _draw_acceptors(random, keys, in_flight * keys["clients"])
    keys["faults"] = [_passing_fault(random, keys) for _ in range(random.randrange(6))]
    for index in random.sample(range(keys["acceptors"]), pick([0, spare])):  # these start late
        keys["faults"].append({"at": "0s", "crash": f"acceptor-{index}", "duration": "3s"})
    keys["faults"] += _lasting_faults(random, keys, spare)
    scenario = Scenario(**keys)
    hop_s = (delay_ms + 2 * fsync_ms) / 1e3  # a write may wait for another
    bound_s = _bound_s(scenario, hop_s)
    last_s = CALM_S + LATER_S + _bound_s(scenario.replace(drop=0), hop_s)
    scenario = scenario.replace(
        requests=scenario.clients * ceil(last_s * 1e3 / gap_ms), stop_when="answered",
        horizon=f"{ceil(last_s + bound_s + gap_ms / 1e3) + 1}s",
    )  # fmt: skip
    usual_s = (4 if scenario.phase1 == "stable" else 6) * hop_s + scenario.batch_wait_us / 1e6
    has_lease = scenario.reads == "lease" and 3e6 * hop_s < scenario.lease_duration_us
    return Drawn(scenario, bound_s, usual_s, has_lease)


def _draw_acceptors(random, keys, in_flight):
    """Add quorums or changes, and return how many acceptors may stay down."""
    size, kind = keys["acceptors"], random.choice(["plain", "plain", "other", "changing"])
    if kind == "other" and size in (4, 9):
        keys["quorums"] = "grid 2 2" if size == 4 else "grid 3 3"
        return 1
    if kind == "other":
        first = random.randint(2, size)
        keys["quorums"] = f"flexible {first} {size + 1 - first}"
        return min(size - first, first - 1)
    if kind == "changing":
        # The lag limits the slots in flight. No bound holds for a load above that capacity.
        lag = max(random.choice([3, 5, 10, 50]), 2 * in_flight)
        keys |= {"standby_acceptors": 2, "reconfiguration_lag": lag}
        times_ms = sorted(random.sample(range(CALM_S * 1000), random.randint(1, 2)))
        keys["reconfigurations"] = [
            {"at": f"{at_ms}ms", "replace": [f"acceptor-{old}", f"acceptor-{size + old}"]}
            for old, at_ms in enumerate(times_ms)
        ]
    return (size - 1) // 2


def _passing_fault(random, keys):
    leaders = [f"leader-{index}" for index in range(keys["leaders"])]
    acceptors = [f"acceptor-{index}" for index in range(keys["acceptors"])]
    at_ms = random.choice([0, *random.sample(range(CALM_S * 1000 - 100), 4)])
    lasts_ms = random.choice([100, *random.choices(range(100, CALM_S * 1000 - at_ms + 1), k=3)])
    leader = random.choice(leaders)
    others = [name for name in leaders + acceptors if name != leader]
    node = random.choice([leader, leader, *random.sample(acceptors, 2), "leader-*", "acceptor-*"])
    beside = random.sample(others, random.randrange(len(others)))
    rest = [name for name in others if name not in beside]
    fault = random.choice([
        {"crash": node}, {"crash": node}, {"fail": node}, {"pause": node},
        {"cut": random.sample([leader, random.choice([*others, "client-0"])], 2)},
        {"partition": [[leader, *beside], [*rest, "client-*"]]},
    ])  # fmt: skip
    return {"at": f"{at_ms}ms", "duration": f"{lasts_ms}ms", **fault}


def _lasting_faults(random, keys, spare):
    """Return crashes for good. Those of leaders come before a `peer_timeout` is over, after which
    they might have the only snapshot.
    """
    down = random.sample(range(keys["acceptors"]), random.choice([0, spare]))
    names = [f"acceptor-{index}" for index in down]
    down = random.sample(range(keys["leaders"]), random.randrange(keys["leaders"]))
    names += [f"leader-{index}" for index in down]
    return [{"at": f"{random.randrange(10_000)}ms", "crash": name} for name in names]


def _bound_s(scenario, hop_s):
    """Return the time for an election, phase 1, catching up, and a client that asks each leader."""
    election_s = 2 * 2 + 1  # a leader that wakes up skips one `heartbeat_timeout`
    repair_s = 2 * (scenario.retransmit_timeout_us + scenario.gap_timeout_us) / 1e6
    round_s = scenario.leaders * scenario.request_timeout_us / 1e6
    rounds = 2
    if scenario.drop:
        rounds += ceil(log(BAD_LUCK) / log(1 - (1 - scenario.drop) ** 2))
    return election_s + repair_s + rounds * (round_s + 8 * hop_s)


def misses(drawn, seed):
    """Return a sentence for each request that breaks the law of progress."""
    sent_s, answers = {}, {}

    def observe(cluster, _):
        observe = cluster.trace.observe
        observe(InvokeEvent, lambda entry: sent_s.setdefault(entry.command, entry.time_us / 1e6))
        observe(CompleteEvent, lambda entry: answers.setdefault(entry.command, entry))

    scenario = drawn.scenario
    run = simulate(scenario, seed=seed, record="nothing", observe=observe)
    found = [str(run)] if run.verdict == "violated" else []
    for command, start_s in sent_s.items():
        answer = answers.get(command)
        end_s = (run.stats.simulated_us if answer is None else answer.time_us) / 1e6
        is_later = start_s > CALM_S + drawn.bound_s and not scenario.drop
        due_s = start_s + drawn.usual_s if is_later else max(start_s, CALM_S) + drawn.bound_s
        if round(end_s - due_s, 6) > 0:
            found.append(f"{command} takes from {start_s} s to {end_s} s, and is due at {due_s} s")
        elif is_later and drawn.has_lease and answer and answer.slot and "get" in command.operation:
            found.append(f"{command} at {start_s} s takes a slot")
    return found
