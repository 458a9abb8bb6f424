"""Nodes of a user's own protocol: what they can do, and how their mistakes are explained."""

import asyncio
import importlib
import json
import os
import subprocess
import sys
from collections.abc import Generator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

import pytest
from pages import ROOT
from shell import assert_refuses, in_process

from paxos_des import Node, Request, Scenario, simulate
from paxos_des.cluster.run import Run
from paxos_des.errors import InputError, ScenarioError

ONE_BY_ONE = {"requests": 4, "max_in_flight": 1, "horizon": "20s"}


@dataclass(frozen=True)
class Ping:
    number: object = 0


class Pong(NamedTuple):
    number: int


@dataclass
class Numbers:
    found: list[int] = field(default_factory=list)


def run_of(protocol: object, seed: int = 1, **keys: object) -> Run:
    return simulate(Scenario(protocol=protocol, **ONE_BY_ONE | keys), seed=seed, record="trace")


class Counter(Node):
    """Counts requests on disk, and tells the others."""

    def on_start(self) -> None:
        self.count = self.storage.get("count", 0)

    def on_request(self, request: Request) -> None:
        self.count += 1
        self.storage["count"] = self.count
        self.send(self.peers, Ping(self.count))
        self.reply(request, self.count)

    def on_message(self, sender: str, message: Ping) -> None:
        assert sender in self.peers
        self.emit(message)


def test_a_protocol_runs_from_its_class_alone() -> None:
    run = run_of(Counter)

    assert run.verdict == "ok"
    assert run.stats.answered == 4
    assert run.stats.messages == {"Request": 4, "Ping": 8, "Reply": 4}
    assert {one["node"] for one in run.trace if one["event"] == "emit"} <= {
        "node-0", "node-1", "node-2",
    }  # fmt: skip
    first = next(one for one in run.trace if one["event"] == "emit")
    assert first["what"] == {"type": "Ping", "number": 1}


class FirstAnswers(Counter):
    """Only node-0 answers, and nobody takes over from it."""

    def on_request(self, request: Request) -> None:
        if self.name == self.nodes[0]:
            super().on_request(request)
        else:
            self.redirect(request, self.nodes[0])


def test_liveness_is_checked_if_there_is_a_deadline() -> None:
    gone = {"at": "1s", "fail": "node-0"}
    keys: dict[str, Any] = {"faults": [gone], "think_min": "500ms", "think_max": "500ms"}

    assert run_of(FirstAnswers, **keys).verdicts["liveness"] == "not checked"
    assert run_of(Counter, **keys, liveness_deadline="5s").verdicts["liveness"] == "ok"
    run = run_of(FirstAnswers, **keys, liveness_deadline="5s")
    assert run.first_violation is not None
    assert run.first_violation.check == "liveness"
    assert "node-0 failed; client-0 last asked node-0" in run.first_violation.message
    for nodes in (2, 3):  # of two nodes, one is enough
        assert run_of(Counter, **keys, nodes=nodes, liveness_deadline="5s").verdict == "ok"
        with pytest.raises(ScenarioError, match="no quorum is left"):
            run_of(Counter, nodes=nodes, liveness_deadline="5s",
                   faults=[gone, {"at": "1s", "fail": "node-1"}])  # fmt: skip


def test_no_progress_is_expected_without_a_quorum() -> None:
    crashes = [{"at": "1s", "fail": f"node-{number}"} for number in range(2)]
    overrides = [
        {"key": {"kind": "fault", "place": ["nemesis"], "what": {"number": number}, "copy": 1},
         "answer": json.dumps(fault)}
        for number, fault in enumerate(crashes)
    ]  # fmt: skip
    keys: dict[str, Any] = {"think_min": "500ms", "think_max": "500ms", "liveness_deadline": "5s"}
    scenario = Scenario(protocol=FirstAnswers, **ONE_BY_ONE | keys)

    assert simulate(scenario, schedule=overrides[:1]).verdicts["liveness"] == "violated"
    assert simulate(scenario, schedule=overrides).verdicts["liveness"] == "unknown"


class Prepare(NamedTuple):
    """It has the name of a message of Paxos, and other content."""

    ballot: int


class Prepares(Counter):
    def on_request(self, request: Request) -> None:
        self.send(self.peers, Prepare(7))
        super().on_request(request)

    def on_message(self, sender: str, message: object) -> None:
        assert sender in self.peers, message


