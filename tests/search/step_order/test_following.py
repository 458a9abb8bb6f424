"""A saved failure keeps finding its bug after edits that change only the timing."""

import json
import warnings
import zlib
from base64 import b64decode, b64encode
from pathlib import Path

import pytest
from projects import project, write  # noqa: F401 - a fixture
from shell import in_process

from paxos_des import InputError, Scenario, simulate
from paxos_des.search import Failure, replay_failure, shrink
from paxos_des.search.fixes import verdict
from paxos_des.testing import UntestedWarning, assert_fixed

pytestmark = pytest.mark.usefixtures("no_fresh_process")

# Every other node sends eight numbered messages to node-0, which rejects one history.
COUNTING = """
from collections import namedtuple

from paxos_des import Node

Tick, Hello = namedtuple("Tick", "number"), namedtuple("Hello", "")
GAP = 0.01


class Member(Node):
    def run(self):
        if self.name == "node-0":
            while True:
                sender, tick = yield self.receive(Tick)
                self.storage["seen"] = seen = self.storage.get("seen", "") + f"{{tick.number}}"
                assert seen != "{history}"
                self.learned(len(seen), "counted")
        for number in range(8):
            yield self.env.timeout(GAP)
            self.send("node-0", Tick(number if self.name == "node-1" else chr(97 + number)))
"""
SLOWER = "GAP = 0.01", "GAP = 0.07"
FASTER = "GAP = 0.01", "GAP = 0.004"
CHATTY = (
    "            self.send(",
    "            self.send('node-0', Hello())\n            self.send(",
)
WIDE = "uniform 1ms 900ms"


def delays(sender, times_ms):
    """Return the overrides for the ticks of a node, by their numbers."""
    key = {"kind": "delay", "place": [sender, "node-0"]}
    return [
        {"key": key | {"what": {"type": "Tick", "number": number}}, "answer": 1_000 * time_ms}
        for number, time_ms in times_ms.items()
    ]


REVERSE = delays("node-1", {number: 40 * (7 - number) + 1 for number in range(8)})
SECOND_IS_LATE = [
    *delays("node-1", dict.fromkeys(range(8), 2)),
    *delays("node-2", dict.fromkeys("abcdefgh", 57)),
]


def outage(**fault):
    return [{"at": "35ms", "duration": "30ms", **fault}]


CASES = {
    "reordered": ("76543210", {"delay": WIDE, "schedule": REVERSE}),
    "a scenario's crash": ("01267", {"faults": outage(crash="node-0")}),
    "a cut of a reliable link": ("01267", {"faults": outage(cut=["node-1", "node-0"])}),
    "a crash that is ended by name": (
        "01267",
        {"faults": [{"at": "35ms", "crash": "node-0"}, {"at": "65ms", "restart": "node-0"}]},
    ),
    "ordered links": (
        "012345a6b7cdefgh",
        {"nodes": 3, "delay": WIDE, "transport": "ordered", "schedule": SECOND_IS_LATE},
    ),
    "a crash on ordered links": (
        "01267",
        {"transport": "ordered", "faults": outage(crash="node-0")},
    ),
}


@pytest.fixture(autouse=True)
def _no_other_runs(monkeypatch):
    """Only the order may find the bug again."""
    for name in ("SEARCH_SHARE", "STRETCHED_SHARE", "SEEDS_SHARE", "SIMILAR_SHARE"):
        monkeypatch.setattr(verdict, name, 0)
    monkeypatch.setattr(verdict, "PROGRESS_SHARE", 0)


def save(history, keys, source=COUNTING):
    write("counting.py", source.format(history=history))
    keys = {"nodes": 2, "clients": 0, "requests": 0, "delay": "1ms", "horizon": "400ms", **keys}
    schedule = keys.pop("schedule", [])
    scenario = Scenario(protocol="counting.py:Member", stop_when="horizon", **keys)
    simulate(scenario, schedule=schedule).save("bug.json")


def edit(old, new):
    source = Path("counting.py").read_text()
    assert old in source
    write("counting.py", source.replace(old, new))
    if Path("bug.json").exists():
        Failure.load("bug.json")  # a command expects a fresh process, so it would not see the edit


def document():
    return json.loads(Path("bug.json").read_text())


@pytest.mark.parametrize("edits", [[SLOWER], [FASTER, CHATTY]], ids=["slower", "faster, chatty"])
@pytest.mark.parametrize("case", CASES)
def test_the_bug_is_found_at_other_times(case, edits):
    history, keys = CASES[case]
    save(history, keys)
    for old, new in edits:
        edit(old, new)

    replayed = replay_failure("bug.json")

    assert replayed.verdict == "violated"
    (replayed.similar or replayed.failure).save("again.json")
    assert Failure.load("again.json").replay().first_violation.check == "no-exceptions"


@pytest.mark.parametrize("case", CASES)
def test_without_its_order_the_same_file_misses_the_bug(case):
    save(*CASES[case])
    Path("bug.json").write_text(json.dumps({**document(), "order": None}))
    edit(*SLOWER)

    assert replay_failure("bug.json").verdict != "violated"


