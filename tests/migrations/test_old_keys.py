"""Keys of version 0.1.0 that change a scenario."""

import pytest

from paxos_des import Scenario

pytestmark = pytest.mark.smoke


def test_live_within_is_not_checked_if_a_preset_has_the_adversarial_pump():
    with pytest.warns(UserWarning, match="live_within") as caught:
        scenario = Scenario.named("2009-adversarial").replace(live_within="10s")

    assert any("not checked with the adversarial pump" in str(one.message) for one in caught)
    assert scenario.liveness_deadline_us is None
