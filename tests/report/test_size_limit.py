"""A run that is too long for an HTML report gets a message before any work is done."""

import pytest
from shell import in_process

from paxos_des import InputError, simulate
from paxos_des.cli import show
from paxos_des.report.page import page, size_limit


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run = simulate("steady", requests=1, record="trace")
    run.trace.save("run.jsonl")
    return run


def test_a_run_over_the_limit_is_rejected_without_a_replay(run, monkeypatch):
    monkeypatch.setattr(size_limit, "ENTRIES_MAX", len(run.trace) - 1)
    monkeypatch.delattr(page, "tell")
    monkeypatch.delattr(show, "_run_of_trace")

    with pytest.raises(InputError, match="--perfetto"):
        run.timeline("run.html")
    for command in (("show", "run.jsonl"), ("run", "steady", "--set=requests=1")):
        code, _, said = in_process(*command, "--html", "run.html")
        assert (code, "--perfetto" in said) == (2, True)


def test_a_long_run_gets_one_warning_and_its_report(run, monkeypatch, tmp_path):
    monkeypatch.setattr(size_limit, "ENTRIES_MAX", len(run.trace))
    monkeypatch.setattr(size_limit, "QUICK_EVENTS_MAX", run.stats.events - 1)

    code, _, said = in_process("show", "run.jsonl", "--html", "run.html")

    assert (code, said.count("--perfetto")) == (0, 1)
    assert (tmp_path / "run.html").is_file()


def test_events_without_a_step_add_little_to_the_estimate(monkeypatch):
    said = []
    monkeypatch.setattr(size_limit, "warn_about_input", lambda text, _: said.append(text))

    size_limit.warn_if_slow(100_000, steps=1_000)
    size_limit.warn_if_slow(100_000, steps=100_000)

    assert ["about 40 s" in text for text in said] == [True]
