"""`paxos-des mutants`: the built-in bugs."""

import inspect

from paxos_des.cli.console import (
    Row,
    print_command,
    print_listing,
    print_page,
    print_table,
    print_text,
)
from paxos_des.paxos.mutants import MUTANTS, mutant_named
from paxos_des.paxos.mutants.mutant import GROUPS, Mutant, schedule_path
from paxos_des.search.failures.shell_commands import new_folder, plugin_options, shell_command


def mutants(*, name: str | None, as_json: bool) -> int:
    if name is None and as_json:
        print_listing({one.name: _document(one) for one in MUTANTS.values()})
    elif name is None:
        _write_list()
    elif as_json:
        print_listing(_document(mutant_named(name)))
    else:
        _write_page(mutant_named(name))
    return 0


def _write_list() -> None:
    """Print one table, so that the columns of all groups are aligned."""
    rows: list[Row] = []
    for group in GROUPS:
        rows.append((f"{group}:", ""))
        rows += [(f"  {one.name}", one.summary) for one in MUTANTS.values() if one.group == group]
    print_table(rows)
    print_command("To see the code of one", "paxos-des mutants NAME", apart=True)


def _write_page(mutant: Mutant) -> None:
    print_text(f"{mutant.name}: {mutant.summary}", "")
    rows = [(name, getattr(mutant, name)) for name in ("source", "description", "check")]
    rows.append(("scenario", f"{mutant.preset}: {mutant.scenario.summary}"))
    if mutant.random_delays_only is not None:
        rows.append(("strategies", f"only timed runs can find it: {mutant.random_delays_only}"))
    print_table(rows)
    print_text("")
    print_page(f"{inspect.getsource(mutant.replacement)}\n")
    plugin = plugin_options(mutant.name)
    if schedule_path(mutant.name).is_file():
        print_command(
            "To see its saved counterexample", shell_command("show", mutant.name, *plugin)
        )
    search = ("--check", mutant.check, "--seeds", "0:10000", "--max-failures", "1")
    command = shell_command("fuzz", mutant.name, *search, "--out", new_folder(), *plugin)
    print_command("To search for a counterexample", command)


def _document(mutant: Mutant) -> dict[str, object]:
    names = (
        "name", "group", "summary", "source", "description", "check", "random_delays_only",
    )  # fmt: skip
    return {
        **{name: getattr(mutant, name) for name in names},
        "scenario": mutant.scenario.to_dict(),
        "code": inspect.getsource(mutant.replacement),
    }
