"""Elements that are encoded only once appear in a trace as all others do."""

from dataclasses import dataclass

import msgspec
import pytest
from drawn_values import DIFFERENT, WRAPPERS, Box, Commit, Yes, spoil, wrapped

from paxos_des.node.values import encoding
from paxos_des.node.values.encoding import to_json, to_table


def assert_same_json(content):
    message = Box(content)

    found = msgspec.json.encode(to_table(message))

    assert found == msgspec.json.encode({"type": "Box", **to_json(message)})


@pytest.mark.parametrize("sequence", [tuple, list])
def test_elements_of_all_kinds_have_the_same_json_each_time(sequence):
    elements = [*DIFFERENT, *(wrapped(leaf, [wrap]) for wrap in WRAPPERS for leaf in DIFFERENT)]

    for _ in range(2):
        assert_same_json(sequence(elements))


def test_a_field_has_the_same_json_as_elsewhere():
    for field in (*DIFFERENT, -(2**63) - 1, -(2**63), 2**64 - 1, 2**64):
        assert_same_json(field)


def test_equal_elements_keep_their_own_json():
    numbers = (1, 1.0, True, 0.0, -0.0)

    assert_same_json([wrap(one) for wrap in (Yes, lambda it: (it,), Commit) for one in numbers])


@pytest.mark.parametrize("outer", [lambda it: it, Commit, Yes, lambda it: (0, (it,))])
def test_an_element_that_has_changed_is_encoded_again(outer):
    elements = tuple(outer(wrap([1])) for wrap in WRAPPERS)
    assert_same_json(elements)

    for element in elements:
        spoil(element)

    assert_same_json(elements)


@pytest.mark.parametrize("bytes_max", [200, 2**22])
def test_a_new_element_does_not_get_the_json_of_one_that_is_gone(bytes_max, monkeypatch):
    monkeypatch.setattr(encoding, "_KEPT_BYTES_MAX", bytes_max)

    for first in range(50):
        assert_same_json([Yes(first + more) for more in range(5)])


def test_an_element_is_read_once_until_too_much_is_kept(monkeypatch):
    reads = []

    @dataclass(frozen=True)
    class Entry:
        term: int

        def __getattribute__(self, name):
            reads.append(name)
            return super().__getattribute__(name)

    message = Box(tuple(map(Entry, range(5))))
    to_table(message)
    to_table(message)
    reads.clear()

    to_table(message)
    assert not reads

    monkeypatch.setattr(encoding, "_KEPT_BYTES_MAX", 1_000)
    to_table(Box([Yes("long" * 300) for _ in range(5)]))
    to_table(message)
    assert reads.count("term") >= 5
