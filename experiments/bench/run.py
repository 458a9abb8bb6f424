"""How fast paxos_des is, beside bare SimPy on the same machine.

make bench, or python -m experiments.bench.run [--quick] [--repeats N] [--check] [--out FILE]
"""

import argparse
import json
import sys
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path

from experiments.arguments import positive
from experiments.bench import work
from experiments.bench.commands import cpu_s_of_command
from experiments.bench.rows import FULL, QUICK, Sizes, rows_of
from experiments.bench.stable import in_a_child
from experiments.bench.table import Result, markdown, missed, records

INTERRUPTED = 130


def measure_all(sizes: Sizes) -> Result:
    """Measure every row once, then all again, and so on: no row has a quiet hour for itself."""
    result = Result({row: [] for row in rows_of(sizes)}, {}, {name: [] for name in sizes.commands})
    work.duels(sizes.seeds)  # or the first measurement would pay for what is done once
    for repeat in range(sizes.repeats):
        turn = f"{repeat + 1} of {sizes.repeats}"
        for name, times in result.commands.items():
            times.append(cpu_s_of_command(name))
            _progress(f"{turn}: {name}: {times[-1]:.2f} s")
        for row, samples in result.rows.items():
            samples.append(row.sample())
            _progress(f"{turn}: {row.name}: {samples[-1].per_s:,.0f} {row.unit}/s")
        for values in sizes.stable:
            one = in_a_child(values, "digest", timeouts=sizes.timeouts)
            result.growth.setdefault(values, []).append(one)
            _progress(f"{turn}: {values:,} requests: {one.peak_mib:,.0f} MiB")
    return result


def main(arguments: list[str] | None = None) -> int:
    """Read the arguments, measure, print."""
    parser = argparse.ArgumentParser(prog="bench", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--quick", action="store_true", help="small and rough, in seconds")
    parser.add_argument("--repeats", type=positive, metavar="N", help="measurements of each row")
    parser.add_argument("--check", action="store_true", help="exit 1 if the memory limit is missed")
    parser.add_argument("--out", type=Path, metavar="FILE", help="write all samples, as JSON")
    parsed = parser.parse_args(arguments)
    if parsed.out is not None and not parsed.out.parent.is_dir():  # told before, not after minutes
        parser.error(f"--out: found no folder {parsed.out.parent}; allowed is a file in one")
    if find_spec("musil") is None:
        _progress("bench: musil is left out: it is not installed")
    sizes = QUICK if parsed.quick else FULL
    try:
        result = measure_all(replace(sizes, repeats=parsed.repeats or sizes.repeats))
    except KeyboardInterrupt:
        sys.stderr.write("bench: interrupted; nothing was written\n")
        return INTERRUPTED
    sys.stdout.write(markdown(result) + "\n")
    if parsed.out is not None:
        text = json.dumps(records(result), indent=1, ensure_ascii=False)
        parsed.out.write_text(text + "\n", encoding="utf-8")
    sentences = missed(result) if parsed.check else []
    sys.stderr.writelines(f"bench: {sentence}\n" for sentence in sentences)
    return int(bool(sentences))


def _progress(text: str) -> None:
    sys.stderr.write(f"{text}\n")


if __name__ == "__main__":
    sys.exit(main())
