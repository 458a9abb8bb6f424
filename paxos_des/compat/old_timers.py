"""`timer_rules = "v1"`: `env.now` is rounded, and a timer beyond the horizon is an error."""

from math import inf

from simpy import Event

from paxos_des.errors import mismatch, refuse, refuse_failed
from paxos_des.node import Sleep
from paxos_des.node.runtime.roster import Roster
from paxos_des.node.runtime.runtime import Runtime
from paxos_des.node.time_unit import SECOND_US
from paxos_des.sim.machine import Machine
from paxos_des.sim.node_env.node_environment import NodeEnvironment


class RefusedLongTimers(Roster):
    """Raises an error for a long timer, with the text that saved digests include."""

    def note_long_timer(self, timer: object, after_us: int) -> None:
        if after_us <= self.horizon_us:
            return
        try:
            delay, horizon = f"{after_us / SECOND_US:g} s", f"{self.horizon_us / SECOND_US:g} s"
        except OverflowError as error:
            refuse_failed(error, "set_timer", "a time within the run", after_us // SECOND_US)
        if isinstance(timer, Event):
            expected = f"a delay within the run's {horizon}: times are in seconds"
            expected += " (for a longer run, set horizon)"
            message = mismatch("sleep" if isinstance(timer, Sleep) else "timeout", expected, delay)
        else:
            message = (
                f"set_timer: {timer!r} would fire after {delay}, and the run ends "
                f"after {horizon}: times are in seconds"
            )
        refuse(ValueError(message))


class _RoundedEnvironment(NodeEnvironment):
    @property
    def now(self) -> float:
        return self._now if self._is_closed else self._machine.now_us() / self._unit_us

    def peek(self) -> float:
        due_us = min((one.due_us for one in self._timeouts.pending()), default=inf)
        return self.now if self._queue else max(self.now, due_us / self._unit_us)

    def _refuse_other_node(self) -> None: ...


class RoundedTime(Machine):
    """Its environment reads the node's clock directly, and lets other nodes use it."""

    __slots__ = ()

    def create_env(self, runtime: Runtime, kind: type) -> NodeEnvironment:
        return _RoundedEnvironment(self, runtime, kind)
