"""All keys of a scenario, with those of Paxos."""

from paxos_des.paxos.settings import PaxosSettings
from paxos_des.scenario.keys import CommonKeys, declared_keys

FIELDS = declared_keys(CommonKeys, PaxosSettings)
