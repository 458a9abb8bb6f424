"""Timers that a script can hold and fire."""

from collections import Counter
from fnmatch import fnmatchcase

from paxos_des.node.runtime.timers import Timer
from paxos_des.sim.clock import Timers
from paxos_des.sim.machine import Machine
from paxos_des.sim.node_env.timeouts import TIMER_SUFFIX


class ScriptedTimers(Timers):
    """A script has no effect on steady timers: they measure time, such as that of a lease. The
    timeouts of `Node.env` are the exception.
    """

    def __init__(self, machine: Machine) -> None:
        super().__init__(machine.env, machine.name, self._fire_unless_held)
        self.times_held = Counter[object]()  # by each name of `hold`
        self._machine = machine
        self._holds: frozenset[object] = frozenset()
        self._due_us: dict[Timer, int] = {}  # of all that are not steady, also if they are overdue

    def set(self, timer: Timer, after_us: int, *, is_steady: bool = False) -> None:
        super().set(timer, after_us, is_steady=is_steady)
        self._due_us.pop(timer, None)
        if not is_steady or timer.name.endswith(TIMER_SUFFIX):
            self._due_us[timer] = self._env.now + after_us

    def cancel(self, timer: Timer) -> None:
        super().cancel(timer)
        self._due_us.pop(timer, None)

    def cancel_all(self) -> None:
        super().cancel_all()
        self._due_us.clear()

    def hold(self, names: tuple[object, ...]) -> None:
        """Keep only these timers from firing from now on. Others that are overdue fire."""
        self._holds = frozenset(names)  # a script may repeat a fault at each step
        for timer in sorted(self._due_us, key=self._due_us.__getitem__):
            if timer not in self._running:
                super().set(timer, 0)

    def is_held(self, timer: Timer) -> bool:
        return any(has_name(self._machine, name, timer) for name in self._holds)

    def next_due(self, name: object) -> Timer | None:
        """Return which timer of a name is due first; None if none is set."""
        named = (timer for timer in self._due_us if has_name(self._machine, name, timer))
        return min(named, key=self._due_us.__getitem__, default=None)

    def fire(self, timer: Timer) -> None:
        self.cancel(timer)
        self._machine._on_timer(timer)

    def _fire_unless_held(self, timer: Timer) -> None:
        holding = [name for name in self._holds if has_name(self._machine, name, timer)]
        if holding and timer in self._due_us:
            self.times_held.update(holding)
        else:
            self._due_us.pop(timer, None)
            self._machine._on_timer(timer)


def has_name(machine: Machine, name: object, timer: Timer) -> bool:
    """Return whether a name in a script means a timer of a node. A text may be a pattern for the
    name in the trace.
    """
    if isinstance(name, str):
        return name == timer.name or fnmatchcase(timer.name, name)
    given = machine.runtime.timer_names.get(timer)
    return name == (tuple(given) if isinstance(given, list) else given)
