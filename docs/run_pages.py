"""The pages of runs in the documentation: those of "Paxos in ten minutes", and the gallery of bugs.

They are made from real runs each time MkDocs builds the site. `mkdocs.yml` names this file as a
hook.
"""

from collections.abc import Iterator
from html import escape
from typing import TYPE_CHECKING, Any

from paxos_des import Scenario, simulate
from paxos_des.failure import Failure
from paxos_des.mutants import MUTANTS, Mutant
from paxos_des.mutants.mutant import GROUPS, schedule_path
from paxos_des.report.page.page import page_of, tell
from paxos_des.simulation.run import Run

if TYPE_CHECKING:
    from mkdocs.config.defaults import MkDocsConfig
    from mkdocs.structure.files import Files

GALLERY = "gallery.md"


def on_files(files: "Files", config: "MkDocsConfig") -> "Files":
    """Add the pages to the site: MkDocs calls this."""
    from mkdocs.structure.files import File  # noqa: PLC0415 - tests import this file without MkDocs

    for path, content in pages():
        files.append(File.generated(config, path, content=content))
    return files


def pages() -> Iterator[tuple[str, str]]:
    """Yield each page: its path in the site, and its content."""
    for name, (title, run) in primer_runs().items():
        yield f"runs/{name}.html", page_of(run, title)
    rows = []
    for group in (*GROUPS[1:], GROUPS[0]):  # the program of 2009 has many bugs: last
        mutants = [one for one in MUTANTS.values() if one.group == group]
        if mutants:
            header = "| bug | what is wrong | what breaks first |\n|---|---|---|"
            rows.append(f"\n## {group[:1].upper()}{group[1:]}\n\n{header}")
        for mutant in mutants:
            run = Failure.load(schedule_path(mutant.name)).replay()
            yield f"runs/{mutant.name}.html", page_of(run, f"{mutant.name}: {mutant.summary}")
            rows.append(_row(mutant, run))
    yield GALLERY, "\n".join((_INTRODUCTION, *rows)) + "\n"


_INTRODUCTION = """# Gallery of bugs

Each name leads to a page that shows the smallest known failure of one of the [built-in
bugs](mutants.md). The page opens at the violation. Use the buttons or the arrow keys to go through
the run. Click "what if not?" to see the same run without one of its faults.

Good ones to begin with: [accept-below-promise](runs/accept-below-promise.html),
[ignores-accepted-values](runs/ignores-accepted-values.html) and
[volatile-vote](runs/volatile-vote.html). `paxos-2009` is the program of 2009 from which this
project grew. A *quorum* is usually any majority.
"""


def _row(mutant: Mutant, run: Run) -> str:
    broken = next(one for one in tell(run).steps if one.kind.endswith("broken"))
    first = "".join(broken.text).partition(". ")[0]
    cells = f"[{mutant.name}](runs/{mutant.name}.html)", mutant.summary, escape(first)
    return f"| {' | '.join(cell.replace('|', '&#124;') for cell in cells)} |"


def primer_runs() -> dict[str, tuple[str, Run]]:
    """Return the runs of "Paxos in ten minutes", each with its title."""
    scenario = Scenario.named("duel").replace(
        delay="1ms", drop=0, duplicate=0, retransmit_timeout="1s"
    )
    alone = scenario.replace(leaders=1, clients=1, requests=1)
    forgetful = scenario.replace(protocol="ignores-accepted-values")
    request = {"type": "Request", "command": ["client-1", 0, ["put", "x", 1]]}
    vote = {"type": "Accepted", "slot": 0, "ballot": [1, 0]}
    late = [_override("delay", "client-1", request, 8_000)]
    late += [_override("drop", name, vote, answer=True) for name in scenario.acceptor_names]
    return {
        "one-leader": ("One leader, one request", simulate(alone, schedule=())),
        "two-leaders": (
            "A second leader comes later, and has not heard what was chosen",
            simulate(scenario, schedule=late),
        ),
        "ignored-vote": (
            "The same, but the second leader ignores what the acceptors report",
            simulate(forgetful, schedule=late, checks=("agreement",)),
        ),
    }


def _override(kind: str, source: str, message: dict[str, Any], answer: object) -> dict[str, Any]:
    """Return an override for a message to leader-1."""
    key = {"kind": kind, "place": [source, "leader-1"], "what": message, "copy": 1}
    return {"key": key, "answer": answer}
