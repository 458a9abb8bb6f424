"""SimPy idioms that a model checker can get wrong."""

import gc
import operator
from random import Random
from textwrap import indent
from types import SimpleNamespace

import pytest

from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.search import explore
from paxos_des.support.unknown_numbers import UnknownNumber

NODE = """
import contextlib, json, logging, random, threading, simpy
from paxos_des import Node
class Idiom(Node):
    def on_start(self):
        self.send(self.peers, "a")
        self.send(self.peers, "b")
        self.env.process(self.main(self.env))
    def main(self, env):
        x = 0
{}
        self.learned(0, x)
        yield from ()
"""


@pytest.fixture
def explored(tmp_path):
    def run(body, template=NODE):
        (file := tmp_path / "idiom.py").write_text(template.format(indent(body, " " * 8)))
        return explore(Scenario(protocol=f"{file}:Idiom", nodes=2, requests=0), timeouts=2)

    return run


UNSAFE = {
    "lease": "t = env.timeout(5); yield self.receive(); x = t.processed",
    "expired": "t = env.timeout(1); yield env.timeout(2); x = t.processed and self.name",
    "poll": "yield env.timeout(1); x = (yield self.receive(timeout=0))[1] is None",
    "twins": "x = len((yield env.timeout(1) | env.timeout(1)).events) > 1 and self.name",
    "tie": "t = env.timeout(2); yield self.receive(); x = len((yield t | env.timeout(1)).events)",
    "one draw": "d = random.random(); x = len((yield env.timeout(d) | env.timeout(d)).events) > 1"
    " and self.name",
    "on env": "env.first = (yield self.receive())[1]; yield self.receive(); yield env.timeout(1)\n"
    "x = env.first",
    "bad draw": "yield env.timeout(random.randint(3, 1))",
    "cause": "try:\n    raise OSError from KeyError((yield self.receive())[1])\n"
    "except OSError as e:\n"
    "    yield self.receive(); yield env.timeout(1); x = str(e.__cause__)",
    "resized": "d = {0: 0}\nfor _ in d:\n    d[1] = 0\n    yield self.receive()",
}


@pytest.mark.parametrize("name", UNSAFE)
def test_an_unsafe_idiom_fails_with_punctual_timers(explored, name):
    found = explored(UNSAFE[name])

    assert found.failure.replay().verdict == "violated"
    assert "overdue" not in found.reason


@pytest.mark.parametrize("start", ["", "def on_start(self): self.start_process(self.main())"])
def test_a_coroutine_can_time_out(explored, start):
    head = f"from paxos_des import Node\nclass Idiom(Node):\n    {start}\n"
    head += f"    async def {'main' if start else 'run'}(self):\n{{}}"
    body = (
        "self.send(self.peers, 1); _, got = await self.receive(timeout=1); self.learned(0, not got)"
    )

    assert explored(body, head).failure.replay().verdict == "violated"


def test_a_counterexample_says_if_a_longer_timeout_wins(explored):
    found = explored("short = env.timeout(0.1); x = short in (yield short | env.timeout(0.5))")

    assert found.failure.replay().verdict == "violated"
    assert "timer main (timeout), set for 100 ms, is overdue" in found.reason


@pytest.mark.parametrize(
    "body",
    [
        "try:\n    yield self.receive(); print(f'{env.now:.2f}')\nfinally:\n    print(self.now)",
        "r = simpy.PriorityResource(env); a, b, c = [r.request() for _ in 'abc']; yield a | b | c",
        "yield self.receive(timeout=self.random.uniform(1, 2))",
        "yield env.timeout(random.randint(150, 300) / 1000) | self.sleep(random.expovariate(5))",
        "self.began = env.now; unused = threading.Lock(); yield self.receive()",
        "yield self.receive(); logging.getLogger('idiom').warning('at %s', env.now)",
    ],
    ids=range(6),
)
def test_a_safe_idiom_passes_silently(explored, body, capsys, caplog):
    assert explored(body).verdict == "ok"
    gc.collect()
    assert capsys.readouterr() == ("", "")
    assert not caplog.records


@pytest.mark.parametrize(
    ("body", "why"),
    [
        ("x = env.now > 0.002", "reads the time"),
        ("x = (env.now,) == (env.now,)", "reads the time"),
        ("with contextlib.suppress(TypeError): x = len(json.dumps(env.now))", "as a delay"),
        ("self.learned(random.randint(1, 2), 0)", "random number"),
        ("print('%d' % env.now)", "use an f-string"),
        (
            (
                "a = env.now; b = a if (yield self.receive())[1] == 'a' else env.now; "
                "yield self.receive(); yield env.timeout(1); x = (a, 0) < (b, 0)"
            ),
            "reads the time",
        ),
        ("x = f'at {env.now}'", "in a string"),
        ("x = str(random.random())[2]", "in a string"),
        ("self.learned(0, random.randint(1, 6))", "random numbers"),
        ("x = str(random.randint(1, 6)) == '3'", "random numbers"),
        ("x = random.choice('ab')", "random numbers"),
        ("with contextlib.suppress(BaseException): x = random.random() // 0.5", "random numbers"),
        ("yield env.timeout(random.uniform(-1, 1))", "random numbers"),
        ("yield env.timeout(random.randint(0, 1))", "may be exactly 0"),
        ("lock = threading.Lock(); yield self.receive(); lock.acquire()", r"main\.lock"),
    ],
    ids=range(15),
)
def test_what_the_search_cannot_follow_is_refused_with_its_line(explored, body, why):
    with pytest.raises(InputError, match=rf"^cannot explore .*{why}.*\(idiom.py, line 11"):
        explored(body)


def test_an_answer_about_an_unknown_number_holds_for_each_of_its_values():
    def unsupported(why):
        raise LookupError(why)

    random, answers = Random(0), 0  # noqa: S311
    for _ in range(2000):
        low, other, limit = (random.randint(-4, 4) for _ in range(3))
        unknown = UnknownNumber(low, low + 2, SimpleNamespace(unsupported=unsupported), "")
        combine = getattr(operator, random.choice(["add", "sub", "mul", "truediv"]))
        compare = getattr(operator, random.choice(["lt", "le", "gt", "ge", "eq", "ne"]))
        order = random.choice([1, -1])
        try:
            answer = compare(combine(*(unknown, other)[::order]), limit)
        except LookupError:
            continue
        answers += 1
        for value in range(low, low + 3):
            assert compare(combine(*(value, other)[::order]), limit) == answer
    assert answers > 1000
