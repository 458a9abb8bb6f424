"""An output replaces only what the user meant it to replace, and never costs the result."""

import json
import os
from pathlib import Path

import pytest

from paxos_des import InputError, simulate
from paxos_des.cli.main import main
from paxos_des.cluster import trace_writer
from paxos_des.search.failures.lookup import as_failure
from paxos_des.sweep.plot import new_figure, save

NOTES = "# my protocol\n"
BUG = "ignores-accepted-values"
RUN = "run --set requests=1"
SWEEP = "sweep --quick --no-diagnose --jobs 1 --set horizon=1500ms --vary acceptors=3"
FAILING = "run --set requests=1 --protocol broken.py"
BROKEN = """
from paxos_des import Node

class Broken(Node):
    def on_request(self, request):
        raise RuntimeError("planted")
"""
needs_full_device = pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("broken.py").write_text(BROKEN)


def contents():
    files = (file for file in Path().rglob("*") if "__pycache__" not in file.parts)
    return {file: file.read_bytes() for file in files if file.is_file()}


def refusal(command, capsys):
    """Return the error of a command that must change and print nothing."""
    before = contents()
    capsys.readouterr()
    assert main(command.split()) == 2
    printed = capsys.readouterr()
    assert (printed.out, contents()) == ("", before)
    return printed.err


@pytest.mark.parametrize(
    "command",
    [
        *(f"run {option}" for option in ("--trace", "--html", "--svg", "--save")),
        *(f"show {BUG} {option}" for option in ("--html", "--svg")),
        f"replay {BUG} --trace",
        f"shrink {BUG} --out",
        "check history.jsonl --svg",
        f"{SWEEP} --csv",
    ],
)
def test_an_output_does_not_replace_a_file_of_another_format(command, capsys):
    Path("mine.py").write_text(NOTES)
    assert "another format" in refusal(f"{command} mine.py", capsys)


@pytest.mark.parametrize("method", ["save", "timeline", "picture", "trace", "failure"])
def test_a_function_does_not_replace_a_file_of_another_format(method):
    failure = as_failure(BUG)
    run = failure.replay("trace")
    write = {"trace": run.trace.save, "failure": failure.save}.get(method) or getattr(run, method)
    Path("mine.json").write_text('{"format": "mine"}')
    before = contents()
    with pytest.raises(InputError, match="another format"):
        write("mine.json")
    assert contents() == before


@pytest.mark.parametrize(
    ("command", "name"),
    [
        (f"shrink {BUG} --out index.json", "index.html"),
        (f"{SWEEP} --out .", "table.parquet"),
        (f"{SWEEP} --out . --plot", "service.svg"),
    ],
)
def test_a_file_that_nobody_named_is_replaced_only_if_we_wrote_it(command, name, capsys):
    Path(name).write_text("<svg></svg>" if name.endswith(".svg") else "<p>my notes</p>")
    assert name in refusal(command, capsys)


def test_a_figure_without_a_suffix_replaces_only_earlier_figures():
    figure, _ = new_figure()
    assert save(figure, "ours", ["svg"]) == save(figure, "ours", ["svg"])
    Path("paper.pdf").write_text("%PDF-1.4 my paper")
    before = contents()
    with pytest.raises(InputError, match=r"paper\.pdf"):
        save(figure, "paper")
    assert contents() == before


def test_a_specification_of_the_user_is_kept():
    main([*RUN.split(), "--trace", "run.jsonl"])
    command = ["check", "run.jsonl", "--tla", "."]
    assert main(command) == main(command) == 0
    Path("MultiPaxos.tla").write_text(NOTES)
    assert main(command) == 2
    assert Path("MultiPaxos.tla").read_text() == NOTES


@pytest.mark.parametrize("name", ["delays.csv", "./folder/../delays.csv", "soft.csv", "hard.csv"])
def test_an_output_does_not_replace_an_input(name, capsys):
    Path("folder").mkdir()
    Path("delays.csv").write_text("one_way_ms\n1\n2\n")
    Path("soft.csv").symlink_to("delays.csv")
    Path("hard.csv").hardlink_to("delays.csv")
    Path("lan.toml").write_text('delay = {kind = "samples", file = "delays.csv"}')
    assert "an input" in refusal(f"{SWEEP} --scenario lan.toml --csv {name}", capsys)


@pytest.mark.parametrize(
    "command",
    [
        "run --trace out --save ./out",
        f"show {BUG} --html out --svg out",
        f"{SWEEP} --out out --csv out/table.parquet",
        f"{SWEEP} --out out --csv out",
        f"{SWEEP} --plot out.png --csv out.png",
    ],
)
def test_two_outputs_cannot_share_a_file(command, capsys):
    assert "writes there too" in refusal(command, capsys)


@pytest.mark.parametrize(
    "command",
    [f"{FAILING} --trace a --html b --svg c --save d", f"{SWEEP} --csv a --out b"],
)
def test_a_command_replaces_its_earlier_output(command):
    first = main([*command.split(), "--seed", "1"])
    before = contents()
    assert main([*command.split(), "--seed", "2"]) == first != 2
    assert contents()[Path("a")] != before[Path("a")]


def test_a_failure_that_an_editor_has_reformatted_is_replaced():
    failure = as_failure(BUG)
    text = json.dumps(failure.to_dict(), sort_keys=True, indent=2)
    Path("bug.json").write_text(text, encoding="utf-16")
    failure.save("bug.json")
    assert json.loads(Path("bug.json").read_text())["format"] == "paxos-des-failure"


def test_outputs_may_share_a_device():
    assert main([*RUN.split(), "--trace", os.devnull, "--svg", os.devnull]) == 0


@needs_full_device
@pytest.mark.parametrize(
    ("command", "result", "other"),
    [
        (f"{FAILING} --save /dev/full --trace kept", "planted", "kept"),
        (f"{FAILING} --save /dev/full --trace kept --json", '"saved": null', "kept"),
        (f"{SWEEP} --csv /dev/full --out .", "availability", "table.parquet"),
        (f"replay {BUG} --trace /dev/full", "violated", "."),
        ("check history.edn --svg /dev/full", "linearizability", "."),
    ],
)
def test_a_full_disk_does_not_cost_the_result(command, result, other, capsys):
    events = (f"{{:process 0, :type :{kind}, :f :write, :value 1}}\n" for kind in ("invoke", "ok"))
    Path("history.edn").write_text("".join(events))
    assert main(command.split()) == 2
    printed = capsys.readouterr()
    assert result in printed.out
    assert "No space left" in printed.err
    assert Path(other).exists()


@pytest.mark.skipif(not Path("/proc/self").exists(), reason="needs a folder that root cannot write")
@pytest.mark.parametrize(
    "command", [f"{SWEEP} --csv", "run --save", "explore --out", f"shrink {BUG} --out"]
)
def test_a_read_only_folder_is_refused_before_the_work(command, capsys):
    assert "/proc/new" in refusal(f"{command} /proc/new", capsys)


def test_a_trace_that_cannot_be_read_again_gives_a_warning(monkeypatch):
    trace = simulate("steady", seed=0, requests=1, record="trace").trace
    longest = max((one for one in trace if "message" in one), key=lambda one: len(str(one)))
    size = len(json.dumps(longest, separators=(",", ":")))
    monkeypatch.setattr(trace_writer, "LINE_MAX", size)
    with pytest.warns(UserWarning, match=f"cannot read .* {longest['message']['type']} message"):
        trace.save("long.jsonl")