def test_a_message_may_have_the_name_of_one_of_paxos(tmp_path: Path) -> None:
    run_of(Prepares).trace.save(tmp_path / "run.jsonl")

    assert in_process("check", str(tmp_path / "run.jsonl"))[0] == 0


def test_storage_outlives_a_crash_and_nothing_else_does() -> None:
    crash = {"at": "1s", "crash": "node-*", "duration": "1s"}
    run = run_of(Counter, nodes=1, faults=[crash], requests=6, think_min="500ms", think_max="500ms")

    results = [one.result for one in run.client_history if one.type == "ok"]
    assert run.verdict == "ok"
    assert results == [1, 2, 3, 4, 5, 6]


def test_a_receiver_gets_a_message_as_it_was_when_it_was_sent() -> None:
    class Grows(Node):
        def on_start(self) -> None:
            self.mine = Numbers()

        def on_request(self, request: Request) -> None:
            self.mine.found.append(request.number)
            self.send(self.nodes, self.mine)
            self.mine.found.append(-1)
            self.reply(request)

        def on_message(self, sender: str, message: Numbers) -> None:  # noqa: ARG002
            assert message.found[-1] >= 0, message
            message.found.clear()

    run = run_of(Grows, duplicate=0.5)

    assert run.verdict == "ok", run.violations
    assert run.stats.messages["Numbers"] >= 12


def test_a_protocol_may_have_several_kinds_of_node() -> None:
    class Front(Node):
        def on_request(self, request: Request) -> None:
            self.open = request
            self.send([name for name in self.nodes if name != self.name], Ping())

        def on_message(self, sender: str, message: Pong) -> None:  # noqa: ARG002
            self.reply(self.open, message.number)

    class Back(Node):
        def on_message(self, sender: str, message: Ping) -> None:  # noqa: ARG002
            self.send(sender, Pong(7))

    run = run_of({"front": Front, "back": Back}, nodes={"front": 1, "back": 2})

    assert run.verdict == "ok", run.violations
    assert [one.result for one in run.client_history if one.type == "ok"] == [7] * 4
    assert run.stats.messages["Ping"] == 8
    assert tuple(run.leader_histories) == ("front-0", "back-0", "back-1")


class Waits(Node):
    """Answers a request when the others have answered it, or after a second."""

    async def run(self) -> None:
        while True:
            sender, message = await self.receive(Request, Ping)
            if isinstance(message, Ping):
                self.send(sender, Pong(1))
                continue
            self.send(self.peers, Ping())
            answers = 0
            while answers < len(self.peers):
                sender, _ = await self.receive(Pong, timeout=1)
                if sender is None:
                    break
                answers += 1
            self.reply(message, answers)


class Yields(Node):
    def run(self) -> Generator[Any, Any]:
        while True:
            _, message = yield self.receive()
            self.reply(message, "done")


def test_a_node_may_be_a_process_that_waits() -> None:
    run = run_of(Waits)
    assert run.verdict == "ok", run.violations
    assert [one.result for one in run.client_history if one.type == "ok"] == [2] * 4

    cut = {"at": "0us", "cut": ["node-*", "node-2"]}
    run = run_of(Waits, faults=[cut], requests=1)
    assert [one.result for one in run.client_history if one.type == "ok"] == [1]

    assert run_of(Yields).stats.answered == 4


def test_learned_values_are_compared_and_are_the_histories() -> None:
    class Learns(Node):
        def on_start(self) -> None:
            self.learned(0, "same")
            self.learned(1, self.name)

    run = run_of(Learns, requests=0)

    assert run.verdicts["agreement"] == "violated"
    assert run.leader_histories["node-0"][:] == ("same", "node-0")


def test_a_saved_trace_gets_the_verdicts_of_its_run(tmp_path: Path) -> None:
    for protocol in (Counter, Waits, TooMany):
        run = run_of(protocol)
        run.trace.save(tmp_path / "run.jsonl")
        code, printed, _ = in_process("check", str(tmp_path / "run.jsonl"), "--json")

        assert code == int(run.verdict == "violated")
        assert json.loads(printed)["verdicts"] == run.verdicts


def at_most_two(nodes: list[Any]) -> None:
    total = sum(node.count for node in nodes)
    if total > 2:
        message = f"{total} were counted"
        raise ValueError(message)


