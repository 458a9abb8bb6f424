"""Ok means that no run of the command went wrong, and that one of them had something to judge."""

import json
from unittest.mock import patch

import pytest
from drawn_commands import draw_scenario, draws
from shell import in_process

from paxos_des import simulate
from paxos_des.checks.suite import Suite
from paxos_des.search.failures.shell_commands import scenario_words

pytestmark = pytest.mark.usefixtures("no_fresh_process")

OPTIONS = {"run": (), "fuzz": ("--seeds", "0:4", "--jobs", "1", "--strategy", "random-delays")}
CHECKS = (("--check", "agreement"), (), ("--check", "stable-history", "--check", "validity"))


@pytest.mark.usefixtures("few_watched_steps")
@draws()
@pytest.mark.parametrize("command", OPTIONS)
def test_ok_needs_progress_in_one_run_and_a_violation_in_none(command, number):
    scenario, checks = draw_scenario(number), CHECKS[number % 3]
    words = command, *scenario_words(scenario), *OPTIONS[command], *checks, "--json"
    violations, finish = [], Suite.finish

    def noted(suite, end_us):
        finish(suite, end_us)
        violations.extend(suite.violations)

    with patch.object(Suite, "finish", noted):
        code, printed, _ = in_process(*words)

    runs = (simulate(scenario, seed=seed) for seed in range(4 if command == "fuzz" else 1))
    has_progress = any(one.verdicts.get("something-chosen") != "unknown" for one in runs)
    assert json.loads(printed)["verdict"] == {0: "ok", 1: "violated", 3: "unknown"}[code]
    assert (code == 1) == bool(violations)
    assert code != 0 or has_progress


@pytest.mark.parametrize("checks", CHECKS)
@pytest.mark.parametrize("command", OPTIONS)
@pytest.mark.parametrize("setting", ["horizon=1us", "requests=0"])
def test_a_run_in_which_nothing_can_happen_is_unknown(command, checks, setting):
    assert in_process(command, "duel", "--set", setting, *OPTIONS[command], *checks)[0] == 3
