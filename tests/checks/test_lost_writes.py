"""An acknowledged write that no node learns violates `lost-write`."""

import json
import re
import warnings
from dataclasses import replace
from random import Random

import pytest
from hypothesis import given, settings
from shell import in_process
from sizes import sized

from paxos_des import LostWriteWarning, Node, Scenario, simulate
from paxos_des.checks import CHECKS
from paxos_des.errors import NotSimulatedError
from paxos_des.search import Failure, fuzz, replay_failure
from paxos_des.sweep import rerun, sweep
from paxos_des.sweep.provenance import ATTRIBUTE
from paxos_des.testing import assert_safe, runs
from paxos_des.workers.made_with import made_with


class Server(Node):
    """Logs each request after `lag` seconds, except for the one with the number `skips`."""

    params = {"skips": 1, "usual": "none", "skipped": "none", "lag": 0.0}  # noqa: RUF012

    def on_start(self):
        self.settings = {name: self.params[name] for name in Server.params}

    def on_request(self, request):
        is_skipped = request.number == self.settings["skips"]
        slot = self.storage.get("slots", 0)
        result = self.settings["skipped" if is_skipped else "usual"]
        if not is_skipped:
            self.storage["slots"] = slot + 1
            self.env.process(self.log(slot, request))
        self.reply(request, {"none": None, "slot": slot, "code": 503}.get(result, result))

    def log(self, slot, request):
        yield self.sleep(0, self.settings["lag"])
        self.learned(slot, {"batch": [request]})


class Fixed(Server):
    params = {**Server.params, "skips": -1}  # noqa: RUF012


class Reader(Server):
    operations = (("get", "x"),)

    def on_request(self, request):
        if request.number == 0:  # it needs the log to get a lease
            self.learned(0, request)
        self.reply(request)


class SkipsRepeats(Reader):
    operations = (("add", "x"),)


class Increments(Server):
    operations = (("increment",),)


class Postpones(Server):
    def on_request(self, request):
        super().on_request(request)
        if request.number == self.settings["skips"]:
            self.env.timeout(3).callbacks.append(lambda _: self.learned(2, request))


class WithoutLog(Node):
    def on_request(self, request):
        self.reply(request, "ok")


def scenario(protocol=Server, **keys):
    return Scenario(
        protocol=protocol, **{"nodes": 1, "clients": 1, "requests": 3, "max_in_flight": 1, **keys}
    )


@pytest.mark.parametrize("result", ["none", "ok", "code"])
def test_a_write_is_lost_if_the_log_moves_past_it(result):
    run = simulate(scenario(params={"usual": result, "skipped": result}))

    assert run.verdicts["lost-write"] == run.verdict == "violated"
    assert run.lost_write.startswith("client-0 #1 put x 1 was acknowledged")
    assert [one["event"] for one in run.violations[0].entries] == ["invoke", "complete", "learn"]


def test_a_write_is_lost_even_if_the_workload_never_ends():
    endless = scenario(requests=1_000, delay="100ms", request_timeout="1s", horizon="1s")

    assert "client-0 #1" in simulate(endless).lost_write


def test_the_last_write_is_lost_unless_a_longer_run_learns_it():
    assert "client-0 #2" in simulate(scenario(params={"skips": 2})).lost_write
    assert simulate(scenario(Postpones, params={"skips": 2})).ok


@pytest.mark.parametrize("protocol", [Server, Postpones])
def test_the_check_changes_no_digest_and_a_saved_trace_has_its_verdict(protocol, tmp_path):
    run = simulate(scenario(protocol))
    run.trace.save(tmp_path / "trace.jsonl")

    checked = json.loads(in_process("check", str(tmp_path / "trace.jsonl"), "--json")[1])

    assert run.digest == simulate(scenario(protocol), checks=["agreement"]).digest
    expected = "violated" if protocol is Server else "ok"
    assert checked["verdicts"]["lost-write"] == run.verdicts["lost-write"] == expected


def crash_at(time_us, cluster):
    yield cluster.env.timeout(time_us)
    cluster.machines["node-0"].crash()


def add_crash(cluster):
    cluster.env.process(crash_at(500_000, cluster))


@pytest.mark.parametrize(
    ("protocol", "extend", "verdict"),
    [
        (Server, lambda _: None, "violated"),
        (Postpones, lambda _: None, "ok"),
        (Postpones, add_crash, "violated"),
    ],
)
def test_the_longer_run_is_extended_too(protocol, extend, verdict):
    run = simulate(scenario(protocol, disks="on", grace_period="1s"), extend=extend)

    assert run.verdicts["lost-write"] == verdict
    assert [one["event"] for one in run.trace].count("crash") == (extend is add_crash)


