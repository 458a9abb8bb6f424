"""A protocol whose package is missing is refused with the command that installs it."""

import json
import subprocess
import sys
from pathlib import Path

import pytest
from shell import assert_refuses, in_process

from paxos_des import simulate
from paxos_des.search.failures.edits import with_code
from paxos_des.support.extras import require_packages

SOURCES = {
    "hosted": "from paxos_des import Program\n"
    "class Mine(Program):\n"
    "    packages = ['absent_library']\n"
    "    def main(self): pass\n",
    "imported": "import absent_library.inner\nfrom paxos_des import Node\nclass Mine(Node): pass\n",
}
PROTOCOL = "mine.py:Mine"


@pytest.fixture(autouse=True, params=SOURCES)
def _in_a_project(request, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(SOURCES[request.param], encoding="utf-8")
    Path("other.py").write_text(
        "from paxos_des import Node\nclass Other(Node):\n    def on_start(self): 1 / 0\n",
        encoding="utf-8",
    )


def save_failure(found):
    simulate("own", protocol="other.py:Other").save("bug.json")
    document = with_code(json.loads(Path("bug.json").read_bytes()), {"protocol": PROTOCOL})
    Path("bug.json").write_text(json.dumps(document | {"found": found}), encoding="utf-8")


def refusal(*arguments):
    code, printed, said = in_process(*arguments)
    assert_refuses("absent_library", (code, printed, said))
    return said


def test_run_names_the_command():
    assert refusal("run", "--protocol", PROTOCOL).endswith(" absent_library\n")


@pytest.mark.parametrize("command", ["replay", "show", "shrink"])
@pytest.mark.parametrize(
    "found",
    [
        {"libraries": "a 2, absent_library 1.2.3"},
        {"made with": {"absent_library": "1.2.3 #ab"}},
    ],
)
def test_the_command_has_the_version_of_the_failure(command, found):
    save_failure(found)

    assert refusal(command, "bug.json").endswith(" absent_library==1.2.3\n")


@pytest.mark.parametrize("command", [("check",), ("show",), ("show", "--step", "1")])
def test_the_command_has_the_version_of_the_trace(command):
    simulate("own", protocol="other.py:Other").trace.save("run.jsonl")
    first, *events = Path("run.jsonl").read_text(encoding="utf-8").splitlines(keepends=True)
    header = json.loads(first.replace("other.py:Other", PROTOCOL))
    header["made_with"] = {"absent_library": "1.2.3 #ab"}
    Path("run.jsonl").write_text("".join((json.dumps(header), "\n", *events)), encoding="utf-8")

    code, printed, said = in_process(*command, "run.jsonl", "--trust")

    assert code == (0 if command == ("show",) else 2), "show falls back to the recorded events"
    assert " absent_library==1.2.3\n" in (said if code else printed)


@pytest.mark.parametrize("version", ["1; touch x", "1 --index-url x", "$(x)", "1\n"])
def test_only_a_version_number_of_a_file_enters_the_command(version):
    save_failure({"libraries": f"absent_library {version}"})

    assert refusal("replay", "bug.json").endswith(" absent_library\n")


def test_a_package_that_was_never_installed_gets_no_command():
    save_failure({"made with": {"absent_library": "#ab"}})

    assert "pip install" not in refusal("replay", "bug.json")


@pytest.mark.sampled(every=2)
def test_an_own_package_is_found_beside_the_protocol():
    Path("below/absent_library").mkdir(parents=True)
    Path("below/absent_library/__init__.py").touch()
    Path("below/absent_library/inner.py").touch()
    Path("mine.py").rename("below/mine.py")
    command = sys.executable, "-m", "paxos_des", "run", "--protocol", f"below/{PROTOCOL}"

    assert subprocess.run(command, capture_output=True, check=False).returncode in (0, 3)


def test_one_command_also_installs_what_is_needed_next():
    require_packages("it", "json", also=("absent_two",))
    with pytest.raises(ModuleNotFoundError, match=r" absent_one absent_two$"):
        require_packages("it", "absent_one", also=("json", "absent_two"))
