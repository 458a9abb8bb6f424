"""Each bug of the in-sync replicas is real, and needs only what can happen in the preset `own`."""

import pytest
from sizes import sized

from experiments.detection.bugs import BUGS
from paxos_des import Scenario, simulate
from paxos_des.search.fuzzing.fuzz import fuzz

ANY_BUG = BUGS["in_sync.UnfencedFetch"]
CORRECT = Scenario.named("own").replace(**ANY_BUG.keys, **ANY_BUG.twin_keys())


def ask(at_ms, client, broker, operation="append"):
    return {
        "at": f"{at_ms}ms", "request": f"client-{client}", "asks": f"broker-{broker}",
        "operation": [operation],
    }  # fmt: skip


def crash(at_ms, broker, for_ms=1):
    return {"at": f"{at_ms}ms", "crash": f"broker-{broker}", "duration": f"{for_ms}ms"}


def lose(at_ms, kind, sender, receiver, for_ms=10):
    link = [sender, receiver]
    return {"at": f"{at_ms}ms", "filter": link, "types": [kind], "duration": f"{for_ms}ms"}


OTHERS = ["controller-0", "broker-0", "broker-1"]
# broker-0 crashes when only broker-2 will get its record. broker-1 takes over, and gets another.
LOGS_DIFFER = [
    ask(165, 0, 0), lose(170, "Records", "broker-0", "broker-1"), crash(177, 0), ask(190, 1, 1),
]  # fmt: skip
SCRIPTS = {
    # broker-2 cuts off a committed record, and leads before it has fetched it again.
    "TruncatesToWatermark": (
        "leaders-have-committed-records", [ask(165, 0, 0), crash(197, 0), crash(219, 1)],
    ),
    # broker-2 leads next. It has no record of epoch 1, and broker-1 keeps its own.
    "TrustsEpochEnd": ("agreement", [*LOGS_DIFFER, crash(205, 1)]),
    # broker-2 misses a commit, joins the ISR of broker-1 with an empty log, and leads next.
    "JoinsAtWatermark": (
        "leaders-have-committed-records",
        [
            crash(0, 2, for_ms=296), ask(265, 0, 0), crash(297, 0),
            lose(325, "Records", "broker-1", "broker-2"), crash(339, 1),
        ],
    ),
    # broker-2 misses two epochs, and still fetches from broker-0 when that leads again.
    "UnfencedFetch": (
        "agreement",
        [
            *LOGS_DIFFER,
            {"at": "186ms", "partition": [["broker-2"], OTHERS], "duration": "278ms"},
            crash(465, 1), lose(466, "Assignment", "controller-0", "broker-2", for_ms=70),
        ],
    ),
    # broker-1 leads before it has heard of the last commit.
    "EarlyLatestOffset": (
        "latest-offset-never-goes-back",
        [ask(165, 0, 0), ask(186, 1, 0, "latest"), crash(197, 0), ask(210, 2, 1, "latest")],
    ),
}  # fmt: skip


@pytest.mark.parametrize("bug", SCRIPTS)
def test_a_script_shows_the_bug_and_the_correct_broker_passes_it(bug):
    check, faults = SCRIPTS[bug]
    script = Scenario(
        **BUGS[f"in_sync.{bug}"].buggy_keys(), nodes=CORRECT.nodes, clients=3, requests=0,
        request_timeout="500ms", delay="10ms", horizon="1500ms", stop_when="horizon", faults=faults,
    )  # fmt: skip

    with_bug = simulate(script, schedule=())
    correct = simulate(script.replace(protocol=CORRECT.protocol), schedule=())

    assert with_bug.first_violation.check == check
    assert correct.verdict == "ok"
    assert len(correct.stats.reply_us) == sum("request" in fault for fault in faults)


def test_the_correct_broker_passes_a_search():
    assert fuzz(CORRECT, range(sized(ci=8, full=5000))).verdict == "ok"
