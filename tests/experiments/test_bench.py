"""The benchmarks: their quick form measures every row."""

import json
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

from experiments.bench import main_uses, run
from experiments.bench.measure import Sample
from experiments.bench.rows import Row
from experiments.bench.stable import StableSample
from experiments.bench.table import Result, missed, two_digits

pytestmark = pytest.mark.quality


def test_the_quick_form_prints_every_row(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    path = tmp_path / "rows.json"

    code = run.main(["--quick", "--out", str(path)])

    lines = capsys.readouterr().out.splitlines()
    rows: list[dict[str, Any]] = json.loads(path.read_text(encoding="utf-8"))[1:]
    measured = [row for row in rows if row["row"] != "growth"]
    assert code == 0
    assert len(measured) == 5 + bool(find_spec("musil"))
    assert any(line.startswith("| start, and") for line in lines)
    for row in measured:
        assert any(line.startswith(f"| {row['row']} |") for line in lines), row
    assert [row["values"] for row in rows if row["row"] == "growth"] == [100, 400]


def test_figures_have_two_digits() -> None:
    figures = map(two_digits, (151_344, 99.6, 9.96, 1.031, 0.0463))

    assert list(figures) == ["150,000", "100", "10", "1.0", "0.046"]


def test_too_much_memory_fails_the_check_only_when_asked(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    sample = Sample(done=100, cpu_s=0.5, bare_per_s=1_000)  # 0.2 to bare, at 5 timeouts each
    rows = {Row(name="row", unit="", reading="speed", sample=lambda: sample): [sample]}
    large = StableSample(values=10, of_messages=sample, imported_mib=30, peak_mib=257)
    result = Result(rows, {10: [large]}, {})
    monkeypatch.setattr(run, "measure_all", lambda _: result)

    assert missed(result) == [
        "stable leader, 10 values: found a peak of 257 MiB; allowed is at most 256 MiB",
    ]
    assert run.main(["--quick"]) == 0
    assert run.main(["--quick", "--check"]) == 1
    assert "bench: stable leader, 10 values" in capsys.readouterr().err


def test_a_main_use_is_timed_through_each_interface(capsys):
    file = Path(run.__file__).parents[1] / "own_protocols" / "mencius.py"

    code = main_uses.main([f"{file}:Site", f"{file}:Site", "--only=small sweep", "--repeats=1"])

    rows = [line.split(" | ") for line in capsys.readouterr().out.splitlines()[2:]]
    assert (code, [row[1] for row in rows]) == (0, ["command", "pytest", "Python"])
    assert all(float(cell) > 0 for row in rows for cell in row[2:5])
