"""The command with which a user searches for a saved bug again."""

from paxos_des.checks.suite import SAFETY
from paxos_des.cluster.check_selection import checks_of
from paxos_des.search.failures.failure import Failure, checks_for_fix
from paxos_des.search.failures.searched import DEFAULT_SEARCH
from paxos_des.search.failures.shell_commands import (
    given_words,
    new_folder,
    scenario_words,
    shell_command,
    watch_of_command,
    without_subjects,
)
from paxos_des.search.failures.similar_runs import as_searched


def search_command(failure: Failure, *options: str) -> str:
    """Return the `fuzz` command that repeats the search which found a failure."""
    scenario = as_searched(failure).scenario.derive(default_seed=None)
    doubts = watch_of_command(scenario).open
    certain = (one for one in doubts if one.is_wrong is False and not one.rest)
    words = scenario_words(without_subjects(scenario, certain))
    if isinstance(given := failure.found.get(DEFAULT_SEARCH), list):
        words = given_words(scenario.with_given_keys(map(str, given)))
    if not options and checks_for_fix(failure) != checks_of(failure.scenario):
        options = "--check", SAFETY
    limits = "--max-seconds", "60", "--max-failures", "1", "--out", new_folder()
    return shell_command("fuzz", *words, *options, *limits)
