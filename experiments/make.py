"""Do experiments again: run their plans, and draw their figures.

python -m experiments.make acceptor-failures wan …

An experiment is a folder with plans (`*.toml`), `figure.py`, and `README.md`. Its tables and
figures are in `results/`, a table for each plan. A plan that was interrupted continues.
"""

import os
import runpy
import sys
from pathlib import Path

from paxos_des.sweep import read_plan, sweep

HERE = Path(__file__).parent
UNFINISHED = HERE.parent / ".cache" / "sweeps"


def make(experiment: str, jobs: int = 2) -> None:
    """Run all plans of an experiment, and draw its figures."""
    folder = HERE / experiment
    (folder / "results").mkdir(exist_ok=True)
    for plan in sorted(folder.glob("*.toml")):
        wanted = read_plan(os.path.relpath(plan))  # a table records the paths in its scenario
        table = sweep(**wanted, out=UNFINISHED / experiment / plan.stem, jobs=jobs)
        table.to_parquet(folder / "results" / f"{plan.stem}.parquet", compression="zstd")
    runpy.run_path(str(folder / "figure.py"), run_name="__main__")


if __name__ == "__main__":
    for name in sys.argv[1:]:
        if not (HERE / name / "figure.py").is_file():
            sys.stderr.write(f"expected a folder in experiments/ with a figure.py, got {name!r}\n")
            sys.exit(2)
    for name in sys.argv[1:]:
        make(name)
