"""The pages of runs in the documentation: those of "Paxos in ten minutes", and the gallery of bugs.

The repository has diagrams and a table. `mkdocs.yml` names this file as a hook, which adds the
interactive pages to the website.
"""

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from paxos_des import Run, Scenario, simulate
from paxos_des.paxos import MUTANTS, Mutant, schedule_path
from paxos_des.paxos.mutants.mutant import GROUPS
from paxos_des.report.mermaid import mermaid_of
from paxos_des.report.page.page import page_of
from paxos_des.report.telling import tell
from paxos_des.report.view import view_of
from paxos_des.search import Failure

if TYPE_CHECKING:
    from mkdocs.config.defaults import MkDocsConfig
    from mkdocs.structure.files import Files
    from mkdocs.structure.pages import Page

GALLERY = "gallery.md"
PRIMER = "paxos-in-ten-minutes.md"
_DIAGRAM = re.compile(r"<!-- run: ([\w-]+) -->\n```mermaid\n.*?```", re.DOTALL)
_FIRST_SHOWN = {"two-leaders": "n1->>n3: Request", "ignored-vote": "n4->>n3: Promise"}
"""Where a diagram begins, if its earlier messages repeat the previous diagram."""


def on_files(files: "Files", config: "MkDocsConfig") -> "Files":
    """Add the pages to the site: MkDocs calls this."""
    from mkdocs.structure.files import File  # noqa: PLC0415 - tests import this file without MkDocs

    for path, content in pages():
        files.append(File.generated(config, path, content=content))
    return files


def on_page_markdown(markdown: str, page: "Page", **_: object) -> str:
    """Link to the interactive pages."""
    if page.file.src_uri == GALLERY:
        markdown = re.sub(r"\*\*([\w-]+)\*\*", r"[\1](runs/\1.html)", markdown)
    return _DIAGRAM.sub(_frame, markdown)


def _frame(found: re.Match[str]) -> str:
    title, run = primer_runs()[found[1]]
    address = f"runs/{found[1]}.html{'' if run.violations else '#0'}"
    return (
        f'<iframe class="run" src="{address}" title="{title}"></iframe>\n\n'
        f'<a href="{address}" target="_blank">Open this run in a new tab</a>'
    )


def with_diagrams(markdown: str) -> str:
    """Return the primer with a new diagram below each `<!-- run: NAME -->`."""

    def diagram(found: re.Match[str]) -> str:
        _, run = primer_runs()[found[1]]
        text = mermaid_of(run.trace, None, view_of(run.scenario).wording)
        text = re.sub(r"( in)? slot 0| after 1 ms", "", text)  # the same for all messages
        if first := _FIRST_SHOWN.get(found[1]):
            text = text[: text.index("    Note")] + text[text.index(f"    {first}") :]
        return f"<!-- run: {found[1]} -->\n```mermaid\n{text}```"

    return _DIAGRAM.sub(diagram, markdown)


def pages() -> Iterator[tuple[str, str]]:
    """Yield each page: its path in the site, and its content."""
    for name, (title, run) in primer_runs().items():
        yield f"runs/{name}.html", page_of(run, title)
    for name, mutant in MUTANTS.items():
        yield f"runs/{name}.html", page_of(_failing_run(mutant), f"{name}: {mutant.summary}")


def _failing_run(mutant: Mutant) -> Run:
    return Failure.load(schedule_path(mutant.name)).replay()


def gallery() -> str:
    """Return the table of all built-in bugs."""
    rows = []
    for group in GROUPS[1:]:
        mutants = [one for one in MUTANTS.values() if one.group == group]
        if mutants:
            header = "| bug | what is wrong | first violated check |\n|---|---|---|"
            rows.append(f"\n## {group[:1].upper()}{group[1:]}\n\n{header}")
        rows += (_row(mutant, _failing_run(mutant)) for mutant in mutants)
    of_2009 = ", ".join(f"**{one.name}**" for one in MUTANTS.values() if one.group == GROUPS[0])
    return "\n".join((_INTRODUCTION, *rows, _OF_2009, f"{of_2009}."))


_INTRODUCTION = """# Bug gallery

Each [built-in bug](variants.md#built-in-bugs) comes with a saved counterexample.
`paxos-des show NAME --html bug.html` writes an [HTML report](replaying.md) that explains it step by
step. On the website built by `make docs`, each name links to its report.

Start with **accept-below-promise**, **ignores-accepted-values** and **volatile-vote**."""
_OF_2009 = """
## The 2009 program

These reproduce the bugs of the [2009 program](concepts.md#glossary), together or one at a time.
Most repeat a mistake above; `paxos-des mutants NAME` explains each:
"""


def _row(mutant: Mutant, run: Run) -> str:
    broken = next(one for one in tell(run).steps if one.kind.endswith("broken"))
    check = re.findall(r"^check (\S+) is violated", "".join(broken.text))[0]
    cells = f"**{mutant.name}**", mutant.summary, f"`{check}`"
    return f"| {' | '.join(cell.replace('|', '&#124;') for cell in cells)} |"


def primer_runs() -> dict[str, tuple[str, Run]]:
    """Return the runs of "Paxos in ten minutes", each with its title."""
    scenario = Scenario.named("duel").replace(
        delay="1ms", drop=0, duplicate=0, retransmit_timeout="1s"
    )
    alone = scenario.replace(leaders=1, clients=1, requests=1, stop_when="answered")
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
