"""Count the summaries that quote the faulty line or show a guilty step.

python -m experiments.planted.quoted
python -m experiments.planted.quoted held-out
python -m experiments.planted.quoted held-out --causes 25
python -m experiments.planted.quoted --search raft.on_message.12

The bugs are edits of a correct protocol: those of the detection benchmark, of the starter, and
planted mistakes. Their schedules are stored, so the result does not depend on the search.
"""

import lzma
import re
import sys
import tokenize
import warnings
from difflib import SequenceMatcher
from hashlib import sha256
from io import StringIO
from pathlib import Path
from statistics import median
from typing import NamedTuple

import msgspec

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.bench.starter_bugs import BUGS as STARTER_BUGS
from experiments.detection.bugs import BUGS, Bug
from experiments.detection.proofs import Proof, proof_of
from experiments.detection.search import Job, search
from experiments.planted.guilty import guilty_steps
from experiments.planted.mistakes import PROTOCOLS
from experiments.planted.run import KEYS
from paxos_des import Run

SHRUNK = Path(__file__).with_name("proofs.json.xz")
"""Shrunk proofs by the name of their bug. The other bugs use those of the detection benchmark."""
SEARCH_S, SHRINK_S = 5, 3
NEAR = 2
"""A quoted line counts for an omission that is at most this many lines away."""
STUDIED = ("starter.the-lowest-vote-wins",)
"""The summary was designed for these bugs, so they cannot be held out."""
_OMISSION = re.compile(r"|pass|.*if \((True|False)\b.*")
"""What a planted mistake leaves of a statement or a condition that it removes."""
_STARTER = "../paxos_des/cli/starter/multi.py.template"


class Score(NamedTuple):
    """Whether a summary quotes a faulty line and shows a guilty step, and how long it is."""

    is_quoted: bool
    has_guilty_step: bool
    lines: int
    characters: int


def shrunk_proofs() -> dict[str, Proof]:
    return msgspec.json.decode(lzma.decompress(SHRUNK.read_bytes()), type=dict[str, Proof])


def save_proofs(proofs: dict[str, Proof]) -> None:
    SHRUNK.write_bytes(lzma.compress(msgspec.json.encode(proofs)))


def bug_named(name: str) -> Bug:
    for title, edit in STARTER_BUGS.items():
        if name == f"starter.{title.replace(' ', '-')}":
            return Bug(name, file=_STARTER, classes="{}", edits=[edit])
    return BUGS.get(name) or Bug(name)


def proofs_by_name() -> dict[str, Proof]:
    proofs = {}
    for name, bug in BUGS.items():
        if bug.group != "liveness" and (bug.edits or _is_planted(bug)):
            proofs[name] = proof_of(bug)
    return dict(sorted((proofs | shrunk_proofs()).items()))


def is_held_out(name: str) -> bool:
    return name not in STUDIED and sha256(name.encode()).digest()[0] % 2 == 1


def _is_planted(bug: Bug) -> bool:
    family, *method_and_number = bug.name.split(".")
    return family in PROTOCOLS and len(method_and_number) > 1


def _file_in(protocol: str) -> Path:
    """Return the file in `FILE`, `FILE:CLASS` or `ROLE=FILE:CLASS,…`."""
    return Path(re.sub(r"^\w+=|:\w+$", "", protocol.partition(",")[0]))


def faulty_lines(correct: str, buggy: str) -> set[int]:
    """Return the numbers of the lines that an edit changes, and of those near an omission."""
    old, new = ([line.strip() for line in source.split("\n")] for source in (correct, buggy))
    numbers: set[int] = set()
    for action, _, _, start, end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if action != "equal":
            is_omission = all(map(_OMISSION.fullmatch, new[start:end]))
            margin = NEAR if is_omission else 0
            numbers.update(range(start + 1 - margin, end + 1 + margin))
    return numbers


