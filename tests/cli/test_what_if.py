"""`replay` and `show` of a failure that options, or an editor, have changed."""

import json
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest
from failures import duel_failure
from shell import assert_refuses, in_process

from paxos_des.paxos import MUTANTS, saved_schedule
from paxos_des.search import Failure
from paxos_des.search.failures.edits import checksum_of
from paxos_des.search.failures.tokens import token_of

FILE = "failure.json"


@cache
def small():
    saved = Failure.load(saved_schedule("accept-below-promise"))
    return replace(Failure.of(saved.scenario, saved.schedule, saved.check), original=duel_failure())


@pytest.fixture(autouse=True)
def saved(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    small().save(FILE)


def edit(*changes):
    document = json.loads(Path(FILE).read_text())
    for change in changes:
        change(document)
    Path(FILE).write_text(json.dumps(document))


def as_version_2(document):
    document["version"] = 2
    del document["checksum"]


def drop_first(document):
    del document["schedule"][0]


def name_no_message(document):
    document["schedule"][0]["key"]["what"]["ballot"] = [9, 0]


def add_acceptors(document):
    document["scenario"]["acceptors"] = 7


def replayed(*options, file=FILE):
    code, printed, _ = in_process("replay", file, "--json", *options)
    return code, json.loads(printed)


def test_a_minimal_failure_passes_without_any_of_its_overrides():
    before = Path(FILE).read_bytes()
    assert replayed("--exact")[0] == 1
    for number, says in enumerate(small().words().overrides, start=1):
        code, found = replayed("--without", str(number))
        assert (code, found["notes"]) == (0, [f"without: override {number}: {says}"])
    assert Path(FILE).read_bytes() == before


@pytest.mark.parametrize("change", [drop_first, name_no_message, add_acceptors])
def test_an_edited_file_is_run_as_it_reads(change):
    edit(change)

    code, found = replayed()

    assert (code, found["verdicts"]["agreement"]) == (0, "ok")
    assert found["notes"][0].startswith("edited")
    assert in_process("show", FILE)[1].startswith("agreement is not violated")


def test_formatting_and_other_code_are_no_edits():
    text = Path(FILE).read_text().replace("accept-below-promise", "multi-paxos")
    document = json.loads(text.replace(".0,", ",").replace("lose the", "drop the"))
    Path(FILE).write_text(json.dumps(document, sort_keys=True, indent=8), encoding="utf-16")

    failure = Failure.load(FILE)

    assert (failure.is_edited, failure.original.schedule) == (False, duel_failure().schedule)


def test_a_file_that_is_not_edited_is_also_judged_as_it_was_found():
    replace(small(), schedule=()).save(FILE)

    code, found = replayed("--set", "clients=2")

    assert (code, found["violated_in_other_run"]) == (1, True)
    assert replayed("--exact")[1]["verdicts"]["agreement"] == "ok"
    assert replayed("--exact", "--as-found")[1]["digest"] == duel_failure().digest


@pytest.mark.parametrize(("change", "code"), [(drop_first, 1), (add_acceptors, 0)])
def test_an_edit_to_a_file_without_a_checksum_needs_exact_unless_it_adds_nodes(change, code):
    edit(as_version_2, change)

    assert (replayed()[0], replayed("--exact")[0]) == (code, 0)


def test_no_override_is_applied_to_another_message_in_silence():
    edit(as_version_2, name_no_message)

    for command in (("replay",), ("show",), ("show", "--mermaid"), ("show", "--html", "it.html")):
        said = " ".join("".join(in_process(*command, FILE)[1:]).split())
        assert said.index("(9, 0)") < said.index("matches nothing, and was applied as")
    code, found = replayed("--exact")
    assert (code, len(found["unused_overrides"]), found["notes"]) == (0, 1, [])


def test_another_protocol_replaces_one_that_does_not_exist():
    Path(FILE).write_text(Path(FILE).read_text().replace("accept-below-promise", "gone.py:Gone"))

    for file in (FILE, token_of(small()), "accept-below-promise"):
        assert replayed("--protocol", "accept-below-promise", file=file)[0] == 1
        assert replayed("--exact", "--set", "protocol=multi-paxos", file=file)[0] == 0


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("options", [("--protocol", "multi-paxos"), ("--set", "leaders=1")])
def test_a_change_holds_in_every_run(options):
    assert replayed(*options)[0] == 0
    assert replayed(*options, "--as-found")[0] == 0


def test_a_link_that_is_set_to_lose_nothing_loses_nothing():
    duel_failure().save(FILE)
    drops = [one for one in duel_failure().schedule if one.key.kind == "drop"]

    notes = replayed("--exact", "--set", "drop=0")[1]["notes"]

    assert sum("--set has made impossible: lose" in one for one in notes) == len(drops) > 0


def test_the_next_command_shows_the_same_run():
    printed = in_process("replay", FILE, "--without", "1", "--set", "horizon=3s")[1]

    _, *command = printed.splitlines()[-1].split()

    shown = in_process(*command, "--all")[1]
    assert shown.startswith("agreement is not violated")
    assert "3s" in shown
    assert "\n  2  " in shown
    assert "\n  1  " not in shown


def test_refuses_what_cannot_be_changed():
    small().replay("trace").trace.save("trace.jsonl")

    assert_refuses("--without: expected at most", in_process("replay", FILE, "--without", "99"))
    assert_refuses("--as-found", in_process("replay", FILE, "--without", "1", "--as-found"))
    assert_refuses("acceptors", in_process("show", FILE, "--set", "aceptors=3"))
    assert_refuses("got the trace", in_process("show", "trace.jsonl", "--set", "drop=0"))


def test_no_built_in_failure_counts_as_edited():
    documents = [json.loads(saved_schedule(name).read_bytes()) for name in MUTANTS]

    assert [one["checksum"] for one in documents] == list(map(checksum_of, documents))


def test_show_draws_the_run_as_it_was_found():
    _, *command = in_process("replay", FILE, "--as-found")[1].splitlines()[-1].split()

    shown = json.loads(in_process(*command, "--json")[1])

    assert shown["violation"]["time_us"] == duel_failure().time_us != small().time_us


def test_a_violation_after_the_horizon_is_named():
    edit(lambda document: document["scenario"].update(horizon="5ms"))

    code, found = replayed()

    setting = found["reason"].partition("--set ")[2].partition(",")[0]
    assert (code, replayed("--set", setting)[0]) == (0, 1)


def test_no_run_goes_beyond_a_horizon_that_is_set():
    assert replayed("--set", "horizon=3ms")[1]["violations"] == []
