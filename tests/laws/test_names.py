"""Each command and function gives the same result for each way to name its input."""

import json
import random
import shutil
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from shell import assert_refuses, in_process

from paxos_des import ChoiceSource, InputError, Scenario, Simulation, Trace, simulate
from paxos_des.paxos import MUTANTS, saved_schedule
from paxos_des.search import Failure, explore, fuzz, replay, replay_failure, shrink
from paxos_des.search.failures.tokens import token_of
from paxos_des.testing import ClusterMachine, LiveCluster, assert_fixed, runs, scenarios

BUG = "accept-below-promise"
pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("duel.toml").write_text('from = "duel"')
    Path("bug.toml").write_text(f'from = "duel"\nname = "duel"\nprotocol = "{BUG}"')
    Path("one").mkdir()
    shutil.copy(saved_schedule(BUG), "one/bug.json")


def document(*words):
    return json.loads(in_process(*words, "--json")[1])


def drawn(strategy, count=1):
    found = []

    @settings(max_examples=count, derandomize=True, database=None, suppress_health_check=())
    @given(strategy)
    def collect(one):
        found.append(one)

    collect()
    return found


def swept(scenario):
    from paxos_des.sweep import sweep  # noqa: PLC0415 - pandas takes a second

    return list(sweep({"drop": [0.1]}, scenario, replications=1, deadline="1ms", jobs=1)["verdict"])


def simulated(scenario):
    with Simulation(scenario, ChoiceSource(0), Trace("nothing")) as simulation:
        return simulation.scenario


def complaint(failure):
    with pytest.raises(AssertionError) as caught:
        assert_fixed(failure)
    return str(caught.value).splitlines()[0]


def results(use, ways):
    """Return the results of a function, or of a command whose last word is a key of its JSON."""
    if callable(use):
        return [use(way) for way in ways]
    command, *options, key = use.split()
    found = [document(command, way, *options)[key] for way in ways if isinstance(way, str)]
    return list(map(without_command, found)) if key == "text" else found


def without_command(summary):
    """The last line says how to open a step, by the name that was used."""
    return summary.partition("\ninspect ")[0].splitlines()


@pytest.mark.sampled(every=5)
@pytest.mark.parametrize(
    "use",
    [
        Scenario.named,
        simulated,
        lambda it: simulate(it).digest,
        lambda it: replay(it, (), "promises").digest,
        lambda it: str(Failure.of(it, (), "promises")),
        lambda it: fuzz(it, 1, shrink=False).scenario,
        lambda it: LiveCluster(it).scenario,
        lambda it: type("Machine", (ClusterMachine,), {"scenario": it}).scenario,
        "run digest",
        "replay --seed 3 digest",
        "show --seed 3 text",
        "fuzz --seeds 1 --no-shrink --jobs 1 verdict",
        swept,
        lambda it: explore(it, requests=1).states,
        lambda it: drawn(runs(it, may_violate="all"))[0].scenario.protocol,
        lambda it: drawn(runs(st.just(it), may_violate="all"))[0].scenario.protocol,
        "explore --set requests=1 states",
        "sweep --vary drop=0.1 --quick --deadline 1ms --jobs 1 --out swept violated",
    ],
)
def test_each_name_of_a_scenario_gives_the_same(use):
    for ways in (
        ("duel", "duel.toml", Path("duel.toml"), Scenario.named("duel")),
        (BUG, "bug.toml", MUTANTS[BUG], MUTANTS[BUG].scenario),
    ):
        shutil.rmtree("swept", ignore_errors=True)
        first, *others = results(use, ways)
        assert others == [first] * len(others)


@pytest.mark.sampled(every=7)
@pytest.mark.parametrize(
    "use",
    [
        lambda it: replay_failure(it).reason,
        lambda it: shrink(it, runs_max=0).failure.digest,
        complaint,
        "replay verdict",
        "show why",
        "show --html page.html --svg steps.svg html",
        "shrink --out small.json signature",
    ],
)
@pytest.mark.usefixtures("few_watched_steps")
def test_each_name_of_a_failure_gives_the_same(use):
    failure = Failure.load("one/bug.json")
    files = "one/bug.json", Path("one/bug.json"), "one"

    first, *others = results(
        use, (failure, *files, BUG, MUTANTS[BUG], token_of(failure), failure.replay())
    )

    assert others == [first] * len(others)


@pytest.mark.parametrize("seed", range(3))
def test_a_seed_names_the_same_run_everywhere(seed):
    words = "duel", "--protocol", BUG, "--set", "drop=0.2", "--seed", str(seed)
    run = simulate(MUTANTS[BUG].scenario.replace(drop=0.2), seed=seed)

    assert document("replay", *words)["digest"] == run.digest
    assert without_command(document("show", *words)["text"]) == without_command(run.explain())
    assert not run.violations or replay_failure(run).failure.message == run.first_violation.message


