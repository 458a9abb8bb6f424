"""What Linux may do with TCP between nodes is found, and nothing else happens."""

import asyncio
import os
import select
import socket
import struct
import subprocess
import sys
import warnings
from collections import defaultdict
from contextlib import suppress

import pytest
from programs import outcome, scenario_of
from sizes import sized

from paxos_des import Program, simulate
from paxos_des.search.failures import Failure
from paxos_des.search.fuzzing.fuzz import fuzz
from paxos_des.search.shrinking.shrink import shrink
from paxos_des.sim.describe import describe
from paxos_des.testing import UntestedWarning

PORT = 7000
DELAY = "uniform 1ms 20ms"
KILL = {"at": "200ms", "crash": "node-1"}


class Pair(Program):
    """node-1 talks, and node-0 serves."""

    packages = ()

    async def main(self):
        if self.name == "node-0":
            self.seen, self.first = [], asyncio.Event()
            await asyncio.start_server(self.serve, "0.0.0.0", PORT)  # noqa: S104
        else:
            with suppress(ConnectionError):
                self.writers = []
                await self.talk(await self.connect())

    async def connect(self):
        self.writers.append((await asyncio.open_connection("node-0", PORT))[1])
        return self.writers[-1]


class OneOrder(Pair):
    async def talk(self, writer):
        other = await self.connect()
        writer.write(b"first\n")
        await asyncio.sleep(0.001)
        other.write(b"second\n")

    async def serve(self, reader, _):
        if await reader.readline() == b"first\n":
            self.first.set()
        else:
            await self.wait_for_first()
            assert self.first.is_set()

    async def wait_for_first(self):
        pass


class AnyOrder(OneOrder):
    async def wait_for_first(self):
        with suppress(TimeoutError):  # it is not held for longer than a delay
            await asyncio.wait_for(self.first.wait(), 0.02)


class OneRead(Pair):
    async def talk(self, writer):
        writer.write("één\n".encode())
        writer.write(b"two\n")

    async def serve(self, reader, _):
        while data := await self.read(reader):
            assert data in ("één\n".encode(), b"two\n")

    def read(self, reader):
        return reader.read(99)


class Lines(OneRead):
    def read(self, reader):
        return reader.readline()


class Spaced(OneRead):
    async def talk(self, writer):
        for _ in range(3):
            writer.write(b"two\n")
            await asyncio.sleep(0.001)


class WholeLines(OneRead):
    splits_sends = True

    async def serve(self, reader, _):
        while data := await self.read(reader):
            assert data.endswith(b"\n")


class SplitLines(Lines, WholeLines):
    pass


class Halves(Pair):
    async def talk(self, writer):
        writer.write(b"first half, ")
        await asyncio.sleep(1)
        writer.write(b"second half")

    async def serve(self, reader, _):
        assert await self.read(reader) == b"first half, second half"

    def read(self, reader):
        return reader.read()


class CountedHalves(Halves):
    def read(self, reader):
        return reader.readexactly(23)


def pair(kind, **keys):
    return scenario_of(kind, **{"nodes": 2, "delay": DELAY, "horizon": "500ms"} | keys)


def with_splits(kind, splits):
    return type(kind.__name__, (kind,), {"splits_sends": splits})


def failing(scenario, seeds=30):
    runs = (simulate(scenario, seed=seed, record="nothing") for seed in range(seeds))
    return next((run for run in runs if run.verdict != "ok"), None)


def system_choices(schedule):
    return [describe(one) for one in schedule if one.key.kind == "system"]


@pytest.mark.sampled(every=4)
@pytest.mark.parametrize(
    ("kind", "twin", "keys", "words"),
    [
        (OneOrder, AnyOrder, {}, "overtake what was sent before it on other connections"),
        (OneRead, Lines, {}, "be read together with the next send"),
        (WholeLines, SplitLines, {}, "split the Data"),
        (Halves, CountedHalves, {"faults": [KILL]}, "with node-0 without a reset"),
    ],
)
def test_a_bug_shrinks_to_one_choice_of_the_system_and_its_twin_passes(kind, twin, keys, words):
    run = failing(scenario := pair(kind, **keys))
    small = shrink(Failure.of(scenario, run.schedule, "no-exceptions")).failure
    [sentence] = system_choices(small.schedule)
    assert words in sentence
    assert len(small.schedule) <= 2
    for schedule in (run.schedule, small.schedule):
        fixed = simulate(pair(twin, **keys), schedule=schedule)
        assert fixed.verdict == "ok"
        assert not system_choices(fixed.unused_overrides)
    assert failing(pair(twin, **keys)) is None
    assert simulate(scenario, schedule=()).verdict == "ok"


