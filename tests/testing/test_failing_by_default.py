"""A test fails on what its runs show, even if it asserts something else."""

from itertools import count

import pytest
from hypothesis import Phase, given, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from paxos_des import Node, NotSimulatedError, PromiseMade, Scenario, simulate
from paxos_des.search import fuzz
from paxos_des.testing import (
    ClusterMachine,
    SafetyViolation,
    assert_histories_agree,
    assert_safe,
    runs,
    scenarios,
)

pytestmark = [
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
    pytest.mark.usefixtures("no_fresh_process", "few_watched_steps", "nothing_waived"),
]
CALM = {"requests": 2, "clients": 1, "nemesis": "none", "horizon": "2s"}
TICKETS = count()


class Echo(Node):
    """It learns each request in a slot of its own, so it needs no other node."""

    def on_request(self, request):
        self.learn(request)
        self.reply(request, self.result(request))

    def learn(self, request):
        self.learned((request.client, request.number), request)

    def result(self, _):
        return None


class WrongResults(Echo):
    def model(state, _operation):  # noqa: N805 - it is a plain function
        return state, "right"


class BreaksClassicRule(Echo):
    def on_start(self):
        self.emit(PromiseMade(2))
        self.emit(PromiseMade(1))


class NeverResponds(Echo):
    def on_request(self, request):
        self.learn(request)


class NeverLearns(Echo):
    def learn(self, _):
        self.send(self.peers, "hello")

    def on_message(self, sender, message):
        pass


class Idle(Node):
    def on_request(self, request):
        pass


def never_holds(nodes):
    assert not nodes


class MisspeltInvariants(Echo):
    invariant = [never_holds]  # noqa: RUF012


class NeverStartsProcess(Echo):
    def on_start(self):
        self.heartbeats()

    def heartbeats(self):
        yield self.sleep(1)


class GlobalCounter(Echo):
    def result(self, _):
        return next(TICKETS)


class SilentAfterRestart(Echo):
    has_restarted = False

    def on_restart(self):
        self.has_restarted = True

    def on_request(self, request):
        if not self.has_restarted:
            super().on_request(request)


class Late(Echo):
    """It misses the usual deadline of 10 s, but not a longer one."""

    def on_request(self, request):
        if self.env.now > 20:
            super().on_request(request)


class WrongWithFour(Echo):
    def learn(self, _):
        value = self.name if len(self.nodes) == 4 else "same"
        self.learned(0, value)

    def on_start(self):
        self.learn(None)


class OnlyThree(WrongWithFour):
    cluster_sizes = (3,)


def check(strategy, test=assert_histories_agree, examples=3):
    @seed(0)
    @settings(max_examples=examples, phases=[Phase.generate])
    @given(strategy)
    def inner(run):
        test(run)

    inner()


def test_a_violated_safety_check_fails_a_test_that_only_compares_histories():
    with pytest.raises(SafetyViolation, match="linearizability") as found:
        check(runs("own", protocol=WrongResults, **CALM))

    assert found.value.failure.replay().verdicts["linearizability"] == "violated"


@pytest.mark.parametrize("name", ["verdict", "verdicts", "ok", "violations", "first_violation"])
def test_reading_the_verdict_waives_no_violation(name):
    with pytest.raises(SafetyViolation):
        check(runs("own", protocol=WrongResults, **CALM), lambda run: getattr(run, name))


@pytest.mark.parametrize("waived", [["linearizability"], "linearizability", "all"])
def test_a_test_judges_the_checks_that_it_may_violate_itself(waived):
    seen = []

    check(runs("own", protocol=WrongResults, may_violate=waived, **CALM), seen.append)

    assert [run.verdict for run in seen] == ["violated"] * 3


def test_other_checks_than_those_that_it_may_violate_fail_a_test():
    with pytest.raises(SafetyViolation, match="linearizability"):
        check(runs("own", protocol=WrongResults, may_violate=["agreement"], **CALM))


