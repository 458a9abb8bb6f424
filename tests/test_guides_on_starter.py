"""The guides' examples work on the SimPy Paxos that `init` writes, or say that they don't.

Each page is followed with `multi.py` instead of the built-in Paxos, and with few seeds. An example
needs an entry in `EXPECTED`, unless it defines its own nodes or has `ONLY` in a comment.
"""

import io
import re
import shlex
import shutil
import sys
from contextlib import redirect_stdout
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

import pytest
from excerpts import is_shown
from pages import (
    BLOCK,
    DOCS,
    README,
    ROOT,
    apply_diff,
    blocks,
    changed,
    commands,
    copy_readme_files,
    type_all,
)
from shell import in_process

from paxos_des import Scenario, simulate
from paxos_des.cli.init import STARTER
from paxos_des.paxos import Leader
from paxos_des.search import shrink

pytestmark = [
    pytest.mark.unbudgeted("manual"),
    pytest.mark.extras,
    pytest.mark.usefixtures("few_similar_runs", "no_fresh_process", "restored_import_path"),
    pytest.mark.usefixtures("stalls_confirmed"),
    pytest.mark.filterwarnings("ignore:scenario .* only the built-in Paxos uses"),
]

ONLY = "built-in Paxos only"
OTHER_PROTOCOLS = (
    "adversary",
    "fuzzing",
    "histories",
    "libraries",
    "liveness",
    "nodes",
    "own-protocols",
    "simpy",
)
AFTER_THE_STARTER = README[README.index("## Check agreement") :]
PAGES = {"README": AFTER_THE_STARTER} | {
    name.removesuffix(".md"): text
    for name, text in DOCS.items()
    if "/" not in name and name.removesuffix(".md") not in OTHER_PROTOCOLS
}
MULTI = (STARTER / "multi.py.template").read_text(encoding="utf-8")
BUGGY = changed(MULTI, blocks("diff", DOCS["simpy.md"])[0])
BUGS = "ignores-accepted-values|accept-below-promise|volatile-vote|paxos-2009|stale-local-read"
CONFTEST = """
from hypothesis import settings
from paxos_des.paxos import Leader
from paxos_des.search.fixes import verdict
settings.register_profile("few", settings.get_profile("default"), max_examples=4)
settings.load_profile("few")
verdict.SIMILAR_EVENTS //= 10
verdict.SEARCH_SHARE = 0.5
Leader.__init__ = None
"""


def acceptor(name, old, new, methods=""):
    """Return a file with a subclass of the starter's acceptor, whose process is edited."""
    process = MULTI[MULTI.index("    def acceptor(") : MULTI.index("\nclass Leader")]
    assert process.count(old) == 1
    return f"from multi import *\nclass {name}(Acceptor):\n{process.replace(old, new)}{methods}"


SUBCLASSES = {
    "copies.py": """
from multi import Accept, Leader

class Copies(Leader):
    def append(self, ballot, request):
        self.send(self.acceptors, Accept(self.ballot_for(ballot), len(self.log), request))
        yield from super().append(ballot, request)

    def ballot_for(self, ballot):
        return ballot

class CopiesInNewBallot(Copies):
    def ballot_for(self, ballot):
        return (ballot[0] + 1, self.name)
""",
}
"""What a reader writes instead of a page's subclass of the built-in Paxos."""


@dataclass
class Example:
    """An example, identified by a part of its text, and what it must show on the starter."""

    part: str
    shows: str | re.Pattern  # a string is an excerpt of its output, as in a `text` block
    edits: dict[str, str] = field(default_factory=dict)  # what a reader would change
    code: int | None = None  # by default, the exit code on the page
    writes: dict[str, str] = field(default_factory=dict)  # files, each with an excerpt
    availability: list[float] | None = None  # in percent, for each row of a sweep


