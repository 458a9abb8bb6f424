"""The text about a failure, which fits on one screen."""

import re
from dataclasses import replace

import pytest
from failures import DUEL, duel_failure, supposed_failures

from paxos_des import Scenario, simulate
from paxos_des.paxos.mutants.mutant import schedule_path
from paxos_des.paxos.view.paxos_wording import PaxosWording
from paxos_des.report.ascii_diagram import diagram_of
from paxos_des.report.failure_text import WIDTH, failure_page, variation
from paxos_des.search.failures import Failure
from paxos_des.sim.choices import KINDS, NODE_CHOICE_KINDS, Choice, ChoiceKey
from paxos_des.sim.describe import add_unit_space, describe, format_duration

pytestmark = pytest.mark.usefixtures("paused_collector")

SMALL = replace(
    duel_failure(),
    schedule=duel_failure().schedule[3:6],
)


def test_a_page_has_the_verdict_of_its_run_its_schedule_and_the_next_commands(snapshot):
    assert failure_page(SMALL, "small.json") == snapshot


def test_a_page_begins_with_the_violation_the_first_broken_rule_and_the_ballots(snapshot):
    assert failure_page(Failure.load(schedule_path("volatile-vote"))) == snapshot


def test_a_page_marks_unused_overrides_and_can_end_without_commands() -> None:
    never = Choice(ChoiceKey("drop", ("leader-0", "acceptor-0"), '{"type":"Nack"}', 1), True)
    page = failure_page(replace(SMALL, schedule=(never,)), commands=False)

    assert page.endswith("  1  unused: lose the Nack from leader-0 to acceptor-0\n")


def test_explanation_and_schedule_each_fit_on_a_screen_apart_from_further_faults() -> None:
    drop = ChoiceKey(
        "drop", ("leader-0", "acceptor-0"), '{"type":"\\u001b[2J' + "x" * 9_000 + '"}', 1
    )
    hostile = replace(
        SMALL, message="\x1b[31m" + "y" * 9_000, schedule=(Choice(drop, True),) * 20,
        found={"\x07": "z" * 9_000},
    )  # fmt: skip
    for failure in (duel_failure(), hostile, *supposed_failures()):
        page, explanation = failure_page(failure), failure.explain().splitlines()
        lines = page[page.index("\nscenario  ") :].splitlines()
        assert len(explanation) <= 45
        short = re.sub(r"\n ?\d{2,}  .*(\n {5}.*)*", "", "\n".join(lines))
        assert len(short.splitlines()) <= (150 if failure is hostile else 50)
        assert all(line.isprintable() for line in (*page.splitlines(), *explanation))
        assert failure is hostile or max(map(len, lines)) <= WIDTH
    assert re.search(r"  … and 2\d more, none of them a fault\n", failure_page(duel_failure()))


def test_a_scenario_is_described_by_its_differences_from_the_preset() -> None:
    assert variation(Scenario.named("duel")) == "duel, protocol multi-paxos"
    assert variation(DUEL.replace(drop=0.5, horizon="2s")) == (
        "duel, protocol accept-below-promise, with drop = 0.5, horizon = '2s'"
    )
    faults = [{"at": "7ms", "pause": "acceptor-1", "duration": "500us"}]
    assert variation(Scenario.named("duel").replace(faults=faults)) == (
        "duel, protocol multi-paxos, with these faults: at 7 ms, pause acceptor-1 for 500 µs"
    )


def test_a_failure_names_each_fault_of_its_scenario_once():
    failure = duel_failure()
    faults = [{"at": "1us", "pause": "acceptor-1", "duration": "1us"}]
    paused = Failure.of(failure.scenario.replace(faults=faults), failure.schedule, failure.check)

    assert failure_page(paused).split().count("pause") == 1


def test_durations_keep_all_digits() -> None:
    for time_us, words in (
        (0, "0 µs"), (999, "999 µs"), (1_000, "1 ms"), (3_771, "3.771 ms"), (2_040, "2.04 ms"),
        (1_000_001, "1.000001 s"), (-50_000, "-50 ms"), (5_400_000_000, "5,400 s"),
    ):  # fmt: skip
        assert format_duration(time_us) == words
    for written, words in (("1.5s", "1.5 s"), ("7us", "7 µs"), ("2m", "2 min"), (3, "3")):
        assert add_unit_space(written) == words


def test_equal_messages_in_a_pump_are_numbered() -> None:
    pick = ChoiceKey("delivery", ("leader-0",), '{"after":"idle"}', 1)
    second = '{"from":"leader-1","message":{"type":"Heartbeat"},"copy":2}'

    assert describe(Choice(pick, second)) == (
        "let leader-0's pump deliver the 2nd Heartbeat from leader-1, when none came"
    )


WHATS = (
    "{}", '{"type":[]}', '{"after":{"message":5}}', '{"step":{}}', '{"kind":[1]}', '{"bounded":0}',
    '{"name":{},"slot":[]}', '{"append":{"type":"Note"}}',
)  # fmt: skip
ANSWERS = (
    True, 0, 10**20, "", "nothing", "[]", "7", "{}", "null", '{"crash":[[]]}',
    '{"at":5,"partition":7}', '{"message":7}', "[" * 5_000,
)  # fmt: skip


def test_every_choice_has_a_sentence_for_any_content() -> None:
    for kind in KINDS:
        place = ("leader-0",) if kind in NODE_CHOICE_KINDS else ("leader-0", "acceptor-0")
        for what in WHATS:
            for answer in ANSWERS:
                assert describe(Choice(ChoiceKey(kind, place, what, 1), answer))


def test_a_diagram_shows_the_result_of_a_request() -> None:
    scenario = Scenario(state_machine="list", operations={"append": 1}, requests=1)
    run = simulate(scenario, seed=0)

    assert "receives the reply to client-0 #0 append 0:0: 1" in diagram_of(
        run.trace, None, PaxosWording()
    )