def test_a_test_may_catch_the_error_of_an_assertion():
    def expect_violation(run):
        with pytest.raises(SafetyViolation):
            assert_safe(run)

    check(runs("own", protocol=WrongResults, **CALM), expect_violation)


def test_a_check_that_is_not_selected_fails_no_test():
    check(runs("own", protocol=WrongResults, checks=["stable-history"], **CALM))


def test_a_classic_rule_alone_fails_only_assert_safe():
    strategy = runs("own", protocol=BreaksClassicRule, **CALM)

    check(strategy, examples=1)
    with pytest.raises(SafetyViolation, match="promises"):
        check(strategy, assert_safe)


def with_hypothesis(protocol):
    check(runs("own", protocol=protocol, **CALM))


def with_one_run(protocol):
    run = simulate("own", protocol=protocol, seed=0, **CALM)
    assert_histories_agree(run)


def with_machine(kind):
    class Machine(ClusterMachine):
        scenario = Scenario(protocol=kind, requests=2, clients=1, delay="1ms", horizon="2s")

        def teardown(self):
            if hasattr(self, "cluster"):
                self.cluster.advance(100_000)
            super().teardown()

    run_state_machine_as_test(Machine, settings=settings(max_examples=2, stateful_step_count=2))


@pytest.mark.parametrize("test", [with_hypothesis, with_one_run, with_machine])
@pytest.mark.parametrize(
    ("protocol", "reason"),
    [
        (NeverResponds, "no-response"),
        (NeverLearns, "no histories were compared"),
        (Idle, "no histories were compared|nothing is learned"),
        (MisspeltInvariants, "invariants"),
        (NeverStartsProcess, r"heartbeats.*\[dropped-call\]"),
        (GlobalCounter, "keeps state in a module"),
    ],
)
def test_code_that_did_not_run_fails_a_test_with_its_reason(protocol, reason, test):
    with pytest.raises(NotSimulatedError, match=reason):
        test(protocol)


@pytest.mark.parametrize("test", [with_hypothesis, with_one_run, with_machine])
def test_the_same_tests_pass_for_a_correct_protocol(test):
    test(Echo)


@pytest.mark.parametrize("protocol", [NeverResponds, Idle, MisspeltInvariants, GlobalCounter])
def test_assert_safe_refuses_such_a_run_too(protocol):
    with pytest.raises(NotSimulatedError, match="the verdict is unknown"):
        assert_safe(simulate("own", protocol=protocol, seed=0, **CALM))


class DropsSecondWrite(Echo):
    @staticmethod
    def operations(_random, _client, number):
        return "put", f"key-{number}", number

    def learn(self, request):
        if request.number != 1:
            self.learned(request.number, request)


class DropsWithModel(DropsSecondWrite):
    @staticmethod
    def model(state, operation):
        return {**(state or {}), operation[1]: operation[2]}, None


@pytest.mark.parametrize(
    ("protocol", "error", "name"),
    [
        (DropsWithModel, SafetyViolation, "lost-write"),
        (DropsSecondWrite, NotSimulatedError, "unchecked-write"),
    ],
)
def test_a_lost_write_fails_a_state_machine(protocol, error, name, monkeypatch):
    monkeypatch.setattr(SafetyViolation, "details", "")

    class Machine(ClusterMachine):
        scenario = Scenario(protocol=protocol, requests=4, max_in_flight=1, delay="1ms")

    machine = Machine()
    machine.start({})
    machine.advance(10_000)

    with pytest.raises(error, match=name):
        machine.teardown()


def test_a_run_that_faults_leave_inconclusive_is_safe():
    lossy = Scenario(protocol=Echo, requests=1, drop=0.3, client_retries="off", horizon="1s")
    done = (simulate(lossy, seed=number) for number in range(50))
    unlucky = next(run for run in done if run.verdict == "unknown")
    scripted = simulate("own", protocol=Echo, failed_nodes=3, **CALM)

    for run in (unlucky, scripted):
        assert run.verdict == "unknown"
        assert_safe(run)


