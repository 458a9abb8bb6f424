"""Notebooks run from top to bottom, and are committed with small outputs."""

import json
import re
from pathlib import Path

import pytest

pytestmark = pytest.mark.unbudgeted("manual")

NOTEBOOKS = sorted((Path(__file__).parent.parent / "notebooks").glob("*.ipynb"))
BYTES_MAX = 200_000


def printed(notebook):
    outputs = [output for cell in notebook["cells"] for output in cell.get("outputs", ())]
    return ["".join(output["text"]) for output in outputs if output.get("name") == "stdout"]


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
@pytest.mark.extras
def test_a_notebook_runs_from_top_to_bottom(path: Path) -> None:
    from docs.notebook_outputs import executed  # noqa: PLC0415 - needs the extra `slow`

    notebook = executed(path)

    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    assert [cell.execution_count for cell in cells] == list(range(1, len(cells) + 1))
    assert all(cell.outputs for cell in cells[1:])  # the first one may only import
    saved = json.loads(path.read_text(encoding="utf-8"))
    assert printed(notebook) == printed(saved), "run `make notebook-outputs`"


def test_notebooks_hold_small_outputs_and_nothing_of_the_machine_they_were_written_on() -> None:
    assert NOTEBOOKS
    for path in NOTEBOOKS:
        text = path.read_text(encoding="utf-8")
        assert len(text) <= BYTES_MAX, path.stem
        assert not re.findall(r'<iframe|<script|"stderr"|\.venv|[ "]/(?:tmp|home)/', text), (
            path.stem
        )
        assert re.search("image/(png|svg)", text), path.stem
        notebook = json.loads(text)
        code = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
        assert all(cell["outputs"] for cell in code[1:]), path.stem
        assert not [cell["id"] for cell in notebook["cells"] if cell["metadata"]], path.stem
        assert set(notebook["metadata"]) == {"kernelspec", "language_info"}, path.stem
        assert set(notebook["metadata"]["language_info"]) == {"name"}, path.stem
