"""A built-in bug is the correct protocol until its trigger happens, and its reason is true.

Triggers and reasons are read from the trace, without the code of the bugs or of the checks.
"""

import json
import re
from collections import defaultdict
from random import Random

import fixes
import pytest
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.errors import ScenarioError
from paxos_des.paxos import MUTANTS
from paxos_des.paxos.mutants.mutant import SCHEDULES
from paxos_des.search.failures import Failure

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

_BY_TRIGGER = {
    "stale Accept": "accept-compares-with-vote-only same-value-below-promise "
                    "paxos-2009-votes-below-promise",
    "stale Prepare": "paxos-2009-compares-count-with-port promises-lower-ballots",
    "stale Accept, stale Prepare, leased to another": "sends-no-nack",
    "stale Accept, stale Prepare": "accept-below-promise",
    "unpromised Accept": "accept-does-not-raise-promise refuses-higher-accept",
    "unpromised Accept, Accept again, stale Accept":
        "crashes-on-duplicate-accept paxos-2009-crashes-on-duplicate-accept",
    "timer expire": "acceptor-state-expires",
    "two ballots": "promise-compares-leader-first mixed-ballot-promises applies-own-proposal "
                   "promise-stored-once-per-leader paxos-2009-loses-own-value",
    "votes in two ballots": "revote-keeps-old-ballot proposes-first-reported-vote "
        "votes-ordered-by-leader counts-votes-across-ballots overwrites-learned-value",
    "reported vote": "reports-promised-ballot ignores-accepted-values ignores-reported-votes "
        "longest-log-wins reads-last-promise-only recovered-value-not-proposed resends-own-value "
        "paxos-2009-reads-last-promise-only paxos-2009-reports-promised-ballot",
    "Nack": "nack-as-promise retries-in-a-new-slot round-not-raised-after-nack "
            "paxos-2009-retries-in-a-new-slot",
    "Promise again": "paxos-2009-counts-promises-not-acceptors counts-promises-not-acceptors",
    "Nack again": "paxos-2009-counts-promises-not-acceptors",
    "Accepted again": "paxos-2009-counts-votes-not-acceptors counts-votes-not-acceptors",
    "Request again": "paxos-2009-proposes-duplicate-requests",
    "request repeated, batch": "retry-applied-twice session-has-last-command-only",
    "snapshot": "snapshot-without-last-command sessions-not-in-snapshot retry-applied-twice "
                "session-has-last-command-only",
    "timer fill, discovery": "noop-is-a-client-value noop-without-phase-1",
    "timer due": "paxos-2009-fills-slots-in-progress paxos-2009-crashes-on-late-answer",
    "two ballots, unpromised Accept, Accept again, Promise again, Accepted again, Request again, "
    "timer due": "paxos-2009 paxos-2009-adversarial paxos-2009-one-leader",
    "leader restart": "ballot-reuse snapshot-install-keeps-hash",
    "acceptor restart": "copies-state-on-recovery deletes-old-votes-on-restart volatile-promise "
                        "volatile-vote truncation-lost-in-crash lease-lost-in-crash",
    "fsync-fails": "fsync-failure-ignored",
    "corrupt": "truncates-at-corruption",
    "second primary": "duplicate-leader-id",
    "learned after a gap": "applies-out-of-order",
    "Accept after a gap, Accepted after a gap": "cumulative-ack-over-a-gap",
    "CatchUp": "installs-older-snapshot snapshot-install-keeps-hash",
    "lease": "lease-without-drift",
    "Renew": "leased-read-of-old-state read-confirmed-by-old-acks",
    "read": "read-skips-phase-2 stale-local-read",
    "reconfigure": "old-quorum-dropped-early reconfiguration-applied-on-receipt "
                   "uncommitted-reconfiguration",
    "even majority": "majority-of-even-is-half",
    "odd majority": "float-majority",
    # Harmless side effects, which released digests cover. Acceptors are asked again although they
    # have answered; a promise is written again; an Accept is ignored instead of refused; no lease
    # is granted, so reads go through the log.
    "timer resend": "counts-promises-not-acceptors counts-votes-not-acceptors "
                    "counts-votes-across-ballots",
    "Prepare again, unpromised Accept":
        "accept-below-promise promises-lower-ballots promise-compares-leader-first",
    "Renew, Granted": "copies-state-on-recovery cumulative-ack-over-a-gap",
    "Forget": "promises-lower-ballots",
    "stale Accept, unpromised Accept": "cumulative-ack-over-a-gap",
    # These are wrong in every run.
    "Request": "answers-before-chosen",
    "Promise": "answers-before-fsync flexible-sum-n",
    "Accepted": "learns-from-one-vote",
}  # fmt: skip
TRIGGERS = defaultdict(set)
"""By bug: one of these has to happen before its run differs from that of the correct protocol."""
for _triggers, _names in _BY_TRIGGER.items():
    for _name in _names.split():
        TRIGGERS[_name].update(_triggers.split(", "))


