"""The releases themselves make runs and failures of drawn scenarios. Today's code repeats them."""

import shutil
import sys
from itertools import product
from pathlib import Path
from random import Random

import outside_state
import pytest
from checkouts import COMPARED, SEED, call_in, checkout
from sizes import sized

from paxos_des import Scenario

pytestmark = [pytest.mark.compare, pytest.mark.unbudgeted("release")]
HERE = Path(__file__).parent
SCRIPT = HERE / "release_runs.py"
RULES = {
    "9d8db074": {"crash_rules": "v1", "program_rules": "v1", "power_loss_rules": "v1"},
    "66b47dc7": {"crash_rules": "v1", "program_rules": "v1"},
}
"""The keys for the rules of a release that were corrected later."""
OLD_PROGRESS = {"progress_rules": "v1"}
WITH_OLD_PROGRESS = COMPARED[: COMPARED.index("ac199003")]
OLD, NEW = RULES["9d8db074"], dict.fromkeys(RULES["9d8db074"], "v2")


def crashes(random):
    """Return keys with which crashes of one node often overlap."""
    every, longest = random.choice([("10ms", "60ms"), ("30ms", "200ms"), ("60ms", "500ms")])
    return {
        "nemesis": {
            "kinds": random.choice([["crash"], ["crash", "partition"], ["crash", "pause"]]),
            "every": every, "lasts": ["5ms", longest], "until": "1s", "bounded": "yes",
        },
        "fsync": random.choice(["1ms", "uniform 100us 2ms", "exponential 3ms"]),
    }  # fmt: skip


def script(random, node, within_ms):
    """Return crashes at fixed times, most of which wait for a write."""
    whens = ["now", "before-durable", "after-durable", "after-send"]
    return [
        {
            "at": f"{random.randrange(within_ms)}ms", "crash": node,
            "when": random.choice(whens), "duration": f"{random.randrange(1, within_ms // 2)}ms",
        }
        for _ in range(random.randrange(3, 9))
    ]  # fmt: skip


def paxos(random):
    bugs = ["volatile-vote", "volatile-promise", "answers-before-fsync", "learns-from-one-vote"]
    keys = {"protocol": random.choice(bugs), "acceptors": 3, "requests": 20, **crashes(random)}
    if random.randrange(3):
        keys["faults"] = script(random, "acceptor-0", 60)
    return {"preset": "crashes", "keys": keys}


def raft(random):
    keys = {"protocol": "late_bugs.py:ShortLog", "delay": "exponential 3ms", **crashes(random)}
    return {"file": "faults.toml", "keys": keys}


def program(random):
    keys = {"protocol": "late_bugs.py:Unsynced", "nodes": 2, "transport": "ordered", "requests": 12}
    keys |= {"clients": 2, "think_max": "40ms", "request_timeout": "100ms", "horizon": "2s"}
    keys |= crashes(random)
    loss = {"at": f"{random.randrange(50, 200)}ms", "power-loss": "node-0", "duration": "10ms"}
    keys["faults"] = [loss, *script(random, "node-0", 100)]
    return {"preset": "own", "keys": keys}


GRID, FLEXIBLE = {"acceptors": 6, "quorums": "grid 2 3"}, {"quorums": "flexible 5 1"}
SECOND_BUGS = {
    "accept-does-not-raise-promise": {"initial_primaries": "all", "first_contact": "own"},
    "acceptor-state-expires": {
        "reads": "lease", "lease_duration": "8ms", "faults": [{"at": "8ms", "fail": "leader-1"}],
    },
    "applies-out-of-order": {"snapshot_interval": 1, "batch_size": 2},
    "counts-promises-not-acceptors": {"phase1": "per-slot"},
    "counts-votes-not-acceptors": {},
    "crashes-on-duplicate-accept": {},
    "cumulative-ack-over-a-gap": {"phase1": "per-slot"},
    "float-majority": FLEXIBLE,
    "majority-of-even-is-half": GRID,
    "paxos-2009": FLEXIBLE,
}  # fmt: skip
"""Mutants, and keys with which `mutant_rules` changes their runs."""


def drawn(kind, count):
    random = Random(f"{kind.__name__} {SEED}")  # noqa: S311
    return [kind(random) | {"seed": random.randrange(10**9)} for _ in range(count)]


