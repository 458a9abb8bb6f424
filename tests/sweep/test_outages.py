"""How long clients had no answer."""

import pytest

from paxos_des import Node, Scenario
from paxos_des.sweep import sweep
from paxos_des.sweep.intervals import compare, estimates, summarize
from paxos_des.sweep.plot import plot_service
from paxos_des.sweep.provenance import provenance_of


class Echo(Node):
    """After a restart, it ignores requests for a time."""

    params = {"recovery": 0.001, "color": 0}  # noqa: RUF012
    is_ready = True

    def on_restart(self):
        self.is_ready = False
        self.set_timer("ready", self.params["recovery"])

    def on_timer(self, _):
        self.is_ready = True

    def on_request(self, request):
        if self.is_ready:
            self.reply(request, self.params["color"])


EVERY_100_MS = Scenario.named("steady").replace(
    protocol=Echo, nodes=1, delay="1ms", interarrival_min="100ms", interarrival_max="100ms"
)


def down(at, node="node-0", **rest):
    return {"at": at, "fail" if node == "node-0" else "crash": node, **rest}


@pytest.mark.parametrize(
    ("keys", "warm_up", "expected_ms", "is_open"),
    [
        ({}, "0us", 2, False),  # idle for 98 ms of 100
        ({"requests": 3}, "0us", 2, False),  # idle at the end
        # From the first request, at 100 ms, until the one at 500 ms gets a response.
        ({"faults": [down("0us", duration="450ms")]}, "0us", 402, False),
        ({"faults": [down("0us", duration="450ms")]}, "300ms", 202, False),
        ({"faults": [down("0us", duration="450ms")], "request_timeout": "200ms"}, "1s", 2, False),
        ({"failed_nodes": 1}, "0us", 3_000, True),
        ({"failed_nodes": 1}, "1s", 2_000, True),
        ({"failed_nodes": 1, "failed_at": "2550ms"}, "0us", 1_950, True),  # the run takes 4.55 s
        ({"failed_nodes": 1, "faults": [down("600ms", "client-0")]}, "0us", 600, True),
        ({"faults": [down("0us", duration="450ms")], "client_retries": "off",
          "request_timeout": "30ms"}, "0us", 4 * 30 + 2, False),
    ],
)  # fmt: skip
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_only_time_counts_in_which_a_client_waits(keys, warm_up, expected_ms, is_open):
    row = sweep({}, EVERY_100_MS.replace(**keys), replications=1, warm_up=warm_up).iloc[0]

    assert (row["no_answer_us"], row["no_answer_is_open"]) == (1_000 * expected_ms, is_open)


def test_a_run_that_never_recovers_gives_a_lower_bound():
    table = sweep({"failed_nodes": [0, 1]}, EVERY_100_MS, replications=2)

    found = estimates(table, "no_answer_us", ["failed_nodes"], "mean")
    assert list(found["is_lower_bound"]) == [False, True]
    with pytest.warns(UserWarning, match="too short: 2 runs"):
        assert summarize(table, "no_answer_us", "failed_nodes")["high"][1] == float("inf")
    with pytest.warns(UserWarning, match="too short"):
        assert compare(table, "no_answer_us", "failed_nodes", 0)["high"][0] == float("inf")


def test_the_figure_has_a_panel_unless_the_table_is_older():
    scenario = EVERY_100_MS.replace(failed_at="1s")
    table = sweep({"failed_nodes": [0, 1]}, scenario, replications=1)
    older = table.drop(columns=["no_answer_us", "no_answer_is_open"])

    new, old = (plot_service(one, ["failed_nodes"], details=True) for one in (table, older))

    assert new.axes[-1].get_ylabel() == "longest time without\nan answer (s)"
    assert new.axes[-1].get_title("right") == "△ lower bound"
    assert len(old.axes) == len(new.axes) - 1
    assert "failed at = 1s" in new.get_supxlabel().replace("\n", " ")


def test_a_point_records_that_it_resets_a_key():
    scenario = EVERY_100_MS.replace(failed_nodes=1, failed_at="1s")
    (point,) = provenance_of(sweep({"failed_at": ["0us"]}, scenario, replications=1))["points"]

    assert point["changes"] == {
        "failed_at": "0us",
        "client_pool": "on",
        "client_routing": "sticky",
        "warm_start": "on",
    }


def test_a_metric_may_have_the_name_of_the_column():
    metrics = {"no_answer_us": lambda _: 7}
    table = sweep({"failed_nodes": [0, 1]}, EVERY_100_MS, metrics=metrics, replications=1)

    assert list(summarize(table, "no_answer_us", "failed_nodes")["estimate"]) == [7, 7]