def happenings(scenario, entries, until_us):  # noqa: C901 - a case for each event
    """Yield the triggers in the first entries of a trace."""
    if scenario.to_dict()["quorums"] == "majority":
        yield "odd majority" if scenario.acceptors % 2 else "even majority"
    yield scenario.reads
    learned, asked = defaultdict(set), []
    for entry in entries:
        event, node, message = entry["event"], entry["node"], entry.get("message", {})
        yield from (event, f"{node.partition('-')[0]} {event}", message.get("type"))
        yield from (entry.get("action"), entry.get("item"))
        if event == "timer":
            yield f"timer {entry['timer']['name']}"
        elif event == "invoke":
            yield entry["command"][2][0].replace("get", "read")
        elif event == "primary" and entry["primary"] != scenario.leader_names[-1]:
            yield "second primary"
        elif event == "learn":
            yield "learned after a gap" * (entry["slot"] > len(learned[node]))
            yield "batch" * (str(entry["value"]).count("client") > 1)
            learned[node].add(entry["slot"])
        elif message.get("type") == "Request":
            yield "request repeated" * (message in asked)
            asked.append(message)
        elif message.get("type") == "Promise":
            yield "reported vote" * bool(message["votes"])
            yield "discovery" * (scenario.phase1 == "per-slot" and "from_slot" in message)
    for inbox in inboxes(entries, until_us):
        for place, (sender, message) in enumerate(inbox):
            yield from of_arrival(scenario, sender, message, inbox[:place])


def inboxes(entries, until_us):
    """Return, for each node, the senders and messages that have arrived, in their order."""
    lost = {(one["message_id"], one["node"]) for one in entries if one["event"] == "drop"}
    found = defaultdict(list)
    for one in entries:
        for node, delay_us in zip(one.get("to", ()), one.get("delays_us", ()), strict=True):
            if delay_us is not None and (one["index"], node) not in lost:
                found[node].append((one["time_us"] + delay_us, one["index"], one))
    return [
        [(one["node"], one["message"]) for at_us, _, one in sorted(inbox) if at_us <= until_us]
        for inbox in found.values()
    ]


def of_arrival(scenario, sender, message, earlier):
    kind, slot, ballot = message["type"], message.get("slot"), message.get("ballot")
    own = [one for who, one in earlier if (who, one["type"]) == (sender, kind)]
    if kind == "Request":
        yield "Request again" * (message in own)
    if ballot is None:
        return
    slots = [one.get("slot") for one in own if one.get("ballot") == ballot]
    yield f"{kind} again" * (slot in slots)
    if scenario.phase1 == "stable" and slot:
        yield f"{kind} after a gap" * (slot - 1 not in slots)
    rivals = [
        (one["type"], one["ballot"])
        for _, one in earlier
        if "ballot" in one and (slot is None or one.get("slot") in (slot, None))
    ]
    yield f"unpromised {kind}" * (("Prepare", ballot) not in rivals)
    for other_kind, other in rivals:
        if other != ballot:
            yield "two ballots"
            yield f"stale {kind}" * (ballot < other)
            yield "leased to another" * (other_kind == "Renew")
            yield "votes in two ballots" * (kind == other_kind and kind.startswith("Accept"))


def entries_of(run):
    """Return a trace without the numbers that two bugs append to the names that they count."""
    return json.loads(re.sub(r', (promise|vote) \d+"', '"', json.dumps(list(run.trace))))