OK = "Acceptor and Leader · ok"
DISAGREES = "agreement is violated at"
DISAGREES_AGAIN = "agreement is again violated … the same as when the failure was saved"
DIGEST = "99971c68ddfc"
"""The run in the guide to traces; three commands must agree on it."""
DUEL_SEED = 91
"""With this seed, leaders disagree in `duel` if acceptors omit a vote from their promises."""
SAVE_ONE_LOSS = f"""
from paxos_des import simulate
from paxos_des.search import shrink
run = simulate("duel", protocol="buggy.py", leaders=2, seed={DUEL_SEED}, checks=["agreement"])
shrink(run).failure.save("one-loss.json")
"""
"""With three leaders, two heartbeats are lost, and shrinking replaces them with a cut link."""
WITHOUT_HEARTBEAT_KEYS = {"--set heartbeat_interval=50ms": "", "--set heartbeat_timeout=200ms": ""}
EXPECTED = {
    "README": [
        Example("test_agreement.py", "1 passed"),
        Example("sweep", "5 acceptors", availability=[100, 100, 100, 0]),
        Example("yearly.toml", "no quorum … 46.7 min", {"3,5,7": "3", "--plot downtime.png": ""}),
    ],
    "hypothesis": [
        Example("test_leaders.py", f"{DISAGREES} … paxos-des replay … 1 failed"),
        Example("test_more.py", "2 passed"),
        Example("test_machine.py", "1 passed"),
    ],
    "sweeps": [
        Example("--out lost", "0 violated", availability=[100, 100, 0, 0, 100, 100, 100, 0]),
        Example("Raft", "multi.py … 5 acceptors … Raft … 5 nodes", availability=[100] * 4),
        Example(
            "quorums",
            "0 violated",
            {
                "'quorums=majority,flexible 4 2'": "params.q2=3,2 --set params.q1=4",
                "--set failed_at": "--set acceptors=5 --set failed_at",
            },
            availability=[100, 0, 100, 100],
        ),
        Example("wan", "5 acceptors, 2 leaders", availability=[100, 4.4, 100, 100]),
        Example(
            "primary",
            "in 1 run … 100.0% … 1 ok",
            WITHOUT_HEARTBEAT_KEYS | {"heartbeat_timeout=200ms,500ms": "leaders=3"},
        ),
        Example("busy.toml", "4000 … queue grows … 2 ok", {"--vary batch_size=1,8": ""}),
        Example("load_table", "latency.pdf", writes={"summary.csv": "failed_acceptors"}),
        # After the election, two failed acceptors add less than a millisecond.
        Example("compare", re.compile(r"(?m)^0 +2 +\d{3}\.0 ")),
        Example("plan.toml", "2 runs: 2 ok", {"toml": "toml --vary acceptors=3 --vary drop=0.1"}),
        Example(
            "regions.toml",
            re.compile(r"no quorum.*\n3 .* 47\.3 min"),
            {
                "experiments/raft/raft.py:Raft": "multi.py --set random_failures.0.node=acceptor-*",
                "nodes=3,5": "acceptors=3 --set leaders=3",
            },
        ),
    ],
    "recipes": [
        Example("Frankfurt", f"{OK} … answered 100 requests"),
        Example("failed_for", "5 acceptors", availability=[100, 78.0, 0]),
        Example("outages.toml", "quorum up … 3 acceptors", availability=[95.9, 100]),
        Example("failure_probability", "quorum up … 3 acceptors", availability=[100, 0]),
        Example("Heartbeat", f"{OK} … Rejected"),
        Example("gap.toml", re.compile(r"{0: 1\d\d, 1: 2\d\d, 2: 2\d\d}")),  # resent after 100 ms
        Example(
            "unsafe 2 2",
            DISAGREES,
            {"duel": "own", "'quorums=unsafe 2 2'": "params.q1=2 --set params.q2=2 --no-shrink"},
        ),
        Example(
            "edited.json",
            "",
            {
                "from paxos_des.paxos import schedule_path": SAVE_ONE_LOSS,
                'schedule_path("ignores-accepted-values")': 'Path("one-loss.json")',
                'failure["schedule"][0]': 'failure["schedule"][-1]',  # a lost heartbeat
            },
            writes={"edited.json": '"answer": 3000'},
        ),
        Example("show edited.json", "agreement is not violated … Heartbeat … take 3 ms"),
        Example("shrink(run)", "violated True", {"seed=0": f"seed={DUEL_SEED}"}),
        Example("nightly", "3 ok, 0 violated"),
    ],
    "replaying": [
        Example(
            "--save",
            "proposals is violated",
            {"seed 0": f"seed {DUEL_SEED}"},
            writes={"run.json": "buggy"},
        ),
        Example("replay", DISAGREES_AGAIN),
        Example("show", f"{DISAGREES} … sends Promise(…votes=())"),
        Example("--without", "agreement is not violated … override 1"),
        Example("--protocol", "proposals is no longer violated"),
        Example("shrink", DISAGREES, writes={"test_small.py": "small.json"}),
        Example("bug.html", "Saved", writes={"bug.html": "<html"}),
        Example("--html", OK, writes={"duel-7.html": "<html", "duel-7.svg": "leader-2"}),
        Example("timeline", "", writes={"duel-7.html": "<html", "duel-7.svg": "leader-2"}),
        Example("stale-read.svg", "Saved", writes={"stale-read.svg": "Promise"}),
    ],
    "scenarios-and-faults": [
        Example(
            "--svg",
            f"{OK} … leader-0 … down at the end … leader-1",
            writes={"takeover.svg": "<svg"},
        ),
        Example(
            "request_timeout",
            re.compile(r"answered .* maximum 2\d\d\.\d+ ms"),
            WITHOUT_HEARTBEAT_KEYS,
        ),
        Example("fault_jitter", re.compile(r"^[2-4]\d{5} to [2-4]\d{5} µs")),
        Example("rough.toml", f"heartbeat_interval and heartbeat_timeout … {OK} … down at the end"),
        Example("--seed 1", f"{OK} … injected … crash"),
        Example("aimed.toml", "answered 1 request … with a Reply … crash leader-0"),
    ],
    "explore": [
        Example("explore duel", "unknown … try --timeouts 1", code=3),
        Example(
            "--out",
            "proposals is violated",
            {"--out": "--timeouts 2 --set leaders=2 --set acceptors=1 --out"},
        ),
        Example("duplicates=1", "ok", {"), duplicates=1": ", leaders=1), timeouts=1"}),
    ],
    "traces": [
        Example("--trace", f"{OK} … {DIGEST}", writes={"duel.jsonl": '"Heartbeat"'}),
        Example("grep", '"event":"send" … "type":"Prepare" … "delays_us"'),
        Example("sha256sum", DIGEST),
        Example("with_deliveries", "0 Request from client-0 … Heartbeat from leader-"),
        Example("check", f"duel, seed 7: ok … {DIGEST}", {"--tla for-tlc": ""}),
        Example("--mermaid", "sequenceDiagram … Prepare"),
        Example("--shiviz", 'client-0 {"client-0":1} … send Prepare'),
        Example("--perfetto", '"name":"thread_name" … "acceptor-2"'),
    ],
    "concepts": [Example("schedule=", "overrides, such as … the same run: True")],
    "measured-networks": [
        Example("measured.toml", "3 acceptors, 1 leader … median 61.75 ms"),
        Example("measured.toml", "answered 100 requests; latency: median 61.65 ms"),
    ],
    "variants": [
        Example("CopiesInNewBallot", "Acceptor and CopiesInNewBallot … proposals is violated"),
        Example("Copies", "Acceptor and Copies … 3 ok", {"--seeds 100 -x": ""}, code=0),
        Example("--check safety", "Acceptor and Copies … 3 ok"),
    ],
}
"""The examples of each page, in order."""


