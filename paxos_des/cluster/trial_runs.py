"""Trial runs: they show what the nodes of a class do, where a scenario has to know that in advance.

A trial run has the default cluster, the seed 0 and one crash of all nodes. It has no checks and no
output. So its answer depends only on the classes.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from functools import lru_cache, partial
from inspect import getattr_static
from itertools import count
from threading import RLock
from typing import Any, NamedTuple

from paxos_des.checks.check import NoErrors
from paxos_des.cluster.simulation import Simulation
from paxos_des.errors import InputError
from paxos_des.names import client_name, group_of, is_of_package
from paxos_des.node import Node, Request
from paxos_des.node.newer_members import place_in
from paxos_des.node.runtime.own_methods import IS_TRIAL, Groups
from paxos_des.scenario.own_protocol import ONLY_GROUP
from paxos_des.scenario.protocols import definition_of_classes, standing_in
from paxos_des.scenario.scenario import Scenario
from paxos_des.sim.choices import ChoiceSource
from paxos_des.sim.machine import Machine
from paxos_des.sim.trace import Trace
from paxos_des.support.reachable_code import code_of

TRIAL_US = 20_000_000
"""As long as a run of the preset `own`."""
STEP_US = 500_000
"""A trial run stops after such a step if it has its answer."""
EVENTS_MAX = 10_000
"""It also stops after so many events: the default cluster may not suit a protocol."""
_KEYS: dict[str, Any] = {
    "clients": 1,
    "stop_when": "horizon",
    "horizon": "100000s",  # a timer that is longer would be refused
    "event_limit": 2 * EVENTS_MAX,  # for each second, which is two steps
    "faults": [{"at": "10s", "crash": "*", "duration": "100ms"}],
}
_Lookalike = NamedTuple("Request", [("client", str), ("number", int), ("operation", Any)])  # type: ignore[name-match] # noqa: UP014 - a trace shows this name
_REQUEST = Request(client_name(0), 0, ("put", "x", 0))
_NUMBERS = count()
_ONE_AT_A_TIME = RLock()  # a trial run changes a class, and registers a protocol


class _Outcome(NamedTuple):
    digest: str | None
    is_cut_short: bool  # by an exception, or by too many events


def _try(groups: Groups, after_step: Callable[[Simulation], bool]) -> _Outcome:
    """Make a trial run, until a function returns True. That is first called before the start."""

    def run() -> _Outcome:
        IS_TRIAL.set(True)
        protocol = definition_of_classes(f"trial-{next(_NUMBERS)}", groups)  # type: ignore[arg-type] # a class is hashable
        with standing_in(protocol, __name__):
            scenario, trace = Scenario(protocol=protocol.name, **_KEYS), Trace("digest")
            checks = (NoErrors.name,)
            with Simulation(scenario, ChoiceSource(0), trace, checks, is_quiet=True) as simulation:
                after_step(simulation)
                simulation.start()
                for until_us in range(STEP_US, TRIAL_US + 1, STEP_US):
                    if after_step(simulation):
                        break
                    if simulation.env.has_stopped or trace.events > EVENTS_MAX:
                        return _Outcome(trace.digest(), is_cut_short=True)
                    simulation.advance(until_us)
                return _Outcome(trace.digest(), is_cut_short=False)

    with _ONE_AT_A_TIME, suppress(InputError):  # the real run reports it
        return Context().run(run)  # nothing that watches the real runs sees this one
    return _Outcome(None, is_cut_short=True)


# Members.


class _WatchedMember:
    """Stands for a member of a class, and notes where the user's code first reads it."""

    def __init__(self, member: Any) -> None:  # noqa: ANN401 - any attribute
        self._member = member
        self.place: str | None = None

    def __get__(self, node: object, kind: type) -> object:
        reader = sys._getframe(1)
        if self.place is None and not is_of_package(reader.f_globals.get("__name__")):
            self.place = place_in(reader.f_code, reader.f_lineno)
        is_descriptor = hasattr(type(self._member), "__get__")
        return self._member.__get__(node, kind) if is_descriptor else self._member


@contextmanager
def _watching(kind: type, name: str) -> Iterator[_WatchedMember]:
    member, is_inherited = getattr_static(kind, name), name not in vars(kind)
    watched = _WatchedMember(member)
    setattr(kind, name, watched)
    try:
        yield watched
    finally:
        if is_inherited:
            delattr(kind, name)
        else:
            setattr(kind, name, member)


def first_read_of_member(kind: type[Node], name: str, groups: Groups) -> str | None:
    """Return where the user's code reads a member of a class. Without `groups`, the nodes of this
    class run alone.
    """
    with _ONE_AT_A_TIME, _watching(kind, name) as member:
        _try(groups or ((ONLY_GROUP, kind),), lambda _: member.place is not None)
    return member.place


# Requests.


class _Waits:
    """Finds the groups in which a process waits for requests, or for any message."""

    def __init__(self, groups: Groups) -> None:
        self._count = len(groups)
        self._is_watching = False
        self.for_requests: set[str] = set()
        self.for_anything: set[str] = set()

    def after_step(self, simulation: Simulation) -> bool:
        for machine in simulation.cluster.machines.values():
            self._look(machine)
            if not self._is_watching:  # a wait may begin and end within a step
                machine.watch_inputs(partial(self._look, machine))
        self._is_watching = True
        return len(self.for_requests) == self._count

    def _look(self, machine: Machine, _: object = None) -> None:
        inbox = machine.runtime.inbox
        if inbox is not None and inbox.is_awaited(_Lookalike(*_REQUEST)):
            self.for_anything.add(group_of(machine.name))
        if inbox is not None and inbox.is_awaited(_REQUEST, by_class=True):
            self.for_requests.add(group_of(machine.name))


@lru_cache(maxsize=256)
def groups_waiting_for_requests(groups: Groups) -> frozenset[str]:
    """Return the groups in which a process takes requests."""
    waits = _Waits(groups)
    outcome = _try(groups, waits.after_step)
    found = set(waits.for_requests)
    for group, kind in groups:
        if group not in found and group in waits.for_anything and _tells_requests(groups, group):
            found.add(group)
        elif outcome.is_cut_short and not waits.for_requests and code_of(kind).loads(Request):
            found.add(group)  # it might have waited later
    return frozenset(found)


def _tells_requests(groups: Groups, group: str) -> bool:
    """Return whether processes that take any message tell a request from a message that only looks
    like one.
    """
    real, other = (_try(groups, partial(_hand_over, one, group)) for one in (Request, _Lookalike))
    return real != other


def _hand_over(kind: type, group: str, simulation: Simulation) -> bool:
    """Give each node of a group a new request, as an object of this class."""
    request = kind(*_REQUEST._replace(number=simulation.env.now // STEP_US))
    for name in simulation.scenario.groups[group]:
        machine = simulation.cluster.machines[name]
        if (inbox := machine.runtime.inbox) is not None and not machine.is_idle:
            with simulation.guarded():
                machine.handle(partial(inbox.put, request.client, request, machine.node.on_request))
    return False
