"""Clients ask a group that may receive a request, however its `receive` is written."""

import warnings

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.node.runtime.own_methods import groups_receiving_requests
from paxos_des.testing import UntestedWarning

pytestmark = pytest.mark.interpreter
SOURCE = """
from paxos_des import Node, Request
class Ping: pass
class Pong: pass
OTHERS = (Ping, Pong)
def pick(timeout=None): return Request

class Backup(Node):
    replaced = Pong
    def on_start(self):
        self.wanted = self.replaced = Request
        self.start_process(self.serve(Request, [Request], 1))
    def extra(self): return [Request]
    def serve(self, kind, kinds, seconds):
        yield self.receive({})
"""
OTHERS = ("Pong", "Ping | Pong", "(Ping, Pong)", "OTHERS", "*OTHERS", "str")
REQUESTS = (
    "Request", "kind", "*kinds", "kinds[0]", "self.wanted", "self.replaced", "*self.extra()",
    "pick()", "pick(timeout=1)", "Pong | kind", "(Pong, kind)", "kind if seconds else Pong",
    "Pong if Ping is Pong else kind",
)  # fmt: skip
TIMEOUTS = (
    "timeout=1",
    "timeout=seconds",
    "timeout=self.random.uniform(1, seconds)",
    "timeout=seconds if kinds else None",
    "**self.options",
)


def at_most(count, options):
    return st.lists(st.sampled_from(options), max_size=count)


@settings(max_examples=150)
@given(
    at_most(2, OTHERS), at_most(1, REQUESTS), at_most(1, OTHERS), at_most(1, TIMEOUTS),
    st.sampled_from([", ", ",\n"]),
)  # fmt: skip
def test_an_argument_that_is_not_known_may_be_a_request(before, request_, after, timeout, comma):
    arguments = ["Ping", *before, *request_, *after, *timeout]
    names = {"__name__": "drawn"}
    exec(SOURCE.format(comma.join(arguments)), names)  # noqa: S102

    asked = groups_receiving_requests({"backup": names["Backup"]})

    assert asked == (("backup",) if request_ else ())


class Front(Node):
    def on_request(self, request):
        self.reply(request)


class Forwards(Node):
    def on_request(self, request):
        self.send("back-0", request)


class Back(Node):
    def on_start(self):
        self.start_process(self.serve())

    def serve(self):
        while True:
            _, request = yield self.receive(Request)
            self.reply(request)


def test_a_group_that_waits_for_a_request_in_vain_is_named():
    scenario = Scenario(protocol={"front": Front, "back": Back}, requests=2)

    with pytest.warns(UntestedWarning, match="in back has no effect.*clients_ask=front,back"):
        simulate(scenario, seed=0)
    with warnings.catch_warnings(action="error"):
        assert simulate(scenario.replace(clients_ask="front,back"), seed=0).ok
        assert simulate(scenario.replace(protocol={"front": Forwards, "back": Back}), seed=0).ok
