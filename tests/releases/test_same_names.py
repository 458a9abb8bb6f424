"""Today's code has the names, arguments and options that the code of a release has."""

import inspect
from contextlib import suppress
from importlib import import_module

import pytest

FRONT_DOORS = ("", ".search", ".testing", ".sweep", ".paxos", ".checks")


def public_names():
    """Run in any release: see `checkouts.call_in`."""
    found = []
    for door in FRONT_DOORS:
        module = import_module(f"paxos_des{door}")
        for name in module.__all__:
            one = getattr(module, name)
            members = [key for key in dir(one) if key[0] != "_"] if inspect.isclass(one) else []
            parts = {name: one} | {f"{name}.{key}": getattr(one, key, None) for key in members}
            found += [f"{door} {line}" for item in parts.items() for line in lines_of(*item)]
    for name, command in import_module("paxos_des.cli.commands").PROGRAM.commands.items():
        found += [f"{name} {flag}" for option in command.params for flag in option.opts]
    return found


def lines_of(name, one):
    yield name
    with suppress(TypeError, ValueError):  # it has no signature
        for at, argument in enumerate(inspect.signature(one).parameters.values()):
            if argument.kind in (argument.POSITIONAL_OR_KEYWORD, argument.KEYWORD_ONLY):
                yield f"{name}({argument.name}=)"
            if argument.kind == argument.POSITIONAL_OR_KEYWORD:
                yield f"{name}({at}: {argument.name})"


@pytest.mark.unbudgeted("release")
@pytest.mark.compare
def test_the_names_of_the_last_release_are_there(tmp_path):
    from checkouts import COMPARED, call_in  # noqa: PLC0415 - a release runs this file, too

    old, new = (
        call_in(one, __file__, "public_names", cwd=tmp_path) for one in (COMPARED[-1], None)
    )

    assert " simulate(seed=)" in old
    assert sorted({*old} - {*new}) == []
