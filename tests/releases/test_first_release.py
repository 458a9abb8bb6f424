"""What version 0.1.0 wrote, and the programs of its README, which are in the folder `343856f`."""

import csv
import gzip
import json
import runpy
import shutil
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Scenario, simulate, testing
from paxos_des.cli.main import main
from paxos_des.compat import renames
from paxos_des.compat.old_acceptor import AcceptorRole
from paxos_des.compat.old_effects import Persist
from paxos_des.compat.old_imports import HOMES, names_in
from paxos_des.compat.old_roles import MULTI_PAXOS, registered_spec
from paxos_des.errors import InputError
from paxos_des.failure import Failure
from paxos_des.mutants import MUTANTS

OLD = Path(__file__).with_name("343856f")
DUEL = Scenario.named("duel")
pytestmark = [
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),
    pytest.mark.unbudgeted("release"),
]


@pytest.fixture
def copy(tmp_path, monkeypatch):
    """Work in a copy of the old files, none of which may change."""
    shutil.copytree(OLD, tmp_path, dirs_exist_ok=True, ignore=shutil.ignore_patterns("__pycache__"))
    monkeypatch.chdir(tmp_path)
    before = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    yield tmp_path
    assert [path for path in before if path.read_bytes() != before[path]] == []


def python(*arguments):
    return subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=False)


@pytest.mark.parametrize("path", sorted(OLD.glob("failures/*")), ids=lambda path: path.stem)
def test_a_failure_occurs_again_at_the_same_time(path, tmp_path):
    with pytest.deprecated_call(match="digests cannot be compared"):
        failure = Failure.load(path)
    failure.save(tmp_path / "new.json")

    run = Failure.load(tmp_path / "new.json").replay()

    assert run.first_violation.check == failure.check
    assert run.first_violation.time_us == json.loads(path.read_bytes())["violation"]["at_us"]
    assert run.unused_overrides == ()


@pytest.mark.parametrize("is_old", [True, False])
def test_an_old_key_does_not_let_a_failure_open_a_file(is_old):
    path = OLD / "failures/unlearns.json"
    document = json.loads(path.read_bytes()) if is_old else Failure.load(path).to_dict()
    document["scenario"].pop("latency_matrix", None)
    document["scenario"]["round_trips"] = "matrix.csv"

    with pytest.raises(InputError, match="expected 'none' or a table"):
        Failure.from_dict(document, "failure")


def test_a_scenario_file_gives_the_run_of_todays_preset():
    with pytest.deprecated_call(match="round_trips is now latency_matrix"):
        assert Scenario.load(OLD / "wan.toml") == Scenario.named("wan")
    assert simulate(Scenario.load(OLD / "everything.toml"), seed=1).verdict == "ok"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ({"resend_after_us": 5, "slots": 2}, {"retransmit_timeout": "5us", "max_slots": 2}),
        ({"heartbeat_timeout_us": 3_000_000}, {"heartbeat_timeout": "3s"}),
        ({"delay": {"kind": "uniform", "high": "2ms", "low": "1ms"}}, {"delay": "uniform 1ms 2ms"}),
        ({"fsync": "uniform(1ms, 2ms)"}, {"fsync": "uniform 1ms 2ms"}),
        (
            {"nemesis": {"kinds": ["rot"], "every": "1s"}},
            {"nemesis": {"kinds": ["corrupt"], "every": "1s"}},
        ),
        ({"protocol": "own-value"}, {"protocol": "ignores-accepted-values"}),
    ],
)
def test_old_keys_make_the_same_scenario(old, new):
    with pytest.deprecated_call():
        assert Scenario(**old) == Scenario(**new)


def test_a_key_under_both_names_is_refused():
    with pytest.raises(InputError, match="requests is given twice"):
        Scenario(values=1, requests=2)


def test_a_registered_protocol_keeps_the_old_name_of_a_mutant():
    assert set(renames.MUTANTS.values()) <= set(MUTANTS)
    with registered_spec(MULTI_PAXOS.but("own-value")):
        assert Scenario(protocol="own-value").protocol == "own-value"


