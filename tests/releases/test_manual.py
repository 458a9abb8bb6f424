"""The programs of 0.17 work unchanged: its guides, and its large correct protocols.

`manual-0.17.tar.xz` has them as they were released. Never write it again. Printed text may change,
so only exit codes and the programs' own assertions count.
"""

import re
import tarfile

import pytest
from pages import CONFTEST, follow
from projects import separate_project
from shell import in_process
from stored_projects import RELEASES

from paxos_des.search import fuzz

pytestmark = [pytest.mark.unbudgeted("release"), pytest.mark.usefixtures("stalls_confirmed")]
ARCHIVE = RELEASES / "manual-0.17.tar.xz"
IN_CI = ("docs/own-protocols.md", "experiments/starter/multi.py", "experiments/raft/raft.py:Raft")
PAGES = (
    "README.md", "docs/own-protocols.md", "docs/nodes.md", "docs/simpy.md", "docs/fuzzing.md",
    "docs/hypothesis.md", "docs/replaying.md", "docs/sweeps.md", "docs/scenarios-and-faults.md",
    "docs/liveness.md", "docs/variants.md", "docs/adversary.md", "docs/explore.md",
    "docs/libraries.md", "docs/traces.md", "docs/histories.md", "docs/measured-networks.md",
    "docs/recipes.md",
)  # fmt: skip
PROTOCOLS = (
    "experiments/starter/multi.py", "experiments/raft/raft.py:Raft", "experiments/bench/pmmc.py",
    "experiments/viewstamped/vr.py:Replica", "experiments/epaxos/epaxos.py:EPaxos",
)  # fmt: skip
SEEDS = 32
EVENTS_MAX = 100_000
"""For the longest run. A search that grows beyond it would slow down users' tests."""


def cases(names):
    return [pytest.param(one, marks=() if one in IN_CI else pytest.mark.quality) for one in names]


@pytest.fixture
def released(tmp_path):
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(tmp_path, filter="data")
    return tmp_path


@pytest.mark.extras
@pytest.mark.parametrize("name", cases(PAGES))
def test_a_guide_can_still_be_followed(name, released):
    page = re.sub(r"(?ms)^```text\n.*?^```$", "", (released / name).read_text(encoding="utf-8"))
    if "@given" in page:
        (released / "conftest.py").write_text(CONFTEST, encoding="utf-8")

    assert follow(page, released) == page


@pytest.mark.parametrize("protocol", cases(PROTOCOLS))
def test_a_correct_protocol_still_passes(protocol, released, monkeypatch):
    with separate_project(released, monkeypatch):
        ran = in_process("run", protocol)
        report = fuzz(protocol=protocol, seeds=SEEDS)

    assert (ran[0], report.verdict) == (0, "ok"), (ran, report)
    assert report.steps < EVENTS_MAX