def examples(page):
    """Yield the kind, file name and text of each block or command that a reader would use."""
    own = []
    for name, kind, text in BLOCK.findall(page):
        if "(Node):" in text:
            own += [name] if name else []
        elif kind == "console":
            for command in commands(f"```console\n{text}```"):
                is_setup = re.match(
                    r"make |pip install |source |\w+=|paxos-des (init|mutants)", command
                )
                if not is_setup and not any(file in command for file in own):
                    yield "command", "", command
        elif name or kind == "diff":
            yield kind if kind == "diff" else "file", name, text
            if name.startswith("test_") and not re.search(f"pytest .*{name}", page):
                yield "command", "", f"pytest -q {name}"
        elif kind == "python":
            yield kind, "", text


def python_on_starter(code):
    code = re.sub(r'schedule_path\("[\w-]+"\)', 'Path("bug.json")', code)
    code = re.sub(f'protocol="({BUGS})"', 'protocol="buggy.py"', code)
    code = code.replace('protocol="multi-paxos"', 'protocol="multi.py"')
    code = re.sub(r"(Scenario\.(named|load)\(.*?\))", r'\1.replace(protocol="multi.py")', code)
    calls = r'(simulate\("[^"]*"|runs\("[^"]*"|sweep\({.*})(?!, protocol)'
    code = re.sub(calls, r'\1, protocol="multi.py"', code)
    code = re.sub(
        r"(scenarios|\.scenario\.replace)\((?!protocol|\))", r'\1(protocol="multi.py", ', code
    )
    return code.replace("replications=10", "replications=2").replace("range(10)", "range(2)")


