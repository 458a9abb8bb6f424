"""The releases themselves make runs and failures of drawn scenarios. Today's code repeats them."""

import shutil
import sys
from pathlib import Path
from random import Random

import pytest
from checkouts import COMPARED, SEED, call_in, checkout

from paxos_des import Scenario

pytestmark = pytest.mark.compare
HERE = Path(__file__).parent
SCRIPT = HERE / "release_runs.py"
RULES = {
    "9d8db074": {"crash_rules": "v1", "program_rules": "v1", "power_loss_rules": "v1"},
    "66b47dc7": {"crash_rules": "v1", "program_rules": "v1"},
}
"""The keys for the rules of a release that were corrected later."""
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
        pytest.skip(reason="this release hosts no library on this Python: run `make compare`")


@pytest.mark.parametrize(
    ("release", "kind", "count"),
    [
        *((one, *draws) for draws in ((raft, 6), (paxos, 10), (program, 4)) for one in COMPARED),
        ("9d8db074", program, 4),
    ],
)
def test_each_form_of_a_failure_repeats_its_violation_and_digest(project, release, kind, count):
    require_runnable(release, kind)
    other = NEW if release in RULES else OLD
    saved = call_in(release, SCRIPT, "save_failures", drawn(kind, count), cwd=project)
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


def preset(random):
    names = {*Scenario.names()} - {"own", "lasting", "steady"}
    return {"preset": random.choice(sorted(names)), "keys": {}}


@pytest.mark.parametrize(("kind", "count"), [(preset, 40), (raft, 40), (paxos, 80), (program, 20)])
@pytest.mark.parametrize("release", COMPARED)
def test_a_scenario_and_a_seed_give_the_run_of_a_release(project, release, kind, count):
    require_runnable(release, kind)
    cases = drawn(kind, count)
    with_rules = [one | {"keys": one["keys"] | RULES.get(release, {})} for one in cases]

    old = call_in(release, SCRIPT, "run_seeds", cases, cwd=project)

    assert call_in(None, SCRIPT, "run_seeds", with_rules, cwd=project) == old
