"""Without a model, an acknowledged write that no node learns gets a warning."""

import shlex
import warnings
from random import Random

import pytest
from hypothesis import given, settings
from shell import in_process
from sizes import sized

from paxos_des import LostWriteWarning, Node, Scenario, simulate
from paxos_des.cluster.untested import UntestedWarning
from paxos_des.search import fuzz
from paxos_des.search.fuzzing.strict import strict_result
from paxos_des.testing import assert_safe, runs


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


class Reader(Server):
    operations = (("get", "x"),)


class SkipsRepeats(Server):
    operations = (("add", "x"),)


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


@pytest.mark.parametrize("result", ["none", "ok", "slot"])
def test_a_write_is_lost_if_the_log_moves_past_it(result):
    with pytest.warns(LostWriteWarning, match="client-0 #1 put x 1 was acknowledged"):
        assert simulate(scenario(params={"usual": result, "skipped": result})).lost_write


def test_a_write_is_lost_even_if_the_workload_never_ends():
    endless = scenario(requests=1_000, delay="100ms", request_timeout="1s", horizon="1s")

    with pytest.warns(LostWriteWarning, match="client-0 #1"):
        simulate(endless)


def test_the_last_write_is_lost_only_if_the_run_continues():
    assert simulate(scenario(params={"skips": 2})).lost_write is None
    with pytest.warns(LostWriteWarning, match="client-0 #2"):
        simulate(scenario(params={"skips": 2}, grace_period="2s"))


@pytest.mark.parametrize(
    ("usual", "refusal"), [("none", "busy"), ("ok", "none"), ("slot", "code"), ("busy", "busy")]
)
def test_a_refusal_is_not_a_lost_write(usual, refusal):
    assert simulate(scenario(params={"usual": usual, "skipped": refusal})).lost_write is None


@pytest.mark.filterwarnings("ignore:lost writes were not checked")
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


def test_a_lost_write_fails_only_a_strict_search_even_after_resuming(tmp_path):
    for _ in range(2):
        with pytest.warns(LostWriteWarning, match="with seed 0, client-0 #1"):
            report = fuzz(scenario(), 2, folder=tmp_path)

        assert (report.verdict, strict_result(report).verdict) == ("ok", "violated")

    _, *arguments = shlex.split(report.about_lost_writes.partition("to reproduce it: ")[2])
    assert report.lost_writes[0] in in_process(*arguments)[2]


def test_a_hypothesis_test_warns_of_a_lost_write():
    @settings(max_examples=1, database=None)
    @given(runs(scenario()))
    def check(run):
        assert_safe(run)

    with pytest.warns(LostWriteWarning):
        check()


@pytest.mark.extras
def test_a_sweep_warns_of_a_lost_write():
    from paxos_des.sweep import sweep  # noqa: PLC0415 - it needs pandas

    with warnings.catch_warnings(record=True, action="ignore") as caught:
        warnings.simplefilter("always", LostWriteWarning)
        sweep({"requests": [3]}, scenario(), replications=1, jobs=1)

    assert [one.category for one in caught] == [LostWriteWarning]


class Saves(Server):
    @staticmethod
    def operations(_random, _client, number):
        return "save", "x", number


@pytest.mark.parametrize(("skips", "categories"), [(1, [UntestedWarning]), (-1, [])])
def test_an_unknown_operation_that_misses_the_log_is_reported_as_unchecked(skips, categories):
    with warnings.catch_warnings(record=True, action="always") as caught:
        assert simulate(scenario(Saves, params={"skips": skips})).lost_write is None

    assert [one.category for one in caught] == categories
    assert all("not checked for 'save'" in str(one.message) for one in caught)


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("kind", [Server, Saves])
def test_a_search_says_that_custom_operations_may_be_unchecked(kind):
    options = "--protocol", scenario(kind).protocol, "--set", "nodes=1", "--seeds", "0:1"

    assert ("lost writes, unless" in in_process("fuzz", *options)[1]) == (kind is Saves)


class Deletes(Server):
    @staticmethod
    def operations(_random, _client, number):
        return "delete", "x", number


def test_a_conditional_write_may_skip_the_log_without_a_warning():
    with warnings.catch_warnings(action="error"):
        assert simulate(scenario(Deletes, params={"skips": 1})).ok
