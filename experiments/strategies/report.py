"""Tables of the strategy benchmark."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from math import inf
from statistics import median

from experiments.strategies.search import Result
from paxos_des.checks import CHECKS
from paxos_des.paxos import MUTANTS
from paxos_des.search.fuzzing.strategies import STRATEGIES

Groups = dict[tuple[str, str], list[Result]]
"""The searches for each mutant and strategy."""


def tables(results: Iterable[Result], *, each_mutant: bool = True) -> Iterator[str]:
    """Yield the lines of the tables as Markdown, optionally with the times for each mutant."""
    groups: Groups = {}
    for result in results:
        groups.setdefault((result.mutant, result.strategy), []).append(result)
    mutants = [name for name in MUTANTS if any(name == mutant for mutant, _ in groups)]
    if each_mutant:
        yield "CPU time to the first failure in ms (of several searches, the median):"
        yield ""
        yield from _strategy_table(groups, mutants)
        yield ""
    yield from _totals_table(groups)
    yield from ["", "Checks that the failing runs violate:", ""]
    yield from _check_table(groups, mutants)


def _strategy_table(groups: Groups, mutants: Sequence[str]) -> Iterator[str]:
    strategies = [one for one in STRATEGIES if any(one == strategy for _, strategy in groups)]
    yield f"| mutant | {' | '.join(strategies)} |"
    yield f"|---|{'--:|' * len(strategies)}"
    for name in mutants:
        cells = [groups.get((name, strategy)) for strategy in strategies]
        texts = ("-" if cell is None else median_ms(cell) for cell in cells)
        yield f"| {name} | {' | '.join(texts)} |"
    found = [
        sum(any(one.found for one in groups.get((name, strategy), ())) for name in mutants)
        for strategy in strategies
    ]
    yield f"| found, of {len(mutants)} | {' | '.join(map(str, found))} |"


def _totals_table(groups: Groups) -> Iterator[str]:
    searches: dict[str, list[Result]] = {strategy: [] for strategy in STRATEGIES}
    for (_, strategy), results in groups.items():
        searches.setdefault(strategy, []).extend(results)
    yield "| strategy | searches | successful | median CPU time in ms |"
    yield "|---|--:|--:|--:|"
    for strategy, results in searches.items():
        if results:
            successful = sum(result.found for result in results)
            yield f"| {strategy} | {len(results)} | {successful} | {median_ms(results)} |"


def median_ms(results: Sequence[Result]) -> str:
    """Return the median CPU time. A search that was given up is only known to need more."""
    middle = median(result.cpu_s if result.found else inf for result in results)
    if middle == inf:
        return f"> {1000 * min(result.cpu_s for result in results if not result.found):,.0f}"
    return f"{1000 * middle:,.0f}"


def _check_table(groups: Groups, mutants: Sequence[str]) -> Iterator[str]:
    violated: dict[str, set[str]] = {name: set() for name in mutants}
    first: Counter[str] = Counter()
    for (name, _), results in groups.items():
        for checks in (result.checks.split() for result in results if result.checks):
            violated.setdefault(name, set()).update(checks)
            first[checks[0]] += 1
    found = set().union(*violated.values())
    yield "| check | mutants | first in runs | only this check sees |"
    yield "|---|--:|--:|---|"
    for check in (*CHECKS, *sorted(found - set(CHECKS))):
        seen = [name for name, checks in violated.items() if check in checks]
        alone = ", ".join(name for name in seen if violated[name] == {check})
        yield f"| {check} | {len(seen)} | {first[check]:,} | {alone or '-'} |"
