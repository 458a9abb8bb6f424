"""A saved failure survives the renaming of its class or a parameter, if one match is possible."""

import json
import sys
from pathlib import Path

import pytest
from shell import in_process

from paxos_des import InputError, Scenario, simulate
from paxos_des.search import Failure, replay_failure
from paxos_des.search.failures.tokens import token_of

pytestmark = pytest.mark.usefixtures("no_fresh_process", "few_similar_runs")

CODE = """
from paxos_des import Node

class Counter(Node):
    params = {"step": 1, "start": 0}

    def on_request(self, request):
        total = self.params["start"] + self.params["step"]
        assert total != 3, total
        self.reply(request)
"""
FIX = "total != 3", "total"
CLASS, PARAM = ("Counter", "Sequencer"), ('"step"', '"stride"')


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    (project := tmp_path / "project").mkdir()
    monkeypatch.chdir(project)
    monkeypatch.setattr(sys, "path", [*sys.path])
    edit()
    scenario = Scenario(protocol="counter.py", nodes=1, requests=1, params={"step": 3})
    simulate(scenario).save("bug.json")


def edit(*changes, more=""):
    code = CODE
    for old, new in changes:
        code = code.replace(old, new)
    Path("counter.py").write_text(code + more)


def make_old():
    document = json.loads(Path("bug.json").read_text())
    del document["found"]["declared params"], document["found"]["declared classes"]
    Path("bug.json").write_text(json.dumps(document | {"version": 8}))


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize("changes", [[CLASS], [PARAM], [CLASS, PARAM]])
def test_a_renamed_bug_is_still_there(changes, is_old):
    if is_old:
        make_old()
        changes = [*changes, ('"start": 0', '"start": 0, "unused": 5')]
    edit(*changes)

    replayed = replay_failure("bug.json")

    assert replayed.verdict == "violated"
    assert "is now" in replayed.reason


def test_a_token_follows_a_renamed_class():
    token = token_of(Failure.load("bug.json"))
    edit(CLASS)

    assert replay_failure(token).verdict == "violated"


def test_a_renamed_fix_passes():
    edit(CLASS, PARAM, FIX)

    assert replay_failure("bug.json").verdict == "ok"


@pytest.mark.parametrize("is_old", [False, True])
def test_a_removed_parameter_does_not_set_another_one(is_old):
    if is_old:
        make_old()
    edit(('"step": 1, ', ""), ('self.params["step"]', "1"))

    with pytest.raises(InputError, match="step"):
        replay_failure("bug.json")


def test_two_possible_classes_are_refused():
    edit(CLASS, more="class Other(Sequencer): ...")

    with pytest.raises(InputError, match="Counter"):
        replay_failure("bug.json")


def test_a_moved_class_is_not_taken_for_its_correct_neighbour():
    Path("moved.py").write_text(CODE)
    edit(CLASS, FIX)

    with pytest.raises(InputError, match="Counter"):
        replay_failure("bug.json")


@pytest.mark.parametrize("is_old", [False, True])
def test_a_class_that_was_always_there_is_no_new_name(is_old):
    plain = "class Plain(Node):\n    def on_request(self, request): self.reply(request)\n"
    edit(("class Counter", f"{plain}    params = dict(step=1)\nclass Counter"))
    scenario = Scenario(protocol="counter.py:Counter", nodes=1, requests=1, params={"step": 3})
    simulate(scenario).save("bug.json")
    if is_old:
        make_old()
    Path("counter.py").write_text(Path("counter.py").read_text().partition("class Counter")[0])

    with pytest.raises(InputError, match="Counter"):
        replay_failure("bug.json")


def test_an_old_file_does_not_pass_by_setting_an_unrelated_parameter_to_its_default():
    make_old()
    edit(('"step": 1,', '"verbosity": 3,'), ('self.params["step"]', "1"))

    with pytest.raises(InputError, match="step"):
        replay_failure("bug.json")


def test_a_misspelt_option_is_no_rename():
    assert in_process("replay", "bug.json", "--set", "params={stepp=3}")[0] == 2


def test_a_rename_imports_no_code_from_outside_the_project():
    (outside := Path("../outside")).mkdir()
    Path("bug.json").rename(outside / "bug.json")
    Path("counter.py").unlink()
    (outside / "counter.py").write_text(CODE.replace(*CLASS) + "open('imported', 'w').close()")

    assert in_process("replay", str(outside / "bug.json"))[0] == 2
    assert not Path("imported").exists()
