"""A run is a function of scenario, seed and schedule: in any process, whatever is recorded."""

import json
import os
import shutil
import subprocess
import sys
from dataclasses import replace
from functools import cache
from hashlib import sha256
from pathlib import Path

import msgspec
import pytest
from failures import duel_failure, supposed_failures
from shell import in_process

import paxos_des
from paxos_des import Run, Scenario, simulate
from paxos_des.paxos.messages import Message
from paxos_des.paxos.mutants import MUTANTS
from paxos_des.search.failures import Failure

GOLDEN = {
    "2009": "fc0617f2c2b390eaa5cdb80d423d49ba7096da60d6224c6283cae3dea90b75d3",
    "2009-adversarial": "558ad0eedf9f1746cef165a1b48f3c209f135bf69eeeb3b3b04fa6a13eaf3ca7",
    "crashes": "2b70ac34f41437b11d714123b822a7bb249d161301c1b420c115eff13c0d8163",
    "disk-faults": "8b98a4910c45cd6d1b7599abcf1ed72d68a57279b92e79203d70215054a15cfc",
    "duel": "226dc31c66514c59d05c239efe919df1c9d63e4eec5c695d738266759bdf61e4",
    "everything": "9c5d1fd0d467730c821d77b35a187ecd901042afdba2aab12f719be5b8a1e57f",
    "lasting": "892419d63dc3ef11267c1def67d3bd325b19320b14482faacc08c3259414c7f3",
    "lossy": "8a999f2411f6f527e1e442e3e521a49168d81a853d55f45394aed419895cb452",
    "own": "3cd85d6613e239b9f0ad09153531a3b5fa10f0daa88393359a00078a28782802",
    "partitions": "be367083f1ded98448578ae2603b2e31dc23da45da5d93e769d802c5baf7da96",
    "reconfigure": "9e7076facc21c632cdd0a6e590c778c82f421341dc6c94cc5a2ee13c2b15fdcd",
    "skewed-clocks": "0ffd55da411780ce6db34e3aaad98ff06dd85cdc89181837d3d9f3f7812b3b02",
    "small-log": "618bc0542403c6d9d5bce2c35137aab68cece94247d1cd1661d8e943a050c3a6",
    "steady": "77a4039c67665c314c4110d224afba3012cc6c921558078c388ee484f8620633",
    "takeovers": "e2eb4366c696a637757540ff62ebb4376939121868ed0d312c70a60d13d75bc3",
    "wan": "22f87704d1b191cd425db9709da4974e9b795b79551ba79348d13de2d6a8eb2b",
}
"""A change of these is a decision, noted in CHANGELOG.md: old schedules and traces depend on it."""

DUEL = Scenario.named("duel")
SCENARIOS = {name: Scenario.named(name).replace(requests=12) for name in Scenario.names()} | {
    "exponential delays": DUEL.replace(delay="exponential 5ms"),
    "lossy 2009": Scenario.named("2009").replace(requests=24, drop=0.05, duplicate=0.05),
}
"""With few requests, so that runs are short; faults are the same."""


@cache
def ran(name: str) -> Run:
    return simulate(SCENARIOS[name], seed=1, record="trace")


@pytest.mark.smoke
def test_digests_of_shipped_scenarios_stay_the_same() -> None:
    digests = {name: simulate(Scenario.named(name), seed=7).digest for name in Scenario.names()}

    assert digests == GOLDEN


def test_a_run_replays_from_its_schedule_also_over_its_own_seed() -> None:
    for name, scenario in SCENARIOS.items():
        run = ran(name)
        kept = msgspec.json.decode(msgspec.json.encode([one.to_dict() for one in run.schedule]))

        for seed in (None, 1) if scenario.name in ("duel", "everything") else (None,):
            again = simulate(scenario, seed=seed, schedule=kept)

            assert again.digest == run.digest, (name, seed)
            assert again.unused_overrides == (), (name, seed)
            assert again.verdicts == run.verdicts, (name, seed)
            assert again.leader_histories == run.leader_histories, (name, seed)
            assert again.nemesis == run.nemesis, (name, seed)


def test_what_is_recorded_changes_no_run() -> None:
    for name, scenario in SCENARIOS.items():
        kept = ran(name)
        bare = simulate(scenario, seed=1, record="nothing")

        assert bare.digest is None
        assert simulate(scenario, seed=1).digest == kept.digest, name
        assert bare.stats == kept.stats, name
        assert bare.verdicts == kept.verdicts, name
        assert bare.leader_histories == kept.leader_histories, name
        assert bare.client_history == kept.client_history, name
        assert bare.nemesis == kept.nemesis, name


@pytest.mark.smoke
def test_a_saved_trace_has_the_runs_digest_and_is_judged_as_the_run_was(tmp_path: Path) -> None:
    path = tmp_path / "run.jsonl"
    for name in SCENARIOS:
        run = ran(name)
        run.trace.save(path)
        _, _, lines = path.read_bytes().partition(b"\n")
        document = json.loads(in_process("check", str(path), "--json")[1])

        assert sha256(lines).hexdigest() == document["digest"] == run.digest, name
        assert document["verdicts"] == run.verdicts, name
        assert document["chosen"] == run.stats.chosen, name


