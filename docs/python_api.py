"""The reference of the Python API. Griffe reads the signatures and docstrings from the source."""

from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import griffe

SECTIONS = {
    "Run a scenario": """simulate Scenario Run Stats ClientRecord NemesisRecord FORGOTTEN
        checks.Violation Choice ChoiceKey describe with_deliveries Cluster Simulation InputError
        NotSimulatedError""",
    "Write a protocol": """Node Program Request UNKNOWN Storage NodeId same_value paxos.Acceptor
        paxos.Leader paxos.Prepare registered""",
    "Find, shrink and replay failures": """search.fuzz search.FuzzReport search.Failure
        search.replay search.replay_failure search.Replayed search.shrink search.Shrunk
        search.explore search.Exploration""",
    "Test with Hypothesis": """testing.runs testing.scenarios testing.assert_histories_agree
        testing.assert_safe testing.SafetyViolation testing.UntestedWarning testing.ClusterMachine
        testing.LiveCluster testing.assert_fixed testing.profiles""",
    "Measure": """sweep.sweep sweep.read_plan sweep.summarize sweep.compare paxos.PARTS
        sweep.provenance_of sweep.new_figure sweep.plot_metric sweep.plot_service sweep.save""",
    "Built-in bugs": """paxos.MUTANTS paxos.Mutant paxos.mutant_named paxos.register_mutant
        paxos.saved_schedule paxos.BUGS paxos.program_2009 paxos.with_bugs""",
}
"""The names of each section, by their import paths below `paxos_des`."""

MEMBERS = {
    "Scenario": "named load replace with_settings to_dict node_names client_names total_requests",
    "Cluster": "env machines processes trace",
    "Simulation": "start advance enabled step finish",
    "Storage": "log map update",
    "ClusterMachine": "scenario variations cluster",
    "Acceptor": "votes",
    "Leader": "",
}
"""The members to list, for classes whose other members are internal."""
CONSTRUCTED = ("Simulation", "LiveCluster")
"""Classes whose constructor is shown."""
LINE_MAX = 96

_INTRODUCTION = """# Python API

`Scenario` takes the [scenario keys](scenario-keys.md) as keywords, and has them as attributes.
Names that end in `_us` are whole microseconds. To add SimPy processes to a run, use
`simulate(extend=…)`: see [Your own SimPy processes](../simpy.md)."""


def python_api() -> str:
    """Return the page."""
    contents, parts = [], []
    for title, listed in SECTIONS.items():
        paths = listed.split()
        names = (path.rpartition(".")[2] for path in paths)
        links = ", ".join(f"[`{name}`](#{name.lower()})" for name in names)
        contents.append(f"- **{title}:** {links}")
        parts.append(f"## {title}")
        parts += (part for path in paths for part in _entry(path))
    return "\n\n".join([_INTRODUCTION, "\n".join(contents), *parts])


@cache
def _package() -> Any:
    return griffe.load("paxos_des", search_paths=[Path(__file__).parents[1]])


def _entry(path: str) -> Iterator[str]:
    found = _package()[path]
    module, _, name = f"paxos_des.{path}".rpartition(".")
    code = f"from {module} import {name}"
    if found.is_function or name in CONSTRUCTED:
        function = found if found.is_function else found["__init__"]
        code += f"\n\n{_signature(name, function, may_wrap=True)}"
    yield f"### {name}\n\n```text\n{code}\n```"
    yield from _paragraphs(found)
    if found.is_class and (members := "\n".join(_members(found))):
        yield members


def _members(found: Any) -> Iterator[str]:
    described = {
        item.name: item.description
        for section in _sections(found)
        if section.kind.value == "attributes"
        for item in section.value
    }
    public = [name for name in found.members if not name.startswith("_")]
    for name in sorted(described.keys() - found.all_members.keys()):  # assigned in a tuple
        yield f"- `{name}`<br>{' '.join(described[name].split())}"
    for name in MEMBERS[found.name].split() if found.name in MEMBERS else public:
        member = found.all_members[name]
        code = _signature(name, member) if member.is_function else _annotated(name, member)
        text = " ".join(" ".join([described.get(name, ""), *_paragraphs(member)]).split())
        yield f"- `{code}`<br>{text}" if text else f"- `{code}`"


def _sections(found: Any) -> list[Any]:
    return list(found.docstring.parse("numpy", warnings=False)) if found.docstring else []


def _paragraphs(found: Any) -> Iterator[str]:
    for section in _sections(found):
        match section.kind.value:
            case "text":
                yield section.value
            case "parameters":
                names: dict[str, list[str]] = {}
                for item in section.value:
                    names.setdefault(" ".join(item.description.split()), []).append(item.name)
                yield "\n".join(f"- `{'`, `'.join(one)}`: {text}" for text, one in names.items())
            case "raises" | "returns" | "warns" as kind:
                for one in section.value:
                    yield f"{kind.capitalize()} `{one.annotation}`: {one.description}"
            case kind:
                assert kind == "attributes", f"{found.path}: cannot format the section {kind}"


def _annotated(name: str, found: Any) -> str:
    return f"{name}: {found.annotation}" if found.annotation else name


def _signature(name: str, function: Any, *, may_wrap: bool = False) -> str:
    parts: list[str] = []
    for one in function.parameters:
        if one.name in ("self", "cls"):
            continue
        stars = {"var_positional": "*", "var_keyword": "**"}.get(one.kind.name, "")
        if one.kind.name == "keyword_only" and not any(part[0] == "*" for part in parts):
            parts.append("*")
        default = "" if stars or one.default is None else f" = {one.default}"
        parts.append(f"{_annotated(stars + one.name, one)}{default}")
    result = "" if str(function.returns) == "None" else f" -> {function.returns}"
    line = f"{name}({', '.join(parts)}){result}"
    if may_wrap and len(line) > LINE_MAX:
        return "\n".join([f"{name}(", *(f"    {part}," for part in parts), f"){result}"])
    return line
