"""The benchmark's tables, in Markdown."""

import platform
from collections import defaultdict
from collections.abc import Iterator
from math import inf
from statistics import median

from experiments.detection.bugs import BUGS, HELD_OUT
from experiments.detection.rates import Rate, mean_ratio, ratio
from experiments.detection.search import Result

BLOCK = 32
"""Seeds per block. The default search starts with independent rounds of this length."""

Results = dict[str, dict[str, list[Result]]]
"""By bug and by variant of the search. Ratios are relative to the first variant."""
Row = dict[str, object]


def heading(seconds: int) -> str:
    machine = f"Python {platform.python_version()}, {platform.system()}, {platform.machine()}"
    return f"# Results\n\n{machine}. Up to {seconds} CPU-s per search; 95% intervals."


def table(rows: list[Row]) -> str:
    columns = list(dict.fromkeys(column for row in rows for column in row))
    lines = [columns, ["---"] * len(columns)]
    lines += [[str(row.get(column, "-")) for column in columns] for row in rows]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


def rate_of(searches: list[Result], kind: str | None = None) -> Rate:
    """Return the rate of one kind of run, or of whole searches including their overhead."""
    blocks = []
    for search in searches:
        samples = search.samples
        scale = 1 if kind or not samples else search.cpu_s / sum(one.cpu_s for one in samples)
        for start in range(0, len(samples), BLOCK):
            if block := [one for one in samples[start : start + BLOCK] if kind in (None, one.kind)]:
                cpu_s = scale * sum(one.cpu_s for one in block)
                blocks.append((sum(one.has_failed for one in block), cpu_s))
        if not (samples or kind):
            blocks.append((0, search.cpu_s))
    return Rate.of(blocks)


def _cells(searches: list[Result]) -> Row:
    first_s = median(one.first_s if one.failures else inf for one in searches)
    cpu_s = sum(one.cpu_s for one in searches)
    row: Row = {
        "seeds": sum(len(one.samples) for one in searches),
        "failures": sum(one.failures for one in searches),
        "per CPU-s": rate_of(searches).estimate(),
        "CPU-s to the first": "not found" if first_s == inf else f"{first_s:.2f}",
        "events/s": f"{sum(one.events for one in searches) / cpu_s:,.0f}",
        "messages/s": f"{sum(one.messages for one in searches) / cpu_s:,.0f}",
    }
    if shrunk := [one for one in searches if one.failures and one.shrink_s]:
        row["CPU-s to shrink"] = f"{median(one.shrink_s for one in shrunk):.1f}"
        row["overrides"] = median(one.overrides for one in shrunk)
        row["summary characters"] = median(one.summary for one in shrunk)
    return row


def _shrinking_rows(results: Results) -> Iterator[Row]:
    """Compare the variants on the searches in which all of them have shrunk a failure."""
    shrunk = defaultdict[str, list[Result]](list)
    for variants in results.values():
        for searches in zip(*variants.values(), strict=False):
            if all(one.failures and one.shrink_s for one in searches):
                for variant, search in zip(variants, searches, strict=True):
                    shrunk[variant].append(search)
    for variant, own in shrunk.items():
        yield {
            "search": variant,
            "counterexamples": len(own),
            "total CPU-s to shrink": f"{sum(one.shrink_s for one in own):.1f}",
            "median summary characters": median(one.summary for one in own),
        }


def _kind_rows(variant: str, results: Results) -> Iterator[Row]:
    searches, found = [], defaultdict[str, list[str]](list)
    spent_s = defaultdict[str, float](float)
    for bug, variants in results.items():
        for search in variants.get(variant, ()):
            searches.append(search)
            for sample in search.samples:
                spent_s[sample.kind] += sample.cpu_s
                if sample.has_failed:
                    found[sample.kind].append(bug)
    for kind in sorted(spent_s):
        by_others = [bugs for other, bugs in found.items() if other != kind]
        yield {
            "search": variant,
            "kind of run": kind,
            "CPU time": f"{spent_s[kind] / sum(one.cpu_s for one in searches):.0%}",
            "failures": len(found[kind]),
            "per CPU-s": rate_of(searches, kind).estimate(),
            "bugs": len(set(found[kind])),
            "found by no other kind": ", ".join(sorted(set(found[kind]).difference(*by_others))),
        }


def _section(results: Results, variants: list[str]) -> Iterator[str]:
    rows, totals, kinds = [], [], list[Row]()
    for variant in variants:
        pairs, found = [], []
        for bug, searches in results.items():
            if variant not in searches:
                continue
            rows.append({"bug": bug, "search": variant, **_cells(searches[variant])})
            found.append(any(one.failures for one in searches[variant]))
            if variant != variants[0] and variants[0] in searches:
                pairs.append((rate_of(searches[variant]), rate_of(searches[variants[0]])))
                rows[-1]["ratio"] = ratio(*pairs[-1]) or "-"
        total: Row = {"search": variant, "found": f"{sum(found)} of {len(found)}"}
        totals.append(total | {"mean ratio": mean_ratio(pairs) or "-"} if pairs else total)
        kinds += _kind_rows(variant, results)
    yield from map(table, (totals, sorted(rows, key=lambda row: str(row["bug"])), kinds))


def report(results: Results, variants: list[str]) -> Iterator[str]:
    """Yield headings and tables. Held-out bugs never share a table with the others."""
    sections: dict[str, Results] = defaultdict(dict)
    for bug, searches in results.items():
        part = "Held-out" if bug in HELD_OUT else "Tuning"
        title = f"{part} set: {BUGS[bug].group} bugs" if bug in BUGS else "Other protocols"
        sections[title][bug] = searches
    for title in sorted(sections):
        yield f"## {title}"
        yield from _section(sections[title], variants)
    for is_held_out in (False, True):
        own = {bug: found for bug, found in results.items() if (bug in HELD_OUT) == is_held_out}
        if rows := list(_shrinking_rows(own)):
            yield from (f"## Shrinking{': held-out set' * is_held_out}", table(rows))
