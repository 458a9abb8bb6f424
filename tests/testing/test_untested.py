"""A test or a command that passes says what it has not tested."""

import json

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st
from hypothesis.stateful import run_state_machine_as_test
from shell import in_process

from paxos_des import Node, NotSimulatedError, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.testing import (
    ClusterMachine,
    SafetyViolation,
    UntestedWarning,
    assert_histories_agree,
    assert_safe,
    runs,
)

pytestmark = [
    pytest.mark.filterwarnings("error::paxos_des.testing.UntestedWarning"),
    pytest.mark.usefixtures("no_fresh_process", "nothing_waived"),
]

DUEL = Scenario.named("duel")
BROKEN = DUEL.replace(protocol="accept-below-promise")
SILENT = DUEL.replace(drop=1.0, horizon="100ms")
UNUSED = DUEL.replace(protocol="ignores-reported-votes")


class Raising(Node):
    def on_request(self, _):
        raise ValueError


class Stuck(Node):
    def on_request(self, request):
        if request.number == 0:
            self.reply(request)


STUCK = Scenario(
    protocol=Stuck, requests=2, max_in_flight=1, delay="1ms", liveness_deadline="1s", horizon="2s"
)
UNBOUNDED = STUCK.replace(nemesis={"kinds": ["pause"], "bounded": "no", "until": "100ms"})


def check(scenario, test, count=5, **options):
    @settings(max_examples=count, phases=[Phase.generate])
    @given(runs(scenario, **options))
    def inner(run):
        test(run)

    inner()


def compare(run):
    for values in zip(*run.leader_histories.values(), strict=False):
        assert len(set(values)) == 1, "they differ"


def test_a_comparison_of_the_user_fails_although_another_check_fails_first():
    with pytest.raises(AssertionError, match="they differ"):
        check(BROKEN, compare, 100)


def test_a_run_goes_on_until_a_check_of_stop_at_is_violated():
    short, long = (simulate(BROKEN, seed=0, stop_at=one) for one in (None, ["agreement"]))

    assert (short.verdicts["agreement"], long.verdicts["agreement"]) == ("unknown", "violated")
    assert long.first_violation == short.first_violation
    assert eval(repr(long)).digest == long.digest  # noqa: S307 - our own code
    with pytest.raises(InputError, match="did you mean 'agreement'"):
        simulate(BROKEN, stop_at=["agrement"])


@pytest.mark.parametrize("test", [compare, assert_histories_agree, id])
def test_an_exception_in_a_node_fails_any_test(test):
    with pytest.raises(SafetyViolation) as found:
        check(Scenario(protocol=Raising, requests=1), test)

    assert found.value.violation.check == "no-exceptions"


def test_a_test_may_expect_an_exception():
    def expects(run):
        with pytest.raises(SafetyViolation):
            assert_safe(run)

    check(Scenario(protocol=Raising, requests=1), expects)


@pytest.mark.parametrize(
    ("scenario", "test", "sentence"),
    [
        (SILENT, compare, "nothing is learned"),
        (SILENT, assert_safe, "nothing is learned"),
        (Scenario(protocol=Stuck, requests=1), assert_histories_agree, "no histories were"),
        (UNUSED, assert_safe, 'never used: it needs phase1 = "stable"'),
    ],
)
def test_a_test_that_checks_nothing_fails_with_one_reason(scenario, test, sentence):
    with pytest.warns(UntestedWarning), pytest.raises(NotSimulatedError) as found:
        check(scenario, test)

    assert str(found.value).count(sentence) == 1


def test_a_missed_deadline_fails_a_test_that_does_not_look_at_it():
    with pytest.raises(SafetyViolation, match="liveness is violated"):
        check(STUCK, assert_safe)


def test_a_test_warns_once_if_its_deadline_never_applies():
    with pytest.warns(UntestedWarning) as said:
        check(UNBOUNDED, lambda run: run.client_history)

    assert sum("liveness was not checked in any run" in str(one.message) for one in said) == 1


