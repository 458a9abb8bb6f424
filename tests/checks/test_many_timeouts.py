"""Histories in which many operations have an unknown outcome."""

import json
import random

import pytest
from checks.histories import MODELS, is_linearizable, random_history
from shell import in_process

from paxos_des.checks import history_reader
from paxos_des.checks.history_reader import read_history
from paxos_des.checks.linearizability.models import ObjectModel, parse_operation
from paxos_des.checks.linearizability.search import Search

pytestmark = pytest.mark.smoke


def bag(state, operation):
    items = state or frozenset()
    return (items | {operation[1]}, None) if operation[0] == "add" else (items, items)


def saved(folder, operations):
    """Save a sequential history of (name, argument, outcome, result)."""
    events = []
    for client, (name, argument, outcome, result) in enumerate(operations):
        events.append({"process": client, "f": name, "type": "invoke", "value": argument})
        events.append({"process": client, "f": name, "type": outcome, "value": result})
    (path := folder / "history.jsonl").write_text("\n".join(map(json.dumps, events)))
    return path


def adds_and_read(count, lost=()):
    """Every other add times out, and half of those take effect."""
    adds = [("add", one, "info" if one % 2 else "ok", one) for one in range(count)]
    return [*adds, ("read", None, "ok", [n for n in range(count) if n % 4 != 1 and n not in lost])]


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(history_reader, "PATIENCE_S", 0)


@pytest.mark.parametrize("timed_out", ["pending", "ended"])
def test_a_final_read_says_which_adds_took_effect(timed_out, tmp_path):
    found = read_history(saved(tmp_path, adds_and_read(80)), bag, timed_out=timed_out).examine()

    assert found.result.verdict == "ok"
    assert sorted(found.order) == [one for one in range(81) if one % 4 != 1]


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("timed_out", ["pending", "ended"])
def test_a_hopeless_search_ends_early_and_counts_the_timeouts(timed_out, tmp_path):
    path = saved(tmp_path, adds_and_read(60, lost=[58]))
    result = read_history(path, bag, timed_out=timed_out).check()

    assert result.verdict == "unknown"
    assert result.steps < 1_000
    assert result.message.split()[0] == "30"


@pytest.mark.usefixtures("impatient")
def test_a_search_that_can_end_is_not_stopped(tmp_path):
    result = read_history(saved(tmp_path, adds_and_read(12, lost=[10])), bag).check()

    assert result.verdict == "violated"
    assert result.steps > 200


@pytest.mark.parametrize(
    ("read", "verdict"), [([2, 10], "ok"), ([10, 2], "ok"), ([2, 2], "violated"), ([2], "violated")]
)
def test_a_set_is_a_list_in_any_order(read, verdict, tmp_path):
    path = saved(tmp_path, [("add", 2, "ok", 2), ("add", 10, "ok", 10), ("read", None, "ok", read)])

    assert read_history(path, bag).check().verdict == verdict


def test_a_value_that_nobody_wrote_is_found_despite_many_timeouts(tmp_path, monkeypatch):
    monkeypatch.setattr(history_reader, "STEPS_MAX", 5_000)
    chance, operations = random.Random(1), []  # noqa: S311 - histories, no secrets
    for _ in range(30):
        old, new, last = (chance.randrange(5) for _ in range(3))
        operations += [("write", old, "info", old), ("cas", [old, new], "info", [old, new])]
        operations += [("write", last, "ok", last), ("read", None, "ok", new)]
    path = saved(tmp_path, [*operations, ("read", None, "ok", 99)])
    code, output, *_ = in_process("check", str(path), "--json")

    assert (code, json.loads(output)["counterexample"][-1]["result"]) == (1, 99)


def test_no_linearizable_history_is_refuted():
    refuted = 0
    for seed in range(400):
        model = MODELS[seed % len(MODELS)]
        history = random_history(random.Random(seed), model, 1 + seed % 7)  # noqa: S311
        parsed = [parse_operation(model, one.operation) for one in history]
        if len({key for key, _ in parsed}) == 1:
            search = Search(ObjectModel(model), [action for _, action in parsed], history)
            if search.refute(1_000, 60):
                refuted += 1
                assert not is_linearizable(history, model), seed
    assert refuted > 20


def counter(state, operation):
    state = state or 0
    return (state + operation[1], None) if operation[0] == "add" else (state, state)


def stack(state, operation):
    state = state or ()
    return ((*state, operation[1]), None) if operation[0] == "add" else (state, state)


@pytest.mark.usefixtures("impatient")
def test_timeouts_that_do_the_same_are_not_counted_as_distinct(tmp_path):
    adds = [("add", 1 + one % 2, "info", None) for one in range(30)]
    path = saved(tmp_path, [*adds, ("read", None, "ok", 46)])

    assert read_history(path, counter).check().verdict == "violated"


@pytest.mark.usefixtures("impatient")
def test_a_search_of_too_many_orders_ends_early(tmp_path):
    adds = [("add", one, "info", None) for one in range(9)]
    result = read_history(saved(tmp_path, [*adds, ("read", None, "ok", [99])]), stack).check()

    assert result.verdict == "unknown"
    assert result.steps < 1_000
