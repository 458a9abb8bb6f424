"""The saved reference of the Python API. `test_docs.py` tests that it is current."""

import re
from importlib import import_module
from pathlib import Path

PAGE = (Path(__file__).parents[1] / "docs/reference/python.md").read_text(encoding="utf-8")
FRONT_DOORS = [
    f"paxos_des{name}" for name in ("", ".search", ".testing", ".sweep", ".paxos", ".checks")
]
ENTRIES = re.findall(
    r"^### `?(\w+)`?\n\n(?:`|```text\n)([\w.]+)\.(\w+)[^`]*`+\n(.*?)(?=^##|^<!--)",
    PAGE,
    re.MULTILINE | re.DOTALL,
)
"""Each has its heading, its module, its name, and the text below the code."""


def test_every_entry_begins_with_its_name_in_a_front_door() -> None:
    assert len(ENTRIES) == PAGE.count("\n### ")
    for heading, module, name, _ in ENTRIES:
        assert (name, module in FRONT_DOORS) == (heading, True)
        exec(f"from {module} import {name}", {})  # noqa: S102 - as a reader would


def test_every_name_of_a_front_door_has_one_entry() -> None:
    public = [(door, name) for door in FRONT_DOORS for name in import_module(door).__all__]
    public.append(("paxos_des.testing", "profiles"))  # a module

    assert sorted((module, name) for _, module, name, _ in ENTRIES) == sorted(public)


def test_every_entry_has_a_description() -> None:
    description = re.compile(r"\n(?!Members: |Other members: )[^-\s]")  # not a list of members

    assert [name for name, _, _, text in ENTRIES if not description.match(text)] == []


def test_every_member_and_parameter_has_a_description() -> None:
    items = [(name, one) for name, *_, text in ENTRIES for one in re.findall(r"\n- (`.*)", text)]

    assert len(items) > len(ENTRIES)
    assert [item for item in items if not re.search(r"`(<br>|: )\S", item[1])] == []


def test_no_text_refers_to_a_constant_or_a_module_without_an_entry() -> None:
    named = re.findall(r"`([A-Z][A-Z_]{3,}|paxos_des\.[\w.]+)`", PAGE)
    entries = {one for _, module, name, _ in ENTRIES for one in (name, f"{module}.{name}")}

    assert set(named) - entries - set(FRONT_DOORS) == set()
