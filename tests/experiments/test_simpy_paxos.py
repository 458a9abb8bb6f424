"""Multi-Paxos written with `Node.env` works with each tool."""

from pathlib import Path

import pytest
from pages import DOCS, blocks
from sizes import sized

from experiments import simpy_paxos
from paxos_des import Scenario, simulate
from paxos_des.search import explore, fuzz
from paxos_des.search.fuzzing.strategies.coverage_guided import CoverageGuided
from paxos_des.testing import assert_fixed
from paxos_des.testing.examples import example_of

PROTOCOL = {"leader": simpy_paxos.Leader, "acceptor": simpy_paxos.Acceptor}
BUGS = {
    "stale_replies": ("(reply.ballot, reply.slot) == (message.ballot, message.slot)", "True"),
    "volatile_votes": ('self.storage.map("votes")', "{}"),
    "minority": ("len(replies) > ", "len(replies) >= "),
}
WITHOUT_REPORTS = ("self.emit(", "id(")
TAKEN = "request = yield next_request\n"
EARLY_REPLY = (TAKEN, f"{TAKEN}{' ' * 16}if request.operation[0] == 'put': self.reply(request)\n")


def with_bug(name, folder):
    return edited(folder / f"{name}.py", BUGS[name])


def edited(file, *edits):
    source = Path(simpy_paxos.__file__).read_text(encoding="utf-8")
    for old, new in edits:
        assert old in source
        source = source.replace(old, new)
    file.write_text(source, encoding="utf-8")
    return f"leader={file}:Leader,acceptor={file}:Acceptor"


def test_the_example_passes_the_default_search():
    assert fuzz(protocol=PROTOCOL, seeds=range(sized(ci=10, full=1_000)), jobs=1).verdict == "ok"


@pytest.mark.quality
@pytest.mark.parametrize("bug", BUGS)
def test_the_default_search_finds_a_planted_bug_that_replays(bug, tmp_path):
    protocol = with_bug(bug, tmp_path)

    report = fuzz(protocol=protocol, seeds=200, checks=["agreement"], max_failures=1, shrink=False)

    assert report.bugs[0].failure.replay().first_violation.check == "agreement"


@pytest.mark.usefixtures("few_similar_runs")
def test_a_forgotten_promise_breaks_a_rule_and_its_fix_is_confirmed(tmp_path):
    protocol = edited(
        file := tmp_path / "forgets.py",
        ('self.storage.get("promised"', 'vars(self).get("promised"'),
        ('self.storage["promised"]', "self.promised"),
    )
    failure = fuzz(protocol=protocol, seeds=200, max_failures=1, shrink=False).bugs[0].failure
    failure.save(saved := tmp_path / "failure.json")

    assert failure.check == "promises"
    edited(file)
    assert_fixed(saved)
    edited(file, WITHOUT_REPORTS)
    with pytest.raises(AssertionError, match="no node emitted PromiseMade"):
        assert_fixed(saved)


def test_a_search_finds_a_write_that_is_acknowledged_too_early(tmp_path):
    protocol = edited(tmp_path / "early.py", EARLY_REPLY)

    report = fuzz(protocol=protocol, seeds=200, max_failures=1, shrink=False)

    assert report.bugs[0].failure.check in ("linearizability", "lost-write")


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_write_lost_to_faults_at_steps_is_lost_again_by_its_schedule(tmp_path):
    protocol = edited(tmp_path / "early.py", EARLY_REPLY)
    search = CoverageGuided(Scenario.named("own").replace(protocol=protocol), ("lost-write",))

    attempts = (search.attempt_kind("slow faults", seed) for seed in range(100))
    found = next(attempt for attempt in attempts if attempt.violation)

    assert simulate(found.scenario, schedule=found.schedule()).lost_write == found.violation.message


def test_reports_do_not_change_the_search_for_a_disagreement(tmp_path):
    outcomes = []
    for name, edits in (("reports", []), ("silent", [WITHOUT_REPORTS])):
        protocol = edited(tmp_path / f"{name}.py", BUGS["minority"], *edits)
        scenario = Scenario.named("own").replace(protocol=protocol, requests=6)
        disagreeing = set()
        for seed in range(sized(ci=6, full=100)):
            example = example_of(scenario, seed)
            run = simulate(
                example.scenario,
                seed=example.seed,
                schedule=example.overrides,
                checks=["agreement"],
            )
            if run.verdict == "violated":
                disagreeing.add(seed)
        outcomes.append(disagreeing)

    assert outcomes[0] >= outcomes[1] > set()


def test_the_example_works_with_the_adversarial_pump():
    assert simulate(Scenario(protocol=PROTOCOL, pump="adversarial", requests=2)).verdict == "ok"


@pytest.mark.quality
def test_the_synod_of_the_guide_is_explored_with_a_crash(tmp_path):
    (synod,) = [code for code in blocks("python", DOCS["simpy.md"]) if "class Proposer" in code]
    (tmp_path / "synod.py").write_text(synod)
    edited(tmp_path / "multi.py")
    protocol = f"acceptor={tmp_path}/multi.py:Acceptor,proposer={tmp_path}/synod.py:Proposer"

    found = explore("own", protocol=protocol, nodes={"acceptor": 3, "proposer": 2}, crashes=1)

    assert (found.verdict, found.states) == ("ok", 208_440)


def test_explore_checks_one_request():
    with pytest.warns(UserWarning, match="no two values competed for a slot; try --set requests=2"):
        found = explore(
            Scenario(protocol=PROTOCOL, nodes={"leader": 2, "acceptor": 1}, requests=1), timeouts=2
        )

    assert found.reason.endswith("learned-chosen, ballots, promises, proposals")
