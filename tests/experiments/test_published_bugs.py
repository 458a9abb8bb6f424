"""The published bugs of protocols: the saved failures need their bugs, and the fixes hold."""

import shutil

import pytest
from pages import ROOT, type_all
from sizes import sized

from experiments.detection.bugs import bugs_named
from paxos_des import Scenario, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz

EXPERIMENTS = ROOT / "experiments"
EPAXOS = {"protocol": f"{EXPERIMENTS}/epaxos/epaxos.py:EPaxos", "params": {}}
MEMBERSHIP = {"protocol": f"{EXPERIMENTS}/raft/membership.py:Membership"}
VIEWSTAMPED = {"protocol": f"{EXPERIMENTS}/viewstamped/vr.py:Replica"}
FIXES = {"one-ballot": EPAXOS, "small-fast-quorum": EPAXOS, "EarlyChange": MEMBERSHIP}


@pytest.mark.parametrize(
    ("name", "fix"),
    [
        ("epaxos/one-ballot", EPAXOS),
        ("epaxos/small-fast-quorum", EPAXOS),
        ("raft-membership/early-change", MEMBERSHIP),
    ],
)
def test_a_saved_failure_is_the_run_of_its_page_and_passes_with_the_fix(name, fix, monkeypatch):
    monkeypatch.chdir(ROOT)
    failure = Failure.load(f"experiments/{name}.json")
    fixed = failure.scenario.replace(**fix, horizon=f"{2 * failure.scenario.horizon_us}us")

    with_bug, with_fix = failure.replay(), simulate(fixed, schedule=failure.schedule)

    assert (with_bug.first_violation.check, with_bug.digest) == (failure.check, failure.digest)
    assert with_fix.verdict == "ok"


@pytest.mark.filterwarnings("ignore:.*no effect")
@pytest.mark.parametrize("name", ["recovery", "state-transfer"])
def test_a_script_breaks_viewstamped_replication_only_as_it_was_published(name):
    published = Scenario.load(EXPERIMENTS / "viewstamped" / f"{name}.toml")
    corrected = published.replace(**VIEWSTAMPED, liveness_deadline="1s")

    for seed in range(3):
        assert simulate(published, seed=seed).first_violation.check == "agreement"
        run = simulate(corrected, seed=seed)
        assert (run.verdict, run.stats.answered) == ("ok", 2)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("preset", ["own", "lasting"])
def test_viewstamped_replication_passes_a_search(preset):
    report = fuzz(Scenario.named(preset).replace(**VIEWSTAMPED), range(sized(ci=20, full=2000)))

    assert (report.verdict, report.unknown) == ("ok", 0)


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("bug", FIXES)
def test_the_correct_protocol_passes_the_search_for_its_bug(bug):
    correct = Scenario.named("own").replace(**bugs_named(bug)[0].keys, **FIXES[bug])

    assert fuzz(correct, range(sized(ci=6, full=5000))).verdict == "ok"


@pytest.mark.parametrize(
    ("keys", "says"),
    [(EPAXOS | {"params": {"bug": "one-balot"}}, "params.bug"), (MEMBERSHIP, "nodes: expected 5")],
)
def test_a_setting_that_would_hide_the_bug_does_not_pass(keys, says):
    assert says in simulate(Scenario(**keys, nodes=3), seed=0).first_violation.message


@pytest.mark.unbudgeted("manual")
@pytest.mark.parametrize("folder", ["epaxos", "raft-membership"])
def test_the_commands_of_a_page_show_the_failure_and_its_fix(folder, tmp_path):
    for needed in ("raft", folder):
        shutil.copytree(EXPERIMENTS / needed, tmp_path / "experiments" / needed)
    page = (EXPERIMENTS / folder / "README.md").read_text(encoding="utf-8")

    _, shown, replayed, _, with_fix, *_ = type_all(page, tmp_path)

    assert "is violated" in shown.output
    assert (replayed.code, with_fix.code) == (1, 0), with_fix.output