def is_told(nodes):
    assert nodes[0].is_told


class NeedsReset(Pair):
    """node-0 takes over when its connection ends."""

    patience = None

    async def talk(self, writer):
        writer.write(b"alive")

    async def serve(self, reader, _):
        with suppress(OSError):
            await asyncio.wait_for(reader.read(), self.patience)
        assert self.first.is_set() or self.now < 0.5
        self.first.set()


class SendsOnce(Program):
    packages, sends = (), 1
    eventually = (is_told,)

    async def main(self):
        self.is_told, loop = False, asyncio.get_running_loop()
        with socket.socket(type=socket.SOCK_DGRAM) as own:
            own.setblocking(False)  # noqa: FBT003
            own.bind(("", PORT))
            for _ in range(self.sends if self.name == "node-1" else 0):
                await asyncio.sleep(0.05)
                own.sendto(b"x", ("node-0", PORT))
            self.is_told = bool(await loop.sock_recv(own, 1))


@pytest.mark.parametrize(
    ("kind", "fix", "fault", "words"),
    [
        (NeedsReset, {"patience": 0.3}, {"at": "200ms", "power-loss": "node-1"}, "without a reset"),
        (SendsOnce, {"sends": 4}, {"at": "0ms", "cut": ["node-1", "node-0"]}, "stay lost"),
    ],
)
def test_a_peer_may_hear_nothing(kind, fix, fault, words):
    fault = fault | {"duration": "500ms" if kind is NeedsReset else "70ms"}
    keys = {"faults": [fault], "liveness_deadline": "1s", "horizon": "2s"}
    run = failing(pair(kind, **keys), 8)
    assert run.verdict == "violated"
    assert any(words in sentence for sentence in system_choices(run.schedule))
    assert simulate(pair(kind, **keys), schedule=()).verdict == "ok"
    twin = pair(type("Twin", (kind,), fix), **keys)
    assert simulate(twin, schedule=run.schedule).verdict == "ok"
    assert failing(twin, 8) is None


def test_sends_of_one_instant_have_no_order_even_with_a_constant_delay():
    class AtOnce(OneOrder):
        async def talk(self, writer):
            other = await self.connect()
            writer.write(b"first\n")
            other.write(b"second\n")

    assert failing(pair(AtOnce, delay="5ms")).verdict == "violated"
    assert failing(pair(OneOrder, delay="5ms"), 10) is None


def test_splits_sends_says_which_sends_are_joined():
    assert failing(pair(with_splits(OneRead, splits=False)), 12) is None
    assert failing(pair(Spaced), 12) is None


def test_sends_that_wait_for_a_paused_node_are_joined():
    class Bytes(Pair):
        splits_sends = True

        async def talk(self, writer):
            for _ in range(4):
                writer.write(b".")
                await asyncio.sleep(0.1)

        async def serve(self, reader, _):
            while True:
                assert await reader.read(9) == b"."

    pause = {"at": "70ms", "pause": "node-0", "duration": "300ms"}
    assert failing(pair(Bytes, faults=[pause])).verdict == "violated"
    assert failing(pair(Bytes), 10) is None


def test_data_is_not_held_for_a_send_that_a_slow_node_handles_later():
    class Prompt(OneRead):
        async def serve(self, reader, _):
            assert await reader.read(99) == "één\n".encode()

    slow = {"at": "0ms", "slow": "node-0", "amount": "30ms"}
    assert failing(pair(Prompt, delay="5ms", faults=[slow]), 8) is None


@pytest.mark.parametrize("value", [1, "yes", ()])
def test_another_value_of_splits_sends_has_no_effect(value):
    with pytest.warns(UntestedWarning, match=r"splits_sends has no effect: it needs True, False"):
        assert simulate(pair(with_splits(Lines, value))).verdict == "ok"


def test_an_adapter_may_have_a_method_named_splits_sends():
    assert simulate(pair(with_splits(Lines, lambda _: 1))).verdict == "ok"


class Silent(Pair):
    def main(self):
        pass


