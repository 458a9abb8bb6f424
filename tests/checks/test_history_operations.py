"""Each operation of the built-in models has the effect that its name says."""

import json

import pytest
from shell import in_process

from paxos_des.checks.histories.calls import VERBS

pytestmark = pytest.mark.smoke
# Each case has the model, the first operations of a sequential history, a valid last operation and
# an invalid one. An operation is its name, its argument, and its result if that is different.
CASES = {
    "read": ("register", [], ("read", None), ("read", None, 1)),
    "write": ("register", [("write", 1), ("write", 2)], ("read", None, 2), ("read", None, 1)),
    "cas": ("register", [("write", 1), ("cas", [1, 2])], ("cas", [2, 3]), ("cas", [1, 3])),
    "failed cas": ("register", [("write", 1)], ("cas", [2, 3], False), ("cas", [1, 3], False)),
    "delete": ("register", [("write", 1), ("delete", None)], ("read", None), ("read", None, 1)),
    "append": ("list", [("append", 1), ("append", 2)], ("read", None, [1, 2]), ("read", None, [2])),
    "append to a string": (
        "register", [("write", "a"), ("append", "b")], ("read", None, "ab"), ("read", None, "b"),
    ),
    "append to a written list": (
        "register", [("write", [1]), ("append", 2)], ("read", None, [1, 2]), ("read", None, [1]),
    ),
    "acquire": ("mutex", [("acquire", None)], ("acquire", None, False), ("acquire", None)),
    "release": (
        "mutex", [("acquire", None), ("release", None)], ("acquire", None), ("release", None),
    ),
}  # fmt: skip


def exit_code(path, model, events):
    path.write_text("\n".join(map(json.dumps, events)), encoding="utf-8")
    return in_process("check", str(path), "--model", model, "--json")[0]


def test_every_kind_of_operation_has_a_case():
    assert set(VERBS.values()) <= set(CASES)


@pytest.mark.parametrize("case", CASES)
def test_a_valid_history_passes_and_an_invalid_one_fails(case, tmp_path):
    model, first, valid, invalid = CASES[case]

    for last, expected in ((valid, 0), (invalid, 1)):
        events = []
        for name, *values in (*first, last):
            events.append({"process": 0, "type": "invoke", "f": name, "value": values[0]})
            events.append({"process": 0, "type": "ok", "f": name, "value": values[-1]})
        assert exit_code(tmp_path / "history.jsonl", model, events) == expected, last


@pytest.mark.parametrize(("length", "expected"), [(1, 0), (2, 1)])
def test_an_append_in_a_saved_history_returns_the_new_length(length, expected, tmp_path):
    append = {"client": "client-0", "sequence": 0, "operation": ["append", 7]}
    events = [append | {"type": "invoke"}, append | {"type": "ok", "result": length}]

    assert exit_code(tmp_path / "history.jsonl", "list", events) == expected
