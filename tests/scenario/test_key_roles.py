"""Every scenario key states one role."""

import pytest

from paxos_des import Scenario
from paxos_des.scenario.key_roles import Role, stated_roles
from paxos_des.scenario.keys import FIELDS, attributes_with, defaults_of, keys_with

ALL_FIELDS = FIELDS | Scenario().fields
BROAD = (
    Role.PROTOCOL, Role.LOAD, Role.NETWORK, Role.MACHINE, Role.FAULT, Role.LIMIT, Role.RECORD,
    Role.SEARCH,
)  # fmt: skip


@pytest.mark.parametrize("name", ALL_FIELDS)
def test_each_key_states_exactly_one_narrow_role(name):
    (role,) = stated_roles(ALL_FIELDS[name])

    assert len(role) == 1


def test_the_broad_roles_divide_the_keys_between_them():
    found = [name for role in BROAD for name in attributes_with(role, ALL_FIELDS)]

    assert sorted(found) == sorted(ALL_FIELDS)


def test_the_settings_of_a_protocol_count_only_with_its_fields():
    assert keys_with(Role.SIZE) == ("nodes",)
    assert keys_with(Role.SIZE, Scenario().fields) == ("acceptors", "leaders", "standby_acceptors")


def test_the_defaults_of_a_role_reset_its_keys_and_no_others():
    faulty = Scenario(failed_acceptors=1, failed_at="1s", nemesis={"until": "1s"}, drop=0.1)

    assert faulty.derive(**defaults_of(Role.FAULT, faulty.fields)) == Scenario(drop=0.1)
