"""Run the notebooks, or those that are named, and save their outputs: `make notebook-outputs`."""

import re
import sys
from pathlib import Path
from typing import Any

import nbformat
from nbclient import NotebookClient

FOLDER = Path(__file__).parents[1] / "notebooks"
_INTERACTIVE = re.compile(r"<iframe .*?</iframe>|<style>iframe.*?</style>", re.DOTALL)


def executed(path: Path) -> Any:
    """Return a notebook with new outputs. A run keeps its static picture, but not its page."""
    notebook = nbformat.read(path, as_version=4)
    NotebookClient(notebook, timeout=None, record_timing=False, coalesce_streams=True).execute()
    notebook.metadata.language_info = {"name": "python"}
    for cell in notebook.cells:
        for output in cell.get("outputs", ()):
            data = output.get("data", {})
            if "<iframe" in data.get("text/html", ""):
                data["text/html"] = _INTERACTIVE.sub("", data["text/html"])
                del data["text/plain"]  # the whole scenario and schedule
    return notebook


if __name__ == "__main__":
    for file in map(Path, sys.argv[1:]) if sys.argv[1:] else sorted(FOLDER.glob("*.ipynb")):
        nbformat.write(executed(file), file)
