"""Draws files of measured times whose true delay is known, and reads them."""

import random
import warnings
from collections import Counter
from itertools import accumulate, pairwise
from pathlib import Path
from typing import NamedTuple

from paxos_des import Scenario
from paxos_des.errors import ScenarioError

UNITS_US = {"us": 1, "ms": 1_000, "s": 1_000_000}
COUNTS = (
    "count", "Count", "counts", "frequency", "weight", "n", "freq", "cnt", "hits", "samples",
    "num_samples", "BucketCount", "occurrences", "observations", "request count", "size", "Anzahl",
)  # fmt: skip


class Drawn(NamedTuple):
    family: str
    text: str
    parts: list  # (low_us, high_us, weight): the delay is uniform within each part
    keys: dict  # with these, nothing is left to guess
    is_decidable: bool = True  # else only the author can tell whether it is a log or a histogram


class Style:
    """How one file is written."""

    def __init__(self, chance):
        self.chance = chance
        self.separator = chance.choice([",", ",", ",", ";", "\t", "|", " ", "aligned"])
        self.mark = "." if self.separator == "," else chance.choice("..,")
        self.unit = chance.choice(["ms", "ms", "us", "s"])
        self.name = chance.choice(["delay", "latency", "rtt", "Ping", "duration"])
        self.ways = 2 if self.name in ("rtt", "Ping") else 1
        self.suffix = chance.choice(["_{}", " ({})", " [{}]"]).format(self.unit)
        if self.unit == "ms" and chance.random() < 0.3:
            self.suffix = ""
        self.heading = self.name + self.suffix

    def number(self, value):
        return f"{value:.10g}".replace(".", self.mark)

    def time(self, one_way_us):
        digits = {"us": 0, "ms": 2, "s": 5}[self.unit]
        written = f"{self.ways * one_way_us / UNITS_US[self.unit]:.{digits}f}"
        return written.replace(".", self.mark)

    def text(self, columns):
        """Return a table of `(heading, cells)`."""
        rows = list(zip(*([heading, *map(str, cells)] for heading, cells in columns), strict=True))
        if self.separator == "aligned":
            lines = ["".join(f"{cell:>24}" for cell in row) for row in rows]
        else:
            rows = [[self.quoted(cell) for cell in row] for row in rows]
            lines = list(map(self.separator.join, rows))
        title = self.chance.choice(["", "", "", "Measured in Oslo\n", "# a comment\n\n"])
        return title + "".join(f"{line}\n" for line in lines)

    def quoted(self, cell):
        is_open = self.separator in cell or (not cell and self.separator == " ")
        return f'"{cell}"' if is_open else cell

    def keys(self, weights, column=None):
        return {"column": column or self.heading, "weights": weights, **self.scale()}

    def scale(self):
        return {"unit": self.unit, "measured": "round-trip" if self.ways > 1 else "one-way"}


def some_times(chance, count):
    """Return different times, in order of size."""
    return sorted(chance.sample(range(1_000, 90_000, 10), count))


def numbering(chance, count):
    first, step = chance.choice([(0, 1), (1, 1), (1, 1), (101, 1), (10, 10)])
    kept = chance.sample(range(count + chance.randrange(3) * (step == 1)), count)
    return [first + step * at for at in sorted(kept)]


def side_column(chance, style, count):
    def each(draw):
        return [draw() for _ in range(count)]

    operations = chance.choice([["get", "put", "count"], ["sum", "scan"], ["ada", "max", "eve"]])
    return chance.choice([
        (chance.choice(["n", "count", "seq", "run", "No."]), numbering(chance, count)),
        (chance.choice(["n", "count", "samples"]), list(range(count, 0, -1))),
        (chance.choice(["freq", "frequency"]), each(lambda: chance.choice([2412, 2437, 5180]))),
        ("freq", each(lambda: style.number(chance.choice([2.4, 5.2])))),
        ("hops", each(lambda: chance.randrange(5, 15))),
        ("size", each(lambda: chance.choice([64, 512, 1400]))),
        ("jitter", each(lambda: style.number(chance.randrange(300) / 100))),
        ("percent", each(lambda: chance.randrange(20, 90))),
        ("ttl", each(lambda: chance.choice([56, 57]))),
        ("samples", [10] * count),
        ("operation", each(lambda: chance.choice(operations))),
        ("timestamp", [f"2026-03-01T10:00:{at:02}" for at in range(count)]),
    ])  # fmt: skip


