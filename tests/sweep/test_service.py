"""Availability, latency and throughput are what the trace says that clients experienced."""

from collections import Counter, defaultdict
from itertools import pairwise

import pytest
from drawn_scenarios import scenarios
from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st
from sizes import sized

from experiments.primary_backup import Register
from paxos_des import Node, Scenario, simulate
from paxos_des.errors import InputError
from paxos_des.paxos import PARTS
from paxos_des.sweep import sweep
from paxos_des.sweep.bursts import rate_between_bursts
from paxos_des.sweep.metrics import Meter, Window

EVERY_100_MS = Scenario.named("steady").replace(
    acceptors=3, delay="1ms", interarrival_min="100ms", interarrival_max="100ms"
)


class Echo(Node):
    def on_request(self, request):
        self.reply(request)


def only_row(scenario, **window):
    return sweep({"name": ["one"]}, scenario, replications=1, **window).iloc[0]


def time_of_room(number, ends, scenario):
    """Return when a request could leave its client's queue. `ends` has when others ended."""
    if scenario.max_in_flight == "all" or (ahead := number - scenario.max_in_flight) < 0:
        return 0
    if scenario.state_machine != "none":  # then it waits for the oldest
        return max((at for earlier, at in ends.items() if earlier <= ahead), default=0)
    return max(list(ends.values())[: ahead + 1], default=0)


def requests_in(trace, scenario):  # noqa: C901 - one branch for each event
    """Return each request with the times of its events, and with the time that its client's
    disk took. Each client has a queue.
    """
    requests, sent, queues, crashed = [], {}, defaultdict(list), set()
    ends = defaultdict(dict)
    writes = (one for one in trace if one["event"] == "durable" and "value" in one)
    stored = {
        (one["node"], one["key"]): one["time_us"] for one in writes if one["item"] == "requests"
    }
    for entry in trace:
        event, client, now = entry["event"], entry["node"], entry["time_us"]
        if event == "crash":
            crashed.add(client)
            for request in queues[client]:
                request.setdefault("crashed", now)
        elif event == "timer" and entry["timer"] == {"name": "arrive"}:
            if client in crashed:  # what it has not sent again by now was not on its disk
                crashed.remove(client)
                queues[client].clear()
            requests.append({"arrived": now, "client": client})
            queues[client].append(requests[-1])
        elif event in ("invoke", "complete") and (client, entry["command"][1]) not in sent:
            # A client can give a request up before it has sent it.
            if not queues[client]:
                requests.append({"arrived": now, "client": client})
                queues[client].append(requests[-1])
            sent[client, entry["command"][1]] = queues[client].pop(0)
        if event == "invoke":
            number = entry["command"][1]
            request = sent[client, number]
            request["sent"] = now
            if stored.get((client, number)) == now:
                room = time_of_room(number, ends[client], scenario)
                request["disk"] = now - max(request["arrived"], room)
        elif event == "complete":
            ends[client][entry["command"][1]] = now
            sent[client, entry["command"][1]][entry["outcome"]] = now
    return requests


def longest_without_answer(requests, warm_up, end):
    """Return it by a look at each period between two events. No client may be stopped."""
    sent = [one for one in requests if "sent" in one]
    spans = [(one["arrived"], one.get("ok", one.get("info", end))) for one in sent]
    times = sorted({warm_up, end, *(at for span in spans for at in span if at > warm_up)})
    answers, lengths = {one.get("ok") for one in requests}, [0]
    for start, stop in pairwise(times):
        lengths[-1] += (stop - start) * any(one <= start < other for one, other in spans)
        lengths += [0] * (stop in answers)
    return max(lengths)


def times_down(trace, end):
    """Return from when to when each client was crashed or paused."""
    found, down = defaultdict(list), set()
    for entry in (one for one in trace if "client" in (one["node"] or "")):
        event, client = entry["event"], entry["node"]
        if event in ("crash", "pause") and client not in down:
            down.add(client)
            found[client].append([entry["time_us"], end])
        elif event in ("restart", "resume") and client in down:
            down.remove(client)
            found[client][-1][1] = entry["time_us"]
    return found


def wait_of(request, down, end, deadline):
    """Return how long a request waited while its client was up; None if that is no evidence."""
    start, stop = request["arrived"], request.get("ok", request.get("info", end))
    if "sent" not in request:
        stop = request.get("crashed", end)
    away = sum(max(min(b, stop) - max(a, start), 0) for a, b in down.get(request["client"], ()))
    if away or "sent" not in request:
        return stop - start - away if stop - start - away >= deadline else None
    return stop - start if "ok" in request else max(end - start, deadline)


@st.composite
def loaded(draw):
    """Draw a scenario in which requests queue, and servers and clients crash."""

    def pick(*values):
        return draw(st.sampled_from(values))

    protocol = pick("multi-paxos", Echo, Register)
    server = "acceptor-*" if protocol == "multi-paxos" else "node-*"
    faults = [
        {"at": pick("95ms", "200ms"), pick("crash", "pause"): node, "duration": pick("90ms", "1s")}
        for node in pick([server], [server, "client-0"], ["client-0"], [])
    ]
    return Scenario.named("steady").replace(
        protocol=protocol, faults=faults, horizon="600ms", request_timeout="50ms",
        arrivals=pick("open", "open", "closed"), max_in_flight=pick(1, 3), clients=pick(1, 2),
        requests=pick(100, 12), drop=pick(0, 0.1), delay=pick("exponential 10ms", "5ms"),
        stop_when=pick("horizon", "answered"), client_retries=pick("on", "off"),
    )  # fmt: skip


