"""A Hypothesis test passes only if each of its protocols and explicit examples was tested."""

import hypothesis.core
import pytest
from hypothesis import Phase, example, given, settings
from hypothesis import strategies as st

from paxos_des import Node, Scenario, simulate
from paxos_des.errors import NotSimulatedError
from paxos_des.testing import assert_histories_agree, assert_safe, runs

pytestmark = [
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.usefixtures("nothing_waived"),
]


class Works(Node):
    def on_request(self, request):
        self.send(self.nodes, request)

    def on_message(self, _sender, request):
        self.learned((request.client, request.number), request)
        self.reply(request)


class Idle(Works):
    def on_message(self, _sender, _message):
        pass


class Mute(Works):
    def reply(self, _request):
        pass


class NeverLearns(Works):
    def learned(self, _slot, _value):
        pass


def small(protocol, **keys):
    keys = {"requests": 2, "horizon": "1s", "liveness_deadline": "none", "nemesis": "none"} | keys
    return Scenario(protocol=protocol, **keys)


def check(*protocols, assertion=assert_safe):
    @settings(max_examples=3 * len(protocols), database=None, derandomize=True)
    @given(runs(st.sampled_from([small(one) for one in protocols])))
    def test(run):
        assertion(run)

    test()


def check_only(kept, assertion=assert_safe):
    @settings(phases=[Phase.explicit])
    @example(run=kept)
    @given(runs(kept.scenario))
    def test(run):
        assertion(run)

    test()


@pytest.mark.parametrize("assertion", [assert_safe, assert_histories_agree])
@pytest.mark.parametrize("how", [{"seed": 0}, {"schedule": [], "checks": ["agreement"]}])
def test_an_explicit_example_that_is_unknown_fails(assertion, how):
    check_only(simulate(small(Works), **how), assertion)
    with pytest.raises(NotSimulatedError):
        check_only(simulate(small(Idle), **how), assertion)


@pytest.mark.parametrize("assertion", [assert_safe, assert_histories_agree])
def test_a_shrunk_example_may_end_before_a_fix_has_learned_anything(assertion):
    kept = simulate(small(Works, horizon="10us"), schedule=[], checks=["agreement"])

    check_only(kept, assertion)

    assert kept.verdict == "unknown"


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("other", [Idle, Mute, NeverLearns])
def test_a_working_protocol_does_not_hide_another(other):
    with pytest.raises(NotSimulatedError, match=other.__name__):
        check(Works, other)


def test_a_mark_is_left_to_the_end_of_the_test():
    class Marks(Works):
        must_reach = ("asked",)

        def on_request(self, request):
            self.reached("asked")
            super().on_request(request)

    check(Marks)
    with pytest.raises(NotSimulatedError, match="unreached-mark"):
        check(Marks, type("Unmarked", (Works,), {"must_reach": ("asked",)}))


def test_two_working_protocols_pass():
    check(Works, type("AlsoWorks", (Works,), {}), assertion=assert_histories_agree)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("assertion", [assert_safe, id])
def test_a_test_fails_even_if_hypothesis_does_not_announce_its_end(assertion, monkeypatch):
    monkeypatch.setattr(hypothesis.core, "note_statistics", lambda _: None)

    check(Works, assertion=assertion)
    with pytest.raises(NotSimulatedError):
        check(Idle, assertion=assertion)
