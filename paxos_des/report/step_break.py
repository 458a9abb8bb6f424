"""Repeats a run, and stops a debugger at the first line of the protocol that a step runs."""

import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from types import FrameType

from paxos_des.cluster.cluster import Cluster
from paxos_des.cluster.run import Run, simulate
from paxos_des.errors import InputError, describe_input, mismatch
from paxos_des.report.steps.call_recorder import is_check
from paxos_des.report.steps.protocol_code import ProtocolCode
from paxos_des.report.steps.tracer import is_called_by_simulator
from paxos_des.report.view import view_of
from paxos_des.sim.trace import Recording
from paxos_des.support.monitoring import monitoring_lines


def run_with_break(run: Run, step: int, record: Recording) -> Run:
    """Return a repetition of a run, in which `breakpoint()` was called as a step began."""
    if type(step) is not int or step < 1:
        raise InputError(mismatch("step", "an integer from 1", describe_input(step)))
    view = view_of(run.scenario)
    code = ProtocolCode(run.scenario.protocol, (*view.roles, *view.folders_with_bugs))
    stop = _StepBreak(step, code)

    def extend(cluster: Cluster) -> None:
        if run.extend is not None:
            run.extend(cluster)
        if not stop.steps:  # a second cluster only confirms a lost write
            for machine in cluster.machines.values():
                machine.surround_inputs(stop.counting)

    again = simulate(
        run.scenario, schedule=run.overrides, record=record, checks=run.checks, extend=extend
    )
    again._selected = run._selected
    if step > stop.steps:
        raise InputError(
            mismatch("step", f"at most {stop.steps:,}, the run's last step", str(step))
        )
    if not stop.calls:
        message = f"cannot stop at step {step}: it runs none of the protocol's code"
        raise InputError(message)
    return again


class _StepBreak:
    """Counts steps as `CallRecorder` does."""

    def __init__(self, step: int, code: ProtocolCode) -> None:
        self._step, self._code = step, code
        self.steps = 0
        self.calls: defaultdict[str, object] = defaultdict(breakpoint)

    @contextmanager
    def counting(self, item: object) -> Iterator[None]:
        self.steps += not is_check(item)
        with ExitStack() as undo:
            if self.steps == self._step and not is_check(item):
                # A debugger stops in the frame that calls the hook, so no Python function may come
                # in between. This callback ignores its arguments, and calls the hook only once.
                call_hook = partial("{0[hook]}".format, self.calls)
                watch = undo.enter_context(monitoring_lines(call_hook))

                def on_event(frame: FrameType, event: str, _: object) -> None:
                    if event == "call" and not self.calls and self._may_stop_in(frame):
                        watch(frame.f_code)

                undo.callback(sys.setprofile, sys.getprofile())
                sys.setprofile(on_event)
            yield

    def _may_stop_in(self, frame: FrameType) -> bool:
        """Skip lambdas, such as the filter of a `receive`, and the methods of messages."""
        is_anonymous = frame.f_code.co_name.startswith("<")
        return self._code.has(frame) and not (is_anonymous or is_called_by_simulator(frame))
