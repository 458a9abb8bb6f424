"""Suspended generators with the same key behave alike, whichever variables closures share."""

from itertools import islice
from random import Random

import pytest
from sizes import sized

from paxos_des.node.runtime.node_copies import Walk

STATEMENTS = (
    "X = yield 0",
    "X = yield 0",
    "yield X",
    "X, Y = Y, (yield 0)",
    "yield any(X == one for one in (1, 2))",
    "yield [(lambda: X)() for X in (1, 2)]",
    "read = lambda: X",
    "read = (lambda X: lambda: X)(X)",
    "yield read()",
    "def write(value):\n    nonlocal X\n    X = value",
    "write((yield 0))",
    "later = (X for _ in range(9))",
    "yield next(later)",
    "def inner():\n    nonlocal X\n    yield 0\n    yield X\n    X = yield 0\nyield from inner()",
    "class Inner:\n    value = X\nY = Inner.value\ndel Inner",
)
BLOCKS = (
    "for X in (1, 1, 2):\n    yield 0\nBLOCK",
    "while (yield 0):\nBLOCK",
    "if (yield 0):\nBLOCK\nelse:\nBLOCK",
    "try:\nBLOCK\nexcept KeyError:\nBLOCK",
)
INPUTS = (None, 1, 2, KeyError)


def block(random, depth):
    lines = []
    for _ in range(random.randint(2, 4)):
        text = random.choice(BLOCKS if depth and random.random() < 0.3 else STATEMENTS)
        text = text.replace("X", random.choice("ab")).replace("Y", random.choice("ab"))
        for line in text.splitlines():
            lines += block(random, depth - 1) if line == "BLOCK" else [line]
    return ["    " + line for line in lines]


def follow(function, inputs):
    """Return a new generator that has got these inputs, and what it did with each."""
    steps, outputs = function(0, 0, int, int, iter(range(9))), []
    for given in (None, *inputs):
        try:
            outputs.append(steps.throw(given) if given is KeyError else steps.send(given))
        except (KeyError, StopIteration, TypeError) as error:
            outputs.append(type(error))
    return steps, outputs


def key(steps):
    return Walk((), object()).key(steps, "process")


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize("seed", range(sized(ci=40, full=2_000)))
def test_generators_with_the_same_key_have_the_same_future(seed):
    random, names = Random(seed), {}  # noqa: S311
    body = [*block(random, 2), *block(random, 0), "    yield read()"]
    source = "\n".join(["def process(a, b, read, write, later):", *body])
    exec(source, names)  # noqa: S102
    futures = [random.choices(INPUTS, (4, 3, 3, 1), k=10) for _ in range(4)]
    seen, paths = {}, [()]

    for path in islice(paths, 100):
        steps, _ = follow(names["process"], path)
        if steps.gi_frame is None:
            continue
        future = [follow(names["process"], (*path, *one))[1][len(path) + 1 :] for one in futures]
        if key(steps) not in seen:
            paths += [(*path, given) for given in INPUTS]
        assert seen.setdefault(key(steps), future) == future, f"{source}\n{path}"


def test_a_finished_generator_expression_does_not_keep_a_variable_alive():
    def process(*_):
        while True:
            message = yield
            any(one == message for one in (1, 2))

    assert key(follow(process, [1])[0]) == key(follow(process, [2])[0])


def test_sharing_a_variable_with_a_closure_is_part_of_the_key():
    def process(*_):
        value = 0

        def read():
            return value

        read = (yield read) or read
        value = yield
        yield read()

    _, (foreign,) = follow(process, [])
    shared, copied = follow(process, [])[0], follow(process, [foreign])[0]
    shared.send(None)

    assert key(shared) != key(copied)
