"""What users of Windows type, in cmd.exe. `make windows` runs these under Wine."""

import json
import os
import re
import shutil
import subprocess
import sys
from html import unescape
from importlib import import_module
from pathlib import Path

import pytest
from excerpts import is_shown
from pages import BLOCK, README, ROOT, apply_diff, blocks, commands, copy_readme_files, starters_in
from programs import results_of
from windows.linux_results import FOLDER, RUNS, SEARCHES, digest_of

from paxos_des.errors import NotSimulatedError
from paxos_des.paxos.mutants.mutant import SCHEDULES
from paxos_des.search import Failure
from paxos_des.support.shell_words import quote_word

pytestmark = pytest.mark.skipif(sys.platform != "win32", reason="run `make windows`")
SAME = "the same as when the failure was saved"


def typed(line, folder):
    """Return the exit code and the output of a line, as typed after activating the environment."""
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    done = subprocess.run(
        f'cmd /s /c "{line}"', cwd=folder, env={**os.environ, "PATH": path},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", check=False,
    )  # fmt: skip
    return done.returncode, done.stdout


def printed_commands(output):
    return re.findall(r"^(?:save +|  )(paxos-des .*)", output, re.MULTILINE)


def assert_repeats(line, folder):
    code, output = typed(line, folder)
    assert (code, SAME in output, "not the same" in output) == (1, True, False), output


@pytest.mark.parametrize("name", RUNS)
def test_a_run_has_the_digest_of_linux(name):
    assert digest_of(name) == json.loads((FOLDER / "digests.json").read_bytes())[name]


def test_sqlite_uses_the_simulated_files(monkeypatch):
    """Its files contain its version, so the digest is another one."""
    monkeypatch.syspath_prepend(FOLDER)
    library = "system_questions"
    assert results_of(lambda _: import_module(library).database(), [library]) == [[7, True]]


def test_a_node_can_print_while_pytest_captures_but_not_write_to_an_open_file(tmp_path):
    assert results_of(lambda _: sys.stderr.write("hello")) == [5]
    with (tmp_path / "real").open("w") as file, pytest.raises(NotSimulatedError):
        results_of(lambda _: file.write("hello"))


@pytest.mark.parametrize("name", SEARCHES)
def test_a_failure_of_linux_replays(name):
    assert_repeats(f"paxos-des replay {name}\\*.json", FOLDER)


def test_the_saved_failures_of_the_built_in_bugs_replay():
    failures = [Failure.load(file) for file in SCHEDULES.glob("*.json")]
    assert [one.replay().digest for one in failures] == [one.digest for one in failures] != []


def test_the_commands_of_the_readme_print_what_it_shows(tmp_path):
    (test,) = blocks("python", README)
    (tmp_path / "test_agreement.py").write_text(test, encoding="utf-8")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = --hypothesis-seed=0\n")
    copy_readme_files(tmp_path)
    for name in ("raft", "pysyncobj"):
        shutil.copytree(ROOT / "experiments" / name, tmp_path / "experiments" / name)

    lines, results = [], []
    for _, kind, text in BLOCK.findall(README):
        if kind == "diff":
            apply_diff(text, starters_in(tmp_path), tmp_path)
        elif kind == "console" and "make " not in text:
            for line in commands(f"```console\n{text}```"):
                lines.append(line.partition("  #")[0])
                results.append(typed(lines[-1], tmp_path))
    results.append(
        typed("paxos-des run --protocol experiments/raft/raft.py:Raft --seed 1", tmp_path)
    )
    results.append(typed("paxos-des replay experiments/pysyncobj/partial-snapshot.json", tmp_path))
    codes, outputs = zip(*results, strict=True)

    printed = " ".join(" ".join(outputs).split())
    assert codes == (0, 0, 1, 1, 1, 0, 0, 0, 0, 0, 1), printed
    assert is_shown("".join(blocks("text", README)), printed), printed
    assert SAME in outputs[-1]
    assert SAME in outputs[3]  # the replay before the fix
    sweep = next(line for line in lines if line.startswith("paxos-des sweep"))
    assert typed(f"{sweep.partition(' --plot')[0]} --out measured --plot", tmp_path)[0] == 0
    assert list(tmp_path.glob("measured/**/*.png")) + list(tmp_path.glob("measured/**/*.svg"))


def test_what_a_search_with_two_jobs_prints_and_saves_can_be_used(tmp_path):
    folder = "it's & found (é→)"
    code, output = typed(
        f'paxos-des fuzz {SEARCHES["paxos"]} --max-failures 1 --jobs 2 --token --out "{folder}"',
        tmp_path,
    )
    assert code == 1, output
    assert "→" in output

    [page] = tmp_path.glob("*/*.html")
    in_page = re.findall(r'id="repeat">.*?<code>(.*?)<', page.read_text(encoding="utf-8"))
    code, of_test = typed(f'python -X utf8 -m pytest -q "{folder}"', tmp_path)
    assert (code, "1 failed" in of_test) == (1, True), of_test
    in_test = re.findall(r"replay +(paxos-des replay .*)", of_test)
    [show] = re.findall(r"inspect +(paxos-des show .*) --step \d+", output)
    [share] = re.findall(r"token +(paxos-des .*)", output)
    assert typed(show, tmp_path)[0] == 0
    for line in (share, unescape(in_page[0]), in_test[0]):
        assert_repeats(line, tmp_path)


def test_a_printed_setting_can_be_pasted(tmp_path):
    setting = r'"nemesis.kinds=[\"crash\", \"pause\"]"'
    settings = f"--set disks=on --set horizon=9s --set {setting} --set name=5%"
    search = f"paxos-des fuzz {SEARCHES['paxos']} {settings}"
    output = typed(f"{search} --max-failures 1 --jobs 1 --no-shrink", tmp_path)[1]
    [line] = [one for one in printed_commands(output) if "--set" in one]
    code, output = typed(line, tmp_path)
    assert (code, "agreement is violated" in output) == (1, True), output


def test_a_program_gets_each_quoted_word_unchanged(tmp_path):
    words = ["", "a b", "it's", 'say "a&b"', "a\\", 'a\\"b', "^<>|&()", "*", "~", "é→", "a=1,2;3"]
    words += ["%PATH%", "a %OS% b", "$x `y`"]
    (tmp_path / "echo.py").write_text("import json, sys; print(json.dumps(sys.argv[1:]))")
    output = typed(" ".join(["python echo.py", *map(quote_word, words)]), tmp_path)[1]
    assert json.loads(output) == words