def test_a_reason_can_be_waived():
    keys = {"protocol": MisspeltInvariants, "ignore": ["unused-member"], **CALM}

    check(runs("own", **keys))
    assert_safe(simulate("own", **keys))
    check(scenarios(protocol=Echo), lambda _: assert_safe(simulate("own", **keys)))


def test_nothing_need_be_learned_if_only_exceptions_are_checked():
    check(runs("own", protocol=NeverLearns, checks=["no-exceptions"], **CALM))


def test_a_patch_that_has_ended_is_no_hidden_state(monkeypatch):
    class Patched(Echo):
        pass

    with monkeypatch.context() as patch:
        patch.setattr(Patched, "result", lambda *_: "patched")
        run = simulate("own", protocol=Patched, **CALM)

    assert_safe(run)


def with_deadlines(protocol, **keys):
    drawn = scenarios(protocol=protocol, **keys)
    return drawn.filter(lambda scenario: scenario.liveness_deadline_us)


@pytest.mark.parametrize("protocol", [Echo, "multi-paxos"])
@pytest.mark.parametrize(
    ("keys", "expected"), [({}, {False, True}), ({"liveness_deadline": "none"}, {False})]
)
def test_some_scenarios_have_a_deadline_unless_the_test_refuses(protocol, keys, expected):
    seen = set()

    check(
        scenarios(protocol=protocol, **keys),
        lambda scenario: seen.add(bool(scenario.liveness_deadline_us)),
        examples=30,
    )

    assert seen == expected


@pytest.mark.parametrize("protocol", [SilentAfterRestart, "recovered-value-not-proposed"])
def test_a_stuck_cluster_fails_a_test_that_only_compares_histories(protocol, monkeypatch):
    monkeypatch.setattr(SafetyViolation, "details", "")  # it takes seconds to shrink a stall

    with pytest.raises(SafetyViolation, match="liveness"):
        check(runs(with_deadlines(protocol)), examples=20)


@pytest.mark.parametrize("protocol", [SilentAfterRestart, "recovered-value-not-proposed"])
def test_a_stuck_cluster_fails_with_the_adversarial_pump(protocol, monkeypatch):
    monkeypatch.setattr(SafetyViolation, "details", "")

    with pytest.raises(SafetyViolation, match="liveness"):
        check(runs(with_deadlines(protocol, pump="adversarial")), examples=20)


def test_fuzz_finds_a_stuck_cluster_with_the_adversarial_pump():
    keys = {"protocol": SilentAfterRestart, "pump": "adversarial", "requests": 6}

    report = fuzz(seeds=40, jobs=1, max_failures=1, shrink=False, **keys)

    assert [bug.failure.check for bug in report.bugs] == ["liveness"]


def test_a_late_cluster_does_not_fail():
    strategy = runs(with_deadlines(Late, requests=1), ignore="all")
    verdicts = []

    check(strategy, lambda run: verdicts.append(run.verdict))

    assert "violated" not in verdicts


def test_a_bug_of_another_size_is_found_and_the_error_shows_the_declaration(monkeypatch):
    monkeypatch.setattr("paxos_des.testing.examples.CONTROL_EVENTS", 2_000)

    with pytest.raises(SafetyViolation, match=r"cluster_sizes = \(3,\)"):
        check(runs(scenarios(protocol=WrongWithFour, requests=1)), examples=30)


@pytest.mark.parametrize("keys", [{"protocol": OnlyThree}, {"protocol": WrongWithFour, "nodes": 3}])
def test_a_size_that_is_set_or_declared_is_the_only_one(keys):
    sizes = set()

    check(scenarios(**keys), lambda scenario: sizes.add(len(scenario.roles.servers)), examples=30)

    assert sizes == {3}


def test_runs_needs_no_argument():
    protocols = set()

    check(runs(), lambda run: protocols.add(run.scenario.protocol))

    assert protocols == {"multi-paxos"}
