"""A client history gets the right verdict in every format, or is refused with its line."""

import json
import random
from pathlib import Path

import msgspec
import pytest
from pages import DOCS, blocks, changed
from shell import assert_refuses, in_process
from sizes import sized

from paxos_des import Scenario, simulate
from paxos_des.checks.history_reader import read_history

WORKLOADS = {  # the functions, the keys, the values, and the first values
    "register": ("read read write cas", [None], [0, 1, "1"], [None, 0]),
    "kv": ("get get put cas delete", [1, "1"], [0, 1, 2], [None, 2]),
    "texts": ("get get put append append delete", ["x", "y"], ["a", "b", "ab"], ["", "a"]),
    "list": ("read append", [None], [1, 12], [[], [1]]),
    "lists": ("read append append delete", [0, 1], [1, 12], [[], [1]]),
    "mutex": ("acquire release", [None], [None], [False, True]),
}


def execute(state, function, value, first):  # noqa: PLR0911
    """Return the next state of one object and Jepsen's value; None if the operation fails."""
    match function:
        case "read" | "get":
            return state, state
        case "write" | "put":
            return value, value
        case "cas":
            return (value[1], value) if state == value[0] else None
        case "delete":
            return first[:0] if isinstance(first, str | list) else None, None
        case "append":
            return state + (value if isinstance(state, str) else [value]), value
        case "acquire":
            return None if state else (True, None)
    return (False, None) if state else None


def random_operations(chance, workload, first):
    """Return operations that were executed one after another, some of them on an old state."""
    functions, keys, values, _ = WORKLOADS[workload]
    states, found = {key: [first] for key in keys}, []
    for number in range(7):
        f, key = chance.choice(functions.split()), chance.choice(keys)
        if number == 3 and "append" in functions:
            f = "append"  # without one, it is the history of a register
        value = chance.choices(values, k=2) if f == "cas" else chance.choice(values)
        value = None if f in ("read", "get", "delete") else value
        state = chance.choice(states[key]) if chance.random() < 0.5 else states[key][-1]
        done = execute(state, f, value, first)
        states[key].append(done[0] if done else state)
        end = chance.choice([*["ok"] * 6, "info", "fail"]) if done else "fail"
        found.append({
            "process": number, "f": f, "key": key, "value": value, "end": end,
            "result": done[1] if end == "ok" else value,
            "from": number + 2 - chance.random(), "to": number + 2 + 2 * chance.random(),
        })  # fmt: skip
    return found


def has_order(left, states, first):
    """Try all orders."""
    ends = [one["to"] for one in left if one["end"] == "ok"]
    for one in left if ends else ():
        done = execute(states.get(one["key"], first), one["f"], one["value"], first)
        is_right = done and (one["end"] == "info" or done[1] == one["result"])
        if is_right and one["end"] != "fail" and one["from"] < min(ends):
            rest = [other for other in left if other is not one]
            if has_order(rest, states | {one["key"]: done[0]}, first):
                return True
    return not ends


def edn(value):
    return json.dumps(value).replace("null", "nil").replace(",", "")


def event_text(form, one, kind, time):
    f, key, value = one["f"], one["key"], one["value" if kind == "invoke" else "result"]
    pair = value if key is None else [key, value]
    start = f"{{:process {one['process']}, :type :{kind}, :f :{f}"
    arguments = one["value"] if f == "cas" else [one["value"]]
    operation = [part for part in (f, key, *arguments) if part is not None]
    result = {"read": value, "get": value, "cas": True}.get(f)
    return {
        "log": f"INFO [10:00] worker - jepsen.util {one['process']}\t:{kind}\t:{f}\t{edn(pair)}",
        "edn": f"#jepsen.history.Op{start},\n :value {edn(pair)}}}",
        "porcupine": f"{start}, :key {edn(key)}, :value {edn(value)}}}",
        "by client": json.dumps(
            {"process": one["process"], "type": kind, "f": f, "value": pair, "time": time}
        ),
        "own": json.dumps(
            {
                "client": "c",
                "sequence": one["process"],
                "type": kind,
                "operation": operation,
                "result": result,
            }
        ),
    }[form]


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_history_in_each_format_gets_the_verdict_of_brute_force(workload, tmp_path):
    verdicts = set()
    for seed in range(sized(ci=40, full=300)):
        chance = random.Random(seed)  # noqa: S311 - histories, no secrets
        first = WORKLOADS[workload][-1][seed % 2]
        operations = random_operations(chance, workload, first)
        expected = "ok" if has_order(operations, {}, first) else "violated"
        if all(one["end"] != "ok" for one in operations):
            expected = "unknown"
        verdicts.add(expected)
        events = [
            it
            for one in operations
            for it in ((one, "invoke", one["from"]), (one, one["end"], one["to"]))
        ]
        for form in ("log", "edn", "porcupine", "by client", "own"):
            ordered = events if form == "by client" else sorted(events, key=lambda it: it[2])
            lines = [event_text(form, *event) for event in ordered]
            text = (
                f"[{','.join(lines)}]"
                if form == "own"
                else chance.choice(["\r\n", "\r"]).join(lines)
            )
            path = tmp_path / f"{seed} {form}"
            path.write_bytes(text.encode(chance.choice(["utf-8-sig", "utf-16"])))

            history = read_history(path, initial=json.dumps(first) if seed % 2 else None)

            assert history.check().verdict == expected, text
    assert verdicts >= {"ok", "violated"}