class TooMany(Counter):
    invariants: ClassVar = [at_most_two]


def test_an_invariant_is_a_check_of_its_name() -> None:
    run = run_of(TooMany)

    assert run.verdicts["at-most-two"] == "violated"
    assert run.first_violation is not None
    assert run.first_violation.message.startswith(
        "ValueError: 3 were counted (test_own_nodes.py, line "
    )


def test_names_of_checks_are_unique_and_known() -> None:
    def agreement(_: list[Node]) -> None: ...

    class Same(Counter):
        invariants: ClassVar = [agreement]

    with pytest.raises(InputError, match="expected different names, got 'agreement' twice"):
        run_of(Same)
    with pytest.raises(InputError, match=r"unknown check 'at-most' .*, at-most-two"):
        simulate(Scenario(protocol=TooMany), seed=0, checks=["at-most"])


class ReturnsSomething(Node):
    def on_request(self, request: Request) -> Any:  # noqa: ANN401, ARG002
        return [Ping()]


class Yielding(Node):
    def on_request(self, request: Request) -> Any:  # noqa: ANN401
        self.reply(request)
        yield


class UnknownTarget(Node):
    def on_request(self, request: Request) -> None:  # noqa: ARG002
        self.send("node-17", Ping())


class SendsAnObject(Node):
    def on_request(self, request: Request) -> None:  # noqa: ARG002
        self.send(self.peers, Ping(object()))


class SendsNone(Node):
    def on_request(self, request: Request) -> None:  # noqa: ARG002
        self.send(self.peers, None)


class Milliseconds(Node):
    def on_start(self) -> None:
        self.set_timer("election", 150, 300)


class Shares(Node):
    log: ClassVar[list[Request]] = []

    def on_request(self, request: Request) -> None:
        self.log.append(request)


class Foreign(Node):
    async def run(self) -> None:
        await asyncio.sleep(1)


class ChangesInPlace(Node):
    def on_request(self, request: Request) -> None:
        self.storage["log"] = self.storage.get("log", [])
        self.storage["log"].append(request)


class AnswersWrongly(Node):
    def on_request(self, request: Request) -> None:
        self.reply(request.client, 1)  # type: ignore[arg-type]


class Raises(Node):
    def on_request(self, request: Request) -> None:  # noqa: ARG002
        dict[str, int]()["missing"]


class Exits(Node):
    def on_start(self) -> None:
        sys.exit(0)


class ReturnsFalse(Counter):
    invariants: ClassVar = [lambda nodes: len(nodes) > 9]


class NoTime(Node):
    def on_start(self) -> None:
        self.set_timer("again", 0)

    def on_timer(self, name: str) -> None:
        self.set_timer(name, 0)


class KeyNone(Node):
    def on_start(self) -> None:
        self.storage.map("votes")[None] = 1


class ForNobody(Node):
    def on_request(self, request: Request) -> None:
        self.reply(request._replace(client="nobody"))


class ChangesDefault(Node):
    def on_start(self) -> None:
        self.storage.setdefault("log", []).append(1)


class AnswersMessages(Node):
    def on_start(self) -> None:
        self.send(self.peers, Ping())

    def on_message(self, sender: str, message: Ping) -> Any:  # noqa: ANN401, ARG002
        return message


class LearnsTooFar(Node):
    def on_start(self) -> None:
        self.learned(10**8, 1)


class NumbersItsStorage(Node):
    def on_start(self) -> None:
        self.storage[5] = 1  # type: ignore[index]


class HasNoText(Node):
    def on_start(self) -> None:
        class SilentError(Exception):
            def __str__(self) -> str:
                return str(1 / 0)

        raise SilentError


