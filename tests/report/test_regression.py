"""The regression test of a failure fails while the bug is there, and passes when it is fixed."""

from dataclasses import replace
from pathlib import Path

import pytest
from failures import DUEL, duel_failure

from paxos_des.cli.files import regression_test
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.scenario.protocols import registered
from paxos_des.search.failures import Failure

BUG = Failure.load(saved_schedule("accept-below-promise"))
FIXED = replace(BUG, scenario=BUG.scenario.replace(protocol="multi-paxos"))


def run_test(failure: Failure, path: Path) -> None:
    """Save a failure, and run its regression test."""
    failure.save(path)
    module = {"__file__": str(path.with_name("test_it.py"))}
    exec(compile(regression_test(failure, path.name), "test_it.py", "exec"), module)  # noqa: S102 - ours
    (test,) = [found for key, found in module.items() if key.startswith("test_")]
    test()  # type: ignore[operator] # it is a function


def test_it_fails_while_the_check_is_violated_and_describes_the_failure(tmp_path: Path) -> None:
    with pytest.raises(AssertionError) as failed:
        run_test(duel_failure(), tmp_path / "agreement-1.json")

    said = str(failed.value)
    assert "lose the Prepare of ballot (1, 1), slot 0 from leader-1 to acceptor-1" in said
    assert "paxos-des replay" in said


def test_it_passes_when_the_check_is_no_longer_violated(tmp_path: Path) -> None:
    run_test(FIXED, tmp_path / "wéird 'name\".json")


def test_it_passes_if_only_the_bug_sent_messages_that_the_schedule_names(tmp_path: Path) -> None:
    fixed = replace(duel_failure(), scenario=DUEL.replace(protocol="multi-paxos"))
    assert len(fixed.replay().unused_overrides) == 16

    run_test(fixed, tmp_path / "agreement.json")


def test_it_imports_the_module_that_registers_the_protocol() -> None:
    mine = MULTI_PAXOS.replace("mine", acceptor=lambda _, settings: Acceptor(settings.leaders))
    with registered(mine):
        source = regression_test(replace(FIXED, scenario=DUEL.replace(protocol="mine")), "it.json")

    assert f"\nimport {__name__}  # noqa: F401" in source
    compile(source, "test_it.py", "exec")


def test_it_is_valid_python_for_any_scenario_name() -> None:
    for name in ('"""', "a\\", "{needs}", "é", "x" * 200):
        failure = replace(duel_failure(), scenario=DUEL.replace(name=name))
        compile(regression_test(failure, f"{name}.json"), name, "exec")