def done(f, value="nil", result=None, *, end="ok", more=""):
    return (
        f"{{:process 0 :type :invoke :f :{f} :value {value} {more}}}\n"
        f"{{:process 0 :type :{end} :f :{f} :value {value if result is None else result} {more}}}\n"
    )


def own(operation, result):
    event = {"client": "c", "operation": operation, "result": result}
    return "".join(json.dumps(event | {"type": kind}) + "\n" for kind in ("invoke", "ok"))


@pytest.fixture
def check(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text, *arguments):
        Path("history").write_text(text, encoding="utf-8")
        return in_process("check", "history", *arguments)

    return run


@pytest.mark.parametrize(
    ("written", "read", "code"),
    [
        ("#{1 2}", "#{2 1}", 0), ("#{{:a 1} 2}", "#{2 {:a 1}}", 0), ("{:a 1 2 3}", "{2 3 :a 1}", 0),
        ('"a\nb\\u00e9"', '"a\\nbé"', 0), ("[1 #_ 5 2N]", "(1 2)", 0), ("1.50", "15e-1", 0),
        (":a", '"a"', 1), ("#{1 true}", "#{1}", 1), ("{1 2}", '{"1" 2}', 1), ("#{1}", "[1]", 1),
    ],
)  # fmt: skip
def test_values_are_equal_as_in_edn(written, read, code, check):
    assert check(done("write", written) + done("read", result=read), "--json")[0] == code


WRITE = "jepsen.util: 0\t:invoke\t:write\t1\njepsen.util: 0\t:ok\t:write\t1\n"
END = "jepsen.core: Run complete, writing\n"
REFUSED = {
    "line 3: expected an operation of the model register": done("write", 1) + done("add", 1),
    "line 2: expected [key value] with the key of line 1": done("read", "[1 nil]", "[2 5]"),
    "line 3: expected a key": done("write", 1, more=":key 1") + done("read"),
    "line 2: expected no result, or the value of line 1": done("write", 1, 2),
    "line 1: expected keys, arguments and results in": done("read", more=":result 5"),
    "line 1: expected a key and one value": own(["put", "x", 1, 2], None),
    "line 2: expected the end of the client's open": WRITE.replace("ok\t:write", "ok\t:read"),
    "line 2: expected a process, a type": WRITE[:-3],
    "line 4: expected the log of one test": WRITE + END + WRITE,
    "line 2: invalid EDN: the text ends too early": done("read")[:-3],
    "the key 'value' occurs twice": done("read", more=":value 1"),
    "EDN: nested too deeply (the limit is 100": done("write", "[" * 101 + "]" * 101),
    "value: nested too deeply (the limit is 100": own(json.loads("[" * 101 + "]" * 101), None),
}


@pytest.mark.parametrize("says", REFUSED)
def test_what_is_not_understood_is_refused_with_its_line(says, check):
    assert_refuses(says, check(REFUSED[says]))


def test_a_log_may_have_other_lines_and_any_text_as_an_error(check):
    lost = "2\t:invoke\t:write\t2\n2\t:info\t:write\t2\tno leader for [a, b)\n"
    others = ":nemesis\t:info\t:start\t[(\nWARN {:type :invoke :f :read :value nil}\n"

    _, out, _ = check("[main] setup\n" * 500 + WRITE + lost + others + END + lost, "--json")

    assert json.loads(out).items() >= {"verdict": "ok", "operations": 2}.items()


