"""A key that has nothing to do with a bug never hides it, and neither does naming a scenario."""

import pytest
from hypothesis import given, settings
from sizes import sized
from starter_bugs import starter_with

from paxos_des.search import fuzz
from paxos_des.testing import runs, scenarios

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process", "restored_import_path"),
    pytest.mark.filterwarnings("ignore:the preset is changed"),
]
CHECKS = {
    "no_resend": {"liveness"},
    "half_is_a_quorum": {"learned-chosen", "chosen-once", "agreement"},
}
"""A deadlock, and a bug that needs four acceptors."""
KEYS = {
    "drop": 0.15,
    "horizon": "12s",
    "nemesis.every": "100ms",
    "nemesis.lasts": ["1ms", "400ms"],
    "nemesis.until": "3s",
    "nemesis": {"kinds": ["crash", "partition"]},
    "name": "mine",
    "delay": "300ms",
    "fsync": "300ms",
    "links": [{"from": "client-*", "to": "*", "drop": 0.3}],
    "duplicate": 0.2,
    "pump": "adversarial",
    "clients": 2,
    "client_retries": "off",
    "requests": 10,
    "request_timeout": "1s",
    "think_max": "10ms",
    "clocks": [{"node": "leader-0", "rate": 1.01}],
    "faults": [{"at": "1s", "slow": "leader-0", "amount": "1ms", "duration": "1s"}],
    "random_failures": [{"node": "leader-0", "time_to_failure": "5s", "time_to_repair": "100ms"}],
}


class Found(BaseException):
    """Ends a Hypothesis test without shrinking."""


def violated_in_examples(strategy):
    @settings(max_examples=150)
    @given(strategy)
    def search(run):
        if run.violations:
            raise Found(run.violations[0].check)

    with pytest.raises(Found) as found:
        search()
    return found.value.args[0]


def by_fuzz(scenario, keys):
    report = fuzz(scenario, 400, max_failures=1, shrink=False, **keys)
    return report.bugs and report.bugs[0].failure.check


TOOLS = {
    "fuzz": lambda keys: by_fuzz(None, keys),
    "hypothesis": lambda keys: violated_in_examples(runs(scenarios(**keys))),
    "fuzz-own": lambda keys: by_fuzz("own", keys),
    "hypothesis-own": lambda keys: violated_in_examples(runs("own", **keys)),
}
IN_CI = {("no_resend", "fuzz", "drop"), ("half_is_a_quorum", "fuzz-own", "horizon")}
CASES = [
    (bug, tool, key)
    for bug in CHECKS
    for tool in TOOLS
    for key in (("drop", "horizon") if tool.endswith("-own") else KEYS)
    # That case takes a minute.
    if sized(ci=(bug, tool, key) != ("half_is_a_quorum", "hypothesis", "delay"), full=True)
]


@pytest.mark.parametrize(
    ("bug", "tool", "key"),
    [pytest.param(*case, marks=() if case in IN_CI else pytest.mark.quality) for case in CASES],
)
def test_a_bug_is_found_with_any_one_key(bug, tool, key, tmp_path):
    assert TOOLS[tool]({"protocol": starter_with(bug, tmp_path), key: KEYS[key]}) in CHECKS[bug]
