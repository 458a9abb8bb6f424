"""A search names the settings that it never varies, each with a `--set` that tries it."""

import shlex

import pytest

from paxos_des import Node
from paxos_des.scenario.keys import parse_setting
from paxos_des.search import fuzz

pytestmark = [pytest.mark.usefixtures("no_fresh_process"), pytest.mark.filterwarnings("ignore")]


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


class TrustsClocks(Node):
    cluster_sizes = (3, 5)

    def on_start(self):
        self.set_timer("tell", 2)

    def on_timer(self, _):
        self.send(self.peers, self.now)

    def on_message(self, _, sent):
        assert sent <= self.now


class OneAtATime(Node):
    cluster_sizes = (1,)

    def on_request(self, request):
        answered = self.storage.get(request.client, -1)
        assert request.number <= answered + 1
        self.storage[request.client] = max(answered, request.number)
        self.reply(request)


def search(protocol, seeds=1, **keys):
    return fuzz(protocol=protocol, seeds=seeds, shrink=False, max_failures=1, **keys)


def rows(report, start):
    return [row for row in report.not_tried if row.startswith(start)]


def advised_keys(report, start):
    (row,) = rows(report, start)
    (setting,) = shlex.split(row.partition("--set ")[2])
    return dict([parse_setting(setting)])


@pytest.mark.parametrize(
    ("protocol", "start"), [(TrustsClocks, "clock drift"), (OneAtATime, "overlapping requests")]
)
def test_the_advice_finds_a_bug_that_the_search_has_missed(protocol, start):
    missed = search(protocol, 4)

    found = search(protocol, 8, **advised_keys(missed, start))

    assert (missed.violated, found.violated) == (0, 1)
    assert not rows(found, start)


class Timed(Echo):
    params = {"mode": "fast", "window": 4}  # noqa: RUF012

    def on_start(self):
        self.began = self.now, self.params["mode"], self.params["window"]


@pytest.mark.parametrize("start", ["clock drift", "overlapping requests", "other values"])
def test_the_advice_keeps_the_other_situations_and_variations(start):
    before = search(Timed, 12)

    after = search(Timed, 12, **advised_keys(before, start))

    assert after.varied == before.varied
    assert after.cluster == before.cluster
    assert set(after.situations) == set(before.situations)


@pytest.mark.parametrize(
    ("default", "other"),
    [(4, 8), (0, 1), (0.25, 0.5), (True, False), (None, 3), (float("inf"), 3)],
)
def test_a_parameter_gets_another_value_of_its_kind(default, other):
    class Tuned(Echo):
        params = {"mode": "fast", "limit": default}  # noqa: RUF012

    keys = advised_keys(search(Tuned), "other values of params.mode, params.limit:")

    assert keys == {"params.limit": other}
    assert rows(search(Tuned, **keys), "other values of params.mode:")


@pytest.mark.parametrize(
    ("protocol", "keys", "start"),
    [
        (Echo, {}, "clock drift"),
        (Echo, {}, "other values"),
        (Echo, {"max_in_flight": 1}, "overlapping"),
        (TrustsClocks, {}, "overlapping"),
        (Timed, {"nemesis.kinds": ["clock-rate"]}, "clock drift"),
        (Timed, {"nodes": 1}, "clock drift"),
    ],
)
def test_nothing_is_named_that_was_set_or_cannot_matter(protocol, keys, start):
    assert not rows(search(protocol, **keys), start)
