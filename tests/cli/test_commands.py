"""The command line: what `run` and `check` print, and the codes that commands exit with."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest
from shell import assert_refuses, in_process

from paxos_des import Node, Scenario, __version__, simulate
from paxos_des.__main__ import main as start
from paxos_des.paxos import schedule_path
from paxos_des.paxos.acceptor import Acceptor
from paxos_des.paxos.multi_paxos import MULTI_PAXOS
from paxos_des.paxos.types import NULL_BALLOT, Ballot, Slot
from paxos_des.scenario.protocols import registered
from paxos_des.search.failures import Failure

KEYS = {
    "scenario", "seed", "digest", "verdict", "verdicts", "violations", "chosen",
    "leader_histories", "messages", "events", "simulated_us", "reply_us", "wall_s", "version",
}  # fmt: skip


class Unbound(Acceptor):
    """An acceptor that ignores its promise."""

    def _promised_ballot(self, slot: Slot) -> Ballot:
        assert slot >= 0
        return NULL_BALLOT


def test_run_prints_one_json_document() -> None:
    code, printed, _ = in_process("run", "duel", "--seed", "7", "--json")

    document = json.loads(printed)
    assert code == 0
    assert set(document) >= KEYS
    assert (document["scenario"], document["version"]) == ("duel", __version__)
    assert set(document["reply_us"]) == {"p50", "p99", "max"}
    assert set(document["leader_histories"]["leader-0"]) == {"length", "hash"}


def test_run_says_why_a_scenario_with_one_slot_leaves_requests_unanswered() -> None:
    reason = "does not wait for responses"

    assert re.search(f"unanswered +2 requests; .*{reason}", in_process("run", "duel")[1])
    assert reason not in in_process("run", "duel", "--set", "drop=1")[1]


def test_a_violation_exits_with_1_and_shows_what_proves_it(tmp_path: Path) -> None:
    trace = tmp_path / "bad.jsonl"
    unbound = MULTI_PAXOS.replace("unbound", acceptor=lambda _, to: Unbound(to.leaders))
    with registered(unbound):
        code, printed, _ = in_process(
            "run", "duel", "--set", "protocol=unbound", "--trace", str(trace)
        )

    assert code == 1
    assert "is violated at" in printed
    assert "\ninspect " in printed
    # The trace is judged without the protocol that made it.
    code, printed, _ = in_process("check", str(trace), "--json")
    assert (code, json.loads(printed)["verdict"]) == (1, "violated")


def test_the_command_that_a_violation_prints_saves_the_same_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    changes = ("--protocol", "accept-below-promise", "--set", "delay=uniform 1ms 9ms")
    code, printed, _ = in_process("run", "duel", "--seed", "3", *changes)
    (command,) = re.findall(r"^  paxos-des (fuzz .*)$", printed, re.MULTILINE)

    assert code == 1
    assert in_process(*shlex.split(command))[0] == 1
    (file,) = Path("found").glob("promises-*.json")
    assert Failure.load(file).found["seed"] == 3


def test_a_run_in_which_nothing_is_chosen_is_unknown_and_exits_with_3() -> None:
    command = "run", "2009", "--set", "failed_acceptors=3", "--set", "requests=3"
    code, printed, _ = in_process(*command, "--json")

    assert "something-chosen: no request is answered" in in_process(*command)[1]
    document = json.loads(printed)
    assert (code, document["verdict"]) == (3, "unknown")
    assert document["verdicts"]["something-chosen"] == "unknown"


def test_a_saved_trace_is_judged_like_its_run(tmp_path: Path) -> None:
    trace = str(tmp_path / "run.jsonl")
    ran = json.loads(in_process("run", "duel", "--seed", "3", "--trace", trace, "--json")[1])
    code, printed, _ = in_process("check", trace, "--json")

    judged = json.loads(printed)
    assert code == 0
    for key in ("scenario", "seed", "digest", "verdict", "verdicts", "chosen"):
        assert judged[key] == ran[key], key
    # A run that is refused leaves the old trace alone.
    before = Path(trace).read_bytes()
    assert in_process("run", "duel", "--set", "drop=7", "--trace", trace)[0] == 2
    assert [(one.name, one.read_bytes()) for one in tmp_path.iterdir()] == [("run.jsonl", before)]


def test_scenarios_and_the_version_are_listed() -> None:
    lines = in_process("scenarios")[1].splitlines()

    assert [line.split()[0] for line in lines] == list(Scenario.names())
    assert list(json.loads(in_process("scenarios", "--json")[1])) == list(Scenario.names())
    assert in_process("--version") == (0, f"paxos-des {__version__}\n", "")


def test_an_interrupt_exits_with_130_and_leaves_no_partial_trace(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupted(*_: object, **__: object) -> None:
        assert list(tmp_path.iterdir())
        raise KeyboardInterrupt

    monkeypatch.setattr("os.fsync", interrupted)

    code, _, complaint = in_process("run", "duel", "--trace", str(tmp_path / "long.jsonl"))

    assert (code, complaint) == (130, "paxos-des: interrupted\n")
    assert list(tmp_path.iterdir()) == []


def test_closed_outputs_cause_no_traceback() -> None:
    for command, code in (
        ("run duel --json | head -c 1", 0), ("run nope >&- 2>&-", 2),
        ("run nope 2>/dev/full", 2),
    ):  # fmt: skip
        done = subprocess.run(  # noqa: S602 - the shell closes them
            f"{sys.executable} -m paxos_des {command}",
            shell=True, capture_output=True, text=True, check=False,
        )  # fmt: skip
        assert (done.returncode, done.stderr) == (code, ""), command


def test_an_interrupt_during_the_first_imports_exits_with_130(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    class Interrupted(ModuleType):
        def __getattr__(self, name: str) -> object:
            raise KeyboardInterrupt

    monkeypatch.setitem(sys.modules, "paxos_des.cli.main", Interrupted("main"))

    assert start() == 130
    assert capsys.readouterr().err == "paxos-des: interrupted\n"


def test_what_a_plugin_prints_is_not_part_of_the_json_document(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "printing_plugin.py").write_text('print("hello")\n')
    monkeypatch.syspath_prepend(tmp_path)

    _, printed, complaint = in_process("run", "duel", "--json", "--plugin", "printing_plugin")

    assert json.loads(printed)["scenario"] == "duel"
    assert complaint == "hello\n"


def test_a_misspelt_mutant_is_corrected_wherever_one_is_expected() -> None:
    for command in ("run", "replay", "show", "shrink"):
        said = in_process(command, "accept-below-promis")
        assert_refuses("did you mean 'accept-below-promise'?", said)


def test_an_option_before_the_command_is_refused_with_its_right_place() -> None:
    assert_refuses("'--json' before the command: put options after it", in_process("--json", "run"))


def test_a_run_of_one_slot_ends_when_it_is_learned() -> None:
    assert "when every slot was learned" in in_process("run", "duel", "--seed", "7")[1]


def test_show_aligns_long_times_and_names_the_faults_of_a_nemesis(tmp_path):
    trace = str(tmp_path / "run.jsonl")
    faults = 'faults=[{at="123456us", request="client-0"}]'
    keys = "requests=0", faults, 'nemesis={kinds=["pause"], until="200ms"}', "horizon=1s"
    in_process("run", *(word for key in keys for word in ("--set", key)), "--trace", trace)

    lines = in_process("show", trace)[1].splitlines()

    assert any("bounded faults: pause" in line for line in lines)
    assert any(line.startswith(" 123.456 ms ") and line[12] != " " for line in lines)


@pytest.mark.parametrize("check", ["pumps-run", "one-slot-each"])
def test_check_applies_further_checks_or_says_that_it_lacks_them(tmp_path, check):
    bug = "crashes-on-late-answer" if check == "pumps-run" else "retries-in-a-new-slot"
    failure = Failure.load(schedule_path(f"paxos-2009-{bug}"))
    run = simulate(failure.scenario, schedule=failure.schedule, checks=[check, "agreement"])
    run.trace.save(trace := tmp_path / "run.jsonl")

    code, printed, _ = in_process("check", str(trace), "--json")
    assert (code, json.loads(printed)["verdicts"][check]) == (1, "violated")

    trace.write_text(trace.read_text().replace(f"paxos-2009-{bug}", "not-registered"))
    code, printed, _ = in_process("check", str(trace))
    assert code == 3
    assert f"Only the code of not-registered can check {check}." in printed


class FailsAtOnce(Node):
    def on_start(self):
        raise ValueError

    def on_request(self, request):
        self.reply(request)


def test_run_says_that_it_uses_some_faults_and_goes_on_after_a_violation_at_its_start():
    printed = in_process("run", "--protocol", f"{__file__}:FailsAtOnce", "--set", "requests=1")[1]

    assert "despite a violation at 0 µs" in printed
    assert "some of crash, pause, partition; no more than" in printed


def test_run_gives_no_reason_for_a_check_that_was_not_selected():
    printed = in_process("run", "crashes", "--set", "requests=1", "--check", "agreement")[1]

    assert "liveness:" not in printed
    assert "no-exceptions" not in printed


def test_show_warns_of_a_format_that_it_does_not_print(tmp_path):
    said = in_process("show", "accept-below-promise", "--mermaid", "--svg", str(tmp_path / "a.svg"))

    assert "--mermaid has no effect" in said[2]


class StoresNothing(Node):
    def on_request(self, request):
        self.send(self.peers, request)
        self.reply(request)

    def on_message(self, sender, message):
        pass


def test_a_run_of_a_strategy_warns_only_of_keys_that_the_user_has_set():
    protocol = f"{__file__}:StoresNothing"
    options = "--seed", "20", "--strategy", "coverage-guided", "--set", "pump_wait=3ms"

    said = in_process("run", "--protocol", protocol, *options)[2]

    assert said.count("has no effect") == said.count("pump_wait has no effect") == 1