def test_a_sweep_with_extend_finds_a_lost_write():
    table = sweep({}, scenario(horizon="2s"), extend=lambda _: None, replications=1, warm_up="0s")

    assert list(table["violation"]) == ["lost-write"]


@pytest.mark.usefixtures("nothing_waived")
@pytest.mark.parametrize("second_call", [lambda _: None, lambda _: 1 / 0])
def test_a_lost_write_does_not_pass_if_extend_acts_only_once(second_call):
    calls = [second_call, add_crash]
    postpones = scenario(Postpones, disks="on", grace_period="1s")

    run = simulate(postpones, extend=lambda cluster: calls.pop()(cluster))  # noqa: PLW0108

    assert run.verdicts["lost-write"] == "unknown"
    with pytest.raises(NotSimulatedError, match="extend"):
        assert_safe(run)


class Coalesces(Node):
    """Of the requests that arrive within 20 ms, it logs only the last."""

    def on_start(self):
        self.waiting, self.slots = [], 0

    def on_request(self, request):
        self.waiting.append(request)
        self.set_timer("flush", 0.02)

    def on_timer(self, _):
        self.learned(self.slots, self.waiting[-1])
        self.slots += 1
        while self.waiting:
            self.reply(self.waiting.pop())


class CoalescesAppends(Coalesces):
    @staticmethod
    def operations(_random, client, number):
        return "append", "x", f"{client}/{number}"


class CoalescesKeys(Coalesces):
    @staticmethod
    def operations(_random, client, number):
        return "put", client, number

    @staticmethod
    def model(state, operation):
        return {**(state or {}), operation[1]: operation[2]}, None


@pytest.mark.parametrize(
    ("protocol", "verdict"),
    [(Coalesces, "ok"), (CoalescesAppends, "unknown"), (CoalescesKeys, "violated")],
)
@pytest.mark.filterwarnings("ignore::paxos_des.LostWriteWarning")
def test_only_an_overlapping_put_of_the_same_key_hides_a_write(protocol, verdict):
    run = simulate(scenario(protocol, clients=3, requests=9, grace_period="2s"))

    assert run.verdicts["lost-write"] == verdict


FORMS = {
    "operation": lambda request: request.operation,
    "text": lambda request: json.dumps(request.operation),
    "bytes": lambda _: b"opaque",
    "fields": lambda request: (None, request.number, request.client),
    "no-op": lambda _: (7, None),
}


class Rewrites(Node):
    """Logs the request with the number `which`, or all of them, in one of the `FORMS`."""

    params = {"form": "operation", "which": 1}  # noqa: RUF012

    def on_request(self, request):
        form, which = FORMS[self.params["form"]], self.params["which"]
        self.learned(request.number, form(request) if which in (request.number, -1) else request)
        self.reply(request)


@pytest.mark.parametrize("form", FORMS)
def test_a_write_that_may_be_logged_in_another_form_is_unknown(form):
    run = simulate(scenario(Rewrites, params={"form": form}))

    assert run.verdicts["lost-write"] == {"no-op": "violated", "operation": "ok"}.get(
        form, "unknown"
    )


def test_a_log_without_requests_is_not_checked():
    run = simulate(scenario(Rewrites, params={"which": -1, "form": "bytes"}, grace_period="2s"))

    assert run.ok
    assert run.verdicts["lost-write"] == "not checked"


@pytest.mark.usefixtures("no_fresh_process")
@pytest.mark.parametrize(("form", "is_said"), [("bytes", True), ("operation", False)])
def test_run_says_if_the_log_holds_no_requests(form, is_said):
    keys = ("nodes=1", "clients=1", "requests=3", "max_in_flight=1", "nemesis=none")
    settings = (f"--set={one}" for one in (*keys, "params.which=-1", f"params.form={form}"))

    code, printed, _ = in_process("run", "--protocol", scenario(Rewrites).protocol, *settings)

    assert code == 0
    assert bool(re.search("^not checked +lost-write", printed, re.MULTILINE)) == is_said


