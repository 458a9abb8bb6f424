"""Opening a failure, a token or a trace runs no code that came with it, and reads no other file."""

import json
import sys
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

import pytest
from shell import assert_refuses, in_process

from paxos_des import Scenario, simulate
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.scenario import own_protocol
from paxos_des.search.failures import Failure
from paxos_des.search.failures.shell_commands import given_words, scenario_words
from paxos_des.search.failures.tokens import token_of
from paxos_des.testing.failures import assert_fixed

MARK = Path("IMPORTED")
GUEST = """
from pathlib import Path
from paxos_des import Node
Path("IMPORTED").touch()

class Guest(Node):
    def on_request(self, request):
        assert request.number < 1, "second request"
        self.reply(request)

class Modelled(Node):
    model = staticmethod(lambda state, operation: (state, "right"))
    def on_request(self, request):
        self.reply(request, "wrong")

Made = type("Made", (Guest,), {})
result = len("a script")
"""


@pytest.fixture(autouse=True)
def token(tmp_path, monkeypatch):
    """Make files in one folder, and move them to `mine/received`; `mine` is the current folder."""
    monkeypatch.setattr(own_protocol, "_FOLDERS", [])
    monkeypatch.setattr(sys, "path", [*sys.path])
    for name in ("theirs", "mine"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "theirs")
    Path("guest.py").write_text(GUEST)
    scenario = Scenario(protocol="guest.py:Guest", requests=2)
    failure = Failure.of(scenario, (), "no-exceptions")
    failure.save("guest.json")
    simulate(scenario).trace.save("guest.jsonl")
    for machine in ("none", "register"):
        modelled = scenario.replace(protocol="guest.py:Modelled", state_machine=machine)
        simulate(modelled).trace.save(f"{machine}.jsonl")
    MARK.unlink()
    made = token_of(failure)
    monkeypatch.chdir(tmp_path / "mine")
    (tmp_path / "theirs").rename("received")
    return made


def naming(protocol, file="named.json"):
    Path(file).write_text(
        Path("received/guest.json").read_text().replace("guest.py:Guest", protocol)
    )
    return file


@pytest.mark.parametrize(
    "command",
    ["replay @.json", "show @.json", "shrink @.json", "show @.jsonl --html page.html"],
)
def test_code_beside_a_file_runs_only_with_trust(command):
    arguments = command.replace("@", "received/guest").split()
    assert_refuses("--trust", in_process(*arguments))
    assert not MARK.exists()

    code, _, said = in_process(*arguments, "--trust")
    assert (code, said) == (command.startswith("replay"), "importing received/guest.py\n")
    assert MARK.exists()


@pytest.mark.parametrize("command", ["show", "replay"])
@pytest.mark.parametrize(
    "protocol", ['"guest.py"', '"guest.py:Guest"', '{node = "guest.py:Guest"}']
)
def test_a_scenario_file_needs_trust_for_code_outside_the_project(command, protocol):
    folder = Path("received").rename("../outside")
    (folder / "bug.toml").write_text(f"protocol = {protocol}")
    arguments = command, str(folder / "bug.toml"), "--seed", "0"

    assert_refuses("add --trust", in_process(*arguments))
    assert_refuses("add --trust", in_process(*arguments, "--protocol", "multi-paxos"))
    assert not MARK.exists()
    in_process(*arguments, "--trust")
    assert MARK.exists()


def test_a_scenario_file_needs_no_trust_for_code_in_the_project():
    Path("../bug.toml").write_text('protocol = "mine/received/guest.py:Guest"')
    assert in_process("show", "../bug.toml", "--seed", "0")[0] == 0


def test_a_scenario_file_cannot_import_a_module_that_lacks_its_class():
    Path("bug.toml").write_text('protocol = "this:Guest"')
    assert in_process("show", "bug.toml", "--seed", "0")[0] == 2
    assert "this" not in sys.modules


@pytest.mark.parametrize("has_namesake", [False, True])
def test_code_in_a_package_of_the_project_needs_trust_only_if_it_is_ambiguous(has_namesake):
    Path("received/__init__.py").touch()
    Path("received").rename(package := f"own_package_{has_namesake:d}")
    if has_namesake:
        Path("guest.py").write_text(GUEST)

    assert in_process("replay", f"{package}/guest.json")[0] == (2 if has_namesake else 1)
    assert MARK.exists() != has_namesake


def test_a_test_does_not_trust_a_failure_in_another_folder():
    with pytest.raises(ValueError, match="trust=True"):
        assert_fixed("received/guest.json")
    assert not MARK.exists()


def test_a_token_of_ones_own_project_replays_and_names_the_import(token, monkeypatch):
    monkeypatch.chdir("received")
    assert in_process("replay", token, "--verbose")[::2] == (1, "importing guest.py\n")


def test_a_failure_replays_from_the_folder_that_fuzz_wrote(monkeypatch):
    Path("received/found").mkdir()
    naming("guest.py:Made", "received/found/made.json")
    monkeypatch.chdir("received/found")
    assert in_process("replay", "made.json")[0] == 1