@pytest.mark.smoke
def test_a_saved_trace_is_judged_up_to_the_end_of_its_run(tmp_path: Path) -> None:
    """In runs that end before a deadline, because all is answered or a check is violated."""
    path = tmp_path / "run.jsonl"
    for scenario, seed in (
        (Scenario.named("crashes").replace(stop_when="answered"), 3),
        (MUTANTS["session-has-last-command-only"].scenario, 0),
    ):
        run = simulate(scenario, seed=seed, record="trace")
        run.trace.save(path)
        document = json.loads(in_process("check", str(path), "--json")[1])

        assert document["verdicts"] == run.verdicts, scenario
        assert [one["evidence"] for one in document["violations"]] == [
            list(one.evidence) for one in run.violations
        ]


def test_a_trace_is_a_sequence_of_entries() -> None:
    trace = ran("duel").trace

    assert [entry["index"] for entry in trace] == list(range(len(trace)))
    assert trace[3] == list(trace)[3]
    assert trace[-1]["index"] == len(trace) - 1


def test_a_users_own_message_changes_no_figure_of_a_run() -> None:
    class Ping(Message, frozen=True, gc=False):
        """Somebody's own."""

    assert Ping.__name__ not in simulate(DUEL, seed=7).stats.messages


# Other processes.

PACKAGE = Path(paxos_des.__file__).parent
SCRIPT = """
import sys
import paxos_des
from paxos_des import Scenario, simulate
from paxos_des.search.failures import Failure
from paxos_des.paxos.mutants import MUTANTS
print(paxos_des.__file__)
for name in ("duel", "lossy"):
    print(simulate(Scenario.named(name), seed=7).digest)
for path in sys.argv[1:]:
    failure = Failure.load(path)
    everything = simulate(failure.scenario, schedule=failure.schedule)
    print(failure.replay().digest, everything.digest)
"""
GROWTH = (
    (
        "paxos/messages.py",
        "class Gossip(Message, frozen=True, gc=False):\n    about: str\n\n\n",
        "AcceptorMessage = ",
    ),
    ("paxos/messages.py", "Gossip | ", "Prepare | Accept | Forget"),
    ("sim/choices.py", '"vane", ', '"drop", "duplicate", "delay"'),
    ("sim/fault_kinds.py", '"melt", ', '"fail", "heal", "crash", "restart"'),
    (
        "sim/fault_kinds.py",
        '"melt": Rule("melt", "node", "The node melts."),\n    ',
        '"fail": Rule(',
    ),
    ("scenario/nemesis_config.py", '"melt", ', '"crash", "crash-loop", "pause"'),
)
"""A new message, kind of choice and kind of fault: in which file, what, and before what."""


def test_another_process_gives_the_same_digests_though_the_package_has_grown(
    tmp_path: Path,
) -> None:
    """Also under another hash seed."""
    nemesis = {"kinds": "all", "every": "20ms", "until": "200ms", "bounded": "no"}
    scenario = Scenario.named("everything").replace(requests=3, nemesis=nemesis)
    schedule = simulate(scenario, seed=3).schedule
    of_all_kinds = replace(duel_failure(), scenario=scenario, schedule=schedule)
    expected, paths = [GOLDEN["duel"], GOLDEN["lossy"]], []
    failures: tuple[Failure, ...] = (duel_failure(), *supposed_failures(), of_all_kinds)
    for number, failure in enumerate(failures):
        paths.append(str(tmp_path / f"{number}.json"))
        failure.save(Path(paths[-1]))
        everything = simulate(failure.scenario, schedule=failure.schedule)
        expected.append(f"{failure.replay().digest} {everything.digest}")
    copy = tmp_path / "paxos_des"
    shutil.copytree(PACKAGE, copy, ignore=shutil.ignore_patterns("__pycache__"))
    for name, new, place in GROWTH:
        text = (copy / name).read_text(encoding="utf-8")
        assert place in text, (name, place)
        (copy / name).write_text(text.replace(place, new + place), encoding="utf-8")

    environment = {**os.environ, "PYTHONHASHSEED": "4711", "PYTHONPATH": str(tmp_path)}
    command = [sys.executable, "-B", "-c", SCRIPT, *paths]
    done = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, check=False, env=environment
    )

    assert done.returncode == 0, done.stderr
    package, *found = done.stdout.splitlines()
    assert Path(package).parent == copy
    assert found == expected


def test_python_without_assertions_is_refused() -> None:
    command = [sys.executable, "-O", "-m", "paxos_des", "run", "duel"]

    done = subprocess.run(command, capture_output=True, text=True, check=False)

    assert done.returncode == 2
    assert "needs its assertions" in done.stderr
    assert len(done.stderr.splitlines()) == 1
