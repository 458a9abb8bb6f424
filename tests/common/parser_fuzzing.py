"""Give damaged files to each parser: only an `InputError` may come out, and soon."""

import random
import re
import sys
import tempfile
import time
import traceback
import warnings
from contextlib import suppress
from itertools import count
from pathlib import Path

import msgspec
from delay_files import read_delay

from experiments.arguments import parser_of, positive, run_until_interrupted
from paxos_des import Scenario
from paxos_des.checks.history_reader import is_history, read_history
from paxos_des.errors import InputError
from paxos_des.scenario.delay_syntax import format_delay
from paxos_des.scenario.latency_matrix import latency_matrix

CPU_SECONDS_MAX = 2
"""For one file of at most `BYTES_MAX` bytes."""
BYTES_MAX = 100_000
TOKENS = [
    "\\", '"', *"[](){}#:;,.|=<-*\t\n\r \0\ufeff\xa0²٣é\u017f\u0130", "", "#{", "#_",
    "#<", "##NaN", "NaN", "nil", "null", "true", "false",
    "[]", "{}", "[1 2]", "[1,2]", '""', '"\\ud800"', "0", "-1", "1e999", "1,234",
    "9" * 30, "9" * 5_000, ":key 1", ":index 3", ":fail", ":info", ":append", '"delete"', " us",
]  # fmt: skip
OPERATIONS = [
    [("write", "1", "1"), ("cas", "[1, 2]", "[1, 2]"), ("read", "nil", "2")],
    [
        ("put", '[1, "a"]', '[1, "a"]'),
        ("append", '[1, "b"]', "nil"),
        ("get", "[1, nil]", '[1, "ab"]'),
    ],
    [("append", "1.5", "1.5"), ("read", "nil", "[1.5]")],
    [("acquire", "nil", "nil"), ("release", "nil", "false")],
]


def histories(line, nil="nil"):
    return [
        "".join(
            line % (at, kind, f, value.replace("nil", nil), at)
            for at, (f, *values) in enumerate(operations)
            for kind, value in zip(("invoke", "ok"), values, strict=True)
        )
        for operations in OPERATIONS
    ]


def read_as_history(path, chance):
    is_history(path)
    model = chance.choice(
        [*[None] * 6, "register", "kv", "list", "mutex", lambda old, new: (new, old)]
    )
    history = read_history(path, model, chance.choice(TOKENS) if chance.random() < 0.2 else None)
    msgspec.json.encode([history.recorded(at) for at in history.check().counterexample])


PARSERS = {
    "log": (read_as_history, histories("INFO jepsen.util - %d\t:%s\t:%s\t%s\terror %d\n")),
    "edn": (
        read_as_history,
        histories("{:process %d, :type :%s, :f :%s, :value %s, :time %d} ; a\n")
        + histories('[#op{:process %d :type :%s :f :%s :value %s :key {#{:a} "\\n"} :index %d}]'),
    ),
    "json": (
        read_as_history,
        histories('{"process":%d,"type":"%s","f":"%s","value":%s,"time":%d}\n', "null")
        + histories('[{"client":%d,"type":"%s","operation":["%s",1],"result":%s,"sequence":%d}]',
                    "null"),
    ),
    "matrix": (
        lambda path, _: latency_matrix(str(path), "").to_dict(),
        ['from,A,"B, b"\nA,0.2,20\n"B, b",21,\n', "RTT (us);;\n;A;B\na;-;20,5\nb;1.021,5;\n",
         "from\tto\tmin\tavg\nA\tB\t1\t2 ms\nB\tA\t1\t3\n", "A,B,1\nA,C,2\n",
         '{"unit":"ms","data":{"A":{"A":null,"B":{"avg":2}},"B":{"A":2.5}}}',
         '[{"from":"A","to":"B","rtt":2},{"region":"B","all":[{"to":"A","avg":3}]}]',
         '{"regions":["A","B"],"rtt":[[0,1],[2,0]]}', '[["","A","B"],["A",0,1],["B",2,0]]'],
    ),
    "samples": (
        lambda path, _: format_delay(read_delay(path)),
        ["from a: icmp_seq=1 ttl=5 time=1.5 ms\nZeit<1ms TTL=5\ntime=9 ms (DUP!)\n",
         "[1.5] a : [0], 64 bytes, 1.2 ms (1.2 avg, 0% loss)\n", "a : 1.20 - 3.40\n",
         "delay (us)\n12,5\n3\n", "seq,rtt\n1,2.5\n2,\n",
         "rtt,count\n1,90\n2,7\n", "p50,p99,max\n1,2,3\n",
         "le_ms,cumulative %\n1,60\n2,100\n", "percentile,delay\nmin,1\n50,2\np99,3\n",
         'a_s_bucket{b="c",le="1"} 2\na_s_bucket{b="c",le="+Inf"} 2\na_s_sum{b="c"} 1\n',
         'a_ms{quantile="0.5"} 2\na_ms{quantile="0.9"} 3\n',
         "4 KiB >>> .: request=1 time=3 ms (warmup)\n4 KiB >>> .: request=2 time=1.5 us\n",
         '[{"io":{"operation":"write","time":250,"ignored":false}}]', "fsync(3) = 0 <0.0002>\n",
         ("a: (groupid=0, jobs=1)\nsync (usec): min=1, max=9k, avg=2\n"
          "sync percentiles (usec):\n | 1.00th=[ 2], 50.00th=[ 3]\n"), "0, 250, 1, 4096, 0\n",
         ('{"fio version":"3","jobs":[{"sync":{"lat_ns":{"min":1,"max":9,'
          '"percentile":{"50.0":3}}}}]}')],
    ),
    "scenario": (
        lambda path, _: Scenario.load(path),
        ['delay = "samples 1ms*3 2ms"\n[[links]]\nfrom = "*"\nto = "*"\ndelay = "uniform 0s 1s"\n',
         'delay = "quantiles round-trip 0:1ms 1:2ms"\nrequests = 3\n',
         'latency_matrix = { A = { A = "1ms", B = "2ms" } }\nregions = { "*" = "a" }\n'],
    ),
}  # fmt: skip


