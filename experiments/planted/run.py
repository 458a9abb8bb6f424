"""Plant mechanical mistakes in correct protocols, and measure what `fuzz` finds.

python -m experiments.planted.run --seed 1 --list not-found
python -m experiments.planted.run raft.on_message.12 --seconds 60

To evaluate a change to the search:

1. List the mistakes that are not found, and read them. Decide which of them can do harm.
2. Try such a mistake by its name, with more time. `--write DIR` saves it as a file for `paxos-des`.
3. Change the search.
4. Compare the old and the new search with a `--seed` that you have not used before. Keep the change
   only if it wins there.

The seed selects both the sample and its search seeds. Samples can overlap, so exclude any mistakes
you tuned on from the comparison.
"""

import argparse
import platform
import sys
from collections.abc import Iterator
from difflib import get_close_matches
from functools import partial
from pathlib import Path
from statistics import median

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.children import in_a_child
from experiments.planted.explained import explain_mistake
from experiments.planted.mistakes import PROTOCOLS, Mistake, mistakes_of, sample_of
from experiments.planted.trial import Limits, Outcome, Result, try_mistake

SIZE, SEARCH_S, SHRINK_S = 16, 5, 5

Results = dict[Mistake, Result]


def line_of(mistake: Mistake, result: Result) -> str:
    """Describe a mistake and its result as an item of a list."""
    parts = [result.outcome.value + (f" ({result.check})" if result.check else "")]
    if result.seeds:
        parts.append(f"{result.search_s:.1f} s, {result.seeds:,} seeds")
    if result.overrides is not None:
        parts.append(f"{result.overrides:,} overrides after {result.shrink_s:.1f} s")
    return f"- {mistake}: {'; '.join(parts)}"


def by_protocol(results: Results) -> dict[str, list[Result]]:
    """Return the results for each row of a table. The last row has all of them."""
    rows: dict[str, list[Result]] = {}
    for mistake, result in results.items():
        rows.setdefault(mistake.protocol, []).append(result)
    return rows | {"total": list(results.values())}


def table_of_outcomes(results: Results) -> Iterator[str]:
    """Yield the count of each outcome, and the cost and size of what the search has found."""
    work = ("CPU seconds", "seeds", "overrides")
    columns = ("mistakes", *(outcome.value for outcome in Outcome), *work)
    yield _row("protocol", *columns)
    yield "|---|" + "--:|" * len(columns)
    for protocol, row in by_protocol(results).items():
        outcomes = [result.outcome for result in row]
        found = [result for result in row if result.outcome in (Outcome.UNSAFE, Outcome.STUCK)]
        sizes = [result.overrides for result in found if result.overrides is not None]
        yield _row(
            protocol,
            len(row),
            *map(outcomes.count, Outcome),
            _median_and_largest([result.search_s for result in found], digits=1),
            _median_and_largest([result.seeds for result in found]),
            _median_and_largest([*sizes]),
        )


def _median_and_largest(values: list[float], digits: int = 0) -> str:
    return f"{median(values):,.{digits}f} ({max(values):,.{digits}f})" if values else "-"


def _row(*cells: object) -> str:
    return f"| {' | '.join(map(str, cells))} |"


def lines_on_summaries(mistakes: list[Mistake], seed: int, limits: Limits) -> Iterator[str]:
    """Yield each mistake whose summary lacks something, and then the totals."""
    summaries = guilty = with_method = 0
    for mistake in mistakes:
        if found := in_a_child(partial(explain_mistake, mistake, seed, limits)):
            summaries += 1
            guilty += found.has_guilty_step
            with_method += found.has_method
            if not all(found):
                lack = "no guilty step" if found.has_method else "no step runs its method"
                yield f"- {mistake}: {lack}"
    yield f"{summaries} summaries: {guilty} have a guilty step, and {with_method} run the method."


def make_parser() -> argparse.ArgumentParser:
    parser = parser_of(__doc__)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help=f"a mistake, or one of {', '.join(PROTOCOLS)}")
    add("--seed", type=positive, default=1, help="of the sample and of its searches")
    add("--size", type=positive, default=SIZE, help="mistakes for each protocol")
    add("--seconds", type=positive, default=SEARCH_S, help="of CPU time, to find a failure")
    add("--shrink-seconds", type=positive, default=SHRINK_S, help="of CPU time, to shrink it")
    add("--list", choices=("not-found", "all"), help="print a line for each such mistake")
    add("--write", type=Path, metavar="FOLDER", help="only save the protocols with the mistakes")
    add("--explained", action="store_true", help="judge the summaries, and not the search")
    return parser


def choose(parser: argparse.ArgumentParser, asked: argparse.Namespace) -> list[Mistake]:
    """Return the mistakes that are named, and a sample for each protocol that is named."""
    known: dict[str, Mistake] = {}
    for protocol in PROTOCOLS:
        known |= {mistake.name: mistake for mistake in mistakes_of(protocol)}
    chosen = []
    for name in asked.names or PROTOCOLS:
        if name in PROTOCOLS:
            chosen += sample_of(name, asked.seed, asked.size)
        elif name in known:
            chosen.append(known[name])
        else:
            close = get_close_matches(name, [*PROTOCOLS, *known], n=1)
            hint = f" (did you mean {close[0]!r}?)" if close else ""
            parser.error(f"unknown protocol or mistake {name!r}{hint}")
    return list(dict.fromkeys(chosen))


def main(arguments: list[str] | None = None) -> int:
    parser = make_parser()
    asked = parser.parse_args(arguments)
    mistakes, show = choose(parser, asked), partial(print, flush=True)
    if asked.write is not None:
        try:
            asked.write.mkdir(parents=True, exist_ok=True)
            for mistake in mistakes:
                show(f"- {mistake}: {mistake.write(asked.write)}")
        except OSError as error:
            parser.error(f"cannot write to {asked.write}: {error.strerror}")
        return 0
    limits = Limits(asked.seconds, asked.shrink_seconds)
    show(f"Seed {asked.seed}; up to {limits.search_s} s to search, {limits.shrink_s} s to shrink.")
    show(f"Python {platform.python_version()}, {platform.system()}, {platform.machine()}.\n")
    if asked.explained:
        for line in lines_on_summaries(mistakes, asked.seed, limits):
            show(line)
        return 0
    results: Results = {}
    for mistake in mistakes:
        # In a process of its own, no search gains from what an earlier one has prepared.
        result = results[mistake] = in_a_child(partial(try_mistake, mistake, asked.seed, limits))
        is_missed = asked.list == "not-found" and result.outcome is Outcome.NOT_FOUND
        if is_missed or asked.list == "all" or mistake.name in asked.names:
            show(line_of(mistake, result))
    if not asked.names or any(name in PROTOCOLS for name in asked.names):
        show("", *table_of_outcomes(results), sep="\n")
        show("\nA cell with two numbers has the median and the largest.")
    return 0


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
