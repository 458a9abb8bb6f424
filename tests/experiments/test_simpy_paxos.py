"""Multi-Paxos written with `Node.env` works with each tool."""

from pathlib import Path

import pytest
from sizes import sized

from experiments import simpy_paxos
from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.search import explore, fuzz

PROTOCOL = {"leader": simpy_paxos.Leader, "acceptor": simpy_paxos.Acceptor}
BUGS = {
    "stale_replies": ("(reply.ballot, reply.slot) == (message.ballot, message.slot)", "True"),
    "volatile_votes": ('self.storage.map("votes")', "{}"),
    "minority": ("len(replies) > ", "len(replies) >= "),
}


def with_bug(name, folder):
    file = folder / f"{name}.py"
    source = Path(simpy_paxos.__file__).read_text(encoding="utf-8")
    file.write_text(source.replace(*BUGS[name]), encoding="utf-8")
    return f"leader={file}:Leader,acceptor={file}:Acceptor"


def test_the_example_passes_the_default_search():
    assert fuzz(protocol=PROTOCOL, seeds=range(sized(ci=10, full=1_000)), jobs=1).verdict == "ok"


@pytest.mark.parametrize("bug", BUGS)
def test_the_default_search_finds_a_planted_bug_that_replays(bug, tmp_path):
    protocol = with_bug(bug, tmp_path)

    report = fuzz(protocol=protocol, seeds=range(200), jobs=1, max_failures=1, shrink=False)

    assert report.bugs[0].failure.replay().first_violation.check == "agreement"


def test_the_example_works_with_the_adversarial_pump():
    assert simulate(Scenario(protocol=PROTOCOL, pump="adversarial", requests=2)).verdict == "ok"


def test_explore_says_that_it_does_not_support_the_environment():
    with pytest.raises(InputError, match=r"it uses self\.env"):
        explore(Scenario(protocol=PROTOCOL, requests=1))