def damage(text, chance):
    for _ in range(chance.choice([1, 1, 2, 4])):
        parts = re.findall(
            chance.choice([r"(?s).", r'(?s)[\w:."]+|.', r"(?s)\w+|.", r".*\n?"]), text
        ) or [""]
        at, token = chance.randrange(len(parts)), chance.choice(TOKENS)
        old = parts[at]
        new = chance.choice(["", token, token, old + token, chance.choice(parts)])
        if chance.random() < 0.003:
            new *= BYTES_MAX // 2 // (len(new) + 1)
        # An invocation and its completion must change together to get past the first checks.
        is_everywhere = len(new) < 100 and chance.random() < 0.4
        parts[at] = new
        text = "".join(new if is_everywhere and part == old else part for part in parts)[:BYTES_MAX]
    content = text.encode(
        chance.choice([*["utf-8"] * 7, "utf-16", "utf-16-be", "cp1252"]), "replace"
    )
    if chance.random() < 0.05:
        content = content[: chance.randrange(len(content) + 1)] + chance.randbytes(1)
    return content


def is_accepted(name, seed, path):
    """Write the damaged file of a seed, and return whether the parser accepts it."""
    chance = random.Random(seed)  # noqa: S311 - files, no secrets
    read, samples = PARSERS[name]
    path.unlink(missing_ok=True)
    path.write_bytes(damage(chance.choice(samples), chance))
    with suppress(InputError), warnings.catch_warnings(action="ignore"):
        read(path, chance)
        return True
    return False


def fuzz_parser(name, first_seed, cpu_s, path):
    """Return whether the parser had no fault in this time."""
    end, accepted = time.process_time() + cpu_s, 0
    for seed in count(first_seed):
        if (start := time.process_time()) > end:
            break
        try:
            accepted += is_accepted(name, seed, path)
            assert time.process_time() - start < CPU_SECONDS_MAX, "too slow"
        except Exception:  # noqa: BLE001 - it is the finding
            traceback.print_exc(limit=-3)
            sys.stderr.write(f"--parser {name} --seed {seed}: {path.read_bytes()[:400]!r}\n")
            return False
    sys.stdout.write(f"{name}: {seed - first_seed:,} files, {accepted:,} accepted, no fault\n")
    return True


def main():
    parser = parser_of(__doc__)
    parser.add_argument("--cpu-seconds", type=positive, default=60, help="for each parser")
    parser.add_argument("--parser", choices=PARSERS, action="append")
    parser.add_argument("--seed", type=int, default=0, help="of the first file")
    given = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        names, path = given.parser or PARSERS, Path(folder) / "file"
        results = [fuzz_parser(name, given.seed, given.cpu_seconds, path) for name in names]
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(run_until_interrupted(main))
