"""A request has one spelling, and unequal values never read the same."""

import json
import re
from itertools import combinations

import pytest
from drawn_values import DIFFERENT
from hypothesis import given, settings
from hypothesis import strategies as st

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.checks.values import describe_different, describe_value
from paxos_des.node.runtime import messages
from paxos_des.node.runtime.commands import Command
from paxos_des.node.values.encoding import message_identity, to_json
from paxos_des.node.values.equality import recorded
from paxos_des.report.snapshots import snapshot_of
from paxos_des.report.value_text import as_json, describe_data, describe_name, format_value
from paxos_des.sim.choices import Choice, ChoiceKey
from paxos_des.sim.describe import describe, describe_between, describe_message

pytestmark = pytest.mark.smoke
PARTS = (1, "1", -1, "-1", True, "True", None, "None", "", "''", "x", "x 1", (), "[]", (1,), ("1",))
operations = st.lists(st.sampled_from(PARTS), max_size=3).map(lambda parts: ("do", *parts))


@settings(max_examples=40, derandomize=True)
@given(operations)
def test_all_forms_of_a_request_read_the_same(operation):
    command, request = Command("client-1", 3, operation), Request("client-1", 3, operation)
    words = describe_value(command)

    for form in (command, as_json(command), recorded(request), to_json(request)):
        assert {describe_value(form), describe_name(form)} == {words}
        assert describe_value([7, form]) == f"[7, {words}]"
        assert describe_data([7, form]) == f"[7, <{words}>]"
        assert format_value(as_json(form)) == words
    assert {describe_data(snapshot_of(one)) for one in (command, request)} == {f"<{words}>"}
    assert words in describe_message(as_json(message_identity(messages.Request(command))))
    key = ChoiceKey("operation", ("client-1",), '{"sequence":3}', 1)
    assert words in describe(Choice(key, json.dumps(operation)))


def test_a_stored_result_does_not_read_like_a_request():
    for result in (1, None, "ok", ["0:1"]):
        rows = [["client-0", 3, result]]
        assert "#" not in describe_value(rows) + describe_data(rows) + describe_message({"a": rows})


def test_operations_with_other_parts_read_differently():
    every = [(), *((one,) for one in PARTS), *((one, two) for one in PARTS for two in PARTS)]
    assert len({describe_value(Command("client-0", 0, ("do", *one))) for one in every}) == len(
        every
    )


def test_unequal_values_never_read_the_same():
    fields = [("client-0", 0, one) for one in ("x", ("x",), (), ((),), 1, "1", (1,))]
    values = (*DIFFERENT, *fields, *map(Request._make, fields), "client-0 #0 x")
    for pair in combinations(map(recorded, values), 2):
        assert len(set(describe_different(*pair))) == 2, pair


class LearnsFields(Node):
    def on_start(self):
        request = Request("client-0", 0, ("read",))
        self.learned(0, request if self.name == "node-0" else tuple(request))


def test_a_disagreement_shows_the_difference():
    message = simulate(Scenario(protocol=LearnsFields, requests=0)).violations[0].message
    assert len(set(re.findall(r"learned (.*?)(?:, and|$)", message))) == 2


def test_a_request_keeps_its_words_in_the_key_of_a_choice():
    message = messages.Request(Command("client-0", 0, ("read",)))
    said = "the Request of command (client-0, 0, (read)) from a to b"
    assert describe_between(message, "a", "b") == said