def test_a_printed_search_finds_the_code_from_the_current_folder(monkeypatch):
    Path("received/found").mkdir()
    naming("guest.py:Guest", "received/found/guest.json")
    monkeypatch.chdir("received/found")
    scenario = Failure.load("guest.json").scenario

    for words in (scenario_words(scenario), given_words(scenario)):
        file = words[words.index("--protocol") + 1].removesuffix(":Guest")
        assert Path(file).samefile("../guest.py")


def test_a_path_may_leave_the_current_folder_only_within_a_project(tmp_path):
    (tmp_path / "other").mkdir()
    (tmp_path / "other/guest.py").write_text(GUEST)
    for path in (tmp_path / "other/guest.py", "../other/guest.py"):
        assert_refuses("outside your project", in_process("replay", naming(f"{path}:Guest")))
    assert not MARK.exists()
    (tmp_path / "pyproject.toml").touch()
    assert in_process("replay", "named.json")[0] == 1


@pytest.mark.parametrize("start", ["..", "{}"])
def test_a_class_in_use_is_neither_refused_nor_imported_again(start, tmp_path):
    for folder in ("used", "unused"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "__init__.py").write_text(GUEST)
        (tmp_path / folder / "guest.py").write_text(GUEST)
    spec = spec_from_file_location("used_guest", tmp_path / "used/guest.py")
    spec.loader.exec_module(module := module_from_spec(spec))
    MARK.unlink()
    Scenario(protocol=module.Guest)
    start = start.format(tmp_path)

    failure = Failure.load(naming(f"{start}/used/guest.py:Guest"))

    assert failure.scenario.definition.classes == (module.Guest,)
    for name in ("unused/guest.py:Guest", "used/guest.py:Modelled"):
        with pytest.raises(ValueError, match="outside your project"):
            Failure.load(naming(f"{start}/{name}"))
    assert not MARK.exists()


@pytest.mark.parametrize(
    "name",
    ["tool/main.py:Other", "tool/main.py:Node", "tool/main.py:result", "tool:Other",
     "tool.main:Other", "tool.missing:Guest", "a=tool/main.py:Guest,b=tool/main.py:Other"],
)  # fmt: skip
def test_a_module_that_does_not_define_the_class_is_not_run(name):
    Path("tool").mkdir()
    for file in ("__init__.py", "main.py"):
        Path("tool", file).write_text(GUEST)
    said = in_process("replay", naming(name))
    assert_refuses("named.json", said)
    assert ("--trust" in said[2]) == name.endswith((":Node", ":result"))  # the others do not exist
    assert not MARK.exists()


def test_a_trace_is_shown_and_checked_without_its_code(monkeypatch):
    assert "second request" in in_process("show", "received/guest.jsonl")[1]
    assert not MARK.exists()
    monkeypatch.chdir("received")
    code, printed, _ = in_process("check", "guest.jsonl")
    assert (code, "second request" in printed, MARK.exists()) == (1, True, False)


@pytest.mark.parametrize("machine", ["none", "register"])
def test_a_model_of_the_protocol_is_checked_only_with_trust(machine):
    code, printed, _ = in_process("check", f"received/{machine}.jsonl", "--json")
    assert (code, json.loads(printed)["verdicts"]["linearizability"]) == (3, "not checked")
    assert in_process("check", f"received/{machine}.jsonl", "--trust")[0] == 1


def test_no_key_of_a_failure_or_a_trace_reads_a_file():
    Path("other.txt").write_text("private\n")
    samples = {"kind": "samples", "file": "other.txt"}
    failure = json.loads(saved_schedule("accept-below-promise").read_text())
    header = json.loads(Path("received/guest.jsonl").read_text().partition("\n")[0])
    changes = [{key: samples} for key in Scenario().to_dict()] + [
        {"delay.kind": "samples", "delay.file": "other.txt"},
        {"links": [{"from": "*", "to": "*", "delay": samples}]},
        {"latency_matrix": "other.txt"},
        {"protocol": {"node": "received/guest.py:Guest"}},
    ]
    for keys in changes:
        for command, document in (("replay", failure), ("check", header)):
            Path("file").write_text(json.dumps(document | {"scenario": keys}) + "\n")
            code, _, said = in_process(command, "file")
            assert (code, "private" in said, MARK.exists()) == (2, False, False), keys


@pytest.mark.parametrize("folder", ["n=3", "runs/n=3,f=1", "N=3"])
def test_the_path_of_a_protocol_may_contain_an_equals_sign(folder):
    Path(folder).mkdir(parents=True)
    Path(folder, "guest.py").write_text(GUEST)
    Path(folder, "it.toml").write_text('protocol = "guest.py:Guest"')
    name = f"{folder}/guest.py:Guest"
    assert in_process("replay", naming(name))[0] == 1
    assert in_process("run", "--protocol", name)[0] == 1
    assert in_process("run", f"{folder}/it.toml")[0] == 1
    assert list(Scenario(protocol=f"a={name},b={name}").groups) == ["a", "b"]