@pytest.mark.parametrize(
    ("kind", "splits", "untried", "is_idle"),
    [
        (Lines, None, ["split sends"], False),
        (Lines, False, ["split and joined sends"], False),
        (Lines, True, [], False),
        (Silent, None, [], False),
        (Silent, True, [], True),
    ],
)
def test_a_search_says_what_splits_sends_has_done(kind, splits, untried, is_idle):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UntestedWarning)
        report = fuzz(pair(with_splits(kind, splits)), seeds=range(2), jobs=1)
    found = [one for one in report.not_tried if one.endswith("Set splits_sends = True in Lines")]
    assert [one.partition(":")[0] for one in found] == untried
    assert any("splits_sends has no effect" in str(one.message) for one in caught) == is_idle


# The end of a stream.

VICTIM = """
import socket, struct
def prepare(one, case):
    one.send(b"half")
    if case == "lingers":
        one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
"""
ENDS = {
    "plain": [b"half", b"", 1, ("BrokenPipeError", 32), b""],
    "unread": [b"half", ("ConnectionResetError", 104), *[("BrokenPipeError", 32)] * 2, b""],
}
ENDS["lingers"] = ENDS["unread"]


def after_kill(one):
    calls = (one.recv, 9), (one.recv, 9), (one.send, b"a"), (one.send, b"b"), (one.recv, 9)
    return [outcome(*call) for call in calls]


def simulated_ends(case, faults, seeds=8):
    found = []

    class Host(Pair):
        async def main(self):
            loop = asyncio.get_running_loop()
            if self.name == "node-1":
                self.one = socket.socket()
                self.one.setblocking(False)
                await loop.sock_connect(self.one, ("node-0", PORT))
                exec(VICTIM, names := {})  # noqa: S102
                names["prepare"](self.one, case)
                return
            with socket.create_server(("", PORT)) as server:
                server.setblocking(False)
                one, _ = await loop.sock_accept(server)
            await asyncio.sleep(0.1)
            one.send(b"?" * (case == "unread"))
            await asyncio.sleep(0.3)
            found.append(after_kill(one))

    assert failing(pair(Host, faults=faults), seeds) is None
    return found


@pytest.mark.skipif(sys.platform != "linux", reason="the errors are those of Linux")
@pytest.mark.parametrize("case", ENDS)
def test_a_killed_process_ends_its_stream_as_on_linux(case):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        code = f"one = socket.create_connection({server.getsockname()}); prepare(one, {case!r})"
        command = [sys.executable, "-S", "-c", f"{VICTIM}{code}; print(flush=True); input()"]
        with (
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as victim,
            server.accept()[0] as one,
        ):
            victim.stdout.readline()
            one.send(b"?" * (case == "unread"))
            victim.kill()
            victim.wait()
            poll = select.poll()
            poll.register(one, select.POLLRDHUP)
            poll.poll(60_000)
            assert after_kill(one) == ENDS[case]
    found = simulated_ends(case, [KILL])
    assert ENDS[case] in found
    assert all(one in (ENDS[case], ENDS["unread"]) for one in found)


@pytest.mark.parametrize(
    ("case", "faults"),
    [
        ("plain", [{"at": "200ms", "reset": ["node-0", "node-1"]}]),
        ("unread", [{"at": "90ms", "pause": "node-1"}, KILL]),
    ],
)
def test_other_ends_are_resets(case, faults):
    assert simulated_ends(case, faults) == [ENDS["unread"]] * 8


def test_a_loss_of_power_gives_a_reset_or_silence():
    found = simulated_ends("plain", [{"at": "200ms", "power-loss": "node-1", "duration": "1s"}])
    nothing = "BlockingIOError", 11
    assert set(map(tuple, found)) == {tuple(ENDS["unread"]), (b"half", nothing, 1, 1, nothing)}


def test_a_stream_that_has_lost_data_does_not_end_normally():
    class Late(Halves):
        async def talk(self, writer):
            writer.write(b"first half, ")
            await asyncio.sleep(0.1)
            writer.write(b"second half")

    cut = {"at": "90ms", "cut": ["node-1", "node-0"], "duration": "150ms"}
    assert failing(pair(Late, faults=[cut, KILL]), 12) is None


def test_a_kill_can_come_between_the_parts_of_a_send():
    class Once(Halves):
        async def talk(self, writer):
            await asyncio.sleep(0.1995 - (asyncio.get_running_loop().time() - self.began))
            writer.write(b"first half, second half")

        async def main(self):
            self.began = asyncio.get_running_loop().time()
            await super().main()

    assert failing(pair(with_splits(Once, splits=True), faults=[KILL])).verdict == "violated"
    assert failing(pair(Once, faults=[KILL]), 10) is None


