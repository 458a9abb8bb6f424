"""Advice for exceptions that are typical of a model ported from plain SimPy.

It accompanies the violation but stays out of the digest, so it can be reworded.
"""

from numbers import Real
from traceback import walk_tb

from simpy import Process, Timeout
from simpy.core import StopSimulation

from paxos_des.node.runtime.mistakes import refuse_wrong_time
from paxos_des.support.deferred_code import accepts

_DELAY_ARGUMENTS = {Timeout.__init__.__code__: "delay", refuse_wrong_time.__code__: "low_us"}
"""The functions that reject a negative delay, and the argument that holds it."""


def wrong_yield(message: str, yielded: object) -> TypeError:
    """Return a plain TypeError, because the class name enters the digest."""
    error = TypeError(message)
    vars(error)["has_yielded_none"] = yielded is None
    return error


def advice_for(error: BaseException, kind: type[object], *, is_new: bool) -> str | None:
    """Return what to change, if that is known. `is_new` means that the constructor has failed."""
    if vars(error).get("has_yielded_none"):
        return "`send` needs no `yield`, and a helper that you yield must return an event"
    if isinstance(error, StopSimulation):
        return "a node cannot end the run, so remove StopSimulation and set stop_when or horizon"
    if is_new and not accepts(kind.__init__, 1):
        return (
            f"the simulator creates {kind.__name__} without arguments, so define __init__(self), "
            "and use self.env, self.name, self.nodes and params to set up your model"
        )
    for frame, _ in walk_tb(error.__traceback__):
        if frame.f_code is Process.__init__.__code__ and frame.f_locals.get("generator") is None:
            return "a function without `yield` is not a process, so call the function directly"
        if isinstance(error, ValueError) and frame.f_code in _DELAY_ARGUMENTS:
            delay = frame.f_locals[_DELAY_ARGUMENTS[frame.f_code]]
            if isinstance(delay, Real) and delay < 0:
                return "if you wait until a deadline, use max(0, …): it can pass during a pause"
    return None