def test_a_history_that_is_too_large_is_refused_with_the_limit(tmp_path):
    with (tmp_path / "large").open("wb") as file:
        file.truncate(2**26 + 1)

    assert_refuses("64 MiB", in_process("check", str(tmp_path / "large")))


def test_a_history_without_a_success_is_unknown(check):
    code, out, _ = check(done("write", 1, end="info") + done("read", end="fail"))

    assert code == 3
    assert "no operation succeeded" in out


def test_no_violation_depends_on_the_order_of_equal_times(check):
    def log(process, f, value, *times):
        return done(f, value, more=":time %d").replace("process 0", f"process {process}") % times

    late = log(2, "write", 2, 8, 9) + log(0, "write", 1, 1, 2)

    assert [check(late + log(1, "read", "nil", at, 5))[0] for at in (1, 2, 3)] == [0, 3, 1]


def test_the_first_value_can_be_given_and_the_output_says_how(check):
    code, out, _ = check(done("read", result=0))
    two_keys = done("get", "[:x nil]", "[:x 1]") + done("get", "[7 nil]", "[7 2]")

    assert code == 1
    assert "--initial" in out
    assert check(done("read", result=0), "--initial", "0")[0] == 0
    assert check(two_keys, "--initial", '{"x": 1, "7": 2}')[0] == 0
    assert check(two_keys, "--initial", "{:x 1}")[0] == 1


def test_a_named_model_overrides_the_guess(check):
    text = done("write", "[1 5]") + done("write", "[2 6]") + done("read", result="[1 5]")

    assert [check(text, "--model", name)[0] for name in ("register", "kv", "mutex")] == [1, 0, 2]
    assert_refuses("did you mean 'mutex'", check(text, "--model", "mutx"))


def test_a_function_of_the_user_is_a_model(check):
    Path("m.py").write_text(
        "def lock(held, op):\n    new = op == ('take',)\n    return new, new != held"
    )
    model = ("--model", "m.py:lock", "--initial", "false")

    assert check(done("take") + done("give") + done("take"), *model)[0] == 0
    assert check(done("take") + done("take"), *model)[0] == 1
    assert check(done("take") + done("take", result="false"), *model)[0] == 0
    assert_refuses("did you mean 'lock'", check(done("take"), "--model", "m.py:lok"))
    assert_refuses("cannot import 'none.py'", check(done("take"), "--model", "none.py:lock"))


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("name", Scenario.names())
def test_the_history_of_each_built_in_scenario_is_ok(name, check):
    run = simulate(Scenario.named(name), seed=1)

    code, out, complaint = check(msgspec.json.encode(run.client_history).decode())

    assert code == 0, out + complaint


def test_the_examples_of_the_documentation_work(check):
    page = DOCS["histories.md"]
    Path("models.py").write_text(blocks("python", page)[0])
    model = ("--model", "models.py:counter", "--initial", "0")

    assert check(changed(blocks("txt", page)[0], blocks("diff", page)[0]))[0] == 0
    assert [check(2 * done("add", 2) + done("read", result=n), *model)[0] for n in (4, 2)] == [0, 1]


@pytest.mark.parametrize("seed", range(10))
def test_a_cas_with_a_key_means_the_same_flat_and_nested(seed, tmp_path):
    chance, text = random.Random(seed), ""  # noqa: S311 - no secret
    for process, old in enumerate(["nil", *chance.choices("12", k=2)]):
        value = f"[:x <{old} {chance.choice('12')}>]"
        for kind in ("invoke", chance.choice(("ok", "ok", "fail", "info"))):
            text += f"{{:process {process} :type :{kind} :f :cas :value {value}}}\n"
    said = []
    for brackets in ("[]", "  "):
        (tmp_path / "cas.edn").write_text(text.translate(str.maketrans("<>", brackets)))
        said.append(in_process("check", str(tmp_path / "cas.edn"), "--json"))

    assert said[0][0] != 2
    assert said[0] == said[1]


def test_a_pair_in_the_request_of_a_read_is_not_always_a_key(tmp_path):
    calls = [("write", 7), ("write", [1, 2]), ("read", [1, 2])]
    events = [
        {"process": 0, "type": kind, "f": function, "value": value}
        for function, value in calls
        for kind in ("invoke", "ok")
    ]
    (file := tmp_path / "history.jsonl").write_text("\n".join(map(json.dumps, events)))

    said = in_process("check", str(file))
    assert said[0] == 0, said