def statement_starts(source: str, numbers: set[int]) -> set[int]:
    """Return the first line of each statement that has one of these lines. A summary cites it."""
    starts = set()
    start = 0
    for token in tokenize.generate_tokens(StringIO(source).readline):
        if token.type == tokenize.NEWLINE:
            if not numbers.isdisjoint(range(start, token.end[0] + 1)):
                starts.add(start)
            start = 0
        elif not start and token.string.strip() and token.type != tokenize.COMMENT:
            start = token.start[0]
    return starts


class Case(NamedTuple):
    """A failing run, the file with its bug, and the source of that file without the bug."""

    run: Run
    file: Path
    correct: str

    def faulty_places(self) -> set[str]:
        """Return each `file:line` that would point to the bug."""
        source = self.file.read_text(encoding="utf-8")
        changed = faulty_lines(self.correct, source)
        numbers = changed | statement_starts(source, changed)
        return {f"{self.file.name}:{number}" for number in numbers}


def case_of(name: str, proof: Proof) -> Case:
    bug = bug_named(name)
    keys = bug.buggy_keys()
    if _is_planted(bug):
        correct = PROTOCOLS[name.partition(".")[0]].file
    else:
        correct = _file_in(bug.twin_keys()["protocol"])
    run = proof.replay(keys)
    assert run.first_violation is not None, f"{name}: the proof no longer fails"
    return Case(run, _file_in(keys["protocol"]), correct.read_text(encoding="utf-8"))


def cites(summary: str, places: set[str]) -> bool:
    """Return whether a summary names one of these places. A mere `line N` does not count."""
    return not places.isdisjoint(re.findall(r"\w+\.py:\d+", summary))


def score_of(case: Case, causes: int | None = None) -> Score:
    summary = case.run.explain(causes=causes)
    shown = {int(number) for number in re.findall(r"(?m)^#(\d+) ", summary)}
    return Score(
        is_quoted=cites(summary, case.faulty_places()),
        has_guilty_step=not shown.isdisjoint(guilty_steps(*case)),
        lines=len(summary.splitlines()),
        characters=len(summary),
    )


def add_proof(name: str) -> bool:
    """Search for a bug, and store its shrunk proof. Return whether it violates safety."""
    bug = bug_named(name)
    result, _ = search(Job(KEYS | bug.keys | bug.buggy_keys(), SEARCH_S, shrink_s=SHRINK_S))
    if not (result.proof and result.failures):
        return False
    save_proofs(shrunk_proofs() | {name: result.proof})
    return True


def main(arguments: list[str] | None = None) -> int:
    parser = parser_of(__doc__)
    parser.add_argument("part", nargs="?", choices=("tuning", "held-out"), default="tuning")
    parser.add_argument("--causes", type=positive, metavar="N", help="the steps of each summary")
    parser.add_argument("--search", metavar="BUG", help="only add a proof of this bug")
    asked = parser.parse_args(arguments)
    scores = []
    with warnings.catch_warnings(action="ignore"):
        if asked.search:
            return 0 if add_proof(asked.search) else 1
        for name, proof in proofs_by_name().items():
            if is_held_out(name) == (asked.part == "held-out"):
                scores.append(score_of(case_of(name, proof), asked.causes))
                if asked.part == "tuning" and not scores[-1].is_quoted:
                    sys.stdout.write(f"- {name}: not quoted\n")
                if asked.part == "tuning" and not scores[-1].has_guilty_step:
                    sys.stdout.write(f"- {name}: no guilty step\n")
    quoted, guilty, lines, characters = zip(*scores, strict=True)
    sys.stdout.write(
        f"Of {len(scores)} summaries, {sum(quoted)} quote a faulty line and {sum(guilty)} show a "
        f"guilty step.\nThey have {sum(lines):,} lines in all. The median has {median(lines):.0f} "
        f"lines and {median(characters):,.0f} characters.\n"
    )
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
