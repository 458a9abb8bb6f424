"""The repair crew of the documentation against the machine-repair queue."""

import pytest
from pages import DOCS, blocks
from scipy import stats


def share_with_at_most_two_down(technicians):
    weights = [1.0]
    for down in range(5):
        weights.append(weights[-1] * (5 - down) / 4 / min(down + 1, technicians))
    return sum(weights[:3]) / sum(weights)


@pytest.mark.parametrize("technicians", [1, 2])
def test_the_share_of_time_with_a_quorum_is_that_of_the_closed_form(technicians):
    page, program = DOCS["reference/simpy.md"], {"__name__": "crew"}
    exec(blocks("python", page)[0], program)  # noqa: S102 - our own page
    expected = share_with_at_most_two_down(technicians)

    shares = [program["share_with_quorum"](seed, technicians) for seed in range(40)]

    low, high = stats.ttest_1samp(shares, expected).confidence_interval(0.95)
    assert low < expected < high < low + 0.05
    assert f"{100 * expected:.1f} %" in page