@pytest.fixture
def project(release, tmp_path):
    """Return a folder with a user's protocols, as they were at the time of the release."""
    shutil.copytree(checkout(release) / "experiments/raft", tmp_path, dirs_exist_ok=True)
    shutil.copy(HERE / "late_bugs.py", tmp_path)
    return tmp_path


def require_runnable(release, kind):
    if release in RULES and kind is program and sys.version_info >= (3, 14):
        pytest.skip(reason="this release hosts no library on this Python: run `make oldest`")


FAILURES = sized(ci={raft: 2, paxos: 3, program: 1}, full={raft: 6, paxos: 10, program: 4})


@pytest.mark.parametrize(("release", "kind"), [*product(COMPARED, FAILURES), ("9d8db074", program)])
def test_each_form_of_a_failure_repeats_its_violation_and_digest(project, release, kind):
    require_runnable(release, kind)
    other = NEW if release in RULES else OLD
    saved = call_in(release, SCRIPT, "save_failures", drawn(kind, FAILURES[kind]), cwd=project)
    if release not in COMPARED:  # its seeds give other runs of a `Program`
        saved = [one for one in saved if one["form"] != "trace"]

    repeated = call_in(None, SCRIPT, "repeat_all", saved, other, cwd=project)

    for old, new in zip(saved, repeated, strict=True):
        where = f"{old['form']} {old['text'][:200]}"
        # Code has no digest. If it fits today's rules, too, a later release may have printed it.
        fit = old["form"] == "example" and release in RULES and new["fits_other"]
        assert new["check"] == old["check"] or (fit and new["asks_for_rules"]), where
        assert new["digest"] == old["digest"] or fit == "violated" or new["asks_for_rules"], where
    assert any(one.get("differs_with_other") for one in repeated), "no draw tells the rules apart"


@pytest.mark.parametrize("release", ["66b47dc7", "9c2dc33c"])  # later ones have the correction
def test_a_corrected_mutant_repeats_its_failures_and_seeds(release, tmp_path):
    base = {"phase1": "stable", "state_machine": "kv", "clients": 2, "max_in_flight": 1}
    base |= {"requests": 8, "delay": "uniform 1ms 2ms", "liveness_deadline": "5s", "horizon": "6s"}
    base |= {"failed_acceptors": 0}
    cases = [
        {"preset": "2009", "keys": base | keys | {"protocol": name}, "seed": SEED}
        for name, keys in SECOND_BUGS.items()
    ]
    with_rules = [
        one | {"keys": one["keys"] | {"mutant_rules": "v1"} | OLD_PROGRESS} for one in cases
    ]
    seeded = call_in(release, SCRIPT, "run_seeds", cases, cwd=tmp_path)
    saved = call_in(release, SCRIPT, "save_failures", cases, cwd=tmp_path)

    repeated = call_in(None, SCRIPT, "repeat_all", saved, {"mutant_rules": "v2"}, cwd=tmp_path)

    assert call_in(None, SCRIPT, "run_seeds", with_rules, cwd=tmp_path) == seeded
    for old, new in zip(saved, repeated, strict=True):
        is_same = (new["check"], new["digest"]) == (old["check"], old["digest"])
        is_told = new["asks_for_rules"] or new["check"] == old["check"]  # code has no digest
        assert is_same or (old["form"] == "example" and is_told), old


STALLS = sorted((HERE.parent / "paxos" / "stalls").glob("*.toml"))
LATE_LEADER = """
from paxos_des.paxos import BasicProposer, Leader, StableProposer

class Basic(BasicProposer): ...
class Stable(StableProposer): ...

class FailsLate(Leader):
    resends = 0

    def __init__(self, *arguments):
        super().__init__(*arguments, per_slot=Basic, stable=Stable)

    def on_timer(self, timer):
        self.resends += timer.name == "resend"
        assert self.resends < 12
        super().on_timer(timer)
"""


