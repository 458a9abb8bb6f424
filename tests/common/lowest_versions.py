"""Prints the lower bounds of pyproject.toml as constraints, for `make oldest`."""

import re
import sys
import tomllib
from pathlib import Path

PYPROJECT = Path(__file__).parents[2] / "pyproject.toml"


def lowest_versions():
    """Return each requirement at its lower bound. One without a bound is an error."""
    project = tomllib.loads(PYPROJECT.read_text(encoding="utf-8"))["project"]
    groups = project["dependencies"], *project["optional-dependencies"].values()
    found = set()
    for requirement in (one for group in groups for one in group):
        if not requirement.startswith(project["name"]):
            bound = re.match(r"([\w.-]+)[^>=]*[>=]=([\w.]+)", requirement)
            assert bound, f"{requirement} has no lower bound"
            found.add("==".join(bound.groups()))
    return sorted(found)


if __name__ == "__main__":
    sys.stdout.writelines(f"{line}\n" for line in lowest_versions())