@pytest.mark.extras
def test_a_sweep_says_where_the_log_holds_no_requests(snapshot):
    keys = ("nodes=1", "clients=1", "max_in_flight=1", "horizon=3s", "params.which=-1")
    options = "--vary", "params.form=operation,bytes", "--replications", "1", "--jobs", "1"

    code, printed, _ = in_process(
        "sweep", "--protocol", scenario(Rewrites).protocol, *(f"--set={one}" for one in keys),
        *options, "--no-diagnose", "--json",
    )  # fmt: skip

    assert code == 0
    assert [one for one in json.loads(printed)["warnings"] if "lost-write" in one] == snapshot


@pytest.mark.parametrize(
    ("usual", "refusal"), [("none", "busy"), ("ok", "none"), ("slot", "code"), ("slot", "slot")]
)
def test_only_the_usual_reply_proves_an_acknowledgement(usual, refusal, tmp_path):
    with pytest.warns(LostWriteWarning):
        run = simulate(scenario(params={"usual": usual, "skipped": refusal}))
    run.trace.save(tmp_path / "trace.jsonl")

    assert (run.verdict, run.lost_write) == ("unknown", None)
    assert in_process("check", str(tmp_path / "trace.jsonl"))[0] == 3


@pytest.mark.filterwarnings("ignore::paxos_des.LostWriteWarning")
@pytest.mark.parametrize("protocol", [Reader, SkipsRepeats, Postpones, WithoutLog])
def test_a_request_may_bypass_the_log_or_wait_for_it(protocol):
    assert simulate(scenario(protocol, grace_period="2s")).lost_write is None


def test_a_write_that_is_learned_late_is_not_lost_whenever_the_run_ends():
    for seed in range(sized(ci=40, full=2_000)):
        random = Random(seed)  # noqa: S311
        params = {"skips": -1, "lag": random.choice((0.01, 0.5, 5.0))}
        end = f"{random.choice((0, 300, 3_000))}ms"
        late = scenario(params=params, requests=8, clients=2, grace_period=end)
        with warnings.catch_warnings(action="ignore"):
            assert simulate(late, seed=seed).lost_write is None, seed


@pytest.mark.usefixtures("no_fresh_process", "few_similar_runs", "few_watched_steps")
def test_a_search_saves_a_lost_write_which_passes_once_fixed(tmp_path):
    [bug] = fuzz(scenario(), 2, folder=tmp_path).bugs

    failure = Failure.load(tmp_path / bug.report.file, trust=True)

    assert (failure.check, replay_failure(failure).verdict) == ("lost-write", "violated")
    fixed = failure.scenario.replace(protocol=Fixed, params={})
    assert replay_failure(replace(failure, scenario=fixed, original=None)).verdict == "ok"


def test_a_lost_write_fails_a_hypothesis_test():
    @settings(max_examples=1, database=None)
    @given(runs(scenario()))
    def check(run):
        assert_safe(run)

    with pytest.raises(AssertionError, match="lost-write is violated"):
        check()


@pytest.mark.extras
def test_a_sweep_counts_a_lost_write():
    arguments = "--protocol", scenario().protocol, "--set", "nodes=1", "--vary", "clients=1"

    code, printed, errors = in_process("sweep", *arguments, "--replications", "1", "--jobs", "1")

    assert code == 1
    assert "lost-write" in printed + errors


@pytest.mark.parametrize("record", ["digest", "trace"])
def test_an_unchecked_reply_makes_the_check_unknown_even_in_a_saved_trace(record, tmp_path):
    with pytest.warns(LostWriteWarning):
        run = simulate(scenario(Increments), record=record)
    run.trace.save(tmp_path / "trace.jsonl")

    checked = json.loads(in_process("check", str(tmp_path / "trace.jsonl"), "--json")[1])

    assert run.verdict == run.verdicts["lost-write"] == "unknown"
    assert checked["verdict"] == checked["verdicts"]["lost-write"] == "unknown"


def test_a_waived_reply_leaves_the_check_ok():
    run = simulate(scenario(Increments), ignore="unchecked-write")

    assert run.verdict == run.verdicts["lost-write"] == "ok"


@pytest.mark.usefixtures("no_fresh_process")
def test_a_search_with_a_scheduler_reports_an_unchecked_reply():
    with pytest.warns(LostWriteWarning):
        assert fuzz(scenario(Increments), 2, strategy="pct").verdict == "unknown"


