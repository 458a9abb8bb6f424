"""Keys of version 0.1.0 that change a scenario."""

import pytest

from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.sweep import read_plan

pytestmark = pytest.mark.smoke


def test_live_within_is_not_checked_if_a_preset_has_the_adversarial_pump(tmp_path):
    (file := tmp_path / "old.toml").write_text('from = "2009-adversarial"\nlive_within = "10s"')

    with pytest.warns(UserWarning, match="live_within") as caught:
        scenario = Scenario.load(file)

    assert any("not checked with the adversarial pump" in str(one.message) for one in caught)
    assert scenario.liveness_deadline_us is None


WHOLE = {key: value for key, value in Scenario().to_dict().items() if key != "max_slots"}


@pytest.mark.parametrize("keys", [{"values": 2}, {"timer_rules": "v1"}, WHOLE | {"slots": 2}])
def test_only_files_may_have_removed_keys(keys):
    with pytest.raises(InputError, match="unknown key"):
        Scenario(**keys)
    with pytest.warns(UserWarning, match=next(reversed(keys))):
        Scenario.from_dict(keys, where="file")


def test_a_printed_example_keeps_the_version_of_its_rules():
    assert Scenario(requests=2, rules=4) == Scenario(requests=2)
    with pytest.warns(UserWarning, match="rules"):
        assert Scenario(requests=2, rules=3) == Scenario(requests=2)


def test_a_plan_may_vary_old_keys(tmp_path):
    plan = '[vary]\nslots = [1, 2]\ndrop = [0]\nnet = { slow = { delay = "uniform(1ms, 2ms)" } }'
    (file := tmp_path / "plan.toml").write_text(plan)

    with pytest.warns(UserWarning, match="slots is now max_slots"):
        vary = read_plan(file)["vary"]

    assert vary["slots"] == {1: {"max_slots": 1}, 2: {"max_slots": 2}}
    assert (vary["drop"], vary["net"]) == ([0], {"slow": {"delay": "uniform 1ms 2ms"}})
