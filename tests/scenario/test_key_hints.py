"""A wrong key suggests one of the same subject, or none."""

import re

import pytest
from scenario_keys import FIELDS

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.scenario.key_hints import _OTHER_NAMES, misspelled
from paxos_des.scenario.keys import parse_setting

KEYS = [name.removesuffix("_us") for name in FIELDS]
MEANT = {
    "drop": "loss packet_loss loss_rate drop_rate drop_prob message_loss drpo",
    "acceptors": "num_acceptors n_acceptors acceptor_count numAcceptors num_nodes servers replicas",
    "leaders": "proposers num_proposers learners leader_count",
    "delay": "latency network_latency min_delay delay_ms jitter rtt",
    "request_timeout": "timeout timeout_ms client_timeout",
    "heartbeat_timeout": "election_timeout hearbeat_timout",
    "heartbeat_interval": "heartbeat_period",
    "failed_for": "fail_duration crash_duration downtime fail_for",
    "failed_at": "fail_at fail_time",
    "failed_acceptors": "failures crashed_acceptors fail_acceptors failed-acceptors",
    "failure_probability": "failure_rate crash_rate",
    "faults": "crash crashes partition partitions fault",
    "quorums": "quorum quorum_size phase1_quorum q2 qourums",
    "check_quorum": "check_qourum",
    "horizon": "duration max_time sim_time HORIZON",
    "requests": "request num_requests",
    "backoff_max": "max_backoff",
    "batch_wait": "batch_timeout",
    "lease_duration": "lease_time",
    "nemesis": "nemesis_until nemsis.until",
}
UNRELATED = (
    "read_timeout rpc_timeout op_timeout gc_timeout commit_timeout gc_interval round_duration size "
    "max_size buffer_size max_rounds threads verbose out my_rules seed random_seed x"
)


class Timed(Node):
    params = {"election_timeout": 0.15, "heartbeat_interval": 0.05}  # noqa: RUF012 - as users write


def refusal(**keys):
    with pytest.raises(InputError) as caught:
        Scenario(**keys)
    return str(caught.value)


def suggested(name, **keys):
    """Return the first key that the refusal of a name suggests, or None."""
    found = re.search(r"did you mean '([\w.]+)'|: use (\w+)=", refusal(**{name: 2}, **keys))
    return found and (found[1] or found[2])


def test_another_name_leads_to_the_key():
    meant = {name: key for key, names in MEANT.items() for name in names.split()}

    assert {name: suggested(name) for name in meant} == meant


def test_a_name_that_shares_only_a_generic_word_gets_no_suggestion():
    assert [name for name in UNRELATED.split() if suggested(name)] == []


def test_one_typo_in_any_key_is_corrected():
    for key in KEYS:
        at = len(key) // 2
        start, end = key[:at], key[at + 1 :]
        swapped = key[: at - 1] + key[at] + key[at - 1] + end
        for typo in (start + end, f"{start}q{end}", f"{start}q{key[at:]}", swapped):
            assert misspelled(typo, KEYS) == [key], typo


def test_the_table_of_other_names_leads_only_to_keys_and_hides_none():
    assert {key for keys in _OTHER_NAMES for key in keys.split()} <= set(KEYS)
    assert {name for names in _OTHER_NAMES.values() for name in names.split()}.isdisjoint(KEYS)


@pytest.mark.parametrize(
    ("keys", "quorums"),
    [
        ({"phase1_quorum": 4}, "flexible 4 2"),
        ({"phase1_quorum": 4, "acceptors": 7}, "flexible 4 4"),
        ({"write_quorum": 1}, "flexible 5 1"),
        ({"q1": 5, "q2": 3}, "flexible 5 3"),
        ({"quorum_size": 3}, "flexible 3 3"),
        ({"quorum_size": 2}, "unsafe 2 2"),
    ],
)
def test_the_size_of_a_quorum_leads_to_quorums_that_fit(keys, quorums):
    assert f'use quorums="{quorums}"' in refusal(**keys)
    assert Scenario(acceptors=keys.get("acceptors", 5), quorums=quorums)


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("election_timeout", "params.election_timeout"),
        ("heartbeat_interval", "params.heartbeat_interval"),
        ("num_servers", "nodes"),
        ("phase1_quorum", None),
        ("batch_size", None),
    ],
)
def test_another_protocol_gets_only_its_own_keys(name, meant):
    assert suggested(name, protocol=Timed) == meant


@pytest.mark.parametrize(
    "fault",
    [
        {"on": {"sends": "Accept", "slot": 1}, "cut": ["it", "*"]},
        {"at": "0s", "filter": ["leader-1", "*"], "types": ["Accept"], "slot": 1},
    ],
)
def test_the_refusal_of_a_slot_shows_a_fault_that_loses_its_accept(fault):
    _, advised = parse_setting("fault=" + refusal(faults=[fault]).partition("write ")[2])
    run = simulate(Scenario(requests=3, delay="1ms", faults=[advised]))
    lost = [one for one in run.trace if one["event"] == "send" and None in one["delays_us"]]

    assert [(one["message"]["type"], one["message"]["slot"]) for one in lost] == [("Accept", 1)]


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ({"at": "1s", "crsh": "leader-0"}, "did you mean 'crash'"),
        ({"at": "1s", "drop": "Accept"}, "use filter or cut"),
        ({"time": "1s", "crash": "leader-0"}, "expected the key 'at'"),
        ({"at": "1s", "crash": "leader-0", "pause": "leader-1"}, "one fault in each table"),
        ({"at": "1s", "cut": ["*", "*"], "until": "2s"}, "item 0, until: expected"),
    ],
)
def test_a_wrong_fault_is_told_what_it_lacks(fault, said):
    assert said in refusal(faults=[fault])
