"""Hypothesis shrinks the values that the user's strategies draw for a scenario."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Scenario
from paxos_des.testing import assert_safe, runs, scenarios


class Windowed(Node):
    params = {"window": 1, "batch": 1}  # noqa: RUF012

    def on_start(self):
        assert self.params["batch"] > 0
        assert self.params["window"] < 7


SIZES = st.integers(1, 50)
PARAMS = st.fixed_dictionaries({"window": SIZES, "batch": SIZES})
KEYS = {"protocol": Windowed, "nodes": 1, "clients": 0, "nemesis": "none", "horizon": "10ms"}


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    "strategy",
    [
        scenarios(params={"window": SIZES, "batch": SIZES}, **KEYS),
        PARAMS.flatmap(lambda params: scenarios(params=params, **KEYS)),
        PARAMS.map(lambda params: Scenario(params=params, **KEYS)),
    ],
    ids=["key", "flatmap", "map"],
)
def test_the_reported_example_has_the_smallest_values(strategy):
    @settings(derandomize=True, database=None, report_multiple_bugs=False)
    @given(runs(strategy))
    def is_safe(run):
        assert_safe(run)

    with pytest.raises(AssertionError) as caught:
        is_safe()

    shown = "".join(caught.value.__notes__)
    assert "params={'batch': 1, 'window': 7}" in shown
    assert "varied together" not in shown
