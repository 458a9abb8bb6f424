"""Measure whether ten times the input takes at most twelve times the time and the memory."""

import gc
import statistics
import sys
import tempfile
import tracemalloc
from collections.abc import Callable
from functools import partial
from math import isqrt
from pathlib import Path

from experiments.arguments import parser_of, positive, run_until_interrupted
from experiments.bench.measure import cpu_s_of
from paxos_des.checks import read_history
from paxos_des.scenario.delay_syntax import parse_delay
from paxos_des.scenario.latency_matrix import latency_matrix
from paxos_des.scenario.measured.matrix_file import CITIES_MAX
from paxos_des.sim.delays import Empirical

FACTOR, RATIO_MAX, BYTES_MAX = 10, 12, 2 * 10**9

Reader = Callable[[Path], int]
"""Reads a file, and returns the number of its events, samples or cells."""


def events(line: str, count: int) -> str:
    return "".join(line % (at // 2 % 5, ("invoke", "ok")[at % 2], at // 2) for at in range(count))


def replies(line: str, count: int) -> str:
    return "".join(line % (at, 10 + at % 900 / 10) for at in range(count))


def matrix(count: int) -> str:
    names = [f"city {at}" for at in range(isqrt(count))]
    return ",".join(("from", *names)) + "".join(f"\n{name}{',12.5' * len(names)}" for name in names)


def count_events(path: Path) -> int:
    return 2 * len(read_history(path).operations)


def count_samples(path: Path) -> int:
    delay = parse_delay({"kind": "samples", "file": str(path)}, "")
    assert isinstance(delay, Empirical)
    return len(delay.delays_us)


OWN = '{"client":"client-%d","type":"%s","operation":["put","x",%d]},'
FORMATS: dict[str, tuple[Callable[[int], str], Reader]] = {
    "log": (partial(events, "INFO jepsen.util - %d\t:%s\t:write\t%d\n"), count_events),
    "EDN": (partial(events, "{:process %d, :type :%s, :f :put, :value [:x %d]}\n"), count_events),
    "JSON in one line": (lambda count: f"[{events(OWN, count)[:-1]}]", count_events),
    "ping": (partial(replies, "64 bytes from a: icmp_seq=%d ttl=5 time=%.1f ms\n"), count_samples),
    "fping": (partial(replies, "a : [%d], 64 bytes, %.1f ms (1 avg, 0%% loss)\n"), count_samples),
    "matrix": (matrix, lambda path: len(latency_matrix(str(path), "").delays)),
}


def peak_bytes(read: Reader, path: Path) -> int:
    gc.collect()  # empties the free lists of Python, whose objects would not be counted
    tracemalloc.start()
    read(path)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    return peak


def measure(name: str, count: int, repeats: int, folder: Path) -> bool:
    """Print the row of a format, and return whether it is within the limits."""
    write, read = FORMATS[name]
    count = min(count, CITIES_MAX**2) if name == "matrix" else count
    small, large = folder / "small", folder / "large"
    small.write_text(write(count // FACTOR), encoding="utf-8")
    large.write_text(write(count), encoding="utf-8")
    ratios, times_s = [], []
    for _ in range(repeats):
        # Both measurements take equally long, so other programs disturb them alike.
        small_items, small_s = cpu_s_of(lambda: sum(read(small) for _ in range(FACTOR)))
        items, large_s = cpu_s_of(lambda: read(large))
        ratios.append(FACTOR * (large_s / items) / (small_s / small_items))
        times_s.append(large_s)
    peak = peak_bytes(read, large)
    time_ratio, memory_ratio = statistics.median(ratios), peak / peak_bytes(read, small)
    sys.stdout.write(
        f"| {name} | {large.stat().st_size / 1e6:.1f} | {statistics.median(times_s):.2f} "
        f"| {peak / 1e6:.0f} | {time_ratio:.1f} | {memory_ratio:.1f} |\n"
    )
    return max(time_ratio, memory_ratio) <= RATIO_MAX and peak < BYTES_MAX


def main() -> int:
    parser = parser_of(__doc__)
    parser.add_argument("--thousands", type=positive, default=90, help="items in the larger file")
    parser.add_argument("--repeats", type=positive, default=3)
    given = parser.parse_args()
    sys.stdout.write("| format | file, MB | CPU, s | memory, MB | time ratio | memory ratio |\n")
    sys.stdout.write("|---|---|---|---|---|---|\n")
    with tempfile.TemporaryDirectory() as folder:
        count = 1_000 * given.thousands
        results = [measure(name, count, given.repeats, Path(folder)) for name in FORMATS]
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
