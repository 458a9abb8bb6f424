"""Fuzzing lists the functions of a protocol that never ran, and leaves them as they are."""

import inspect

import pytest

from paxos_des import Node, Scenario
from paxos_des.cluster.advice.unused_functions import UnusedFunctions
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
    def collect(first, /, second=2, *more, third=3, **named):
        return first, second, more, third, named


SCENARIO = Scenario(protocol=Echo, requests=1)


def test_watched_functions_work_as_before():
    unused, code = UnusedFunctions(SCENARIO), Echo.on_request.__code__
    signature = inspect.signature(Echo.collect)
    with unused.watching():
        assert inspect.signature(Echo.collect) == signature
        assert inspect.isgeneratorfunction(Echo.steps)
        assert Echo.collect(1, fourth=4) == (1, 2, (), 3, {"fourth": 4})
        assert list(Echo.steps(None)) == [1]

    assert unused.names == ["Echo.on_request"]
    assert Echo.on_request.__code__ is code


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("jobs", [1, 2])
def test_the_report_names_them(jobs):
    report = fuzz(SCENARIO, range(6), strategy="random-delays", jobs=jobs)

    assert report.never_ran == ("Echo.collect", "Echo.steps", "helper")
