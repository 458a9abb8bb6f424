"""The pages in `docs/`: their links, commands, snippets and files work, and nothing is missing."""

import json
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from pkgutil import resolve_name
from textwrap import indent
from typing import NamedTuple

import pandas as pd
import pytest
from pages import DOCS, README, ROOT, blocks, changed, commands, run_python, type_all
from shell import in_process

from docs import reference
from paxos_des import Node, Request, Scenario, simulate
from paxos_des.checks.suite import CHECKS
from paxos_des.cli.commands import PROGRAM
from paxos_des.scenario.faults import OPTIONS
from paxos_des.sim.delays import Constant, Empirical
from paxos_des.sim.fault_kinds import RULES
from paxos_des.sweep.plan import PlanFile
from tests.scenario_keys import FIELDS

pytest_plugins = ["pytester"]
WAYS_IN = "getting-started.md"
"""Its reader edits files between the commands, so it has a test of its own."""


class Message(NamedTuple):
    first: int = 0
    second: int = 0


class Base(Node):
    """Has what the fragments in `nodes.md` take for granted."""

    def __init__(self) -> None:
        self.log, self.term = self.storage.log("log"), 1

    def on_message(self, sender: str, message: Message) -> None:
        pass

    def on_request(self, request: Request) -> None:
        self.reply(request)


@pytest.mark.parametrize("pages", ["tables", pytest.param("slow_pages", marks=pytest.mark.slow)])
@pytest.mark.lengthy
def test_generated_pages_are_current(pages: str, tmp_path: Path) -> None:
    # In another process, as other tests define checks, events and mutants.
    code = f"import json, docs.generate; print(json.dumps(dict(docs.generate.{pages}())))"

    for name, content in json.loads(run_python(code, tmp_path)).items():
        saved = (ROOT / "docs" / name).read_text(encoding="utf-8")
        assert saved == content, f"docs/{name} is out of date: run `make reference`"


def test_the_python_reference_has_every_name_that_released_docs_import() -> None:
    released = (ROOT / "tests/releases/0139ed0/public.txt").read_text(encoding="utf-8")
    names = re.findall(r"^(paxos_des\S*):(\w+)$", released.split("\n\n")[1], re.MULTILINE)
    page = (ROOT / "docs/reference/python.md").read_text(encoding="utf-8")
    listed = [resolve_name(".".join(one)) for one in re.findall(r"from (\S+) import (\w+)\n", page)]

    missing = {name for module, name in names if resolve_name(f"{module}.{name}") not in listed}
    assert missing == {"main", "pytest_addoption", "mutants"}
    for owner, member in re.findall(r"^paxos_des\S*:(\w+)\.([a-z]\w*)$", released, re.MULTILINE):
        section = page.split(f"### {owner}\n")[1].split("\n##")[0]
        assert owner == "Scenario" or f"- `{member}" in section, (owner, member)


def test_the_index_and_the_site_list_every_page() -> None:
    navigation = (ROOT / "mkdocs.yml").read_text(encoding="utf-8")

    for name in DOCS.keys() - {"index.md"}:
        assert f"({name})" in DOCS["index.md"]
        assert f": {name}" in navigation


def test_snippets_import_only_from_the_front_doors() -> None:
    modules = re.findall(
        r"^(?:from|import) paxos_des(\S*)", "".join(DOCS.values()) + README, re.MULTILINE
    )

    assert set(modules) == {"", ".search", ".testing", ".sweep", ".paxos", ".checks"}


def test_the_page_about_simpy_shows_the_real_heartbeat_loop() -> None:
    source = (ROOT / "paxos_des/paxos/heartbeats.py").read_text(encoding="utf-8")
    lines = iter(source.splitlines())

    assert all(f"    {line}" in lines for line in blocks("py", DOCS["simpy.md"])[0].splitlines())


def test_the_list_of_scenarios_has_the_three_nodes_that_the_guide_promises() -> None:
    assert "3 nodes, 3 clients" in json.loads(in_process("scenarios", "--json")[1])["own"]


