"""Every kind of file is read however it was saved, and a damaged one is an InputError."""

import subprocess
import sys

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from parser_fuzzing import PARSERS, is_accepted
from shell import assert_refuses, in_process

from paxos_des import Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos.mutants.mutant import saved_schedule
from paxos_des.support.text import csv_cell, decode_text


@pytest.mark.parametrize("command", ["run", "check", "replay"])
def test_scenarios_traces_and_failures_are_read_however_they_were_saved(command, tmp_path):
    path = tmp_path / "file"
    simulate(Scenario.named("duel"), seed=1).trace.save(path)
    text = {
        "run": 'name = "Köln"\nrequests = 2\n',
        "check": path.read_text("utf-8"),
        "replay": saved_schedule("ignores-accepted-values").read_text("utf-8"),
    }[command]
    results = set()
    for encoding, end in (
        ("utf-8", "\n"),
        ("utf-8-sig", "\r"),
        ("utf-16", " \r\n\r\n"),
        ("utf-16-le", "\n"),
    ):
        path.write_bytes(text.strip().replace("\n", end).encode(encoding))
        code, out, _ = in_process(command, str(path), "--json")
        results.add((code, out.split('"digest"')[1][:20]))

    assert len(results) == 1


@given(st.text(st.characters(codec="utf-8", exclude_characters="\0\r\x1a\ufeff")), st.booleans())
@example("é", True)
@example("Ã¶", True)
@example("# coding: cp1252\nµ", True)
def test_valid_utf_8_is_never_misread(text, any_code_page):
    for encoding in ("utf-8", "utf-8-sig"):
        content = text.encode(encoding)

        assert decode_text(content, "", InputError, any_code_page=any_code_page) == text


@pytest.mark.parametrize("encoding", ["cp1252", "utf-16", "utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("line", ["Köln,Oslo,20\n", "12\xa0ms\n", "€;Œ;\u2013\n", '{"a":"é"}'])
def test_short_and_repetitive_files_are_read_in_the_encodings_of_windows(line, encoding):
    for text in (line, line + "\n", line * 400):
        assert decode_text(text.encode(encoding), "", InputError, any_code_page=True) == text


def test_a_file_that_must_be_unicode_is_refused_with_the_line_of_the_wrong_byte():
    with pytest.raises(InputError, match="0xf6 in line 2"):
        decode_text('a = 1\nname = "Köln"\n'.encode("cp1252"), "", InputError)


@pytest.mark.parametrize("text", ["a = " + "[" * 101 + "]" * 101, "a" + ".a" * 200 + " = 1"])
def test_deep_nesting_is_refused_with_the_limit(text, tmp_path):
    (tmp_path / "deep.toml").write_text(text)

    assert_refuses("the limit is 100 levels", in_process("run", str(tmp_path / "deep.toml")))


@pytest.mark.parametrize("name", PARSERS)
def test_a_damaged_file_is_read_or_refused(name, tmp_path):
    assert {is_accepted(name, seed, tmp_path / "file") for seed in range(100)} == {True, False}


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("command", ["fuzz duel --seeds 0:3 --out found", "replay ballot-reuse"])
def test_files_are_read_and_written_without_what_only_posix_has(command, tmp_path):
    script = (
        "import os, signal, sys; sys.modules['fcntl'] = None; "
        "del os.O_NONBLOCK, signal.SIGVTALRM, signal.setitimer; os.supports_dir_fd.clear(); "
        f"from paxos_des.cli.main import main; print('exit', main({command.split()}))"
    )
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True, check=True
    )

    assert done.stdout.endswith(f"exit {int('replay' in command)}\n"), done.stderr


def test_a_character_that_only_looks_like_a_space_is_named(tmp_path):
    path = tmp_path / "pasted.toml"
    path.write_text("clients = 1\nrequests =\N{NO-BREAK SPACE}2\n", "utf-8")
    assert_refuses("column 11): it is a no-break space", in_process("run", str(path)))


@pytest.mark.parametrize(
    ("text", "cell"),
    [
        *((text, f"'{text}") for text in ("=1+1", "+a", "-5ms", "@a", "\t=1", "-1+1", "'=1")),
        *((text, text) for text in ("-5", "+1.5e-3", "a=1", "'a", "")),
    ],
)
def test_a_cell_is_no_formula(text, cell):
    assert csv_cell(text) == cell