@pytest.mark.parametrize(
    ("protocol", "says"),
    [
        (ChangesDefault, "storage['log'] was changed in place"),
        (AnswersMessages, "AnswersMessages.on_message: expected a handler that returns nothing"),
        (LearnsTooFar, "learned: expected an index from 0 to 999,999"),
        (NumbersItsStorage, "storage: expected a name that is a str, got 5"),
        (HasNoText, "SilentError: its text raises another exception"),
        (Exits, "SystemExit: 0 (test_own_nodes.py, line "),
        (NoTime, "set_timer: expected a time above 0 s after 1,000 timers of 0 s"),
        (KeyNone, "storage, 'votes': expected a key, got None"),
        (ForNobody, "reply: expected the request that on_request got"),
        (ReturnsSomething, "ReturnsSomething.on_request: expected a handler that returns nothing"),
        (Yielding, "expected a handler that does not wait, got one with yield or await"),
        (UnknownTarget, "send: expected one of node-0, node-1, node-2, got 'node-17'"),
        (SendsAnObject, "Ping.number: expected None, a bool"),
        (SendsNone, "send: expected a message, such as a dict or an object, got None"),
        (Shares, "Shares.log: expected attributes that belong to one node, got a list"),
        (Foreign, "no running event loop"),
        (ChangesInPlace, "storage['log'] was changed in place"),
        (AnswersWrongly, "reply: expected the request that on_request got, got 'client-0'"),
        (Raises, "KeyError: 'missing' (test_own_nodes.py, line "),
    ],
)
def test_a_mistake_is_a_violation_with_one_clear_sentence(protocol: type[Node], says: str) -> None:
    takes_requests = protocol.on_request is not Node.on_request or hasattr(protocol, "run")
    run = run_of(protocol, requests=4 if takes_requests else 0)

    assert run.verdicts["no-exceptions"] == "violated"
    assert run.first_violation is not None
    assert says in run.first_violation.message
    assert " at 0x" not in run.first_violation.message


def test_a_message_has_nothing_that_pytest_adds_to_assertions() -> None:
    """With it, the same failure would have another digest outside of pytest."""

    class Wrong(Node):
        def on_request(self, _: Request) -> None:
            assert self.name == "nobody", "who is this?"

    class Silent(Node):
        def on_request(self, _: Request) -> None:
            assert self.name == "nobody"

    for protocol, message in ((Wrong, "who is this?"), (Silent, "AssertionError")):
        violation = run_of(protocol).first_violation
        assert violation is not None
        assert f", on_request: {message} (test_own_nodes.py, line " in violation.message


def test_a_protocol_in_a_folder_below_is_named_by_its_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """pytest imports test modules from their own folders, and commands do not."""
    (tmp_path / "below").mkdir()
    source = "from paxos_des import Node\nclass Mine(Node):\n    pass\n"
    (tmp_path / "below" / "named_by_file.py").write_text(source, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path / "below")

    scenario = Scenario(protocol=importlib.import_module("named_by_file").Mine)

    assert scenario.protocol == "below/named_by_file.py:Mine"


def test_an_invariant_that_returns_something_is_refused() -> None:
    run = run_of(ReturnsFalse)

    assert run.first_violation is not None
    assert "expected a handler that returns nothing, got False" in run.first_violation.message


def test_data_of_any_kind_is_stored_sent_learned_and_replied(tmp_path: Path) -> None:
    class Hoards(Node):
        def on_start(self) -> None:
            self.fired: list[object] = []
            self.storage.setdefault("seen", {(1, 2): {3}})
            for name in (1, "1", Pong(1), Ping(1)):
                self.set_timer(name, 0.01)

        def on_timer(self, name: object) -> None:
            self.fired.append(name)
            if len(self.fired) == 4:
                assert self.fired == [1, "1", Pong(1), Ping(1)]
                self.learned(0, {(1, 2): (3,)})

        def on_request(self, request: Request) -> None:
            self.send(self.peers, Ping(2**70))
            self.reply(request, self.storage["seen"])

        def on_message(self, sender: str, message: Ping) -> None:
            assert message == Ping(2**70), sender

    run = run_of(Hoards, disks="on", grace_period="1s")
    run.trace.save(tmp_path / "run.jsonl")

    assert run.verdict == "ok", run.violations
    assert [len(one) for one in run.leader_histories.values()] == [1, 1, 1]  # all timers fired
    assert in_process("check", str(tmp_path / "run.jsonl"))[0] == 0


@dataclass(frozen=True)
class Nothing: ...


@dataclass(frozen=True)
class Typed:
    type: str


