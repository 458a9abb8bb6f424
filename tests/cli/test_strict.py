"""`fuzz --strict` fails a build on serious advice."""

import json

import pytest
from shell import in_process

from paxos_des import Node
from paxos_des.paxos import Leader

pytestmark = pytest.mark.usefixtures("no_fresh_process")


class Echo(Node):
    def on_request(self, request):
        self.reply(request)

    def unused_helper(self):
        return self.name


class DeadHandler(Echo):
    def on_timer(self, timer):
        pass


def settles(nodes):
    assert nodes


class Settles(Echo):
    eventually = (settles,)


class Misspelt(Leader):
    def on_learned(self, learned):
        raise AssertionError(learned)


def search(protocol, *options):
    return in_process(
        "fuzz", "--protocol", f"{__name__}:{protocol.__name__}", "--seeds", "10", "--jobs", "1",
        "--set", "requests=2", "--set", "clients=1", *options,
    )  # fmt: skip


@pytest.mark.parametrize(
    ("protocol", "options", "expected", "reason"),
    [
        (Echo, [], 0, ""),
        (Settles, [], 0, ""),
        (Settles, ["own", "--check", "something-chosen"], 0, ""),
        (DeadHandler, [], 3, "DeadHandler.on_timer"),
        (Settles, ["own"], 0, ""),
        (Misspelt, ["duel"], 3, "Misspelt.on_learned"),
    ],
)
def test_only_strict_mode_fails_on_advisory_findings(protocol, options, expected, reason):
    code, printed, _ = search(protocol, *options, "--strict")

    assert code == expected
    assert reason in printed
    assert ("With --strict" in printed) == bool(expected)
    assert search(protocol, *options)[0] == 0


@pytest.mark.parametrize("options", [[], ["--strict"]])
def test_a_condition_without_a_deadline_fails_in_either_mode(options):
    code, printed, _ = search(Settles, "own", "--strategy", "random-delays", *options)

    assert (code, "settles" in printed) == (3, True)


def test_json_contains_both_verdicts():
    code, printed, _ = search(DeadHandler, "--strict", "--json", "--seeds", "1")

    document = json.loads(printed)
    assert (code, document["verdict"], document["strict"]["verdict"]) == (3, "ok", "unknown")
