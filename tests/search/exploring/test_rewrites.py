"""When `explore` rejects ordinary code, the rewrite that it names tells correct from buggy code."""

import re
from textwrap import indent

import pytest

from paxos_des import Scenario
from paxos_des.errors import InputError
from paxos_des.search import explore

NODE = """
import itertools, random
import numpy as np
from random import uniform
from paxos_des import Node
class Member(Node):
    {start}
    def on_timer(self, _):
        self.learned(0, {value})
    {header}(self):
        self.send(self.peers, "ping")
        delay, low, high, items = 0.2, 0.1, min(0.5, 0.8), [1, 2]
{body}
        self.learned(0, {value})
"""
STYLES = {
    "SimPy process": ("def on_start(self): self.env.process(self.main())", "def main"),
    "start_process": ("def on_start(self): self.start_process(self.main())", "def main"),
    "run": ("", "def run"),
    "async run": ("", "async def run"),
}


@pytest.fixture
def explored(tmp_path):
    def run(body, value="0", style="SimPy process"):
        start, header = STYLES[style]
        body = indent(body.replace("yield", "await") if "async" in style else body, " " * 8)
        file = tmp_path / f"member{len(list(tmp_path.iterdir()))}.py"
        file.write_text(NODE.format(start=start, header=header, body=body, value=value))
        return explore(Scenario(protocol=f"{file}:Member", nodes=2, requests=0), timeouts=2)

    return run


def advised(explored, body, **options):
    """Return the code that the error message quotes."""
    with pytest.raises(InputError) as refusal:
        explored(body, **options)
    return re.findall("`(.*?)`", str(refusal.value))


def assert_works(explored, body, **options):
    assert explored(body, **options).verdict == "ok"
    assert explored(body, "self.name", **options).failure.replay().verdict == "violated"


DEADLINES = [
    "end = self.env.now + delay\nyield self.env.timeout(max(0, end - self.env.now))",
    "end = self.now + delay\nyield self.receive(timeout=end - self.now)",
    "end = uniform(1, 2) + self.now\nwhile end > self.now: yield self.receive()",
    "heard = self.now\nwhile uniform(1, 2) > self.now - heard: yield self.sleep(1)",
]


@pytest.mark.parametrize(("body", "style"), list(zip(DEADLINES, STYLES, strict=True)), ids=STYLES)
def test_a_deadline_becomes_one_timeout_or_a_timer(explored, body, style):
    create, wait, set_timer = advised(explored, body, style=style)
    loop = f"while not deadline.processed:\n    event = self.receive()\n    {wait}"

    assert_works(explored, f"{create}\n{loop}", style=style.removeprefix("async "))
    assert_works(explored, f"{set_timer}('end', delay)\nyield self.receive(int)", style=style)


@pytest.mark.parametrize(
    "delay",
    [
        "random.Random().uniform(low, high)",
        "np.random.default_rng().uniform(low, high)",
        "np.random.exponential(1)",
        "min(0.5, uniform(low, 0.8))",
        "random.choice(items)",
    ],
)
def test_a_random_delay_becomes_a_uniform_one(explored, delay):
    uniform, _ = advised(explored, f"yield self.env.timeout({delay})")

    assert_works(explored, f"yield self.env.timeout({uniform})")


LOOP = "for turn, item in enumerate({}):\n    if turn: break\n    yield self.receive()"


@pytest.mark.filterwarnings("ignore:Pickle, copy, and deepcopy support")
@pytest.mark.parametrize(
    "iterator",
    ["itertools.cycle(items)", "itertools.chain(items, items)", "itertools.repeat(0, 2)",
     "itertools.islice(itertools.count(), 2)", "itertools.product(items, items)",
     "itertools.combinations('abc', 2)", "itertools.pairwise('abc')"],
)  # fmt: skip
def test_an_iterator_that_cannot_be_copied_becomes_a_list(explored, iterator):
    with pytest.raises(InputError, match=iterator.partition("(")[0]):
        explored(LOOP.format(iterator))
    item, *wrappers = advised(explored, LOOP.format(iterator))

    assert_works(explored, f"{LOOP.format('itertools.count()')}\n    item = {item}")
    assert wrappers == ([] if "cycle" in iterator else ["list()"])
    if wrappers:
        assert_works(explored, LOOP.format(f"list({iterator})"))
