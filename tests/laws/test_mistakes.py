"""A mistake of the caller is never a verdict: it gets one sentence that shows the way on."""

import json
import random
import re
import shutil
from contextlib import chdir
from pathlib import Path

import pytest
from shell import assert_refuses, in_process

from paxos_des import ChoiceSource, InputError, Node, Scenario, Simulation, Trace, simulate
from paxos_des.checks import read_history
from paxos_des.cli.commands import PROGRAM
from paxos_des.paxos import mutant_named, saved_schedule
from paxos_des.search import Failure, explore, fuzz, replay, replay_failure, shrink
from paxos_des.testing import (
    LiveCluster,
    assert_fixed,
    assert_histories_agree,
    assert_safe,
    runs,
)

pytestmark = pytest.mark.smoke
BUG = "accept-below-promise"
FILES = {"scenario": "s.toml", "failure": "f.json", "trace": "t.jsonl", "history": "h.edn"}
RECORD = {"ClientId": 0, "Input": {"op": "put", "value": "1"}, "Call": 1, "Output": {}, "Return": 2}
LAYOUTS = {
    "records.jsonl": json.dumps(RECORD),
    "list.json": json.dumps([RECORD], indent=1),
    "wrapped.json": json.dumps({"operations": [RECORD]}),
    "spans.jsonl": json.dumps({"process": 0, "f": "read", "start": 1, "end": 2}),
    "no-f.edn": "{:process 0, :type :invoke, :op :read}",
    "table.csv": "client,operation,start,end\n0,read,1,2\n",
}
COMMANDS = {
    "run": "scenario",
    "fuzz --seeds 1": "scenario",
    "explore": "scenario",
    "sweep --vary drop=0 --out swept": "scenario",
    "replay --seed 0": "scenario",
    "show --seed 0": "scenario",
    "replay": "failure",
    "shrink": "failure",
    "show": "failure trace",
    "check": "trace history",
    "mutants": "",
    "scenarios": "",
}
"""Each command, and the kinds of file that it takes."""


@pytest.fixture(autouse=True, scope="module")
def _files(tmp_path_factory):
    with chdir(tmp_path_factory.mktemp("mistakes")):
        others = {"s.toml": 'from = "duel"', "h.edn": "{:process 0 :type :invoke :f :read}"}
        for name, text in (LAYOUTS | others | {"blank.json": "null"}).items():
            Path(name).write_text(text)
        shutil.copy(saved_schedule(BUG), "f.json")
        simulate("duel").trace.save("t.jsonl")
        Path("empty").mkdir()
        yield


def wrong_names(kinds, seed):
    draw = random.Random(seed)  # noqa: S311
    Path("noise.json").write_bytes(draw.randbytes(300))
    Path("cut.json").write_bytes(Path("f.json").read_bytes()[: draw.randrange(1, 500)])
    missing = ["n" * draw.randrange(1, 75) + end for end in ("", ".json", ".toml", "/x")]
    others = [name for kind, name in FILES.items() if kind not in kinds]
    damaged = "noise.json", "cut.json", "blank.json", "px1-abc"
    return [*missing, *others, *damaged, *LAYOUTS, "", "empty", "long-" * 15]


def wrong_values(seed):
    size = random.Random(seed).randrange(30, 300)  # noqa: S311
    return [1.5, b"x" * size, [0.5] * size, dict.fromkeys(range(size)), Node, simulate, Failure]


def assert_clear(message):
    assert "..." not in message
    assert "\n" not in message.strip()
    assert len(message) < 600


def test_every_command_is_tried():
    takes_any_name = {"init"}

    assert {one.split()[0] for one in COMMANDS} | takes_any_name == set(PROGRAM.commands)


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_refuses_a_wrong_name(line):
    for name in wrong_names(COMMANDS[line], line):
        said = in_process(*line.split(), name)
        assert_refuses("", said)
        assert_clear(said[2])


def swept(scenario):
    from paxos_des.sweep import sweep  # noqa: PLC0415 - pandas takes a second

    return sweep({"drop": [0]}, scenario)