LOCAL_READS = """
from paxos_des import Node

class Store(Node):
    cluster_sizes = (1,)
    operations = [("put", "x", 1), ("put", "x", 2), ("get", "x")]

    def on_request(self, request):
        log = self.storage.log("log")
        if request.operation[0] == "get":
            return self.reply(request, log[-1].operation[2] if log else None)
        if request not in log:
            log.append(request)
            self.learned(len(log) - 1, request)
        self.reply(request, "ok")
"""


@pytest.mark.usefixtures("no_fresh_process", "restored_import_path")
@pytest.mark.parametrize(
    "command", ["run", "fuzz --seeds 3 --jobs 1", "sweep --vary clients=2 --quick --jobs 1"]
)
def test_pasting_the_model_of_the_message_gives_a_verdict(command, tmp_path):
    name, *options = command.split()
    before, after = tmp_path / f"{name}_before.py", tmp_path / f"{name}_after.py"
    before.write_text(LOCAL_READS)
    options += ["--set", "horizon=2s"] if name == "sweep" else []

    code, printed, warned = in_process(name, "--protocol", str(before), *options)
    lines = (printed + warned).splitlines()
    [start] = [number for number, line in enumerate(lines) if line.startswith("    def ")]
    after.write_text("\n".join([LOCAL_READS, *lines[start : start + 4]]))

    assert (code, in_process("run", str(after))[0]) == (3, 0)


class Counts(Server):
    """Its result is data, so no two replies are equal."""

    operations = (("increment",),)
    params = {**Server.params, "usual": "slot", "skipped": "slot"}  # noqa: RUF012


def test_a_single_decision_does_not_pass_for_a_log():
    class Decides(Node):
        def on_request(self, request):
            if request.number == 0:
                self.learned(0, request)
            self.reply(request)

    run = simulate(scenario(Decides))

    assert (run.verdict, run.verdicts["lost-write"]) == ("ok", "not checked")


def test_an_explanation_has_no_steps_of_the_confirming_run():
    steps = simulate(scenario()).explain(node="node-0")

    assert steps.count("node-0 starts") == 1


MIXED = """
from paxos_des import Node

class Ledger(Node):
    def on_request(self, request):
        if request.number == 1:  # the bug
            self.reply(request, "ok")
        else:
            log = self.storage.log("log")
            log.append(request)
            self.learned(len(log) - 1, request)
            self.reply(request, len(log) - 1)
"""


@pytest.mark.usefixtures("no_fresh_process", "few_similar_runs")
@pytest.mark.parametrize(("edit", "verdict"), [("1:  # a comment", "unknown"), ("-1:", "ok")])
def test_a_write_that_an_earlier_release_saw_lost_needs_a_fix(edit, verdict, tmp_path):
    code, file = tmp_path / f"ledger_{verdict}.py", tmp_path / "lost.json"
    code.write_text(MIXED)
    run = simulate(scenario(str(code), liveness_deadline="none"), schedule=())
    found = {
        "default search": ["liveness_deadline", "nodes"],
        "made with": made_with(run.scenario.protocol),
    }
    found["made with"]["paxos_des"] = "0.14.0 #53718463"
    lost = {"check": "lost-write", "message": "#1 was lost", "time_us": 1, "schedule": ()}
    Failure(scenario=run.scenario, digest=run.digest, found=found, **lost).save(file)
    code.write_text(MIXED.replace("1:  # the bug", edit))

    assert replay_failure(Failure.load(file, trust=True)).verdict == verdict


def test_a_selection_from_all_built_in_checks_includes_it():
    selected = [name for name in CHECKS if name != "liveness"]

    assert simulate(scenario(), checks=selected).verdicts["lost-write"] == "violated"
    assert simulate("duel", checks=selected).verdict == "ok"


@pytest.mark.usefixtures("no_fresh_process")
def test_a_search_of_paxos_passes_with_a_selection_from_all_built_in_checks():
    selected = [name for name in CHECKS if name != "durability"]

    assert fuzz(checks=selected, seeds=10, jobs=1).verdict == "ok"
    assert fuzz(checks=["lost-write"], seeds=1, jobs=1).verdict == "unknown"


def test_a_table_that_lists_all_checks_of_an_earlier_release_still_has_it():
    table = sweep({}, scenario(), checks=CHECKS, replications=1, diagnose=False)
    old = {"version": "0.14.0", "checks": [name for name in CHECKS if name != "lost-write"]}
    table.attrs[ATTRIBUTE] = json.dumps(json.loads(table.attrs[ATTRIBUTE]) | old)

    assert rerun(table, 0).verdict == "violated"
