"""`paxos-des fuzz`: what it prints, what it leaves in its folder, and how it ends."""

import json
import re
import shlex
import time
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from fuzzing import NAME, FakeStrategy, shrink_nothing, use
from shell import assert_refuses, in_process, interrupted_at_a_terminal

from paxos_des import Node
from paxos_des.paxos import Leader
from paxos_des.search.failures import Failure
from paxos_des.search.failures.tokens import failure_of
from paxos_des.search.fuzzing.fuzz import _Fuzzer
from paxos_des.search.fuzzing.worker import Worker
from paxos_des.search.shrinking.oracle import FailingSchedule, Oracle

BROKEN = ("fuzz", "duel", "--protocol", "accept-below-promise", "--strategy", "random-delays")
RIGHT = ("fuzz", "duel", "--strategy", "random-delays")
KEYS = {
    "scenario", "protocol", "strategy", "checks", "seeds", "verdict", "schedules", "ok", "violated",
    "unknown", "behaviours", "behaviours_once", "failures", "confidence", "before",
    "wall_s", "version",
}  # fmt: skip


def test_without_a_failure_it_says_how_much_that_proves() -> None:
    code, printed, complaint = in_process(*RIGHT, "--seeds", "0:20")

    assert (code, complaint) == (0, "")
    assert printed.startswith("scenario duel · multi-paxos · random-delays, seeds 0:20 · ok\n")
    assert "schedules    20: 20 ok, 0 violated, 0 unknown" in printed
    assert "a probability of at most 0.14 (95% confidence)" in printed


def test_it_says_in_how_many_schedules_requests_have_no_answer(tmp_path: Path) -> None:
    (tmp_path / "silent.py").write_text(
        "from paxos_des import Node\n"
        "class Silent(Node):\n"
        "    def on_request(self, request):\n"
        "        if request.number:\n"
        "            return\n"
        "        self.reply(request)\n",
        encoding="utf-8",
    )
    arguments = ("fuzz", "--protocol", f"{tmp_path}/silent.py:Silent", "--seeds", "0:3")
    says = "unanswered   requests in 3 schedules; to check that, add --set liveness_deadline=20s"

    assert says in in_process(*arguments)[1]
    code, printed, _ = in_process(*arguments, "--set", "liveness_deadline=5s")
    assert (code, says in printed) == (1, False)
    assert "liveness is violated" in printed


def test_it_says_why_schedules_have_no_verdict() -> None:
    code, printed, _ = in_process(*RIGHT, "--seeds", "3:6", "--set", "drop=1")

    assert code == 3
    assert "something-chosen in 3 schedules, first with seed 3: nothing is learned" in printed
    assert "probability" not in printed


def test_it_prints_one_json_document(tmp_path: Path) -> None:
    arguments = (*BROKEN, "--check", "promises", "--json")
    code, printed, complaint = in_process(*arguments, "--seeds", "0:20", "--out", str(tmp_path))

    document: dict[str, Any] = json.loads(printed)
    assert code == 1
    assert complaint.startswith("seed 0: promises is violated\n")
    assert set(document) >= KEYS
    assert document["schedules"] == document["ok"] + document["violated"] + document["unknown"]
    (failure,) = document["failures"][:1]
    assert (failure["check"], failure["first_seed"]) == ("promises", 0)
    assert failure["before"] > failure["after"]
    assert Failure.load(failure["file"]).check == "promises"
    # Without a folder, the failure is in the document.
    (failure, *_) = json.loads(in_process(*arguments, "--seeds", "0:1")[1])["failures"]
    assert (failure["file"], failure["failure"]["format"]) == (None, "paxos-des-failure")


def test_the_printed_command_shows_the_failure(tmp_path: Path) -> None:
    folder = tmp_path / "found here"
    code, printed, _ = in_process(
        *BROKEN, "--seeds", "0:200", "--check", "agreement", "--max-failures", "1",
        "--out", str(folder),
    )  # fmt: skip

    assert code == 1
    (again,) = re.findall(r"^inspect +(paxos-des show .*) --step \d+$", printed, re.MULTILINE)
    assert printed.count("\nunshrunk ") == 1
    program, *arguments = shlex.split(again)  # as a shell would
    assert program == "paxos-des"
    assert in_process(*arguments)[::2] == (0, "")
    assert list(folder.rglob("test_*.py"))


