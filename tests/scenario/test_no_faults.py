"""The ways in which users try to switch off random faults."""

import warnings

import pytest
from shell import in_process

from paxos_des import InputError, Scenario

OWN = Scenario.named("own")


def test_none_removes_scripted_and_random_faults():
    scripted = OWN.replace(faults=[{"at": "1s", "pause": "leader-0", "duration": "1s"}])

    assert scripted.with_settings(["faults=none"]) == OWN.replace(nemesis=None)


@pytest.mark.parametrize("setting", ["nemesis.until=1s", 'nemesis={until="1s"}'])
def test_a_nemesis_among_the_same_keys_stays(setting):
    assert OWN.with_settings([setting, "faults=none"]) == OWN.with_settings([setting])


def test_an_empty_list_keeps_the_scenario_and_points_to_the_nemesis():
    with pytest.warns(UserWarning, match="set nemesis=none"):
        assert OWN.with_settings(["faults=[]"]) == OWN
    with warnings.catch_warnings(action="error"):
        OWN.with_settings(["faults=[]", "nemesis=none"])
        OWN.with_settings(["faults=[]", "nemesis.until=1s"])
        Scenario.named("steady").with_settings(["faults=[]"])


@pytest.mark.parametrize("key", ["faults", "nemesis"])
@pytest.mark.parametrize("value", ["off", "false", "0"])
def test_other_words_for_none_are_told_the_right_one(key, value):
    with pytest.raises(InputError, match="or none, got"):
        OWN.with_settings([f"{key}={value}"])


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(("value", "warns"), [("none", False), ("[]", True)])
def test_fuzz_warns_only_of_the_empty_list(value, warns, tmp_path):
    file = tmp_path / "decides.py"
    file.write_text(
        "from paxos_des import Node\nclass One(Node):\n    def on_start(self): self.learned(0, 1)"
    )

    said = in_process("fuzz", str(file), "--set", f"faults={value}", "--seeds", "1", "--jobs", "1")

    assert (said[0], "set nemesis=none" in said[2]) == (0, warns)
