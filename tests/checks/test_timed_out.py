"""With `timed_out = "ended"`, an operation takes effect before its client gives up, or never."""

import json

import msgspec
import pytest

from paxos_des import InputError, Node, Scenario, simulate
from paxos_des.checks import read_history
from paxos_des.checks.linearizability.checker import Linearizability
from paxos_des.cli.main import main
from paxos_des.paxos.types import Command
from paxos_des.sim.events import CompleteEvent, InvokeEvent

pytestmark = pytest.mark.smoke


class FinishesLate(Node):
    """Answers no write, and executes it after the next read, as in CASSANDRA-12126."""

    value = unfinished = None

    def on_request(self, request):
        if request.operation[0] == "write":
            self.unfinished = request.operation[1]
        else:
            self.read(request)

    def read(self, request):
        self.reply(request, self.value)
        self.value = self.unfinished


class FinishesFirst(FinishesLate):
    def read(self, request):
        self.reply(request, self.unfinished)


KEYS = {"nodes": 1, "state_machine": "register", "client_retries": "off"}
WRITE, READ = ("write", 1), ("read",)


def scripted(protocol, **keys):
    faults = [
        {"at": f"{3 * number}s", "request": "client-0", "operation": operation}
        for number, operation in enumerate((WRITE, READ, READ))
    ]
    return simulate(Scenario(protocol=protocol, requests=0, faults=faults, **KEYS, **keys), seed=0)


def test_a_late_effect_is_a_violation_only_if_operations_end():
    assert scripted(FinishesLate).verdict == "ok"
    assert scripted(FinishesFirst, timed_out="ended").verdict == "ok"
    assert "write 1 timed out" in scripted(FinishesLate, timed_out="ended").first_violation.message


@pytest.mark.parametrize(("rule", "code"), [("pending", 0), ("ended", 1)])
def test_check_takes_the_rule_from_its_option_or_else_the_trace(rule, code, tmp_path, capsys):
    run, trace, history = scripted(FinishesLate, timed_out=rule), tmp_path / "t", tmp_path / "h"
    run.trace.save(trace)
    history.write_bytes(msgspec.json.encode(run.client_history))

    assert (main(["check", str(trace)]), main(["check", str(history)])) == (code, 0)
    for file in (trace, history):
        assert main(["check", str(file), "--timed-out", "pending"]) == 0
        assert main(["check", str(file), "--timed-out", "ended"]) == 1
        assert "write 1, timed out" in capsys.readouterr().out


@pytest.mark.parametrize(("later", "verdict"), [(None, "violated"), ("ok", "ok"), ("invoke", "ok")])
def test_a_client_that_asks_again_or_takes_an_answer_has_not_given_up(later, verdict, tmp_path):
    events = [("invoke", 0, None), ("info", 0, None), ("invoke", 1, None), ("ok", 1, None)]
    events += [(later, 0, None)] * bool(later) + [("invoke", 2, None), ("ok", 2, 1)]
    check, records = Linearizability("register", timed_out="ended"), []
    for index, (kind, number, result) in enumerate(events):
        command = Command("c", number, READ if number else WRITE)
        entry = (
            InvokeEvent(index, 0, "c", command)
            if kind == "invoke"
            else CompleteEvent(index, 0, "c", command, kind, None, result)
        )
        check.observers()[type(entry)](entry)
        records.append({**msgspec.structs.asdict(command), "type": kind, "result": result})
    (file := tmp_path / "h").write_text(json.dumps(records))

    assert check.verdict == read_history(file, timed_out="ended").check().verdict == verdict


@pytest.mark.parametrize(("time", "verdict"), [(19, "violated"), (20, "unknown"), (21, "ok")])
def test_a_file_that_is_out_of_order_is_judged_by_the_time_of_the_info(time, verdict, tmp_path):
    events = [(1, "invoke", "read", None, 40), (1, "ok", "read", 1, 50)]
    events += [(0, "invoke", "write", 1, 10), (0, "info", "write", 1, time)]
    events += [(1, "invoke", "read", None, 20), (1, "ok", "read", None, 30)]
    fields, file = ("process", "type", "f", "value", "time"), tmp_path / "h"
    file.write_text(json.dumps([dict(zip(fields, one, strict=True)) for one in events]))

    assert read_history(file, timed_out="ended").check().verdict == verdict


def test_an_unknown_rule_is_refused():
    with pytest.raises(InputError, match="expected pending or ended"):
        read_history("any", timed_out="never")
