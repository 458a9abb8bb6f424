"""Every file that a release has stored opens. A new kind of file needs a case in `open_file`."""

import ast
import gzip
import json
import tomllib
from pathlib import Path

import pytest
from shell import in_process
from stored_projects import (
    in_every_project,
    is_failure_file,
    is_token_file,
    scenario_of_row,
    stored_files,
)

from paxos_des import Scenario
from paxos_des.search.failures.lookup import as_failure
from paxos_des.sweep import load_table, read_plan
from paxos_des.sweep.plan import is_plan

pytestmark = [pytest.mark.unbudgeted("release"), pytest.mark.filterwarnings("ignore::UserWarning")]

DUEL = "duel --protocol accept-below-promise --check agreement --seeds 0:200 --max-failures 1"
SEARCHES = {
    "hunt": "duel --seeds 0:3",
    "paxos": DUEL,
    "mutant": DUEL,
    "found": "--protocol mine.py:Echo --seeds 0:2 --set failed_nodes=1",
}
"""By the name of its folder, a search that takes over each journal."""


@in_every_project
@pytest.mark.usefixtures("project", "no_fresh_process")
def test_every_file_opens():
    files = stored_files()

    assert files
    for file in sorted(files, key=lambda file: file.name.endswith(("journal.jsonl", "hunt.jsonl"))):
        open_file(file)


def open_file(file):
    if is_failure_file(file):
        saved = json.loads(file.read_bytes())
        assert len(as_failure(str(file), trust=True).schedule) == len(saved["schedule"]), file
    elif is_token_file(file):
        for token in file.read_text(encoding="utf-8").split():
            assert as_failure(token, trust=True).check, file
    elif file.suffix == ".gz":
        unpacked = Path(file.stem)
        unpacked.write_bytes(gzip.decompress(file.read_bytes()))
        open_file(unpacked)
    elif file.suffix == ".jsonl":
        open_lines(file)
    elif file.suffix == ".parquet":
        assert len(load_table(file)), file
    elif file.suffix == ".toml":
        open_settings = read_plan if is_plan(tomllib.loads(file.read_text())) else Scenario.load
        assert open_settings(file), file
    elif file.name == "plan.json":  # 0.1.0 wrote it beside a table, and no release reads it
        assert json.loads(file.read_bytes())
    else:
        assert file.suffix == ".py", f"no case for {file}"
        ast.parse(file.read_bytes())


def open_lines(file):
    """Open a trace, a journal, or a list of runs with their digests."""
    first, *others = map(json.loads, file.read_bytes().splitlines())
    if "format" not in first:
        for row in (first, *others):
            if "experiments/" not in str(row):  # those files belong to the repository
                assert scenario_of_row(row), row
    elif "trace" in first["format"]:
        code, _, told = in_process("check", str(file), "--trust")
        assert code in (0, 1), told
        code, _, told = in_process("show", str(file), "--trust")
        assert code == 0, told
    else:
        search = SEARCHES[file.parent.name].split()
        code, _, told = in_process("fuzz", *search, "--jobs", "1", "--out", str(file.parent))
        assert code != 2, told