@pytest.mark.parametrize(
    ("call", "kind"),
    [
        *((one, "scenario") for one in (simulate, explore, runs, LiveCluster)),
        *((one, "scenario") for one in (Scenario.named, Scenario.load)),
        (lambda it: fuzz(it, 1), "scenario"),
        (lambda it: replay(it, (), "agreement"), "scenario"),
        (lambda it: Failure.of(it, (), "agreement"), "scenario"),
        (lambda it: Simulation(it, ChoiceSource(0), Trace("nothing")), "scenario"),
        (swept, "scenario"),
        *((one, "failure") for one in (Failure.load, replay_failure, shrink, assert_fixed)),
        *((one, "run") for one in (assert_safe, assert_histories_agree)),
        (read_history, "history"),
        (mutant_named, ""),
    ],
)
def test_a_function_refuses_a_wrong_input(call, kind, request):
    objects = {"scenario": Scenario(), "failure": Failure.load("f.json"), "run": simulate("duel")}
    objects.pop(kind, None)
    seed = request.node.name
    for wrong in (*wrong_names(kind, seed), *wrong_values(seed), *objects.values(), 3):
        with pytest.raises(InputError) as caught:
            call(wrong)
        assert_clear(str(caught.value))


@pytest.mark.parametrize(
    ("call", "keys"),
    [
        (lambda **it: simulate("duel", **it), "seed schedule record checks stop_at extend observe"),
        (lambda **it: fuzz("duel", **{"seeds": 1} | it), "seeds strategy checks jobs max_failures"),
        (lambda **it: explore("duel", **it), "crashes timeouts duplicates requests max_seconds"),
        (lambda **it: shrink(BUG, **it), "runs_max events_max seconds_max"),
        (lambda **it: LiveCluster("duel", **it), "seed"),
        (lambda **it: read_history("h.edn", **it), "model initial timed_out"),
        (Scenario, "acceptors delay faults horizon nemesis quorums links"),
    ],
)
def test_an_option_of_a_wrong_type_is_an_exception(call, keys):
    for key in keys.split():
        for wrong in (
            Scenario.named("duel").replace(drop=0.5, acceptors=7, leaders=3),
            [0.5] * 30,
            "no " * 30,
        ):
            with pytest.raises((InputError, TypeError)) as caught:
                call(**{key: wrong})
            assert_clear(str(caught.value))


@pytest.mark.parametrize(
    ("line", "says"),
    [
        *((f"check {name}", "the fields process, type, f and value") for name in LAYOUTS),
        *((f"fuzz --seeds {text}", "write 0:4") for text in ("0..3", "0-3", "0..=3")),
        *((f"{one} {BUG} --html x.png", "ends in .html") for one in ("run", "show")),
        *((f"{one} f.json", "use `replay`") for one in ("run", "check", "explore")),
        ("replay t.jsonl", "use `check`"),
        ("replay duel", "--seed N"),
        ("show s.toml", "--seed N"),
        ("replay duel --seed 0 --without 1", "omit --seed"),
        ("replay duel --seed 0 --compare", "omit --seed"),
        ("run duel s.toml --trace x.jsonl", "expected one scenario, got 2"),
    ],
)
def test_a_refusal_shows_the_way_on(line, says):
    assert_refuses(says, in_process(*line.split()))


def test_a_page_is_not_saved_under_the_name_of_a_picture():
    with pytest.raises(InputError, match="only HTML"):
        simulate("duel").timeline("x.png")


def test_the_refusal_of_quorums_that_do_not_meet_names_a_key_that_fails_by_them():
    said = in_process("run", "--set", "acceptors=4", "--set", "quorums=flexible 2 2")[2]
    setting = re.search(r"set (quorums = .*)\)", said)[1]
    words = "fuzz", "duel", "--set", "acceptors=4", "--set", setting, "--seeds", "100"

    assert in_process(*words, "--max-failures", "1", "--no-shrink", "--jobs", "1")[0] == 1
