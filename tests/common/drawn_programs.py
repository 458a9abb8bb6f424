"""Generates the source of small protocols whose runs depend on ties between their processes."""

from random import Random
from textwrap import indent

HEADER = """
import random
from dataclasses import dataclass

import numpy as np
import simpy

from paxos_des import Node


@dataclass
class Note:
    step: int


class Member(Node):
    def begin(self):
        self.steps = 0

    def note(self, place):
        self.steps += 1
        self.emit((place, self.steps))
        self.learned(self.steps, place)
"""
DELAYS = "0", "0.1", "0.1", "0.2", "0.3", "0.1 + 0.2", "1 / 30", "1 / 3", "1", "1e-7"
ACTIONS = (
    "self.send(self.peers, Note(self.steps))",
    "self.storage['steps'] = self.steps",
    "self.emit(random.random())",
    "self.emit(np.random.rand())",
    "self.emit(self.random.random())",
    "self.interrupt_process('second')",
    "self.set_timer('tick', {delay})",
)
PLAIN_WAITS = (
    "yield self.sleep({delay})",
    "yield self.sleep({delay})",
    "yield self.sleep({delay}, 1)",
    "yield self.receive(Note, timeout={delay})",
)
SIMPY_WAITS = (
    "yield self.env.timeout({delay})",
    "yield self.env.timeout({delay})",
    "yield self.receive(Note) | self.env.timeout({delay})",
    "yield self.env.timeout({delay}) & self.sleep(0.3)",
    "self.env.timeout({delay}).callbacks.append(lambda _: self.note('callback'))",
)
STYLES = (
    ("self.start_process(self.{name}())", PLAIN_WAITS),
    ("self.start_process(self.{name}())", PLAIN_WAITS + SIMPY_WAITS),
    ("self.env.process(self.{name}())", PLAIN_WAITS + SIMPY_WAITS),
)


def drawn_program(seed):
    """Return a module with the class `Member`. Its nodes disagree if they act in another order."""
    random = Random(seed)  # noqa: S311
    start, waits = STYLES[seed % len(STYLES)]
    main = random.choice(["first", "run"])
    starts = [start.format(name=name) for name in (main, "second", "third")]
    methods = {
        "on_timer(self, timer)": ["self.note('timer')"],
        **{f"{name}(self)": _process(name, waits, random) for name in (main, "second", "third")},
    }
    if main == "run" and random.randrange(2):
        methods["run(self)"][:0] = ["self.begin()", *starts[1:]]
    else:
        methods["on_start(self)"] = ["self.begin()", *starts]
        if random.randrange(2):
            methods["on_message(self, sender, message)"] = ["self.note('message')"]
    texts = [
        f"\ndef {head}:\n" + indent("\n".join(body) + "\n", "    ")
        for head, body in methods.items()
    ]
    return HEADER + indent("".join(texts), "    ")


def _process(name, waits, random):
    steps = ["yield self.sleep(0.1)"]
    for number in range(3):
        steps.append(random.choice(waits).format(delay=random.choice(DELAYS)))
        steps.append(random.choice(ACTIONS).format(delay=random.choice(DELAYS)))
        steps.append(f"self.note('{name} {number}')")
    return [
        "for _ in range(3):",
        "    try:",
        *(f"        {step}" for step in steps),
        "    except simpy.Interrupt:",
        "        self.note('interrupt')",
    ]
