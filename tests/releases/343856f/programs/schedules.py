from hypothesis import given

from paxos_des import Scenario, simulate
from paxos_des.testing import assert_safe, schedules
from paxos_des.testing.profiles import PROFILES

BROKEN = Scenario.named("duel").replace(protocol="accept-below-promise")


@PROFILES["ci"]
@given(schedules(BROKEN))
def test_leaders_agree(schedule):
    assert_safe(simulate(BROKEN, schedule=schedule, checks=("agreement",)))


try:
    test_leaders_agree()
except AssertionError as error:
    print(error)  # the schedule in words, a diagram, and the command that replays it
