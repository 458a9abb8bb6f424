"""The benchmarks: their quick form measures every row, and what they compare is the same."""

import json
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

from experiments.bench import plain_simpy, run
from experiments.bench.measure import Sample
from experiments.bench.rows import Row
from experiments.bench.stable import StableSample
from experiments.bench.stock import simulate_stock
from experiments.bench.table import Result, missed, two_digits
from paxos_des import Scenario, simulate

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
    assert len(measured) == 10 + 2 * bool(find_spec("musil"))
    assert any(line.startswith("| start, and") for line in lines)
    for row in measured:
        assert any(line.startswith(f"| {row['row']} |") for line in lines), row
    assert [row["values"] for row in rows if row["row"] == "growth"] == [100, 400]


def test_the_program_on_stock_simpy_sends_and_chooses_the_same() -> None:
    scenario = Scenario.named("2009")

    stock = simulate_stock(scenario, seed=0)

    own = simulate(scenario, seed=0, record="nothing")
    assert own.stats.chosen == stock.answered == 1_000
    assert sorted(stock.histories["leader-0"]) == list(range(1_000))
    assert stock.histories["leader-0"] == stock.histories["leader-1"]
    assert dict(stock.messages) == {kind: n for kind, n in own.stats.messages.items() if n}


def test_figures_have_two_digits() -> None:
    figures = map(two_digits, (151_344, 99.6, 9.96, 1.031, 0.0463))

    assert list(figures) == ["150,000", "100", "10", "1.0", "0.046"]


def test_every_message_of_plain_simpy_arrives() -> None:
    for messages in (1, 99):
        assert plain_simpy.process_per_message(messages) == messages
        assert plain_simpy.store_per_receiver(messages) == messages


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