def early_difference(name, scenario, **how):
    """Return the run of a bug, and how it differs from the correct one before any trigger."""
    run, correct = (
        simulate(scenario.replace(protocol=protocol), record="trace", **how)
        for protocol in (name, fixes.mutant(name).twin)
    )
    if correct.first_violation is not None:
        return run, f"without the bug, {correct.first_violation}"
    entries = entries_of(run)
    for place, (one, other) in enumerate(zip(entries, entries_of(correct), strict=False)):
        if one != other:
            until_us = min(one["time_us"], other["time_us"])
            happened = happenings(scenario, entries[: place + 1], until_us)
            return run, f"{one}, not {other}" if TRIGGERS[name].isdisjoint(happened) else None
    return run, None


NODE, BALLOT = r"(?P<node>\w+-\d+)", r"ballot \((?P<ballot>\d+, \d+)\)"
VALUE = r"(?P<value>\w+-\d+ #\d+|'noop')"
CLAIMS = {
    rf"{NODE} (had )?learned {VALUE}": "learn",
    rf"{NODE} (had )?learned .*, and (later learned|then) {VALUE}": "learn",
    rf"{NODE} counted .* to learn {VALUE}.* in {BALLOT}": "learn",
    rf"{NODE} counted .* in phase 1 of {BALLOT}": "phase1-complete",
    rf"{VALUE}[^#]* was chosen in {BALLOT}": "Accept",
    rf"and then {VALUE}[^#]* in {BALLOT}": "Accept",
    rf"{NODE} promised {BALLOT}": "Promise promises promised",
    rf"{NODE} .* had already promised {BALLOT}": "Promise promises promised",
    rf"{NODE} voted in {BALLOT}": "Accepted votes",
    rf"{NODE} voted for {VALUE}": "Accepted votes",
    rf"{NODE} .* had to report a vote for {VALUE}[^#]* in {BALLOT}": "Accepted votes",
    rf"{NODE} used {BALLOT}": "Prepare Accept",
    rf"{NODE} proposed {VALUE}[^#]*? in {BALLOT}": "Accept",
    rf"{NODE} applied {VALUE}": "apply",
    rf"{NODE} applied slot (?P<slot>\d+)": "apply",
    rf"{VALUE}.* took effect twice, in slots? (?P<slot>\d+)": "apply",
    rf"{VALUE}.* took effect twice, in slots \d+ and (?P<slot>\d+)": "apply",
    rf"{NODE} was told that {VALUE}": "complete",
    rf"{VALUE} read (had )?returned '?(?P<result>[\w:]+)": "complete",
    rf"{NODE} restarted without": "recover",
    rf"{NODE} restarted without its promise of {BALLOT}": "Promise promises promised",
    rf"{NODE} restarted without its vote for {VALUE}.*, {BALLOT}": "Accepted votes",
    rf"of {NODE} has (the hash )?(?P<hash>\w{{16}})": "snapshot install",
    rf"the message pump of {NODE} ended": "emit",
    rf"{VALUE}[^#]* was not answered": "no complete",
    rf"no leader learned {VALUE}": "no learn",
    rf"{VALUE}[^#]*, which no client requested": "no invoke",
}
"""Parts of reasons, and the events, messages or stored items of which the trace has one."""


def facts_of(entry):
    stored = entry["value"] if isinstance(entry.get("value"), dict) else {}
    fields = entry | stored | entry.get("message", {})
    value = str(fields.get("value", fields.get("command")))
    commands = [" #".join(one) for one in re.findall(r"'(\w+-\d+)', (\d+)", value)]
    return {
        "kind": {entry["event"], fields.get("type"), entry.get("item")},
        "node": {entry["node"]},
        "value": {*commands, repr(value)},
        "ballot": {str(fields.get("ballot"))[1:-1]},
        "slot": {str(fields["slot"])} if "slot" in fields else None,  # as in a promise for all
        "result": {str(fields.get("result"))},
        "hash": {fields.get("history_hash", "")[:16]},
    }


def judged_claims(run):
    """Yield whether each claim in the reason of a run's violation is true."""
    violation = run.first_violation
    trace = [facts_of(one) for one in run.trace if one["time_us"] <= violation.time_us]
    slot = re.match(r"slot (?P<slot>\d+):", violation.message)
    for pattern, kinds in CLAIMS.items():
        for claim in re.finditer(pattern, violation.message):
            wanted = (slot.groupdict() if slot else {}) | claim.groupdict()
            exists = any(
                all(one[key] is None or text in one[key] for key, text in wanted.items())
                for one in trace
                if one["kind"].intersection(kinds.split())
            )
            yield exists != kinds.startswith("no ")