def command_on_starter(command):
    command = command.partition("#")[0].replace("multi-paxos", "multi.py")
    command = re.sub(f"--protocol ({BUGS})", "--protocol buggy.py", command)
    command = re.sub(BUGS, "bug.json", command)
    starts_a_run = re.match(r"paxos-des (run|fuzz|sweep|explore|show \S+toml)", command)
    if starts_a_run and ".py" not in command:
        command += " --protocol multi.py"
    if command.startswith("paxos-des sweep"):
        command = re.sub(r"--replications \d+|--quick", "", command) + " --replications 1"
    if command.startswith("paxos-des fuzz") and (
        " -x" not in command or "--max-seconds" in command
    ):
        command = re.sub(r"--(seeds|max-seconds) \S+", "", command) + " --seeds 3"
    return command + " --jobs 1" * bool(re.match("paxos-des (fuzz|sweep)", command))


def run(kind, text):
    """Return the exit code and the output of a command or a snippet."""
    if kind == "python":
        with redirect_stdout(io.StringIO()) as printed:
            exec(text, {"__name__": "snippet"})  # noqa: S102 - our own page
        return 0, printed.getvalue()
    if not text.startswith("paxos-des"):
        *_, done = type_all(f"```console\n$ {text}\n```\n", Path.cwd())
        return done.code, done.lines
    words = []
    for word in shlex.split(text.partition(" > ")[0])[1:]:
        words += map(str, Path().glob(word)) if word.endswith("*.json") else [word]
    if "--step" in words:  # the page's number is from another run, so take an acceptor's last step
        words[-1] = re.findall(r"(?m)^ *#(\d+) .*s  acceptor-", in_process(*words[:-2])[1])[-1]
    code, printed, complaints = in_process(*words)
    return code, complaints + printed


@cache
def saved_bug():
    run = simulate("duel", protocol="buggy.py", seed=DUEL_SEED, checks=["agreement"])
    shrink(run).failure.save("bug.json")
    return Path("bug.json").read_bytes()


@pytest.fixture
def project(tmp_path, monkeypatch):
    """Work in a directory with the starter. Any use of the built-in Paxos fails."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Leader, "__init__", None)
    files = {"multi.py": MULTI, "buggy.py": BUGGY, "conftest.py": CONFTEST}
    for name, text in (files | {"pytest.ini": "[pytest]\naddopts = --hypothesis-seed=1"}).items():
        Path(name).write_text(text, encoding="utf-8")
    shutil.copytree(ROOT / "experiments/raft", "experiments/raft")
    copy_readme_files(tmp_path)
    yield
    for name, module in list(sys.modules.items()):
        if str(vars(module).get("__file__")).startswith(str(tmp_path)):
            del sys.modules[name]


def assert_shows(example, kind, text):
    code = int(text.partition("# exits with")[2] or 0) if example.code is None else example.code
    for old, new in example.edits.items():
        text = text.replace(old, new)
    text = command_on_starter(text) if kind == "command" else python_on_starter(text)
    if "bug.json" in text:
        Path("bug.json").write_bytes(saved_bug())
    for name in example.writes:
        Path(name).unlink(missing_ok=True)

    actual_code, printed = run(kind, text)

    shows, context = example.shows, f"{text}\n{printed}"
    assert actual_code == code, context
    assert is_shown(shows, printed) if isinstance(shows, str) else shows.search(printed), context
    if example.availability:
        rows = re.findall(r"(?m)^\S.*?  ([\d.]+)%", printed)
        assert list(map(float, rows)) == example.availability, context
    for name, excerpt in example.writes.items():
        assert excerpt in Path(name).read_text(encoding="utf-8"), name


@pytest.mark.usefixtures("project")
@pytest.mark.parametrize("name", [name for name, page in PAGES.items() if any(examples(page))])
def test_a_reader_can_follow_a_page_with_the_starter(name):
    expected, saved = list(EXPECTED.get(name, [])), {}
    for kind, file, text in examples(PAGES[name]):
        if kind == "file":
            saved[file] = SUBCLASSES.get(file) or python_on_starter(text)
            Path(file).write_text(saved[file], encoding="utf-8")
        elif kind == "diff":
            apply_diff(text, saved, Path.cwd())
            Scenario(protocol="multi.py")  # reloads edited files, as a command's new process would
        else:
            if ONLY in text and kind == "command":
                _, printed = run(kind, command_on_starter(text))
                assert re.search("only the built-in Paxos|of the built-in protocol", printed), text
            if expected and expected[0].part in text:
                assert_shows(expected.pop(0), kind, text)
            else:
                assert ONLY in text, f"add this to EXPECTED, or add the comment `# {ONLY}`:\n{text}"
    assert expected == []