def test_a_kill_can_come_between_two_sends_that_a_write_separates():
    class Writes(Halves):
        async def talk(self, writer):
            writer.write(b"first half, ")
            os.mkdir("sent")  # noqa: PTH102
            writer.write(b"second half")
            writer.close()

    assert failing(pair(Writes, faults=[KILL], fsync="1s")).verdict == "violated"


def test_a_stream_ends_normally_only_after_all_that_was_sent_before_a_kept_write():
    found = []

    class Records(Pair):
        async def main(self):
            if "sent" in os.listdir():  # noqa: PTH208
                found.append("kept")
            await super().main()

        async def talk(self, writer):
            if not os.listdir():  # noqa: PTH208
                for name in ("first", "second", "sent"):
                    writer.write(name.encode())
                    os.mkdir(name)  # noqa: PTH102

        async def serve(self, reader, _):
            found.append(await reader.read())

    ends = set()
    for seed in range(25):
        found.clear()
        kill = KILL | {"at": f"{50 + 6 * seed}ms", "duration": "50ms"}
        keys = {"fsync": "100ms", "disk_faults": {"torn": 1.0}, "faults": [kill]}
        simulate(pair(Records, **keys), seed=seed, record="nothing")
        ends.add(frozenset(found))
    assert {frozenset(["kept"]), frozenset([b"first"])} <= ends
    assert not any("kept" in end and end & {b"first", b"firstsecond"} for end in ends)


# All choices together.


class Talkers(Program):
    """Each node sends frames with their lengths on several connections to each peer."""

    packages = ()
    splits_sends = True

    async def main(self):
        await asyncio.get_running_loop().create_server(self.protocol, "0.0.0.0", PORT)  # noqa: S104
        await asyncio.gather(*map(self.talk, self.peers * 2))

    async def talk(self, peer):
        for _ in range(4):
            with suppress(ConnectionError):
                _, writer = await asyncio.open_connection(peer, PORT)
                name = os.urandom(8)
                for number in range(5):
                    body = name + bytes([number]) * self.random.randrange(20)
                    self.sent[name] += (frame := struct.pack("!H", len(body)) + body)
                    writer.write(frame)
                    await asyncio.sleep(self.random.choice([0, 0, 0.001, 0.02]))
                writer.close()

    def protocol(self):
        self.received.append(data := bytearray())
        return type("Collects", (asyncio.Protocol,), {"data_received": data.extend})()


def talkers(**keys):
    sent, received = defaultdict(bytes), []
    members = {"sent": property(lambda _: sent), "received": property(lambda _: received)}
    return pair(type("Talkers", (Talkers,), members), **keys), sent, received


def test_the_bytes_of_each_connection_arrive_once_and_in_order():
    kinds = ["crash", "pause", "partition", "reset", "power-loss"]
    nemesis = {"kinds": kinds, "every": "40ms", "lasts": ["1ms", "50ms"], "until": "400ms"}
    used, ends = set(), {"normal-end", "silent-end"}
    expected = {"overtake", "join", "split", "split-start", "split-end", *ends}
    for seed in range(12):
        keys = {"bandwidth": "1Mbit/s"} if seed % 3 == 0 else {}
        scenario, sent, received = talkers(nodes=3, nemesis=nemesis, drop=0.02, **keys)
        run = simulate(scenario, seed=seed)
        assert run.verdict == "ok"
        named = [data for data in received if len(data) >= 10]
        assert all(sent[bytes(data[2:10])].startswith(data) for data in named)
        assert len({bytes(data[2:10]) for data in named}) == len(named) > 0
        if seed < sized(ci=2, full=12):
            assert simulate(scenario, schedule=run.schedule).digest == run.digest
        used |= {one.key.what.split('"')[3] for one in run.schedule if one.key.kind == "system"}
        if used == expected and sized(ci=True, full=False):
            break
    assert used == expected


def test_without_faults_all_bytes_arrive_within_the_longest_delay():
    for seed in range(4):
        scenario, sent, received = talkers(horizon="1s")
        run = simulate(scenario, seed=seed)
        assert sorted(received) == sorted(sent.values())
        delays_us = [one["delays_us"][0] for one in run.trace if one["event"] == "send"]
        assert 1_000 <= min(delays_us) <= max(delays_us) <= 20_000