@pytest.mark.parametrize(
    ("page", "names"),
    [
        ("scenario-keys", {key.removesuffix("_us") for key in FIELDS}),
        ("faults", {rule.action for rule in RULES.values()} | set(OPTIONS)),
        ("checks", set(CHECKS)),
    ],
)
def test_the_reference_describes_every_name(page: str, names: set[str]) -> None:
    rows = re.findall(
        r"^\| `([\w-]+)` (.*)", reference.PAGES[f"reference/{page}.md"](), re.MULTILINE
    )

    assert {name for name, _ in rows} >= names
    assert all(description.strip(" |") for _, description in rows)


def test_the_reference_has_the_help_of_every_command() -> None:
    page = reference.PAGES["reference/commands.md"]()

    assert all(f"Usage: paxos-des {name} " in page for name in PROGRAM.commands)


@pytest.mark.lengthy
@pytest.mark.parametrize("page", ["scenarios-and-faults.md", "load.md", "built-in-paxos.md"])
def test_scenarios_run(page: str, tmp_path: Path) -> None:
    for text in blocks("toml", DOCS[page]):
        path = tmp_path / "scenario.toml"
        path.write_text(text, encoding="utf-8")
        assert simulate(Scenario.load(path), seed=1).verdict == "ok", text


@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
@pytest.mark.parametrize("fragment", blocks("py", DOCS["nodes.md"]), ids=lambda text: text[:10])
def test_fragments_of_nodes_run(fragment: str) -> None:
    """A fragment is a class, a member of a class, or lines of a handler."""
    if fragment.startswith("self."):
        fragment = f"def on_start(self):\n{indent(fragment, '    ')}"
    if not fragment.startswith("class "):
        fragment = f"class Mine(Base):\n{indent(fragment, '    ')}"
    names = {"Node": Node, "Base": Base, "Request": Request, "entry": 1, "__name__": __name__}
    names |= dict.fromkeys(("Append", "Saved", "Heartbeat"), Message)
    exec(fragment, names)  # noqa: S102 - our own page

    run = simulate(Scenario(protocol=names[re.findall(r"class (\w+)", fragment)[0]], horizon="1s"))

    assert run.verdicts["no-exceptions"] == "ok", run.first_violation


def test_measured_networks_can_be_read(tmp_path: Path) -> None:
    page = DOCS["measured-networks.md"]
    for kind, name in (("csv", "mine.csv"), ("text", "pings.txt"), ("toml", "measured.toml")):
        (tmp_path / name).write_text(blocks(kind, page)[0], encoding="utf-8")

    measured = Scenario.load(tmp_path / "measured.toml")

    assert simulate(measured, seed=0).verdict == "ok"
    assert measured.link_model("leader-0", "acceptor-0").delay == Constant(30_250)
    assert measured.link_model("client-0", "leader-0").delay == Empirical((4_550, 6_150, 52_000))


def test_the_reference_explains_all_events_and_fields_of_a_trace() -> None:
    run = simulate(Scenario.named("everything"), seed=0)
    words = {word for entry in run.trace for word in (*entry, entry["event"])}

    page = reference.PAGES["reference/trace-events.md"]()
    assert words <= set(re.findall(r"`([\w-]+)`", page))


def test_all_keys_of_a_plan_are_explained() -> None:
    keys = tomllib.loads(blocks("toml", DOCS["sweeps.md"])[0]).keys()

    assert keys | {"seed"} == set(PlanFile.__struct_encode_fields__)


@pytest.mark.slow
def test_the_first_sweep_gives_its_figure(tmp_path: Path) -> None:
    install, first = blocks("text", DOCS["sweeps.md"])[0].splitlines()
    arguments = first.removeprefix("$ .venv/bin/paxos-des ").split()
    arguments[arguments.index("--out") + 1] = str(tmp_path / "out")

    done = in_process(*arguments, "--replications", "1")

    assert install == "$ make sweeps"
    assert done[0] == 0, done
    assert (tmp_path / "out" / "service.pdf").is_file()


