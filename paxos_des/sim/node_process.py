"""A SimPy process that belongs to a node."""

from collections.abc import Generator
from typing import Any

from simpy import Environment, Event, Interrupt, Process
from simpy.events import PENDING

Steps = Generator[Event, Any, Any]


def is_running(steps: object) -> bool:
    """Return whether a generator or coroutine is executing, rather than suspended or finished."""
    return getattr(steps, "gi_running", False) or getattr(steps, "cr_running", False)


class NodeProcess(Process):
    """A process whose events are processed as soon as they are triggered.

    A message or a timer has waited in the queue already. If the event that it triggers went through
    the queue too, other nodes could act in between.
    """

    def __init__(self, env: Environment, steps: Steps, name: str) -> None:
        """Run the generator up to its first event. SimPy would schedule that."""
        self.env = env
        self.callbacks = []
        self._generator = steps
        self._name = name
        self._target = next(steps)
        self._target.callbacks.append(self._resume)

    @property
    def name(self) -> str:
        return self._name

    def _desc(self) -> str:
        return f"Process({self._name})"

    def resume(self, value: object = None, *, ok: bool = True) -> None:
        """Trigger and process the event that the process waits for. An exception that ends the
        process is raised here.
        """
        _process(self._target, value, ok=ok)
        if self._target is None and not self._ok:
            self.defused = True
            raise self._value

    def interrupt_now(self, cause: object) -> None:
        """Raise an `Interrupt` in the process: at once, or as soon as it waits again."""
        if self._value is not PENDING:
            return
        if is_running(self._generator) or self._target.callbacks is None:
            self.env.timeout(0).callbacks.append(lambda _: self.interrupt_now(cause))
        else:
            # As in SimPy, others that wait for the same event keep waiting.
            self._target.callbacks.remove(self._resume)
            self._target = Event(self.env)
            self._target.callbacks.append(self._resume)
            self.resume(Interrupt(cause), ok=False)

    def close(self) -> None:
        """Stop the process at the end of the run, and break its reference cycles."""
        if self._value is PENDING:
            self._target.callbacks = []
            self._generator.close()


class MainProcess(NodeProcess):
    """A process that gets one input after another. It may wait for the same event again, as long as
    nobody else does, because that event need not be triggered.
    """

    def handle(self, item: object) -> None:
        """Resume the process with an input. An exception that ends the process is raised here."""
        env, event = self.env, self._target
        caller, env._active_proc = env._active_proc, self
        try:
            self._target = self._generator.send(item)
        except BaseException as error:
            self._ok, self._value = False, error
            raise
        finally:
            env._active_proc = caller
        if self._target is not event:
            self._target.callbacks.append(event.callbacks.pop(0))
            _process(event, item, ok=True)


def _process(event: Event, value: object, *, ok: bool) -> None:
    env, callbacks = event.env, event.callbacks
    caller, event._ok, event._value = env._active_proc, ok, value
    event.callbacks = None  # type: ignore[assignment] # as SimPy does
    for callback in callbacks:
        callback(event)
    env._active_proc = caller


def active_node(env: Environment) -> str:
    """Return the node whose code runs; an empty name if there is none."""
    process = env.active_process
    return process.name.partition("/")[0] if isinstance(process, NodeProcess) else ""