def test_a_trace_has_the_type_and_the_fields_of_each_message() -> None:
    class Sender(Node):
        def on_start(self) -> None:
            for message in (Ping(1), Ping((1,)), Ping(2**70), Nothing(), Pong(3), Typed("vote")):
                self.send(self.peers, message)

        def on_message(self, sender: str, message: object) -> None: ...

    run = run_of(Sender, nodes=2, requests=0)

    assert [one["message"] for one in run.trace if one["event"] == "send"][:6] == [
        {"type": "Ping", "number": 1},
        {"type": "Ping", "number": [1]},
        {"type": "Ping", "number": str(2**70)},
        {"type": "Nothing"},
        {"type": "Pong", "number": 3},
        {"type": "Typed", "type_": "vote"},
    ]


def test_values_with_the_same_json_agree_in_a_run_and_in_its_trace(tmp_path: Path) -> None:
    class Learns(Node):
        def on_start(self) -> None:
            self.learned(0, (1, 2) if self.name == "node-0" else [1, 2])

    run = run_of(Learns, requests=0)
    run.trace.save(tmp_path / "run.jsonl")

    assert run.verdicts["agreement"] == "ok"
    assert in_process("check", str(tmp_path / "run.jsonl"))[0] == 0


def test_a_process_takes_many_messages_that_have_waited() -> None:
    class Waits(Node):
        async def run(self) -> None:
            if self.name == "node-0":
                for number in range(1_500):
                    self.send("node-1", Pong(number))
                return
            if self.name == "node-1":
                await self.receive(Ping, timeout=5)
                for number in range(1_500):
                    _, message = await self.receive(Pong)
                    assert message.number == number

    run = run_of(Waits, requests=0, clients=0, delay="1ms", stop_when="horizon")
    assert run.verdict == "ok", run.violations


def test_a_subclass_of_a_message_is_a_message() -> None:
    class Sub(Ping):
        pass

    class Sends(Node):
        def on_start(self) -> None:
            self.send(self.peers, Sub(1))

        def on_message(self, sender: str, message: Ping) -> None:
            assert message == Sub(1), sender

    assert run_of(Sends, requests=0).verdict == "ok"


def test_a_wrong_model_is_refused() -> None:
    class Wrong(Counter):
        model = staticmethod(lambda state, operation: 1 / 0)  # type: ignore[assignment]  # noqa: ARG005

    with pytest.raises(ScenarioError, match="got ZeroDivisionError: division by zero"):
        run_of(Wrong)


def test_a_single_node_replays_from_its_own_schedule() -> None:
    alone = Scenario.named("own").replace(protocol=Counter, nodes=1)
    alone = alone.replace(nemesis={"kinds": "all", "until": "3s"})
    for seed in range(4):
        run = simulate(alone, seed=seed)
        assert simulate(alone, schedule=run.schedule).digest == run.digest


def test_a_run_is_the_same_again_and_from_its_own_schedule() -> None:
    own = Scenario.named("own").replace(protocol=Counter)
    for seed in range(5):
        run = simulate(own, seed=seed)

        assert simulate(own, seed=seed).digest == run.digest
        assert simulate(own, schedule=run.schedule).digest == run.digest


def test_a_protocol_without_requests_runs_to_the_horizon() -> None:
    class Ticks(Node):
        def on_start(self) -> None:
            self.set_timer("tick", 1)

        def on_timer(self, name: str) -> None:
            self.send(self.peers, Pong(1))
            self.set_timer(name, 1)

        def on_message(self, sender: str, message: Pong) -> None: ...

    run = run_of(Ticks, requests=0)

    assert run.verdict == "ok"
    assert run.stats.simulated_us == 20_000_000
    assert run.stats.messages == {"Pong": 3 * 19 * 2}


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"protocol": 3}, "expected a name, or a subclass of paxos_des.Node, got 3"),
        ({"protocol": "nowhere.py:Class"}, "nowhere.py"),
        ({"protocol": Counter, "leaders": 5}, "all nodes are in one group, so remove leaders"),
        ({"protocol": Counter, "phase1": "stable"}, "phase1: only the built-in Paxos has this key"),
        ({"protocol": Counter, "nodes": {"worker": 3}}, "a number for each of node"),
        ({"protocol": Counter, "nodes": 0}, "nodes"),
        ({"protocol": {"client": Counter}}, "a group with a name such as 'worker'"),
        ({"protocol": type("NoList", (Node,), {"invariants": None})}, "a list of functions"),
        *(
            ({"protocol": type(key, (Node,), {key: [lambda self, _: self]})}, "without self")
            for key in ("invariants", "eventually")
        ),
        ({"protocol": Milliseconds, "requests": 4}, "Milliseconds has no on_request, got 4"),
    ],
)
def test_a_wrong_protocol_is_refused(keys: dict[str, object], says: str) -> None:
    with pytest.raises(ScenarioError) as refused:
        Scenario(**keys)

    assert says in str(refused.value)