def log(chance, style):
    count = chance.randrange(14, 30)
    times = chance.sample(some_times(chance, count), count)
    sides = dict(side_column(chance, style, count) for _ in range(chance.randrange(1, 4)))
    is_decidable = chance.random() < 0.9
    if not is_decidable:
        sides[chance.choice(COUNTS)] = [chance.randrange(1, 40) for _ in times]
    columns = list(sides.items())
    columns.insert(chance.randrange(len(columns) + 1), (style.heading, [*map(style.time, times)]))
    if chance.random() < 0.2 and style.separator != "aligned":
        columns.insert(0, ("", range(count)))
    if is_decidable and chance.random() < 0.3:
        order = sorted(range(count), key=times.__getitem__)
        columns = [(heading, [cells[at] for at in order]) for heading, cells in columns]
    parts = [(one, one, 1) for one in times]
    return Drawn("log", style.text(columns), parts, style.keys("none"), is_decidable)


def plain_list(chance, style):
    times = chance.choices(some_times(chance, 20), k=chance.randrange(1, 25))
    if chance.random() < 0.3:
        times.sort()
    heading = f"{style.heading}\n"
    if chance.random() < 0.4:
        heading, style.ways = "", 1
    text = heading + "".join(f"{style.time(one)}\n" for one in times)
    keys = {"weights": "none", **style.scale()}
    return Drawn("list", text, [(one, one, 1) for one in times], keys)


def some_counts(chance, count):
    """Return the counts of a histogram: a peak, and a tail that is rare."""
    middle = [chance.randrange(10, 300) for _ in range(count - 2)]
    return [chance.randrange(300, 900), *middle, chance.randrange(1, 10)]