@pytest.mark.parametrize(
    ("keys", "kind"),
    [
        ({"ties": "shuffled"}, "tie"),
        ({"disk_faults": {"rot": 0.9}}, "corrupt"),
        ({"disk_faults": {"fsync_fails": 0.3}}, "fsync-fails"),
        ({"disk_faults": {"misdirected": 0.9}}, "misdirected"),
    ],
)
def test_a_removed_setting_changes_the_run_and_replays(keys, kind):
    faults = [{"at": "3500us", "crash": "acceptor-*", "for": "100us"}]
    scenario = DUEL.replace(delay="1ms", faults=faults, **keys)

    run = simulate(scenario, seed=1)

    others = [one for one in run.schedule if one.key.kind != kind]
    assert simulate(scenario, schedule=run.schedule).digest == run.digest
    assert simulate(scenario, schedule=others).digest != run.digest


@pytest.mark.parametrize(
    ("name", "violated"),
    [
        ("volatile-vote", ["agreement", "chosen-once", "reported-votes", "durability"]),
        ("refusal-unanswered", ["liveness"]),
    ],
)
def test_a_trace_violates_the_same_checks(name, violated, tmp_path, capsys):
    trace = tmp_path / "trace.jsonl"
    trace.write_bytes(gzip.decompress((OLD / f"{name}.jsonl.gz").read_bytes()))

    assert main(["check", str(trace), "--json"]) == 1

    found = json.loads(capsys.readouterr().out)["violations"]
    assert {one["check"] for one in found} == set(violated)


def test_a_damaged_trace_is_refused_with_its_line(tmp_path, capsys):
    lines = (OLD / "duel.jsonl").read_bytes().splitlines(keepends=True)
    (tmp_path / "cut.jsonl").write_bytes(b"".join(lines[:9])[:-20])

    assert main(["check", str(tmp_path / "cut.jsonl")]) == 2
    assert "line 9: expected an entry" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("command", "code", "notice"),
    [
        ("check duel.jsonl", 0, "cannot be compared"),
        ("version", 0, "--version"),
        ("museum unlearns --import json", 0, "--plugin"),
        ("museum measure", 2, "experiments/strategies"),
        ("replay own-value", 1, "ignores-accepted-values"),
        ("run duel --check never-unlearned", 0, "stable-history"),
        ("show duel.jsonl --text", 0, "text is the default"),
        ("hunt duel --seeds 0:3 --strategy pos --stop-after=1", 0, "the nearest one, pct"),
        ("hunt duel --seeds 0:3 --out hunt", 0, "saved agreement-6815261ca4.json"),
        ("shrink own-value --check validity", 2, "a check that the schedule violates"),
        ("plot sweep", 0, "sweep --plot"),
        ("sweep plan.toml --quick --out sweep", 0, "current"),
    ],
)
@pytest.mark.usefixtures("copy")
def test_an_old_command_works_and_names_the_new_one(command, code, notice, capsys):
    assert main(command.split()) == code
    assert notice in capsys.readouterr().err


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_plan_measures_what_it_measured(copy):
    study = import_module("paxos_des.study")
    old = study.read_results("sweep")

    new = study.sweep(study.Plan.load("plan.toml"), copy / "new").results()

    # These runs draw only delays and losses, which a seed draws as it did.
    assert new.columns == {name: pytest.approx(cells) for name, cells in old.columns.items()}


@pytest.mark.usefixtures("copy")
def test_each_point_of_a_plan_is_read_and_estimated():
    results = import_module("paxos_des.study").read_results("sweep")
    arguments = import_module("paxos_des.sweep").read_plan("plan.toml")

    found = import_module("paxos_des.study.estimates").estimates(results, "reply_mean_us")

    assert len(found) == len(arguments["vary"]["point"]) == len(results.points({})) == 4
    assert sum(one.runs for one in found.values()) == len(results)


def test_the_summary_of_a_plan_has_no_formulas(tmp_path):
    (tmp_path / "plan.toml").write_text(
        'replications = 1\nmetrics = ["end"]\nscenario = { values = 1 }\n'
        '[[axes]]\nkey = "drop"\nlist = [0]\nlabels = { "@label" = ["=1+1"], number = [-1.5] }\n'
    )

    assert main(["sweep", str(tmp_path / "plan.toml"), "--out", str(tmp_path / "out")]) == 0

    (row,) = csv.DictReader((tmp_path / "out/summary.csv").read_text().splitlines())
    assert (row["'@label"], row["number"]) == ("'=1+1", "-1.5")


