"""The example of the guide, beyond the commands that `test_docs.py` follows."""

import json
from functools import reduce
from pathlib import Path

import pytest
from pages import blocks, changed, commands, run_python, type_all

pytestmark = pytest.mark.unbudgeted("manual")

PAGE = (Path(__file__).parents[2] / "docs" / "libraries.md").read_text(encoding="utf-8")
LIBRARY, ADAPTER = blocks("python", PAGE)
FAILING = f"$ {commands(PAGE)[1]}"
OPTIONS = "--protocol adapter.py:Tickets --set transport=ordered --set requests=4"


def typed(folder, library, *commands):
    (folder / "tickets.py").write_text(library)
    (folder / "adapter.py").write_text(ADAPTER)
    return list(type_all("\n".join(("```console", *commands, "```\n")), folder))[1:]


def test_the_missing_fsync_is_found_shown_and_mended(tmp_path):
    replay = "$ paxos-des replay twice/*.json"
    done = typed(tmp_path, LIBRARY, FAILING, replay)
    assert [one.code for one in done] == [1, 1], done
    [file] = tmp_path.glob("twice/*.json")
    assert json.loads(file.read_text())["found"]["libraries"] == "tickets"

    mended = reduce(changed, blocks("diff", PAGE), LIBRARY)
    [again] = typed(tmp_path, mended, FAILING.replace("twice", "again"))
    assert again.code == 0, again
    assert not (tmp_path / "issued").exists()


@pytest.mark.parametrize(
    "command", ["run", "fuzz --seeds 0:2", "sweep --vary clients=1,2 --replications 1 --out table"]
)
def test_a_gap_makes_a_command_unknown(tmp_path, command):
    library = "import time; time.sleep(1)\n" + LIBRARY
    [done] = typed(tmp_path, library, f"$ paxos-des {command} {OPTIONS}")
    assert done.code == 3, done
    assert "not simulated (tickets.py, line 1" in done.output


def test_hypothesis_draws_runs(tmp_path):
    typed(tmp_path, LIBRARY)
    source = """
from hypothesis import given, settings
from paxos_des.testing import assert_histories_agree, runs, scenarios
@settings(max_examples=10, deadline=None, derandomize=True)
@given(runs(scenarios(protocol="adapter.py:Tickets", transport="ordered")))
def test(run):
    assert_histories_agree(run)
    print(run.stats.messages)
test()
"""
    assert "'Ticket'" in run_python(source, tmp_path)
