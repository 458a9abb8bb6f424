"""Short scenarios of several protocols for the command line. Many of their runs are unknown."""

import json
import re
from random import Random

import pytest
from converging import Gossip, TellsOnce
from shell import in_process
from sizes import sized

from experiments.raft.raft import Raft
from paxos_des import Scenario
from paxos_des.errors import ScenarioError
from paxos_des.search.failures.shell_commands import scenario_words

PROTOCOLS = (*["multi-paxos"] * 3, "accept-below-promise", "sends-no-nack", Raft, Gossip, TellsOnce)
STRATEGIES = ("random-delays", "pct", "coverage-guided")
CIRCUMSTANCES = (
    {"failure_probability": 0.7},
    {"drop": 0.4, "duplicate": 0.2},
    {"client_retries": "off", "request_timeout": "2ms"},
    {"nemesis": {"until": "300ms", "every": "50ms", "bounded": "yes"}},
    {"faults": [{"at": "3ms", "crash": "client-0", "duration": "20ms"}], "fsync": "1ms"},
    {"faults": [{"at": "2ms", "request": "client-0"}], "requests": 0},
    {"max_in_flight": 1, "think_min": "150ms", "think_max": "300ms"},
    {"delay": "uniform 10ms 80ms"},
    {"clients": 2},
)


def draws(ci=12):
    """Run a test with several seeds as `number`."""
    return pytest.mark.parametrize("number", range(sized(ci=ci, full=200)))


def draw_scenario(number):
    random = Random(number)  # noqa: S311 - no secret
    while True:
        keys = {
            "protocol": random.choice(PROTOCOLS),
            "requests": random.randint(1, 4),
            "horizon": random.choice(("5ms", "100ms", "400ms", "900ms")),
            "liveness_deadline": random.choice(("none", "300ms", "300ms", "600ms")),
        }
        for more in random.sample(CIRCUMSTANCES, 2):
            keys |= more
        try:
            return Scenario(**keys)
        except ScenarioError:
            continue


def text_and_json(command, scenario, *options):
    """Return both outputs of a command; the text with single spaces and plain numbers."""
    words = command, *scenario_words(scenario), *map(str, options)
    code, text, complaint = in_process(*words)
    assert code != 2, complaint
    same_code, printed, _ = in_process(*words, "--json")
    assert code == same_code
    return re.sub(r"(?<=\d),(?=\d{3})", "", " ".join(text.split())), json.loads(printed)
