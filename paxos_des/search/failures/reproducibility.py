"""Tells whether runs are reproducible, by repeating them in another process.

A protocol may depend on more than its seed: on what it keeps in a module from one run to the next,
or on the order of a set, which depends on the hash seed of the process. Then a failure cannot be
replayed, and "ok" says nothing.
"""

import re
from contextlib import ExitStack, closing, suppress
from itertools import zip_longest
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import msgspec

from paxos_des.errors import InputError, short_repr
from paxos_des.names import NodeId
from paxos_des.program_hooks import program_hooks
from paxos_des.scenario.user_code import homes_of
from paxos_des.search.failures.failure import Failure
from paxos_des.search.failures.fresh_process import FreshProcess, RunRequest
from paxos_des.sim.describe import format_duration

HASH_SEEDS = (0, 39, 1, 2, 3, 4, 5, 6)
"""The first two order pairs of node names differently. Any other set of two strings has the same
order under all eight with a probability of 1 in 128."""
NOT_ELSEWHERE = "the shrunk run passes in a new process, so the run before shrinking is kept"
_VALUE_MAX = 80
"""Characters of a value that are shown."""
_KEPT_STATE = "state that a module or a class keeps from one run to the next"
_OUTSIDE_INPUT = "the clock, random numbers, or the address of an object"
_SET_ORDER = "the order of a set: sort it first"
_ADDRESS = re.compile("0x[0-9a-f]{6,}")


class Difference(msgspec.Struct, frozen=True):
    """Why a run is not reproducible: the likely cause, the first event that differs, and which of
    its fields does, with its value in two runs.
    """

    cause: str
    event: int
    time_us: int
    node: NodeId
    what: str

    def __str__(self) -> str:
        where = f"event {self.event:,}, at {format_duration(self.time_us)} on {self.node}"
        return f"{where}, differs: {self.what}. Likely cause: {self.cause}"


def why_not_reproducible(request: RunRequest, process: FreshProcess) -> str | None:
    """Run a request here and in another process. Return what differs, or None if nothing does.

    Protocols that are part of this package are not repeated: their tests do it.
    """
    if not homes_of(request.scenario["protocol"]):
        return None
    repeated = process.repeat(request)
    return None if repeated is None or repeated.digest == request.run().digest else explain(request)


def why_answers_differ(request: RunRequest, *, was_violated: bool) -> str | None:
    """Ask the adversary of a request again in a new process, as a printed command would. Return
    None if that gives the same run as here, or a violation if the search has found one.
    """
    if ".py:" not in str(request.adversary):  # then no command names it
        return None
    with closing(FreshProcess(request.scenario["protocol"])) as process:
        repeated = process.repeat(request)
    if repeated is None:
        return None
    is_same = bool(repeated.check) if was_violated else repeated.digest == request.run().digest
    if is_same:
        return None
    return (
        f"the adversary {request.adversary} answers differently for seed {request.seed} in a new "
        f"process. Likely cause: {_KEPT_STATE}, or {_SET_ORDER}"
    )


def replays_in(process: FreshProcess, failure: Failure) -> bool:
    """Return False if another process runs a failure without its violation. The failure may then
    need state that earlier runs have left in this one.
    """
    if failure.violation.runaway or not failure.scenario.has_user_code:
        return True
    request = RunRequest.of(failure.scenario, schedule=failure.schedule, checks=(failure.check,))
    if (repeated := process.repeat(request)) is None:
        return True
    if repeated.digest != failure.digest:
        process.close()  # it may have kept state too, so the next request starts a new one
    return repeated.check == failure.check


def explain(request: RunRequest) -> str:
    """Return why a run that differs from one process to another does so, as far as it is known."""
    with suppress(InputError):
        if found := find_difference(request):
            return str(found)
    return (
        "it depends on a patch, such as mock.patch or monkeypatch, that other processes lack (use "
        "a subclass or params instead), on code edited since its import (restart Python), or on "
        "what this process has run before"
    )


def find_difference(request: RunRequest) -> Difference | None:
    """Repeat a run in several processes, and return the first difference; None if there is none. If
    they cannot repeat it, as the protocol is not in a file, it is an InputError.
    """
    with ExitStack() as stack:
        folder = Path(stack.enter_context(TemporaryDirectory()))
        protocol = request.scenario["protocol"]
        first = stack.enter_context(closing(FreshProcess(protocol, HASH_SEEDS[0])))
        _save_trace(first, request, folder / "first")
        trials = [(FreshProcess(protocol, HASH_SEEDS[0]), _OUTSIDE_INPUT)]
        trials += [(FreshProcess(protocol, seed), _SET_ORDER) for seed in HASH_SEEDS[1:]]
        trials.insert(2, (first, _KEPT_STATE))  # it is cheaper than the remaining hash seeds
        for process, cause in trials:
            with closing(process):
                _save_trace(process, request, folder / "other")
            found = _first_difference(folder / "first", folder / "other", cause)
            if found is not None and found.cause == _KEPT_STATE:
                cause_in_library = program_hooks().kept_between_runs(request.run)
                return msgspec.structs.replace(found, cause=cause_in_library or cause)
            if found is not None:
                return found
    return None


def _save_trace(process: FreshProcess, request: RunRequest, file: Path) -> None:
    if process.repeat(msgspec.structs.replace(request, trace=str(file))) is None:
        message = f"another process cannot run {short_repr(request.scenario['protocol'])}"
        raise InputError(message)


def _first_difference(one: Path, other: Path, cause: str) -> Difference | None:
    with one.open("rb") as lines, other.open("rb") as others:
        next(lines)
        next(others)
        for number, (line, another) in enumerate(zip_longest(lines, others, fillvalue=b"")):
            if line != another:
                events = [msgspec.json.decode(text or b"{}") for text in (line, another)]
                what = _what_differs(*events)
                if _ADDRESS.search(what):
                    cause = "the address of an object in a string"
                event = events[0] or events[1]
                return Difference(cause, number, event["time_us"], event["node"], what)
    return None


def _what_differs(one: dict[str, Any], other: dict[str, Any]) -> str:
    """Return the first field that differs between two events: "to is …, or …"."""
    name = next(name for name in {**one, **other} if one.get(name) != other.get(name))
    values = (msgspec.json.encode(event.get(name)).decode() for event in (one, other))
    shown = (f"{text[:_VALUE_MAX]}{'…' * (len(text) > _VALUE_MAX)}" for text in values)
    return f"{one.get('event', 'no event')}, {name} is {' or '.join(shown)}"