def test_a_test_warns_once_of_a_classic_rule():
    with pytest.warns(UntestedWarning) as said:
        check(BROKEN, id, checks=["promises"])

    assert sum("the test passes, but promises is violated" in str(one.message) for one in said) == 1


def test_there_is_no_warning_if_some_runs_test_it(recwarn):
    check(st.sampled_from([SILENT, DUEL]), compare, 10)
    check(Scenario(protocol=Stuck, requests=1), lambda run: run.client_history)

    assert not [one for one in recwarn if one.category is UntestedWarning]


def test_a_state_machine_in_which_nothing_is_learned_fails():
    class Idle(ClusterMachine):
        scenario = ClusterMachine.scenario.replace(failed_acceptors=3, clients=0)

    with pytest.warns(UntestedWarning), pytest.raises(NotSimulatedError, match="nothing is"):
        run_state_machine_as_test(Idle, settings=settings(max_examples=2, stateful_step_count=2))


def test_single_runs_warn_too():
    with pytest.warns(UntestedWarning, match="never used"):
        simulate(UNUSED)
    with pytest.warns(UntestedWarning, match="nothing was learned in this run"):
        assert_histories_agree(simulate(SILENT))


def test_a_command_names_an_unused_class_once():
    _, _, said = in_process("fuzz", "duel", "--protocol", UNUSED.protocol, "--seeds", "0:4")

    assert said.count("is never used") == 1


def test_agreement_is_not_checked_if_no_node_reports_values():
    verdicts = simulate(STUCK).verdicts

    assert verdicts["agreement"] == verdicts["stable-history"] == "not checked"


def test_a_liveness_report_says_since_when_nothing_happens():
    message = simulate(STUCK).first_violation.message

    assert "Between 2 ms and 1.002 s, no message is sent and no timer fires." in message


def test_fuzz_is_not_ok_if_a_named_check_never_ran():
    arguments = ("fuzz", "duel", "--seeds", "0:3", "--check", "agreement", "--check", "liveness")

    code, printed, _ = in_process(*arguments)

    assert code == 3
    assert "liveness in 3 schedules: liveness_deadline is not set" in printed
    assert json.loads(in_process(*arguments, "--json")[1])["not_checked"] == {"liveness": 3}


def test_fuzz_counts_skipped_checks_by_seed_also_from_a_journal(tmp_path):
    nemesis = {"kinds": ["pause"], "bounded": "drawn", "until": "10ms"}
    scenario = Scenario(requests=1, nemesis=nemesis, liveness_deadline="10s")
    skipped = [not simulate(scenario, seed=seed).nemesis.bounded for seed in range(12)]

    for count in (12, 7):
        report = fuzz(scenario, range(count), strategy="random-delays", folder=tmp_path)
        assert 0 < report.skipped["liveness"] == sum(skipped[:count]) < count


def test_the_trace_of_a_run_that_went_on_has_a_page(tmp_path):
    simulate(BROKEN, seed=0, stop_at=["agreement"]).trace.save(tmp_path / "run.jsonl")

    in_process("show", str(tmp_path / "run.jsonl"), "--html", str(tmp_path / "run.html"))

    assert "promises" in (tmp_path / "run.html").read_text()


class Waits(Node):
    def on_start(self):
        self.count = 0

    def on_timer(self, name):
        pass


class WaitsAfterItsStart(Waits):
    async def run(self):
        self.on_start()
        await self.receive()


class ReplacesItsStart(Waits):
    async def run(self):
        await self.receive()


def test_a_handler_that_run_replaces_gets_a_warning(recwarn):
    simulate(Scenario(protocol=WaitsAfterItsStart, requests=0))
    assert not recwarn

    simulate(Scenario(protocol=ReplacesItsStart, requests=0))
    assert [str(one.message).partition(":")[0] for one in recwarn] == [
        "Waits.on_start is never called"
    ]