def test_a_duplicate_arrives_in_its_turn():
    for seed in range(50):
        write("counting.py", COUNTING.format(history="none"))
        keys = {"nodes": 2, "clients": 0, "requests": 0, "horizon": "400ms", "duplicate": 0.3}
        scenario = Scenario(
            protocol="counting.py:Member", stop_when="horizon", delay="uniform 1ms 300ms", **keys
        )
        seen = []
        simulate(
            scenario, seed=seed,
            extend=lambda cluster, seen=seen: cluster.machines["node-0"].watch_inputs(seen.append),
        )  # fmt: skip
        history = "".join(str(one.message.number) for one in seen if hasattr(one, "message"))
        if len(history) > len(set(history)):
            break
    edit('"none"', f'"{history}"')
    simulate(scenario.replace(protocol="counting.py:Member"), seed=seed).save("bug.json")
    edit("GAP = 0.01", "GAP = 0.02")

    assert Failure.load("bug.json").replay().first_violation is None
    assert replay_failure("bug.json").verdict == "violated"


def test_a_fix_passes_and_the_first_step_that_differs_is_named():
    save(*CASES["reordered"])
    edit("assert seen !=", "if len(seen) == 3: continue\n                assert 0 !=")

    code, out, _ = in_process("replay", "bug.json", "--json")

    order = json.loads(out)["order"]
    assert (code, order and order["needs_other_timing"]) == (0, False), out
    assert (order["steps"], order["followed"]) == (16, 10)
    assert "node-0 gets Tick from node-1" in order["difference"]


def test_a_timestamp_in_a_message_is_not_named_as_a_difference():
    source = COUNTING.replace('"number")', '"number sent")')
    source = source.replace("ber)))", "ber), self.now))")
    save("012", {}, source)
    edit("assert seen !=", "assert 0 !=")
    edit(*SLOWER)

    order = json.loads(in_process("replay", "bug.json", "--json")[1])["order"]

    assert (order["followed"], order["difference"]) == (order["steps"], None)


@pytest.mark.parametrize(
    "keys",
    [
        {"delay": "uniform 1ms 300ms", "schedule": REVERSE},
        {
            "faults": outage(crash="node-0"),
            "nemesis": {"lasts": ["1ms", "30ms"], "from": "300ms", "until": "301ms"},
        },
    ],
    ids=["the longest delay", "the longest fault"],
)
def test_a_bug_that_needs_impossible_timing_passes_with_a_warning(keys):
    save("76543210" if "delay" in keys else "01267", keys)
    edit(*SLOWER)

    with pytest.warns(UntestedWarning) as caught:
        assert_fixed("bug.json")

    assert "timing-fix" in {getattr(one.message, "diagnostic", None).kind for one in caught}


def test_an_order_that_cannot_be_followed_is_not_saved():
    """Its overrides exceed the range of delays."""
    save("76543210", {"delay": "uniform 1ms 50ms", "schedule": REVERSE})

    assert "order" not in document()


def as_saved_by_0_15():
    old = {key: value for key, value in document().items() if key != "order"} | {"version": 7}
    old["found"]["made with"]["paxos_des"] = "0.15.0 #9f860340"
    Path("bug.json").write_text(json.dumps(old))


@pytest.mark.parametrize("how", ["save", "shrink"])
def test_an_old_file_gains_an_order(how):
    save(*CASES["reordered"])
    as_saved_by_0_15()

    failure = Failure.load("bug.json")
    (failure if how == "save" else shrink(failure, runs_max=20).failure).save("bug.json")
    edit(*SLOWER)

    assert (document()["version"], replay_failure("bug.json").verdict) == (9, "violated")


def test_saving_a_fixed_failure_keeps_its_order():
    save(*CASES["reordered"])
    order = document()["order"]
    edit("assert seen !=", "assert 0 !=")

    Failure.load("bug.json").save("bug.json")

    assert document()["order"] == order


def test_shrink_follows_the_order_to_update_a_file():
    save(*CASES["a scenario's crash"])
    edit(*SLOWER)

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        assert in_process("shrink", "bug.json", "--json")[0] == 0

    assert Failure.load("bug.json").replay().first_violation is not None


@pytest.mark.parametrize(
    ("old", "new"),
    [(b'"node-1"', b'"node-9"'), (b"crash", b"crush"), (b'"timer"', b'"nap"'), (b"{", b"")],
)
def test_a_damaged_order_is_refused(old, new):
    save(*CASES["a scenario's crash"])
    content = zlib.decompress(b64decode(document()["order"]))
    packed = b64encode(zlib.compress(content.replace(old, new))).decode()
    Path("bug.json").write_text(json.dumps(document() | {"order": packed}))

    assert in_process("replay", "bug.json")[0] == 2
    with pytest.raises(InputError, match="order"):
        Failure.load("bug.json")