def weights_column(chance, style, counts):
    """Return a column of weights in one of its forms, and the weights that it stands for."""
    form = chance.choice(["count", "count", "count", "share", "cumulative"])
    if form == "count":
        return (chance.choice(COUNTS), counts), counts, ""
    if form == "cumulative":
        heading = chance.choice(["cumulative", "cum_count", "count cumulative", "TotalCount"])
        return (
            (heading, list(accumulate(counts))),
            counts,
            "cumulative " * (heading == "TotalCount"),
        )
    shares = [max(1, 200 * one // sum(counts)) for one in counts]
    shares[0] += 200 - sum(shares)
    heading, whole = chance.choice([("percent", 100), ("proportion", 1), ("p", 1), ("%", 100)])
    return (heading, [style.number(one * whole / 200) for one in shares]), shares, ""


def histogram(chance, style):
    times = some_times(chance, chance.randrange(3, 14))
    column, weights, kind = weights_column(chance, style, some_counts(chance, len(times)))
    order = list(range(len(times)))
    chance.choice([
        order.sort, order.sort, order.reverse, lambda: chance.shuffle(order),
        lambda: order.sort(key=lambda at: -weights[at]),
    ])()  # fmt: skip
    columns = [(style.heading, [*map(style.time, times)]), column][:: chance.choice([1, 1, -1])]
    text = style.text([(heading, [cells[at] for at in order]) for heading, cells in columns])
    parts = list(zip(times, times, weights, strict=True))
    return Drawn("histogram", text, parts, style.keys(kind + column[0]))


def buckets(chance, style):
    style.ways, count = 1, chance.randrange(3, 9)
    width = chance.choice([500, 2_000, 5_000])
    lowers, uppers = ([width * at for at in range(first, first + count)] for first in (0, 1))
    column, weights, kind = weights_column(chance, style, some_counts(chance, count))
    lows, highs = [*map(style.time, lowers)], [*map(style.time, uppers)]
    forms = [
        [(f"upper_{style.unit}", highs)],
        [(f"lower_{style.unit}", lows), (f"upper_{style.unit}", highs)],
        [(f"from_{style.unit}", lows), (f"to_{style.unit}", highs)],
        [(f"delay_{style.unit}", [f"{a}-{b}" for a, b in zip(lows, highs, strict=True)])],
    ]
    if style.mark == ".":
        first = chance.choice([lows[0], "-0.001"])
        cuts = [f"({a}, {b}]" for a, b in zip([first, *lows[1:]], highs, strict=True)]
        forms.append([(f"delay_{style.unit}", cuts)])
    bounds = chance.choice(forms)
    parts = list(zip(lowers, uppers, weights, strict=True))
    keys = style.keys(kind + column[0], bounds[-1][0])
    return Drawn("buckets", style.text([*bounds, column]), parts, keys)


def percentiles(chance, style):
    levels = chance.choice([[0, 50, 90, 99, 100], [0, 25, 50, 75, 95, 99.9, 100]])
    times = some_times(chance, len(levels))
    parts = [(*pair, b - a) for pair, (a, b) in zip(pairwise(times), pairwise(levels), strict=True)]
    names = ["min", *(f"p{one}" for one in levels[1:-1]), "max"]
    if chance.random() < 0.25:
        style.ways = 1
        row = zip(names, times, strict=True)
        text = style.text([(f"{name}_{style.unit}", [style.time(one)]) for name, one in row])
        return Drawn("percentiles", text, parts, style.scale())
    heading, cells = chance.choice([
        ("percentile", [*map(style.number, levels)]), ("Percentile", names), ("stat", names),
        ("quantile", [style.number(one / 100) for one in levels]),
        ("percent", [*map(style.number, levels)]), ("level", [*map(style.number, levels)]),
    ])  # fmt: skip
    columns = [(heading, cells), (style.heading, [*map(style.time, times)])]
    keys = style.keys(f"percentile {heading}" if heading in ("level", "percent") else heading)
    return Drawn("percentiles", style.text(columns[:: chance.choice([1, -1])]), parts, keys)


def pings(chance, _):
    times = chance.choices(some_times(chance, 20), k=chance.randrange(1, 20))
    reply = chance.choice([
        "64 bytes from 192.0.2.7: icmp_seq={} ttl=56 time={} ms\n",
        "[1700000000.5] 64 bytes from a.example (2001:db8::7): icmp_seq={} ttl=56 time={} ms\n",
        "12:00:{:02} Antwort von 192.0.2.7: Bytes=32 Zeit={}ms TTL=57\n",
    ])  # fmt: skip
    extra = chance.choice([
        "", "", "TS: \t53012345 absolute\n\t2\n\t0\n\t1\n", "RR: \t192.0.2.1\n\t192.0.2.7\n\n",
        "From 192.0.2.1 icmp_seq=9 Destination Host Unreachable\n", "Request timed out.\n",
    ])  # fmt: skip
    replies = (reply.format(at, 2 * one / 1_000) + extra for at, one in enumerate(times))
    text = "PING a.example (192.0.2.7) 56(84) bytes of data.\n" + "".join(replies)
    return Drawn("ping", text, [(one, one, 1) for one in times], {})


def draw(seed, count):
    chance = random.Random(seed)  # noqa: S311 - tables, no secrets
    families = [log, log, log, histogram, histogram, plain_list, buckets, percentiles, pings]
    return [families[at % len(families)](chance, Style(chance)) for at in range(count)]


def shares_of(parts):
    """Return the share of each range of times, in the same form for equal distributions."""
    weights = Counter()
    for low_us, high_us, weight in parts:
        weights[low_us, high_us] += weight
    shares = (
        [*one, round(weight / weights.total() + 1e-12, 7)]
        for one, weight in sorted(weights.items())
    )
    return [one for one in shares if one[-1]]  # the addend keeps a half from rounding either way


def read_all(files):
    """Return for each `(text, keys)` the delay, its shares, and the messages."""
    return [read(*one) for one in files]


def read(text, keys):
    Path("times.txt").write_text(text, encoding="utf-8")
    with warnings.catch_warnings(record=True, action="always") as caught:
        try:
            delay = Scenario(delay={"kind": "samples", "file": "times.txt", **keys}).delay
        except ScenarioError as error:
            return {"delay": None, "shares": None, "said": [str(error)]}
    if hasattr(delay, "points"):
        parts = [(low, high, b - a) for (a, low), (b, high) in pairwise(delay.points)]
    else:
        parts = [(one, one, 1) for one in delay.delays_us]
    said = [str(one.message) for one in caught]
    return {"delay": repr(delay), "shares": shares_of(parts), "said": said}