def test_runs_with_a_corrected_stall_repeat_their_failures_and_seeds(tmp_path):
    (tmp_path / "mine.py").write_text(LATE_LEADER, encoding="utf-8")
    for path in STALLS:
        shutil.copy(path, tmp_path)
    cases = [{"file": path.name, "keys": {}, "seed": SEED} for path in STALLS]
    own = {"protocol": "mine.py:FailsLate", "stop_when": "horizon", "requests": 25}
    failing = [
        one | {"keys": own}
        for one in cases
        if "refusal" in one["file"] or "per-slot" in one["file"]
    ]
    seeded = call_in("8d1b551b", SCRIPT, "run_seeds", cases, cwd=tmp_path)
    saved = call_in("8d1b551b", SCRIPT, "save_failures", failing, cwd=tmp_path)

    repeated = call_in(None, SCRIPT, "repeat_all", saved, {"progress_rules": "v2"}, cwd=tmp_path)

    with_rules = [one | {"keys": OLD_PROGRESS} for one in cases]
    assert call_in(None, SCRIPT, "run_seeds", with_rules, cwd=tmp_path) == seeded
    for old, new in zip(saved, repeated, strict=True):
        assert new["check"] == old["check"], old
        assert new["digest"] == old["digest"] or old["form"] == "example", old
    assert any(one.get("differs_with_other") for one in repeated)


def preset(random):
    names = {*Scenario.names()} - {"own", "lasting", "steady"}
    return {"preset": random.choice(sorted(names)), "keys": {}}


@pytest.mark.parametrize(("kind", "count"), [(preset, 40), (raft, 40), (paxos, 80), (program, 20)])
@pytest.mark.parametrize("release", COMPARED)
def test_a_scenario_and_a_seed_give_the_run_of_a_release(project, release, kind, count):
    require_runnable(release, kind)
    cases = drawn(kind, sized(ci=count // 2, full=count))
    rules = RULES.get(release, {}) | (OLD_PROGRESS if release in WITH_OLD_PROGRESS else {})
    with_rules = [one | {"keys": one["keys"] | rules} for one in cases]

    old = call_in(release, SCRIPT, "run_seeds", cases, cwd=project)

    assert todays_runs(with_rules, project) == old


TODAYS_RUNS = {}


def todays_runs(cases, project):
    """Several releases have the same cases, so run them once. Only Raft has changed its files."""
    files = sorted((*project.glob("*.py"), *project.glob("*.toml"))) if "file" in cases[0] else []
    key = repr(cases), *map(Path.read_bytes, files)
    if key not in TODAYS_RUNS:
        TODAYS_RUNS[key] = call_in(None, SCRIPT, "run_seeds", cases, cwd=project)
    return TODAYS_RUNS[key]


@pytest.mark.parametrize("release", ["f271d9bb", "72a71c61"])
def test_a_program_with_state_outside_its_nodes_gives_the_result_of_a_release(release, tmp_path):
    shutil.copy(outside_state.__file__, tmp_path)
    cases = []
    for name in sorted(outside_state.PROTOCOLS.keys() - outside_state.WRONG_IN[release]):
        preset, keys = outside_state.scenario_of(name)
        cases += [{"name": name, "preset": preset, "keys": keys, "seed": SEED}] * 2

    old = call_in(release, SCRIPT, "run_programs", cases, cwd=tmp_path)
    new = call_in(None, SCRIPT, "run_programs", cases, cwd=tmp_path)

    # The first run of a class in 72a71c61 had further runs before it, which were counted too.
    compared = slice(1, None, 2) if release == "72a71c61" else slice(None)
    for case, before, now in list(zip(cases, old, new, strict=True))[compared]:
        # Its `receive()` would take requests, so a run without clients is no longer "ok".
        corrected = {"verdict": "unknown"} if case["name"] == "Gossips" else {}
        assert now == before | corrected, case["name"]


@pytest.mark.parametrize("release", ["f271d9bb", "72a71c61"])
def test_a_failure_of_several_groups_keeps_the_groups_that_clients_asked(release, tmp_path):
    shutil.copy(outside_state.__file__, tmp_path)
    cases = []
    for back in ("SharesBase", "NamesRequest"):
        protocol = f"front=outside_state.py:FailsLate,back=outside_state.py:{back}"
        keys = {
            "protocol": protocol,
            "nemesis": "none",
            "clients": 4,
            "nodes": {"front": 1, "back": 1},
        }
        cases.append({"preset": "own", "keys": keys, "seed": SEED})
    saved = call_in(release, SCRIPT, "save_failures", cases, cwd=tmp_path)
    saved = [one for one in saved if one["form"] != "example"]  # code has no digest

    repeated = call_in(None, SCRIPT, "repeat_all", saved, {}, cwd=tmp_path)

    for old, new in zip(saved, repeated, strict=True):
        assert (new["check"], new["digest"]) == (old["check"], old["digest"]), old
