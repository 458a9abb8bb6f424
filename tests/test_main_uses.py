"""The three main uses, from end to end."""

import json

import pytest
from hypothesis import given, settings
from shell import in_process

from paxos_des.testing import SafetyViolation, assert_histories_agree, runs, scenarios

pytestmark = [
    pytest.mark.smoke,
    pytest.mark.unbudgeted("main use"),
    pytest.mark.usefixtures("stalls_confirmed"),
]
BUG = "ignores-accepted-values"


@pytest.mark.usefixtures("few_similar_runs")
def test_a_failing_schedule_is_found_replayed_and_fixed(tmp_path):
    search = f"fuzz duel --protocol {BUG} --check agreement --max-failures 1 --jobs 1 --out"

    assert in_process(*search.split(), str(tmp_path))[0] == 1

    (file,) = tmp_path.glob("agreement-*.json")
    code, printed, _ = in_process("replay", str(file), "--json")
    assert (code, json.loads(printed)["digest"]) == (1, json.loads(file.read_bytes())["digest"])
    assert file.with_suffix(".html").is_file()
    assert in_process("replay", str(file), "--protocol", "multi-paxos")[0] == 0


def test_hypothesis_checks_that_all_leader_histories_agree():
    def check(strategy, examples):
        settings(max_examples=examples)(given(strategy)(assert_histories_agree))()

    check(runs(scenarios(protocol="multi-paxos", pump="adversarial")), examples=10)
    with pytest.raises(SafetyViolation, match=r"(?s)agreement is violated.*paxos-des replay"):
        check(runs("duel", protocol=BUG), examples=100)


def test_a_sweep_over_failed_acceptors_shows_the_majority_threshold(tmp_path):
    sweep = "sweep --vary failed_acceptors=0,2,3 --quick --jobs 1 --plot"

    code, printed, _ = in_process(*sweep.split(), str(figure := tmp_path / "figure.png"))

    rows = [line.split() for line in printed.splitlines() if line[:3] in ("0  ", "2  ", "3  ")]
    assert (code, [row[2] for row in rows]) == (0, ["100.0%", "100.0%", "0.0%"])
    assert figure.is_file()
