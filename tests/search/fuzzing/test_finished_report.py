"""A finished report is data: reading it simulates nothing."""

import pytest
from shell import in_process

from paxos_des import Node, Scenario
from paxos_des.search import FuzzReport, fuzz
from paxos_des.search.profile import forget_profiles
from paxos_des.support.time_limit import time_limit

pytestmark = [
    pytest.mark.usefixtures("no_fresh_process"),
    pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning"),
]
STARTS = []


class Slow(Node):
    params = {"period": 5}  # noqa: RUF012

    def on_start(self):
        STARTS.append(self.name)
        self.on_timer("tick")

    def on_timer(self, timer):
        self.send(self.peers, "alive")
        self.set_timer(timer, self.params["period"])

    def on_message(self, sender, message):
        pass

    def on_request(self, request):
        self.learned((request.client, request.number), request)
        self.reply(request)


@pytest.mark.parametrize("strategy", ["coverage-guided", "random-delays"])
def test_no_property_simulates(strategy):
    keys = {"params": {"period": 4}, "delay": "5ms", "nodes": 2, "requests": 3}
    report = fuzz(protocol=Slow, seeds=1, strategy=strategy, **keys)
    forget_profiles()  # as the next search does
    STARTS.clear()

    with time_limit(0):
        for name in dir(FuzzReport):
            getattr(report, name, None)
        str(report), repr(report), report.about_seed(0), report.late_command()

    assert STARTS == []
    assert report.not_tried


@pytest.mark.parametrize("options", [(), ("--json",)])
def test_a_passing_search_exits_with_0_if_no_time_is_left_for_printing(options, monkeypatch):
    monkeypatch.setattr("paxos_des.cli.fuzz.closing_time_s", lambda seconds: -seconds)
    words = "--protocol", Scenario(protocol=Slow).protocol, "--seeds=1", "--max-seconds=100"
    words += "--set=params.period=4", "--set=delay=5ms", "--set=nodes=2", "--jobs=1"

    assert in_process("fuzz", *words, *options)[0] == 0