def compare_with_trace(scenario, seed, warm_up_percent, deadline_percent):
    assume(scenario.total_requests)
    # No event says when these add a request.
    assume(all(fault.kind not in ("request", "leave") for fault in scenario.faults))
    assume(not (scenario.nemesis and scenario.nemesis.leaves))
    run = simulate(scenario, seed=seed, record="trace")
    requests, end = requests_in(run.trace, scenario), run.stats.simulated_us
    warm_up, deadline = end * warm_up_percent // 100, end * deadline_percent // 100 + 1
    is_finished = sum("ok" in one or "info" in one for one in requests) == scenario.total_requests
    is_answered = sum("ok" in one for one in requests) == scenario.total_requests
    events = [one for one in run.trace if one["node"] not in scenario.operator_names]
    of_clients = requests_in(events, scenario)
    of_clients = [one | {"arrived": one["arrived"] + one.get("disk", 0)} for one in of_clients]
    answers = [one["ok"] for one in of_clients if "ok" in one]
    last = end if is_finished else end - deadline
    down = times_down(events, end)
    # `test_sweep_outages` covers runs that wait only for a client that is down.
    ended = Counter(one["client"] for one in of_clients if "ok" in one or "info" in one)
    quota = scenario.requests // scenario.clients
    assume(not down or scenario.clients == 1 or max(ended.values(), default=0) < quota)
    measured = [one for one in of_clients if warm_up <= one["arrived"] <= last]
    counted = [one for one in measured if wait_of(one, down, end, deadline) is not None]
    latencies = [wait_of(one, down, end, deadline) for one in counted if "ok" in one]
    waits = [wait_of(one, down, end, deadline) for one in counted if "ok" not in one]
    busy = (max(answers) if is_answered and answers else end) - warm_up

    meters, window = [], Window(warm_up, deadline)
    simulate(scenario, seed=seed, observe=lambda cluster, _: meters.append(Meter(cluster, window)))
    try:
        row = meters[0].row(run)
    except InputError:
        assert not counted
        return

    assert (row["measured_requests"], row["unanswered"]) == (len(counted), len(waits))
    assert sorted(row["latency_us"][: len(latencies)]) == sorted(latencies)
    assert sorted(row["latency_us"][len(latencies) :]) == sorted(waits)
    if counted:
        in_time = sum(one < deadline for one in latencies) / len(counted)
        assert row["availability"] <= in_time if down else row["availability"] == in_time
    if busy > 0:
        rate = rate_between_bursts(
            sorted(answers), warm_up, warm_up + busy, is_load_over=is_answered
        )
        is_one_job = is_answered and scenario.arrivals == "closed" and not warm_up
        if rate is None or is_one_job or row["no_client_us"]:
            rate = sum(at >= warm_up for at in answers) / busy * 1e6
        assert row["throughput"] == pytest.approx(rate)
    if not down:
        assert row["no_answer_us"] == longest_without_answer(of_clients, warm_up, end)
    if "phase_2_us" in row:
        assert (sum(row[part] for part in PARTS) == row["latency_us"]).all()


@pytest.mark.sampled(every=2)
@pytest.mark.parametrize("strategy", [scenarios, loaded], ids=["any", "loaded"])
def test_a_row_agrees_with_the_trace(strategy):
    percents = st.sampled_from([0, 1, 10, 30])
    seeded = settings(
        max_examples=sized(ci=25, full=300), derandomize=True, database=None, deadline=None,
        suppress_health_check=list(HealthCheck),
    )  # fmt: skip
    seeded(given(strategy(), st.integers(0, 999), percents, percents)(compare_with_trace))()


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize("protocol", [Echo, "multi-paxos"])
@pytest.mark.parametrize("warm_up", ["0ms", "1500ms"])
@pytest.mark.filterwarnings("ignore::paxos_des.testing.UntestedWarning")
def test_a_warm_up_does_not_change_a_steady_state(protocol, warm_up):
    """A request is answered in time if neither it nor its answer is lost."""
    scenario = Scenario.named("steady").replace(protocol=protocol)

    table = sweep({"drop": [0.05]}, scenario, replications=20, warm_up=warm_up)

    assert table["availability"].mean() == pytest.approx(0.95**2, abs=0.04)


@pytest.mark.parametrize("in_flight", [1, 10, "all"])
def test_an_outage_counts_wherever_the_requests_wait(in_flight):
    """There is no quorum from 2 s to 7 s. Of 10 s, the requests of 4 s are late."""
    outage = [{"at": "2s", "crash": "acceptor-*", "duration": "5s"}]

    row = only_row(EVERY_100_MS.replace(horizon="11s", faults=outage, max_in_flight=in_flight))

    assert row["measured_requests"] == 100
    assert row["availability"] == pytest.approx(0.58, abs=0.03)


def test_requests_that_never_left_the_client_count():
    row = only_row(EVERY_100_MS.replace(failed_acceptors=2, max_in_flight=1))

    assert (row["unanswered"], row["availability"], row["throughput"]) == (20, 0, 0)
    assert list(row["latency_us"]) == list(range(2_900_000, 999_999, -100_000))
    assert list(row["client_wait_us"]) == list(row["latency_us"])  # behind the warm-up's request


def test_a_closed_loop_that_is_blocked_since_the_warm_up_is_not_available():
    scenario = EVERY_100_MS.replace(failed_acceptors=2, max_in_flight=1, arrivals="closed")

    row = only_row(scenario, warm_up="1s")

    assert (row["measured_requests"], row["availability"], row["throughput"]) == (0, 0, 0)


def test_idle_time_after_the_last_answer_does_not_lower_the_throughput():
    assert only_row(EVERY_100_MS.replace(requests=5, warm_start="off"))[
        "throughput"
    ] == pytest.approx(10)
    assert only_row(EVERY_100_MS.replace(requests=9))["throughput"] == pytest.approx(10, rel=0.01)