def test_the_regression_test_of_a_hunt_fails_while_its_bug_is_there():
    names = runpy.run_path(str(OLD / "hunt/test_agreement_6815261ca4.py"))

    with pytest.raises(AssertionError, match="agreement is again violated"):
        names["test_agreement_holds_in_agreement_6815261ca4"]()


def test_every_old_name_is_found_with_a_warning():
    for module in HOMES:
        for name in names_in(module):
            with pytest.deprecated_call(match=name):
                getattr(import_module(f"paxos_des.{module}"), name)


@pytest.mark.parametrize("line", ["study.exact import EXACT", "protocol.leader import Leader"])
def test_what_is_gone_says_what_to_use(line):
    with pytest.raises(ImportError, match=r"not available: use .*paxos_des"):
        exec(f"from paxos_des.{line}")  # noqa: S102


def test_a_program_with_old_imports_reads_old_fields_of_a_trace():
    entry = next(one for one in simulate(DUEL).trace if one.get("item") == "promises")

    assert (entry["at_us"], entry["record"]["type"]) == (entry["time_us"], "Promised")
    with pytest.raises(KeyError, match="of the send event"):
        entry["envelope"]


def test_the_effects_that_a_role_returns_are_what_its_node_does():
    class Volatile(AcceptorRole):
        def _on_accept(self, source, accept):
            return [one for one in super()._on_accept(source, accept) if type(one) is not Persist]

    volatile = MULTI_PAXOS.but("volatile", acceptor=lambda _, its: Volatile(its.leaders))
    scenario = Scenario.named("everything")
    with registered_spec(MULTI_PAXOS.but("correct")), registered_spec(volatile):
        assert simulate(scenario.replace(protocol="correct"), seed=7).verdict == "ok"
        assert simulate(scenario.replace(protocol="volatile"), seed=7).verdict == "violated"


@settings(max_examples=15, derandomize=True, deadline=None, database=None)
@given(st.data())
def test_old_strategies_draw_runs_that_paxos_survives(data):
    scenario = Scenario(
        horizon="3s", **data.draw(testing.workloads()), **data.draw(testing.networks())
    )
    faults = data.draw(testing.fault_plans(scenario))

    testing.assert_safe(simulate(scenario.replace(faults=faults)))
    testing.assert_safe(data.draw(testing.runs()).run())
    assert data.draw(testing.scenarios(acceptors_max=2)).acceptors <= 2


@pytest.mark.usefixtures("copy")
def test_the_programs_of_the_readme_run():
    each = "import glob, runpy\nfor one in glob.glob('programs/*.py'):"
    each += " runpy.run_path(one, None, '__main__')"

    done = python("-c", each)

    assert done.returncode == 0, done.stderr
    assert "DeprecationWarning" in done.stderr
    for text in ("seed 0: slot 0", "µs more", "agreement is violated", "came after", "ok 500"):
        assert text in done.stdout


def test_the_fixture_and_the_options_of_pytest_work(copy):
    (copy / "test_mine.py").write_text(
        "from hypothesis import settings\nfrom paxos_des import Scenario\n"
        "def test_duel(paxos):\n"
        "    paxos.assert_safe(run := paxos.simulate(Scenario.named('duel')))\n"
        "    assert (run.seed, settings().max_examples) == (5, 300)\n"
    )
    options = "--paxos-seed=5", "--paxos-profile=ci", "--paxos-replay=failures/unlearns.json"

    done = python("-m", "pytest", "test_mine.py", *options)

    assert "1 failed, 1 passed" in done.stdout
    assert "stable-history is again violated" in done.stdout


def test_todays_commands_import_nothing_of_it():
    done = python(
        "-c",
        "import sys; from paxos_des.cli.main import main\n"
        "for one in 'run duel', 'replay ignores-accepted-values', 'fuzz duel --seeds 0:5':\n"
        "    main(one.split())\n"
        "assert 'paxos_des.compat' not in sys.modules",
    )

    assert done.returncode == 0, done.stderr
