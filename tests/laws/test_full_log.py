"""If the log has fewer slots than there are requests, as in `duel`, `liveness` still decides: the
requests in the log get answers, and the leaders that clients ask learn all slots.
"""

import shlex
from random import Random

import pytest
from drawn_commands import draws
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.paxos import Accept, Acceptor, Leader

pytestmark = pytest.mark.usefixtures("no_fresh_process")

DUEL = Scenario.named("duel").replace(liveness_deadline="500ms")


class VotesOnce(Acceptor):
    def on_message(self, sender, message):
        if not (isinstance(message, Accept) and message.slot in self.votes):
            super().on_message(sender, message)


class FirstSlotOnly(Acceptor):
    def on_message(self, sender, message):
        if not (isinstance(message, Accept) and message.slot > 0):
            super().on_message(sender, message)


class NeverAnswers(Leader):
    def answer(self, name):
        pass

    def _reply(self, name):
        pass


@draws()
def test_correct_paxos_is_live_with_any_full_log(number):
    random = Random(number)  # noqa: S311 - no secret
    slots = random.randint(1, 3)
    scenario = DUEL.replace(
        max_slots=slots,
        requests=slots + random.randint(1, 3),
        phase1=random.choice(("per-slot", "stable")),
        heartbeats=random.choice(("on", "off")),
        max_in_flight=random.choice((1, "all")),
        state_machine=random.choice(("none", "kv")),
        stop_when=random.choice(("learned", "answered", "horizon")),
        request_timeout=random.choice(("300ms", "10s")),
        liveness_deadline="20s",
        horizon="25s",
    )

    for seed in range(10):
        run = simulate(scenario, seed=seed, record="nothing")

        assert run.verdicts["liveness"] != "violated", (run, str(run))


@pytest.mark.parametrize("stop_when", ["learned", "answered"])
def test_each_run_of_duel_is_decided_by_whether_both_leaders_learn_in_time(stop_when):
    seen = set()
    for protocol in ("multi-paxos", VotesOnce):
        for seed in range(60):
            run = simulate(DUEL.replace(protocol=protocol, stop_when=stop_when), seed=seed)
            learned = {one["node"] for one in run.trace if one["event"] == "learn"}

            assert run.verdicts["liveness"] == ("ok" if len(learned) == 2 else "violated"), seed
            assert "max_slots" not in str(run)
            seen.add(run.verdicts["liveness"])
    assert seen == {"ok", "violated"}


def test_the_request_in_the_log_still_needs_its_answer():
    scenario = DUEL.replace(protocol=NeverAnswers)

    assert simulate(scenario).verdicts["liveness"] == "unknown"
    assert simulate(scenario.replace(stop_when="horizon")).verdicts["liveness"] == "violated"


def test_a_leader_that_finds_the_log_full_too_late_misses_the_deadline():
    slow = {"from": "acceptor-*", "to": "leader-0", "delay": "700ms"}
    scenario = DUEL.replace(links=[slow], drop=0)

    run = simulate(scenario)

    assert (run.finished, run.verdicts["liveness"]) == (True, "violated")


def test_a_request_stays_open_while_the_log_has_room():
    run = simulate(DUEL.replace(protocol=FirstSlotOnly, max_slots=2, requests=4, horizon="600ms"))

    assert run.verdicts["liveness"] == "violated"


def test_a_client_may_give_up_a_request_without_a_slot():
    scenario = DUEL.replace(
        client_retries="off", request_timeout="300ms", requests=8, max_in_flight=1,
        stop_when="horizon", horizon="3s",
    )  # fmt: skip

    assert simulate(scenario).verdicts["liveness"] == "ok"


def test_a_run_in_which_no_leader_learns_says_so():
    run = simulate("duel", protocol=VotesOnce, seed=80)

    assert run.reasons["something-chosen"].startswith("nothing is learned")


@pytest.mark.parametrize("strategy", ["coverage-guided", "pct"])
def test_the_advice_of_a_search_of_duel_gets_every_schedule_judged(strategy):
    search = ["fuzz", "duel", "--set", "liveness_deadline=500ms", "--seeds", "30", "--jobs", "1"]
    printed = " ".join(in_process(*search, "--strategy", strategy)[1].split())
    advice = printed.partition("(use ")[2].partition(")")[0]

    code, followed, _ = in_process(*search, *shlex.split(advice))

    assert advice
    assert "unanswered" not in printed
    assert (code, "30 ok" in followed, "liveness" in followed) == (0, True, False)


def test_a_deadlock_in_duel_is_found_and_passes_after_its_fix(tmp_path):
    search = "fuzz duel --set liveness_deadline=500ms --seeds 300 --jobs 1 --max-failures 1"
    options = "--protocol", f"{__name__}:VotesOnce", "--out", str(tmp_path)

    assert in_process(*search.split(), *options)[0] == 1
    (file,) = tmp_path.glob("liveness-*.json")
    assert in_process("replay", str(file), "--protocol", "multi-paxos")[0] == 0
