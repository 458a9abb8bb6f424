"""The recipe for mutation testing works on the starter, limited to the mutants of two lines."""

import re

import pytest
from pages import DOCS, blocks, type_all

from experiments.bench.starter_bugs import starter

pytestmark = [pytest.mark.extras, pytest.mark.unbudgeted("manual")]

HARMFUL, HARMLESS = "if isinstance(message, Accept):", "nodes_needed = 1"


def test_a_harmless_mutant_survives_and_a_harmful_one_is_killed(tmp_path):
    (settings,) = [one for one in blocks("toml", DOCS["recipes.md"]) if "[cosmic-ray]" in one]
    (script,) = [one for one in blocks("sh", DOCS["recipes.md"]) if "cosmic-ray" in one]
    lines = [
        line if line.strip() in (HARMFUL, HARMLESS) else f"{line}  # pragma: no mutate"
        for line in starter().splitlines()
    ]
    (tmp_path / "multi.py").write_text(source := "\n".join(lines) + "\n")
    (tmp_path / "mutants.toml").write_text(settings.replace("--seeds 30", "--seeds 3"))
    commands = script.splitlines()
    commands.insert(2, "cr-filter-pragma mutants.sqlite")
    page = "".join(f"$ {command}\n" for command in commands)

    done = type_all(f"```console\n{page}```", tmp_path)

    assert [one.code for one in done] == [0] * len(done), done
    assert re.findall(r"(?m)^\+ +(.*)", done[-1].lines) == ["nodes_needed = 2"]
    assert (tmp_path / "multi.py").read_text() == source
