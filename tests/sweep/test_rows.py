"""Every row of a sweep leads back to its run."""

import json
import re
import shlex
from random import Random

import pandas as pd
import pytest
from shell import ROOT, in_process
from sizes import sized

from paxos_des import Node
from paxos_des.errors import InputError
from paxos_des.sweep import load_table, provenance_of, rerun, sweep
from paxos_des.sweep.provenance import ATTRIBUTE

pytestmark = pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")

SIMPY, RAFT = f"{ROOT}/experiments/simpy_paxos.py", f"{ROOT}/experiments/raft/raft.py:Raft"
PROTOCOLS = [
    f"--protocol=acceptor={SIMPY}:Acceptor,leader={SIMPY}:Leader",
    f"--vary=protocol=multi-paxos,{RAFT}",
    f"--protocol={RAFT}",
    "--protocol=multi-paxos",
]
OPTIONS = [
    "--vary=drop=0,0.02",
    "--vary=request_timeout=300ms,2s",
    "--set=failed_order=random",
    "--set=acceptors=5",
    "--set=clients=2",
    "--set=delay=exponential 2ms",
    "--warm-up=2s",
]
BRIEF = {"replications": 1, "horizon": "600ms", "deadline": "100ms", "diagnose": False}
ECHO = """
from paxos_des import Node
class Echo(Node):
    def on_request(self, request):
        self.reply(request)
"""


@pytest.mark.sampled(every=3)
@pytest.mark.parametrize("seed", range(sized(ci=4, full=60)))
def test_rerun_and_the_printed_command_reproduce_their_rows(seed, tmp_path):
    random = Random(seed)  # noqa: S311
    options = [PROTOCOLS[seed % 4], *random.sample(OPTIONS, 2), f"--seeds={seed}:{seed + 1}"]
    options += ["--vary=failed_acceptors=1,2", f"--set=failed_at={random.randint(1, 900)}ms"]
    options += ["--set=interarrival_max=300ms", "--no-diagnose", "--jobs=1", f"--out={tmp_path}"]
    document = json.loads(in_process("sweep", *options, "--json")[1])
    table = load_table(tmp_path / "table.parquet").sample(frac=1, random_state=seed)

    availabilities = {}
    for row in table.itertuples():
        run = rerun(table[table["failed_acceptors"] == row.failed_acceptors], row.Index)
        answered = row.latency_us[: len(row.latency_us) - row.unanswered]
        assert set(answered) <= set(run.stats.reply_us)
        assert run.ended_us == row.load_started_us + row.simulated_us
        availabilities[run.digest] = row.availability

    _, printed, _ = in_process(*shlex.split(document["worst_command"])[1:], "--json")
    assert availabilities[json.loads(printed)["digest"]] == table["availability"].min()
    assert "horizon" in document["chosen"]
    assert ("client_routing" in document["chosen"]) == (seed % 4 != 3)


@pytest.mark.usefixtures("restored_import_path")
@pytest.mark.parametrize("line", ["# A comment", "self.send(self.peers, 1)"])
def test_changed_code_is_reported(line, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "echo.py").write_text(ECHO)
    table = sweep({}, protocol="echo.py", **BRIEF)
    (tmp_path / "echo.py").write_text(f"{ECHO}        {line}\n")

    with pytest.warns(UserWarning, match=r"your code \(echo.py\) changed") as caught:
        rerun(table, 0)

    assert ("differs" in str(caught[0].message)) == ("send" in line)


def test_a_table_without_rules_is_rerun_under_todays():
    table = sweep({}, protocol=RAFT, **BRIEF)
    digest = rerun(table, 0).digest
    origin = provenance_of(table)
    del origin["scenario"]["rules"], origin["made_with"]
    table.attrs[ATTRIBUTE] = json.dumps(origin)

    assert rerun(table, 0).digest == digest


def test_a_row_is_rejected_unless_its_run_is_known():
    table = sweep({"acceptors": [1]}, extend=id, **BRIEF)
    unclear = [table.drop(columns="acceptors"), pd.DataFrame(table.to_dict()), table.loc[[0, 0]]]

    assert rerun(table, 0, extend=id).extend is id
    for its_table, index in [(table, 1), (table, [0]), *((one, 0) for one in unclear)]:
        with pytest.raises(InputError, match="rerun: "):
            rerun(its_table, index, extend=id)
    with pytest.raises(InputError, match="extend"):
        rerun(table, 0)


class SlowCounter(Node):
    """Takes 1.1 s for each request, and counts a retry again."""

    cluster_sizes, operations, count = (1,), ("next",), 0

    def on_request(self, request):
        self.env.process(self.commit(request))

    def commit(self, request):
        count = self.count = self.count + 1
        yield self.env.timeout(1.1)
        self.reply(request, count)


class CheckedCounter(SlowCounter):
    model = staticmethod(lambda count, _: ((count or 0) + 1,) * 2)


def sweep_of(kind, *words):
    loop = "--nodes 1 --arrivals closed --max-in-flight 1 --replications 1 --jobs 1"
    return in_process("sweep", *words, "--protocol", f"{__name__}:{kind.__name__}", *loop.split())


def test_a_preset_that_fits_only_with_the_users_keys_still_has_a_command():
    code, printed, _ = sweep_of(SlowCounter, "lossy", "--faults=[]", "--requests=2", "--json")

    assert code == 0
    assert in_process(*shlex.split(json.loads(printed)["worst_command"])[1:])[0] == 0


@pytest.mark.parametrize("is_inline", [False, True])
def test_measured_delays_do_not_flood_the_output(is_inline, tmp_path):
    times = [f"{us}us" for us in range(1, 3_000)]
    (file := tmp_path / "delays.txt").write_text("\n".join(times))
    table = f"{{kind='samples',file='{file}',measured='one-way'}}"
    delay = f"samples {' '.join(times)}" if is_inline else table
    code, printed, _ = sweep_of(SlowCounter, f"--delay={delay}")

    assert (code, len(printed) < 2_000) == (0, True)


def test_the_advice_for_a_slow_protocol_leads_to_its_true_throughput():
    advice = re.search(r"set (horizon=\w+)", sweep_of(CheckedCounter, "--json")[1])[1]
    code, printed, _ = sweep_of(CheckedCounter, "--json", "--set", advice)

    assert (code, "too short" in printed) == (0, False)
    assert json.loads(printed)["points"][0]["throughput"] == pytest.approx(1 / 1.1, rel=0.02)