ECHO = """
from paxos_des import Node

class Echo(Node):
    def on_request(self, request):
        self.reply(request)
"""


def test_the_command_line_takes_a_class_in_a_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = (
        "from paxos_des import Node\n\n\nclass Echo(Node):\n    def on_request(self, request):\n"
    )
    Path(tmp_path / "echo.py").write_text(f"{source}        self.reply(request)\n")
    (tmp_path / "broken.py").write_text("import paxos_des\n1 / 0\n")
    (tmp_path / "other.py").write_text("raise SystemExit('it ran')\n")
    monkeypatch.chdir(tmp_path)

    assert in_process("run", "2009", "--protocol", "echo.py:Echo")[0] == 0
    assert in_process("run", "--set", "protocol=echo.py:Echo")[1].startswith("scenario own · ")
    code, printed, _ = in_process("run", "--protocol", "echo.py:Echo", "--set", "nemesis=none")
    assert code == 0
    assert "own · seed 0 · echo.py:Echo · ok\n3 nodes, 3 clients, 30 requests" in printed
    for name, says in (
        ("echo.py:Ecko", "echo.py has no class 'Ecko' (did you mean 'Echo'?)"),
        ("broken.py:Echo", "ZeroDivisionError"),
        ("other.py:Echo", "expected a file that imports paxos_des"),
        ("none.py:Echo", "none.py"),
    ):
        assert_refuses(says, in_process("run", "--protocol", name))


def test_an_unknown_name_is_refused_without_listing_the_users_classes() -> None:
    run_of(Counter)

    with pytest.raises(ScenarioError, match="unknown protocol 'nobodys'") as refused:
        simulate(Scenario(protocol="nobodys"))
    assert "Counter" not in str(refused.value)


@pytest.mark.unbudgeted("main use")
def test_a_failure_is_replayed_from_any_folder_and_whatever_the_order_of_sets(
    tmp_path: Path,
) -> None:
    (tmp_path / "sets.py").write_text(SETS)
    fuzz = ("fuzz", "--protocol", "sets.py:Sets", "--seeds", "0:20", "--max-failures", "1")
    assert outside(*fuzz, "--out", "found", cwd=tmp_path)[0] == 1

    (failure,) = (tmp_path / "found").glob("*.json")
    assert outside("replay", str(failure), cwd=tmp_path.parent)[0] == 2  # code beside the failure
    for _ in range(3):
        code, printed = outside("replay", str(failure), "--trust", cwd=tmp_path.parent)
        assert (code, ", the same as when the failure was saved" in printed) == (1, True)


SETS = """
from paxos_des import Node

class Sets(Node):
    def on_request(self, request):
        first = next(iter({"red", "green", "blue", self.name}))
        assert request.number < 3, first
        self.reply(request, first)
"""


def outside(*arguments: str, cwd: Path) -> tuple[int, str]:
    environment = {key: one for key, one in os.environ.items() if key != "PYTHONHASHSEED"}
    ran = subprocess.run(
        [sys.executable, "-m", "paxos_des", *arguments],
        cwd=cwd, env={**environment, "PYTHONPATH": str(ROOT)},
        capture_output=True, text=True, check=False,
    )  # fmt: skip
    return ran.returncode, ran.stdout


class Versioned(Node):
    def on_start(self):
        self.learned(0, self.version)


@pytest.mark.parametrize("name", ["MadeByType", "Versioned"])
def test_classes_with_the_same_name_stay_apart(name):
    old, new = (type(name, (Versioned,), {"version": number}) for number in (1, 2))

    run = simulate(Scenario(protocol={"old": old, "new": new}, nodes={"old": 1, "new": 1}))

    assert run.first_violation.check == "agreement"


def test_a_scenario_keeps_its_class_if_a_function_makes_another_of_that_name():
    kinds = (type("MadeLater", (Versioned,), {"version": number}) for number in (1, 2))
    scenarios = [Scenario(protocol=kind, nodes=1) for kind in kinds]

    assert [simulate(one).leader_histories["node-0"][0] for one in scenarios] == [1, 2]
