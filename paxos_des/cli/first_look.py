"""Explains a failure before it is shrunk, if standard output is a terminal."""

import sys
from contextlib import suppress
from functools import partial

from paxos_des.cli.console import Progress, print_page
from paxos_des.report.first_look import first_look
from paxos_des.search.failures import Failure


def print_first_look(failure: Failure, line: Progress) -> None:
    is_stall = failure.scenario.default_seed is not None
    if not sys.stdout.isatty() or is_stall or failure.violation.runaway:
        return  # without a replay, which would be long
    if text := first_look(partial(failure.replay, "trace"), failure.check):
        with line.hidden(), suppress(OSError):  # the terminal is gone
            print_page(f"\n{text}\n")
            sys.stdout.flush()
