"""The command that a sweep prints repeats its worst run, and starts from what the user wrote."""

import json
import shlex
from pathlib import Path
from random import Random

import pytest
from shell import ROOT, in_process
from sizes import sized

from paxos_des.sweep import load_table, rerun

pytestmark = [
    pytest.mark.filterwarnings("ignore"),
    pytest.mark.usefixtures("restored_import_path"),
]

BRIEF = "--replications=1", "--deadline=100ms", "--no-diagnose", "--jobs=1", "--json"
RAFT = f"{ROOT}/experiments/raft/raft.py:Raft"
PROTOCOLS = ["multi.py", "multi-paxos", RAFT]
STARTS = ["steady", "steady", "duel", "lossy", "crashes", "wan", "own", "base.toml"]
VALUES = {
    "acceptors": [4, 5],
    "failed_acceptors": [1, 2],
    "failed_at": ["50ms", "120ms"],
    "failed_order": ["random", "index"],
    "fault_jitter": ["20ms", "40ms"],
    "drop": [0, 0.05],
    "clients": [1, 2],
    "requests": [0, 20],
    "request_timeout": ["30ms", "2s"],
    "heartbeat_timeout": ["300ms", "700ms"],
    "client_routing": ["sticky", "round-robin"],
    "nemesis.until": ["100ms", "200ms"],
    "delay": ["exponential 2ms", {"kind": "samples", "file": "times.txt", "measured": "one-way"}],
    "faults": [[], [{"at": "100ms", "fail": "primary"}]],
}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    in_process("init", ".")
    Path("plans").mkdir()
    for folder in (Path(), Path("plans")):
        (folder / "times.txt").write_text(f"1ms\n{len(folder.name) + 2}ms\n")
        (folder / "base.toml").write_text(f'from = "steady"\nduplicate = 0.0{len(folder.name)}\n')


def toml(value):
    return json.dumps(value).replace('": ', '" = ')


def drawn_arguments(random, protocol):
    """Spread some keys over a plan, its named cases, `--set` and `--vary`."""
    values = {key: VALUES[key] for key in random.sample(sorted(VALUES), 4)}
    values |= {"horizon": ["400ms"], "protocol": [protocol]}
    if random.random() < 1 / 4:
        values["protocol"] = [protocol, "multi-paxos" if protocol == RAFT else RAFT]
    start, has_plan = random.choice(STARTS), random.random() < 2 / 3
    fixed, varied, options = [f"from = {toml(start)}"], [], []
    for key, choices in values.items():
        place = random.choice(["set", "set", "vary"] + ["fixed", "varied", "case"] * has_plan)
        if key == "protocol" and choices[1:] and place in ("set", "fixed"):
            place = "vary"
        in_plan = [f"../{one}" if one == "multi.py" else one for one in choices]
        if place == "set" and key == "protocol":
            options.append(f"--protocol={protocol}")
        elif place == "set":
            options.append(f"--set={key}={toml(random.choice(choices))}")
        elif place == "vary":
            options.append(f"--vary={key}={toml(choices)}")
        elif place == "fixed":
            fixed.append(f'"{key}" = {toml(random.choice(in_plan))}')
        elif place == "varied":
            varied.append(f'"{key}" = {toml(in_plan)}')
        else:
            cases = {f"case{at}": {key: one} for at, one in enumerate(in_plan)}
            varied.append(f'"kind of {key}" = {toml(cases)}')
    Path("plans/plan.toml").write_text("\n".join(("[scenario]", *fixed, "[vary]", *varied)))
    return ["plans/plan.toml" if has_plan else start, *options]


@pytest.mark.parametrize("seed", range(sized(ci=3, full=150)))
def test_the_command_has_the_digest_of_the_worst_row(seed):
    random, code = Random(seed), 2  # noqa: S311
    while code == 2:  # the keys contradict each other
        arguments = drawn_arguments(random, PROTOCOLS[seed % len(PROTOCOLS)])
        code, printed, _ = in_process("sweep", *arguments, *BRIEF, f"--seed={seed}", "--out=out")
    table, command = load_table("out/table.parquet"), json.loads(printed)["worst_command"]
    availability = (
        table["availability"].astype(float).fillna(1).mask(table["violation"].notna(), -1)
    )
    worst = table.index[availability == availability.min()]

    again = json.loads(in_process(*shlex.split(command)[1:], "--json")[1])

    assert again["digest"] in (rerun(table, index).digest for index in worst), command


@pytest.mark.parametrize(
    ("arguments", "start"),
    [
        ("sweep.toml", "steady --protocol multi.py --set acceptors=5 --set failed_acceptors=3"),
        (
            "multi.py --vary failed_acceptors=2",
            "steady --protocol multi.py --set failed_acceptors=2",
        ),
        (
            "base.toml --set drop=0.1 --vary acceptors=3",
            "base.toml --set drop=0.1 --set acceptors=3",
        ),
        # `run` would refuse this key for the custom protocol.
        ("--vary protocol=multi.py --set heartbeat_timeout=1s", "steady --protocol multi.py"),
    ],
)
def test_the_command_adds_only_what_the_sweep_chose(arguments, start):
    document = json.loads(in_process("sweep", *arguments.split(), *BRIEF)[1])
    rest = document["worst_command"].removeprefix(f"paxos-des run {start} ")

    keys = {word.partition("=")[0] for word in shlex.split(rest)}

    assert keys == {"--seed", "0", *document["chosen"], *["--set"] * bool(document["chosen"])}


def test_the_command_leaves_out_the_end_of_a_fault_after_the_horizon():
    faults = '[{at="100ms", crash="acceptor-0"}, {at="4s", heal="all"}]'
    options = f"--set=faults={faults}", "--vary=horizon=400ms", *BRIEF, "--out=out"
    printed = in_process("sweep", *options)[1]

    code, again, told = in_process(*shlex.split(json.loads(printed)["worst_command"])[1:], "--json")

    assert code == 0, told
    assert json.loads(again)["digest"] == rerun(load_table("out/table.parquet"), 0).digest