CALM = {
    "acceptors": 3, "requests": 4, "max_in_flight": 1, "state_machine": "kv", "horizon": "150ms",
    "delay": "uniform 1ms 2ms", "retransmit_timeout": "20ms", "request_timeout": "40ms",
    "heartbeat_interval": "20ms", "heartbeat_timeout": "50ms",
}  # fmt: skip
FEATURES = {
    "per-slot": {"phase1": "per-slot"},
    "grid": {"acceptors": 4, "quorums": "grid 2 2"},
    "flexible": {"acceptors": 5, "quorums": "flexible 4 2"},
    "batches": {"batch_size": 2, "max_in_flight": "all"},
    "snapshots": {"snapshot_interval": 2},
    "leases": {"reads": "lease", "lease_duration": "8ms", "operations": {"put": 1, "get": 1}},
    "change": {"standby_acceptors": 1, "reconfiguration_lag": 2,
               "reconfigurations": [{"at": "1ms", "add": "acceptor-3"}]},
    "disks": {"fsync": "300us"},
    "duel": {"initial_primaries": "all", "clients": 2, "first_contact": "own"},
    "loss": {"drop": 0.1},
    "duplicates": {"duplicate": 0.1},
    "takeover": {"faults": [{"at": "12ms", "fail": "leader-1"}]},
}  # fmt: skip


def breach(name, features, seed):
    keys = CALM | {key: value for one in features for key, value in FEATURES[one].items()}
    run, difference = early_difference(name, Scenario(**keys), seed=seed)
    if run.first_violation is not None and not all(judged_claims(run)):
        return f"untrue: {run.first_violation}"
    return difference


def test_every_built_in_bug_has_a_trigger():
    assert set(TRIGGERS) == {path.stem for path in SCHEDULES.glob("*.json")} <= set(MUTANTS)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("count", [1, sized(ci=3, full=60)])
def test_a_bug_is_the_correct_protocol_until_its_trigger(count):
    found, refused = [], 0
    for name in TRIGGERS:
        random = Random(name)  # noqa: S311 - seeded
        for seed in range(count):
            features = random.sample(list(FEATURES), random.randint(1, 3))
            features += ["per-slot"] * (random.random() < 0.3)
            try:
                if text := breach(name, features, seed):
                    found.append(f"{name} {features} {seed}: {text}")
            except ScenarioError:  # some features exclude each other
                refused += 1

    assert not found, "\n".join(found)
    assert refused < count * len(TRIGGERS) / 4


@pytest.mark.parametrize(
    ("name", "features"),
    [
        ("accept-does-not-raise-promise", "duel"),
        ("acceptor-state-expires", "leases takeover"),
        ("applies-out-of-order", "batches"),
        ("applies-out-of-order", "snapshots"),
        ("applies-out-of-order", "change"),
        ("counts-promises-not-acceptors", "grid per-slot"),
        ("counts-votes-not-acceptors", "grid"),
        ("crashes-on-duplicate-accept", ""),
        ("cumulative-ack-over-a-gap", "per-slot"),
        ("float-majority", "flexible"),
        ("majority-of-even-is-half", "grid"),
        ("paxos-2009", "flexible"),
    ],
)
def test_a_feature_that_the_scenario_of_a_bug_lacks_adds_no_second_bug(name, features):
    assert [breach(name, features.split(), seed) for seed in range(3)] == [None] * 3


def test_a_bug_of_majorities_says_that_other_quorums_hide_it():
    with pytest.warns(UserWarning, match="float-majority is never used: it needs quorums"):
        simulate(Scenario(protocol="float-majority", **CALM | FEATURES["grid"]))


def test_each_saved_failure_has_its_trigger_and_a_true_reason():
    found = []
    for name in TRIGGERS:
        failure = Failure.load(SCHEDULES / f"{name}.json")
        how = {"schedule": failure.schedule, "checks": (failure.check,)}
        run, difference = early_difference(name, failure.scenario, **how)
        if difference or set(judged_claims(run)) != {True}:
            found.append(f"{name} {difference or run.first_violation}")

    assert not found, "\n".join(found)