def history(*ends):
    events = [(kind, *rest) for end, *rest in ends for kind in ("invoke", end)]
    return "".join(f"{{:process 0 :type :{a} :f :{b} :value {c}}}\n" for a, b, c in events)


HISTORIES = {
    2: "{:process",
    1: history(("ok", "write", 1), ("ok", "read", 2)),
    3: history(("info", "write", 1)),
    0: history(("ok", "write", 1)),
}
"""By exit code, the worst first."""


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("worst", [2, 0, 1, 3])
def test_of_several_files_the_worst_counts(worst):
    codes = list(HISTORIES)[worst:]
    names = [f"one/{code}.edn" for code in codes]
    for name, code in zip(names, codes, strict=True):
        Path(name).write_text(HISTORIES[code])
    random.Random(worst).shuffle(names)  # noqa: S311

    code, printed, _ = in_process("check", "one")

    assert code == in_process("check", *names)[0] == codes[0]
    assert [line.split(":")[0] for line in printed.splitlines()[:-2]] == sorted(names)


@pytest.mark.unbudgeted("main use")
@pytest.mark.usefixtures("few_similar_runs", "few_watched_steps")
def test_a_folder_of_fuzz_stands_for_its_failures():
    report = in_process("fuzz", BUG, "--seeds", "2", "--jobs", "1", "--out", "found", "--json")[1]
    in_process("shrink", "ignores-accepted-values", "--out", "found/second.json")
    alone = [document("replay", str(one)) for one in sorted(Path("found").glob("*.json"))]
    assert len(alone) > 1
    assert document("replay", "found/*.json")["results"] == alone

    Path("found/report.json").write_text(report)
    assert document("replay", "found")["results"] == alone
    assert in_process("replay", "found", "--protocol", "multi-paxos")[0] == 0
    assert_refuses("expected one failure", in_process("show", "found"))
    assert_refuses("--compare: expected one", in_process("replay", "found", "--compare"))

    Path("found/cut.json").write_text('{\n"form')
    assert in_process("replay", "found", "--protocol", "multi-paxos")[0] == 2


def test_a_folder_does_not_hide_a_preset():
    Path("duel").mkdir()

    assert document("run", "duel")["digest"] == simulate("duel").digest
    assert [one["verdict"] for one in document("run", ".")["results"]] == ["violated", "ok"]


def with_own_code(folder, base):
    """Save the failure in a folder, with an acceptor of its own beside it."""
    Path(folder).mkdir(parents=True)
    code = f"from paxos_des.paxos import *\nopen('imported', 'w').close()\nclass Own({base}): pass"
    Path(folder, "twin.py").write_text(code)
    text = Path("one/bug.json").read_text().replace(f'"{BUG}"', '"twin.py:Own"')
    Path(folder, "bug.json").write_text(text)


def test_each_file_is_judged_with_its_own_code_and_only_with_trust():
    with_own_code("theirs/a", "Acceptor")
    with_own_code("theirs/b", f"MUTANTS[{BUG!r}].replacement")

    assert document("replay", "theirs")["refused"] == 2
    for call in (assert_fixed, replay_failure, shrink):
        with pytest.raises(InputError, match="--trust"):
            call("theirs/a")
    assert_refuses("got a failure", in_process("replay", "theirs/a/bug.json", "--seed", "0"))
    assert not Path("imported").exists()

    found = document("replay", "theirs", "--trust")["results"]
    assert [one["verdict"] for one in found] == ["ok", "violated"]


def test_a_token_is_no_file_beside_the_test(monkeypatch):
    failure, trusted = Failure.load("one/bug.json"), []
    monkeypatch.chdir(Path(__file__).parent)
    monkeypatch.setattr(
        "paxos_des.testing.failures.current_failure",
        lambda *_, trust: trusted.append(trust) or failure,
    )

    complaint(token_of(failure))

    assert trusted == [False]


def test_a_count_of_seeds_starts_at_zero():
    assert document("fuzz", "duel", "--seeds", "3", "--jobs", "1")["seeds"] == [0, 3]
    assert fuzz("duel", 3).seeds == range(3)


def test_draws_that_do_not_fit_are_skipped():
    strategy = scenarios(acceptors=st.integers(1, 4), failed_acceptors=st.integers(3, 7))

    found = {(one.acceptors, one.failed_acceptors) for one in drawn(strategy, 40)}

    assert found == {(3, 3), (4, 3), (4, 4)}


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("wrap", [runs, lambda it: it])
@pytest.mark.parametrize(
    ("failed", "says"),
    [
        (st.just(4), "no draw of failed_acceptors fits: .* expected 0 to 3"),
        (st.integers(4, 9), "no draw of failed_acceptors fits: .* expected 0 to 3"),
        (st.sampled_from([0, "one"]), "got 'one'"),
    ],
)
def test_a_strategy_that_never_fits_or_is_wrong_says_why(wrap, failed, says):
    with pytest.raises(InputError, match=says):
        drawn(wrap(scenarios(acceptors=3, failed_acceptors=failed)), 20)