@pytest.mark.slow
def test_a_plan_runs(tmp_path: Path) -> None:
    (tmp_path / "lost.toml").write_text(blocks("toml", DOCS["sweeps.md"])[0], encoding="utf-8")

    done = in_process(
        "sweep", str(tmp_path / "lost.toml"), "--quick", "--out", str(tmp_path / "out")
    )

    assert (done[0], len(pd.read_parquet(tmp_path / "out" / "table.parquet"))) == (0, 36)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [name for name, text in DOCS.items() if commands(text) and name != WAYS_IN]
)
def test_commands_run(name: str, tmp_path: Path) -> None:
    if name == "scenarios-and-faults.md":
        (tmp_path / "three-leaders.toml").write_text(
            blocks("toml", DOCS[name])[0], encoding="utf-8"
        )
        script = blocks("toml", DOCS[name].partition("## Scripts")[2])[0]
        (tmp_path / "script.toml").write_text(script, encoding="utf-8")

    for command, code, output in type_all(DOCS[name], tmp_path):
        finds_a_bug = bool(re.search("(fuzz|explore) duel --protocol|replay|--first-seed", command))
        assert code == int(finds_a_bug and "--without" not in command), f"{command}: {output}"


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, text in DOCS.items() if blocks("python", text)])
def test_snippets_run(name: str, tmp_path: Path) -> None:
    printed = {
        "nodes.md": ["returned"],
        "replaying.md": ["violated True", "and a core of 18 events"],
        "sweeps.md": ["client_retry_us"],
    }
    snippets = blocks("python", DOCS[name])
    if name == "hypothesis.md":  # its snippets are parts of one test file
        snippets = ["\n\n".join(snippets)]

    output = "".join(run_python(one, tmp_path) for one in snippets)

    assert [part for part in printed.get(name, []) if part not in output] == []


@pytest.mark.parametrize(
    "seeds", [pytest.param(1, marks=pytest.mark.slow), pytest.param(50, marks=pytest.mark.deep)]
)
def test_the_tests_on_the_page_about_hypothesis_pass_with_any_seed(
    pytester: pytest.Pytester, seeds: int
) -> None:
    pytester.makepyfile("\n\n".join(blocks("python", DOCS["hypothesis.md"])))

    for seed in range(seeds):
        # The profile that Hypothesis selects in CI ignores the seed.
        options = ("--hypothesis-profile=default", f"--hypothesis-seed={seed}", "-W", "error")
        done = pytester.runpytest_subprocess(*options)
        done.assert_outcomes(passed=4)


@pytest.mark.slow
def test_the_page_about_hypothesis_shows_what_pytest_prints(pytester: pytest.Pytester) -> None:
    tests, *_ = blocks("python", DOCS["hypothesis.md"])
    pytester.makepyfile(tests.replace("multi-paxos", "ignores-accepted-values"))

    done = pytester.runpytest_subprocess("--hypothesis-seed=0", "-k", "all_checks")

    for part in (
        "run=simulate(Scenario(protocol='ignores-accepted-values', ",
        "        {'key': {'kind': ",
        "    ], checks=('proposals',)),",
    ):
        assert part in done.stdout.str()
        assert part in blocks("text", DOCS["hypothesis.md"])[0]


def follow(heading: str, folder: Path, file: str = "") -> list[int]:
    """Do what a section of the ways in says, block by block, and return the exit codes."""
    section = DOCS[WAYS_IN].split(f"## {heading}")[1].split("\n## ")[0]
    codes, printed = [], ""
    for block in re.finditer(r"^```(\w+)\n(.*?)^```$", section, re.MULTILINE | re.DOTALL):
        kind, text = block.groups()
        if kind == "python":
            (folder / file).write_text(text, encoding="utf-8")
        elif kind == "diff":
            (folder / file).write_text(changed((folder / file).read_text(), text))
        elif kind == "console":
            done = type_all(block[0], folder)[1:]
            codes += [one.code for one in done]
            printed = " ".join(one.output for one in done)
        else:
            assert all(" ".join(line.split()) in printed for line in text.splitlines()), printed
    return codes


@pytest.mark.slow
def test_a_reader_finds_a_bug_fixes_it_and_tests_the_fix_with_hypothesis(tmp_path: Path) -> None:
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --hypothesis-seed=1\n")

    *with_bug, replayed, tested = follow("Replay a failing", tmp_path, "my_acceptor.py")
    assert (with_bug, replayed, tested) == ([0, 1, 1, 1, 1, 0], 0, 0)
    assert follow("Check that leader", tmp_path, "test_agreement.py") == [0, 0]

    (tmp_path / "my_acceptor.py").write_text(blocks("python", DOCS[WAYS_IN])[0], encoding="utf-8")
    _, again = type_all("```console\n$ pytest -q test_agreement.py\n```\n", tmp_path)
    assert again.code == 1
    assert "paxos-des replay" in again.output


