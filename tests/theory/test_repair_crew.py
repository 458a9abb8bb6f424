"""The repair crew against the machine-repair queue."""

import pytest
from scipy import stats

from experiments import repair_crew


def share_with_at_most_two_down(technicians):
    weights = [1.0]
    for down in range(5):
        weights.append(weights[-1] * (5 - down) / 4 / min(down + 1, technicians))
    return sum(weights[:3]) / sum(weights)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("technicians", [1, 2])
def test_the_share_of_time_with_a_quorum_is_that_of_the_closed_form(technicians):
    expected = share_with_at_most_two_down(technicians)

    shares = [repair_crew.share_with_quorum(seed, technicians) for seed in range(40)]

    low, high = stats.ttest_1samp(shares, expected).confidence_interval(0.95)
    assert low < expected < high < low + 0.05
    assert f"{100 * expected:.1f} %" in repair_crew.__doc__
