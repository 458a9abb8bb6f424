"""`paxos-des check` judges client histories from elsewhere."""

import json
import random
from pathlib import Path
from typing import Any

import msgspec
import pytest
from checks.histories import MODELS, is_linearizable, random_history
from hypothesis import given, settings
from shell import CODES, in_process, mutations

from paxos_des import InputError, Scenario, simulate
from paxos_des.checks.history_reader import read_history
from paxos_des.checks.linearizability.checker import check_linearizability
from paxos_des.checks.linearizability.search import ClientOperation, Search

LOG = """\
INFO  jepsen.util - 0\t:invoke\t:write\t1
INFO  jepsen.util - 0\t:ok\t:write\t1
INFO  jepsen.util - 1\t:invoke\t:write\t2
INFO  jepsen.util - 1\t:info\t:write\t:timed-out
INFO  jepsen.util - 2\t:invoke\t:read\tnil
INFO  jepsen.util - 2\t:ok\t:read\t2
INFO  jepsen.util - 0\t:invoke\t:read\tnil
INFO  jepsen.util - 0\t:ok\t:read\t{last}
"""
REGISTER = """\
{:process 0, :type :invoke, :f :cas, :value [nil 5], :time 1} ; a comment
{:process :nemesis, :type :info, :f :start, :value "cut {0 1}"}
{:process 0, :type :ok, :f :cas, :value [nil 5], :time 2}
#jepsen.history.Op{:process 1, :type :invoke, :f :cas, :value [5 6]}
{:process 1, :type :fail, :f :cas, :value [5 6]}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value %s}
"""
KEYS = """\
[{:process 0, :type :invoke, :f :write, :value [:x 1]}
 {:process 0, :type :ok, :f :write, :value [:x 1]}
 {:process 1, :type :invoke, :f :read, :value [%s nil]}
 {:process 1, :type :ok, :f :read, :value [%s nil]}]
"""
LIST = """\
{"process": 0, "type": "invoke", "f": "append", "value": 1}
{"process": 0, "type": "ok", "f": "append", "value": 1}
{"process": 1, "type": "invoke", "f": "read", "value": null}
{"process": 1, "type": "ok", "f": "read", "value": %s}
"""


@pytest.mark.parametrize(
    ("text", "model", "code"),
    [
        (LOG.replace("{last}", "2"), "register", 0),
        (LOG.replace("{last}", "1"), "register", 1),
        (REGISTER % 5, "register", 0),
        (REGISTER % 6, "register", 1),
        (KEYS % (":y", ":y"), "kv", 0),
        (KEYS % (":x", ":x"), "kv", 1),
        (LIST % [1], "list", 0),
        (LIST % [], "list", 1),
    ],
)
def test_histories_of_jepsen_are_judged(text: str, model: str, code: int, tmp_path: Path) -> None:
    path = tmp_path / "history"
    path.write_text(text, encoding="utf-8")

    done = in_process("check", str(path), "--json")

    assert done[0] == code, done
    assert json.loads(done[1])["model"] == model


@pytest.mark.parametrize("machine", MODELS)
def test_the_history_of_a_run_can_be_saved_and_judged(machine: Any, tmp_path: Path) -> None:  # noqa: ANN401
    operations = {
        "kv": {"put": 2, "get": 1, "cas": 1},
        "register": {"write": 1, "read": 1, "cas": 1},
        "list": {"append": 1, "read": 1},
    }
    scenario = Scenario.named("lossy").replace(
        state_machine=machine, operations=operations[machine], requests=40
    )
    run = simulate(scenario, seed=0)
    path = tmp_path / "history.json"
    path.write_bytes(msgspec.json.encode(run.client_history))

    history = read_history(path)

    assert history.model == machine
    assert len(history.operations) == scenario.total_requests
    assert check_linearizability(history.operations, history.model).verdict == "ok"


def test_results_that_nobody_saw_are_judged_as_by_brute_force() -> None:
    verdicts = set()
    for seed in range(900):
        model = MODELS[seed % len(MODELS)]
        history = random_history(random.Random(seed), model, 7, shown=0.6)  # noqa: S311
        expected = "ok" if is_linearizable(history, model) else "violated"
        assert check_linearizability(history, model).verdict == expected, seed
        verdicts.add((model, expected))
    assert len(verdicts) == 2 * len(MODELS)


def test_a_violation_is_explained_soon_although_many_outcomes_are_unknown(monkeypatch) -> None:
    steps, run = [], Search.run

    def counted(*arguments):
        found = run(*arguments)
        steps.append(found.steps)
        return found

    monkeypatch.setattr(Search, "run", counted)
    for seed in (4, 113):
        history = busy_register(random.Random(seed), 80)  # noqa: S311 - histories, no secrets
        steps.clear()
        result = check_linearizability(history, "register")
        assert 0 < sum(steps) - result.steps < 20_000
        assert result.verdict == "violated"


def busy_register(chance: random.Random, size: int) -> list[ClientOperation]:
    """Return a history of few values in which a fifth of the changes has an unknown outcome, and
    four reads return any value.
    """
    value, history = None, list[ClientOperation]()
    for number in range(size):
        old, new = chance.randrange(5), chance.randrange(5)
        kind = chance.choice(["read", "write", "cas"])
        operation: tuple[Any, ...] = {
            "read": ("read",), "write": ("write", new), "cas": ("cas", old, new)
        }[kind]  # fmt: skip
        result: Any = {"read": value, "write": None, "cas": value == old}[kind]
        is_unknown = kind != "read" and chance.random() < 0.2
        if kind == "write" or result is True:
            value = value if is_unknown and chance.random() < 0.5 else new
        end = None if is_unknown else 10 * number + chance.randrange(11, 60)
        history.append(ClientOperation(f"client-{number}", 0, operation, 10 * number, end, result))
    reads = [index for index, it in enumerate(history) if it.operation == ("read",)]
    for index in chance.sample(reads, 4):
        history[index] = msgspec.structs.replace(history[index], result=chance.randrange(5))
    return history


@settings(max_examples=60, deadline=None)
@given(content=mutations((REGISTER % 5).encode()) | mutations((LIST % [1]).encode()))
def test_damaged_histories_are_judged_or_refused_in_one_line(
    content: bytes, tmp_path_factory: pytest.TempPathFactory
) -> None:
    path = tmp_path_factory.mktemp("damaged") / "history"
    path.write_bytes(content)

    code, _, complaint = in_process("check", str(path))

    assert code in CODES
    assert complaint.count("\n") == (code == 2)


def test_the_path_may_be_a_text(tmp_path):
    with pytest.raises(InputError, match=r"missing\.edn"):
        read_history(str(tmp_path / "missing.edn"))