def test_it_says_each_violation_once_and_ends_with_the_next_step(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("paxos_des.search.fuzzing.worker.shrink", shrink_nothing)
    search = (*BROKEN[:4], "--check", "agreement", "--seeds", "3:7", "--max-failures", "1")

    _, printed, told = in_process(*search)
    _, saved, _ = in_process(*shlex.split(printed.splitlines()[-1])[2:], "--token")

    (file,) = Path("found").glob("*.json")
    failure = Failure.load(file)
    assert (told + printed).count("slot 0: leader-0 learned") == 1
    assert "px1-" not in printed
    assert re.findall(r"paxos-des show (.*) --step \d+", saved) == [str(file)]
    assert f"\nreplay     paxos-des replay {file}\n" in saved
    assert saved.count(file.stem) == 5  # with --step, --slot, --causes and --break-at, and alone
    assert "\nreport " in saved
    assert file.with_suffix(".html").exists()
    assert failure_of(*re.findall(r"px1-\S+", saved)).digest == failure.digest


def test_nothing_is_lost_if_it_is_interrupted_while_it_shrinks(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    calls, still_fails = count(), Oracle.still_fails

    def interrupted(*arguments: Any) -> FailingSchedule | None:  # noqa: ANN401 - those of the method
        if next(calls) == 30:
            raise KeyboardInterrupt
        return still_fails(*arguments)

    monkeypatch.setattr(Oracle, "still_fails", interrupted)
    arguments = (*BROKEN, "--seeds", "0:200", "--check", "agreement", "--out", str(tmp_path))
    code, printed, complaint = in_process(*arguments)

    assert code == 130
    assert printed.count("\nunshrunk ") == 1
    (command,) = re.findall(r"^inspect +paxos-des (.*)$", printed, re.MULTILINE)
    assert in_process(*shlex.split(command))[1].startswith("agreement is violated")
    told, found, smaller, end = complaint.splitlines()
    assert told == "seed 0: agreement is violated"
    assert smaller.startswith("seed 0: shrunk to ")
    assert end == "paxos-des: interrupted"
    for line in (found, smaller):
        failure = Failure.load(line.rpartition("(")[2].removesuffix(")"))
        assert failure.replay().first_violation is not None


def test_the_same_command_again_reports_at_once(tmp_path: Path) -> None:
    arguments = (*BROKEN, "--seeds", "0:30", "--check", "promises", "--out", str(tmp_path))
    first, second = (in_process(*arguments)[1] for _ in range(2))

    def without_time(printed: str) -> list[str]:
        return [line for line in printed.splitlines() if not line.startswith("took")]

    assert without_time(first) == without_time(second)
    assert "30 schedules were done before" in second


def test_it_exits_with_3_if_most_schedules_are_undecided(monkeypatch: pytest.MonkeyPatch) -> None:
    use(FakeStrategy(unknown=frozenset(range(9))), monkeypatch)
    search = ("fuzz", "duel", "--strategy", NAME, "--jobs", "1")  # a worker lacks the fake

    for seeds, code in (("0:17", 3), ("0:18", 0)):
        done = in_process(*search, "--seeds", seeds)
        assert done[0] == code, done


def test_bad_input_is_refused_in_one_line(tmp_path: Path) -> None:
    nine = (*RIGHT, "--seeds", "0:9")
    for says, arguments in (
        ("did you mean 'duel'", ("fuzz", "dual", "--seeds", "0:9")),
        (
            "--seeds: expected A:B with A < B < 2**63, e.g. 0:1000, got '9:9'",
            (*RIGHT, "--seeds", "9:9"),
        ),
        ("--seeds: expected A:B", (*RIGHT, "--seeds", f"0:{2**64}")),
        ("expected -x or --max-failures", (*nine, "-x", "--max-failures", "2")),
        ("--jobs: expected an integer from 1, got '0'", (*nine, "--jobs", "0")),
        (
            "unknown strategy 'whether'",
            ("fuzz", "duel", "--seeds", "0:9", "--strategy", "whether"),
        ),
        ("unknown protocol 'nobodys'", (*nine, "--protocol", "nobodys")),
        ("did you mean 'agreement'", (*nine, "--check", "agrement")),
        ("--set drop: expected a number from 0 to 1, got 2", (*nine, "--set", "drop=2")),
        ("--out: expected a directory, got a file", (*nine, "--out", "/dev/null")),
        ("--out: expected a directory, got ''", (*nine, "--out", "")),
    ):
        assert_refuses(says, in_process(*arguments))
    in_process(*nine, "--out", str(tmp_path))
    said = in_process(*nine, "--out", str(tmp_path), "--set", "drop=0.3")
    assert_refuses("journal.jsonl was written with drop = 0.1", said)


@pytest.mark.spawn
def test_an_interrupt_at_a_terminal_ends_it_in_one_line_and_it_goes_on(tmp_path: Path) -> None:
    folder, journal = ("--out", str(tmp_path)), tmp_path / "journal.jsonl"

    def is_begun() -> bool:
        return journal.exists() and journal.read_bytes().count(b"\n") > 1

    code, printed, said = interrupted_at_a_terminal(
        is_begun, *RIGHT, "--seeds", "0:100000000", "--jobs", "2", *folder
    )

    assert code == 130
    assert re.search(r"^ended +it was interrupted$", printed, re.MULTILINE)
    assert said.rpartition("\r")[0].endswith("paxos-des: interrupted")
    assert "Traceback" not in said
    code, printed, complaint = in_process(*RIGHT, "--seeds", "0:16", *folder)
    assert (code, complaint) == (0, "")
    assert re.search("(1 schedule was|schedules were) done before", printed)


def test_there_are_no_more_processes_than_schedules() -> None:
    document = json.loads(in_process(*RIGHT, "--seeds", "0:1", "--jobs", "60", "--json")[1])

    assert document["jobs"] == 1


class Seen(NamedTuple):
    number: int


class NeverAnswers(Node):
    def on_request(self, request):
        self.send(self.peers, Seen(request.number))

    def on_message(self, sender, message):
        pass


class TwoBugs(Node):
    def on_start(self):
        assert self.random.random() < 0.5, "first"
        assert self.random.random() < 0.5, "second"


@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.parametrize(("options", "bugs"), [([], 2), (["-x"], 1)])
def test_only_the_first_saved_counterexample_is_printed_in_full(options, bugs, tmp_path):
    search = "fuzz", "--protocol", f"node={__name__}:TwoBugs", "--seeds", "8", "--jobs", "1"

    printed = in_process(*search, *options, "--no-shrink", "--out", str(tmp_path))[1]

    saved = re.findall(r"(?m)^(?:saved|replay +paxos-des replay) +(\S+)", printed)
    assert len(saved) == len(list(tmp_path.glob("*.html"))) == bugs
    assert printed.count(" --step ") == 1
    assert all(Failure.load(file).message in printed for file in saved)


class Misspelt(Leader):
    def on_learned(self, learned):
        raise AssertionError(learned)


@pytest.mark.unbudgeted("fixed bug")
@pytest.mark.parametrize(
    ("words", "answer"),
    [
        (["--protocol", f"node={__name__}:NeverAnswers", "--no-shrink"], "was not answered"),
        (["--protocol", f"{__name__}:Misspelt"], "Not tested: Misspelt.on_learned."),
        (["--set", "liveness_deadline=none"], "Not tested: liveness."),
    ],
)
def test_the_first_lines_say_what_was_not_judged(words, answer):
    printed = in_process("fuzz", *words, "--seeds", "10", "--jobs", "1")[1]

    assert answer in " ".join(printed.splitlines()[:5])
    assert "nodes_needed" not in printed


def test_the_rate_leaves_out_the_reproducibility_test(monkeypatch: pytest.MonkeyPatch) -> None:
    spent_s = [0.0]
    process = _Fuzzer._process_all

    def take_two_seconds(fuzzer: _Fuzzer, chunks: Any) -> None:
        spent_s.append(2)
        process(fuzzer, chunks)

    monkeypatch.setattr(time, "perf_counter", lambda: sum(spent_s))
    monkeypatch.setattr(_Fuzzer, "_process_all", take_two_seconds)
    monkeypatch.setattr(Worker, "why_not_reproducible", lambda *_: spent_s.append(100))

    _, printed, _ = in_process(*RIGHT, "--seeds", "0:20", "--jobs", "1")

    assert ", 10 schedules/s while searching" in printed


def test_no_rate_is_printed_if_time_was_spent_on_a_failure() -> None:
    code, printed, _ = in_process(*BROKEN, "--check", "promises", "-x", "--jobs", "1")

    assert code == 1
    assert "\ntook " in printed
    assert "schedules/s" not in printed
