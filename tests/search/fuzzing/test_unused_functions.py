"""Fuzzing lists the functions of a protocol that never ran, whatever has run before."""

import sys

import pytest

from paxos_des import Node, Scenario
from paxos_des.search.fuzzing.fuzz import fuzz


def helper():
    return 1


class Base(Node):
    def on_request(self, request):
        self.reply(request)

    def steps(self):
        """Overridden, so it is not listed."""


class Echo(Base):
    def on_request(self, request):
        super().on_request(request)

    def steps(self):
        yield helper()

    @staticmethod
    def collect():
        pass


SCENARIO = Scenario(protocol=Echo, requests=1)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("jobs", [1, 2])
def test_the_report_names_them(jobs):
    report = fuzz(SCENARIO, range(6), strategy="random-delays", jobs=jobs)

    assert report.never_ran == ("Echo.collect", "Echo.steps", "helper")


def never_ran(scenario):
    return fuzz(scenario, range(1), strategy="random-delays", jobs=1).never_ran


class Moody(Echo):
    params = {"helps": False}  # noqa: RUF012

    def on_start(self):
        if self.params["helps"]:
            helper()


def test_each_search_counts_only_its_own_calls():
    for helps in (True, False, True):
        names = never_ran(Scenario(protocol=Moody, nodes=1, requests=1, params={"helps": helps}))
        assert ("helper" in names) is not helps


def handler(name):
    def handle(*_):
        return name

    handle.__qualname__ = name
    return handle


class Made(Echo):
    on_start, on_timer = handler("on_start"), handler("on_timer")


def test_functions_that_share_their_code_are_told_apart():
    names = never_ran(Scenario(protocol=Made, requests=1))

    assert {"on_start", "on_timer"}.intersection(names) == {"on_timer"}


def test_a_search_at_the_prompt_of_a_debugger_blames_no_function_that_ran():
    found, tracer = [], sys.gettrace()
    sys.settrace(lambda *_: found.append(never_ran(SCENARIO)))
    try:
        helper()
    finally:
        sys.settrace(tracer)

    assert "Echo.on_request" not in found[0]