@pytest.mark.slow
def test_a_reader_sweeps_over_failed_acceptors(tmp_path: Path) -> None:
    assert follow("Sweep over", tmp_path) == [0, 0]
    assert (tmp_path / "timeouts" / "service.png").is_file()


@pytest.mark.slow
def test_a_registered_variant_runs_by_its_name(tmp_path: Path) -> None:
    section = DOCS["built-in-paxos.md"].partition("## Give a variant a name")[2]
    (tmp_path / "my_protocol.py").write_text(blocks("python", section)[0], encoding="utf-8")

    _, done = type_all(f"```console\n{blocks('text', section)[0]}```\n", tmp_path)

    assert done.code == 0
    assert "silent-primary · ok" in done.output


@pytest.mark.slow
def test_the_first_protocol_passes_and_its_bug_is_found(tmp_path: Path) -> None:
    page = DOCS["own-protocols.md"]
    source = blocks("python", page)[0]
    (tmp_path / "election.py").write_text(source, encoding="utf-8")
    as_typed = f"```console\n{blocks('text', page)[0]}```\n"
    assert {done.code for done in type_all(as_typed, tmp_path)} == {0}

    forgetful = source.replace('        self.storage["term"] = term\n', "")
    (tmp_path / "election.py").write_text(forgetful, encoding="utf-8")
    fuzz = f"{commands(as_typed)[-1]} --max-failures 1 --out two-leaders"
    *_, found = type_all(f"```console\n$ {fuzz}\n```\n", tmp_path)
    assert found.code == 1
    for line in blocks("text", page)[1].replace("…", "").splitlines():
        assert " ".join(line.split()) in found.output

    (tmp_path / "election.py").write_text(source, encoding="utf-8")
    again = "```console\n$ paxos-des replay two-leaders/*.json\n$ pytest two-leaders\n```\n"
    assert {done.code for done in type_all(again, tmp_path)} == {0}


@pytest.mark.slow
def test_gossip_converges_and_a_ring_does_not_if_a_fault_lasts(tmp_path: Path) -> None:
    section = DOCS["nodes.md"].split("## What must come true")[1]
    (tmp_path / "gossip.py").write_text(blocks("python", section)[0], encoding="utf-8")
    typed, printed = blocks("text", section)[:2]

    *passed, found = type_all(f"```console\n{typed}```\n", tmp_path)

    assert ({done.code for done in passed}, found.code) == ({0}, 1)
    assert " ".join(printed.split()).removesuffix(" …") in found.output


@pytest.mark.slow
def test_a_new_mutant_is_explained_found_and_replayed(tmp_path: Path) -> None:
    page = DOCS["built-in-paxos.md"].partition("## Add a mutant")[2]
    (tmp_path / "starts_afresh.py").write_text(blocks("python", page)[0], encoding="utf-8")
    as_typed = f"```console\n{blocks('text', page)[0]}```\n"

    _, shown, found, replayed = type_all(as_typed, tmp_path)

    assert (shown.code, found.code, replayed.code) == (0, 1, 1)
    assert "self.votes.clear()" in shown.output
    assert "agreement" in replayed.output


@pytest.mark.slow
def test_the_site_is_built_and_needs_no_other_host(tmp_path: Path) -> None:
    subprocess.run(
        [sys.executable, "-m", "mkdocs", "build", "--quiet", "--site-dir", str(tmp_path)],
        cwd=ROOT,
        check=True,
    )
    pages = "\n".join(path.read_text(encoding="utf-8") for path in tmp_path.rglob("*.html"))
    styles = "\n".join(path.read_text(encoding="utf-8") for path in tmp_path.rglob("*.css"))

    assert "<h1" in pages
    assert 'src="runs/one-leader.html#0"' in pages
    assert 'href="runs/volatile-vote.html"' in pages
    assert not re.findall(
        r"<(?:link|script|img|iframe)[^>]+(?:src|href)=\"(?:https?:)?//[^>]+", pages
    )
    assert not re.findall(r"(?:@import|url\()\s*[\"']?(?:https?:)?//[^)]+", styles)
