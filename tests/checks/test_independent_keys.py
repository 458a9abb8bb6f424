"""An own model is checked key by key only if that changes no verdict, or on request."""

import json
import random
from runpy import run_path
from textwrap import indent

import pytest
from shell import in_process
from sizes import sized

from paxos_des import InputError
from paxos_des.checks.histories.independence import has_independent_keys
from paxos_des.checks.history_reader import read_history

KEYS = (
    "k = op[1]", "_, k, *rest = op", "f, k = op[0], op[1]", "match op:\n case (_, k, _): pass",
)  # fmt: skip
TABLES = (
    "t = dict(s or {})", "t = s or {}", "t = {} if s is None else dict(s)",
    "t = dict(s) if s else {}", "if s is None:\n s = {}\nt = s.copy()",
)  # fmt: skip
LOCAL = (
    "t[k] = t.get(k, 0) + op[2]", "t = {**t, k: op[2]}", "t = t | {op[1]: 1}", "r = k in t",
    "r = t.setdefault(k, op[2])", "if op[2]: r = t.pop(k, 7)",
)  # fmt: skip
SHARED = (
    "r = len(t)", "r = sum(t.values())", "r = t.get(op[2])", "t[0] = 5", "k = op[2]", "r = not t",
    "if op[2]: t = {}", "if op[2]: t.clear()", "if op[2]: return {}, 0", "r = s is None",
    "t = {**t, op[2]: 1}", "t = t | {k: 1, 0: 2}", "r = [t.get(k) for k in (0, 1)]", "r = 0 in t",
    "op = (0, 0, 1); r = t.get(op[1])", "*_, k = op", "match op:\n case (*_, k): pass",
    "u = t or {}; u[k] = 9", "(t or {})[k] = 9", "r = len(locals()['t'])", "u = t; r = len(u)",
    "r = (lambda k: t.get(k))(0)", "try: s.get(k)\nexcept Exception: r = 1", "t |= {0: 3}",
    "r = dict(t) == {}", "if op[2]: return (t, 0) if k else ({}, 0)",
)  # fmt: skip


def model_of(path, *statements):
    body = "\n".join(["r = 0", *statements, "return t, (r, t.get(k))"])
    path.write_text(f"def model(s, op):\n{indent(body, '    ')}\n", encoding="utf-8")
    return run_path(str(path))["model"]


def history_of(path, model, chance, *, lost=None):
    """Save a history of eight keys in which all of them always have an open operation."""
    state, events = None, []
    for turn in range(4):
        answers = []
        for key in chance.sample(range(8), 8):
            operation = ("do", key, chance.randrange(3))
            state, result = model(state, operation)
            event = {"client": key, "operation": operation}
            events.append(event | {"type": "invoke"})
            answers.append(event | {"type": "ok", "result": 0 if (turn, key) == lost else result})
        events += answers
    path.write_text(json.dumps(events), encoding="utf-8")
    return path


def test_a_proved_model_gives_the_same_results_with_a_state_for_each_key(tmp_path):
    for seed in range(sized(ci=150, full=10_000)):
        chance = random.Random(seed)  # noqa: S311 - no secrets
        steps = chance.sample(LOCAL, 2)
        if is_shared := seed % 3:
            steps.insert(chance.randrange(3), SHARED[seed % len(SHARED)])
        statements = chance.choice(KEYS), chance.choice(TABLES), *steps
        model = model_of(tmp_path / f"{seed}.py", *statements)

        assert has_independent_keys(model) != bool(is_shared), statements

        whole, parts = None, [{}, {}, {}]
        for key in () if is_shared else chance.choices(range(3), k=30):
            operation = ("do", key, chance.randrange(3))
            whole, result = model(whole, operation)
            parts[key], alone = model(parts[key], operation)
            assert alone == result, statements


def test_an_edited_file_proves_nothing_about_the_running_model(tmp_path):
    model = model_of(tmp_path / "model.py", KEYS[0], TABLES[0], SHARED[0])
    model_of(tmp_path / "model.py", KEYS[0], TABLES[0])

    assert not has_independent_keys(model)


@pytest.mark.parametrize(
    ("statement", "lost", "verdicts"),
    [
        ("pass", (3, 5), ("violated", "violated")),
        ("pass", None, ("ok", "ok")),
        ("len(t)", (3, 5), ("unknown", "violated")),
        ("r = len(t)", None, ("ok", "violated")),
    ],
)
def test_keys_are_checked_alone_after_a_proof_or_a_promise(
    tmp_path, monkeypatch, statement, lost, verdicts
):
    monkeypatch.setattr("paxos_des.checks.history_reader.STEPS_MAX", 0)
    model = model_of(tmp_path / "keyed.py", KEYS[0], TABLES[0], LOCAL[0], statement)
    path = history_of(tmp_path / "history", model, random.Random(0), lost=lost)  # noqa: S311

    result = read_history(path, model).check()
    flags = "--model", f"{tmp_path / 'keyed.py'}:model", "--per-key", "--json"
    promised = json.loads(in_process("check", str(path), *flags)[1])

    assert (result.verdict, promised["verdict"]) == verdicts
    assert ("--per-key" in result.message) == (result.verdict == "unknown")


def test_an_operation_without_a_key_cannot_be_checked_key_by_key(tmp_path):
    (tmp_path / "log").write_text("0 :invoke :add 1\n0 :ok :add 1\n", encoding="utf-8")

    with pytest.raises(InputError, match=r"line 1: .*--per-key"):
        read_history(tmp_path / "log", lambda state, _: (state, None), per_key=True)
